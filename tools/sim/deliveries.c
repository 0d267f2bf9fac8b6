/* Tracks which user events, queries and responses have reached which member. */
#include "checker.h"

#include "sim_memory.h"

#include <stdlib.h>

struct received {     /* what one instance received, one bit per number */
    uint64_t *events; /* owned; allocated on first use, like the next */
    uint64_t *queries;
    uint64_t *late_events; /* the events that missed event_deadline */
};

struct sent_query {
    uint32_t originator;
    uint64_t time;
    uint8_t *answered; /* owned; one flag per member */
};

void deliveries_init(struct deliveries *deliveries, uint32_t member_count)
{
    *deliveries = (struct deliveries){.member_count = member_count};
    deliveries->received = sim_allocate(member_count, sizeof *deliveries->received);
}

void deliveries_reset(struct deliveries *deliveries, uint32_t member)
{
    struct received *received = &deliveries->received[member];
    free(received->events);
    free(received->queries);
    free(received->late_events);
    *received = (struct received){};
}

void deliveries_fini(struct deliveries *deliveries)
{
    for (uint32_t i = 0; i < deliveries->member_count; i++)
        deliveries_reset(deliveries, i);
    for (uint32_t i = 0; i < deliveries->query_count; i++)
        free(deliveries->queries[i].answered);
    free(deliveries->queries);
    free(deliveries->received);
}

uint32_t deliveries_add_event(struct deliveries *deliveries, uint64_t now)
{
    if (deliveries->event_count == USER_EVENTS_MAX)
        return UINT32_MAX;
    deliveries->event_times[deliveries->event_count] = now;
    return deliveries->event_count++;
}

uint32_t deliveries_add_query(struct deliveries *deliveries, uint64_t now, uint32_t originator)
{
    if (deliveries->query_count == QUERIES_MAX)
        return UINT32_MAX;
    if (!deliveries->queries)
        deliveries->queries = sim_allocate(QUERIES_MAX, sizeof *deliveries->queries);
    deliveries->queries[deliveries->query_count] =
        (struct sent_query){originator, now, sim_allocate(deliveries->member_count, 1)};
    return deliveries->query_count++;
}

/* Adds a number to a bit set of `limit` bits. Returns false if it was already set. */
static bool mark(uint64_t **set, uint32_t number, size_t limit)
{
    if (!*set)
        *set = sim_allocate((limit + 63) / 64, sizeof **set);
    uint64_t *word = &(*set)[number / 64], bit = UINT64_C(1) << number % 64;
    bool fresh = !(*word & bit);
    *word |= bit;
    return fresh;
}

static bool is_marked(const uint64_t *set, uint32_t number)
{
    return set && (set[number / 64] >> number % 64 & 1);
}

bool deliveries_record_event(struct deliveries *deliveries, uint64_t now, uint32_t member,
                             uint32_t event)
{
    if (event >= USER_EVENTS_MAX)
        return true;
    struct received *received = &deliveries->received[member];
    uint64_t deadline = deliveries->event_deadline;
    if (deadline > 0 && now - deliveries->event_times[event] > deadline)
        mark(&received->late_events, event, USER_EVENTS_MAX);
    return mark(&received->events, event, USER_EVENTS_MAX);
}

bool deliveries_record_query(struct deliveries *deliveries, uint32_t member, uint32_t query)
{
    return query >= QUERIES_MAX || mark(&deliveries->received[member].queries, query, QUERIES_MAX);
}

void deliveries_record_answer(struct deliveries *deliveries, uint32_t query, uint32_t from)
{
    if (query < deliveries->query_count && from < deliveries->member_count)
        deliveries->queries[query].answered[from] = 1;
}

struct coverage deliveries_of_events(const struct deliveries *deliveries,
                                     const uint64_t *running_since)
{
    struct coverage coverage = {};
    for (uint32_t i = 0; i < deliveries->member_count; i++) {
        const struct received *received = &deliveries->received[i];
        for (uint32_t event = 0; event < deliveries->event_count; event++) {
            if (running_since[i] > deliveries->event_times[event])
                continue;
            coverage.expected++;
            coverage.delivered +=
                is_marked(received->events, event) && !is_marked(received->late_events, event);
        }
    }
    return coverage;
}

struct coverage deliveries_of_answers(const struct deliveries *deliveries,
                                      const uint64_t *running_since)
{
    struct coverage coverage = {};
    for (uint32_t i = 0; i < deliveries->query_count; i++) {
        const struct sent_query *query = &deliveries->queries[i];
        if (running_since[query->originator] > query->time)
            continue;
        for (uint32_t member = 0; member < deliveries->member_count; member++)
            if (running_since[member] <= query->time) {
                coverage.expected++;
                coverage.delivered += query->answered[member];
            }
    }
    return coverage;
}
