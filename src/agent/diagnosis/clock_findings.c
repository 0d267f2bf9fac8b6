/* Compares the clock samples that come with each push/pull. */
#include "clock_findings.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { CLOCK_OFF_S = 10 }; /* the smallest clock skew that is reported */

/* A peer's clock sample expires after this long. Samples come with each push/pull, which happens at
 * least every few minutes. */
#define CLOCK_AGE_NS (15 * NANOSECONDS_PER_MINUTE)
/* A sample that shows a skew is reported only this long, so the finding ends within a minute of the
 * correction even if the sample is not repeated. */
#define SKEW_AGE_NS (55 * NANOSECONDS_PER_S)
/* The same for a sample from an address that no member advertises, which cannot be repeated. */
#define ANONYMOUS_CLOCK_AGE_NS (30 * NANOSECONDS_PER_S)

struct clock_skew {
    struct span name;
    int64_t ahead; /* how far the peer is ahead of us, in seconds */
    bool is_fresh; /* the sample is at most SKEW_AGE_NS old */
};

static int by_skew(const void *a, const void *b)
{
    int64_t x = ((const struct clock_skew *)a)->ahead, y = ((const struct clock_skew *)b)->ahead;
    return x < y ? -1 : x > y;
}

/* Formats the magnitude of a skew, such as "3 min". */
static const char *format_skew(int64_t ahead, char text[32])
{
    uint64_t size = (uint64_t)llabs(ahead);
    const char *unit = size < 120 ? "s" : size < 7200 ? "min" : size < 172800 ? "h" : "days";
    uint64_t seconds = size < 120 ? 1 : size < 7200 ? 60 : size < 172800 ? 3600 : 86400;
    snprintf(text, 32, "%" PRIu64 " %s", size / seconds, unit);
    return text;
}

static int64_t seconds_ahead(const struct peer_clock *sample)
{
    return (int64_t)sample->time - unix_time_of(sample->at);
}

/* Returns whether the sample is recent and belongs to a live member, which it stores. */
static bool is_sample_current(const struct serf *serf, const struct peer_clock *sample,
                              struct member_view *member)
{
    if (!is_recent(sample->at, CLOCK_AGE_NS))
        return false;
    *member = member_at_address(serf, &sample->peer);
    return member->status == STATUS_ALIVE;
}

static bool is_skewed(const struct peer_clock *sample)
{
    return is_recent(sample->at, CLOCK_AGE_NS) && llabs(seconds_ahead(sample)) >= CLOCK_OFF_S;
}

size_t diagnose_doubtful_clocks(const struct serf *serf, bool is_watcher,
                                struct endpoint members[PEER_CLOCKS])
{
    const struct peer_clock *samples = serf_metrics(serf)->peer_clocks;
    size_t count = 0, current = 0;
    bool any_skewed = false;
    struct member_view view;
    for (int i = 0; i < PEER_CLOCKS; i++)
        any_skewed |= is_skewed(&samples[i]);
    for (int i = 0; any_skewed && i < PEER_CLOCKS; i++) {
        if (!is_sample_current(serf, &samples[i], &view))
            continue;
        current++;
        if (is_skewed(&samples[i]))
            members[count++] = view.endpoint;
    }
    bool is_outvoted = 2 * count > current + 1;
    return is_watcher || is_outvoted ? count : 0;
}

/* A delay can make a clock seem to be behind, but never ahead. */
static bool is_trustworthy(const struct peer_clock *sample)
{
    return sample->verified || seconds_ahead(sample) > -CLOCK_OFF_S;
}

/* The skews that can be trusted, in ascending order. The local clock is one of them. */
struct clock_skews {
    struct clock_skew items[PEER_CLOCKS + 1];
    size_t count;
    char address[ENDPOINT_TEXT_SIZE]; /* the name of an item that belongs to no member */
};

/* A member behind NAT or with several interfaces connects from an address that it does not
 * advertise. Such a sample is used only if no member's clock is known to differ, since it would
 * probably count that member twice. */
static void collect_skews(const struct serf *serf, struct clock_skews *skews)
{
    const struct peer_clock *samples = serf_metrics(serf)->peer_clocks, *anonymous = NULL;
    bool any_skewed = false, member_skewed = false;
    *skews = (struct clock_skews){.count = 1};
    for (int i = 0; i < PEER_CLOCKS; i++)
        any_skewed |= is_skewed(&samples[i]) && is_recent(samples[i].at, SKEW_AGE_NS);
    for (int i = 0; any_skewed && i < PEER_CLOCKS; i++) {
        struct member_view member = {};
        if (!is_recent(samples[i].at, CLOCK_AGE_NS) || !is_trustworthy(&samples[i]))
            continue;
        if (is_sample_current(serf, &samples[i], &member)) {
            skews->items[skews->count++] = (struct clock_skew){
                member.name, seconds_ahead(&samples[i]), is_recent(samples[i].at, SKEW_AGE_NS)};
            member_skewed |= is_skewed(&samples[i]);
        } else if (member.status == STATUS_NONE && is_skewed(&samples[i]) &&
                   is_recent(samples[i].at, ANONYMOUS_CLOCK_AGE_NS)) {
            anonymous = &samples[i];
        }
    }
    if (anonymous && !member_skewed)
        skews->items[skews->count++] =
            (struct clock_skew){span_text(endpoint_address_text(&anonymous->peer, skews->address)),
                                seconds_ahead(anonymous), true};
    qsort(skews->items, skews->count, sizeof *skews->items, by_skew);
}

void find_clock_skew(const struct diagnose_input *input, struct findings *findings)
{
    struct clock_skews skews;
    char text[32];
    collect_skews(input->serf, &skews);
    const struct clock_skew *clocks = skews.items;
    size_t count = skews.count, agreeing = 0;
    int64_t median = clocks[count / 2].ahead;
    if (median <= -CLOCK_OFF_S || clocks[(count - 1) / 2].ahead >= CLOCK_OFF_S) {
        findings_add(findings, FINDING_CLOCK_OFF, false, 0, NO_MEMBERS,
                     "The clock of this machine is %s %s", format_skew(median, text),
                     median < 0 ? "ahead" : "behind");
        return;
    }
    for (size_t i = 0; i < count; i++)
        agreeing += llabs(clocks[i].ahead) < CLOCK_OFF_S;
    for (size_t i = 0; i < count; i++) {
        if (llabs(clocks[i].ahead) < CLOCK_OFF_S || !clocks[i].is_fresh)
            continue;
        const struct finding_members member = {&clocks[i].name, 1, 1};
        format_skew(clocks[i].ahead, text);
        if (2 * agreeing <= count)
            findings_add(findings, FINDING_CLOCK_OFF, false, 0, member,
                         "The clocks of this machine and of %.*s differ by %s",
                         SPAN_PRINT(clocks[i].name), text);
        else
            findings_add(findings, FINDING_CLOCK_OFF, false, 0, member,
                         "The clock of %.*s is %s %s", SPAN_PRINT(clocks[i].name), text,
                         clocks[i].ahead < 0 ? "behind" : "ahead");
    }
}
