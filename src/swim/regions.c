/* Classifies members as near or distant (see regions.h). */
#include "regions.h"

#include "swim_internal.h"

#include <assert.h>

enum { NEAR_PROBES = 3 }; /* slow acks in a row after which a member is no longer near */

static_assert(REGION_PROBES == 8 * sizeof(uint32_t), "distant_probes has one bit per probe");

bool swim_spans_regions(const struct swim *swim)
{
    return __builtin_popcount(swim->regions.distant_probes) >= REGION_DISTANT_PROBES_MIN &&
           swim_rule_enabled(swim, SWIM_RULE_REGIONS);
}

void regions_note_round_trip(struct swim *swim, uint32_t member, uint64_t round_trip)
{
    struct member_table *table = &swim->core->table;
    struct member_record *record = member_at(table, member);
    bool was_near = record->near > 0, spanned = swim_spans_regions(swim);
    if (round_trip <= REGION_ROUND_TRIP_MAX)
        record->near = NEAR_PROBES;
    else if (was_near)
        record->near--;
    bool is_near = record->near > 0;
    swim->regions.distant_probes = swim->regions.distant_probes << 1 | !is_near;
    bool spans = swim_spans_regions(swim);
    table->revision += spans != spanned || (spans && is_near != was_near);
}
