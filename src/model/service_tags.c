/* Reads and writes the tags that carry services, health and maintenance (see service_tags.h). */
#include "service_tags.h"

#include "words.h"

#include <stdio.h>

/* As long as "passing", so it always fits. It appears only beside MAINTENANCE_TAG, so a reader that
 * does not know it also finds the service in maintenance. */
#define CLOSING_STATE "closing"

const char *health_state_name(enum health_state state)
{
    static const char *const names[] = {[HEALTH_PASSING] = "passing",
                                        [HEALTH_STANDBY] = "standby",
                                        [HEALTH_FAILING] = "failing",
                                        [HEALTH_MAINTENANCE] = "maint"};
    return names[state];
}

enum fitness fitness_of(bool alive, bool unreachable, enum health_state state)
{
    if (!alive || state != HEALTH_PASSING)
        return FITNESS_NONE;
    return unreachable ? FITNESS_WORK : FITNESS_WORK_AND_TRAFFIC;
}

/* --- names --- */

bool service_name_is_valid(struct span name)
{
    if (name.size == 0 || name.size > SERVICE_NAME_SIZE_MAX)
        return false;
    for (size_t i = 0; i < name.size; i++)
        if (!ascii_is_alphanumeric(name.data[i]) && name.data[i] != '-' && name.data[i] != '_')
            return false;
    return ascii_is_alphanumeric(name.data[0]) && ascii_is_alphanumeric(name.data[name.size - 1]);
}

bool service_name_equal(struct span a, struct span b)
{
    return same_name(a, b);
}

/* --- one tag --- */

static bool parse_u16(struct span text, uint16_t *number)
{
    uint32_t value = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9')
            return false;
        value = value * 10 + (uint32_t)(text.data[i] - '0');
        if (value > UINT16_MAX)
            return false;
    }
    *number = (uint16_t)value;
    return text.size > 0;
}

static enum health_state parse_state(struct span text)
{
    for (enum health_state state = HEALTH_PASSING; state <= HEALTH_MAINTENANCE; state++)
        if (span_equal_text(text, health_state_name(state)))
            return state;
    return HEALTH_FAILING;
}

bool service_tag_parse(struct span key, struct span value, struct service *service)
{
    struct service parsed = {.weight = SERVICE_WEIGHT_DEFAULT};
    if (!span_cut_start(key, SERVICE_TAG_PREFIX, &parsed.name) ||
        !service_name_is_valid(parsed.name) || !parse_u16(take_field(&value, ":"), &parsed.port))
        return false;
    struct span state = take_field(&value, ":");
    struct span weight = take_field(&value, ":");
    if (state.size == 0 || (weight.size > 0 && !parse_u16(weight, &parsed.weight)))
        return false;
    parsed.is_closing = span_equal_text(state, CLOSING_STATE);
    parsed.state = parsed.is_closing ? HEALTH_MAINTENANCE : parse_state(state);
    *service = parsed;
    return true;
}

const char *service_tag_value(const struct service *service, char text[SERVICE_TAG_VALUE_SIZE])
{
    const char *state = service->is_closing ? CLOSING_STATE : health_state_name(service->state);
    if (service->weight == SERVICE_WEIGHT_DEFAULT)
        snprintf(text, SERVICE_TAG_VALUE_SIZE, "%u:%.7s", service->port, state);
    else
        snprintf(text, SERVICE_TAG_VALUE_SIZE, "%u:%.7s:%u", service->port, state, service->weight);
    return text;
}

/* --- a member --- */

static bool reports_failing_machine(struct span key, struct span value)
{
    return service_name_equal(key, span_text(HEALTH_TAG)) &&
           span_equal_text(value, health_state_name(HEALTH_FAILING));
}

static struct member_health read_member(bool alive, bool unreachable, struct tag_reader tags)
{
    struct member_health member = {.state = HEALTH_PASSING, .tags = tags};
    struct span key, value;
    while (tag_reader_next(&tags, &key, &value)) {
        if (span_equal_text(key, MAINTENANCE_TAG)) {
            member.state = HEALTH_MAINTENANCE;
            member.maintenance_reason = value;
        } else if (member.state == HEALTH_PASSING && reports_failing_machine(key, value)) {
            member.state = HEALTH_FAILING;
        }
    }
    member.fitness = fitness_of(alive, unreachable, member.state);
    return member;
}

struct member_health member_health_of_meta(bool alive, bool unreachable, struct span meta)
{
    struct tag_reader tags;
    if (!tag_reader_open(&tags, meta))
        tags.left = 0;
    return read_member(alive, unreachable, tags);
}

struct member_health member_health_of_map(bool alive, bool unreachable, struct span map)
{
    struct tag_reader tags = {.reader = msgpack_reader_of(map)};
    if (msgpack_read_map(&tags.reader, &tags.left) != MSGPACK_OK)
        tags.left = 0;
    return read_member(alive, unreachable, tags);
}

static bool read_service(const struct member_health *member, struct span key, struct span value,
                         struct service *service)
{
    if (!service_tag_parse(key, value, service))
        return false;
    if (member->state > service->state)
        service->state = member->state;
    service->fitness = service->state == HEALTH_PASSING ? member->fitness : FITNESS_NONE;
    return true;
}

bool member_health_next_service(struct member_health *member, struct service *service)
{
    for (struct span key, value; tag_reader_next(&member->tags, &key, &value);)
        if (read_service(member, key, value, service))
            return true;
    return false;
}

/* Comparing a name is much cheaper than parsing its tag. */
bool member_health_find_service(const struct member_health *member, struct span name,
                                struct service *service)
{
    struct tag_reader tags = member->tags;
    for (struct span key, value, each; tag_reader_next(&tags, &key, &value);)
        if (span_cut_start(key, SERVICE_TAG_PREFIX, &each) && service_name_equal(each, name) &&
            read_service(member, key, value, service))
            return true;
    return false;
}

enum fitness member_service_fitness(const struct member_health *member, struct span name)
{
    struct service service;
    return member_health_find_service(member, name, &service) ? service.fitness : FITNESS_NONE;
}

/* Maintenance hides a failure in the combined state, so this reads the tags themselves. */
bool member_is_only_drained(const struct member_health *member, struct span name)
{
    bool is_machine_drained = member->state == HEALTH_MAINTENANCE, is_service_drained = false;
    struct tag_reader tags = member->tags;
    struct service service;
    if (name.size == 0)
        return is_machine_drained;
    for (struct span key, value; tag_reader_next(&tags, &key, &value);) {
        if (reports_failing_machine(key, value))
            return false;
        if (service_tag_parse(key, value, &service) && service_name_equal(service.name, name))
            is_service_drained = service.state == HEALTH_MAINTENANCE ||
                                 (service.state == HEALTH_PASSING && is_machine_drained);
    }
    return is_service_drained;
}
