/* The agent's member: its settings, its events, and which setting is wrong if it can't start. */
#include "agent_state.h"

#include "expression.h"

#include <stdio.h>

static void warn(void *context, const char *text)
{
    struct agent *agent = context;
    agent_log_printf(agent->log, LOG_LEVEL_WARN, "agent: discovery: %s", text);
}

/* For the node: asks the provider that a join address names. */
static bool discover(void *context, struct span settings, uint16_t port, resolver_done *done,
                     void *done_context)
{
    struct agent *agent = context;
    if (!agent->discovery)
        agent->discovery = kube_discovery_new(agent->loop, NULL, warn, agent);
    if (!agent->discovery)
        return false;
    return kube_discover(agent->discovery, settings, port, node_has_others(agent->node), done,
                         done_context);
}

static void node_logged(void *context, enum log_level level, struct span text)
{
    struct agent *agent = context;
    agent_log_write(agent->log, level, text);
}

/* `ltime` is NULL for a change of members, which has no name either. */
static void log_event(struct agent *agent, const char *kind, struct span name,
                      const uint64_t *ltime)
{
    struct buffer *text = &agent->event_text;
    char number[24] = "";
    buffer_reset(text);
    buffer_append_text(text, "agent: Received event: ");
    buffer_append_text(text, kind);
    if (ltime) {
        buffer_append_text(text, ": ");
        buffer_append_span(text, name);
    }
    if (ltime && agent_log_has_fields(agent->log))
        snprintf(number, sizeof(number), "%llu", (unsigned long long)*ltime);
    const struct log_field fields[] = {
        {"event", span_text(kind)}, {"name", name}, {"ltime", span_text(number)}};
    agent_log_write_fields(agent->log, LOG_LEVEL_INFO, buffer_span(text), fields, ltime ? 3 : 1);
}

/* An agent that joins learns which members have failed, but gets no event for them. */
static void learn_failures(struct agent *agent, uint32_t now)
{
    struct member_view member;
    for (uint32_t position = 0; serf_next_member(node_serf(agent->node), &position, &member);)
        if (member.status == STATUS_FAILED)
            member_history_event(&agent->metrics.members, MEMBER_EVENT_FAILED, &member, 1,
                                 now - (uint32_t)(member.age / 1000000000));
}

static void take_members(struct agent *agent, enum member_event_type type,
                         const struct member_view *members, size_t count)
{
    uint32_t now = agent_metrics_time(&agent->metrics);
    log_event(agent, member_event_name(type), SPAN_EMPTY, NULL);
    if (agent->metrics.members.count <= 1) /* this one, which has just joined the others */
        learn_failures(agent, now);
    member_history_event(&agent->metrics.members, type, members, count, now);
    agent_http_met(agent, members, count);
    agent_reach_members(agent, type, members, count);
    agent_service_members_changed(agent);
}

static void on_event(void *context, const struct effect *event)
{
    struct agent *agent = context;
    switch (event->kind) {
    case EFFECT_MEMBER_EVENT:
        take_members(agent, event->members.type, event->members.members, event->members.count);
        break;
    case EFFECT_USER_EVENT:
        log_event(agent, "user-event", event->user.name, &event->user.ltime);
        break;
    case EFFECT_QUERY:
        if (span_equal_text(event->query.name, SERF_STATUS_QUERY)) {
            agent_answer_status(agent, event->query.query);
            return;
        }
        log_event(agent, "query", event->query.name, &event->query.ltime);
        break;
    default: /* an answer to a query of an RPC client */
        rpc_server_send(agent->rpc, event);
        return;
    }
    agent_remember(agent, event);
    agent_events_send(agent, event);
    rpc_server_send(agent->rpc, event);
    event_handlers_enqueue(agent->handlers, event);
}

static void fill_node_config(struct agent *agent, struct node_config *node, struct span meta,
                             const char *bind_address)
{
    static void (*const profiles[])(struct swim_config *) = {
        swim_config_lan, swim_config_wan, swim_config_local}; /* in the order of their names */
    const struct agent_config *config = &agent->config;
    serf_config_init(&node->serf, profiles[agent_config_word(config, "profile")]);
    struct swim_config *swim = &node->serf.swim;
    swim->name = span_text(config->node_name);
    swim->meta = meta;
    swim->advertise = agent->addresses.advertise;
    swim->keyring = agent->keyring;
    swim->verify_incoming = config->encrypt_verify_incoming;
    swim->verify_outgoing = config->encrypt_verify_outgoing;
    swim->label = span_text(text_or_empty(config->label));
    swim->label_mode = agent_config_label_mode(config);
    swim->compress = config->enable_compression;
    if (config->suspicion_time > 0)
        swim->suspicion_time = (uint64_t)config->suspicion_time;
    swim->log_level = LOG_LEVEL_TRACE; /* a monitor may ask for any level */
    node->serf.protocol_version = (uint8_t)config->protocol;
    node->serf.validate_node_names = config->validate_node_names;
    node->serf.broadcast_timeout = (uint64_t)config->broadcast_timeout;
    node->serf.leave_timeout = (uint64_t)config->leave_timeout;
    node->serf.reconnect_interval = (uint64_t)config->reconnect_interval;
    node->serf.reconnect_timeout = (uint64_t)config->reconnect_timeout;
    node->serf.tombstone_timeout = (uint64_t)config->tombstone_timeout;
    node->serf.reconnect_timeout_tag = span_text(text_or_empty(config->reconnect_timeout_tag));
    node->serf.user_event_size_limit = (uint32_t)config->user_event_size_limit;
    node->serf.query_size_limit = (uint32_t)config->query_size_limit;
    node->serf.query_response_size_limit = (uint32_t)config->query_response_size_limit;
    node->serf.event_bandwidth = (uint64_t)config->event_bandwidth;
    node->serf.queue_depth_warning = (uint32_t)config->queue_depth_warning;
    node->serf.max_queue_depth = (uint32_t)config->max_queue_depth;
    node->serf.min_queue_depth = (uint32_t)config->min_queue_depth;
    node->serf.coordinates = !config->disable_coordinates;
    node->serf.resolve_name_conflicts = !config->disable_name_resolution;
    node->serf.reports_status = true;
    node->serf.expression_matches = expression_matches;
    node->bind_address = bind_address;
    node->bind_port = agent->addresses.bind.port;
    node->snapshot_path = config->snapshot_path;
    node->rejoin_after_leave = config->rejoin_after_leave;
    node->check_only = config->check_only;
    node->callbacks = (struct node_callbacks){
        .context = agent,
        .log = node_logged,
        .event = on_event,
        .keyring_changed = agent_keyring_changed,
        .discover = discover,
        .stopped = agent_node_stopped,
    };
}

/* Checks what can be checked before there is a node. `meta` becomes its metadata. */
static bool prepare_node(struct agent *agent, struct buffer *meta, struct buffer *error)
{
    if (!agent_config_check_limits(&agent->config, error) ||
        !agent_keyring_take_encrypt_key(agent, error))
        return false;
    if (agent_tags_encode(agent, &agent->tags, meta))
        return true;
    return buffer_refuse(error, "Encoded length of tags exceeds limit of 512 bytes");
}

static bool create_node(struct agent *agent, struct buffer *error)
{
    struct node_config config = {0};
    char address[ADDRESS_TEXT_SIZE] = "";
    BUFFER(meta, META_SIZE_MAX);
    if (agent->addresses.bind.address_size > 0)
        endpoint_address_text(&agent->addresses.bind, address);
    if (prepare_node(agent, &meta, error)) {
        fill_node_config(agent, &config, buffer_span(&meta), address);
        agent->node = node_new(agent->loop, &config, error);
    }
    return agent->node != NULL;
}

/* Adds the place of the setting that the error is about: the node knows no configuration. */
static bool blame_setting(struct agent *agent, struct buffer *error)
{
    static const struct {
        const char *words, *key, *remedy;
    } settings[] = {
        {"Node name", "node_name", ""},
        {"Failed to setup snapshot", "snapshot_path", ""},
        {"Encoded length of tags", "tags", "; shorten or remove some"},
        {"key size", "encrypt_key", ""},
        {"no private IP address", "bind",
         "; name an address of this machine with -advertise or -bind"},
        {"could not set up network transport", "bind", ""},
    };
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++)
        if (strstr(buffer_text(error), settings[i].words)) {
            buffer_append_text(error, settings[i].remedy);
            return agent_config_blame(error, &agent->config, settings[i].key);
        }
    return false;
}

bool agent_start_node(struct agent *agent, struct buffer *error)
{
    agent_log_printf(agent->log, LOG_LEVEL_INFO, "agent: Serf agent starting");
    return create_node(agent, error) || blame_setting(agent, error);
}
