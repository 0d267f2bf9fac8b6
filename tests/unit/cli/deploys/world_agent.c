/* The simulation's driver of a participant, as local_turns.c is the agent's. It stands in for the
 * core's queries, the handlers' queue, the tags and the versions file, and decides nothing about a
 * turn (see rollout_world.h). */
#include "rollout_world.h"
#include "script_drain_rule.h"
#include "service_turns.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

static const char *const service_names[SERVICES] = {"web", "api"};

enum stage { STAGE_IDLE, STAGE_QUEUED, STAGE_DUE, STAGE_ADMITTED, STAGE_RUNNING };

/* A start, and the handler that decides it. */
struct held_query {
    struct held_query *next;
    uint32_t id;
    struct packet start;
    uint64_t deadline;
    enum stage stage;
    bool is_for_application, is_for_logger;
    uint64_t exits_at; /* or 0 while the machine is installing the release */
    bool has_started, is_answered, has_failed;
};

static enum world_service service_named(struct span name)
{
    return service_name_equal(name, span_text(service_names[WEB])) ? WEB : API;
}

static void note_milestone(struct machine *machine)
{
    machine->world->milestones++;
    machine->world->milestone_machine = machine;
}

/* --- tags --- */

static void add_tag(struct buffer *pairs, uint32_t *count, const char *prefix, const char *service,
                    const char *value)
{
    char key[TAGS_SIZE_MAX];
    snprintf(key, sizeof key, "%s%s", prefix, service);
    msgpack_write_string_text(pairs, key);
    msgpack_write_string_text(pairs, value);
    ++*count;
}

static void add_service_tags(struct buffer *pairs, uint32_t *count,
                             const struct deployed_release *release, enum health_state state)
{
    const struct service service = {.port = 80, .weight = SERVICE_WEIGHT_DEFAULT, .state = state};
    struct stamp_tag stamp = installed_release_to_tag(&release->installed);
    char value[STAMP_TAG_VALUE_SIZE];
    stamp.outdated = release->outdated;
    add_tag(pairs, count, SERVICE_TAG_PREFIX, release->service, service_tag_value(&service, value));
    if (*release->installed.version)
        add_tag(pairs, count, VERSION_TAG_PREFIX, release->service, release->installed.version);
    if (stamp.stamp != 0 || stamp.outdated)
        add_tag(pairs, count, STAMP_TAG_PREFIX, release->service, stamp_tag_value(&stamp, value));
}

static void refresh_tags(struct machine *machine)
{
    struct world_agent *agent = &machine->agent;
    uint32_t count = 0;
    BUFFER(pairs, TAGS_SIZE_MAX);
    BUFFER(meta, TAGS_SIZE_MAX);
    agent->tagged_state = machine_state(machine);
    add_service_tags(&pairs, &count, &agent->releases[WEB], agent->tagged_state);
    if (machine->world->has_api)
        add_service_tags(&pairs, &count, &agent->releases[API], HEALTH_PASSING);
    buffer_append_u8(&meta, TAGS_MAGIC);
    msgpack_write_map(&meta, count);
    buffer_append_span(&meta, buffer_span(&pairs));
    assert(!pairs.failed && !meta.failed);
    if (span_equal(buffer_span(&meta), span_make(agent->tags.meta, agent->tags.size)))
        return;
    memcpy(agent->tags.meta, meta.data, meta.size);
    agent->tags.size = meta.size;
    if (!machine->unlisted_since)
        machine->unlisted_since = machine->world->now;
    participant_members_changed(&agent->participant, machine->world->now);
}

static void publish_state(struct machine *machine)
{
    if (machine->agent.tagged_state != machine_state(machine))
        refresh_tags(machine);
}

/* --- queries --- */

static struct held_query *find_query(const struct machine *machine, uint32_t id)
{
    struct held_query *query = machine->agent.queries;
    while (query && query->id != id)
        query = query->next;
    return query;
}

/* Returns NULL for a duplicate of the same query, which the core would drop. */
static struct held_query *hold_query(struct machine *machine, const struct packet *start)
{
    struct held_query **end = &machine->agent.queries;
    uint32_t id = 1;
    for (; *end; end = &(*end)->next, id++)
        if ((*end)->start.pipeline == start->pipeline && (*end)->start.query == start->query)
            return NULL;
    *end = malloc(sizeof **end);
    assert(*end);
    **end = (struct held_query){
        .id = id, .start = *start, .deadline = machine->world->now + start->timeout};
    return *end;
}

static void send_answer(struct machine *machine, const struct held_query *query)
{
    if (!query || !query->is_answered || machine->world->now > query->deadline)
        return;
    struct packet answer = query->start;
    answer.kind = PACKET_ANSWER;
    answer.has_failed = query->has_failed;
    world_send(machine->world, &answer);
}

static void start_handler(struct machine *machine, struct held_query *query)
{
    query->stage = STAGE_RUNNING;
    query->has_started = true;
    machine->agent.has_work = true;
    note_milestone(machine);
    if (query->is_for_logger)
        query->exits_at = machine->world->now;
    else if (service_named(query->start.request.service) == API)
        query->exits_at = machine->world->now + query->start.pipeline->handler_time;
    else
        machine_start_handler(machine, &query->start);
}

/* --- facts --- */

static bool identify(void *context, uint64_t *agent, uint64_t *boot)
{
    const struct machine *machine = context;
    *agent = machine->agent_starts;
    *boot = machine->boots;
    return true;
}

static uint64_t unix_ms(void *context)
{
    const struct machine *machine = context;
    return world_unix_ms(machine->world);
}

static bool next_member(void *context, uint32_t *position, struct member_view *member)
{
    const struct machine *machine = context;
    return world_next_member(machine->world, machine, position, member);
}

static void local_member(void *context, struct member_view *member)
{
    const struct machine *machine = context;
    uint32_t position = (uint32_t)(machine - machine->world->machines);
    next_member(context, &position, member);
}

static struct standing get_standing(void *context)
{
    return standing_of(&(struct standing_facts){.is_discovering = !machine_has_joined(context),
                                                .has_peers = true});
}

static struct deployed_release get_release(void *context, struct span service)
{
    const struct machine *machine = context;
    return machine->agent.releases[service_named(service)];
}

static bool has_release_check(void *context, struct span service)
{
    const struct machine *machine = context;
    return machine->world->is_strict && service_named(service) == WEB;
}

/* An application drains itself like any client, so the agent does not know what that is for. */
static bool is_drained_by_turn(void *context, struct span service)
{
    const struct machine *machine = context;
    return machine->is_drained && machine->handler == HANDLER_SCRIPT &&
           service_named(service) == WEB;
}

static struct turn_interest interest(void *context, const struct effect *query)
{
    const struct machine *machine = context;
    struct span name = query->query.name;
    enum handler_kind handler = HANDLER_NONE;
    if (span_equal_text(name, DEPLOY_QUERY_PREFIX "web"))
        handler = machine->handler;
    else if (span_equal_text(name, DEPLOY_QUERY_PREFIX "api") || span_equal_text(name, "restart"))
        handler = HANDLER_SCRIPT;
    return (struct turn_interest){
        .scripts = handler == HANDLER_SCRIPT ? INTEREST_BY_NAME : INTEREST_GENERAL,
        .clients = handler == HANDLER_APPLICATION ? INTEREST_BY_NAME : INTEREST_NONE};
}

static enum turn_query_state query_state(void *context, uint32_t id)
{
    const struct machine *machine = context;
    const struct held_query *query = find_query(machine, id);
    if (!query || machine->world->now > query->deadline)
        return TURN_QUERY_EXPIRED;
    return query->is_answered ? TURN_QUERY_ANSWERED : TURN_QUERY_UNANSWERED;
}

static bool are_undecided(const void *scripts)
{
    const struct held_query *query = scripts;
    return query->stage != STAGE_IDLE;
}

static bool have_started(const void *scripts)
{
    const struct held_query *query = scripts;
    return query->has_started;
}

static const struct participant_facts facts = {
    .identify = identify,
    .unix_ms = unix_ms,
    .local_member = local_member,
    .next_member = next_member,
    .standing = get_standing,
    .release = get_release,
    .has_release_check = has_release_check,
    .is_drained_by_turn = is_drained_by_turn,
    .interest = interest,
    .query_state = query_state,
    .are_undecided = are_undecided,
    .have_started = have_started,
};

/* --- effects --- */

static struct check_evidence watch_checks(struct machine *machine)
{
    enum release_state release = machine->agent.release_state;
    bool is_passing = machine->passing && release == RELEASE_CURRENT;
    machine->next_run =
        check_trial_next_run(&machine->trial, machine->world->now, machine->next_run);
    return (struct check_evidence){.state = is_passing ? HEALTH_PASSING : HEALTH_FAILING,
                                   .failed_at = machine->failed_at,
                                   .is_pending = !machine->has_result || release == RELEASE_UNKNOWN,
                                   .passed = machine->trial.remaining == 0,
                                   .doubtful = !machine->passing || machine->opposite_results > 0,
                                   .only_outdated =
                                       machine->passing && release == RELEASE_OUTDATED};
}

/* Without `effect`, this is the ack of a Serf agent. */
static void answer_poll(struct machine *machine, const struct packet *poll,
                        const struct turn_effect *effect)
{
    struct packet reply = *poll;
    reply.kind = PACKET_REPORT;
    if (effect) {
        struct instance_condition condition = {.evidence.passed = true,
                                               .machine_drained = machine->in_maintenance,
                                               .saving = machine->agent.saved_at != 0};
        struct deployed_release release;
        if (service_named(poll->request.service) == WEB)
            condition.evidence = watch_checks(machine);
        reply.report = turn_report_without_texts(
            participant_report(effect, machine->world->now, &condition, &release));
        reply.release = release.installed;
    }
    if (!machine->is_mute)
        world_send(machine->world, &reply);
}

static void publish(struct machine *machine, const struct effect *published)
{
    struct held_query *query = find_query(machine, published->query.query);
    if (!query || interest(machine, published).clients == INTEREST_NONE)
        return;
    query->is_for_application = true;
    start_handler(machine, query);
}

static void enqueue(struct machine *machine, const struct turn_effect *effect)
{
    struct held_query *query = NULL;
    if (effect->start.deciders != INTEREST_NONE) {
        query = find_query(machine, effect->start.query.query.query);
        query->stage = STAGE_QUEUED;
        query->is_for_logger = effect->start.deciders == INTEREST_GENERAL;
        machine->agent.has_work = true;
    }
    participant_enqueued(effect->turns, machine->world->now, query);
}

static void admit(struct held_query *query, bool is_granted)
{
    assert(query->stage < STAGE_ADMITTED);
    if (query->stage != STAGE_IDLE)
        query->stage = is_granted ? STAGE_ADMITTED : STAGE_IDLE;
}

static void finish_write(struct machine *machine)
{
    struct world_agent *agent = &machine->agent;
    agent->saved_at = 0;
    for (size_t i = 0; i < SERVICES; i++) {
        machine->disk[i] = agent->releases[i].installed;
        if (agent->awaiting[i])
            participant_saved(agent->awaiting[i], machine->world->now);
        agent->awaiting[i] = NULL;
    }
}

static void store(struct machine *machine, const struct turn_effect *effect)
{
    struct world_agent *agent = &machine->agent;
    enum world_service service = service_named(span_text(effect->service));
    const struct installed_release *before = &agent->releases[service].installed,
                                   *after = &effect->release.installed;
    bool has_changed = strcmp(before->version, after->version) != 0 ||
                       before->stamp != after->stamp || before->mark.stamp != after->mark.stamp ||
                       before->is_erased != after->is_erased || before->obsolete != after->obsolete;
    agent->releases[service] = effect->release;
    if (has_changed && machine->world->saves_stamps) {
        note_milestone(machine);
        if (!agent->saved_at)
            agent->saved_at = machine->world->now + machine->world->disk_time;
        if (effect->turns)
            agent->awaiting[service] = effect->turns;
    } else if (effect->turns) {
        participant_saved(effect->turns, machine->world->now);
    }
}

static void take_release_state(struct machine *machine, enum release_state state)
{
    if (state == RELEASE_OUTDATED && machine->agent.release_state != state)
        machine->failed_at = machine->world->now;
    if (state != RELEASE_UNKNOWN)
        machine->agent.release_state = state;
}

static void perform(struct machine *machine, const struct turn_effect *effect,
                    const struct packet *cause)
{
    const struct world *world = machine->world;
    switch (effect->kind) {
    case TURN_EFFECT_START_TRIAL:
        if (service_named(span_text(effect->service)) == WEB)
            check_trial_start(&machine->trial, world->now, world->check_interval, world->threshold);
        break;
    case TURN_EFFECT_REPEAT_ANSWER:
        send_answer(machine, find_query(machine, effect->answered));
        break;
    case TURN_EFFECT_REPORT:
        assert(cause);
        answer_poll(machine, cause, effect);
        break;
    case TURN_EFFECT_PUBLISH:
        publish(machine, &effect->start.query);
        break;
    case TURN_EFFECT_ENQUEUE:
        enqueue(machine, effect);
        break;
    case TURN_EFFECT_ADMIT:
    case TURN_EFFECT_REFUSE:
        admit(effect->scripts, effect->kind == TURN_EFFECT_ADMIT);
        break;
    case TURN_EFFECT_STORE:
        store(machine, effect);
        break;
    case TURN_EFFECT_NOTICE_RELEASE:
        take_release_state(machine, effect->state);
        break;
    case TURN_EFFECT_REFRESH_TAGS:
        refresh_tags(machine);
        break;
    case TURN_EFFECT_FORGET:
    case TURN_EFFECT_LOG_OUTDATED:
        break;
    }
}

/* `cause` is the packet that was the input, or NULL. */
static void perform_effects(struct machine *machine, const struct packet *cause)
{
    struct turn_effect effect;
    while (participant_next_effect(&machine->agent.participant, &effect))
        perform(machine, &effect, cause);
}

/* --- drains --- */

static void follow_drain(struct machine *machine, enum drain_event event)
{
    enum drain_entry entry = machine->is_drained ? DRAIN_ENTRY_TEMPORARY : DRAIN_ENTRY_NONE;
    if (machine->service_in_maintenance)
        entry = DRAIN_ENTRY_OF_OPERATOR;
    enum drain_step step = script_drain_step(event, entry, machine->handler_ends_at != 0);
    if (step == DRAIN_END || step == DRAIN_REPLACE)
        machine->service_in_maintenance = machine->is_drained = false;
    if (step == DRAIN_ADOPT || step == DRAIN_REPLACE)
        machine->is_drained = !machine->service_in_maintenance;
    machine->agent.has_adopted_drain = step != DRAIN_END && step != DRAIN_IGNORE;
}

void world_agent_set_maintenance(struct machine *machine, bool enable)
{
    if (enable) {
        machine->service_in_maintenance = true;
        machine->is_drained = false;
    } else {
        follow_drain(machine, DRAIN_END_REQUESTED);
    }
}

/* --- handlers --- */

void world_agent_finish_handler(struct machine *machine, bool has_failed, bool keeps_drain)
{
    note_milestone(machine);
    for (struct held_query *query = machine->agent.queries; query; query = query->next) {
        if (query->stage != STAGE_RUNNING || query->exits_at)
            continue;
        query->has_failed = has_failed;
        query->exits_at = machine->world->now + query->start.pipeline->exit_delay;
        if (machine->is_drained && !keeps_drain)
            follow_drain(machine, DRAIN_END_REQUESTED);
    }
    if (keeps_drain) /* The script has drained the whole machine, which no marker ends. */
        machine->agent.has_adopted_drain = false;
}

/* An application has no exit status. If it has failed, it does not respond. */
static void exit_handler(struct machine *machine, struct held_query *query)
{
    query->stage = STAGE_IDLE;
    query->is_answered = !query->is_for_application || !query->has_failed;
    if (!query->is_for_application)
        participant_scripts_ended(&machine->agent.participant, machine->world->now, query->id,
                                  query->has_failed);
    perform_effects(machine, NULL);
    send_answer(machine, query);
}

/* Only a script that has started goes on after the deadline of its query. */
static void follow_handler(struct machine *machine, struct held_query *query)
{
    uint64_t now = machine->world->now;
    bool is_running = query->stage == STAGE_RUNNING;
    if (is_running && query->exits_at && now >= query->exits_at) {
        exit_handler(machine, query);
    } else if (now >= query->deadline && (!is_running || query->is_for_application)) {
        if (is_running)
            machine_abort_handler(machine);
        query->stage = STAGE_IDLE;
    }
}

static void dispatch(struct machine *machine, struct held_query *query)
{
    struct world *world = machine->world;
    if (query->stage == STAGE_QUEUED) {
        query->stage = STAGE_DUE;
        participant_scripts_due(&machine->agent.participant, world->now, query);
        perform_effects(machine, NULL);
        if (query->stage != STAGE_IDLE && world->on_admission)
            world->on_admission(world, &query->start);
    }
    if (query->stage == STAGE_ADMITTED)
        start_handler(machine, query);
}

/* Scripts run one at a time, in the order of their arrival. */
static void run_handlers(struct machine *machine)
{
    bool is_blocked = machine->world->now < machine->queue_blocked_until;
    if (!machine->agent.has_work)
        return;
    machine->agent.has_work = false;
    for (struct held_query *query = machine->agent.queries; query; query = query->next) {
        follow_handler(machine, query);
        if (!is_blocked || query->stage > STAGE_QUEUED)
            dispatch(machine, query);
        is_blocked |= query->stage != STAGE_IDLE && !query->is_for_application;
        machine->agent.has_work |= query->stage != STAGE_IDLE;
    }
}

bool world_agent_has_queued(const struct machine *machine, const struct pipeline *pipeline)
{
    for (const struct held_query *query = machine->agent.queries; query; query = query->next)
        if (query->start.pipeline == pipeline && query->stage == STAGE_QUEUED)
            return true;
    return false;
}

/* --- inputs --- */

void world_agent_receive(struct machine *machine, const struct packet *packet)
{
    struct effect query = {.kind = EFFECT_QUERY,
                           .query = {.name = packet->name, .payload = packet->payload}};
    struct held_query *held = NULL;
    if (packet->kind == PACKET_START) {
        held = hold_query(machine, packet);
        if (!held)
            return;
        query.query.query = held->id;
        query.query.deadline = held->deadline;
        note_milestone(machine);
    }
    if (held && packet->request.rollout == 0)
        start_handler(machine, held);
    else if (machine->is_serf_agent)
        answer_poll(machine, packet, NULL);
    else
        participant_query(&machine->agent.participant, machine->world->now, &query,
                          packet->request);
    perform_effects(machine, packet);
    run_handlers(machine);
    publish_state(machine);
}

void world_agent_step(struct machine *machine)
{
    struct world_agent *agent = &machine->agent;
    uint64_t now = machine->world->now;
    if (agent->has_adopted_drain)
        follow_drain(machine, DRAIN_POLLED);
    if (agent->saved_at && now >= agent->saved_at) {
        finish_write(machine);
        perform_effects(machine, NULL);
    }
    while (participant_next_deadline(&agent->participant) <= now) {
        participant_advance(&agent->participant, now);
        perform_effects(machine, NULL);
    }
    if (agent->release_state == RELEASE_UNKNOWN)
        take_release_state(machine, participant_release_state(&agent->participant, now,
                                                              span_text(service_names[WEB])));
    run_handlers(machine);
    publish_state(machine);
}

void world_agent_leave(struct machine *machine)
{
    machine->has_left = true;
    for (size_t i = 0; i < SERVICES && machine->agent.saved_at; i++)
        machine->disk[i] = machine->agent.releases[i].installed;
}

struct turn_record *world_agent_record(struct machine *machine)
{
    return &participant_find_turns(&machine->agent.participant, span_text(service_names[WEB]))
                ->record;
}

void world_agent_start(struct machine *machine)
{
    const struct world *world = machine->world;
    const struct participant_config config = {
        .facts = &facts, .context = machine, .saves_stamps = world->saves_stamps};
    struct world_agent *agent = &machine->agent;
    *agent =
        (struct world_agent){.joins_at = world->now + world->join_time,
                             .release_state = world->is_strict ? RELEASE_UNKNOWN : RELEASE_CURRENT};
    machine->agent_starts++;
    for (size_t i = 0; i < SERVICES; i++) {
        snprintf(agent->releases[i].service, sizeof agent->releases[i].service, "%s",
                 service_names[i]);
        agent->releases[i].installed = machine->disk[i];
    }
    if (!participant_init(&agent->participant, &config, world->now))
        abort();
    follow_drain(machine, DRAIN_AGENT_STARTS);
    refresh_tags(machine);
}

static void forget_scripts(void *scripts)
{
    (void)scripts; /* The list of queries owns them. */
}

void world_agent_stop(struct machine *machine)
{
    participant_fini(&machine->agent.participant, forget_scripts);
    while (machine->agent.queries) {
        struct held_query *query = machine->agent.queries;
        machine->agent.queries = query->next;
        free(query);
    }
}
