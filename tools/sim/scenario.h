/* A parsed scenario: the members, their links, and the actions with their times. README.md
 * describes the language, and scenario.py parses it into the JSON that is read here. This header
 * also declares the runner (runner.c) and the recorder of results (record.c). */
#ifndef SIM_SCENARIO_H
#define SIM_SCENARIO_H

#include "simulation.h"

#include <jansson.h>

enum {
    SET_ITEMS_MAX = 32, /* scenario.py enforces these limits. */
    SIDES_MAX = 6,
    PROFILE_RULES_MAX = 8,
};

enum set_kind {
    SET_RANGE,        /* members `from` to `to`, excluding `to` */
    SET_RANDOM_COUNT, /* `from` random running members */
    SET_RANDOM_SHARE, /* `from` millionths of the running members, rounded up */
};

struct set_item {
    enum set_kind kind;
    uint32_t from, to;
};

struct member_set {
    struct set_item items[SET_ITEMS_MAX];
    uint32_t count;
};

enum join_kind {
    JOIN_NONE,
    JOIN_SERVICE,  /* the service address */
    JOIN_HEADLESS, /* a DNS name for all running members */
    JOIN_RANDOM,   /* a random running member */
    JOIN_SEEDS,    /* the addresses of a set */
};

struct join_target {
    enum join_kind kind;
    bool once;      /* a single attempt, without retries */
    bool unwatched; /* retries without retry_watch, which is an agent's default */
    struct member_set seeds;
};

enum action_kind {
    ACTION_START,
    ACTION_CRASH,
    ACTION_VANISH,
    ACTION_RESTART,
    ACTION_LEAVE,
    ACTION_PAUSE,
    ACTION_STALL,
    ACTION_SLOW,
    ACTION_JUMP,
    ACTION_PARTITION,
    ACTION_BLOCK,
    ACTION_HEAL,
    ACTION_LINK,
    ACTION_EVENT,
    ACTION_TAGS,
    ACTION_JOIN,
    ACTION_QUERY,
    ACTION_FORCE_LEAVE,
    ACTION_REUSE,
    ACTION_BACKUP,
    ACTION_STARVE,
    ACTION_SKEW,
    ACTION_FREEZE,
    ACTION_PAST, /* see past_fill; it has no word in the language */
};

struct action {
    enum action_kind kind;
    uint32_t line;
    uint64_t at, every;
    uint32_t times;
    /* The affected members; for a partition its sides, and for a block the source and
     * destination. */
    struct member_set sets[SIDES_MAX];
    uint32_t set_count;
    uint64_t over;     /* The members act one by one over this time. */
    uint64_t duration; /* of a pause, stall or slowdown */
    uint64_t amount; /* size of a clock jump or skew, interval of a slowdown, or share of a core */
    uint64_t pause;  /* downtime of a restart */
    bool new_address, without_memory, from_backup, gracefully;
    bool rejects; /* for a block: connections are refused */
    bool threads; /* for a stall; see simulation_stall */
    struct join_target join;
    struct link link;
};

enum profile {
    PROFILE_LAN,
    PROFILE_WAN,
    PROFILE_LOCAL,
    PROFILE_SERF,        /* lan without the overlay and the probe schedule, like HashiCorp Serf */
    PROFILE_UNSCHEDULED, /* lan without the probe schedule */
};

struct profile_rule {
    enum profile profile;
    struct member_set set;
};

struct failover_rule {
    uint64_t time;
    struct member_set set;
};

struct scenario {
    const char *name; /* borrowed */
    uint32_t member_count;
    struct profile_rule profiles[PROFILE_RULES_MAX]; /* The last matching rule wins. */
    uint32_t profile_count;
    struct failover_rule failovers[PROFILE_RULES_MAX]; /* likewise */
    uint32_t failover_count;
    struct member_set large; /* the members with large tags */
    bool drops_fragments;
    bool is_baseline;           /* no member has any of the Serf layer's or the agent's additions */
    uint32_t payload_size;      /* as in struct simulation */
    uint32_t event_window;      /* overrides event_buffer, unless it is 0 */
    uint64_t reconnect_timeout; /* likewise */
    uint64_t tombstone_timeout; /* likewise */
    struct link link;
    uint64_t crash_bound, healing_bound, settle_bound; /* 0 for the computed bound */
    uint64_t return_deadline;                          /* see listings.h; 0 for no limit */
    const json_t *swim;  /* borrowed; overrides of the profile, or NULL */
    const char *without; /* borrowed; the name of a mechanism to disable, or NULL */
    const char *tags;    /* borrowed; see struct simulation */
    struct expectations expect;
    uint64_t event_deadline;            /* see struct deliveries */
    uint64_t update_deadline;           /* see struct checker */
    uint64_t plane;                     /* see links_place; 0 disables it */
    uint64_t regions[LINK_REGIONS_MAX]; /* see links_place_in_regions */
    uint32_t region_count;
    uint64_t names_lag;     /* how far the DNS records of "headless" lag behind */
    uint64_t run;           /* fixed duration, or 0 to use the two fields below */
    bool run_until_settled; /* Run until every bound has passed (the default). */
    uint64_t agreed_for;    /* Otherwise, until all views have agreed this long. */
    struct action *actions; /* owned */
    uint32_t action_count;
};

/* Reads the output of scenario.py, which is trusted. `object` must outlive the scenario. */
void scenario_read(struct scenario *scenario, const json_t *object);

/* Sets a flag in `members`, an array of `count` bytes, for each member of the set, and clears the
 * others. Random picks come from the running members in `up`. `random` may be NULL if the set has
 * no random part. */
void member_set_resolve(const struct member_set *set, uint32_t count, const uint32_t *up,
                        uint32_t up_count, struct random *random, uint8_t *members);

/* Fills in the simulation's configuration, whose seed and member count must already be set.
 * `profile_of` has one zeroed byte per member, and must outlive the configuration. */
void scenario_setup(const struct scenario *scenario, struct simulation_config *config,
                    uint8_t *profile_of);

/* --- mechanisms.c --- */

/* Disables the mechanism with this name (docs/design.md). Returns false for an unknown name. */
bool mechanism_disable(struct serf_config *config, const char *name);

/* --- runner.c --- */

/* Runs a request from serf-sim and returns the result, which the caller owns. If `trace` is not
 * NULL, it receives a line for each step. `progress` is called periodically. */
json_t *run_request(const json_t *request, FILE *trace,
                    void (*progress)(const struct simulation *simulation));

/* --- record.c: the result of a run, as JSON --- */

struct record {
    json_t *result; /* owned */
    /* Borrowed from the result. Times are in nanoseconds. */
    /* One entry per action: [time, enum action_kind, datagrams, datagram bytes, stream bytes],
     * where the counts are totals up to that time. */
    json_t *marks;
    /* [time, running members, and the maximum, minimum and median number of members that they list
     * as alive]. NULL unless requested. */
    json_t *samples;
    /* [time, viewer, subject, kind], as passed to simulation->reported. NULL unless requested. */
    json_t *reports;
    /* An object for each crash, leave and restart of a member: see record_fault. NULL unless requested. */
    json_t *faults;
    uint64_t reports_from; /* Earlier reports are omitted. */
    uint64_t next_sample;
};

/* Starts a result. The keys "plot", "reports_from" and "faults" of `request` enable samples, reports
 * and faults. */
void record_begin(struct record *record, const json_t *request);

/* Takes a sample if one is due. */
void record_sample(struct record *record, const struct simulation *simulation);
void record_mark(struct record *record, const struct simulation *simulation, uint32_t action);
void record_report(struct record *record, const struct simulation *simulation, uint32_t viewer,
                   uint32_t subject, unsigned kind);

/* Records an action that is about to end a member's process, with the circumstances that known limits
 * depend on (known_limits.py). Other actions are ignored. */
void record_fault(struct record *record, const struct simulation *simulation,
                  const struct action *action, uint32_t member);

/* Adds the final counters and the checker's verdict to the result. */
void record_end(struct record *record, const struct simulation *simulation);

#endif
