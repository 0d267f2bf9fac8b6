/* A greedy search. A trait is a tag, a name prefix or a name suffix, and it explains failures only
 * if at least FAILED_PERCENT_MIN of the members that have it have failed. The trait that covers the
 * most ungrouped failures forms a group, and the search repeats on the rest. What remains may
 * still be concentrated on a few values of one tag. Network coordinates are tried last.
 *
 * A failed member keeps its tags while deploys change those of the survivors. The tags that the agent
 * maintains are therefore no traits, except for a version that the survivors have not run. */
#include "failure_groups.h"

#include "array.h"
#include "deploy_stamp.h"
#include "job_tags.h"
#include "serf_message.h"
#include "time_units.h"
#include "utf8.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    FAILED_PERCENT_MIN = 80, /* of the members with a trait, or in a location */
    SPREAD_VALUES_MAX = 3,   /* values of a tag that failures may be concentrated on */
    SPREAD_FAILURES_MIN = 4, /* fewer are easier to read as a list of names */
    NEAR_FAILURES_MIN = 3,   /* failures needed to blame a network location */
    NEAR_CENTERS_MAX = 8,    /* failed members that are tried as its center */
};

/* On a flat network, the coordinates of failed members stay behind while the others drift on. A
 * smaller distance than this is therefore no evidence of another location. */
#define NEAR_GAP_NS ((int64_t)(10 * NANOSECONDS_PER_MS))

enum trait_kind { TRAIT_TAG, TRAIT_PREFIX, TRAIT_SUFFIX };

struct trait {
    enum trait_kind kind;
    struct span key, value; /* a prefix or suffix has only a value */
    uint32_t members, failed;
    uint32_t ungrouped;                   /* failed members that are not in a group yet */
    const struct grouped_member *example; /* a failed member that has it */
};

/* A set of traits, sorted by by_trait. */
struct traits {
    struct trait *traits;
    uint32_t count;
};

static int by_trait(const struct trait *a, const struct trait *b)
{
    int order = a->kind != b->kind ? (int)a->kind - (int)b->kind : span_compare(a->key, b->key);
    return order != 0 ? order : span_compare(a->value, b->value);
}

/* Looks up a trait by binary search. With `add`, inserts it if it is missing and there is
 * capacity. */
static struct trait *find(struct traits *traits, const struct trait *wanted, bool add)
{
    uint32_t low = 0, high = traits->count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        int order = by_trait(wanted, &traits->traits[middle]);
        if (order == 0)
            return &traits->traits[middle];
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    struct trait *more = add && traits->count < SHARED_TRAITS_MAX
                             ? array_extend(traits->traits, traits->count, sizeof *more)
                             : NULL;
    if (!more)
        return NULL;
    traits->traits = more;
    memmove(more + low + 1, more + low, (traits->count++ - low) * sizeof *more);
    more[low] = *wanted;
    return &more[low];
}

/* --- the traits of one member --- */

struct trait_reader {
    struct span name;
    struct tag_reader tags;
    bool has_tags;
    int step;
};

static struct trait_reader read_traits(const struct grouped_member *member)
{
    struct trait_reader reader = {.name = member->name};
    reader.has_tags = tag_reader_open(&reader.tags, member->meta);
    return reader;
}

/* Returns the name up to its first digit, or up to and including its first separator: "db-" for
 * db-08.syd. */
static struct span name_prefix(struct span name)
{
    size_t size = 0;
    while (size < name.size && !byte_is_one_of(name.data[size], "0123456789"))
        if (byte_is_one_of(name.data[size++], "-._"))
            return span_make(name.data, size);
    return size < name.size ? span_make(name.data, size) : SPAN_EMPTY;
}

/* Returns the name from its first dot on: ".syd" for db-08.syd. */
static struct span name_suffix(struct span name)
{
    const uint8_t *dot = name.size > 0 ? memchr(name.data, '.', name.size) : NULL;
    return dot ? span_from(name, (size_t)(dot - name.data)) : SPAN_EMPTY;
}

/* The state of a job, a service or a check says what a member was doing, not where it was. */
static bool can_be_a_cause(struct span key, struct span value)
{
    struct service service;
    if (span_starts_with(key, "serf:"))
        return span_starts_with(key, VERSION_TAG_PREFIX);
    if (span_starts_with(key, JOB_TAG_PREFIX) && job_state_parse(value).role != JOB_ROLE_NONE)
        return false;
    return !service_tag_parse(key, value, &service) &&
           !span_equal_text(value, health_state_name(HEALTH_PASSING)) &&
           !span_equal_text(value, health_state_name(HEALTH_FAILING));
}

static bool next_trait(struct trait_reader *reader, struct trait *trait)
{
    *trait = (struct trait){.kind = TRAIT_TAG};
    while (reader->has_tags && tag_reader_next(&reader->tags, &trait->key, &trait->value))
        if (can_be_a_cause(trait->key, trait->value))
            return true;
    trait->key = SPAN_EMPTY;
    reader->has_tags = false;
    while (reader->step < 2) {
        trait->kind = reader->step++ == 0 ? TRAIT_PREFIX : TRAIT_SUFFIX;
        trait->value =
            trait->kind == TRAIT_PREFIX ? name_prefix(reader->name) : name_suffix(reader->name);
        if (trait->value.size > 0)
            return true;
    }
    return false;
}

/* Counts the traits of the failed members, or of the live ones. Only failed members add new traits,
 * so they must be counted first. */
static void count_traits(struct traits *traits, const struct grouped_members *members, bool failed)
{
    for (size_t i = 0; i < members->count; i++) {
        if (members->members[i].failed != failed)
            continue;
        struct trait_reader reader = read_traits(&members->members[i]);
        for (struct trait wanted; next_trait(&reader, &wanted);) {
            wanted.example = &members->members[i];
            struct trait *trait = find(traits, &wanted, failed);
            if (trait) {
                trait->members++;
                trait->failed += failed;
            }
        }
    }
}

/* --- versions --- */

static struct stamp_tag stamp_of(const struct grouped_member *member, struct span service)
{
    struct member_health health = member_health_of_meta(!member->failed, false, member->meta);
    return published_release_of(&health, service).tag;
}

/* Returns whether the trait is a version that a survivor has, or one that the whole service had
 * before a later deploy. */
static bool is_survived_version(const struct trait *trait, const struct grouped_members *members)
{
    struct span service;
    if (trait->kind != TRAIT_TAG || !span_cut_start(trait->key, VERSION_TAG_PREFIX, &service))
        return false;
    if (trait->failed < trait->members)
        return true;
    struct stamp_tag deploy = stamp_of(trait->example, service);
    for (size_t i = 0; deploy.complete && i < members->count; i++)
        if (!members->members[i].failed &&
            stamp_of(&members->members[i], service).stamp > deploy.stamp)
            return true;
    return false;
}

static void keep_possible_causes(struct traits *traits, const struct grouped_members *members)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < traits->count; i++)
        if (traits->traits[i].failed > 1 && !is_survived_version(&traits->traits[i], members))
            traits->traits[kept++] = traits->traits[i];
    traits->count = kept;
}

/* --- groups --- */

static void add_member(struct failure_group *group, struct grouped_member *member)
{
    member->grouped = true;
    group->failed++;
    if (group->name_count < GROUP_NAMES_MAX)
        group->names[group->name_count++] = member->name;
    if (member->since > 0 && (group->first == 0 || member->since < group->first))
        group->first = member->since;
    if (member->since > group->last)
        group->last = member->since;
}

static bool is_ungrouped_failure(const struct grouped_member *member)
{
    return member->failed && !member->grouped;
}

/* Prefers the trait that covers more ungrouped failures, and then the more specific one. */
static bool is_better(const struct trait *trait, const struct trait *best)
{
    if (trait->ungrouped < 2 || trait->failed * 100 < trait->members * FAILED_PERCENT_MIN)
        return false;
    if (!best || trait->ungrouped != best->ungrouped)
        return !best || trait->ungrouped > best->ungrouped;
    return trait->members < best->members;
}

static const struct trait *choose_trait(struct traits *traits,
                                        const struct grouped_members *members)
{
    const struct trait *best = NULL;
    if (!traits->traits)
        return NULL;
    for (uint32_t i = 0; i < traits->count; i++)
        traits->traits[i].ungrouped = 0;
    for (size_t i = 0; i < members->count; i++) {
        if (!is_ungrouped_failure(&members->members[i]))
            continue;
        struct trait_reader reader = read_traits(&members->members[i]);
        for (struct trait wanted; next_trait(&reader, &wanted);) {
            struct trait *trait = find(traits, &wanted, false);
            if (trait)
                trait->ungrouped++;
        }
    }
    for (const struct trait *trait = traits->traits; trait < traits->traits + traits->count;
         trait++)
        if (is_better(trait, best))
            best = trait;
    return best;
}

static void add_members_with(struct failure_group *group, const struct grouped_members *members,
                             const struct trait *trait)
{
    group->members += trait->members;
    for (size_t i = 0; i < members->count; i++) {
        if (!is_ungrouped_failure(&members->members[i]))
            continue;
        struct trait_reader reader = read_traits(&members->members[i]);
        for (struct trait own; next_trait(&reader, &own);)
            if (own.kind == trait->kind && span_equal(own.key, trait->key) &&
                span_equal(own.value, trait->value)) {
                add_member(group, &members->members[i]);
                break;
            }
    }
}

static void group_by_trait(struct failure_group *group, const struct grouped_members *members,
                           const struct trait *trait)
{
    const char *format = trait->kind == TRAIT_TAG      ? "%.*s=%.*s"
                         : trait->kind == TRAIT_PREFIX ? "%.*s%.*s*"
                                                       : "%.*s*%.*s";
    snprintf(group->what, sizeof group->what, format, SPAN_PRINT(trait->key),
             SPAN_PRINT(trait->value));
    add_members_with(group, members, trait);
}

/* --- grouping by a few values of one tag --- */

struct spread {
    const struct trait *values[SPREAD_VALUES_MAX];
    uint32_t count;
    uint32_t failed, members; /* with any of the values */
};

/* Collects the values of one tag at which at least half of the members have failed, and advances
 * `next` to the following tag. */
static struct spread read_spread(const struct traits *traits, uint32_t *next)
{
    struct spread spread = {};
    struct span key = traits->traits[*next].key;
    for (; *next < traits->count; ++*next) {
        const struct trait *trait = &traits->traits[*next];
        if (trait->kind != TRAIT_TAG || !span_equal(trait->key, key))
            break;
        if (trait->ungrouped < 2 || 2 * trait->failed < trait->members ||
            spread.count == SPREAD_VALUES_MAX)
            continue;
        spread.values[spread.count++] = trait;
        spread.failed += trait->ungrouped;
        spread.members += trait->members;
    }
    return spread;
}

/* Looks for the most specific tag whose values cover most of the `ungrouped` failures, but at most
 * two thirds of the cluster. It needs the counts of the last choose_trait. */
static bool group_by_spread(struct failure_group *group, const struct grouped_members *members,
                            const struct traits *traits, size_t ungrouped)
{
    struct spread best = {};
    for (uint32_t next = 0; next < traits->count && traits->traits[next].kind == TRAIT_TAG;) {
        struct spread spread = read_spread(traits, &next);
        if (spread.failed >= SPREAD_FAILURES_MIN &&
            (size_t)spread.failed * 100 >= ungrouped * FAILED_PERCENT_MIN &&
            (size_t)spread.members * 3 <= members->count * 2 &&
            (best.count == 0 || spread.members < best.members))
            best = spread;
    }
    if (best.count == 0)
        return false;
    BUFFER(text, 4096);
    buffer_printf(&text, "by %.*s:", SPAN_PRINT(best.values[0]->key));
    for (uint32_t i = 0; i < best.count; i++) {
        buffer_printf(&text, "%s %u in %.*s", i > 0 ? "," : "", best.values[i]->ungrouped,
                      SPAN_PRINT(best.values[i]->value));
        add_members_with(group, members, best.values[i]);
    }
    struct span kept = utf8_prefix(buffer_span(&text), sizeof group->spread - 1);
    snprintf(group->spread, sizeof group->spread, "%.*s", SPAN_PRINT(kept));
    return true;
}

/* --- grouping by network location --- */

struct located {
    struct grouped_member *member;
    struct coordinate position;
    int64_t distance; /* from the current center */
};

static int by_distance(const void *a, const void *b)
{
    int64_t x = ((const struct located *)a)->distance, y = ((const struct located *)b)->distance;
    return x < y ? -1 : x > y;
}

static size_t locate_members(const struct grouped_members *members, struct located *located)
{
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        struct grouped_member *member = &members->members[i];
        if (!member->grouped &&
            members->position(members->context, member->name, &located[count].position))
            located[count++].member = member;
    }
    return count;
}

/* Sorts the members by distance from `center`. Returns the largest n for which enough of the
 * nearest n have failed, and all others are farther from those than their diameter, or 0. */
static size_t failed_neighborhood_size(struct located *located, size_t count,
                                       const struct coordinate *center)
{
    size_t failed = 0, best = 0;
    for (size_t i = 0; i < count; i++)
        located[i].distance = coordinate_distance(center, &located[i].position);
    qsort(located, count, sizeof *located, by_distance);
    for (size_t i = 0; i + 1 < count; i++) {
        int64_t radius = located[i].distance, gap = located[i + 1].distance - radius;
        failed += located[i].member->failed;
        if (gap >= NEAR_GAP_NS && gap >= 2 * radius && failed >= NEAR_FAILURES_MIN &&
            failed * 100 >= (i + 1) * FAILED_PERCENT_MIN)
            best = i + 1;
    }
    return best;
}

static bool group_by_location(struct failure_group *group, const struct grouped_members *members)
{
    struct located *located = calloc(members->count, sizeof *located);
    struct coordinate centers[NEAR_CENTERS_MAX], center;
    size_t count = located ? locate_members(members, located) : 0, center_count = 0, most = 0;
    for (size_t i = 0; i < count && center_count < NEAR_CENTERS_MAX; i++)
        if (located[i].member->failed)
            centers[center_count++] = located[i].position;
    for (size_t i = 0; i < center_count; i++) {
        size_t size = failed_neighborhood_size(located, count, &centers[i]);
        if (size > most) {
            most = size;
            center = centers[i];
        }
    }
    if (most > 0) {
        failed_neighborhood_size(located, count, &center);
        snprintf(group->what, sizeof group->what, "near %.*s", SPAN_PRINT(located[0].member->name));
        group->members = (uint32_t)most;
        for (size_t i = 0; i < most; i++)
            if (located[i].member->failed)
                add_member(group, located[i].member);
    }
    free(located);
    return group->failed > 0;
}

/* --- the whole search --- */

static size_t ungrouped_count(const struct grouped_members *members)
{
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++)
        count += is_ungrouped_failure(&members->members[i]);
    return count;
}

static size_t group_by_traits(struct grouped_members *members, struct failure_group *groups)
{
    struct traits traits = {};
    size_t count = 0;
    count_traits(&traits, members, true);
    count_traits(&traits, members, false);
    keep_possible_causes(&traits, members);
    for (const struct trait *trait;
         count < FAILURE_GROUPS_MAX - 2 && (trait = choose_trait(&traits, members));)
        group_by_trait(&groups[count++], members, trait);
    if (count < FAILURE_GROUPS_MAX - 2)
        count += group_by_spread(&groups[count], members, &traits, ungrouped_count(members));
    free(traits.traits);
    return count;
}

size_t failure_groups_find(struct grouped_members *members,
                           struct failure_group groups[FAILURE_GROUPS_MAX])
{
    memset(groups, 0, FAILURE_GROUPS_MAX * sizeof *groups);
    if (ungrouped_count(members) == 0)
        return 0;
    size_t count = ungrouped_count(members) > 1 ? group_by_traits(members, groups) : 0;
    if (ungrouped_count(members) >= NEAR_FAILURES_MIN && group_by_location(&groups[count], members))
        count++;
    if (ungrouped_count(members) > 0) {
        struct failure_group *rest = &groups[count++];
        for (size_t i = 0; i < members->count; i++)
            if (is_ungrouped_failure(&members->members[i]))
                add_member(rest, &members->members[i]);
        rest->members = rest->failed;
    }
    return count;
}
