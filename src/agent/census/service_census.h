/* Counts the instances of every service in the cluster. The findings, `serf status`, the web UI and
 * the metrics all show these counts, so they always agree.
 *
 * An instance is a service on a live or failed member. Maintenance marks an absence as intended, so
 * such instances are not part of the total. Members that have left count only once no instance is
 * running any more: a rollout leaves many of them behind, but they are also the only evidence of a
 * service that has been shut down completely. Those that left before an instance went into
 * maintenance were a scale-down, and never count. Nor does such an earlier failure, or that of a
 * covered member (covered_members.h), make an outage of a service that has no running instance.
 *
 * The drain at shutdown does not excuse the last instance of a proxy, because nothing else would
 * report that its site is down. A proxy that shut down while another was healthy was a scale-down.
 *
 * If the operator states which services to expect, no such evidence is needed. An expected service
 * is always in the census, and its total includes the instances that are missing. Any other service
 * disappears with its last live member.
 *
 * A check counts as failing until it first passes, and the tags do not tell that from a real
 * failure. The census therefore remembers which instances it has seen before, and gives a new one a
 * grace period. An instance that has not passed since its last maintenance gets no new one, so that a
 * catch-up that keeps failing is reported. */
#ifndef AGENT_SERVICE_CENSUS_H
#define AGENT_SERVICE_CENSUS_H

#include "check_status.h"
#include "member_history.h"
#include "text_map.h"
#include "time_units.h"

/* How long an instance may take to pass its checks after its member has joined or restarted, it has
 * been added, or its maintenance has ended. Maintenance that is repeated before it passes gives it no
 * more time. */
#define SERVICE_START_GRACE_NS (30 * NANOSECONDS_PER_S)
/* The same for the instances that this agent finds at its own start. Most of them are not new, so a
 * long grace period would hide an outage. This is the default timeout of a check. */
#define SERVICE_FOUND_GRACE_NS (10 * NANOSECONDS_PER_S)

/* Tags come from peers and can name any number of services. Reports and metrics have this many. */
enum { SERVICES_REPORTED_MAX = 2000 };
enum { DEPLOYS_REPORTED_MAX = 100 };

enum instance_state {
    INSTANCE_HEALTHY,
    INSTANCE_DOWN,        /* its member has failed */
    INSTANCE_UNREACHABLE, /* its checks were passing, but its machine does not answer this agent */
    INSTANCE_UNHEALTHY,   /* a check of the service, or the machine's `health` check, fails */
    INSTANCE_LEFT,        /* its member has left, or is leaving */
    INSTANCE_STARTING,    /* it has not passed its checks yet, and its grace period is running */
    INSTANCE_STANDBY,     /* see HEALTH_STANDBY */
    INSTANCE_MAINTENANCE,
    INSTANCE_RETIRED, /* it was in maintenance when its member left or failed */
    INSTANCE_MISSING, /* it is expected, and no member has it */
    INSTANCE_STATES
};

struct service_instance {
    struct span service, member;
    struct span version; /* that `serf deploy` has installed, or empty */
    size_t tag_space;    /* the bytes that its member's tags have left for a missing version */
    uint64_t stamp;      /* of its last deploy (deploy_stamp.h), or 0 */
    uint64_t mark;       /* the stamp of the complete deploy whose mark it has, or 0 */
    bool outdated;       /* its member is alive, and says that it has missed a deploy */
    bool is_closing;     /* see struct service */
    bool is_covered;     /* see covered_members.h */
    bool is_undated;     /* it was already in maintenance when this agent learned of it */
    enum instance_state state;
    struct span mark_version;    /* see struct stamp_tag */
    bool machine_in_maintenance; /* as opposed to the service alone */
    uint64_t age; /* nanoseconds since its member left, or at most since its maintenance began */
    uint64_t out_since; /* when it was first seen starting, unhealthy or in maintenance, or 0 */
    uint32_t expected;  /* for INSTANCE_MISSING: one such entry has the number for its service */
};

struct running_deploy {
    struct span service, version;
    struct span member; /* on which `serf deploy` runs */
};

/* Ordered from worst to best. */
enum service_condition {
    SERVICE_DOWN,           /* it has instances or is expected, but none is healthy */
    SERVICE_DEGRADED,       /* some are down, unreachable or unhealthy, or there are too few */
    SERVICE_IN_MAINTENANCE, /* all instances are */
    SERVICE_HEALTHY,
};

struct service_count {
    struct span name; /* as the expectation spells it, or else the first member by name */
    enum service_condition condition;
    uint32_t counts[INSTANCE_STATES];
    uint32_t total;         /* all but those in maintenance */
    uint32_t expected;      /* or 0 */
    size_t longest_version; /* of a live instance, in bytes */
    uint64_t down_since;    /* when it was first seen as SERVICE_DOWN; otherwise 0 */
    uint64_t short_since;   /* when it was first seen with fewer instances than expected, or 0 */
    /* The stamp of the last complete deploy among all instances, and among the healthy ones, or 0. */
    uint64_t last_mark, last_healthy_mark;
    /* Sorted by member. Those that have left are included even if they are not counted. */
    const struct service_instance *instances;
    size_t instance_count;
};

/* Zero-initialize before use. The spans are valid until the next call into the core, or until
 * the expectations change. */
struct service_census {
    struct service_count *services; /* owned; the worst first, and then by name */
    size_t service_count;
    /* The live members' machines, counted like the instances of a service without a name. */
    struct service_count machines;
    struct running_deploy *deploys; /* owned */
    size_t deploy_count;

    struct service_instance *instances; /* owned */
    size_t instance_count;
    struct census_record *records; /* owned: what the next census needs to know of this one */
    size_t record_count;
    uint64_t taken; /* the time of this census */
};

struct census_input {
    const struct serf *serf;
    const struct member_history *history;
    struct span node_name;
    struct local_services local;
    /* Valid service names, each with its expected number of instances in decimal. NULL if the
     * operator has stated none. */
    const struct text_map *expected;
    uint64_t now, uptime; /* nanoseconds: loop_now, and the time since this agent started */
    uint32_t unix_now;
    /* The agent could only start by joining a running cluster (`start_join`), so the instances that
     * it finds there get no grace period, unless its own checks are still running. */
    bool joined_at_start;
};

/* Replaces the census with a current one. That takes a sort of all members and instances. Returns
 * false if memory runs out, and the census is then empty. */
bool service_census_take(struct service_census *census, const struct census_input *input);
void service_census_fini(struct service_census *census);

/* Makes later censuses count an instance as unhealthy instead of starting, because a rollout has
 * given up on it. That ends when it passes its checks, or after SERVICE_START_GRACE_NS. */
void service_census_deny_grace(struct service_census *census, struct span service,
                               struct span member, uint64_t now);

/* Returns whether the instance's member is alive, so that a deploy can reach it. */
bool service_instance_is_live(const struct service_instance *instance);

/* Returns whether the instance has no version, and no space in its tags for one like its peers'. */
bool service_instance_lacks_tag_space(const struct service_count *service,
                                      const struct service_instance *instance);

bool service_is_being_deployed(const struct service_census *census, struct span service);

/* Returns whether the live instances differ although no deploy is running. An instance without a
 * version differs from one that has one, unless it lacks the space to publish it. */
bool has_mixed_versions(const struct service_census *census, const struct service_count *service);

/* Returns the local check that explains why an instance on this member is unhealthy, or NULL. An
 * empty `service` stands for the machine. */
const struct check_status *failed_check_of(const struct local_services *local, struct span service);

#endif
