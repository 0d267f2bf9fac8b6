/* Loads each file into a scratch object with the code that -check-config runs, so that this check
 * cannot disagree with a real start. A thread does that, because an agent that waits for a hung disk
 * answers no probes. The results are compared on the loop. */
#include "restart_check.h"

#include "keyring_comparison.h"
#include "snapshot_file.h"
#include "time_units.h"

#include <stdlib.h>

/* The reload waits this long, so that its warnings are normally logged before it is complete. */
#define READ_WAIT_NS (250 * NANOSECONDS_PER_MS)

enum { ERROR_SIZE_MAX = 8192 };

/* The thread may outlive the agent's components, so it uses only what the trial owns. */
struct restart_trial {
    struct restart_check *check;  /* for the loop only */
    struct agent_log *muted;      /* for the lines that the loaders write */
    struct agent_config settings; /* only those that the loaders need */
    bool reads_keys, reads_tags;
    uint64_t keys_version, tags_version; /* of their state files, when the check began */
    struct agent_keyring keyring;
    struct agent_tags tags;
    struct buffer keyring_error, tags_error, maintenance_error, snapshot_error;
};

/* --- reading, on the thread --- */

static void read_files(void *context)
{
    struct restart_trial *trial = context;
    const struct agent_config *settings = &trial->settings;
    struct maintenance maintenance = {};
    trial->reads_keys &= state_file_can_be_reread(settings->keyring_file) &&
                         state_file_can_be_reread(settings->keyring_source);
    if (trial->reads_keys &&
        agent_keyring_init(&trial->keyring, NULL, trial->muted, settings, &trial->keyring_error))
        agent_keyring_add_encrypt_key(&trial->keyring, settings, &trial->keyring_error);
    trial->reads_tags &= settings->tags_file && state_file_can_be_reread(settings->tags_file);
    if (trial->reads_tags)
        agent_tags_init(&trial->tags, NULL, trial->muted, settings, &trial->tags_error);
    maintenance_init(&maintenance, &(struct maintenance_config){.log = trial->muted}, settings,
                     &trial->maintenance_error);
    maintenance_fini(&maintenance, 0);
    if (settings->snapshot_path &&
        !snapshot_file_check(settings->snapshot_path, &trial->snapshot_error))
        agent_config_append_origin(&trial->snapshot_error, settings, "snapshot_path", NULL);
}

/* --- reporting, on the loop --- */

/* Returns whether there was an error. */
static bool warn_of_failure(const struct restart_trial *trial, const char *name,
                            struct buffer *error)
{
    if (error->size > 0)
        agent_log_printf(trial->check->log, LOG_LEVEL_WARN,
                         "agent: The next start would fail because of the %s: %s", name,
                         buffer_text(error));
    return error->size > 0;
}

static void warn_of_other_keys(const struct restart_trial *trial)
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
    agent_log_printf(trial->check->log, LOG_LEVEL_WARN,
                     "agent: %s differs from the keys in use, so a restart may lock this member "
                     "out. Unless that change is intended, %s",
                     buffer_text(&subject), fix);
}

static void report_keys(struct restart_trial *trial)
{
    const struct keyring *next = trial->keyring.keys, *in_use = trial->check->keyring->keys;
    if (!warn_of_failure(trial, "keyring", &trial->keyring_error) && next && in_use &&
        keyring_compare(next, in_use) != KEYRINGS_EQUAL)
        warn_of_other_keys(trial);
}

static void report_tags(struct restart_trial *trial)
{
    const struct agent_tags *in_use = trial->check->tags;
    if (trial->tags_error.size == 0)
        agent_tags_check_fit(in_use, &trial->tags.own, in_use->checks, &trial->tags_error);
    if (!warn_of_failure(trial, "tags file", &trial->tags_error) &&
        !text_map_equal(&trial->tags.own, &in_use->own))
        agent_log_printf(trial->check->log, LOG_LEVEL_WARN,
                         "agent: The tags file %s differs from the tags in use, and only a restart "
                         "applies it. To change tags now, use `serf tags`",
                         trial->settings.tags_file);
}

/* What was read from a file says nothing if the agent has replaced that file since. */
static void on_files_read(void *context)
{
    struct restart_trial *trial = context;
    struct restart_check *check = trial->check;
    if (trial->reads_keys && trial->keys_version == state_file_version(check->keyring->file))
        report_keys(trial);
    if (trial->reads_tags && trial->tags_version == state_file_version(check->tags->file))
        report_tags(trial);
    warn_of_failure(trial, "maintenance file", &trial->maintenance_error);
    warn_of_failure(trial, "snapshot", &trial->snapshot_error);
    restart_check_stop(check);
}

/* --- lifetime --- */

static void trial_free(void *context)
{
    struct restart_trial *trial = context;
    agent_keyring_fini(&trial->keyring, 0);
    agent_tags_fini(&trial->tags, 0);
    buffer_fini(&trial->keyring_error);
    buffer_fini(&trial->tags_error);
    buffer_fini(&trial->maintenance_error);
    buffer_fini(&trial->snapshot_error);
    agent_config_fini(&trial->settings);
    agent_log_free(trial->muted);
    free(trial);
}

static bool copy_settings(struct agent_config *copy, const struct agent_config *settings)
{
    static const char *const names[] = {"encrypt_key", "keyring_file", "keyring_source",
                                        "encryption",  "tags_file",    "snapshot_path"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (!agent_config_copy_text(copy, settings, names[i]))
            return false;
    return true;
}

/* Until the agent's own write has succeeded, the file is expected to differ. */
static bool is_being_saved(struct state_file *file)
{
    return state_file_changes(file) || state_file_problem(file);
}

/* Returns NULL if memory runs out. */
static struct restart_trial *trial_new(struct restart_check *check,
                                       const struct agent_config *settings)
{
    struct restart_trial *trial = malloc(sizeof *trial);
    if (!trial)
        return NULL;
    *trial = (struct restart_trial){
        .check = check,
        .muted = agent_log_new(-1, LOG_LEVEL_ERR),
        .settings.check_only = true,
        .reads_keys = !is_being_saved(check->keyring->file),
        .reads_tags = !is_being_saved(check->tags->file),
        .keys_version = state_file_version(check->keyring->file),
        .tags_version = state_file_version(check->tags->file),
        .keyring_error.maximum = ERROR_SIZE_MAX,
        .tags_error.maximum = ERROR_SIZE_MAX,
        .maintenance_error.maximum = ERROR_SIZE_MAX,
        .snapshot_error.maximum = ERROR_SIZE_MAX,
    };
    if (trial->muted && copy_settings(&trial->settings, settings))
        return trial;
    trial_free(trial);
    return NULL;
}

void restart_check_run(struct restart_check *check, const struct agent_config *settings)
{
    if (check->reader) {
        agent_log_printf(check->log, LOG_LEVEL_WARN,
                         "agent: Not checking the state files: an earlier reload is still waiting "
                         "for their disk");
        return;
    }
    check->trial = trial_new(check, settings);
    if (check->trial)
        check->reader = background_new(check->loop, read_files, on_files_read, check->trial);
    if (!check->reader) {
        restart_check_stop(check);
        return;
    }
    background_run(check->reader);
    if (background_wait(check->reader, loop_now() + READ_WAIT_NS))
        on_files_read(check->trial);
}

void restart_check_stop(struct restart_check *check)
{
    if (background_free(check->reader, trial_free) && check->trial)
        trial_free(check->trial);
    check->reader = NULL;
    check->trial = NULL;
}
