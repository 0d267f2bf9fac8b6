/* The changes of an instance's release, and its forms (see installed_release.h). */
#include "installed_release.h"

struct deploy_mark deploy_mark_make(uint64_t stamp, struct span version)
{
    struct deploy_mark mark = {};
    if (stamp == 0 || stamp > DEPLOY_STAMP_MAX)
        return mark;
    release_version_copy(mark.version, version);
    mark.stamp = *mark.version ? stamp : 0;
    return mark;
}

/* A mark that is not earlier comes from a wrong clock or from the other side of a partition. Keeping
 * it would make the instance outdate itself. */
void deploy_mark_keep(struct deploy_mark *kept, const struct deploy_mark *other, uint64_t stamp)
{
    if (other->stamp > kept->stamp && other->stamp < stamp)
        *kept = *other;
}

static void keep_mark(struct installed_release *release, uint64_t stamp, struct span version)
{
    const struct deploy_mark mark = deploy_mark_make(stamp, version);
    deploy_mark_keep(&release->mark, &mark, release->stamp);
}

/* --- changes --- */

void installed_release_erase(struct installed_release *release)
{
    *release->version = '\0';
    release->is_erased = release->stamp != 0;
}

struct installed_release installed_release_of_start(const struct turn_request *start,
                                                    struct span payload)
{
    struct installed_release next = {};
    if (!start->deploy || !release_version_is_valid(payload))
        return next;
    release_version_copy(next.version, payload);
    next.stamp = start->stamp <= DEPLOY_STAMP_MAX ? start->stamp : 0;
    if (start->complete)
        next.mark = deploy_mark_make(next.stamp, payload);
    keep_mark(&next, start->kept_stamp, start->kept_version);
    return next;
}

/* The instance's own mark can be later than the one in the start, if it has just caught up. */
void installed_release_replace(struct installed_release *release,
                               const struct installed_release *next)
{
    const struct deploy_mark own = release->mark;
    const uint64_t obsolete = release->obsolete;
    *release = *next;
    release->obsolete = obsolete;
    if (next->mark.stamp != 0)
        deploy_mark_keep(&release->mark, &own, release->stamp);
}

bool installed_release_conclude(struct installed_release *release, const struct turn_request *poll)
{
    if (poll->stamp == 0 || poll->stamp > release->stamp)
        return false;
    bool is_own = poll->stamp == release->stamp;
    if (poll->complete && poll->stamp >= release->mark.stamp && *release->version &&
        span_equal_text(poll->version, release->version))
        release->mark = deploy_mark_make(poll->stamp, poll->version);
    else if (is_own && poll->incomplete && !installed_release_is_complete(release))
        release->mark = (struct deploy_mark){};
    else if (is_own && poll->obsolete > release->obsolete && poll->obsolete < release->stamp)
        release->obsolete = poll->obsolete;
    else
        return false;
    return true;
}

/* --- reports and tags --- */

void installed_release_to_report(const struct installed_release *release,
                                 struct turn_report *report)
{
    report->version = span_text(release->version);
    report->stamp = release->stamp;
    report->erased = release->is_erased;
    report->obsolete = release->obsolete;
    if (installed_release_is_complete(release)) {
        report->complete_version = span_text(release->mark.version);
    } else {
        report->kept_stamp = release->mark.stamp;
        report->kept_version = span_text(release->mark.version);
    }
}

struct installed_release installed_release_of_report(const struct turn_report *report)
{
    struct installed_release release = {
        .stamp = report->stamp,
        .mark = deploy_mark_make(report->stamp, report->complete_version),
        .obsolete = report->obsolete};
    release_version_copy(release.version, report->version);
    keep_mark(&release, report->kept_stamp, report->kept_version);
    /* The files of 0.10.0 and 0.11.0 lack this flag, but a marked release has had a version. */
    release.is_erased = report->erased || (release.mark.stamp != 0 && !*release.version);
    return release;
}

struct stamp_tag installed_release_to_tag(const struct installed_release *release)
{
    bool is_complete = installed_release_is_complete(release);
    return (struct stamp_tag){.stamp = release->stamp,
                              .complete = is_complete,
                              .kept = is_complete ? 0 : release->mark.stamp};
}

struct installed_release installed_release_of_tags(const struct published_release *published)
{
    struct installed_release release = {.stamp = published->tag.stamp,
                                        .mark.stamp = stamp_tag_mark(&published->tag)};
    release_version_copy(release.version, published->version);
    if (published->tag.complete)
        release_version_copy(release.mark.version, published->version);
    release.is_erased = release.mark.stamp != 0 && !*release.version;
    return release;
}

struct stamped_instance installed_release_to_instance(const struct installed_release *release)
{
    return (struct stamped_instance){.stamp = release->stamp,
                                     .mark = release->mark.stamp,
                                     .mark_has_version = *release->mark.version != '\0',
                                     .is_erased = release->is_erased};
}
