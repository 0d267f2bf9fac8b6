/* Loads each file into a scratch object with the code that -check-config runs, so that this check
 * cannot disagree with a real start. */
#include "restart_check.h"

#include "snapshot_file.h"

#include <sys/stat.h>

enum { ERROR_SIZE_MAX = 8192 };

struct trial {
    struct agent_log *log;
    struct agent_log *muted;      /* for the lines that the loaders write */
    struct agent_config settings; /* a shallow copy, with check_only */
};

/* Reading a pipe or a terminal again would block, or find it empty. */
static bool can_be_reread(const char *path)
{
    struct stat status;
    return !path || stat(path, &status) != 0 || S_ISREG(status.st_mode) || S_ISDIR(status.st_mode);
}

/* Until the agent's own write has succeeded, the file is expected to differ. */
static bool is_being_saved(struct state_file *file)
{
    return state_file_changes(file) || state_file_problem(file);
}

static void warn_of_failure(const struct trial *trial, const char *name, struct buffer *error)
{
    agent_log_printf(trial->log, LOG_LEVEL_WARN,
                     "agent: The next start would fail because of the %s: %s", name,
                     buffer_text(error));
}

/* --- keys --- */

static bool has_key(const struct keyring *keys, struct span key)
{
    for (size_t i = 0; i < keyring_count(keys); i++)
        if (span_equal(keyring_key(keys, i), key))
            return true;
    return false;
}

/* Only the primary key's position matters. Neither keyring may be empty. */
static bool keys_are_equal(const struct keyring *a, const struct keyring *b)
{
    bool equal =
        keyring_count(a) == keyring_count(b) && span_equal(keyring_key(a, 0), keyring_key(b, 0));
    for (size_t i = 1; equal && i < keyring_count(a); i++)
        equal = has_key(b, keyring_key(a, i));
    return equal;
}

static void warn_of_other_keys(const struct trial *trial)
{
    const struct agent_config *settings = &trial->settings;
    BUFFER(subject, ERROR_SIZE_MAX);
    const char *fix;
    if (settings->keyring_source) {
        buffer_printf(&subject, "The keyring that %s and %s add up to", settings->keyring_source,
                      settings->keyring_file);
        fix = "write the keys in use to keyring_source, with the primary key first";
    } else if (settings->keyring_file) {
        buffer_printf(&subject, "The keyring file %s", settings->keyring_file);
        fix = "copy the keyring file of another member";
    } else {
        buffer_append_text(&subject, "encrypt_key");
        fix = "set it to the primary key, or use keyring_file, which follows key rotations";
    }
    agent_log_printf(trial->log, LOG_LEVEL_WARN,
                     "agent: %s differs from the keys in use, so a restart may lock this member "
                     "out. Unless that change is intended, %s",
                     buffer_text(&subject), fix);
}

static void check_keys(const struct trial *trial, const struct agent_keyring *in_use)
{
    const struct agent_config *settings = &trial->settings;
    if (!can_be_reread(settings->keyring_file) || !can_be_reread(settings->keyring_source) ||
        is_being_saved(in_use->file))
        return;
    struct agent_keyring next = {0};
    BUFFER(error, ERROR_SIZE_MAX);
    if (!agent_keyring_init(&next, NULL, trial->muted, settings, &error) ||
        !agent_keyring_add_encrypt_key(&next, settings, &error))
        warn_of_failure(trial, "keyring", &error);
    else if (next.keys && in_use->keys && !keys_are_equal(next.keys, in_use->keys))
        warn_of_other_keys(trial);
    agent_keyring_fini(&next, 0);
}

/* --- the other files --- */

static void check_tags(const struct trial *trial, const struct agent_tags *in_use)
{
    const char *path = trial->settings.tags_file;
    if (!path || !can_be_reread(path) || is_being_saved(in_use->file))
        return;
    struct agent_tags next = {0};
    BUFFER(error, ERROR_SIZE_MAX);
    if (!agent_tags_init(&next, NULL, trial->muted, &trial->settings, &error) ||
        !agent_tags_check_fit(in_use, &next.own, in_use->checks, &error))
        warn_of_failure(trial, "tags file", &error);
    else if (!text_map_equal(&next.own, &in_use->own))
        agent_log_printf(trial->log, LOG_LEVEL_WARN,
                         "agent: The tags file %s differs from the tags in use, and only a restart "
                         "applies it. To change tags now, use `serf tags`",
                         path);
    agent_tags_fini(&next, 0);
}

static void check_maintenance(const struct trial *trial)
{
    struct maintenance next = {0};
    BUFFER(error, ERROR_SIZE_MAX);
    if (!maintenance_init(&next, &(struct maintenance_config){.log = trial->muted},
                          &trial->settings, &error))
        warn_of_failure(trial, "maintenance file", &error);
    maintenance_fini(&next, 0);
}

static void check_snapshot(const struct trial *trial)
{
    BUFFER(error, ERROR_SIZE_MAX);
    const char *path = trial->settings.snapshot_path;
    if (path && !snapshot_file_check(path, &error))
        warn_of_failure(trial, "snapshot", &error);
}

void restart_check(struct agent_log *log, const struct agent_config *settings,
                   const struct agent_keyring *keyring, const struct agent_tags *tags)
{
    struct trial trial = {
        .log = log, .muted = agent_log_new(-1, LOG_LEVEL_ERR), .settings = *settings};
    trial.settings.check_only = true;
    if (!trial.muted)
        return;
    check_keys(&trial, keyring);
    check_tags(&trial, tags);
    check_maintenance(&trial);
    check_snapshot(&trial);
    agent_log_free(trial.muted);
}
