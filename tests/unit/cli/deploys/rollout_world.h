/* A simulated service for rollouts: machines with an agent, a handler and a check, a lossy network,
 * and a member list that lags behind.
 *
 * The rollouts, the agents' turn records and the checks' trials are the product's own. The world
 * records what really happened to each machine, which is what the promises are checked against. */
#ifndef TESTS_ROLLOUT_WORLD_H
#define TESTS_ROLLOUT_WORLD_H

#include "check_trial.h"
#include "random.h"
#include "rollout.h"
#include "turn_record.h"

#define SECONDS(count) ((uint64_t)(count)*NANOSECONDS_PER_S)
#define LATENCY_MAX_NS (300 * NANOSECONDS_PER_MS)

enum { MACHINES_MAX = 200, PIPELINES = 2, PACKETS_MAX = 1024 };

enum release {
    RELEASE_GOOD,
    RELEASE_REBOOTS, /* good too: it drains, exits, and reboots the machine a second later */
    RELEASE_FAILS,
    RELEASE_HANGS,
    /* These strike `delay` after the handler has succeeded. */
    RELEASE_BREAKS,
    RELEASE_CRASHES, /* and is restarted as soon as its check is failing */
    RELEASE_KILLS_MACHINE,
    RELEASE_RESETS_MACHINE, /* which is back before it is declared failed */
    RELEASE_LEAVES,
    RELEASES,
};

/* What one pipeline has done to one machine. A time is 0 if it has not come. */
struct visit {
    unsigned runs, passes; /* of the handler, and of the check in a row since then */
    uint64_t succeeded_at, proven_at;
    uint64_t began_at;     /* when the rollout first sent the query */
    unsigned batch;        /* counted from 1; the next begins when no turn is running */
    bool has_sent_failure; /* the rollout has received an exit status other than 0 */
    uint64_t finished_at;  /* when the rollout declared the turn finished */
    uint64_t failed_at;    /* the first failure after that */
    uint64_t overwritten_at;
    uint64_t interrupted_at; /* the agent restarted while the handler ran */
};

struct pipeline {
    struct rollout rollout;
    enum release release;
    uint64_t handler_time, delay;
    size_t first, end; /* the selected machines */
    uint64_t start_at, ended_at;
    bool is_stalled;
    unsigned batches;
    struct visit visits[MACHINES_MAX];
};

struct machine {
    char name[8];
    bool is_legacy, in_maintenance, is_drained, is_broken, has_left;
    bool is_mute;          /* its reports are lost */
    bool is_absent;        /* it has not joined yet; only the last machine can be */
    bool rejects_release;  /* its handler fails on the next whole second */
    uint64_t unwell_since; /* it has been down, drained or past a failed run of its check, or 0 */
    uint64_t down_since, up_at, boots;
    struct instance_view listed;
    struct turn_record record;
    uint64_t stamp;
    uint64_t busy_rollout, busy_until; /* the one with the highest rank */

    struct pipeline *deployed; /* whose handler ran last */
    uint64_t handler_ends_at, strikes_at;
    bool has_query, has_answer;

    bool passing, has_result, fails_once;
    unsigned opposite_results;
    uint64_t next_run, failed_at;
    struct check_trial trial;
};

struct packet {
    enum { PACKET_START, PACKET_POLL, PACKET_REPORT, PACKET_ANSWER } kind;
    struct pipeline *pipeline;
    struct machine *machine;
    uint64_t polled_at, arrives_at;
    struct turn_request request;
    struct turn_report report;
};

struct world {
    struct random random;
    uint64_t now, tick;
    uint64_t check_interval;
    uint16_t threshold;
    bool keeps_schedule;   /* a passing check does not start over after the handler */
    unsigned loss_percent; /* a lossy network also delays, reorders and duplicates */
    struct machine machines[MACHINES_MAX];
    size_t count;
    struct pipeline pipelines[PIPELINES];
    struct packet packets[PACKETS_MAX];
    size_t packet_count;
    size_t queries; /* that the rollouts have sent */
    void (*before_turn)(struct world *world, struct pipeline *pipeline, size_t machine);
    void (*before_handler)(struct world *world, struct pipeline *pipeline, size_t machine);
};

/* Creates healthy machines with default checks, and pipelines with a good release and the default
 * options, of which only the first will start. */
struct world *world_new(uint64_t seed, size_t count);
void world_free(struct world **world);

/* Counts the turns that the rollout has begun, and not declared finished. */
size_t pipeline_count_running(const struct pipeline *pipeline);

/* Advances by one tick. */
void world_step(struct world *world);

/* A handler and its drain outlive the agent, but not the machine. */
void world_restart_agent(struct world *world, struct machine *machine);
void world_power_off(struct world *world, struct machine *machine, uint64_t duration);

#endif
