/* Loads the keyring at startup, and keeps the keyring file up to date with key queries. */
#include "agent_keyring.h"

#include "base64.h"
#include "keyring_file.h"

static const struct state_file_messages messages = {
    .name = "keyring",
    .contents = "the latest keys",
    .slow = "the key is in use, and will be saved when the disk catches up",
    .restart_risk = "would be unable to join",
    .lost =
        "agent: The keyring file lacks the latest keys: %s. Before this agent starts again, copy "
        "the keyring file of another member to %s",
};

static bool write_contents(void *context, struct buffer *out)
{
    const struct agent_keyring *keyring = context;
    keyring_append_text(keyring->keys, out);
    return !out->failed;
}

static void on_change_completed(void *context, struct state_change *change, const char *error)
{
    struct agent_keyring *keyring = context;
    if (!change->timed_out)
        serf_keyring_saved(node_core(keyring->node), loop_now(), change->query, error);
}

/* A full disk sets `*is_unsaved` instead of failing, because the next start would find the same keys. */
static bool load(struct keyring *keys, const struct agent_config *settings, bool *is_unsaved,
                 struct buffer *error)
{
    size_t start = error->size;
    const char *path = settings->keyring_file, *source = settings->keyring_source;
    if (!agent_config_check_key_source(settings, error))
        return false;
    if (source ? keyring_file_renew(path, source, keys, settings->check_only, error)
               : keyring_file_load(path, keys, error))
        return true;
    if (error->code == ERROR_NO_SPACE) {
        *is_unsaved = true;
        error->code = ERROR_UNSPECIFIED;
        buffer_truncate(error, start);
        return true;
    }
    return agent_config_append_origin(
        error, settings, error->code == ERROR_KEYRING_SOURCE ? "keyring_source" : "keyring_file",
        NULL);
}

bool agent_keyring_init(struct agent_keyring *keyring, struct loop *loop, struct agent_log *log,
                        const struct agent_config *settings, struct buffer *error)
{
    if (!settings->encrypt_key && !settings->keyring_file)
        return true;
    keyring->keys = keyring_new();
    if (!keyring->keys)
        return buffer_refuse(error, "out of memory");
    if (!settings->keyring_file)
        return true;
    bool is_unsaved = false;
    if (!load(keyring->keys, settings, &is_unsaved, error))
        return false;
    agent_log_printf(log, LOG_LEVEL_INFO, "agent: Restored keyring with %zu keys from %s",
                     keyring_count(keyring->keys), settings->keyring_file);
    if (settings->check_only)
        return true;
    keyring->file = state_file_new(&(struct state_file_config){.loop = loop,
                                                               .log = log,
                                                               .path = settings->keyring_file,
                                                               .messages = &messages,
                                                               .context = keyring,
                                                               .contents = write_contents,
                                                               .completed = on_change_completed});
    if (keyring->file && is_unsaved)
        state_file_save(keyring->file);
    return keyring->file || buffer_refuse(error, "out of memory");
}

bool agent_keyring_add_encrypt_key(struct agent_keyring *keyring,
                                   const struct agent_config *settings, struct buffer *error)
{
    if (!settings->encrypt_key)
        return true;
    SECRET_BUFFER(key, 1024);
    enum keyring_status status = KEYRING_BAD_SIZE;
    if (base64_read(span_text(settings->encrypt_key), &key, error))
        status = keyring_add(keyring->keys, buffer_span(&key));
    if (status == KEYRING_OK)
        return true;
    buffer_printf(error, "Failed to create memberlist: %s; `serf keygen` generates a valid key",
                  keyring_status_text(status));
    return agent_config_append_origin(error, settings, "encrypt_key", NULL);
}

void agent_keyring_save(struct agent_keyring *keyring, uint32_t query)
{
    uint64_t now = loop_now(), deadline = serf_query_deadline(node_serf(keyring->node), query);
    /* The last quarter of the remaining time is left for the response to travel. */
    uint64_t timeout = deadline > now ? (deadline - now) / 4 * 3 : 0;
    if (keyring->file)
        state_file_change(keyring->file,
                          &(struct state_change){.query = query, .deadline = now + timeout});
    else
        serf_keyring_saved(node_core(keyring->node), now, query, NULL);
}

void agent_keyring_fini(struct agent_keyring *keyring, uint64_t deadline)
{
    state_file_free(keyring->file, deadline);
    keyring_free(keyring->keys);
}
