/* Learns from the round-trip times of probes which members are in the local member's region, and
 * whether the cluster extends beyond it. The overlay of the Serf layer uses both.
 *
 * Load only ever adds to a round trip, so one fast ack proves that a member is near, and one slow
 * ack proves nothing. A member is therefore near if any of its last three round trips was short
 * (member_record.near), and the cluster spans regions only while several of the latest probes went
 * to members that are not. A data center that was briefly overloaded thus counts as one region
 * again after REGION_PROBES probes, however large it is.
 *
 * Network coordinates are not used: they can be disabled, and their error in a cluster that spans
 * continents is larger than a region. */
#ifndef SWIM_REGIONS_H
#define SWIM_REGIONS_H

#include "swim.h"

/* Longer than a round trip between the zones of a cloud region, and shorter than between most
 * regions. */
#define REGION_ROUND_TRIP_MAX (10 * NANOSECONDS_PER_MS)

enum {
    REGION_PROBES = 32, /* the latest answered probes, which decide whether there are regions */
    /* This many of them must have been distant. With a smaller share of distant members, a message
     * almost always finds a path that avoids them. */
    REGION_DISTANT_PROBES_MIN = 4,
};

struct regions {
    uint32_t distant_probes; /* one bit for each of the latest probes; the lowest is the newest */
};

/* Records the round-trip time of a direct probe. Increments the member table's revision if that
 * changes the result of swim_spans_regions or, while it is true, whether the member is near. */
void regions_note_round_trip(struct swim *swim, uint32_t member, uint64_t round_trip);

#endif
