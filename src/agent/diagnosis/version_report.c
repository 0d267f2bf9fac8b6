/* Groups a service's instances by version. Only those on live members count, because no deploy can
 * reach the others. */
#include "version_report.h"

#include "deploy_stamp.h"
#include "plural.h"
#include "service_tags.h"

#include <stdlib.h>

enum { SUMMARY_SIZE_MAX = 64 * 1024 };

struct version_groups {
    struct version_group {
        struct span version; /* empty if it is unknown */
        struct span member;  /* the last one that has it */
        uint32_t instances;
    } items[VERSIONS_REPORTED_MAX + 1];
    size_t count;
};

static void add_instance(struct version_groups *groups, const struct service_instance *instance)
{
    size_t i = 0;
    if (!service_instance_is_live(instance))
        return;
    while (i < groups->count && i < VERSIONS_REPORTED_MAX &&
           !span_equal(groups->items[i].version, instance->version))
        i++;
    groups->count += i == groups->count;
    groups->items[i].version =
        i < VERSIONS_REPORTED_MAX ? instance->version : span_text("other versions");
    groups->items[i].member = instance->member;
    groups->items[i].instances++;
}

/* Appends text such as "v1 on 2 instances, v2 on 1 instance (web-3)" to the summary. */
static void write_versions(const struct version_groups *groups, struct json_writer *json,
                           struct buffer *summary)
{
    json_key(json, "versions");
    json_begin_array(json);
    for (size_t i = 0; i < groups->count; i++) {
        const struct version_group *group = &groups->items[i];
        struct span label = group->version.size > 0 ? group->version : span_text("unknown");
        json_begin_object(json);
        json_field_string(json, "version", group->version);
        json_field_uint(json, "instances", group->instances);
        json_end_object(json);
        buffer_printf(summary, "%s%.*s on %u %s", i > 0 ? ", " : "", SPAN_PRINT(label),
                      group->instances, plural(group->instances, "instance", "instances"));
        if (group->instances == 1 && groups->count > 1)
            buffer_printf(summary, " (%.*s)", SPAN_PRINT(group->member));
    }
    json_end_array(json);
}

static void write_deploys(const struct service_census *census, struct span service,
                          struct json_writer *json)
{
    json_key(json, "deploys");
    json_begin_array(json);
    for (size_t i = 0; i < census->deploy_count; i++) {
        if (!service_name_equal(census->deploys[i].service, service))
            continue;
        json_begin_object(json);
        json_field_string(json, "version", census->deploys[i].version);
        json_field_string(json, "member", census->deploys[i].member);
        json_end_object(json);
    }
    json_end_array(json);
}

static struct version_groups group_instances(const struct service_count *service)
{
    struct version_groups groups = {};
    for (size_t i = 0; i < service->instance_count; i++)
        add_instance(&groups, &service->instances[i]);
    return groups;
}

typedef bool instance_test(const struct service_count *service,
                           const struct service_instance *instance);

static bool is_outdated(const struct service_count *service,
                        const struct service_instance *instance)
{
    (void)service;
    return instance->outdated;
}

/* Writes an array of the members whose live instance passes the test, and lists them in `names`.
 * Writes nothing and returns false if there are none. */
static bool write_members(const struct service_count *service, instance_test *test, const char *key,
                          struct json_writer *json, struct buffer *names)
{
    size_t count = 0;
    for (size_t i = 0; i < service->instance_count; i++) {
        const struct service_instance *instance = &service->instances[i];
        if (!service_instance_is_live(instance) || !test(service, instance) ||
            ++count > MEMBERS_NAMED_MAX)
            continue;
        if (count == 1) {
            json_key(json, key);
            json_begin_array(json);
        }
        json_write_string(json, instance->member);
        buffer_printf(names, "%s%.*s", count > 1 ? ", " : "", SPAN_PRINT(instance->member));
    }
    if (count > MEMBERS_NAMED_MAX)
        buffer_printf(names, " and %zu more", count - MEMBERS_NAMED_MAX);
    if (count > 0)
        json_end_array(json);
    return count > 0;
}

static bool write_outdated(const struct service_count *service, struct json_writer *json)
{
    BUFFER(detail, SUMMARY_SIZE_MAX);
    if (!write_members(service, is_outdated, "outdated", json, &detail))
        return false;
    buffer_printf(&detail, " missed a deploy; run: " CATCH_UP_COMMAND " %.*s",
                  SPAN_PRINT(service->name));
    json_field_string(json, "outdated_detail", buffer_span(&detail));
    return true;
}

/* It has missed a deploy, but is not outdated, because that takes a healthy peer. */
static bool is_fallback(const struct service_count *service,
                        const struct service_instance *instance)
{
    return instance->state == INSTANCE_HEALTHY && !instance->outdated && instance->stamp > 0 &&
           instance->stamp < service->last_mark && service->last_healthy_mark < service->last_mark;
}

static void write_fallback(const struct service_count *service, struct json_writer *json)
{
    BUFFER(detail, SUMMARY_SIZE_MAX);
    if (!write_members(service, is_fallback, "fallback", json, &detail))
        return;
    buffer_append_text(
        &detail,
        " missed a deploy, and no current instance is healthy; bring one back, or deploy again");
    json_field_string(json, "fallback_detail", buffer_span(&detail));
}

static enum health_state health_of(const struct service_instance *instance)
{
    if (instance->state == INSTANCE_HEALTHY)
        return HEALTH_PASSING;
    if (instance->state == INSTANCE_STANDBY)
        return HEALTH_STANDBY;
    return instance->state == INSTANCE_MAINTENANCE ? HEALTH_MAINTENANCE : HEALTH_FAILING;
}

bool version_report_append_warning(struct buffer *out, const struct service_census *census,
                                   const struct service_count *service)
{
    if (service->last_mark == 0 || service_is_being_deployed(census, service->name))
        return false;
    struct observed_instance *observed = calloc(service->instance_count, sizeof *observed);
    if (!observed)
        return false;
    for (size_t i = 0; i < service->instance_count; i++) {
        const struct service_instance *instance = &service->instances[i];
        observed[i].release = observed_release(instance->stamp, instance->version, instance->mark,
                                               instance->mark_version);
        observed[i].state = health_of(instance);
        observed[i].alive = service_instance_is_live(instance);
    }
    bool is_due = catch_up_warning_append(out, service->name, observed, service->instance_count);
    free(observed);
    return is_due;
}

void version_report_write(const struct service_census *census, const struct service_count *service,
                          struct json_writer *json)
{
    const struct version_groups groups = group_instances(service);
    BUFFER(summary, SUMMARY_SIZE_MAX);
    BUFFER(full, SUMMARY_SIZE_MAX);
    BUFFER(warning, CATCH_UP_WARNING_SIZE_MAX);
    if (version_report_append_warning(&warning, census, service))
        json_field_string(json, "catch_up_warning", buffer_span(&warning));
    bool has_outdated = write_outdated(service, json);
    if (!has_outdated && groups.count <= 1 && groups.items[0].version.size == 0 &&
        !service_is_being_deployed(census, service->name))
        return;
    write_fallback(service, json);
    write_versions(&groups, json, &summary);
    if (write_members(service, service_instance_lacks_tag_space, "full_tags", json, &full))
        buffer_printf(&summary, "; the tags of %s have no space for the version",
                      buffer_text(&full));
    json_field_string(json, "version_detail", buffer_span(&summary));
    json_field_bool(json, "mixed_versions", has_mixed_versions(census, service));
    write_deploys(census, service->name, json);
}
