/* Collects the jobs of the cluster from the members' tags (job_tags.h). The finding, `serf status`,
 * the web UI and the metrics all show this, so they always agree.
 *
 * Members that have failed or left still have their tags. They are the only evidence of a job whose
 * candidates are all gone, unless maintenance has marked that as intended. */
#ifndef AGENT_JOB_CENSUS_H
#define AGENT_JOB_CENSUS_H

#include "job_tags.h"
#include "serf.h"
#include "time_units.h"

/* How long a job may be without a runner before that is a problem. A successor claims the job as
 * soon as it is chosen, so this does not depend on -stop-timeout. */
#define JOB_VACANCY_NS (30 * NANOSECONDS_PER_S)

/* Tags come from peers and can name any number of jobs. Reports and metrics have this many. */
enum { JOBS_REPORTED_MAX = 2000 };

struct job_member {
    struct span job, member;
    struct job_state state;
    bool is_alive;
};

/* Ordered from worst to best. */
enum job_status {
    JOB_STATUS_NO_RUNNER,
    JOB_STATUS_FAILING,  /* on its runner */
    JOB_STATUS_DEGRADED, /* it is failing on other candidates */
    JOB_STATUS_RUNNING,
};

struct job_count {
    struct span name; /* the key of the tag, without its prefix */
    enum job_status status;
    /* Live members. The candidates include the others. There are two runners during a handover. */
    uint32_t candidates, runners, failing;
    uint32_t departed;
    uint64_t vacant_since; /* when it was first seen without a runner, unless that is intended */
    bool is_abandoned;     /* that was at least JOB_VACANCY_NS ago */
    const struct job_member *members; /* sorted by name */
    size_t member_count;
};

/* Zero-initialize before use. The spans are valid until the next call into the core. */
struct job_census {
    struct job_count *jobs; /* owned; the worst first, and then by name */
    size_t job_count;

    struct job_member *members; /* owned */
    size_t member_count;
    struct job_vacancy *vacancies; /* owned: what the next census needs to know of this one */
    size_t vacancy_count;
};

/* Replaces the census with that at `now`, which is not 0. Returns false if memory runs out, and the
 * census is then empty. */
bool job_census_take(struct job_census *census, const struct serf *serf, uint64_t now);
void job_census_fini(struct job_census *census);

/* Returns whether the job has a `job-failing` finding. */
static inline bool job_has_problem(const struct job_count *job)
{
    return job->failing > 0 || job->is_abandoned;
}

#endif
