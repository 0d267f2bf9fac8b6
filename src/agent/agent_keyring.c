/* This member's keys: the key of the configuration, or those of a keyring file, which follows every
 * change that a member makes over the cluster. A change counts in memory immediately, since gossip
 * may already come with the new key.
 *
 * One bad key refuses the whole file: a member that lacks a key would split the cluster. */
#include "agent_state.h"
#include "base64.h"
#include "files.h"
#include "readable_text.h"
#include "sockets.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <sys/stat.h>
#include <unistd.h>

static const struct file_words words = {
    .name = "keyring",
    .latest = "the latest keys",
    .slow = "the key is in use, and the file will follow",
    .risk = "could not join",
    .lost =
        "agent: The keyring file lacks the latest keys: %s. Before this agent starts again, copy "
        "the keyring file of another member to %s",
};

/* --- reading --- */

static bool add_key(struct keyring *keyring, struct span text, struct buffer *error)
{
    size_t start = error->size;
    SECRET_BUFFER(key, KEY_SIZE_MAX * 4);
    if (!base64_read(text, &key, error)) {
        buffer_introduce(error, start, "Failed to decode key from keyring: ");
        return buffer_refuse(error, "; `serf keygen` prints a good one");
    }
    enum keyring_status status = keyring_add(keyring, buffer_span(&key));
    return status == KEYRING_OK ||
           buffer_refuse(error, "Failed to restore keyring: %s", keyring_status_text(status));
}

static const char expected[] =
    "the file is a list of keys in double quotes, such as [\"KEY\"]; `serf "
    "keygen` prints a key";

/* Ends an error with its place. */
static bool refuse_at(struct buffer *error, const char *path, const struct json_value *value)
{
    return buffer_refuse(error, "; from: %s, line %zu", path, value->line);
}

static bool add_keys(struct keyring *keyring, const struct json_value *keys, const char *path,
                     struct buffer *error)
{
    if (keys->kind == JSON_IS_NULL || (keys->kind == JSON_IS_LIST && !keys->first)) {
        buffer_append_text(error, "Keyring file contains no keys; `serf keygen` prints one");
        return refuse_at(error, path, keys);
    }
    for (const struct json_value *key = keys->first; key; key = key->next) {
        if (keys->kind != JSON_IS_LIST || key->kind != JSON_IS_STRING)
            break;
        if (!add_key(keyring, secret_text(key->text), error))
            return refuse_at(error, path, key);
        if (!key->next)
            return true;
    }
    buffer_printf(error, "Failed to decode keyring file: %s", expected);
    return refuse_at(error, path, keys);
}

bool keyring_file_load(const char *path, struct keyring *keyring, struct buffer *error)
{
    struct stat status;
    struct json_document document;
    if (stat(path, &status) != 0)
        return buffer_refuse(error, "stat %s: %s", path, system_error_text(errno));
    bool good = saved_json_read(&document, path, &words, expected, true, error);
    if (good) {
        good = add_keys(keyring, document.root, path, error);
        json_document_fini(&document);
    }
    if (!good)
        file_add_copy_hint(path, error);
    return good;
}

bool keyring_file_renew(const char *path, const char *source, struct keyring *keyring,
                        bool check_only, struct buffer *error)
{
    if (!keyring_file_load(source, keyring, error))
        return false;
    bool there = access(path, F_OK) == 0 || errno != ENOENT;
    if (there && !keyring_file_load(path, keyring, error))
        return false;
    if (!check_only)
        return keyring_file_save(path, keyring, error);
    size_t start = error->size;
    return file_check_write(path, true, error) ||
           buffer_introduce(error, start, "Failed to write keyring file: ");
}

/* --- writing --- */

bool keyring_file_save(const char *path, const struct keyring *keyring, struct buffer *error)
{
    size_t start = error->size;
    SECRET_BUFFER(text, SAVED_JSON_SIZE_MAX);
    keyring_append_text(keyring, &text);
    bool good = !text.failed && file_write(path, buffer_span(&text), SAVED_JSON_MODE, error);
    if (text.failed)
        buffer_append_text(error, "out of memory");
    return good || buffer_introduce(error, start, "Failed to write keyring file: ");
}

static bool write_keys(void *context, struct buffer *out)
{
    keyring_append_text(((struct agent *)context)->keyring, out);
    return !out->failed;
}

/* --- the agent's keys --- */

static void answer(void *context, struct file_change *change, const char *error)
{
    struct agent *agent = context;
    if (!change->answered)
        serf_keyring_saved(node_core(agent->node), loop_now(), change->query, error);
}

static bool load(struct agent *agent, struct buffer *error)
{
    const struct agent_config *config = &agent->config;
    const char *path = config->keyring_file, *source = config->keyring_source;
    if (!agent_config_check_key_source(config, error))
        return false;
    if (source ? !keyring_file_renew(path, source, agent->keyring, config->check_only, error)
               : !keyring_file_load(path, agent->keyring, error))
        return agent_config_append_place(
            error, config,
            source && strstr(buffer_text(error), source) ? "keyring_source" : "keyring_file", NULL);
    agent_log_printf(agent->log, LOG_LEVEL_INFO, "agent: Restored keyring with %zu keys from %s",
                     keyring_count(agent->keyring), path);
    return true;
}

bool agent_keyring_setup(struct agent *agent, struct buffer *error)
{
    const struct agent_config *config = &agent->config;
    const struct state_file_config keeper = {.loop = agent->loop,
                                             .log = agent->log,
                                             .path = config->keyring_file,
                                             .words = &words,
                                             .context = agent,
                                             .contents = write_keys,
                                             .answer = answer};
    if (!config->encrypt_key && !config->keyring_file)
        return true;
    agent->keyring = keyring_new();
    if (agent->keyring && config->keyring_file && !load(agent, error))
        return false;
    bool kept = config->keyring_file && !config->check_only;
    if (agent->keyring && kept)
        agent->keyring_keeper = state_file_new(&keeper);
    if (agent->keyring && (agent->keyring_keeper || !kept))
        return true;
    return buffer_refuse(error, "out of memory");
}

/* -encrypt: the base64 has been checked, the size has not. */
bool agent_keyring_take_encrypt_key(struct agent *agent, struct buffer *error)
{
    if (!agent->config.encrypt_key)
        return true;
    SECRET_BUFFER(key, 1024);
    enum keyring_status status = KEYRING_BAD_SIZE;
    if (base64_read(span_text(agent->config.encrypt_key), &key, error))
        status = keyring_add(agent->keyring, buffer_span(&key));
    if (status != KEYRING_OK)
        buffer_printf(error, "Failed to create memberlist: %s; `serf keygen` prints a good key",
                      keyring_status_text(status));
    return status == KEYRING_OK;
}

/* The query is answered before its deadline, even if the disk is slow. */
void agent_keyring_changed(void *context, uint32_t query)
{
    struct agent *agent = context;
    uint64_t now = loop_now(), deadline = serf_query_deadline(node_serf(agent->node), query);
    uint64_t patience = deadline > now ? (deadline - now) / 4 * 3 : 0;
    if (agent->keyring_keeper)
        state_file_change(agent->keyring_keeper,
                          &(struct file_change){.query = query, .answer_by = now + patience});
    else
        serf_keyring_saved(node_core(agent->node), loop_now(), query, NULL);
}

void agent_keyring_fini(struct agent *agent, uint64_t deadline)
{
    state_file_free(agent->keyring_keeper, deadline);
    keyring_free(agent->keyring);
}
