/* The agent's side of a rollout (rollout.h): starts turns, and reports on them and on the health of
 * the instance. turn_record.h has the rules that keep rollouts apart. */
#include "agent_internal.h"

#include "api_server.h"
#include "files.h"
#include "handler_event.h"
#include "rpc_server.h"
#include "turn_record.h"
#include "utf8.h"
#include "view_health.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

enum { REASON_BUFFER_SIZE = 8192 }; /* for the whole text, which is then shortened */

/* There is one for each local service that a rollout has polled, so peers cannot add to them. */
struct service_turns {
    struct service_turns *next;
    char service[SERVICE_NAME_SIZE_MAX + 1];
    struct turn_record record;
    uint64_t machine;
    uint64_t trial_began;        /* the first trial of a rollout, since a failure can restart it */
    bool failed_trial;           /* see struct turn_report */
    uint32_t query;              /* of the last turn, or 0 */
    struct handler_event *event; /* reference held, if scripts decide that turn */
    bool is_named_by_client;     /* unlike `serf monitor`, such a client is at work on it */
};

/* Returns part of the ID that the kernel draws at each boot, or 0. */
static uint64_t read_boot_id(void)
{
    BUFFER(text, 64);
    file_read("/proc/sys/kernel/random/boot_id", &text, IGNORED_ERROR);
    return strtoull(buffer_text(&text), NULL, 16);
}

static bool find_instance(const struct agent *agent, struct span name, struct service *instance)
{
    struct member_view self;
    serf_local_member(node_serf(agent->node), &self);
    struct member_health health = member_health_of_view(&self);
    return member_health_find_service(&health, name, instance);
}

/* Returns NULL if this member has never had the service, or memory runs out. */
static struct service_turns *find_turns(struct agent *agent, struct span service)
{
    struct service_turns *turns = agent->turns;
    struct service instance;
    uint32_t id;
    while (turns && !service_name_equal(span_text(turns->service), service))
        turns = turns->next;
    if (turns || !find_instance(agent, service, &instance) ||
        getrandom(&id, sizeof id, 0) != sizeof id || !(turns = malloc(sizeof *turns)))
        return turns;
    *turns = (struct service_turns){
        .next = agent->turns, .record.agent = id | 1, .machine = read_boot_id()};
    snprintf(turns->service, sizeof turns->service, "%.*s", SPAN_PRINT(service));
    agent->turns = turns;
    return turns;
}

void agent_free_turns(struct agent *agent)
{
    while (agent->turns) {
        struct service_turns *turns = agent->turns;
        agent->turns = turns->next;
        if (turns->event)
            handler_event_release(turns->event);
        free(turns);
    }
}

/* A turn's drain can outlast its handler, as before a reboot, and even the agent that ran it. */
static bool is_running(const struct agent *agent, const struct service_turns *turns)
{
    const struct serf *serf = node_serf(agent->node);
    if (maintenance_is_in_turn(&agent->maintenance, span_text(turns->service)))
        return true;
    if (turns->event)
        return handler_event_is_undecided(turns->event);
    return turns->is_named_by_client && serf_is_unanswered(serf, turns->query);
}

/* --- polls --- */

static void report_health(struct agent *agent, const char *service, struct turn_report *report)
{
    const struct check_evidence evidence = checks_watch(agent->checks, service, report->trial != 0);
    struct service instance;
    if (!find_instance(agent, span_text(service), &instance))
        instance.state = HEALTH_MAINTENANCE;
    /* The tags can lag behind the checks, and can also be set by hand. */
    report->state = (uint8_t)(instance.state > evidence.state ? instance.state : evidence.state);
    report->failure =
        report->state == HEALTH_FAILING && !evidence.is_pending ? loop_now() : evidence.failed_at;
    report->passed = evidence.passed;
    report->doubtful = evidence.doubtful;
    report->unchecked = evidence.unchecked;
}

static bool send_report(struct agent *agent, uint32_t query, const struct turn_report *report)
{
    BUFFER(response, TURN_REQUEST_SIZE_MAX);
    msgpack_write_structure(&response, &turn_report_structure, MSGPACK_GOSSIP, report);
    return !response.failed && serf_respond(node_core(agent->node), loop_now(), query,
                                            buffer_span(&response), IGNORED_ERROR);
}

static void answer_poll(struct agent *agent, struct service_turns *turns,
                        const struct turn_request *request, uint32_t query)
{
    const struct turn_record *record = &turns->record;
    BUFFER(reason, REASON_BUFFER_SIZE);
    if (record->trial == 0)
        turns->trial_began = loop_now();
    if (turn_record_poll(&turns->record, request))
        checks_start_trial(agent->checks, turns->service);
    struct turn_report report = {.agent = record->agent,
                                 .machine = turns->machine,
                                 .rank = record->rank,
                                 .owner = record->owner,
                                 .trial = record->trial,
                                 .running = is_running(agent, turns),
                                 .unhandled = record->owner != 0 && turns->query == 0};
    report_health(agent, turns->service, &report);
    bool is_in_trial = record->trial != 0 && request->rank == record->rank;
    if (is_in_trial)
        turns->failed_trial = report.failure > turns->trial_began;
    report.failed_trial = turns->failed_trial;
    checks_explain(agent->checks, turns->service, is_in_trial ? turns->trial_began : loop_now(),
                   &reason);
    report.reason = utf8_prefix(buffer_span(&reason), TURN_REASON_SIZE_MAX);
    if (request->repeat && request->rollout == record->owner)
        serf_repeat_answer(node_core(agent->node), loop_now(), turns->query);
    if (!send_report(agent, query, &report) && report.reason.size > 0) {
        report.reason = SPAN_EMPTY; /* query_response_size_limit may leave no space for it. */
        send_report(agent, query, &report);
    }
}

/* --- turns --- */

/* The turn is decided by the scripts, unless a client of the agent has selected the query more
 * specifically. The others still see the query, but with an ID that cannot be answered. */
static void start_turn(struct agent *agent, struct service_turns *turns, const struct effect *query)
{
    const struct event_key key = event_key_of(query);
    enum event_interest scripts = event_handlers_interest(agent->handlers, &key);
    enum event_interest clients = event_interest_max(rpc_server_interest(agent->rpc, &key),
                                                     api_server_interest(agent->api, key.name));
    bool is_for_clients = clients > scripts;
    struct effect unanswerable = *query;
    unanswerable.query.query = 0;
    if (turns->event)
        handler_event_release(turns->event);
    api_server_send(agent->api, is_for_clients ? query : &unanswerable);
    agent_publish_event(agent, is_for_clients ? query : &unanswerable);
    turns->event = event_handlers_enqueue_turn(agent->handlers, query,
                                               is_for_clients ? INTEREST_NONE : scripts);
    turns->query = is_for_clients || turns->event ? query->query.query : 0;
    turns->is_named_by_client = clients == INTEREST_BY_NAME;
}

static void record_progress(struct agent *agent, const struct turn_request *request)
{
    if (request->note.size > 0)
        diagnosis_record_rollout(&agent->diagnosis, request->query, request->note);
    if (request->failed.size > 0)
        diagnosis_record_failed_turn(&agent->diagnosis, request->service, request->failed);
}

void agent_handle_turn(struct agent *agent, const struct effect *query)
{
    struct turn_request request;
    if (!rpc_read(query->query.turn, &turn_request_structure, &request) || request.rollout == 0)
        return;
    if (request.note.size > 0 || request.failed.size > 0) {
        if (span_equal_text(query->query.source, agent->config.node_name))
            record_progress(agent, &request);
        return;
    }
    struct service_turns *turns = find_turns(agent, request.service);
    if (turns && span_equal_text(query->query.name, SERF_PING_QUERY))
        answer_poll(agent, turns, &request, query->query.query);
    else if (turns && turn_record_start(&turns->record, &request, is_running(agent, turns)))
        start_turn(agent, turns, query);
}
