/* Compares what a new machine would install with what the instances run (see catch_up_warning.h). */
#include "catch_up_warning.h"

#include <stdlib.h>

struct installed_release observed_release(uint64_t stamp, struct span version, uint64_t mark,
                                          struct span mark_version)
{
    struct installed_release release = {.stamp = stamp, .mark.stamp = mark};
    bool is_own = mark == stamp && version.size > 0;
    release_version_copy(release.version, version);
    release_version_copy(release.mark.version, is_own ? version : mark_version);
    return release;
}

/* A replica on standby has passed its checks too. */
static bool is_working(const struct observed_instance *instance)
{
    return instance->alive && instance->state < HEALTH_FAILING;
}

/* Returns the mark that a new instance would catch up to, or NULL. */
static const struct deploy_mark *mark_for_new_instance(const struct observed_instance *instances,
                                                       size_t count)
{
    const struct stamped_instance newcomer = {.saves_stamps = true};
    const struct deploy_mark *mark = NULL;
    struct stamped_instance *peers = calloc(count + 1, sizeof *peers);
    if (!peers)
        return NULL;
    for (size_t i = 0; i < count; i++) {
        peers[i] = installed_release_to_instance(&instances[i].release);
        peers[i].alive = instances[i].alive;
        peers[i].healthy = instances[i].alive && instances[i].state == HEALTH_PASSING;
    }
    const struct stamped_instance *source = catch_up_source(peers, count);
    if (source && instance_may_catch_up(&newcomer, peers, count, true))
        mark = &instances[source - peers].release.mark;
    free(peers);
    return mark;
}

/* Stamps are only the second choice, because the same version can be deployed many times. */
static bool has_marked_release(const struct installed_release *release,
                               const struct deploy_mark *mark)
{
    if (!*mark->version)
        return release->stamp == mark->stamp;
    return strcmp(release->version, mark->version) == 0;
}

static bool is_better_suggestion(const struct installed_release *release,
                                 const struct installed_release *best)
{
    return !best || !*best->version || (*release->version && release->stamp > best->stamp);
}

/* Returns the latest release that has replaced the marked one on the working instances, or NULL if
 * one of them still has that. If none is working, all live ones count. */
static const struct installed_release *find_replacement(const struct observed_instance *instances,
                                                        size_t count,
                                                        const struct deploy_mark *mark)
{
    const struct installed_release *latest = NULL;
    bool is_any_working = false;
    for (size_t i = 0; i < count; i++)
        is_any_working |= is_working(&instances[i]);
    for (size_t i = 0; i < count; i++) {
        const struct installed_release *release = &instances[i].release;
        if (!instances[i].alive || (is_any_working && !is_working(&instances[i])))
            continue;
        if (has_marked_release(release, mark))
            return NULL;
        if (release->stamp >= mark->stamp && is_better_suggestion(release, latest))
            latest = release;
    }
    return latest;
}

/* A failing instance counts, because a deploy repairs it before it drains a healthy one. */
static bool can_spare_an_instance(const struct observed_instance *instances, size_t count)
{
    size_t available = 0;
    for (size_t i = 0; i < count; i++)
        available += instances[i].alive &&
                     (instances[i].state == HEALTH_PASSING || instances[i].state == HEALTH_FAILING);
    return available > 1;
}

bool catch_up_warning_append(struct buffer *out, struct span service,
                             const struct observed_instance *instances, size_t count)
{
    const struct deploy_mark *mark = mark_for_new_instance(instances, count);
    if (!mark)
        return false;
    const struct installed_release *replacement = find_replacement(instances, count, mark);
    if (!replacement)
        return false;
    const char *version = replacement->version;
    buffer_printf(out, "a catch-up would install %s, which no healthy instance is known to run; ",
                  *mark->version ? mark->version : "the version of an earlier deploy");
    return buffer_printf(out, "if new machines should get %s, run: serf deploy %s%.*s %s",
                         *version ? version : "another version",
                         can_spare_an_instance(instances, count) ? "" : "-min-healthy=0 ",
                         SPAN_PRINT(service), *version ? version : "VERSION");
}
