/* Translates the node's events into calls of the program's callbacks.
 *
 * A callback may call back into the library, because the data of an effect stays valid until the
 * callback returns. */
#include "lib_member.h"

#include "base64.h"
#include "lib_error.h"
#include "lib_text.h"
#include "plural.h"
#include "serf_message.h"

#include <inttypes.h>
#include <stdio.h>

/* --- the log --- */

static void deliver_log_line(const struct cserf_member *member, enum log_level level,
                             const char *line)
{
    if (member->on_log)
        member->on_log(member->log_context, (enum cserf_log_level)level, line);
}

static void report_loss(const struct cserf_member *member)
{
    deliver_log_line(member, LOG_LEVEL_ERR, "cserf: out of memory, events were lost");
}

/* The core filters by log level but the node does not, so the level is checked here. The node can
 * also log during a call from the program. Callbacks are only allowed during a dispatch, so such
 * lines are queued. */
static void on_log(void *context, enum log_level level, struct span text)
{
    struct cserf_member *member = context;
    if (!member->on_log || level < member->log_level)
        return;
    if (!member->dispatching || member->submitting) {
        size_t start = member->lines.size;
        buffer_append_u8(&member->lines, (uint8_t)level);
        if (!append_c_text(&member->lines, text))
            buffer_truncate(&member->lines, start);
        return;
    }
    buffer_reset(&member->text);
    if (append_c_text(&member->text, text))
        deliver_log_line(member, level, (const char *)member->text.data);
}

void member_flush_log(struct cserf_member *member)
{
    struct buffer lines = member->lines;
    buffer_init(&member->lines, lines.maximum);
    for (size_t at = 0; at < lines.size;) {
        const char *line = (const char *)lines.data + at + 1;
        deliver_log_line(member, (enum log_level)lines.data[at], line);
        at += strlen(line) + 2;
    }
    buffer_fini(&lines);
}

/* --- events --- */

const struct cserf_node *node_view_from_member(struct node_view *view,
                                               const struct member_view *member)
{
    struct tag_reader reader;
    struct span key, value;
    node_view_begin(view, member->name, &member->endpoint);
    if (tag_reader_open(&reader, member->meta))
        while (tag_reader_next(&reader, &key, &value))
            node_view_tag(view, key, value);
    return node_view_end(view, (enum cserf_status)member->status, member->unreachable,
                         member->versions);
}

/* An event does not record whether its member is unreachable, so the member list supplies that. */
static const struct cserf_node *node_of_event(struct cserf_member *member, struct member_view view)
{
    struct member_view listed;
    view.unreachable = view.status == STATUS_ALIVE &&
                       serf_find_member(node_serf(member->node), view.name, &listed) &&
                       listed.unreachable;
    return node_view_from_member(&member->event_node, &view);
}

static void deliver_member_events(struct cserf_member *member, const struct effect *changed)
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
                                    .node = node_of_event(member, *view)};
        if (event.node)
            member->on_event(member->event_context, &event);
        else
            report_loss(member);
    }
}

/* Delivers a user event or a query. The name and the source are stored in the same buffer. */
static void deliver_message(struct cserf_member *member, struct cserf_event event, struct span name,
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

/* A callback has no exit status, so its return counts as success. */
static void report_result(struct cserf_member *member, const struct effect *event)
{
    if (member->node && !member->freed)
        serf_event_result(node_core(member->node),
                          (struct event_id){event->user.ltime, event->user.mark},
                          member->on_event ? EVENT_RESULT_OK : EVENT_RESULT_NO_HANDLER, 0);
}

static void deliver_gap(struct cserf_member *member, uint64_t count)
{
    char line[128];
    snprintf(line, sizeof line,
             "cserf: Missed at least %" PRIu64
             " user %s that expired or that no member has any more",
             count, plural(count, "event", "events"));
    on_log(member, LOG_LEVEL_WARN, span_text(line));
    if (member->on_gap)
        member->on_gap(member->gap_context,
                       &(struct cserf_gap){.reason = CSERF_GAP_MISSED, .count = count});
}

static void on_stopped(void *context, enum stop_reason reason)
{
    struct cserf_member *member = context;
    const struct cserf_event event = {
        .type = CSERF_EVENT_STOPPED,
        .reason = reason == STOP_RETRY_JOIN_EXHAUSTED
                      ? "maximum retry join attempts made"
                      : "another member has the same name, and won the conflict resolution",
    };
    node_free(member->node);
    member->node = NULL;
    member_drop_commands(member);
    member->on_log = NULL;
    if (member->on_event)
        member->on_event(member->event_context, &event);
}

/* --- query responses --- */

static void deliver_answer(struct cserf_member *member, const struct effect *event)
{
    const struct pending_query *pending = member_find_query(member, event->answer.query);
    bool is_ack = event->kind == EFFECT_QUERY_ACK;
    buffer_reset(&member->text);
    if (!pending || !pending->callback || !append_c_text(&member->text, event->answer.from))
        return;
    const struct cserf_answer answer = {
        .type = is_ack ? CSERF_ANSWER_ACK : CSERF_ANSWER_RESPONSE,
        .from = (const char *)member->text.data,
        .payload = is_ack ? NULL : event->answer.payload.data,
        .payload_size = is_ack ? 0 : event->answer.payload.size,
    };
    pending->callback(pending->context, &answer);
}

static void end_query(struct cserf_member *member, uint32_t query)
{
    struct pending_query *pending = member_find_query(member, query);
    if (!pending)
        return;
    const struct pending_query to = *pending;
    pending_query_free(pending);
    if (to.callback)
        to.callback(to.context, &(struct cserf_answer){.type = CSERF_ANSWER_DONE});
}

static void on_event(void *context, const struct effect *event)
{
    struct cserf_member *member = context;
    struct cserf_event message = {.type = CSERF_EVENT_USER};
    switch (event->kind) {
    case EFFECT_MEMBER_EVENT:
        deliver_member_events(member, event);
        break;
    case EFFECT_USER_EVENT:
        message.ltime = event->user.ltime;
        message.coalesce = event->user.coalesce;
        deliver_message(member, message, event->user.name, event->user.payload, SPAN_EMPTY);
        report_result(member, event);
        break;
    case EFFECT_EVENTS_MISSED:
        deliver_gap(member, event->missed.count);
        break;
    case EFFECT_QUERY:
        member_report_drop(member); /* or the program would answer from stale state */
        message = (struct cserf_event){
            .type = CSERF_EVENT_QUERY, .ltime = event->query.ltime, .query = event->query.query};
        deliver_message(member, message, event->query.name, event->query.payload,
                        event->query.source);
        break;
    case EFFECT_QUERY_ACK:
    case EFFECT_QUERY_RESPONSE:
        deliver_answer(member, event);
        break;
    case EFFECT_QUERY_DONE:
        end_query(member, event->answer.query);
        break;
    default: /* a handler's exit status, which the library never requests */
        break;
    }
}

/* --- keys --- */

/* Passes all keys to the program to be stored. Returns false if that fails or memory runs out. */
static bool store_keys(struct cserf_member *member)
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
                       !member->on_keys || store_keys(member)
                           ? NULL
                           : "Failed to write keyring file: the program that the member is part of "
                             "could not save the keys");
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
