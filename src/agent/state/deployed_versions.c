/* Keeps the deployed versions. Their file has the format of the tags file:
 *
 *     {"web": "v2", "stamp:web": "1798714116000", "complete:web": "v2"}
 *
 * An agent of 0.9.0 drops the last two, as it does any service that is not declared. That is right,
 * because it would go on to install releases without updating them. */
#include "deployed_versions.h"

#include "array.h"
#include "tags_file.h"
#include "time_units.h"
#include "words.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* A slow disk delays the turn of a deploy by at most this long. */
#define SAVE_TIMEOUT_NS (5 * NANOSECONDS_PER_S)

#define STAMP_KEY_PREFIX    "stamp:"
#define COMPLETE_KEY_PREFIX "complete:"

static const struct state_file_messages messages = {
    .name = "versions",
    .contents = "the latest deploy",
    .slow = "it is still being written",
    .restart_risk = "may forget the deployed versions",
    .lost =
        "agent: The versions file may be out of date: %s. Delete %s before this agent starts again",
};

/* --- changes --- */

static struct deployed_release *find(const struct deployed_versions *versions, struct span service)
{
    for (size_t i = 0; i < versions->count; i++)
        if (span_equal_text(service, versions->releases[i].service))
            return &versions->releases[i];
    return NULL;
}

struct deployed_release deployed_versions_get(const struct deployed_versions *versions,
                                              struct span service)
{
    const struct deployed_release *found = find(versions, service);
    struct deployed_release empty = {0};
    snprintf(empty.service, sizeof empty.service, "%.*s", SPAN_PRINT(service));
    return found ? *found : empty;
}

static int by_service(const void *left, const void *right)
{
    const struct deployed_release *a = left, *b = right;
    return strcmp(a->service, b->service);
}

static void save(struct deployed_versions *versions, node_done *done, void *context)
{
    state_file_change(versions->file,
                      &(struct state_change){.deadline = loop_now() + SAVE_TIMEOUT_NS,
                                             .done = done,
                                             .context = context});
}

void deployed_versions_set(struct deployed_versions *versions,
                           const struct deployed_release *release, node_done *done, void *context)
{
    const struct deployed_release before =
        deployed_versions_get(versions, span_text(release->service));
    struct deployed_release *found = find(versions, span_text(release->service));
    if (found)
        *found = *release;
    else if (array_append(&versions->releases, &versions->count, release, sizeof *release))
        qsort(versions->releases, versions->count, sizeof *release, by_service);
    bool differs = strcmp(before.version, release->version) != 0 ||
                   before.stamp != release->stamp ||
                   strcmp(before.complete_version, release->complete_version) != 0;
    if (versions->file && differs)
        save(versions, done, context);
    else if (done)
        done(context, true, 0, SPAN_EMPTY);
}

static bool declares(const struct text_map *tags, struct span service)
{
    struct span name;
    for (size_t i = 0; i < tags->count; i++)
        if (span_cut_start(span_text(tags->pairs[i].key), SERVICE_TAG_PREFIX, &name) &&
            span_equal(name, service))
            return true;
    return false;
}

void deployed_versions_prune(struct deployed_versions *versions, const struct text_map *tags)
{
    size_t kept = 0;
    for (size_t i = 0; i < versions->count; i++)
        if (declares(tags, span_text(versions->releases[i].service)))
            versions->releases[kept++] = versions->releases[i];
    if (versions->file && kept < versions->count)
        save(versions, NULL, NULL);
    versions->count = kept;
}

/* --- the file --- */

static bool add_entry(struct text_map *entries, const char *prefix, const char *service,
                      const char *value)
{
    BUFFER(key, STATE_FILE_SIZE_MAX);
    return !*value || (buffer_printf(&key, "%s%s", prefix, service) &&
                       text_map_set(entries, buffer_span(&key), span_text(value)));
}

static bool write_contents(void *context, struct buffer *out)
{
    const struct deployed_versions *versions = context;
    SCOPED(text_map_fini) struct text_map entries = {0};
    for (size_t i = 0; i < versions->count; i++) {
        const struct deployed_release *release = &versions->releases[i];
        char stamp[STAMP_TAG_VALUE_SIZE] = "";
        if (release->stamp != 0)
            stamp_tag_value(&(struct stamp_tag){.stamp = release->stamp}, stamp);
        if (!add_entry(&entries, "", release->service, release->version) ||
            !add_entry(&entries, STAMP_KEY_PREFIX, release->service, stamp) ||
            !add_entry(&entries, COMPLETE_KEY_PREFIX, release->service, release->complete_version))
            return false;
    }
    tags_file_format(out, &entries);
    return !out->failed;
}

static void load_entry(struct deployed_versions *versions, struct span key, const char *value)
{
    bool is_stamp = span_starts_with(key, STAMP_KEY_PREFIX);
    bool is_mark = span_starts_with(key, COMPLETE_KEY_PREFIX);
    if (is_stamp || is_mark)
        take_field(&key, ":");
    if (!service_name_is_valid(key))
        return;
    struct deployed_release release = deployed_versions_get(versions, key);
    if (is_stamp)
        release.stamp = stamp_tag_parse(span_text(value)).stamp;
    else
        release_version_copy(is_mark ? release.complete_version : release.version,
                             span_text(value));
    deployed_versions_set(versions, &release, NULL, NULL);
}

static bool load(struct deployed_versions *versions, struct buffer *error)
{
    SCOPED(text_map_fini) struct text_map entries = {0};
    bool found;
    if (!tags_file_load(versions->path, &entries, &found, error))
        return false;
    for (size_t i = 0; i < entries.count; i++)
        load_entry(versions, span_text(entries.pairs[i].key), entries.pairs[i].value);
    return true;
}

/* After a restart, a file that could not be updated would claim the earlier release. Deleting it
 * needs no space, and the write is retried. A disk that is merely slow would block the loop. */
static void on_change_completed(void *context, struct state_change *change, const char *error)
{
    const struct deployed_versions *versions = context;
    bool has_write_ended = change->timed_out || loop_now() < change->deadline;
    if (error && has_write_ended)
        unlink(versions->path);
    if (change->done && !change->timed_out)
        change->done(change->context, !error, 0, span_text(error));
}

bool deployed_versions_init(struct deployed_versions *versions, struct loop *loop,
                            struct agent_log *log, const struct agent_config *settings)
{
    BUFFER(error, STATE_FILE_SIZE_MAX);
    if (!state_file_choose_path(settings, ".versions", &versions->path))
        return false;
    if (!versions->path || settings->check_only)
        return true;
    if (access(versions->path, F_OK) == 0 && !load(versions, &error))
        agent_log_printf(
            log, LOG_LEVEL_WARN,
            "agent: The versions of the services are unknown until their next deploy: %s",
            buffer_text(&error));
    versions->file = state_file_new(&(struct state_file_config){.loop = loop,
                                                                .log = log,
                                                                .path = versions->path,
                                                                .messages = &messages,
                                                                .context = versions,
                                                                .contents = write_contents,
                                                                .completed = on_change_completed});
    return versions->file != NULL;
}

void deployed_versions_fini(struct deployed_versions *versions, uint64_t deadline)
{
    state_file_free(versions->file, deadline);
    free(versions->releases);
    free(versions->path);
}
