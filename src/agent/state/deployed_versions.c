/* Keeps the deployed versions. Their file has the format of the tags file, as in {"web": "v2"}. */
#include "deployed_versions.h"

#include "service_tags.h"
#include "tags_file.h"
#include "time_units.h"

#include <stdlib.h>
#include <unistd.h>

/* A slow disk delays the turn of a deploy by at most this long. */
#define SAVE_TIMEOUT_NS (5 * NANOSECONDS_PER_S)

static const struct state_file_messages messages = {
    .name = "versions",
    .contents = "the latest deploy",
    .slow = "it is still being written",
    .restart_risk = "would report an outdated version",
    .lost =
        "agent: The versions file may be out of date: %s. Delete %s before this agent starts again",
};

void deployed_versions_set(struct deployed_versions *versions, struct span service,
                           struct span version, node_done *done, void *context)
{
    size_t count = versions->by_service.count;
    if (version.size == 0 || !text_map_set(&versions->by_service, service, version))
        text_map_remove(&versions->by_service, service);
    if (versions->file && (version.size > 0 || versions->by_service.count < count))
        state_file_change(versions->file,
                          &(struct state_change){.deadline = loop_now() + SAVE_TIMEOUT_NS,
                                                 .done = done,
                                                 .context = context});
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
    for (size_t i = versions->by_service.count; i-- > 0;) {
        struct span service = span_text(versions->by_service.pairs[i].key);
        if (!declares(tags, service))
            deployed_versions_set(versions, service, SPAN_EMPTY, NULL, NULL);
    }
}

static bool write_contents(void *by_service, struct buffer *out)
{
    tags_file_format(out, by_service);
    return !out->failed;
}

static void on_change_completed(void *context, struct state_change *change, const char *error)
{
    (void)context;
    if (change->done && !change->timed_out)
        change->done(change->context, !error, 0, span_text(error));
}

bool deployed_versions_init(struct deployed_versions *versions, struct loop *loop,
                            struct agent_log *log, const struct agent_config *settings)
{
    BUFFER(error, STATE_FILE_SIZE_MAX);
    bool found;
    if (!state_file_choose_path(settings, ".versions", &versions->path))
        return false;
    if (!versions->path || settings->check_only)
        return true;
    if (access(versions->path, F_OK) == 0 &&
        !tags_file_load(versions->path, &versions->by_service, &found, &error))
        agent_log_printf(
            log, LOG_LEVEL_WARN,
            "agent: The versions of the services are unknown until their next deploy: %s",
            buffer_text(&error));
    versions->file = state_file_new(&(struct state_file_config){.loop = loop,
                                                                .log = log,
                                                                .path = versions->path,
                                                                .messages = &messages,
                                                                .context = &versions->by_service,
                                                                .contents = write_contents,
                                                                .completed = on_change_completed});
    return versions->file != NULL;
}

void deployed_versions_fini(struct deployed_versions *versions, uint64_t deadline)
{
    state_file_free(versions->file, deadline);
    text_map_fini(&versions->by_service);
    free(versions->path);
}
