/* A member without a cluster and an RPC server without clients, for the tests of the daemon. What
 * they are told appears in the log. The address "nobody" can't be joined, a node named "stuck"
 * never finishes its leave, one named "loser" is told to stop when it retries joining,
 * and of one named "keyed" the keyring changes. */
#include "api_server.h"
#include "node.h"
#include "serf_message.h"
#include "serf_metrics.h"
#include "rpc_client.h"
#include "snapshot_file.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

struct node {
    struct node_config config;
    struct loop *loop;
    struct loop_task task;
    node_done *done;
    void *context;
    bool ok;
    uint32_t count;
    char error[128];
    char name[64];
    bool left;
};

static void say(struct node *node, const char *text)
{
    node->config.callbacks.log(node->config.callbacks.context, LOG_LEVEL_INFO, span_text(text));
}

/* What of the configuration concerns events and queries. */
static void say_limits(struct node *node)
{
    const struct serf_config *serf = &node->config.serf;
    char text[192];
    snprintf(text, sizeof(text),
             "fake: events %u, queries %u, answers %u, coordinates %d, vote %d, "
             "expressions %d, queues %u %u",
             serf->user_event_size_limit, serf->query_size_limit, serf->query_response_size_limit,
             serf->coordinates, serf->resolve_name_conflicts, serf->expression_matches != NULL,
             serf->queue_depth_warning, serf->max_queue_depth);
    say(node, text);
}

/* And what keeps strangers out. */
static void say_protection(struct node *node)
{
    const struct serf_config *serf = &node->config.serf;
    char text[128];
    snprintf(text, sizeof(text), "fake: label '%.*s' mode %d, verify %d %d, leave within %llu s",
             SPAN_PRINT(serf->swim.label), (int)serf->swim.label_mode, serf->swim.verify_incoming,
             serf->swim.verify_outgoing, (unsigned long long)(serf->leave_timeout / 1000000000));
    say(node, text);
}

void node_advertise(struct node *node, const struct endpoint *address)
{
    (void)address;
    say(node, "fake: new address");
}

bool node_rebind(struct node *node, const struct endpoint *address, struct buffer *error)
{
    (void)error;
    node_advertise(node, address);
    return true;
}

bool node_runs_in_pod(void)
{
    return false;
}

uint64_t node_probe_interval(const struct node *node)
{
    return node->config.serf.swim.probe_interval;
}

bool snapshot_file_check(const char *path, struct buffer *error)
{
    (void)path, (void)error;
    return true;
}

static void change_keyring(void *context)
{
    struct node *node = context;
    node->config.callbacks.keyring_changed(node->config.callbacks.context, 7);
}

struct node *node_new(struct loop *loop, const struct node_config *config, struct buffer *error)
{
    struct node *node = calloc(1, sizeof(*node));
    char text[64];
    if (strcmp(config->bind_address, "192.0.2.1") == 0) {
        free(node);
        buffer_append_text(error, "cannot assign requested address");
        return NULL;
    }
    node->config = *config;
    node->loop = loop;
    snprintf(node->name, sizeof(node->name), "%.*s", SPAN_PRINT(config->serf.swim.name));
    snprintf(text, sizeof(text), "fake: meta of %zu bytes", config->serf.swim.meta.size);
    say(node, text);
    say_limits(node);
    say_protection(node);
    if (strcmp(node->name, "keyed") == 0) {
        loop_task_init(&node->task, node->loop, change_keyring, node);
        loop_defer(&node->task);
    }
    return node;
}

void node_free(struct node *node)
{
    if (node->task.loop)
        loop_task_cancel(&node->task);
    free(node);
}

const struct serf *node_serf(const struct node *node)
{
    return (const struct serf *)node;
}

struct endpoint node_bound(const struct node *node)
{
    (void)node;
    struct endpoint bound;
    endpoint_from_text(&bound, "127.0.0.1", 4321);
    return bound;
}

struct endpoint node_advertised(const struct node *node)
{
    return node->config.serf.swim.advertise.address_size > 0 ? node->config.serf.swim.advertise
                                                             : node_bound(node);
}

static void finish(void *context)
{
    struct node *node = context;
    node->done(node->context, node->ok, node->count, span_text(node->error));
}

static void answer(struct node *node, bool ok, uint32_t count, const char *error, node_done *done,
                   void *context)
{
    node->ok = ok;
    node->count = count;
    snprintf(node->error, sizeof(node->error), "%s", error);
    node->done = done;
    node->context = context;
    loop_task_init(&node->task, node->loop, finish, node);
    loop_defer(&node->task);
}

void node_join(struct node *node, const struct span *addresses, size_t count, bool replay,
               node_done *done, void *context)
{
    bool nobody = span_equal_text(addresses[0], "nobody");
    (void)replay;
    answer(node, !nobody, nobody ? 0 : (uint32_t)count,
           nobody ? "1 error occurred:\n\t* Failed to resolve nobody: lookup nobody: no such host\n"
                  : "",
           done, context);
}

void node_leave(struct node *node, node_done *done, void *context)
{
    if (strcmp(node->name, "stuck") == 0)
        return;
    node->left = true;
    answer(node, true, 0, "", done, context);
}

bool node_keep_departure(struct node *node, enum member_event_type type, struct span name)
{
    (void)node;
    (void)type;
    (void)name;
    return false;
}

void node_release_events(struct node *node, node_done *done, void *context)
{
    answer(node, true, 0, "", done, context);
}

void node_force_leave(struct node *node, struct span name, bool prune, node_done *done,
                      void *context)
{
    (void)name;
    (void)prune;
    answer(node, true, 0, "", done, context);
}

void node_lease(struct node *node, const struct lease_request *request, node_done *done,
                void *context)
{
    (void)request;
    answer(node, true, LEASE_GRANTED, "", done, context);
}

void node_set_meta(struct node *node, struct span meta, node_done *done, void *context)
{
    char text[256] = "fake: tags";
    struct tag_reader reader;
    tag_reader_open(&reader, meta);
    for (struct span key, value; tag_reader_next(&reader, &key, &value);) {
        size_t used = strlen(text);
        snprintf(text + used, sizeof(text) - used, " %.*s=%.*s", SPAN_PRINT(key),
                 SPAN_PRINT(value));
    }
    say(node, text);
    answer(node, true, 0, "", done, context);
}

static void stop_node(void *context)
{
    struct node *node = context;
    say(node, "fake: stopping");
    node->config.callbacks.stopped(node->config.callbacks.context, STOP_NAME_CONFLICT);
}

struct serf *node_core(struct node *node)
{
    return (struct serf *)node;
}

void serf_retry_join(struct serf *serf, uint64_t now, const struct span *addresses, size_t count,
                     const struct retry_join *options)
{
    struct node *node = (struct node *)serf;
    char text[128];
    (void)now;
    snprintf(text, sizeof(text), "fake: retry join %.*s of %zu, %llu s, %u attempts, %d%s",
             count > 0 ? (int)addresses[0].size : 0,
             count > 0 ? (const char *)addresses[0].data : "", count,
             (unsigned long long)(options->interval / NANOSECONDS_PER_S), options->max_attempts,
             options->replay, options->watch ? ", for life" : "");
    say(node, text);
    if (strcmp(node->name, "loser") == 0) {
        loop_task_init(&node->task, node->loop, stop_node, node);
        loop_defer(&node->task);
    }
}

void node_discard_records(struct node *node)
{
    (void)node;
}

void node_save_progress(struct node *node, bool syncs)
{
    (void)syncs;
    (void)node;
}

void serf_event_result(struct serf *serf, struct event_id event, enum event_result result,
                       uint8_t status)
{
    (void)serf, (void)event, (void)result, (void)status;
}

void serf_event_finished(struct serf *serf, struct event_id event)
{
    (void)serf, (void)event;
}

void serf_event_handler_finished(struct serf *serf, struct event_id event, uint32_t handler)
{
    (void)serf, (void)event, (void)handler;
}

bool serf_event_handler_has_run(const struct serf *serf, struct event_id event, uint32_t handler)
{
    (void)serf, (void)event, (void)handler;
    return false;
}

void serf_report_status(struct serf *serf, uint64_t now, uint32_t query, uint8_t status,
                        struct span output)
{
    (void)serf, (void)now, (void)query, (void)status, (void)output;
}

bool serf_respond(struct serf *serf, uint64_t now, uint32_t query, struct span payload,
                  struct buffer *error)
{
    (void)serf, (void)now, (void)query, (void)payload, (void)error;
    return true;
}

bool serf_is_unanswered(const struct serf *serf, uint32_t query)
{
    (void)serf, (void)query;
    return false;
}

void serf_repeat_answer(struct serf *serf, uint64_t now, uint32_t query)
{
    (void)serf, (void)now, (void)query;
}

void serf_sample_clock(struct serf *serf, uint64_t now, const struct endpoint *member)
{
    (void)serf, (void)now, (void)member;
}

/* --- what the daemon asks of the core --- */

enum serf_state serf_state(const struct serf *serf)
{
    return ((const struct node *)serf)->left ? SERF_LEFT : SERF_ALIVE;
}

void serf_stats(const struct serf *serf, struct serf_stats *stats)
{
    (void)serf;
    memset(stats, 0, sizeof(*stats));
}

/* --- RPC --- */

struct rpc_server {
    struct rpc_server_config config;
};

struct rpc_server *rpc_server_new(const struct rpc_server_config *config, struct buffer *error)
{
    if (strcmp(config->address, "busy:1") == 0) {
        buffer_append_text(error, "listen tcp 127.0.0.1:1: bind: address already in use");
        error->code = ERROR_ADDRESS_IN_USE;
        return NULL;
    }
    struct rpc_address address;
    size_t start = error->size;
    if (!rpc_address_parse(&address, config->address, error)) {
        buffer_introduce(error, start, "listen tcp: ");
        return NULL;
    }
    struct rpc_server *server = calloc(1, sizeof(*server));
    server->config = *config;
    return server;
}

void rpc_server_reload_users(struct rpc_server *server)
{
    (void)server;
}

bool rpc_server_is_exposed(const struct rpc_server *server)
{
    (void)server;
    return false;
}

void rpc_server_free(struct rpc_server *server)
{
    free(server);
}

void rpc_server_send(struct rpc_server *server, const struct effect *event)
{
    (void)server, (void)event;
}

void rpc_server_check_members(struct rpc_server *server)
{
    (void)server;
}

void rpc_server_notify_tag_holders(struct rpc_server *server)
{
    (void)server;
}

enum event_interest rpc_server_interest(const struct rpc_server *server,
                                        const struct event_key *event)
{
    (void)server, (void)event;
    return INTEREST_NONE;
}

const char *rpc_server_socket_problem(const struct rpc_server *server)
{
    (void)server;
    return NULL;
}

struct text_map rpc_server_refused_tags(const struct rpc_server *server)
{
    (void)server;
    return (struct text_map){0};
}

/* The RPC server above accepts no connections, so the HTTP API has nothing to do. */

struct api_server *api_server_new(const struct api_server_config *config, struct buffer *error)
{
    (void)config;
    return allocate_or_refuse(1, error);
}

void api_server_free(struct api_server *server)
{
    free(server);
}

void api_server_stop_jobs(struct api_server *server, loop_callback *done, void *context)
{
    (void)server;
    done(context);
}

void api_server_resume_jobs(struct api_server *server)
{
    (void)server;
}

bool api_server_is_stopping_jobs(const struct api_server *)
{
    return false;
}

bool api_server_list_missing_runners(const struct api_server *server, struct text_map *waits)
{
    (void)server, (void)waits;
    return true;
}

bool api_server_holds_tag(const struct api_server *server, struct span key)
{
    (void)server, (void)key;
    return false;
}

struct text_map api_server_refused_tags(const struct api_server *server)
{
    (void)server;
    return (struct text_map){0};
}

struct text_map api_server_job_warnings(const struct api_server *server)
{
    (void)server;
    return (struct text_map){0};
}

struct rpc_http_handler api_server_handler(struct api_server *server)
{
    return (struct rpc_http_handler){.context = server};
}

void api_server_send(struct api_server *server, const struct effect *event)
{
    (void)server, (void)event;
}

enum event_interest api_server_interest(const struct api_server *server, struct span name)
{
    (void)server, (void)name;
    return INTEREST_NONE;
}

void api_server_check_members(struct api_server *server)
{
    (void)server;
}

void serf_keyring_saved(struct serf *serf, uint64_t now, uint32_t query, const char *error)
{
    char text[256];
    (void)now;
    snprintf(text, sizeof(text), "fake: keyring of query %u: %s", query, error ? error : "saved");
    say((struct node *)serf, text);
}

uint64_t serf_query_deadline(const struct serf *serf, uint32_t query)
{
    (void)serf, (void)query;
    return loop_now() + 10 * NANOSECONDS_PER_S;
}

const struct swim_metrics *serf_swim_metrics(const struct serf *serf)
{
    static const struct swim_metrics metrics;
    (void)serf;
    return &metrics;
}

const struct serf_metrics *serf_metrics(const struct serf *serf)
{
    static const struct serf_metrics metrics;
    (void)serf;
    return &metrics;
}

const struct node_metrics *node_metrics(const struct node *node)
{
    static const struct node_metrics metrics;
    (void)node;
    return &metrics;
}

const char *node_snapshot_problem(struct node *node)
{
    (void)node;
    return NULL;
}

bool serf_next_change(const struct serf *serf, struct change_cursor *cursor, uint32_t *slot,
                      struct member_view *member)
{
    (void)serf;
    (void)cursor;
    (void)slot;
    (void)member;
    return false;
}

bool serf_find_member(const struct serf *serf, struct span name, struct member_view *member)
{
    (void)serf;
    (void)name;
    (void)member;
    return false;
}

bool serf_next_missing_member(const struct serf *serf, uint32_t *position, struct span *name)
{
    (void)serf;
    (void)position;
    (void)name;
    return false;
}

bool serf_is_rejoining(const struct serf *serf)
{
    (void)serf;
    return false;
}

const char *serf_join_failure(const struct serf *serf, uint64_t *since)
{
    (void)serf;
    *since = 0;
    return NULL;
}

bool serf_next_seed_address(const struct serf *serf, uint32_t *position, struct endpoint *address)
{
    (void)serf;
    (void)position;
    (void)address;
    return false;
}

bool serf_next_refusing_seed(const struct serf *serf, uint32_t *position, struct endpoint *address,
                             uint64_t *since)
{
    (void)serf;
    (void)position;
    (void)address;
    (void)since;
    return false;
}

bool serf_next_foreign_seed(const struct serf *serf, uint32_t *position, struct foreign_seed *seed)
{
    (void)serf;
    (void)position;
    (void)seed;
    return false;
}

enum member_list_state serf_member_list_state(const struct serf *serf)
{
    (void)serf;
    return MEMBER_LIST_USABLE;
}

bool serf_awaits_failed_members(const struct serf *serf)
{
    (void)serf;
    return false;
}

void serf_mark_covered(struct serf *serf, struct span name)
{
    (void)serf, (void)name;
}

void serf_set_vacancy(struct serf *serf, struct span name, uint32_t vacancy)
{
    (void)serf, (void)name, (void)vacancy;
}

void serf_send_note(struct serf *, uint64_t, struct span, struct span)
{
}

/* There is no other member to ask. */
uint32_t serf_query(struct serf *serf, uint64_t now, const struct serf_query_parameters *parameters,
                    struct buffer *error)
{
    (void)serf, (void)now, (void)parameters, (void)error;
    return 0;
}

void serf_query_cancel(struct serf *serf, uint32_t query)
{
    (void)serf, (void)query;
}

struct standing_facts serf_standing_facts(const struct serf *)
{
    return (struct standing_facts){};
}

bool serf_found_only_self(const struct serf *serf)
{
    (void)serf;
    return false;
}

bool serf_next_member(const struct serf *serf, uint32_t *position, struct member_view *member)
{
    (void)serf;
    (void)position;
    (void)member;
    return false;
}

bool serf_coordinate(const struct serf *serf, struct span name, struct coordinate *coordinate)
{
    (void)serf;
    (void)name;
    (void)coordinate;
    return false;
}

void serf_local_member(const struct serf *serf, struct member_view *member)
{
    (void)serf;
    *member = (struct member_view){.status = STATUS_ALIVE};
}
