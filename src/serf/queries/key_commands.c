/* Keys over the cluster (Serf specification, 6.3): one command asks all members to install, use,
 * remove or list keys, and sums up what they answer. Those that change keys run one at a time, or
 * two of them could leave members with different primary keys. */
#include "base64.h"
#include "error_text.h"
#include "serf_internal.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    KEY_COMMANDS_MAX = 64,
    MISSING_NAMED_MAX = 64, /* members that a report about keys names for their silence */
};

struct key_command {
    struct key_command *next;
    uint32_t id;
    enum key_operation operation;
    uint32_t query; /* the collector's; 0: waits for those before it */
    uint8_t relay_factor;
    uint8_t key_size;
    uint8_t key[KEY_REQUEST_SIZE_MAX];
    struct key_report report;
};

/* --- the report --- */

static void add_message(struct key_report *report, struct span node, struct span text)
{
    uint8_t *bytes = malloc(node.size + text.size + 1);
    struct key_message *messages =
        bytes ? realloc(report->messages, (report->message_count + 1) * sizeof *messages) : NULL;
    if (!messages) {
        free(bytes); /* the counts still tell of it */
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

static void count_key(struct key_count **counts, uint32_t *size, struct span key)
{
    if (key.size == 0 || key.size > KEY_TEXT_SIZE_MAX)
        return;
    for (uint32_t i = 0; i < *size; i++)
        if (key.size == strlen((*counts)[i].key) &&
            memcmp((*counts)[i].key, key.data, key.size) == 0) {
            (*counts)[i].nodes++;
            return;
        }
    struct key_count *more =
        *size < REPORTED_KEYS_MAX ? realloc(*counts, (*size + 1) * sizeof *more) : NULL;
    if (!more)
        return;
    *counts = more;
    more[*size] = (struct key_count){.nodes = 1};
    memcpy(more[(*size)++].key, key.data, key.size);
}

static void free_report(struct key_report *report)
{
    for (uint32_t i = 0; i < report->message_count; i++)
        free(report->messages[i].bytes);
    free(report->messages);
    free(report->keys);
    free(report->primary_keys);
}

/* --- running --- */

static struct key_command *command_of(struct serf *serf, uint32_t query)
{
    for (struct key_command *command = serf->key_commands; command; command = command->next)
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
    while (serf->key_commands) {
        struct key_command *command = serf->key_commands;
        serf->key_commands = command->next;
        free_command(command);
    }
}

static bool report_end(struct serf *serf, uint32_t command, const struct key_report *report,
                       const char *error)
{
    uint32_t queued = serf->core.outbox.queued.count;
    outbox_add(&serf->core.outbox, (struct effect){.kind = EFFECT_KEYS_DONE,
                                                   .keys = {command, report, span_text(error)}});
    return serf->core.outbox.queued.count > queued;
}

/* Reports how the command went; with its report it becomes part of the effect. */
static void end_command(struct serf *serf, struct key_command *command, const char *error)
{
    struct key_command **link = &serf->key_commands;
    while (*link != command)
        link = &(*link)->next;
    *link = command->next;
    if (report_end(serf, command->id, &command->report, error))
        outbox_attach(&serf->core.outbox, command, free_command);
    else
        free_command(command);
}

static bool changes_keys(const struct key_command *command)
{
    return command->operation != KEY_LIST;
}

/* A change runs alone; listings run side by side. */
static bool may_run(const struct serf *serf, const struct key_command *command)
{
    for (const struct key_command *other = serf->key_commands; other; other = other->next)
        if (other != command && other->query != 0 && (changes_keys(command) || changes_keys(other)))
            return false;
    return true;
}

static void run_command(struct serf *serf, struct key_command *command)
{
    static const char *const names[] = {"_serf_install-key", "_serf_use-key", "_serf_remove-key",
                                        "_serf_list-keys"};
    BUFFER(payload, 256);
    BUFFER(error, 256);
    struct key_request request = {.key = span_make(command->key, command->key_size)};
    serf_message_write(&payload, SERF_KEY_REQUEST, &key_request_structure, &request);
    struct serf_query_parameters parameters = {.name = span_text(names[command->operation]),
                                               .payload = buffer_span(&payload),
                                               .relay_factor = command->relay_factor};
    struct collector *collector = query_ask(serf, QUERY_OF_KEYS, &parameters, &error);
    if (collector)
        command->query = collector->id;
    command->report.nodes = live_count(serf);
    if (!collector)
        end_command(serf, command, buffer_text(&error));
    if (payload.size)
        explicit_bzero(payload.data, payload.size);
}

static void run_next_commands(struct serf *serf)
{
    for (struct key_command *command = serf->key_commands, *next; command; command = next) {
        next = command->next;
        if (command->query == 0 && may_run(serf, command))
            run_command(serf, command);
        else if (command->query == 0)
            return; /* in order */
    }
}

uint32_t serf_keys(struct serf *serf, uint64_t now, enum key_operation operation, struct span key,
                   uint8_t relay_factor)
{
    static const struct key_report no_report;
    serf_enter(serf, now);
    uint32_t id = next_command_id(serf);
    struct key_command *command = NULL;
    uint32_t waiting = 0;
    struct key_command **link = &serf->key_commands;
    for (; *link; link = &(*link)->next)
        waiting++;
    if (waiting < KEY_COMMANDS_MAX && key.size <= KEY_REQUEST_SIZE_MAX)
        command = calloc(1, sizeof *command);
    if (!command) {
        report_end(serf, id, &no_report,
                   key.size > KEY_REQUEST_SIZE_MAX ? "key size must be 16, 24 or 32 bytes"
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
    serf_pump(serf);
    return id;
}

/* --- answers --- */

static void fail(struct key_report *report, struct span from, const char *text)
{
    report->errors++;
    add_message(report, from, span_text(text));
}

static void take_keys(struct key_report *report, const struct key_response *response)
{
    struct msgpack_reader reader = msgpack_reader_of(response->keys);
    uint32_t count = 0;
    if (response->keys.size == 0 || msgpack_read_array(&reader, &count) != MSGPACK_OK)
        count = 0;
    for (; count > 0; count--) {
        struct span key;
        if (msgpack_read_bytes(&reader, &key) != MSGPACK_OK)
            break;
        count_key(&report->keys, &report->key_count, key);
    }
    count_key(&report->primary_keys, &report->primary_count, response->primary_key);
}

void key_command_take(struct serf *serf, uint32_t query, struct span from, struct span payload)
{
    struct key_command *command = command_of(serf, query);
    if (!command)
        return;
    struct key_report *report = &command->report;
    struct key_response response;
    char text[128];
    report->responses++;
    if (payload.size < 1 || payload.data[0] != SERF_KEY_RESPONSE) {
        snprintf(text, sizeof text, "Invalid key query response type: %u",
                 payload.size ? payload.data[0] : 0);
        fail(report, from, text);
    } else if (!message_read(span_from(payload, 1), &key_response_structure, &response)) {
        fail(report, from, "Failed to decode key query response: malformed response");
    } else {
        report->errors += !response.result;
        if (!response.result || response.message.size > 0)
            add_message(report, from, response.message);
        if (response.result && response.message.size > 0)
            serf_log(serf, LOG_LEVEL_WARN, "serf: %.*s", SPAN_PRINT(response.message));
        take_keys(report, &response);
    }
    turnout_check(serf);
}

void key_command_ended(struct serf *serf, const struct collector *collector)
{
    struct key_command *command = command_of(serf, collector->id);
    if (!command)
        return;
    struct key_report *report = &command->report;
    report->nodes = report->responses;
    uint32_t position = 0, member;
    while (turnout_next_missing(serf, collector, &position, &member))
        if (report->nodes++ < report->responses + MISSING_NAMED_MAX)
            add_message(report, member_name(&serf->core.table, member), span_text("no answer"));
    char error[96];
    if (report->errors != 0)
        snprintf(error, sizeof error, "%u/%u nodes reported failure", report->errors,
                 report->nodes);
    else
        snprintf(error, sizeof error, "%u/%u nodes reported success", report->responses,
                 report->nodes);
    bool good = report->errors == 0 && report->responses == report->nodes;
    end_command(serf, command, good ? NULL : error);
    run_next_commands(serf);
}

/* --- key queries --- */

/* Answers the queries about keys that a command of some member asks (Serf specification, 6.2): changes
 * the own keyring, or lists its keys. */

static void write_key_response(struct buffer *out, const struct key_response *response)
{
    buffer_reset(out);
    serf_message_write(out, SERF_KEY_RESPONSE, &key_response_structure, response);
}

static void answer_key(struct serf *serf, struct open_query *query, bool result,
                       const char *message)
{
    BUFFER(payload, 4096);
    struct key_response response = {.result = result, .message = span_text(message)};
    write_key_response(&payload, &response);
    answer_internal_query(serf, query, "key query", buffer_span(&payload));
}

static const char *apply_key(struct serf *serf, enum key_operation operation, struct span key)
{
    static const char *const words[] = {"install key", "change primary key", "remove key"};
    struct keyring *keyring = serf->config.swim.keyring;
    enum keyring_status status;
    if (operation == KEY_INSTALL)
        status = keyring_add(keyring, key);
    else if (operation == KEY_USE)
        status = keyring_use(keyring, key);
    else
        status = keyring_remove(keyring, key);
    if (status == KEYRING_OK)
        return NULL;
    serf_log(serf, LOG_LEVEL_ERR, "serf: Failed to %s: %s", words[operation],
             keyring_status_text(status));
    return keyring_status_text(status);
}

/* The keyring has changed: its file, if there is one, must follow before the answer says so. */
static void save_then_answer(struct serf *serf, struct open_query *query)
{
    if (!outbox_add(&serf->core.outbox,
                    (struct effect){.kind = EFFECT_KEYRING_CHANGED, .keyring.query = query->id}))
        answer_key(serf, query, false, "out of memory");
}

void serf_keyring_saved(struct serf *serf, uint64_t now, uint32_t query, const char *error)
{
    serf_enter(serf, now);
    struct open_query *open = number_map_find(&serf->open_queries, query);
    if (error)
        serf_log(serf, LOG_LEVEL_ERR, "serf: %s", error);
    if (open)
        answer_key(serf, open, error == NULL, error ? error : "");
    serf_pump(serf);
}

void key_query_change(struct serf *serf, struct open_query *query, enum key_operation operation,
                      struct span payload)
{
    static const char *const names[] = {"install-key", "use-key", "remove-key"};
    static const char disabled[] = "No keyring to modify (" ERROR_TEXT_ENCRYPTION_DISABLED ")";
    struct key_request request;
    const char *problem = "";
    if (payload.size < 2 ||
        !message_read(span_from(payload, 1), &key_request_structure, &request)) {
        serf_log_limited(serf, LIMITED_USER_MESSAGE, LOG_LEVEL_ERR,
                         "serf: Failed to decode key request: malformed request");
    } else if (!serf->config.swim.keyring) {
        serf_log_limited(serf, LIMITED_USER_MESSAGE, LOG_LEVEL_ERR, "serf: %s", disabled);
        problem = disabled;
    } else {
        serf_log(serf, LOG_LEVEL_INFO, "serf: Received %s query", names[operation]);
        problem = apply_key(serf, operation, request.key);
    }
    if (problem)
        answer_key(serf, query, false, problem);
    else
        save_then_answer(serf, query);
}

/* The first `count` keys, and a message if these are not all. */
static void write_keys(const struct serf *serf, size_t count, struct buffer *payload)
{
    const struct keyring *keyring = serf->config.swim.keyring;
    size_t total = keyring_count(keyring);
    BUFFER(keys, 65536);
    BUFFER(one, 256);
    BUFFER(primary, 256);
    BUFFER(message, 256);
    msgpack_write_array(&keys, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        buffer_reset(&one);
        base64_encode(keyring_key(keyring, i), &one);
        msgpack_write_raw(&keys, buffer_span(&one));
    }
    if (total > 0)
        base64_encode(keyring_key(keyring, 0), &primary);
    if (count < total)
        buffer_printf(&message, "truncated key list response, showing first %zu of %zu keys", count,
                      total);
    struct key_response response = {.result = true,
                                    .message = buffer_span(&message),
                                    .keys = buffer_span(&keys),
                                    .primary_key = buffer_span(&primary)};
    write_key_response(payload, &response);
}

void key_query_list(struct serf *serf, struct open_query *query)
{
    static const char disabled[] = "Keyring is empty (" ERROR_TEXT_ENCRYPTION_DISABLED ")";
    if (!serf->config.swim.keyring) {
        serf_log_limited(serf, LIMITED_USER_MESSAGE, LOG_LEVEL_ERR, "serf: %s", disabled);
        answer_key(serf, query, false, disabled);
        return;
    }
    serf_log(serf, LOG_LEVEL_INFO, "serf: Received list-keys query");
    BUFFER(payload, 65536);
    BUFFER(message, 65536);
    size_t count = keyring_count(serf->config.swim.keyring);
    for (;; count--) { /* as many as fit an answer */
        write_keys(serf, count, &payload);
        bool fits = query_answer_encode(serf, query, 0, buffer_span(&payload), &message) &&
                    message.size <= serf->config.query_response_size_limit;
        if (fits || count == 0)
            break;
    }
    if (count < keyring_count(serf->config.swim.keyring))
        serf_log(serf, LOG_LEVEL_WARN,
                 "serf: truncated key list response, showing first %zu of "
                 "%zu keys",
                 count, keyring_count(serf->config.swim.keyring));
    answer_internal_query(serf, query, "key query", buffer_span(&payload));
}
