/* Which messages about a member are believed (memberlist specification, section 11), and how a
 * member contradicts those about itself that are not true (7.7). A message is checked whole before
 * it changes anything. */
#include "swim_internal.h"

/* --- which members can speak with each other ---
 *
 * Every member's current version must lie in what all alive members understand (memberlist
 * specification, 6.2).
 *
 * Each state exchange checks that, so that one member with odd versions would end all joins. News
 * of a member is therefore taken only if the check holds with it: a false claim, or a member that
 * really can't speak with the others, stays out. */

/* A refusal looks at all members again, in case the ones that stood in the way are gone. */
static const uint64_t survey_interval = 1 * NANOSECONDS_PER_S;

struct version_survey version_survey_begin(void)
{
    return (struct version_survey){.understood = {0, 255, 0, 255}, .spoken = {255, 0, 255, 0}};
}

static void narrow(struct version_range *range, struct span versions)
{
    if (versions.size < 5)
        return;
    const uint8_t *v = versions.data;
    uint8_t protocol_max = v[1] & (uint8_t)~VSN_FLAG_OVERLAY;
    if (v[0] > range->protocol_min)
        range->protocol_min = v[0];
    if (protocol_max < range->protocol_max)
        range->protocol_max = protocol_max;
    if (v[3] > range->delegate_min)
        range->delegate_min = v[3];
    if (v[4] < range->delegate_max)
        range->delegate_max = v[4];
}

/* What a member with these versions speaks. */
static uint8_t protocol_of(struct span versions)
{
    return versions.size >= VERSIONS_SIZE ? versions.data[2] : 0;
}

static uint8_t delegate_of(struct span versions)
{
    return versions.size >= VERSIONS_SIZE ? versions.data[5] : 0;
}

static void widen(struct version_range *spoken, struct span versions)
{
    uint8_t protocol = protocol_of(versions), delegate = delegate_of(versions);
    if (protocol < spoken->protocol_min)
        spoken->protocol_min = protocol;
    if (protocol > spoken->protocol_max)
        spoken->protocol_max = protocol;
    if (delegate < spoken->delegate_min)
        spoken->delegate_min = delegate;
    if (delegate > spoken->delegate_max)
        spoken->delegate_max = delegate;
}

/* Members that are dead or have left speak to nobody. */
void version_survey_add(struct version_survey *survey, int64_t state, struct span versions)
{
    if (state == NODE_ALIVE)
        narrow(&survey->understood, versions);
    if (state == NODE_ALIVE || state == NODE_SUSPECT)
        widen(&survey->spoken, versions);
}

void version_survey_add_members(struct version_survey *survey, const struct swim *swim)
{
    for (uint32_t member = 0; member < swim->core->table.slot_count; member++) {
        const struct member_record *record = member_at(&swim->core->table, member);
        if (record->identity && record->in_swim)
            version_survey_add(survey, record->state,
                               span_make(identity_of(record->identity)->versions, VERSIONS_SIZE));
    }
}

bool version_survey_holds(const struct version_survey *survey)
{
    const struct version_range *understood = &survey->understood, *spoken = &survey->spoken;
    return spoken->protocol_min >= understood->protocol_min &&
           spoken->protocol_max <= understood->protocol_max &&
           spoken->delegate_min >= understood->delegate_min &&
           spoken->delegate_max <= understood->delegate_max;
}

bool version_survey_holds_with(struct version_survey survey, struct span versions)
{
    version_survey_add(&survey, NODE_ALIVE, versions);
    return version_survey_holds(&survey);
}

bool swim_speaks_with(const struct swim *swim, struct span versions)
{
    struct span own =
        span_make(member_identity(&swim->core->table, swim->core->self)->versions, VERSIONS_SIZE);
    if (span_equal(versions, own))
        return true;
    struct version_survey survey = version_survey_begin();
    version_survey_add(&survey, NODE_ALIVE, own);
    return versions.size >= VERSIONS_SIZE && version_survey_holds_with(survey, versions);
}

/* Whether it can with all members that live: the check of every state exchange holds with it. */
static bool admits_versions(struct swim *swim, struct span versions)
{
    if (!swim_speaks_with(swim, versions))
        return false;
    if (version_survey_holds_with(swim->versions, versions))
        return true;
    if (swim->core->now - swim->versions_surveyed < survey_interval)
        return false;
    swim->versions_surveyed = swim->core->now;
    swim->versions = version_survey_begin();
    version_survey_add_members(&swim->versions, swim);
    return version_survey_holds_with(swim->versions, versions);
}

bool version_range_admits(const struct version_range *range, struct span name, struct span versions,
                          struct buffer *error)
{
    uint8_t protocol = protocol_of(versions), delegate = delegate_of(versions);
    if (protocol < range->protocol_min || protocol > range->protocol_max)
        return buffer_refuse(error, "Node '%.*s' protocol version (%u) is incompatible: [%u, %u]",
                             SPAN_PRINT(name), protocol, range->protocol_min, range->protocol_max);
    if (delegate < range->delegate_min || delegate > range->delegate_max)
        return buffer_refuse(error,
                             "Node '%.*s' delegate protocol version (%u) is incompatible: [%u, %u]",
                             SPAN_PRINT(name), delegate, range->delegate_min, range->delegate_max);
    return true;
}

/* --- what is said of members --- */

bool swim_believes(struct swim *swim, struct span name, uint32_t incarnation, bool accusation)
{
    uint32_t limit = accusation ? INCARNATION_ACCUSED_MAX : INCARNATION_ALIVE_MAX;
    if (incarnation <= limit)
        return true;
    uint32_t member = swim_find(swim, name);
    uint32_t known = member == MEMBER_NONE ? 0 : member_at(&swim->core->table, member)->incarnation;
    if (member == swim->core->self ? incarnation <= UINT32_MAX - INCARNATION_JUMP_MAX
                                   : incarnation <= (uint64_t)known + INCARNATION_JUMP_MAX)
        return true;
    core_log_limited(swim->core, LIMITED_MEMBER, LOG_LEVEL_WARN,
                     "memberlist: Ignoring a message about '%.*s': its incarnation %u is far above "
                     "the %u that is known, and could not be refuted",
                     SPAN_PRINT(name), incarnation, known);
    return false;
}

static bool fields_are_valid(struct swim *swim, const struct alive_message *alive,
                             struct endpoint *endpoint)
{
    const char *wrong = NULL;
    if (alive->node.size < 1 || alive->node.size > MEMBER_NAME_SIZE_MAX)
        wrong = "its name must have 1 to 255 bytes";
    else if (!endpoint_from_bytes(endpoint, alive->address, alive->port))
        wrong = "its address must have 4 or 16 bytes";
    else if (alive->meta.size > META_SIZE_MAX)
        wrong = "its metadata is longer than 512 bytes";
    else if (alive->incarnation == 0)
        wrong = "incarnation 0 is never sent by a member";
    if (!wrong)
        return swim_believes(swim, alive->node, alive->incarnation, false);
    struct span shown = alive->node.size > 64 ? span_make(alive->node.data, 64) : alive->node;
    core_log_limited(swim->core, LIMITED_MEMBER, LOG_LEVEL_WARN,
                     "memberlist: Ignoring an alive message about '%.*s': %s", SPAN_PRINT(shown),
                     wrong);
    return false;
}

static bool versions_are_sane(struct swim *swim, const struct alive_message *alive,
                              const struct endpoint *endpoint)
{
    if (alive->versions.size < 3)
        return true;
    const uint8_t *v = alive->versions.data;
    if (v[0] != 0 && v[0] <= v[1])
        return true;
    char text[ENDPOINT_TEXT_SIZE];
    core_log_limited(swim->core, LIMITED_MEMBER, LOG_LEVEL_WARN,
                     "memberlist: Ignoring an alive message for '%.*s' (%s) because protocol "
                     "version(s) are wrong: %u <= %u <= %u should be >0",
                     SPAN_PRINT(alive->node), endpoint_text(endpoint, text), v[0], v[2], v[1]);
    return false;
}

static bool versions_are_admitted(struct swim *swim, const struct endpoint *from,
                                  const struct alive_message *alive)
{
    if (alive->versions.size < VERSIONS_SIZE || admits_versions(swim, alive->versions))
        return true;
    char text[FROM_TEXT_SIZE], versions[32];
    core_log_limited(swim->core, LIMITED_MEMBER, LOG_LEVEL_WARN,
                     "memberlist: Ignoring an alive message for '%.*s': its protocol versions %s "
                     "are incompatible with members of this cluster %s",
                     SPAN_PRINT(alive->node),
                     swim_bytes_text(alive->versions, versions, sizeof versions),
                     swim_from_text(from, text));
    return false;
}

bool swim_alive_is_valid(struct swim *swim, const struct endpoint *from,
                         const struct alive_message *alive, bool about_self,
                         struct endpoint *endpoint)
{
    return fields_are_valid(swim, alive, endpoint) && versions_are_sane(swim, alive, endpoint) &&
           /* news about ourselves is refuted */
           (about_self || versions_are_admitted(swim, from, alive));
}

/* --- what a member says of itself --- */

void swim_next_incarnation(struct swim *swim, uint32_t than)
{
    uint32_t own = swim_incarnation(swim), last = than > own ? than : own;
    member_at(&swim->core->table, swim->core->self)->incarnation =
        last < UINT32_MAX ? last + 1 : last;
}

void swim_refute(struct swim *swim, uint32_t accused)
{
    swim->metrics.refutations++;
    swim_next_incarnation(swim, accused);
    swim_change_health(swim, 1);
    swim_queue_broadcast(swim, swim->core->self, BROADCAST_ALIVE, SPAN_EMPTY, false);
}

struct alive_message swim_own_alive(const struct swim *swim)
{
    return identity_alive(member_identity(&swim->core->table, swim->core->self),
                          swim_incarnation(swim));
}

void swim_answer_accuser(struct swim *swim, const struct endpoint *at,
                         const struct suspect_message *accusation)
{
    uint32_t accuser = swim_find(swim, accusation->from);
    if (accuser == MEMBER_NONE || accuser == swim->core->self || swim->leaving ||
        !swim_is_self(swim, accusation->node) || accusation->incarnation >= swim_incarnation(swim))
        return;
    struct endpoint held = member_endpoint(&swim->core->table, accuser);
    if (!endpoint_equal(at, &held))
        return;
    if (!swim_may_answer_elsewhere(swim, source_of(&swim->core->pool->key, at))) {
        core_log_limited(swim->core, LIMITED_LIMIT, LOG_LEVEL_WARN,
                         "memberlist: Not answering %.*s, which accuses us: %u such answers in a "
                         "second are the limit",
                         SPAN_PRINT(accusation->from), (unsigned)ANSWERS_ELSEWHERE_MAX);
        return;
    }
    struct alive_message alive = swim_own_alive(swim);
    if (swim_begin_datagram(swim, MESSAGE_ALIVE, &alive_structure, &alive))
        swim_send(swim, at, swim_wants_checksum(swim, accuser));
}

void swim_hear_of_self(struct swim *swim, const struct alive_message *alive,
                       const struct endpoint *endpoint)
{
    const struct identity *own = member_identity(&swim->core->table, swim->core->self);
    if (alive->incarnation < swim_incarnation(swim))
        return;
    if (alive->incarnation == swim_incarnation(swim) &&
        span_equal(alive->meta, identity_meta(own)) &&
        span_equal(alive->versions, span_make(own->versions, VERSIONS_SIZE)))
        return;
    char where[ENDPOINT_TEXT_SIZE], meta[128], own_meta[128], versions[32], own_versions[32];
    core_log_limited(swim->core, LIMITED_MEMBER, LOG_LEVEL_WARN,
                     "memberlist: Refuting an alive message for '%.*s' (%s) meta:(%s VS %s), "
                     "vsn:(%s VS %s)",
                     SPAN_PRINT(alive->node), endpoint_text(endpoint, where),
                     swim_bytes_text(alive->meta, meta, sizeof meta),
                     swim_bytes_text(identity_meta(own), own_meta, sizeof own_meta),
                     swim_bytes_text(alive->versions, versions, sizeof versions),
                     swim_bytes_text(span_make(own->versions, VERSIONS_SIZE), own_versions,
                                     sizeof own_versions));
    swim_refute(swim, alive->incarnation);
}
