/* The version that `serf deploy` has last installed for each local service, and its stamp.
 *
 * They have a file of their own next to the snapshot. A full disk must not prevent a deploy, so a
 * change takes effect even if it cannot be saved, and a damaged file does not keep the agent from
 * starting. */
#ifndef AGENT_DEPLOYED_VERSIONS_H
#define AGENT_DEPLOYED_VERSIONS_H

#include "deployed_release.h"
#include "state_file.h"

/* Removed services whose stamps are kept. Beyond this, the one that was removed first is forgotten. */
enum { REMOVED_SERVICES_MAX = 64 };

struct deployed_versions {
    /* Owned. The declared services come first, sorted by name, and then the removed ones, starting
     * with the latest removal. */
    struct deployed_release *releases;
    size_t count; /* of the declared services */
    size_t total;
    struct agent_log *log;
    char *path;              /* owned; NULL if the versions last only until the agent exits */
    struct state_file *file; /* NULL without a path, and with -check-config */
};

/* Loads the saved versions into a zeroed struct, which must not move afterward. Returns false if
 * memory runs out. Call deployed_versions_fini in either case. */
bool deployed_versions_init(struct deployed_versions *versions, struct loop *loop,
                            struct agent_log *log, const struct agent_config *settings);

/* Waits for unsaved changes until `deadline` (loop_now time). Accepts a zeroed struct. */
void deployed_versions_fini(struct deployed_versions *versions, uint64_t deadline);

/* Returns a copy of a service's release. That of a new instance has only the service's name. */
struct deployed_release deployed_versions_get(const struct deployed_versions *versions,
                                              struct span service);

/* Replaces a service's release. Unless `done` is NULL, it is called once the change is saved, or the
 * disk has failed or is too slow; that may be before this returns. */
void deployed_versions_set(struct deployed_versions *versions,
                           const struct deployed_release *release, node_done *done, void *context);

/* Takes from `tags` which services are declared. Anything may be installed while a service is gone,
 * so it comes back without a version. It keeps its stamp and its mark, because being removed is not
 * the same as missing a deploy. */
void deployed_versions_prune(struct deployed_versions *versions, const struct text_map *tags);

#endif
