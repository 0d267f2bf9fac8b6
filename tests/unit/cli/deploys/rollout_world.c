/* The network, the gossip and the bare rollouts of the simulation (see rollout_world.h). */
#include "rollout_world.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

struct world *world_new(uint64_t seed, size_t count)
{
    struct world *world = calloc(1, sizeof *world);
    uint8_t bytes[RANDOM_SEED_SIZE] = {};
    assert(world && count <= MACHINES_MAX);
    memcpy(bytes, &seed, sizeof seed);
    random_init(&world->random, bytes);
    world->now = SECONDS(100);
    world->tick = 50 * NANOSECONDS_PER_MS;
    world->check_interval = SECONDS(10);
    world->threshold = 2;
    world->count = count;
    world->machines = calloc(count, sizeof *world->machines);
    world->packets = malloc(PACKETS_MAX * sizeof *world->packets);
    assert(world->machines && world->packets);
    for (size_t i = 0; i < count; i++) {
        struct machine *machine = &world->machines[i];
        *machine = (struct machine){.world = world, .boots = 1, .listed.presence = PRESENCE_ALIVE};
        snprintf(machine->name, sizeof machine->name, "m%03u", (unsigned)(i % MACHINES_MAX));
        world_agent_start(machine);
    }
    for (struct pipeline *each = world->pipelines; each < world->pipelines + PIPELINES; each++) {
        each->rollout.options = (struct rollout_options){
            .id = random_u64(&world->random) | 1, .timeout = SECONDS(300), .min_healthy = 1};
        each->handler_time = SECONDS(5);
        each->end = count;
    }
    world->pipelines[0].start_at = world->now + SECONDS(3);
    return world;
}

void world_free(struct world **world)
{
    for (size_t i = 0; i < PIPELINES; i++)
        rollout_fini(&(*world)->pipelines[i].rollout);
    for (size_t i = 0; i < (*world)->count; i++)
        world_agent_stop(&(*world)->machines[i]);
    free((*world)->machines);
    free((*world)->packets);
    free(*world);
}

struct machine *world_find_machine(const struct world *world, struct span name)
{
    for (size_t i = 0; i < world->count; i++)
        if (span_equal_text(name, world->machines[i].name))
            return &world->machines[i];
    return NULL;
}

/* --- the member list --- */

static enum presence presence_of(const struct world *world, const struct machine *machine)
{
    if (machine->has_left)
        return PRESENCE_LEFT;
    if (machine_has_joined(machine))
        return PRESENCE_ALIVE;
    if (machine->down_since && world->now >= machine->down_since + DETECTION_NS &&
        machine->listed.presence == PRESENCE_ALIVE)
        return PRESENCE_DOWN;
    return machine->listed.presence;
}

/* On a lossy network, gossip is late, and so can skip a state. */
static void gossip(struct world *world, struct machine *machine)
{
    enum presence presence = presence_of(world, machine);
    if (presence == machine->listed.presence &&
        (!machine->unlisted_since || !machine_has_joined(machine)))
        return;
    if (!machine->unlisted_since)
        machine->unlisted_since = world->now;
    if (world->loss_percent > 0 && world->now < machine->unlisted_since + GOSSIP_LAG_MAX_NS &&
        world_draw(world, 6) != 0)
        return;
    machine->unlisted_since = 0;
    machine->listed.presence = presence;
    if (machine_has_joined(machine)) {
        machine->listed.state = machine->agent.tagged_state;
        machine->listed_tags = machine->agent.tags;
    }
    for (size_t i = 0; i < world->count; i++)
        participant_members_changed(&world->machines[i].agent.participant, world->now);
}

bool world_next_member(const struct world *world, const struct machine *observer,
                       uint32_t *position, struct member_view *member)
{
    static const enum member_status statuses[] = {[PRESENCE_LEFT] = STATUS_LEFT,
                                                  [PRESENCE_DOWN] = STATUS_FAILED,
                                                  [PRESENCE_ALIVE] = STATUS_ALIVE};
    bool is_alone = observer && !machine_has_joined(observer);
    while (*position < world->count) {
        const struct machine *machine = &world->machines[(*position)++];
        bool is_self = observer && machine == observer;
        if (!is_self && (is_alone || machine->listed.presence == PRESENCE_GONE))
            continue;
        const struct world_tags *tags = is_self ? &machine->agent.tags : &machine->listed_tags;
        *member = (struct member_view){.name = span_text(machine->name),
                                       .meta = span_make(tags->meta, tags->size),
                                       .status = is_self ? STATUS_ALIVE
                                                         : statuses[machine->listed.presence]};
        return true;
    }
    return false;
}

/* --- the network --- */

static bool is_unlucky(struct world *world)
{
    return world->loss_percent > 0 && world_draw(world, 100) < world->loss_percent;
}

void world_send(struct world *world, const struct packet *packet)
{
    for (int copies = is_unlucky(world) ? 0 : 1 + is_unlucky(world); copies > 0; copies--) {
        assert(world->packet_count < PACKETS_MAX);
        struct packet *copy = &world->packets[world->packet_count++];
        *copy = *packet;
        copy->arrives_at = world->now + (is_unlucky(world) ? world_draw(world, LATENCY_MAX_NS) : 0);
    }
}

struct turn_report packet_report(const struct packet *packet)
{
    struct turn_report report = packet->report;
    installed_release_to_report(&packet->release, &report);
    return report;
}

static void deliver(struct world *world, const struct packet *packet)
{
    struct machine *machine = packet->machine;
    struct pipeline *pipeline = packet->pipeline;
    struct rollout *rollout = &pipeline->rollout;
    if (packet->kind == PACKET_START || packet->kind == PACKET_POLL) {
        if (machine_has_joined(machine))
            world_agent_receive(machine, packet);
    } else if (pipeline->receive) {
        pipeline->receive(pipeline, packet);
    } else if (packet->kind == PACKET_REPORT) {
        const struct turn_report report = packet_report(packet);
        rollout_reported(rollout, span_text(machine->name), packet->query, &report);
    } else {
        struct rollout_instance *instance = rollout_awaited(rollout, span_text(machine->name));
        pipeline->visits[machine - world->machines].has_sent_failure = packet->has_failed;
        if (instance)
            rollout_answered(rollout, instance, packet->has_failed);
    }
}

/* --- bare rollouts --- */

size_t pipeline_count_running(const struct pipeline *pipeline)
{
    size_t count = 0;
    for (size_t i = pipeline->first; i < pipeline->end; i++)
        count += pipeline->visits[i].began_at && !pipeline->visits[i].finished_at;
    return count;
}

static void note_start(struct world *world, struct pipeline *pipeline, size_t index)
{
    struct visit *visit = &pipeline->visits[index];
    if (visit->began_at)
        return;
    pipeline->batches += pipeline_count_running(pipeline) == 0;
    visit->batch = pipeline->batches;
    if (world->before_turn)
        world->before_turn(world, pipeline, index);
    visit->began_at = world->now;
}

static void send_query(struct world *world, struct pipeline *pipeline, size_t index,
                       const struct rollout_query *query)
{
    bool is_deploy = pipeline->rollout.options.is_deploy;
    struct packet packet = {.kind = PACKET_POLL,
                            .pipeline = pipeline,
                            .machine = &world->machines[index],
                            .query = world->now,
                            .request = query->request,
                            .name = span_text(SERF_PING_QUERY)};
    packet.request.service = span_text("web");
    if (query->starts_turn) {
        note_start(world, pipeline, index);
        packet.kind = PACKET_START;
        packet.request.deploy = is_deploy;
        packet.name = span_text(is_deploy ? DEPLOY_QUERY_PREFIX "web" : "restart");
        packet.payload = span_text("latest");
        packet.timeout = query->timeout;
    }
    world_send(world, &packet);
}

static void step_pipeline(struct world *world, struct pipeline *pipeline)
{
    struct rollout *rollout = &pipeline->rollout;
    struct rollout_query query;
    for (size_t i = 0; i < world->count && !world->machines[i].is_absent; i++) {
        struct instance_view view = world->machines[i].listed;
        view.selected = i >= pipeline->first && i < pipeline->end;
        if (i < rollout->count)
            rollout->instances[i]->view = view;
        else if (!rollout_list(rollout, span_text(world->machines[i].name), view))
            abort();
    }
    bool has_query = rollout_advance(rollout, world->now, &query);
    world->queries += has_query;
    for (size_t i = 0; i < rollout->count; i++)
        if (rollout->instances[i]->phase >= TURN_VERIFYING && !pipeline->visits[i].finished_at)
            pipeline->visits[i].finished_at = world->now;
    for (size_t i = 0, sent = 0; has_query && sent < query.target_count; i++) {
        if (query.targets[sent] != rollout->instances[i])
            continue;
        send_query(world, pipeline, i, &query);
        sent++;
    }
    if (rollout_has_ended(rollout))
        pipeline->ended_at = world->now;
}

void world_step(struct world *world)
{
    world->now += world->tick;
    for (size_t i = 0; i < world->count; i++) {
        machine_step(&world->machines[i]);
        gossip(world, &world->machines[i]);
    }
    for (size_t i = 0; i < world->packet_count;) {
        if (world->packets[i].arrives_at > world->now) {
            i++;
            continue;
        }
        const struct packet packet = world->packets[i];
        world->packets[i] = world->packets[--world->packet_count];
        deliver(world, &packet);
    }
    for (struct pipeline *each = world->pipelines; each < world->pipelines + PIPELINES; each++)
        if (each->start_at && world->now >= each->start_at && !each->ended_at && !each->is_stalled)
            step_pipeline(world, each);
}
