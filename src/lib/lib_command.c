/* Commands, user events and queries of an embedded member.
 *
 * They can be called at any time, even from a callback, because the node copies the arguments and
 * completes the command from its loop. Each one makes the descriptor readable, so that the program
 * dispatches. */
#include "lib_member.h"

#include <stdlib.h>

#include "base64.h"
#include "lib_arguments.h"
#include "lib_error.h"
#include "lib_key_answer.h"
#include "list.h"
#include "saved_text.h"

/* --- pending commands --- */

static void pending_command_free(struct pending_command *wait)
{
    LIST_REMOVE(wait);
    free(wait);
}

/* Removes a pending command and returns its callbacks. It returns none if the member has been
 * freed. It also returns none if the node completed the command synchronously, which means that it
 * ran out of memory; end_submit reports that. */
static struct pending_command end_command(struct pending_command *wait)
{
    struct cserf_member *member = wait->member;
    struct pending_command to = *wait;
    pending_command_free(wait);
    if (member->freed || member->submitting)
        to = (struct pending_command){};
    member->submitting = false;
    return to;
}

static void command_done(void *context, bool ok, uint32_t count, struct span reason)
{
    struct pending_command to = end_command(context);
    struct cserf_error error;
    lib_fail_span(&error, ok ? CSERF_OK : CSERF_REFUSED, reason);
    if (to.join_done)
        to.join_done(to.context, &error, count);
    else if (to.done)
        to.done(to.context, &error);
}

/* Returns CSERF_OK if the member can accept a command, and CSERF_CLOSED if it has stopped. */
static enum cserf_code check_running(const struct cserf_member *member, struct cserf_error *error)
{
    if (!member->node || member->freed)
        return lib_fail(error, CSERF_CLOSED, "the member has stopped");
    return member_check_owned(member, error);
}

/* Checks that the member is running, and registers a pending command in `*wait`. Pass the command
 * to the node next, and then call end_submit. */
static enum cserf_code begin_submit(struct cserf_member *member, const struct pending_command *from,
                                    struct pending_command **wait, struct cserf_error *error)
{
    enum cserf_code code = check_running(member, error);
    if (code != CSERF_OK)
        return code;
    *wait = malloc(sizeof **wait);
    if (!*wait)
        return lib_no_memory(error);
    **wait = *from;
    (*wait)->member = member;
    LIST_ADD(member->waits, *wait);
    member->submitting = true;
    return code;
}

/* Wakes the loop after a command has been passed to the node, and reports whether the node accepted
 * it. */
static enum cserf_code end_submit(struct cserf_member *member, struct cserf_error *error)
{
    bool begun = member->submitting;
    member->submitting = false;
    loop_arm(member->loop);
    return begun ? lib_ok(error) : lib_no_memory(error);
}

struct pending_query *member_find_query(const struct cserf_member *member, uint32_t query)
{
    struct pending_query *pending = member->queries;
    while (pending && pending->query != query)
        pending = pending->next;
    return pending;
}

void pending_query_free(struct pending_query *pending)
{
    LIST_REMOVE(pending);
    free(pending);
}

void member_drop_commands(struct cserf_member *member)
{
    while (member->waits)
        pending_command_free(member->waits);
    while (member->queries)
        pending_query_free(member->queries);
}

/* --- membership --- */

enum cserf_code cserf_member_join(struct cserf_member *member, const char *const *addresses,
                                  size_t count, bool replay, cserf_join_callback *done,
                                  void *context, struct cserf_error *error)
{
    const struct pending_command from = {.join_done = done, .context = context};
    struct pending_command *wait;
    struct span spans[JOIN_ADDRESSES_MAX];
    enum cserf_code code = spans_of(addresses, count, spans, error);
    if (code == CSERF_OK)
        code = begin_submit(member, &from, &wait, error);
    if (code != CSERF_OK)
        return code;
    node_join(member->node, spans, count, replay, command_done, wait);
    return end_submit(member, error);
}

enum cserf_code cserf_member_retry_join(struct cserf_member *member, const char *const *addresses,
                                        size_t count, uint32_t interval_ms, uint32_t max_attempts,
                                        bool replay, struct cserf_error *error)
{
    struct span spans[JOIN_ADDRESSES_MAX];
    enum cserf_code code = count > 0 ? spans_of(addresses, count, spans, error) : CSERF_OK;
    if (code == CSERF_OK)
        code = check_running(member, error);
    if (code != CSERF_OK)
        return code;
    member->submitting = true;
    struct retry_join options = {.interval = interval_ms * NANOSECONDS_PER_MS,
                                 .max_attempts = max_attempts,
                                 .replay = replay,
                                 .may_be_balanced = node_runs_in_pod(),
                                 .watch = member->retry_watch};
    serf_retry_join(node_core(member->node), loop_now(), spans, count, &options);
    return end_submit(member, error);
}

static struct pending_command *find_joined_leave(const struct cserf_member *member)
{
    struct pending_command *wait = member->leave ? member->waits : NULL;
    while (wait && !wait->joins_leave)
        wait = wait->next;
    return wait;
}

static void leave_done(void *context, bool ok, uint32_t count, struct span reason)
{
    struct pending_command *wait, *first = context;
    struct cserf_member *member = first->member;
    while ((wait = find_joined_leave(member)))
        command_done(wait, ok, count, reason);
    member->leave = NULL;
    command_done(first, ok, count, reason);
}

/* A second call during a leave, as after a second SIGTERM, completes together with the first. */
enum cserf_code cserf_member_leave(struct cserf_member *member, cserf_done_callback *done,
                                   void *context, struct cserf_error *error)
{
    const struct pending_command from = {
        .done = done, .context = context, .joins_leave = member->leave};
    struct pending_command *wait;
    member_disown_if_inherited(member); /* an exit handler may leave before it frees */
    enum cserf_code code = begin_submit(member, &from, &wait, error);
    if (code != CSERF_OK)
        return code;
    if (!member->leave) {
        member->leave = wait;
        node_leave(member->node, leave_done, wait);
    }
    return end_submit(member, error);
}

enum cserf_code cserf_member_force_leave(struct cserf_member *member, const char *name, bool prune,
                                         cserf_done_callback *done, void *context,
                                         struct cserf_error *error)
{
    const struct pending_command from = {.done = done, .context = context};
    struct pending_command *wait;
    enum cserf_code code = begin_submit(member, &from, &wait, error);
    if (code != CSERF_OK)
        return code;
    node_force_leave(member->node, span_text(name), prune, command_done, wait);
    return end_submit(member, error);
}

/* Removes duplicate keys, keeping the last value as cserf_config_set_tag does. Returns the new
 * count. */
static size_t keep_last_values(struct tag *tags, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        size_t place = 0;
        while (place < kept && !span_equal(tags[place].key, tags[i].key))
            place++;
        tags[place] = tags[i];
        kept += place == kept;
    }
    return kept;
}

enum cserf_code cserf_member_set_tags(struct cserf_member *member, const struct cserf_tag *tags,
                                      size_t count, cserf_done_callback *done, void *context,
                                      struct cserf_error *error)
{
    const struct pending_command from = {.done = done, .context = context};
    struct pending_command *wait;
    struct tag copies[QUERY_TAGS_MAX];
    enum cserf_code code = tags_of(tags, count, copies, error);
    count = code == CSERF_OK ? keep_last_values(copies, count) : 0;
    if (code == CSERF_OK)
        code = begin_submit(member, &from, &wait, error);
    if (code != CSERF_OK)
        return code;
    node_set_tags(member->node, copies, count, command_done, wait);
    return end_submit(member, error);
}

/* --- keys --- */

static void keys_done(void *context, const struct key_report *report, struct span reason)
{
    static const struct cserf_key_report none;
    struct pending_command to = end_command(context);
    struct key_answer *answer = to.keys_done ? key_answer_of(report) : NULL;
    struct cserf_error error;
    if (!to.keys_done)
        return;
    lib_fail_span(&error, reason.size == 0 ? CSERF_OK : CSERF_REFUSED, reason);
    if (!answer)
        lib_no_memory(&error);
    to.keys_done(to.context, &error, answer ? &answer->report : &none);
    key_answer_free(answer);
}

static enum cserf_code read_key(enum cserf_key_operation operation, const char *text,
                                struct buffer *key, struct cserf_error *error)
{
    size_t offset;
    if (operation < CSERF_KEY_INSTALL || operation > CSERF_KEY_LIST)
        return lib_fail(error, CSERF_INVALID,
                        "invalid key operation: expected install, use, remove or list");
    if (operation == CSERF_KEY_LIST)
        return CSERF_OK;
    if (!text || !base64_decode(secret_text(span_text(text)), key, &offset) || key->size == 0)
        return lib_fail(error, CSERF_INVALID,
                        "a key must be 16, 24 or 32 bytes in base64; `serf keygen` generates one");
    return CSERF_OK;
}

enum cserf_code cserf_member_keys(struct cserf_member *member, enum cserf_key_operation operation,
                                  const char *text, cserf_key_report_callback *done, void *context,
                                  struct cserf_error *error)
{
    static const enum key_operation operations[] = {[CSERF_KEY_INSTALL] = KEY_INSTALL,
                                                    [CSERF_KEY_USE] = KEY_USE,
                                                    [CSERF_KEY_REMOVE] = KEY_REMOVE,
                                                    [CSERF_KEY_LIST] = KEY_LIST};
    const struct pending_command from = {.keys_done = done, .context = context};
    struct pending_command *wait;
    SECRET_BUFFER(key, KEY_REQUEST_SIZE_MAX);
    enum cserf_code code = read_key(operation, text, &key, error);
    if (code == CSERF_OK)
        code = begin_submit(member, &from, &wait, error);
    if (code == CSERF_OK) {
        node_keys(member->node, operations[operation], buffer_span(&key), 0, keys_done, wait);
        code = end_submit(member, error);
    }
    return code;
}

/* --- events and queries --- */

/* Wakes the loop, and converts the result of a call into the core to the public error type. */
static enum cserf_code report_result(struct cserf_member *member, bool good, struct buffer *reason,
                                     struct cserf_error *error)
{
    loop_arm(member->loop);
    return good ? lib_ok(error) : lib_fail_span(error, CSERF_REFUSED, buffer_span(reason));
}

enum cserf_code cserf_member_user_event(struct cserf_member *member, const char *name,
                                        const void *payload, size_t payload_size, bool coalesce,
                                        struct cserf_error *error)
{
    BUFFER(reason, LIB_ERROR_SIZE_MAX);
    enum cserf_code code = check_running(member, error);
    if (code != CSERF_OK)
        return code;
    bool good = serf_user_event(node_core(member->node), loop_now(), span_text(name),
                                span_make(payload, payload_size), coalesce, &reason);
    return report_result(member, good, &reason, error);
}

enum cserf_code cserf_member_user_event_sent(struct cserf_member *member, const char *name,
                                             const void *payload, size_t payload_size,
                                             bool coalesce, uint32_t timeout_ms,
                                             cserf_done_callback *done, void *context,
                                             struct cserf_error *error)
{
    const struct pending_command from = {.done = done, .context = context};
    struct pending_command *wait;
    enum cserf_code code = begin_submit(member, &from, &wait, error);
    if (code != CSERF_OK)
        return code;
    node_user_event_awaited(member->node, span_text(name), span_make(payload, payload_size),
                            coalesce, timeout_ms * NANOSECONDS_PER_MS, command_done, wait);
    return end_submit(member, error);
}

enum cserf_code cserf_member_respond(struct cserf_member *member, uint64_t query,
                                     const void *payload, size_t payload_size,
                                     struct cserf_error *error)
{
    BUFFER(reason, LIB_ERROR_SIZE_MAX);
    enum cserf_code code = check_running(member, error);
    if (code != CSERF_OK)
        return code;
    bool good = serf_respond(node_core(member->node), loop_now(), (uint32_t)query,
                             span_make(payload, payload_size), &reason);
    return report_result(member, good, &reason, error);
}

uint64_t cserf_member_query(struct cserf_member *member, const char *name, const void *payload,
                            size_t payload_size, const struct cserf_query_options *options,
                            cserf_answer_callback *callback, void *context,
                            struct cserf_error *error)
{
    struct query_spans spans;
    struct cserf_query_options full = query_options_of(options);
    if (check_running(member, error) != CSERF_OK ||
        query_spans_of(&full, &spans, error) != CSERF_OK)
        return 0;
    struct pending_query *pending = calloc(1, sizeof *pending);
    if (!pending) {
        lib_no_memory(error);
        return 0;
    }
    const struct serf_query_parameters parameters = {
        .name = span_text(name),
        .payload = span_make(payload, payload_size),
        .nodes = spans.nodes,
        .node_count = full.node_count,
        .tags = spans.tags,
        .tag_count = full.tag_count,
        .acknowledge = full.acks,
        .relay_factor = full.relay_factor,
        .timeout = full.timeout_ms * NANOSECONDS_PER_MS,
    };
    BUFFER(reason, LIB_ERROR_SIZE_MAX);
    uint32_t query = serf_query(node_core(member->node), loop_now(), &parameters, &reason);
    *pending = (struct pending_query){.query = query, .callback = callback, .context = context};
    LIST_ADD(member->queries, pending);
    if (query == 0)
        pending_query_free(pending);
    report_result(member, query != 0, &reason, error);
    return query;
}

void cserf_member_query_cancel(struct cserf_member *member, uint64_t query)
{
    struct pending_query *pending =
        query > 0 && query <= UINT32_MAX ? member_find_query(member, (uint32_t)query) : NULL;
    if (!pending)
        return;
    if (member->node)
        serf_query_cancel(node_core(member->node), (uint32_t)query);
    pending_query_free(pending);
}
