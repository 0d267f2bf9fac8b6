/* Cluster-wide key commands (see key_commands.h). */
#include "key_commands.h"

#include "pending_responders.h"
#include "serf_internal.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    KEY_COMMANDS_MAX = 64,  /* running or waiting */
    MISSING_NAMED_MAX = 64, /* silent members that a report lists by name */
};

struct key_command {
    struct key_command *next;
    uint32_t id;
    enum key_operation operation;
    uint32_t query; /* the collector's id; 0 while the command waits for earlier ones */
    uint8_t relay_factor;
    uint8_t key_size;
    uint8_t key[KEY_REQUEST_SIZE_MAX];
    struct key_report report;
    bool lacks_keys; /* memory ran out, so the report omits a key that a member has */
};

static void receive_response(struct serf *serf, const struct collector *collector,
                             const struct query_response_message *message);
static void query_ended(struct serf *serf, const struct collector *collector);

static const struct query_owner key_query_owner = {QUERY_KEYS, receive_response, query_ended};

/* --- the report --- */

static void add_message(struct key_report *report, struct span node, struct span text)
{
    uint8_t *bytes = malloc(node.size + text.size + 1);
    struct key_message *messages =
        bytes ? realloc(report->messages, (report->message_count + 1) * sizeof *messages) : NULL;
    if (!messages) {
        free(bytes); /* the report's counters still include this member */
        return;
    }
    if (node.size > 0)
        memcpy(bytes, node.data, node.size);
    if (text.size > 0)
        memcpy(bytes + node.size, text.data, text.size);
    report->messages = messages;
    messages[report->message_count++] =
        (struct key_message){.node = span_make(bytes, node.size),
                             .text = span_make(bytes + node.size, text.size),
                             .bytes = bytes};
}

/* Returns false if memory runs out. */
static bool count_key(struct key_count **counts, uint32_t *size, struct span key)
{
    assert(*size <= REPORTED_KEYS_MAX);
    if (key.size == 0 || key.size > KEY_TEXT_SIZE_MAX)
        return true;
    for (uint32_t i = 0; i < *size; i++)
        if (key.size == strlen((*counts)[i].key) &&
            memcmp((*counts)[i].key, key.data, key.size) == 0) {
            (*counts)[i].nodes++;
            return true;
        }
    if (*size == REPORTED_KEYS_MAX)
        return true;
    struct key_count *grown = realloc(*counts, (*size + 1) * sizeof *grown);
    if (!grown)
        return false;
    *counts = grown;
    grown[*size] = (struct key_count){.nodes = 1};
    memcpy(grown[(*size)++].key, key.data, key.size);
    return true;
}

static void free_report(struct key_report *report)
{
    for (uint32_t i = 0; i < report->message_count; i++)
        free(report->messages[i].bytes);
    free(report->messages);
    free(report->keys);
    free(report->primary_keys);
}

/* --- running commands --- */

static struct key_command *command_of(struct serf *serf, uint32_t query)
{
    assert(query != 0);
    for (struct key_command *command = serf->key_commands.first; command; command = command->next)
        if (command->query == query)
            return command;
    return NULL;
}

static void free_command(void *object)
{
    struct key_command *command = object;
    free_report(&command->report);
    if (command->key_size)
        explicit_bzero(command->key, sizeof command->key);
    free(command);
}

void key_commands_fini(struct serf *serf)
{
    while (serf->key_commands.first) {
        struct key_command *command = serf->key_commands.first;
        serf->key_commands.first = command->next;
        free_command(command);
    }
}

/* Queues EFFECT_KEYS_DONE. Returns false if it could not be queued. */
static bool emit_result(struct serf *serf, uint32_t command, const struct key_report *report,
                        const char *error)
{
    uint32_t queued = serf->core.outbox.queued.count;
    outbox_add(&serf->core.outbox, (struct effect){.kind = EFFECT_KEYS_DONE,
                                                   .keys = {command, report, span_text(error)}});
    return serf->core.outbox.queued.count > queued;
}

/* Reports the result. The effect points to the command's report, so the outbox takes over the
 * command and frees it later. */
static void end_command(struct serf *serf, struct key_command *command, const char *error)
{
    assert(serf->key_commands.first);
    struct key_command **link = &serf->key_commands.first;
    while (*link != command)
        link = &(*link)->next;
    *link = command->next;
    if (emit_result(serf, command->id, &command->report, error))
        outbox_attach(&serf->core.outbox, command, free_command);
    else
        free_command(command);
}

static bool changes_keys(const struct key_command *command)
{
    return command->operation != KEY_LIST;
}

/* A change runs alone, while listings can run concurrently. */
static bool may_run(const struct serf *serf, const struct key_command *command)
{
    for (const struct key_command *other = serf->key_commands.first; other; other = other->next)
        if (other != command && other->query != 0 && (changes_keys(command) || changes_keys(other)))
            return false;
    return true;
}

static void run_command(struct serf *serf, struct key_command *command)
{
    assert(command->query == 0);
    static const char *const names[] = {"_serf_install-key", "_serf_use-key", "_serf_remove-key",
                                        "_serf_list-keys"};
    BUFFER(payload, 256);
    BUFFER(error, 256);
    struct key_request request = {.key = span_make(command->key, command->key_size)};
    serf_message_write(&payload, SERF_KEY_REQUEST, &key_request_structure, &request);
    struct serf_query_parameters parameters = {.name = span_text(names[command->operation]),
                                               .payload = buffer_span(&payload),
                                               .relay_factor = command->relay_factor};
    struct collector *collector =
        payload.failed ? NULL : query_start(serf, &key_query_owner, &parameters, &error);
    if (collector)
        command->query = collector->id;
    command->report.nodes = live_count(serf);
    if (!collector) /* an empty error would mean success */
        end_command(serf, command, *buffer_text(&error) ? buffer_text(&error) : "out of memory");
    if (payload.size)
        explicit_bzero(payload.data, payload.size);
}

static void run_next_commands(struct serf *serf)
{
    for (struct key_command *command = serf->key_commands.first, *next; command; command = next) {
        next = command->next;
        if (command->query == 0 && may_run(serf, command))
            run_command(serf, command);
        else if (command->query == 0)
            return; /* later commands must not overtake this one */
    }
}

uint32_t key_command_start(struct serf *serf, enum key_operation operation, struct span key,
                           uint8_t relay_factor)
{
    assert(operation <= KEY_LIST);
    static const struct key_report no_report;
    uint32_t id = command_next_id(serf);
    struct key_command *command = NULL;
    uint32_t waiting = 0;
    struct key_command **link = &serf->key_commands.first;
    for (; *link; link = &(*link)->next)
        waiting++;
    if (waiting < KEY_COMMANDS_MAX && key.size <= KEY_REQUEST_SIZE_MAX)
        command = calloc(1, sizeof *command);
    if (!command) {
        emit_result(serf, id, &no_report,
                    key.size > KEY_REQUEST_SIZE_MAX ? "key size must be 16, 24 or 32 bytes"
                    : waiting < KEY_COMMANDS_MAX    ? "out of memory"
                                                    : "too many key commands are in progress");
    } else {
        command->id = id;
        command->operation = operation;
        command->relay_factor = relay_factor;
        command->key_size = (uint8_t)key.size;
        if (key.size)
            memcpy(command->key, key.data, key.size);
        *link = command;
        run_next_commands(serf);
    }
    return id;
}

/* --- responses --- */

static void add_failure(struct key_report *report, struct span from, const char *text)
{
    report->errors++;
    add_message(report, from, span_text(text));
}

/* Returns false if memory runs out. */
static bool count_keys(struct key_report *report, const struct key_response *response)
{
    struct msgpack_reader reader = msgpack_reader_of(response->keys);
    uint32_t count = 0;
    if (response->keys.size == 0 || msgpack_read_array(&reader, &count) != MSGPACK_OK)
        count = 0;
    for (; count > 0; count--) {
        struct span key;
        if (msgpack_read_bytes(&reader, &key) != MSGPACK_OK)
            break;
        if (!count_key(&report->keys, &report->key_count, key))
            return false;
    }
    return count_key(&report->primary_keys, &report->primary_count, response->primary_key);
}

static void receive_response(struct serf *serf, const struct collector *collector,
                             const struct query_response_message *message)
{
    struct span from = message->from, payload = message->payload;
    struct key_command *command = command_of(serf, collector->id);
    if (!command)
        return;
    struct key_report *report = &command->report;
    struct key_response response;
    char text[128];
    report->responses++;
    if (payload.size < 1 || payload.data[0] != SERF_KEY_RESPONSE) {
        snprintf(text, sizeof text, "Invalid key query response type: %u",
                 payload.size ? payload.data[0] : 0);
        add_failure(report, from, text);
    } else if (!message_read(span_from(payload, 1), &key_response_structure, &response)) {
        add_failure(report, from, "Failed to decode key query response: malformed response");
    } else {
        report->errors += !response.result;
        if (!response.result || response.message.size > 0)
            add_message(report, from, response.message);
        if (response.result && response.message.size > 0)
            serf_log(serf, LOG_LEVEL_WARN, "serf: %.*s", SPAN_PRINT(response.message));
        command->lacks_keys |= !count_keys(report, &response);
    }
    collectors_end_complete(serf);
}

static void query_ended(struct serf *serf, const struct collector *collector)
{
    struct key_command *command = command_of(serf, collector->id);
    if (!command)
        return;
    struct key_report *report = &command->report;
    report->nodes = report->responses;
    uint32_t position = 0, member;
    while (pending_responders_next(serf, collector, &position, &member))
        if (report->nodes++ < report->responses + MISSING_NAMED_MAX)
            add_message(report, member_name(&serf->core.table, member), span_text("no answer"));
    char error[96];
    if (command->lacks_keys)
        snprintf(error, sizeof error, "out of memory");
    else if (report->errors != 0)
        snprintf(error, sizeof error, "%u/%u nodes reported failure", report->errors,
                 report->nodes);
    else
        snprintf(error, sizeof error, "%u/%u nodes reported success", report->responses,
                 report->nodes);
    bool ok = !command->lacks_keys && report->errors == 0 && report->responses == report->nodes;
    end_command(serf, command, ok ? NULL : error);
    run_next_commands(serf);
}
