/* An answer is a sequence of msgpack values, four for each reason: the service, which is empty for the
 * machine, the enum health_state, the age in seconds, and the text. Ages need no common clock. */
#include "reasons.h"

#include "array.h"
#include "diagnose_input.h"
#include "service_findings.h"
#include "siphash.h"
#include "utf8.h"
#include "view_health.h"

#include <stdlib.h>
#include <time.h>

enum {
    MEMBERS_MAX = 128,      /* whose answers are kept */
    MEMBERS_PER_QUERY = 16, /* a query that names more is broadcast */
    INSTANCES_MAX = 2000,   /* in one report */
    ANSWER_SIZE_MAX = 1024,
    LOCAL_ANSWER_SIZE_MAX = 1024 * 1024,
    TEXT_SIZE_MAX = 200,
};

#define QUERY_SPACING_NS (2 * NANOSECONDS_PER_S)
#define FORGET_NS        NANOSECONDS_PER_MINUTE /* a member that is not asked again */

struct member_reasons {
    uint64_t name;     /* a hash */
    uint64_t asked_at; /* on the loop_now clock */
    uint64_t known_at; /* the time of the query that `answer` belongs to, or 0 */
    size_t size;
    uint8_t answer[ANSWER_SIZE_MAX];
};

struct reason {
    struct span service, text;
    uint64_t health, age;
};

void reasons_fini(struct reasons *reasons)
{
    free(reasons->members);
    *reasons = (struct reasons){};
}

/* --- answers --- */

static void append_reason(struct buffer *out, struct reason reason, size_t size_max)
{
    size_t before = out->size;
    msgpack_write_raw(out, reason.service);
    msgpack_write_unsigned(out, reason.health);
    msgpack_write_unsigned(out, reason.age);
    msgpack_write_raw(out, utf8_prefix(reason.text, TEXT_SIZE_MAX));
    if (out->failed || out->size > size_max)
        buffer_truncate(out, before);
    out->failed = false;
}

void reasons_append_answer(struct buffer *out, const struct local_services *local, size_t size_max)
{
    for (size_t i = 0; i < local->check_count; i++) {
        const struct check_status *check = &local->checks[i];
        struct span service = span_text(check->service);
        uint64_t age = (loop_now() - check->since) / NANOSECONDS_PER_S;
        if (!check_is_a_problem(check) || failed_check_of(local, service) != check)
            continue;
        BUFFER(text, LOCAL_ANSWER_SIZE_MAX);
        check_append_reason(&text, check);
        append_reason(out, (struct reason){service, buffer_span(&text), HEALTH_FAILING, age},
                      size_max);
    }
    for (size_t i = 0; i < local->maintenance_count; i++) {
        const struct maintenance_entry *entry = &local->maintenance[i];
        int64_t age = time(NULL) - entry->since;
        append_reason(out,
                      (struct reason){span_text(entry->service), span_text(entry->reason),
                                      HEALTH_MAINTENANCE, age > 0 ? (uint64_t)age : 0},
                      size_max);
    }
}

static bool find_reason(struct span answer, struct span service, enum health_state health,
                        struct reason *reason)
{
    struct msgpack_reader reader = msgpack_reader_of(answer);
    while (msgpack_read_bytes(&reader, &reason->service) == MSGPACK_OK &&
           msgpack_read_unsigned(&reader, UINT8_MAX, &reason->health) == MSGPACK_OK &&
           msgpack_read_unsigned(&reader, INT32_MAX, &reason->age) == MSGPACK_OK &&
           msgpack_read_bytes(&reader, &reason->text) == MSGPACK_OK)
        if (reason->health == health && service_name_equal(reason->service, service))
            return true;
    return false;
}

/* --- asking --- */

static uint64_t hash_of(struct span name)
{
    return siphash(&(struct siphash_key){}, name);
}

static struct member_reasons *find_member(const struct reasons *reasons, struct span name)
{
    uint64_t hash = hash_of(name);
    for (size_t i = 0; i < reasons->count; i++)
        if (reasons->members[i].name == hash)
            return &reasons->members[i];
    return NULL;
}

/* Returns NULL if all places are in use, or memory runs out. */
static struct member_reasons *add_member(struct reasons *reasons, struct span name, uint64_t now)
{
    size_t place = 0;
    while (place < reasons->count && now - reasons->members[place].asked_at < FORGET_NS)
        place++;
    if (place == MEMBERS_MAX)
        return NULL;
    const struct member_reasons member = {.name = hash_of(name)};
    if (place < reasons->count)
        reasons->members[place] = member;
    else if (!array_append(&reasons->members, &reasons->count, &member, sizeof member))
        return NULL;
    return &reasons->members[place];
}

/* A reason can change while the tags do not, so members are asked again and again. The interval leaves
 * enough queries for all of them to have their turn. */
static uint64_t refresh_interval(const struct reasons *reasons, uint64_t now)
{
    size_t count = 0;
    for (size_t i = 0; i < reasons->count; i++)
        count += now - reasons->members[i].asked_at < FORGET_NS;
    return (1 + count / MEMBERS_PER_QUERY) * QUERY_SPACING_NS;
}

void reasons_take_response(struct reasons *reasons, const struct effect *effect)
{
    if (effect->kind != EFFECT_QUERY_RESPONSE || effect->answer.query != reasons->query)
        return;
    struct member_reasons *member = find_member(reasons, effect->answer.from);
    struct span answer = effect->answer.payload;
    if (!member || answer.size > sizeof member->answer)
        return;
    member->known_at = reasons->asked_at;
    member->size = answer.size;
    if (answer.size > 0)
        memcpy(member->answer, answer.data, answer.size);
}

struct report {
    struct reasons *reasons;
    const struct serf *serf;
    struct json_writer *json;
    struct span self, local_answer;
    uint64_t now, refresh_interval;
    size_t instances;
    bool is_asking; /* a reason is missing that the next report may have */
    /* The members for the next query. The names are copies, because the core may free its own. */
    struct span targets[MEMBERS_PER_QUERY];
    uint8_t names[MEMBERS_PER_QUERY][MEMBER_NAME_SIZE_MAX];
    size_t target_count;
};

static void ask_if_due(struct report *report, const struct service_instance *instance)
{
    struct member_reasons *member = find_member(report->reasons, instance->member);
    bool is_known = member && member->known_at >= instance->out_since &&
                    report->now - member->known_at < FORGET_NS;
    if (member && member->asked_at >= instance->out_since &&
        report->now - member->asked_at < report->refresh_interval) {
        report->is_asking |= !is_known && report->now - member->asked_at < QUERY_SPACING_NS;
        return;
    }
    if (report->target_count == MEMBERS_PER_QUERY ||
        (report->reasons->query && report->now - report->reasons->asked_at < QUERY_SPACING_NS)) {
        report->is_asking |= !is_known;
        return;
    }
    if (!member && !(member = add_member(report->reasons, instance->member, report->now)))
        return;
    uint8_t *name = report->names[report->target_count];
    memcpy(name, instance->member.data, instance->member.size);
    report->targets[report->target_count++] = span_make(name, instance->member.size);
    member->asked_at = report->now;
    report->is_asking |= !is_known;
}

static void send_query(const struct report *report, struct node *node)
{
    const struct serf_query_parameters query = {.name = span_text(SERF_STATUS_QUERY),
                                                .payload = span_text(REASONS_PAYLOAD),
                                                .nodes = report->targets,
                                                .node_count = report->target_count};
    serf_query_cancel(node_core(node), report->reasons->query);
    report->reasons->query = serf_query(node_core(node), loop_now(), &query, IGNORED_ERROR);
    report->reasons->asked_at = report->now;
}

/* --- the report --- */

/* Sets the time at which the answer was given. One from before the instance went out is no use. */
static struct span answer_about(const struct report *report,
                                const struct service_instance *instance, uint64_t *given_at)
{
    *given_at = report->now;
    if (span_equal(instance->member, report->self))
        return report->local_answer;
    const struct member_reasons *member = find_member(report->reasons, instance->member);
    if (!member || member->known_at < instance->out_since ||
        report->now - member->known_at >= FORGET_NS)
        return SPAN_EMPTY;
    *given_at = member->known_at;
    return span_make(member->answer, member->size);
}

/* Without an answer, the time is when this agent noticed, and only a machine's note is known. */
static void write_instance(struct report *report, const struct service_instance *instance)
{
    bool is_drained = instance->state == INSTANCE_MAINTENANCE;
    enum health_state health = is_drained ? HEALTH_MAINTENANCE : HEALTH_FAILING;
    struct member_view member;
    struct reason reason;
    uint64_t since;
    if (!serf_find_member(report->serf, instance->member, &member))
        return;
    /* HashiCorp Serf would not answer, and a query for it would be broadcast. */
    if (member.in_overlay && !span_equal(member.name, report->self))
        ask_if_due(report, instance);
    struct span answer = answer_about(report, instance, &since);
    if (!find_reason(answer, instance->service, health, &reason) &&
        !find_reason(answer, SPAN_EMPTY, health, &reason)) {
        struct span note = member_health_of_view(&member).maintenance_reason;
        reason = (struct reason){.text = span_equal_text(note, MAINTENANCE_NO_REASON) ? SPAN_EMPTY
                                                                                      : note};
        since = instance->out_since;
    }
    struct json_writer *json = report->json;
    json_begin_object(json);
    json_field_string(json, "member", instance->member);
    if (instance->service.size > 0)
        json_field_string(json, "service", instance->service);
    json_field_text(json, "state", is_drained ? "maintenance" : "failing");
    json_field_time(json, "since", unix_time_of(since) - (int64_t)reason.age);
    if (reason.text.size > 0)
        json_field_string(json, "reason", reason.text);
    json_end_object(json);
}

/* `service` may be the machines. A machine in maintenance is not listed again for each service. */
static void write_service(struct report *report, const struct service_count *service)
{
    for (size_t i = 0; i < service->instance_count; i++) {
        const struct service_instance *instance = &service->instances[i];
        if (instance->out_since > 0 &&
            (service->name.size == 0 || !instance->machine_in_maintenance) &&
            report->instances++ < INSTANCES_MAX)
            write_instance(report, instance);
    }
}

void reasons_write(struct reasons *reasons, struct node *node, const struct service_census *census,
                   const struct local_services *local, struct json_writer *json)
{
    struct member_view self;
    BUFFER(local_answer, LOCAL_ANSWER_SIZE_MAX);
    reasons_append_answer(&local_answer, local, LOCAL_ANSWER_SIZE_MAX);
    serf_local_member(node_serf(node), &self);
    struct report report = {.reasons = reasons,
                            .serf = node_serf(node),
                            .json = json,
                            .self = self.name,
                            .local_answer = buffer_span(&local_answer),
                            .now = census->taken,
                            .refresh_interval = refresh_interval(reasons, census->taken)};
    json_key(json, "reasons");
    json_begin_array(json);
    for (size_t i = 0; i < census->service_count; i++)
        write_service(&report, &census->services[i]);
    write_service(&report, &census->machines);
    json_end_array(json);
    json_field_bool(json, "asking", report.is_asking);
    if (report.target_count > 0)
        send_query(&report, node);
}
