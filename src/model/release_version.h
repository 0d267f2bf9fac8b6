/* The version that `serf deploy` sends to the instances of a service.
 *
 * It comes from any member, and becomes the argument of a script that runs as root. Its form
 * therefore rules out an option, a path and shell syntax, even if the script does not quote it. */
#ifndef MODEL_RELEASE_VERSION_H
#define MODEL_RELEASE_VERSION_H

#include "span.h"

#define DEPLOY_QUERY_PREFIX "deploy-" /* followed by the service's name */

/* This file exists while serf-deploy@NAME.service runs the service's release script. */
#define SCRIPT_MARKER_FORMAT "/run/serf-deploy/%s/running"

/* The unit of `serf setup service -catch-up`, and the file that exists while a service has one. */
#define CATCH_UP_UNIT_FORMAT    "serf-catch-up@%s"
#define CATCH_UP_OPTIONS_FORMAT "/etc/serf/catch-up-%s.conf"

/* A member publishes the version of its instance, and each deploy that runs on it, in tags:
 *
 *     serf:version:web=v1
 *     serf:deploy:web:3f2a=v2    the last part of the key tells simultaneous deploys apart */
#define VERSION_TAG_PREFIX "serf:version:"
#define DEPLOY_TAG_PREFIX  "serf:deploy:"

enum { RELEASE_VERSION_SIZE_MAX = 64 }; /* a SHA-256 commit hash */

bool release_version_is_valid(struct span version);
#define RELEASE_VERSION_RULE                                                                       \
    "use up to 64 letters, digits and the characters . _ + -, starting with a letter or digit, "   \
    "and without two dots in a row"

/* Stores a version that a peer has sent as a C string, which is empty unless it is valid. */
void release_version_copy(char copy[RELEASE_VERSION_SIZE_MAX + 1], struct span version);

/* Returns whether `key` is that of a deploy's tag, and if so, points `service` into it. */
bool deploy_tag_parse(struct span key, struct span *service);

#endif
