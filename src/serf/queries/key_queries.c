/* The responding side of key commands (see key_queries.h). */
#include "key_queries.h"

#include "base64.h"
#include "error_text.h"
#include "serf_internal.h"

#include <assert.h>

static void write_key_response(struct buffer *out, const struct key_response *response)
{
    buffer_reset(out);
    serf_message_write(out, SERF_KEY_RESPONSE, &key_response_structure, response);
}

static void respond(struct serf *serf, struct open_query *query, bool result, const char *message)
{
    BUFFER(payload, 4096);
    struct key_response response = {.result = result, .message = span_text(message)};
    write_key_response(&payload, &response);
    query_respond_internal(serf, query, "key query", buffer_span(&payload));
}

/* Changes the keyring. Returns NULL on success, and otherwise the error message. */
static const char *apply_key(struct serf *serf, enum key_operation operation, struct span key)
{
    assert(serf->config.swim.keyring);
    static const char *const actions[] = {"install key", "change primary key", "remove key"};
    struct keyring *keyring = serf->config.swim.keyring;
    enum keyring_status status;
    serf->key_conflict.has_lost_member = false;
    if (operation == KEY_INSTALL)
        status = keyring_add(keyring, key);
    else if (operation == KEY_USE)
        status = keyring_use(keyring, key);
    else
        status = keyring_remove(keyring, key);
    if (status == KEYRING_OK)
        return NULL;
    serf_log(serf, LOG_LEVEL_ERR, "serf: Failed to %s: %s", actions[operation],
             keyring_status_text(status));
    return keyring_status_text(status);
}

/* Asks the driver to save the keyring, so that a response of success holds after a restart too. */
static void save_then_respond(struct serf *serf, struct open_query *query)
{
    if (!outbox_add(&serf->core.outbox,
                    (struct effect){.kind = EFFECT_KEYRING_CHANGED, .keyring.query = query->id}))
        respond(serf, query, false, "out of memory");
}

void key_query_keyring_saved(struct serf *serf, uint32_t query, const char *error)
{
    struct open_query *open = number_map_find(&serf->responder.open, query);
    if (error)
        serf_log(serf, LOG_LEVEL_ERR, "serf: %s", error);
    if (open)
        respond(serf, open, error == NULL, error ? error : "");
}

void key_query_change(struct serf *serf, struct open_query *query, enum key_operation operation,
                      struct span payload)
{
    assert(operation == KEY_INSTALL || operation == KEY_USE || operation == KEY_REMOVE);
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
        respond(serf, query, false, problem);
    else
        save_then_respond(serf, query);
}

/* Encodes a response with the first `count` keys, and a note if there are more. Returns false if
 * memory runs out. */
static bool write_keys(const struct serf *serf, size_t count, struct buffer *payload)
{
    assert(count <= keyring_count(serf->config.swim.keyring));
    const struct keyring *keyring = serf->config.swim.keyring;
    size_t total = keyring_count(keyring);
    BUFFER(keys, 65536);
    BUFFER(encoded, 256);
    BUFFER(primary, 256);
    BUFFER(message, 256);
    msgpack_write_array(&keys, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        buffer_reset(&encoded);
        base64_encode(keyring_key(keyring, i), &encoded);
        msgpack_write_raw(&keys, buffer_span(&encoded));
        keys.failed |= encoded.failed;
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
    return !keys.failed && !primary.failed && !message.failed && !payload->failed;
}

void key_query_list(struct serf *serf, struct open_query *query)
{
    static const char disabled[] = "Keyring is empty (" ERROR_TEXT_ENCRYPTION_DISABLED ")";
    if (!serf->config.swim.keyring) {
        serf_log_limited(serf, LIMITED_USER_MESSAGE, LOG_LEVEL_ERR, "serf: %s", disabled);
        respond(serf, query, false, disabled);
        return;
    }
    serf_log(serf, LOG_LEVEL_INFO, "serf: Received list-keys query");
    BUFFER(payload, 65536);
    BUFFER(message, 65536);
    size_t count = keyring_count(serf->config.swim.keyring);
    for (;; count--) {
        if (!write_keys(serf, count, &payload) ||
            !query_response_encode(serf, query, 0, buffer_span(&payload), &message)) {
            respond(serf, query, false, "out of memory");
            return;
        }
        if (message.size <= serf->config.query_response_size_limit || count == 0)
            break;
    }
    if (count < keyring_count(serf->config.swim.keyring))
        serf_log(serf, LOG_LEVEL_WARN,
                 "serf: truncated key list response, showing first %zu of "
                 "%zu keys",
                 count, keyring_count(serf->config.swim.keyring));
    query_respond_internal(serf, query, "key query", buffer_span(&payload));
}
