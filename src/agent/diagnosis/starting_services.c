/* Lists the services whose tags may say "failing" only because their checks have just begun. */
#include "starting_services.h"

#include "service_tags.h"
#include "time_units.h"

/* The answer can overtake the update of the tags, so a first pass counts for this long. */
#define TAG_DELAY_NS (3 * NANOSECONDS_PER_S)

/* This leaves space for a finding, and holds all services whose tags fit into Serf's 512 bytes. */
enum { NAMES_SIZE_MAX = 432 };

static bool is_starting(const struct local_services *local, const char *service, uint64_t now)
{
    bool is_new = false;
    for (size_t i = 0; i < local->check_count; i++) {
        const struct check_status *check = &local->checks[i];
        if (check->service ? strcmp(check->service, service) != 0
                           : strcmp(check->name, HEALTH_TAG) != 0)
            continue;
        if (!check->passing && *check->reason)
            return false;
        is_new |= !check->passing || now - check->since < TAG_DELAY_NS;
    }
    return is_new;
}

static bool is_first_of_its_service(const struct local_services *local, size_t index)
{
    const char *service = local->checks[index].service;
    for (size_t i = 0; service && i < index; i++)
        if (span_equal_text(span_text(local->checks[i].service), service))
            return false;
    return service != NULL;
}

void starting_services_write(const struct local_services *local, struct span only, uint64_t now,
                             size_t size_max, struct json_writer *json)
{
    BUFFER(names, size_max);
    struct json_writer list = json_writer_make(&names, JSON_STYLE_COMPACT);
    for (size_t i = 0; i < local->check_count; i++) {
        const char *service = local->checks[i].service;
        if (!is_first_of_its_service(local, i) || !is_starting(local, service, now) ||
            (only.size > 0 && !service_name_equal(only, span_text(service))))
            continue;
        size_t size = names.size + strlen(",\"\"") + strlen(service);
        if (size <= NAMES_SIZE_MAX && json->out->size + sizeof ",\"starting\":[]" + size < size_max)
            json_write_text(&list, service);
    }
    if (names.size == 0 || names.failed)
        return;
    json_key(json, "starting");
    json_begin_array(json);
    json_write_raw(json, buffer_span(&names));
    json_end_array(json);
}
