/* The helpers that the rules share (see diagnose_input.h). */
#include "diagnose_input.h"

#include "utf8.h"

#include <stdio.h>
#include <time.h>

void event_loss_add(struct event_loss *loss, uint64_t count, uint64_t now)
{
    if (loss->last == 0 || now - loss->last > EVENT_LOSS_REPORTED_NS)
        *loss = (struct event_loss){.first = now};
    loss->count += count;
    loss->last = now;
}

void interrupted_runs_add(struct interrupted_runs *interrupted, struct span event, uint64_t now)
{
    struct span name = utf8_prefix(event, sizeof interrupted->event - 1);
    event_loss_add(&interrupted->runs, 1, now);
    snprintf(interrupted->event, sizeof interrupted->event, "%.*s", SPAN_PRINT(name));
}

int64_t unix_time_of(uint64_t time)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return ((int64_t)now.tv_sec * (int64_t)NANOSECONDS_PER_S + now.tv_nsec -
            (int64_t)(loop_now() - time)) /
           (int64_t)NANOSECONDS_PER_S;
}

bool is_recent(uint64_t time, uint64_t period)
{
    return time > 0 && loop_now() - time <= period;
}

struct member_view member_at_address(const struct serf *serf, const struct endpoint *at)
{
    struct member_view member, found = {.status = STATUS_NONE};
    for (uint32_t position = 0; serf_next_member(serf, &position, &member);) {
        if (!endpoint_address_equal(&member.endpoint, at) ||
            (at->port != 0 && at->port != member.endpoint.port))
            continue;
        if (member.status == STATUS_ALIVE)
            return member;
        if (found.status == STATUS_NONE || member.age < found.age)
            found = member;
    }
    return found;
}

bool diagnose_lacks_cluster(const struct diagnose_input *input)
{
    const struct standing standing = input->local.standing;
    struct serf_stats stats;
    serf_stats(input->serf, &stats);
    return stats.members <= 1 &&
           (standing.kind == STANDING_JOINING || standing.reason == STANDING_LOST_PEERS);
}
