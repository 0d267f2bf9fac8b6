/* Reads and writes the tags that carry services, health and maintenance (see service_tags.h). */
#include "service_tags.h"

#include <stdio.h>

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

static uint8_t lower_case(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c - 'A' + 'a') : c;
}

static bool is_letter_or_digit(uint8_t c)
{
    return (lower_case(c) >= 'a' && lower_case(c) <= 'z') || (c >= '0' && c <= '9');
}

bool service_name_is_valid(struct span name)
{
    if (name.size == 0 || name.size > SERVICE_NAME_SIZE_MAX)
        return false;
    for (size_t i = 0; i < name.size; i++)
        if (!is_letter_or_digit(name.data[i]) && name.data[i] != '-' && name.data[i] != '_')
            return false;
    return is_letter_or_digit(name.data[0]) && is_letter_or_digit(name.data[name.size - 1]);
}

bool service_name_equal(struct span a, struct span b)
{
    if (a.size != b.size)
        return false;
    for (size_t i = 0; i < a.size; i++)
        if (lower_case(a.data[i]) != lower_case(b.data[i]))
            return false;
    return true;
}

/* --- one tag --- */

/* Removes the next field and its colon from `rest`. */
static struct span take_field(struct span *rest)
{
    size_t size = 0;
    while (size < rest->size && rest->data[size] != ':')
        size++;
    struct span field = span_make(rest->data, size);
    *rest = span_from(*rest, size + 1);
    return field;
}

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
        !service_name_is_valid(parsed.name) || !parse_u16(take_field(&value), &parsed.port))
        return false;
    struct span state = take_field(&value);
    struct span weight = take_field(&value);
    if (state.size == 0 || (weight.size > 0 && !parse_u16(weight, &parsed.weight)))
        return false;
    parsed.state = parse_state(state);
    *service = parsed;
    return true;
}

const char *service_tag_value(const struct service *service, char text[SERVICE_TAG_VALUE_SIZE])
{
    const char *state = health_state_name(service->state);
    if (service->weight == SERVICE_WEIGHT_DEFAULT)
        snprintf(text, SERVICE_TAG_VALUE_SIZE, "%u:%.7s", service->port, state);
    else
        snprintf(text, SERVICE_TAG_VALUE_SIZE, "%u:%.7s:%u", service->port, state, service->weight);
    return text;
}

/* --- a member --- */

static struct member_health read_member(bool alive, bool unreachable, struct tag_reader tags)
{
    struct member_health member = {.state = HEALTH_PASSING, .tags = tags};
    struct span key, value;
    while (tag_reader_next(&tags, &key, &value)) {
        if (span_equal_text(key, MAINTENANCE_TAG)) {
            member.state = HEALTH_MAINTENANCE;
            member.maintenance_reason = value;
        } else if (member.state == HEALTH_PASSING &&
                   service_name_equal(key, span_text(HEALTH_TAG)) &&
                   span_equal_text(value, health_state_name(HEALTH_FAILING))) {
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

bool member_health_next_service(struct member_health *member, struct service *service)
{
    struct span key, value;
    while (tag_reader_next(&member->tags, &key, &value)) {
        if (!service_tag_parse(key, value, service))
            continue;
        if (member->state > service->state)
            service->state = member->state;
        service->fitness = service->state == HEALTH_PASSING ? member->fitness : FITNESS_NONE;
        return true;
    }
    return false;
}

bool member_health_find_service(const struct member_health *member, struct span name,
                                struct service *service)
{
    struct member_health rest = *member;
    while (member_health_next_service(&rest, service))
        if (service_name_equal(service->name, name))
            return true;
    return false;
}

enum fitness member_service_fitness(const struct member_health *member, struct span name)
{
    struct service service;
    return member_health_find_service(member, name, &service) ? service.fitness : FITNESS_NONE;
}
