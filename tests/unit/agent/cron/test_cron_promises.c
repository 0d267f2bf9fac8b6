/* Runs random histories of a cron job (cron_history.h), and fails for any fault that no known limit
 * explains. Each seed is one history.
 *
 *     CRON_SEED=7 CRON_SEEDS=1 CRON_TRACE=1    repeats one, and prints what happens
 *     CRON_TABLE=100                           compares both rules on 100 seeds of each history
 *     CRON_ONLY=deploys                        limits that to the histories with this word */
#include "cron_history.h"

#include <stdio.h>
#include <stdlib.h>

#include "unit_test.h"

#define BOTH(troubles) "cron " troubles, "timer " troubles

static const char *const histories[] = {BOTH("deploys restarts crashes scaling"),
                                        BOTH("quiet"),
                                        BOTH("deploys"),
                                        BOTH("drains"),
                                        BOTH("restarts"),
                                        BOTH("reboots"),
                                        BOTH("crashes"),
                                        BOTH("scaling"),
                                        BOTH("replacement"),
                                        BOTH("stopped"),
                                        BOTH("lineless"),
                                        BOTH("hand"),
                                        BOTH("ansible"),
                                        BOTH("slow"),
                                        BOTH("hung"),
                                        BOTH("twolines"),
                                        BOTH("loss"),
                                        BOTH("loss deploys crashes"),
                                        BOTH("partitions"),
                                        BOTH("partitions majority"),
                                        BOTH("frozen"),
                                        BOTH("frozen skew"),
                                        BOTH("steps"),
                                        BOTH("amnesia"),
                                        BOTH("upgrade"),
                                        "cron slow restarts",
                                        "cron skew deploys",
                                        "cron slow deploys",
                                        "cron hand lineless",
                                        "cron ansible lineless",
                                        "cron moved",
                                        "cron restarts stopped",
                                        "cron restarts crashes",
                                        "cron slow drains",
                                        "cron loop",
                                        "timer loop deploys",
                                        "cron differing",
                                        "cron zones",
                                        "cron random",
                                        "cron random deploys",
                                        "cron random reboots persistent",
                                        "timer reboots persistent",
                                        "cron interval",
                                        "cron wide",
                                        "cron pods",
                                        "cron skew 10s",
                                        "cron skew deploys 10s",
                                        "cron crashes 10s"};

constexpr size_t HISTORIES = sizeof histories / sizeof *histories;

/* One seed in so many meets each limit. `make search` fails if one is far more frequent. */
static const unsigned rates[LIMITS] = {[LIMIT_PARTITION] = 80,    [LIMIT_OTHER_MINUTE] = 35,
                                       [LIMIT_SAME_MINUTE] = 50,  [LIMIT_MISSED_A_TURN] = 50,
                                       [LIMIT_LOST_NOTES] = 3000, [LIMIT_HUNG] = 70,
                                       [LIMIT_NOT_JOINED] = 500,  [LIMIT_OLD_RULE] = 500};

static uint64_t setting(const char *name, uint64_t otherwise)
{
    return getenv(name) ? strtoull(getenv(name), NULL, 10) : otherwise;
}

static struct verdict sum_of(const char *words, uint64_t seeds, bool has_old_rule)
{
    struct verdict sum = {};
    for (uint64_t seed = 0, first = setting("CRON_SEED", 0); seed < seeds; seed++) {
        const struct verdict verdict = run_history(words, first + seed, has_old_rule);
        verdict_add(&sum, &verdict);
    }
    return sum;
}

static void print_table(uint64_t seeds)
{
    printf("due, and then doubled, lost, silently lost, overlaps, false alarms, wrong statuses: "
           "0.17.0 | now\n");
    for (size_t i = 0; i < HISTORIES; i++) {
        if (getenv("CRON_ONLY") && !strstr(histories[i], getenv("CRON_ONLY")))
            continue;
        const struct verdict sums[] = {sum_of(histories[i], seeds, true),
                                       sum_of(histories[i], seeds, false)};
        printf("%-40s %6u", histories[i], sums[1].due);
        for (const struct verdict *sum = sums; sum < sums + 2; sum++)
            printf(" | %4u %4u %4u %4u %4u %4u", sum->doubled, sum->lost, sum->silent,
                   sum->overlaps, sum->false_alarms, sum->wrong_statuses);
        putchar('\n');
        fflush(stdout);
    }
}

TEST(every_due_time_has_one_run_and_the_status_is_true_unless_a_known_limit_applies)
{
    uint64_t first = setting("CRON_SEED", 0), end = first + setting("CRON_SEEDS", HISTORIES);
    unsigned faults = 0;
    if (getenv("CRON_TABLE")) {
        print_table(setting("CRON_TABLE", 0));
        return;
    }
    for (uint64_t seed = first; seed < end; seed++) {
        const char *words = histories[seed % HISTORIES];
        const struct verdict verdict = run_history(words, seed, false);
        faults += verdict.by_limit[LIMIT_NONE];
        if (verdict.by_limit[LIMIT_NONE] > 0)
            printf("CRON_SEED=%llu breaks a promise in the history \"%s\"\n",
                   (unsigned long long)seed, words);
        for (size_t limit = LIMIT_NONE + 1; limit < LIMITS && getenv("CRON_SEED"); limit++)
            if (verdict.by_limit[limit] > 0)
                printf("known limit %s, 1 in %u: seed %llu\n", limit_names[limit], rates[limit],
                       (unsigned long long)seed);
    }
    assert_int_equal(faults, 0);
}
