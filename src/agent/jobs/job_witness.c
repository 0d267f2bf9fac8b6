/* Shows the member list to cut_off.h, and has the driver make its calls.
 *
 * It begins once any member has a job, since this one may become a candidate during a cut. A cluster
 * without jobs makes no call at all. */
#include "jobs_internal.h"

#include "serf_message.h"

enum {
    HEALTHY_CALLS_MAX = JOB_CALLS_MAX - 2
}; /* The others go to a member in doubt, and the witness. */

void job_witness_note_member(struct local_jobs *jobs, const struct member_view *member,
                             uint64_t now)
{
    struct tag_reader tags;
    if (!jobs->driver.call || jobs->round_at != UINT64_MAX || member->status == STATUS_NONE ||
        !tag_reader_open(&tags, member->meta))
        return;
    for (struct span key, value; tag_reader_next(&tags, &key, &value);)
        if (span_starts_with(key, JOB_TAG_PREFIX) || span_starts_with(key, WATCH_TAG_PREFIX) ||
            span_starts_with(key, CRON_TAG_PREFIX))
            jobs->round_at = now;
}

/* Keeps a uniform random sample, so that the next round tries other members. */
static void sample(struct local_jobs *jobs, struct endpoint *chosen, size_t capacity, size_t *seen,
                   const struct endpoint *endpoint)
{
    size_t position = *seen < capacity ? *seen : (size_t)random_below(&jobs->random, *seen + 1);
    if (position < capacity)
        chosen[position] = *endpoint;
    ++*seen;
}

/* A member whose node is unknown counts as remote. If it is not, its answer merely keeps jobs running. */
static struct remote_members find_remote_members(struct local_jobs *jobs, struct endpoint *healthy,
                                                 struct endpoint *in_doubt)
{
    struct remote_members remote = {};
    struct member_view self, member;
    serf_local_member(jobs->serf, &self);
    struct span key = span_text("node"), node = tag_find(self.meta, key);
    for (uint32_t at = 0; serf_next_member(jobs->serf, &at, &member);) {
        bool has_just_failed = member.status == STATUS_FAILED && member.age < CUT_OFF_RECENT_NS;
        if ((member.status != STATUS_ALIVE && !has_just_failed) ||
            span_equal(member.name, self.name) ||
            (node.size > 0 && span_equal(tag_find(member.meta, key), node)))
            continue;
        if (has_just_failed)
            remote.just_failed++;
        else if (member.is_suspect || member.unreachable)
            sample(jobs, in_doubt, 1, &remote.in_doubt, &member.endpoint);
        else
            sample(jobs, healthy, HEALTHY_CALLS_MAX, &remote.healthy, &member.endpoint);
    }
    return remote;
}

/* The list may not show yet that another member has taken a job over. */
static void report_change(struct local_jobs *jobs, uint64_t now)
{
    if (jobs->cut_off.is_cut_off) {
        jobs->driver.log(jobs->driver.context, LOG_LEVEL_WARN,
                         "agent: Running no jobs, because " CUT_OFF_TEXT);
        return;
    }
    jobs->driver.log(jobs->driver.context, LOG_LEVEL_INFO, "agent: This node is no longer cut off");
    local_jobs_quarantine(jobs, JOB_REASON_HANDOVER, now);
}

void job_witness_step(struct local_jobs *jobs, uint64_t now)
{
    const struct local_jobs_driver *driver = &jobs->driver;
    struct endpoint healthy[HEALTHY_CALLS_MAX], in_doubt;
    if (now < jobs->round_at)
        return;
    const struct remote_members remote = find_remote_members(jobs, healthy, &in_doubt);
    bool was_cut_off = jobs->cut_off.is_cut_off;
    cut_off_next_round(&jobs->cut_off, remote, now);
    jobs->round_at = now + CUT_OFF_ROUND_NS;
    if (jobs->cut_off.is_cut_off != was_cut_off)
        report_change(jobs, now);
    if (jobs->cut_off.calls.witness)
        driver->call(driver->context, JOB_CALL_WITNESS, NULL);
    if (!jobs->cut_off.calls.members)
        return;
    if (remote.in_doubt > 0)
        driver->call(driver->context, 1, &in_doubt);
    for (size_t i = 0; i < remote.healthy && i < HEALTHY_CALLS_MAX; i++)
        driver->call(driver->context, 2 + i, &healthy[i]);
}

void local_jobs_call_accepted(struct local_jobs *jobs, size_t number)
{
    if (number == JOB_CALL_WITNESS)
        jobs->cut_off.accepted.witness = true;
    else
        jobs->cut_off.accepted.members = true;
}
