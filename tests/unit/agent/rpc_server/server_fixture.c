#include "unit_test.h"

#include "server_fixture.h"

#include "coordinate.h"
#include "rpc_session.h"
#include "listener.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

/* --- the fake node --- */

struct fake_member fake;

const struct serf *node_serf(const struct node *node)
{
    (void)node;
    return NULL;
}

enum serf_state serf_state(const struct serf *serf)
{
    (void)serf;
    return fake.state;
}

struct member_view fake_member(void)
{
    static const uint8_t meta[] = {0xff, 0x81, 0xa4, 'r', 'o', 'l', 'e', 0xa2, 'd', 'b'};
    static const uint8_t address[] = {127, 0, 0, 2};
    struct member_view member = {
        .name = span_text("n2"),
        .address = span_make(address, 4),
        .meta = span_make(meta, sizeof meta),
        .versions = {1, 5, 2, 2, 5, 5},
        .status = STATUS_ALIVE,
    };
    endpoint_from_bytes(&member.endpoint, member.address, 7946);
    return member;
}

bool serf_next_member(const struct serf *serf, uint32_t *position, struct member_view *member)
{
    (void)serf;
    *member = fake_member();
    return (*position)++ == 0;
}

/* The members of this fixture never change. */
bool serf_next_change(const struct serf *serf, struct change_cursor *cursor, uint32_t *slot,
                      struct member_view *member)
{
    (void)serf, (void)cursor, (void)slot, (void)member;
    return false;
}

void serf_stats(const struct serf *serf, struct serf_stats *stats)
{
    (void)serf;
    *stats = (struct serf_stats){.members = 1};
}

static void begin(node_done *done, void *context)
{
    assert_null(fake.done);
    fake.done = done;
    fake.context = context;
}

void finish(bool ok, uint32_t count, const char *error)
{
    node_done *done = fake.done;
    fake.done = NULL;
    fake.inside = true;
    done(fake.context, ok, count, span_text(error));
    fake.inside = false;
}

void node_join(struct node *node, const struct span *addresses, size_t count, bool replay,
               node_done *done, void *context)
{
    (void)node, (void)addresses, (void)replay;
    fake.joins++;
    fake.join_count = count;
    begin(done, context);
}

void node_force_leave(struct node *node, struct span name, bool prune, node_done *done,
                      void *context)
{
    (void)node;
    snprintf(fake.forced, sizeof fake.forced, "%.*s %d", SPAN_PRINT(name), prune);
    begin(done, context);
}

void node_lease(struct node *node, const struct lease_request *request, node_done *done,
                void *context)
{
    (void)node;
    (void)request;
    begin(done, context);
}

struct serf *node_core(struct node *node)
{
    (void)node;
    return NULL;
}

bool serf_user_event(struct serf *serf, uint64_t now, struct span name, struct span payload,
                     bool coalesce, struct buffer *error)
{
    (void)serf, (void)now, (void)payload, (void)coalesce;
    assert_false(fake.inside);
    fake.events++;
    if (!span_equal_text(name, "large"))
        return true;
    buffer_append_text(error, "user event exceeds configured limit of 512 bytes before encoding");
    return false;
}

void node_user_event_awaited(struct node *node, struct span name, struct span payload,
                             bool coalesce, uint64_t timeout, node_done *done, void *context)
{
    (void)node, (void)name, (void)payload, (void)coalesce;
    fake.events++;
    fake.wait_timeout = timeout;
    begin(done, context);
}

void node_send_events(struct node *node)
{
    (void)node;
    assert_false(fake.inside);
    fake.events_sent = fake.events;
}

void node_user_event_tracked(struct node *node, struct span name, struct span payload,
                             bool coalesce, uint64_t timeout, node_event_report *report,
                             node_done *done, void *context)
{
    (void)report;
    node_user_event_awaited(node, name, payload, coalesce, timeout, done, context);
}

uint32_t serf_query(struct serf *serf, uint64_t now, const struct serf_query_parameters *parameters,
                    struct buffer *error)
{
    (void)serf, (void)now;
    assert_false(fake.inside);
    fake.queries++;
    struct buffer text;
    buffer_init(&text, sizeof fake.question - 1);
    buffer_printf(&text, "%.*s %.*s:", SPAN_PRINT(parameters->name),
                  SPAN_PRINT(parameters->payload));
    for (size_t i = 0; i < parameters->node_count; i++)
        buffer_printf(&text, " %.*s", SPAN_PRINT(parameters->nodes[i]));
    buffer_append_text(&text, " |");
    for (size_t i = 0; i < parameters->tag_count; i++)
        buffer_printf(&text, " %.*s=%.*s", SPAN_PRINT(parameters->tags[i].key),
                      SPAN_PRINT(parameters->tags[i].value));
    buffer_printf(&text, ", %d, %d, %llu", parameters->acknowledge, parameters->relay_factor,
                  (unsigned long long)parameters->timeout);
    snprintf(fake.question, sizeof fake.question, "%s", buffer_text(&text));
    buffer_fini(&text);
    if (!span_equal_text(parameters->name, "large"))
        return ++fake.last_query;
    buffer_append_text(error, "query exceeds limit of 1024 bytes");
    return 0;
}

bool serf_user_event_awaits_join(const struct serf *)
{
    return false;
}

void serf_query_cancel(struct serf *serf, uint32_t query)
{
    (void)serf, (void)query;
    fake.cancels++;
}

bool serf_respond(struct serf *serf, uint64_t now, uint32_t query, struct span payload,
                  struct buffer *error)
{
    (void)serf, (void)now;
    assert_false(fake.inside);
    bool first = fake.responded != query;
    fake.responded = query;
    fake.responses++;
    snprintf(fake.response, sizeof fake.response, "%.*s", SPAN_PRINT(payload));
    if (!first)
        buffer_append_text(error, "failed to respond to key query: response already sent");
    return first;
}

void node_keys(struct node *node, enum key_operation operation, struct span key,
               uint8_t relay_factor, node_keys_done *done, void *context)
{
    (void)node, (void)relay_factor;
    assert_null(fake.keys_done);
    fake.keys_done = done;
    fake.keys_context = context;
    fake.key_operation = operation;
    fake.key_size = key.size;
}

bool serf_coordinate(const struct serf *serf, struct span name, struct coordinate *coordinate)
{
    (void)serf;
    *coordinate =
        (struct coordinate){.vector = {1, 2}, .error = 0.5, .adjustment = 0.25, .height = 4};
    return span_equal_text(name, "n2");
}

static void fake_stats(void *context, bool is_public, struct buffer *out)
{
    (void)context, (void)is_public;
    msgpack_write_map(out, 0);
    if (fake.stats_size > 0)
        memset(buffer_extend(out, fake.stats_size - out->size), 0, fake.stats_size - 1);
}

static bool fake_report(void *context, struct span name, uint64_t seconds, bool is_public,
                        struct buffer *out)
{
    (void)context, (void)is_public;
    buffer_printf(out, "{\"since\":%u}", (unsigned)seconds);
    return span_equal_text(name, "history");
}

static void fake_set_tags(void *context, const struct tag *set, size_t set_count,
                          const struct span *deleted, size_t deleted_count, bool, node_done *done,
                          void *done_context)
{
    (void)context;
    assert_int_equal(set_count, 1);
    assert_int_equal(deleted_count, 1);
    snprintf(fake.tags, sizeof fake.tags, "%.*s=%.*s -%.*s", SPAN_PRINT(set[0].key),
             SPAN_PRINT(set[0].value), SPAN_PRINT(deleted[0]));
    begin(done, done_context);
}

static bool fake_hold_tag(void *context, struct span key, const struct span *value, bool,
                          struct buffer *error)
{
    (void)context, (void)error;
    struct span shown = value ? *value : span_text("(released)");
    snprintf(fake.tags, sizeof fake.tags, "%.*s=%.*s", SPAN_PRINT(key), SPAN_PRINT(shown));
    return true;
}

static void fake_leave(void *context, const struct connection *client, node_done *done,
                       void *done_context)
{
    (void)context;
    assert_int_equal(connection_remote_process(client), getpid());
    fake.leaves++;
    begin(done, done_context);
}

static void fake_left(void *context)
{
    (void)context;
    fake.lefts++;
}

/* --- the server --- */

static void remember(void *context, enum log_level level, struct span text)
{
    (void)level;
    struct world *world = context;
    buffer_append_span(&world->lines, text);
    buffer_append_u8(&world->lines, '\n');
}

unsigned count_logged(struct world *world, const char *text)
{
    unsigned count = 0;
    const char *found = buffer_text(&world->lines);
    while ((found = strstr(found, text)) != NULL) {
        count++;
        found++;
    }
    return count;
}

void world_open_at(struct world *world, const char *at, const char *auth_key)
{
    memset(&fake, 0, sizeof fake);
    *world = (struct world){.loop = loop_new(), .output = open("/dev/null", O_WRONLY)};
    world->log = agent_log_new(world->output, LOG_LEVEL_ERR);
    buffer_init(&world->lines, 64 * 1024 * 1024);
    world->listener = (struct log_subscriber){.line = remember, .context = world};
    agent_log_subscribe(world->log, &world->listener);
    struct buffer error;
    buffer_init(&error, 1024);
    const struct rpc_server_config config = {
        .loop = world->loop,
        .address = at,
        .auth_key = auth_key,
        .log = world->log,
        .stats = fake_stats,
        .report = fake_report,
        .set_tags = fake_set_tags,
        .hold_tag = fake_hold_tag,
        .leave = fake_leave,
        .left = fake_left,
        .metrics = &world->metrics,
    };
    world->server = rpc_server_new(&config, &error);
    assert_non_null(world->server);
    buffer_fini(&error);
}

void world_open(struct world *world, const char *auth_key)
{
    world_open_at(world, "127.0.0.1:0", auth_key);
}

void world_close(struct world *world)
{
    rpc_server_free(world->server);
    agent_log_unsubscribe(world->log, &world->listener);
    loop_free(world->loop);
    agent_log_free(world->log);
    buffer_fini(&world->lines);
    close(world->output);
}

/* --- a client --- */

void peer_connect(struct peer *peer, struct world *world)
{
    struct endpoint bound = listener_bound(world->server->listener);
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons(bound.port),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    *peer = (struct peer){.world = world, .descriptor = socket(AF_INET, SOCK_STREAM, 0)};
    buffer_init(&peer->input, 64 * 1024 * 1024);
    assert_int_equal(connect(peer->descriptor, (struct sockaddr *)&address, sizeof address), 0);
}

void peer_close(struct peer *peer)
{
    close(peer->descriptor);
    buffer_fini(&peer->input);
}

void peer_send(struct peer *peer, struct span bytes)
{
    assert_int_equal(send(peer->descriptor, bytes.data, bytes.size, MSG_NOSIGNAL),
                     (ssize_t)bytes.size);
}

void peer_request(struct peer *peer, enum rpc_command command, const void *body)
{
    const struct rpc_request_header header = {span_text(rpc_commands[command].name), ++peer->seq};
    struct buffer out;
    buffer_init(&out, RPC_REQUEST_SIZE_MAX);
    msgpack_write_structure(&out, &rpc_request_header_structure, MSGPACK_RPC, &header);
    if (rpc_commands[command].request)
        msgpack_write_structure(&out, rpc_commands[command].request, MSGPACK_RPC, body);
    peer_send(peer, buffer_span(&out));
    buffer_fini(&out);
}

void turn(struct world *world)
{
    loop_turn(world->loop, false);
    poll(NULL, 0, 1);
}

void peer_receive(struct peer *peer)
{
    uint8_t bytes[65536];
    ssize_t size = recv(peer->descriptor, bytes, sizeof bytes, MSG_DONTWAIT);
    if (size > 0)
        buffer_append(&peer->input, bytes, (size_t)size);
    peer->closed = size == 0 || (size < 0 && errno != EAGAIN);
}

bool peer_next(struct peer *peer, struct span *object)
{
    uint64_t end = loop_now() + PATIENCE_NS;
    while (loop_now() < end) {
        struct rpc_scanner scanner;
        rpc_scanner_init(&scanner, 64 * 1024 * 1024, 64 * 1024 * 1024);
        struct span rest = span_from(buffer_span(&peer->input), peer->used);
        if (rpc_scan(&scanner, rest) == MSGPACK_OK) {
            *object = span_make(rest.data, scanner.offset);
            peer->used += scanner.offset;
            return true;
        }
        if (peer->closed)
            return false;
        turn(peer->world);
        peer_receive(peer);
    }
    fail_msg("the server neither answers nor closes");
    return false;
}

void expect_header(struct peer *peer, uint64_t seq, const char *error)
{
    struct span object;
    struct rpc_response_header header;
    assert_true(peer_next(peer, &object));
    struct msgpack_reader reader = msgpack_reader_of(object);
    assert_int_equal(msgpack_read_structure(&reader, &rpc_response_header_structure, &header),
                     MSGPACK_OK);
    assert_int_equal(header.seq, seq);
    char text[1024];
    snprintf(text, sizeof text, "%.*s", SPAN_PRINT(header.error));
    assert_string_equal(text, error);
}

void expect_closed(struct peer *peer)
{
    struct span object;
    assert_false(peer_next(peer, &object));
}

void expect_silence(struct peer *peer)
{
    for (int i = 0; i < 20; i++)
        turn(peer->world);
    peer_receive(peer);
    assert_int_equal(peer->input.size, peer->used);
    assert_false(peer->closed);
}

void peer_introduce(struct peer *peer, struct world *world)
{
    const struct rpc_handshake handshake = {RPC_VERSION};
    peer_connect(peer, world);
    peer_request(peer, RPC_HANDSHAKE, &handshake);
    expect_header(peer, 1, "");
}

void wait_until(struct world *world, const unsigned *count)
{
    uint64_t end = loop_now() + PATIENCE_NS;
    while (*count == 0 && loop_now() < end)
        turn(world);
    assert_int_equal(*count, 1);
}

void wait_logged(struct world *world, const char *text)
{
    uint64_t end = loop_now() + PATIENCE_NS;
    while (count_logged(world, text) == 0 && loop_now() < end)
        turn(world);
    if (count_logged(world, text) == 0)
        fail_msg("not logged: %s", text);
}

static uint8_t join_list[] = {0x91, 0xa9, '1', '2', '7', '.', '0', '.', '0', '.', '1'};

struct rpc_join join_body(void)
{
    return (struct rpc_join){span_make(join_list, sizeof join_list), false};
}
