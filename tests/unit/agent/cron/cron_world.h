/* Simulated machines that call a cron job. Each has a real core on the virtual network, and the
 * agent's real state machine (cron.h). Its callers follow cron_protocol.h, as `serf run` does.
 *
 * A history is a list of events, and the world notes what truly happens: each call, and each run.
 * cron_judge.h compares that with the promises. While nothing is going on, only the wall clocks move,
 * so that a daily job takes no longer than a frequent one. With CRON_TRACE set, it prints what happens.
 *
 * Times are milliseconds on the true wall clock. */
#ifndef TESTS_CRON_WORLD_H
#define TESTS_CRON_WORLD_H

#include "cron.h"
#include "virtual_network.h"

constexpr size_t EVENTS_MAX = 4096;
constexpr size_t CALLS_MAX = 2048;
constexpr int64_t SECOND = 1000;
constexpr int64_t MINUTE = 60 * SECOND;
constexpr int64_t HOUR = 60 * MINUTE;
constexpr int64_t DAY = 24 * HOUR;
constexpr int64_t NEVER = INT64_MAX / 2;
constexpr int64_t ORIGIN = 20'000 * DAY; /* the cluster has formed an hour before this */
constexpr int64_t BY_HAND = -1;          /* instead of a due time */

struct machine {
    struct host *host;
    struct cron cron;
    struct buffer file;
    int64_t clock;         /* by which it is ahead */
    bool has_old_rule;     /* of 0.17.0: only the first by the hash runs the job */
    bool is_up, has_agent; /* the agent can be away while the callers go on */
    bool is_frozen;
    unsigned outages, drains; /* that are going on */
    uint32_t leave_command;
    int64_t changed_at;           /* by any event but a call */
    int64_t deferred_due;         /* of a call that waits for its unit or its machine, or 0 */
    int64_t last_asked_at;        /* the end of its previous call while it was eligible */
    int64_t booted_at, forgot_at; /* the latter when it has lost its file */
    int64_t starts_at;            /* its agent, after a restart */
};

enum event_kind {
    EVENT_CALL, /* `value` is the due time */
    EVENT_CRASH,
    EVENT_SHUTDOWN, /* with a leave */
    EVENT_BOOT,
    EVENT_RESTART, /* of the agent alone, for three seconds; with `value`, it loses its file */
    EVENT_UPGRADE, /* the same, with `value` for a rollback */
    EVENT_DRAIN,   /* this and the next three end when `value` is 0 */
    EVENT_FREEZE,
    EVENT_SPLIT, /* `value` has a bit for each machine on one side */
    EVENT_LOSS,  /* `value` is a percentage */
    EVENT_CLOCK, /* `value` is the new offset */
};

struct event {
    int64_t time;
    enum event_kind kind;
    size_t machine;
    int64_t value;
};

struct call {
    struct machine *machine;
    int64_t due, began, ended; /* the last is 0 while it goes on */
    int64_t started, finished; /* its command, or 0 */
    int64_t previous_call;     /* see last_asked_at */
    int status;                /* of the command if it has run, and otherwise of the caller */
    bool was_eligible, was_killed, is_hung, was_frozen, was_joining;
    bool was_alone; /* when its command started, its agent had never met another member */
    struct rpc_cron request;
    int64_t next_step, away_since;
    uint32_t roll_call;
};

struct world_options {
    uint64_t seed;
    size_t machines;  /* that run from the start; further ones begin with EVENT_BOOT */
    bool has_service; /* the job has -service, which a drain takes away */
    bool has_units;   /* a machine makes no call while its previous one goes on, as under systemd */
    bool has_old_rule;
    uint64_t alive;
    int64_t length;   /* of a run */
    int64_t hung_due; /* whose first run never ends, or 0 */
    unsigned failing_percent;
};

extern struct world {
    struct world_options options;
    struct network *network;
    struct machine machines[HOSTS_MAX];
    size_t machine_count;
    struct event events[EVENTS_MAX];
    size_t event_count;
    struct call calls[CALLS_MAX];
    size_t call_count;
    int64_t disturbed_at; /* the last event that was no call, on the monotonic clock */
    bool is_split, has_loss;
    /* Called whenever all members should know the truth. */
    void (*look_at_status)(void);
} world;

/* Starts the cluster. The machine that the job's hash names is the first, and so on. */
void world_start(struct world_options options);
void world_end(void);

/* Adds an event, in any order. */
void world_plan(int64_t time, enum event_kind kind, size_t machine, int64_t value);

/* Runs until `time`, or for NEVER until all events and calls are over. */
void world_run_until(int64_t time);

int64_t world_now(void);
struct cron_clock machine_clock(const struct machine *machine);

/* Sends a request to a machine's agent. */
struct rpc_cron_response machine_ask(struct machine *machine, const struct rpc_cron *request);

#endif
