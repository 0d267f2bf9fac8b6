/* Turns the node's events into calls of the program's callbacks. A callback may call the
 * library, because what the core has reported stays readable until the callback returns. */
#include "lib_member.h"

#include "base64.h"
#include "serf_message.h"

/* --- the log --- */

static void tell_line(const struct cserf_member *member, enum log_level level, const char *line)
{
    if (member->on_log)
        member->on_log(member->log_context, (enum cserf_log_level)level, line);
}

static void report_loss(const struct cserf_member *member)
{
    tell_line(member, LOG_LEVEL_ERR, "cserf: out of memory, events were lost");
}

/* The core knows the level that is wanted, the node around it does not. The node may log while it is
 * called by the program: such lines wait for the next dispatch. */
static void on_log(void *context, enum log_level level, struct span text)
{
    struct cserf_member *member = context;
    if (!member->on_log || level < member->log_level)
        return;
    if (!member->dispatching || member->commanded) {
        size_t start = member->lines.size;
        buffer_append_u8(&member->lines, (uint8_t)level);
        if (!append_c_text(&member->lines, text))
            buffer_truncate(&member->lines, start);
        return;
    }
    buffer_reset(&member->text);
    if (append_c_text(&member->text, text))
        tell_line(member, level, (const char *)member->text.data);
}

void member_tell_lines(struct cserf_member *member)
{
    struct buffer lines = member->lines;
    buffer_init(&member->lines, lines.maximum);
    for (size_t at = 0; at < lines.size;) {
        const char *line = (const char *)lines.data + at + 1;
        tell_line(member, (enum log_level)lines.data[at], line);
        at += strlen(line) + 2;
    }
    buffer_fini(&lines);
}

/* --- events --- */

const struct cserf_node *member_view_show(struct node_view *view, const struct member_view *member)
{
    struct tag_reader reader;
    struct span key, value;
    node_view_begin(view, member->name, &member->endpoint);
    if (tag_reader_open(&reader, member->meta))
        while (tag_reader_next(&reader, &key, &value))
            node_view_tag(view, key, value);
    return node_view_end(view, (enum cserf_status)member->status, member->versions);
}

static void tell_members(struct cserf_member *member, const struct effect *changed)
{
    static const enum cserf_event_type types[] = {
        [MEMBER_EVENT_JOIN] = CSERF_EVENT_JOIN,     [MEMBER_EVENT_LEAVE] = CSERF_EVENT_LEAVE,
        [MEMBER_EVENT_FAILED] = CSERF_EVENT_FAILED, [MEMBER_EVENT_UPDATE] = CSERF_EVENT_UPDATE,
        [MEMBER_EVENT_REAP] = CSERF_EVENT_REAP,
    };
    for (size_t i = 0; i < changed->members.count; i++) {
        const struct member_view *view = &changed->members.members[i];
        /* The core regards the whole batch as delivered. If a callback has freed the member partway
         * through, the remaining departures are saved for the next start. Joins need no saving,
         * because a restarted member reports every live member as joined. */
        if (member->freed)
            node_keep_departure(member->node, changed->members.type, view->name);
        if (!member->on_event)
            continue;
        struct cserf_event event = {.type = types[changed->members.type],
                                    .node = member_view_show(&member->happened, view)};
        if (event.node)
            member->on_event(member->event_context, &event);
        else
            report_loss(member);
    }
}

/* A user event or a query. The name and the source are in one buffer. */
static void tell_message(struct cserf_member *member, struct cserf_event event, struct span name,
                         struct span payload, struct span source)
{
    buffer_reset(&member->text);
    if (!member->on_event)
        return;
    if (!append_c_text(&member->text, name) || !append_c_text(&member->text, source)) {
        report_loss(member);
        return;
    }
    event.name = (const char *)member->text.data;
    event.payload = payload.data;
    event.payload_size = payload.size;
    if (event.type == CSERF_EVENT_QUERY)
        event.source = event.name + strlen(event.name) + 1;
    member->on_event(member->event_context, &event);
}

static void on_stopped(void *context, enum stop_reason reason)
{
    struct cserf_member *member = context;
    const struct cserf_event event = {
        .type = CSERF_EVENT_STOPPED,
        .reason = reason == STOP_RETRY_JOIN_EXHAUSTED
                      ? "maximum retry join attempts made"
                      : "another member has the same name, and won the vote",
    };
    node_free(member->node);
    member->node = NULL;
    member_forget_commands(member);
    member->on_log = NULL;
    if (member->on_event)
        member->on_event(member->event_context, &event);
}

/* --- answers --- */

static void tell_answer(struct cserf_member *member, const struct effect *event)
{
    const struct asked_query *asked = member_find_asked(member, event->answer.query);
    bool is_ack = event->kind == EFFECT_QUERY_ACK;
    buffer_reset(&member->text);
    if (!asked || !asked->callback || !append_c_text(&member->text, event->answer.from))
        return;
    const struct cserf_answer answer = {
        .type = is_ack ? CSERF_ANSWER_ACK : CSERF_ANSWER_RESPONSE,
        .from = (const char *)member->text.data,
        .payload = is_ack ? NULL : event->answer.payload.data,
        .payload_size = is_ack ? 0 : event->answer.payload.size,
    };
    asked->callback(asked->context, &answer);
}

static void end_query(struct cserf_member *member, uint32_t query)
{
    struct asked_query *asked = member_find_asked(member, query);
    if (!asked)
        return;
    const struct asked_query to = *asked;
    asked_query_free(asked);
    if (to.callback)
        to.callback(to.context, &(struct cserf_answer){.type = CSERF_ANSWER_DONE});
}

static void on_event(void *context, const struct effect *event)
{
    struct cserf_member *member = context;
    struct cserf_event message = {.type = CSERF_EVENT_USER};
    switch (event->kind) {
    case EFFECT_MEMBER_EVENT:
        tell_members(member, event);
        break;
    case EFFECT_USER_EVENT:
        message.ltime = event->user.ltime;
        message.coalesce = event->user.coalesce;
        tell_message(member, message, event->user.name, event->user.payload, SPAN_EMPTY);
        break;
    case EFFECT_QUERY:
        message = (struct cserf_event){
            .type = CSERF_EVENT_QUERY, .ltime = event->query.ltime, .query = event->query.query};
        tell_message(member, message, event->query.name, event->query.payload, event->query.source);
        break;
    case EFFECT_QUERY_ACK:
    case EFFECT_QUERY_RESPONSE:
        tell_answer(member, event);
        break;
    case EFFECT_QUERY_DONE:
        end_query(member, event->answer.query);
        break;
    default: /* the status of a handler, which the library does not ask for */
        break;
    }
}

/* --- keys --- */

/* Hands all keys to the program. False when it can't keep them, or memory is out. */
static bool keep_keys(struct cserf_member *member)
{
    const char *keys[KEYRING_KEYS_MAX];
    size_t count = keyring_count(member->keyring);
    SECRET_BUFFER(text, LIB_ERROR_SIZE_MAX);
    for (size_t i = 0; i < count; i++) {
        base64_encode(keyring_key(member->keyring, i), &text);
        buffer_append_u8(&text, '\0');
    }
    bool kept = !text.failed;
    const char *place = (const char *)text.data;
    for (size_t i = 0; kept && i < count; i++) {
        keys[i] = place;
        place += strlen(place) + 1;
    }
    return kept && member->on_keys(member->keys_context, keys, count);
}

static void on_keyring_changed(void *context, uint32_t query)
{
    struct cserf_member *member = context;
    if (member->freed)
        return;
    serf_keyring_saved(node_core(member->node), loop_now(), query,
                       !member->on_keys || keep_keys(member)
                           ? NULL
                           : "Failed to write keyring file: the program that the member is part of "
                             "could not keep the keys");
}

struct node_callbacks member_callbacks(struct cserf_member *member)
{
    return (struct node_callbacks){
        .context = member,
        .log = on_log,
        .event = on_event,
        .keyring_changed = on_keyring_changed,
        .stopped = on_stopped,
    };
}
