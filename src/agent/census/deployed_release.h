/* What `serf deploy` has installed for one local service, as deployed_versions.h keeps it and the
 * reports see it. */
#ifndef CENSUS_DEPLOYED_RELEASE_H
#define CENSUS_DEPLOYED_RELEASE_H

#include "installed_release.h"

struct deployed_release {
    char service[SERVICE_NAME_SIZE_MAX + 1]; /* as the service's tag spells it */
    struct installed_release installed;
    uint64_t removal; /* 0 while the service is declared; a later removal has a higher number */

    /* These are not saved. */
    bool outdated;
    bool was_removed; /* that, and not a script, has erased its version */
    bool lacks_space; /* the version or the stamp does not fit into the tags */
    bool stamp_lacks_space;
};

#endif
