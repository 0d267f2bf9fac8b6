/* The lifecycle of an embedded member, and the functions that read its state.
 *
 * Each member has a private event loop, whose epoll descriptor the program polls. A dispatch runs
 * one non-blocking iteration of that loop, and all callbacks are made from it. */
#include "lib_member.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "coordinate.h"
#include "expression.h"
#include "lib_config.h"
#include "lib_error.h"

enum { HOST_NAME_SIZE = 256 };

/* --- creation --- */

/* Like expression_matches, but without its cache of compiled patterns, which is not thread-safe. */
static bool matches(struct span pattern, struct span text, struct buffer *error)
{
    struct expression *expression = expression_new(pattern, EXPRESSION_ANYWHERE, error);
    if (!expression)
        return false;
    enum expression_result result = expression_match(expression, text);
    expression_free(expression);
    if (result == EXPRESSION_TOO_COSTLY)
        buffer_append_text(error, "it takes too many steps to match");
    return result == EXPRESSION_YES;
}

static void choose_profile(struct serf_config *serf, enum cserf_profile profile)
{
    serf_config_init(serf, profile == CSERF_PROFILE_LOCAL ? swim_config_local
                           : profile == CSERF_PROFILE_WAN ? swim_config_wan
                                                          : swim_config_lan);
}

static bool encode_tags(const struct cserf_config *config, struct buffer *meta)
{
    struct tag tags[CONFIG_TAGS_MAX];
    const struct text_map *from = &config->tags;
    for (size_t i = 0; i < from->count; i++)
        tags[i] = (struct tag){span_text(from->pairs[i].key), span_text(from->pairs[i].value)};
    return serf_encode_tags(meta, SERF_VERSION_MAX, tags, from->count);
}

static void fill(struct node_config *node, struct cserf_member *member,
                 const struct cserf_config *config)
{
    choose_profile(&node->serf, config->profile);
    node_timing_apply(&node->serf, config->timing);
    node->serf.swim.keyring = member->keyring;
    node->serf.swim.label = span_text(member->label);
    node->serf.swim.log_level = config->on_log ? (enum log_level)config->log_level : LOG_LEVEL_NONE;
    node->serf.coalesce_period = config->coalesce_period_ms * NANOSECONDS_PER_MS;
    node->serf.quiescent_period = config->coalesce_quiet_ms * NANOSECONDS_PER_MS;
    node->serf.user_coalesce_period = node->serf.coalesce_period;
    node->serf.user_quiescent_period = node->serf.quiescent_period;
    node->serf.expression_matches = matches;
    node->bind_port = config->bind.port;
    node->snapshot_path = config->snapshot_path;
    node->rejoin_after_leave = config->rejoin_after_leave;
    node->callbacks = member_callbacks(member);
}

/* Returns true if the settings are invalid, to tell that apart from a failure of the system. */
static bool is_invalid(const struct serf_config *config)
{
    struct serf_config advertised = *config;
    /* A placeholder; the node finds the real one. */
    endpoint_from_text(&advertised.swim.advertise, "127.0.0.1", 1);
    return !serf_config_is_valid(&advertised, IGNORED_ERROR);
}

static enum cserf_code start_node(struct cserf_member *member, const struct cserf_config *config,
                                  struct buffer *reason)
{
    enum cserf_code code = CSERF_INVALID;
    struct node_config node = {};
    char host[HOST_NAME_SIZE] = "", bind[ADDRESS_TEXT_SIZE] = "";
    BUFFER(meta, META_SIZE_MAX);
    if (!config->name)
        gethostname(host, sizeof host - 1);
    fill(&node, member, config);
    struct endpoint bound;
    if (!lib_config_addresses(config, &bound, &node.serf.swim.advertise, reason))
        return CSERF_SYSTEM;
    if (bound.address_size > 0)
        endpoint_address_text(&bound, bind);
    node.bind_address = bind;
    node.serf.driver_flags = VSN_FLAG_EMBEDDED;
    node.serf.swim.name = span_text(config->name ? config->name : host);
    errno = 0;
    if (encode_tags(config, &meta)) {
        node.serf.swim.meta = buffer_span(&meta);
        member->node = node_new(member->loop, &node, reason);
        if (!is_invalid(&node.serf))
            code = CSERF_SYSTEM;
    } else if (errno == ENOMEM) {
        code = CSERF_NO_MEMORY;
    } else {
        buffer_append_text(reason, "Encoded length of tags exceeds limit of 512 bytes");
    }
    return member->node ? CSERF_OK : code;
}

static void take_callbacks(struct cserf_member *member, const struct cserf_config *config)
{
    member->on_event = config->on_event;
    member->event_context = config->event_context;
    member->on_gap = config->on_gap;
    member->gap_context = config->gap_context;
    member->on_dropped = config->on_dropped;
    member->dropped_context = config->dropped_context;
    member->on_reachability = config->on_reachability;
    member->reachability_context = config->reachability_context;
    member->on_log = config->log_level < CSERF_LOG_NONE ? config->on_log : NULL;
    member->log_context = config->log_context;
    member->log_level = (enum log_level)config->log_level;
    member->on_keys = config->on_keys;
    member->keys_context = config->keys_context;
}

static struct cserf_member *member_alloc(const struct cserf_config *config)
{
    struct cserf_member *member = calloc(1, sizeof *member);
    if (!member)
        return NULL;
    member->process = getpid();
    bool has_cache = node_cache_init(&member->lookups);
    node_view_init(&member->event_node);
    buffer_init(&member->text, LIB_ERROR_SIZE_MAX);
    buffer_init(&member->lines, LIB_ERROR_SIZE_MAX);
    take_callbacks(member, config);
    member->retry_watch = config->retry_watch;
    member->loop = loop_new();
    member->descriptor = member->loop ? loop_descriptor(member->loop) : -1;
    if (config->keyring)
        member->keyring = keyring_copy(config->keyring);
    if (config->label)
        member->label = strdup(config->label);
    if (has_cache && member->loop && (member->keyring || !config->keyring) &&
        (member->label || !config->label))
        return member;
    cserf_member_free(member);
    return NULL;
}

struct cserf_member *cserf_member_new(const struct cserf_config *config, struct cserf_error *error)
{
    if (config && lib_fail(error, config->error.code, config->error.text) != CSERF_OK)
        return NULL;
    struct cserf_member *member = config ? member_alloc(config) : NULL;
    if (!member) {
        lib_fail(error, CSERF_NO_MEMORY, "out of memory or file descriptors");
        return NULL;
    }
    BUFFER(reason, LIB_ERROR_SIZE_MAX);
    enum cserf_code code = start_node(member, config, &reason);
    if (code != CSERF_OK) {
        if (reason.size > 0)
            lib_fail_span(error, code, buffer_span(&reason));
        else
            lib_no_memory(error);
        cserf_member_free(member);
        member = NULL;
    } else {
        struct endpoint bound = node_bound(member->node),
                        advertised = node_advertised(member->node);
        endpoint_text(&bound, member->bound);
        endpoint_text(&advertised, member->advertised);
        loop_arm(member->loop);
    }
    return member;
}

/* --- dispatch and destruction --- */

/* A program that daemonizes carries on in the child, so a dispatch transfers the ownership. */
void member_disown_if_inherited(struct cserf_member *member)
{
    if (member->loop && member->process != getpid())
        loop_disown(member->loop);
}

enum cserf_code member_check_owned(const struct cserf_member *member, struct cserf_error *error)
{
    if (loop_is_disowned(member->loop))
        return lib_fail(error, CSERF_CLOSED, "the member belongs to the parent process");
    return CSERF_OK;
}

static void destroy(struct cserf_member *member)
{
    node_free(member->node);
    member_drop_commands(member);
    if (member->loop)
        loop_free(member->loop);
    keyring_free(member->keyring);
    free(member->label);
    number_map_free_values(&member->unreachable_peers);
    node_cache_fini(&member->lookups);
    node_view_fini(&member->event_node);
    buffer_fini(&member->text);
    buffer_fini(&member->lines);
    free(member);
}

void cserf_member_free(struct cserf_member *member)
{
    if (!member)
        return;
    member_disown_if_inherited(member);
    member->freed = true;
    member->on_event = NULL;
    member->on_gap = NULL;
    member->on_log = NULL;
    while (member->queries)
        pending_query_free(member->queries);
    if (member->dispatching)
        node_halt(member->node);
    else
        destroy(member);
}

int cserf_member_descriptor(const struct cserf_member *member)
{
    return member->descriptor;
}

enum cserf_code cserf_member_dispatch(struct cserf_member *member, struct cserf_error *error)
{
    if (member->dispatching)
        return lib_fail(error, CSERF_BUSY, "a member can't be dispatched inside its own callback");
    if (member_check_owned(member, error) != CSERF_OK)
        return CSERF_CLOSED;
    member->process = getpid();
    if (member->node)
        node_cache_trim(&member->lookups, node_serf(member->node));
    member->dispatching = true;
    member_flush_log(member);
    loop_turn(member->loop, false);
    member_report_drop(member);
    member_report_reachability(member);
    member->dispatching = false;
    if (member->freed) {
        destroy(member);
        return lib_fail(error, CSERF_CLOSED, "the member was freed by a callback");
    }
    loop_arm(member->loop);
    return member->node ? lib_ok(error) : lib_fail(error, CSERF_CLOSED, "the member has stopped");
}

const char *cserf_member_bound(const struct cserf_member *member)
{
    return member->bound;
}

const char *cserf_member_advertised(const struct cserf_member *member)
{
    return member->advertised;
}

/* --- reading the state --- */

const struct cserf_node *cserf_member_next(struct cserf_member *member, uint32_t *position)
{
    struct member_view view;
    if (!member->node || !serf_next_member(node_serf(member->node), position, &view))
        return NULL;
    return node_cache_get(&member->lookups, &view);
}

const struct cserf_node *cserf_member_find(struct cserf_member *member, const char *name)
{
    struct member_view view;
    if (!member->node || !serf_find_member(node_serf(member->node), span_text(name), &view))
        return NULL;
    return node_cache_get(&member->lookups, &view);
}

const struct cserf_node *cserf_member_self(struct cserf_member *member)
{
    struct member_view view;
    if (!member->node)
        return NULL;
    serf_local_member(node_serf(member->node), &view);
    return node_cache_get(&member->lookups, &view);
}

static bool find_coordinate(const struct cserf_member *member, const char *name,
                            struct coordinate *coordinate)
{
    const struct serf *serf = node_serf(member->node);
    struct member_view self;
    serf_local_member(serf, &self);
    return serf_coordinate(serf, name ? span_text(name) : self.name, coordinate);
}

enum cserf_code cserf_member_rtt(const struct cserf_member *member, const char *from,
                                 const char *to, double *rtt_ms, struct cserf_error *error)
{
    struct coordinate a, b;
    if (!member->node)
        return lib_fail(error, CSERF_CLOSED, "the member has stopped");
    if (!find_coordinate(member, from, &a) || !find_coordinate(member, to, &b))
        return lib_fail(error, CSERF_REFUSED,
                        "one of the two nodes is not a member, or has not answered a probe yet");
    *rtt_ms = (double)coordinate_distance(&a, &b) / NANOSECONDS_PER_MS;
    return lib_ok(error);
}

enum cserf_status cserf_member_status(const struct cserf_member *member)
{
    static const enum cserf_status statuses[] = {
        [SERF_ALIVE] = CSERF_ALIVE, [SERF_LEAVING] = CSERF_LEAVING, [SERF_LEFT] = CSERF_LEFT};
    return member->node ? statuses[serf_state(node_serf(member->node))] : CSERF_NONE;
}

enum cserf_list_state cserf_member_list_state(const struct cserf_member *member)
{
    static const enum cserf_list_state states[] = {
        [MEMBER_LIST_USABLE] = CSERF_LIST_USABLE,
        [MEMBER_LIST_NOT_JOINED] = CSERF_LIST_NOT_JOINED,
        [MEMBER_LIST_ISOLATED] = CSERF_LIST_ISOLATED,
    };
    return member->node ? states[serf_member_list_state(node_serf(member->node))]
                        : CSERF_LIST_NOT_JOINED;
}

void cserf_member_stats(const struct cserf_member *member, struct cserf_stats *stats)
{
    struct serf_stats from = {};
    size_t size = stats->size < sizeof *stats ? stats->size : sizeof *stats;
    if (member->node)
        serf_stats(node_serf(member->node), &from);
    const struct cserf_stats to = {
        .size = stats->size,
        .members = from.members,
        .failed = from.failed,
        .left = from.left,
        .health_score = from.health_score,
        .intent_queue = from.intent_queue,
        .event_queue = from.event_queue,
        .query_queue = from.query_queue,
        .member_time = from.member_time,
        .event_time = from.event_time,
        .query_time = from.query_time,
        .encrypted = from.encrypted,
    };
    memcpy(stats, &to, size);
}
