/* What an agent knows about the release of one instance, how the turns and polls of deploys change
 * that, and how it travels in reports and tags. deploy_stamp.h has the rules that use it.
 *
 * The mark of an earlier deploy, which a turn has *kept*, has fields of its own in reports, in tags
 * and in the versions file. The other fields hold only a mark with the instance's own stamp. */
#ifndef MODEL_INSTALLED_RELEASE_H
#define MODEL_INSTALLED_RELEASE_H

#include "deploy_stamp.h"
#include "turn_message.h"

/* The stamp and the version of a complete deploy. A zeroed struct is no mark. */
struct deploy_mark {
    uint64_t stamp;
    char version[RELEASE_VERSION_SIZE_MAX + 1];
};

/* Takes a peer's or a file's values. Returns no mark unless both are valid. */
struct deploy_mark deploy_mark_make(uint64_t stamp, struct span version);

/* Replaces `kept` with `other` if that is later, but still earlier than the deploy with `stamp`. */
void deploy_mark_keep(struct deploy_mark *kept, const struct deploy_mark *other, uint64_t stamp);

/* A zeroed struct is a new instance. */
struct installed_release {
    char version[RELEASE_VERSION_SIZE_MAX + 1]; /* empty if it is unknown */
    uint64_t stamp;
    struct deploy_mark mark; /* never later than `stamp` */
    /* The release with that stamp may have been replaced. An empty version does not show that,
     * because `serf query -rolling` installs releases without one. */
    bool is_erased;
    /* The stamp of a complete deploy whose release no working instance had any more after a deploy with
     * -node or -tag, or 0. A machine that was away still has its mark, and a catch-up could not tell
     * that from the machines that a canary has left alone. */
    uint64_t obsolete;
};

/* Returns whether the instance has the mark of the deploy that gave it its stamp. */
static inline bool installed_release_is_complete(const struct installed_release *release)
{
    return release->mark.stamp != 0 && release->mark.stamp == release->stamp;
}

/* --- changes --- */

/* Forgets the version, as when a script starts or the service is removed. The stamp and the mark
 * stay, because neither of those is the same as missing a deploy. */
void installed_release_erase(struct installed_release *release);

/* Returns what the start of a turn asks to install. Its stamp is 0 if the command has sent none. Only
 * the payload of `serf deploy` is a version. That of `serf query -rolling` may be a secret. */
struct installed_release installed_release_of_start(const struct turn_request *start,
                                                    struct span payload);

/* Records that the script has installed `next`. If that has no mark, the instance loses its own. */
void installed_release_replace(struct installed_release *release,
                               const struct installed_release *next);

/* Applies a poll with which a deploy announces its success: gives the mark, drops a kept one, or
 * records an obsolete one. Returns false for any other poll, and for a deploy that did not install this
 * release. The mark of a joint deploy also goes to its later parts, where it is a kept one. */
bool installed_release_conclude(struct installed_release *release, const struct turn_request *poll);

/* --- reports and tags --- */

/* Fills in the report's fields about the release. They point into `*release`. */
void installed_release_to_report(const struct installed_release *release,
                                 struct turn_report *report);
/* The report must still have its texts. */
struct installed_release installed_release_of_report(const struct turn_report *report);

/* The result does not say whether the instance is outdated. */
struct stamp_tag installed_release_to_tag(const struct installed_release *release);
/* The result's mark lacks a version if it is a kept one, or if the release is erased. */
struct installed_release installed_release_of_tags(const struct published_release *published);

/* Returns the fields that follow from the release. The caller sets the others. */
struct stamped_instance installed_release_to_instance(const struct installed_release *release);

#endif
