/* Looks up each service and job of a failed member (see covered_members.h). */
#include "covered_members.h"

#include "service_tags.h"

static bool has_healthy_instance(const struct service_census *census, struct span name)
{
    for (size_t i = 0; i < census->service_count; i++)
        if (service_name_equal(census->services[i].name, name))
            return census->services[i].counts[INSTANCE_HEALTHY] > 0;
    return true; /* it is meant to be gone */
}

static bool has_runner(const struct job_census *census, struct span name)
{
    for (size_t i = 0; i < census->job_count; i++)
        if (span_equal(census->jobs[i].name, name))
            return census->jobs[i].runners > 0;
    return true;
}

bool member_is_newly_covered(const struct member_view *member,
                             const struct service_census *services, const struct job_census *jobs)
{
    struct tag_reader tags;
    struct service service;
    if (member->status != STATUS_FAILED || member->is_covered ||
        !tag_reader_open(&tags, member->meta))
        return false;
    for (struct span key, value, job; tag_reader_next(&tags, &key, &value);) {
        if (service_tag_parse(key, value, &service) &&
            !has_healthy_instance(services, service.name))
            return false;
        if (span_cut_start(key, JOB_TAG_PREFIX, &job) && !has_runner(jobs, job))
            return false;
    }
    return true;
}
