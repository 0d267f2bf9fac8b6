/* Matches two lists of findings in several passes, from the surest match to the loosest. The lists
 * are short, and in a healthy cluster empty. */
#include "finding_changes.h"

#include <stdlib.h>

enum match { MATCH_SAME_TEXT, MATCH_SHARED_MEMBER, MATCH_UNLISTED_MEMBER, MATCHES };

static bool is_failure(const struct finding *finding)
{
    return finding_kind_has(finding->kind, FINDING_IS_FAILURE);
}

static bool has_same_topic(const struct finding *a, const struct finding *b)
{
    return (a->kind == b->kind || (is_failure(a) && is_failure(b))) &&
           strcmp(a->subject, b->subject) == 0 && strcmp(a->check, b->check) == 0;
}

/* Two findings that name no member are both about this agent. */
static bool shares_member(const struct finding *a, const struct finding *b)
{
    for (size_t i = 0; i < a->members.name_count; i++)
        if (finding_names_member(b, a->members.names[i]))
            return true;
    return a->members.name_count == 0 && b->members.name_count == 0;
}

static bool has_unlisted_members(const struct finding *finding)
{
    return finding->members.name_count < finding->members.count;
}

static bool matches(const struct finding *old, const struct finding *new, enum match match)
{
    if (!has_same_topic(old, new))
        return false;
    if (match == MATCH_UNLISTED_MEMBER)
        return has_unlisted_members(old) || has_unlisted_members(new);
    return (match == MATCH_SHARED_MEMBER || strcmp(old->what, new->what) == 0) &&
           shares_member(old, new);
}

/* Returns whether the members of a finding that has no successor have joined another group. */
static bool is_absorbed(const struct finding *old, const struct findings *after)
{
    for (size_t i = 0; i < after->count; i++) {
        const struct finding *new = &after->items[i];
        if (old->members.name_count > 0 && new->members.count > old->members.count &&
            (matches(old, new, MATCH_SHARED_MEMBER) ||
             (has_same_topic(old, new) && has_unlisted_members(new))))
            return true;
    }
    return false;
}

/* Stores the finding that each of `after` continues in `origins`, and marks it in `continued`. */
static void match_findings(const struct findings *before, const struct findings *after,
                           const struct finding **origins, bool *continued)
{
    for (int match = 0; match < MATCHES; match++)
        for (size_t new = 0; new < after->count; new++)
            for (size_t old = 0; old < before->count && !origins[new]; old++)
                if (!continued[old] &&
                    matches(&before->items[old], &after->items[new], (enum match)match)) {
                    origins[new] = &before->items[old];
                    continued[old] = true;
                }
}

static bool has_other_members(const struct finding *old, const struct finding *new)
{
    for (size_t i = 0; !has_unlisted_members(new) && i < old->members.name_count; i++)
        if (!finding_names_member(new, old->members.names[i]))
            return true;
    return new->members.name_count > 0 && old->members.count != new->members.count;
}

static bool is_update(const struct finding *old, const struct finding *new)
{
    return old->kind != new->kind || old->urgent != new->urgent || has_other_members(old, new);
}

static uint32_t member_first_seen(const struct finding *origin, struct span member, uint32_t now)
{
    if (!origin)
        return now;
    for (size_t i = 0; origin->members_seen && i < origin->members.name_count; i++)
        if (span_equal(origin->members.names[i], member))
            return origin->members_seen[i];
    return has_unlisted_members(origin) ? origin->first_seen : now;
}

static void date_members(struct finding *finding, const struct finding *origin, uint32_t now)
{
    size_t count = finding->members.name_count;
    finding->members_seen = count > 0 ? calloc(count, sizeof *finding->members_seen) : NULL;
    for (size_t i = 0; finding->members_seen && i < count; i++)
        finding->members_seen[i] = member_first_seen(origin, finding->members.names[i], now);
}

void finding_changes_compare(const struct findings *before, struct findings *after, uint32_t now,
                             finding_change_callback *report, void *context)
{
    const struct finding **origins = calloc(after->count + 1, sizeof(const struct finding *));
    bool *continued = calloc(before->count + 1, sizeof *continued);
    bool is_matched = origins && continued;
    if (is_matched)
        match_findings(before, after, origins, continued);
    for (size_t i = 0; is_matched && !after->incomplete && i < before->count; i++)
        if (!continued[i] && !is_absorbed(&before->items[i], after))
            report(context, HISTORY_FINDING_END, &before->items[i]);
    for (size_t i = 0; i < after->count; i++) {
        struct finding *finding = &after->items[i];
        const struct finding *origin = is_matched ? origins[i] : NULL;
        finding->first_seen = origin ? origin->first_seen : now;
        date_members(finding, origin, now);
        finding->was_urgent = finding->urgent || (origin && origin->was_urgent);
        if (!origin)
            report(context, HISTORY_FINDING_START, finding);
        else if (is_update(origin, finding))
            report(context, HISTORY_FINDING_UPDATE, finding);
    }
    free((void *)origins);
    free(continued);
}

/* A finding outlives the member with which it began, but must not keep that member's time. */
static uint32_t start_of_current_members(const struct finding *finding)
{
    if (!finding->members_seen || has_unlisted_members(finding))
        return finding->first_seen;
    uint32_t earliest = UINT32_MAX;
    for (size_t i = 0; i < finding->members.name_count; i++)
        if (finding->members_seen[i] < earliest)
            earliest = finding->members_seen[i];
    return earliest;
}

void finding_changes_set_since(struct findings *findings, int64_t offset)
{
    for (size_t i = 0; i < findings->count; i++) {
        struct finding *finding = &findings->items[i];
        bool is_partition = finding->kind == FINDING_CUT_OFF && finding->members.count > 0;
        if (finding->since == 0 && !is_failure(finding) && !is_partition)
            finding->since = start_of_current_members(finding) + offset;
    }
}

struct span finding_subject(const struct finding *finding)
{
    if (finding->subject[0])
        return span_text(finding->subject);
    return finding->members.count == 1 && finding->members.name_count == 1
               ? finding->members.names[0]
               : SPAN_EMPTY;
}

const struct finding *finding_cause_of_failure(const struct findings *findings, struct span member)
{
    const struct finding *isolation = NULL;
    for (size_t i = 0; i < findings->count; i++) {
        const struct finding *finding = &findings->items[i];
        if (finding_kind_has(finding->kind, FINDING_CAUSES_FAILURE) &&
            finding_names_member(finding, member))
            return finding;
        if (finding->kind == FINDING_CUT_OFF && finding->members.count == 0)
            isolation = finding; /* no member answers this agent's probes */
    }
    return isolation;
}
