/* Groups a service's instances by version. Only those on live members count, because no deploy can
 * reach the others. */
#include "version_report.h"

#include "plural.h"
#include "service_tags.h"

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
    if (instance->state == INSTANCE_DOWN || instance->state == INSTANCE_LEFT ||
        instance->state == INSTANCE_RETIRED || instance->state == INSTANCE_MISSING)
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
    struct version_groups groups = {0};
    for (size_t i = 0; i < service->instance_count; i++)
        add_instance(&groups, &service->instances[i]);
    return groups;
}

static bool is_being_deployed(const struct service_census *census, struct span service)
{
    for (size_t i = 0; i < census->deploy_count; i++)
        if (service_name_equal(census->deploys[i].service, service))
            return true;
    return false;
}

bool has_mixed_versions(const struct service_census *census, const struct service_count *service)
{
    return group_instances(service).count > 1 && !is_being_deployed(census, service->name);
}

void version_report_write(const struct service_census *census, const struct service_count *service,
                          struct json_writer *json)
{
    const struct version_groups groups = group_instances(service);
    BUFFER(summary, SUMMARY_SIZE_MAX);
    if (groups.count <= 1 && groups.items[0].version.size == 0 &&
        !is_being_deployed(census, service->name))
        return;
    write_versions(&groups, json, &summary);
    json_field_string(json, "version_detail", buffer_span(&summary));
    json_field_bool(json, "mixed_versions", has_mixed_versions(census, service));
    write_deploys(census, service->name, json);
}
