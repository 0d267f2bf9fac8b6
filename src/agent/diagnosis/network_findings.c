/* The findings about addresses that the wrong agent uses. */
#include "network_findings.h"
#include "swim_metrics.h"

#include <stdlib.h>

struct addressed {
    struct endpoint endpoint;
    struct span name;
    uint64_t age;
    bool is_suspect, runs_elsewhere;
};

/* In probe intervals: by then, a member that is gone has been suspected, and has been declared
 * failed. */
enum { SUSPECTED_AFTER_PROBES = 15, FAILED_AFTER_PROBES = 120 };

static int by_endpoint(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct endpoint));
}

/* Returns whether the member is known to run, but not at the address that it advertises. */
static bool runs_elsewhere(const struct diagnose_input *input, const struct member_view *member)
{
    const struct path_problems *paths = &serf_swim_metrics(input->serf)->paths;
    for (uint32_t i = 0; i < paths->count; i++) {
        const struct path_problem *problem = &paths->items[i];
        if (problem->fault == PATH_UNREACHABLE &&
            (problem->is_local ? span_equal(member->name, input->node_name)
                               : span_equal(member->name, problem->name) &&
                                     endpoint_equal(&member->endpoint, &problem->address)))
            return true;
    }
    return false;
}

/* A new member may get the address of one that has crashed and is still listed as alive. Without
 * other evidence, the overlap must therefore outlast failure detection. */
static bool do_both_run(const struct addressed *a, const struct addressed *b,
                        uint64_t probe_interval)
{
    uint64_t overlap = a->age < b->age ? a->age : b->age;
    uint64_t probes = a->is_suspect || b->is_suspect ? FAILED_AFTER_PROBES : SUSPECTED_AFTER_PROBES;
    return a->runs_elsewhere || b->runs_elsewhere || overlap >= probes * probe_interval;
}

static void find_shared_addresses(const struct diagnose_input *input, struct findings *findings)
{
    const struct serf *serf = input->serf;
    struct serf_stats stats;
    serf_stats(serf, &stats);
    struct addressed *list = calloc(stats.members, sizeof *list);
    struct member_view member;
    size_t count = 0;
    for (uint32_t position = 0; list && serf_next_member(serf, &position, &member);) {
        bool elsewhere = runs_elsewhere(input, &member);
        if (member.status == STATUS_ALIVE || (member.status == STATUS_FAILED && elsewhere))
            list[count++] = (struct addressed){member.endpoint, member.name, member.age,
                                               member.is_suspect, elsewhere};
    }
    if (count > 0)
        qsort(list, count, sizeof *list, by_endpoint);
    for (size_t i = 1; i < count; i++)
        if (endpoint_equal(&list[i].endpoint, &list[i - 1].endpoint) &&
            do_both_run(&list[i - 1], &list[i], input->probe_interval)) {
            const struct span names[] = {list[i - 1].name, list[i].name};
            findings_add(findings, FINDING_ADDRESS_TAKEN, true, 0,
                         (struct finding_members){names, 2, 2},
                         "%.*s and %.*s advertise the same address, %s", SPAN_PRINT(names[0]),
                         SPAN_PRINT(names[1]), ENDPOINT_TEXT(&list[i].endpoint));
            break; /* one example is enough */
        }
    free(list);
}

static void find_foreign_seeds(const struct serf *serf, struct findings *findings)
{
    struct foreign_seed seed;
    for (uint32_t position = 0; serf_next_foreign_seed(serf, &position, &seed);)
        findings_add(findings, FINDING_FOREIGN_SEED, false, unix_time_of(seed.since),
                     (struct finding_members){},
                     "An agent outside this cluster answers at the seed address %s instead of %.*s",
                     ENDPOINT_TEXT(&seed.address), SPAN_PRINT(seed.expected));
}

void find_network_problems(const struct diagnose_input *input, struct findings *findings)
{
    find_shared_addresses(input, findings);
    find_foreign_seeds(input->serf, findings);
}
