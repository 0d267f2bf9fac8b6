/* The health of a member in the agent's own list. The rules are in service_tags.h, which cannot see
 * the core because the commands share it. */
#ifndef CENSUS_VIEW_HEALTH_H
#define CENSUS_VIEW_HEALTH_H

#include "release_version.h"
#include "serf.h"
#include "service_tags.h"

#include <stdio.h>

/* The result points into the member's tags. */
static inline struct member_health member_health_of_view(const struct member_view *member)
{
    return member_health_of_meta(member->status == STATUS_ALIVE, member->unreachable, member->meta);
}

/* Returns the deployed version of one of the member's services, or an empty span. */
static inline struct span version_of_view(const struct member_view *member,
                                          const struct service *service)
{
    char key[sizeof VERSION_TAG_PREFIX + SERVICE_NAME_SIZE_MAX];
    snprintf(key, sizeof key, VERSION_TAG_PREFIX "%.*s", SPAN_PRINT(service->name));
    struct span version = tag_find(member->meta, span_text(key));
    return release_version_is_valid(version) ? version : SPAN_EMPTY;
}

#endif
