/* Tests of the RPC server's authentication and its per-client limits. */
#include "unit_test.h"

#include "server_fixture.h"

#include <stdio.h>

static const uint64_t empty_body[64]; /* a body that is valid for every command */

static void assert_nothing_was_done(void)
{
    assert_int_equal(fake.joins + fake.leaves + fake.events + fake.queries + fake.responses, 0);
    assert_null(fake.done);
    assert_null(fake.keys_done);
}

TEST(commands_require_a_handshake)
{
    struct world world;
    world_open(&world, "");
    for (enum rpc_command command = RPC_AUTH; command < RPC_COMMAND_COUNT; command++) {
        struct peer peer;
        peer_connect(&peer, &world);
        peer_request(&peer, command, empty_body);
        expect_header(&peer, 1, "Handshake required");
        expect_closed(&peer);
        peer_close(&peer);
    }
    assert_nothing_was_done();
    world_close(&world);
}

TEST(commands_require_authentication)
{
    struct world world;
    struct peer peer;
    world_open(&world, "secret");
    peer_introduce(&peer, &world);
    for (enum rpc_command command = RPC_EVENT; command < RPC_COMMAND_COUNT; command++) {
        peer_request(&peer, command, empty_body);
        expect_header(&peer, peer.seq, "Authentication required");
    }
    expect_silence(&peer);
    assert_nothing_was_done();
    peer_close(&peer);
    world_close(&world);
}

TEST(a_token_must_match_as_a_whole)
{
    static const char *const wrong[] = {"",       "s",       "secre",        "secrex",
                                        "xecret", "secrets", "secretsecret", "SECRET"};
    struct world world;
    struct peer peer;
    world_open(&world, "secret");
    peer_introduce(&peer, &world);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        const struct rpc_auth auth = {span_text(wrong[i])};
        peer_request(&peer, RPC_AUTH, &auth);
        expect_header(&peer, peer.seq, "Invalid authentication token");
        peer_request(&peer, RPC_MEMBERS, NULL);
        expect_header(&peer, peer.seq, "Authentication required");
    }
    peer_close(&peer);
    world_close(&world);
}

/* --- limits --- */

static void write_list(struct buffer *out, uint32_t count, const char *item)
{
    buffer_reset(out);
    msgpack_write_array(out, count);
    for (uint32_t i = 0; i < count; i++)
        msgpack_write_string_text(out, item);
}

static void write_pairs(struct buffer *out, uint32_t count)
{
    buffer_reset(out);
    msgpack_write_map(out, count);
    for (uint32_t i = 0; i < count; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%u", i);
        msgpack_write_string_text(out, key);
        msgpack_write_string_text(out, "v");
    }
}

TEST(requests_have_a_lower_size_limit_before_authentication)
{
    struct world world;
    struct buffer list;
    buffer_init(&list, RPC_REQUEST_SIZE_MAX);
    write_list(&list, 1000,
               "a name of an address that is as long as seventy bytes, to fill a request");
    assert_true(list.size > RPC_FIRST_REQUEST_SIZE_MAX);
    const struct rpc_join join = {.existing = buffer_span(&list)};
    const struct rpc_auth auth = {span_text("secret")};
    world_open(&world, "secret");
    for (int shown = 0; shown < 2; shown++) {
        struct peer peer;
        peer_introduce(&peer, &world);
        if (shown) {
            peer_request(&peer, RPC_AUTH, &auth);
            expect_header(&peer, 2, "");
        }
        peer_request(&peer, RPC_JOIN, &join);
        if (shown)
            wait_until(&world, &fake.joins);
        else
            expect_closed(&peer);
        assert_int_equal(fake.joins, shown);
        peer_close(&peer);
    }
    assert_int_equal(fake.join_count, 1000);
    buffer_fini(&list);
    world_close(&world);
}

TEST(a_join_has_1024_addresses_at_most)
{
    struct world world;
    struct peer peer;
    struct span body;
    struct buffer list;
    buffer_init(&list, RPC_REQUEST_SIZE_MAX);
    world_open(&world, "");
    peer_introduce(&peer, &world);
    write_list(&list, 1025, "a");
    struct rpc_join join = {.existing = buffer_span(&list)};
    peer_request(&peer, RPC_JOIN, &join);
    expect_header(&peer, 2, "more than 1024 addresses in one join");
    assert_true(peer_next(&peer, &body));
    assert_int_equal(fake.joins, 0);
    write_list(&list, 1024, "a");
    join.existing = buffer_span(&list);
    peer_request(&peer, RPC_JOIN, &join);
    wait_until(&world, &fake.joins);
    assert_int_equal(fake.join_count, 1024);
    buffer_fini(&list);
    peer_close(&peer);
    world_close(&world);
}

TEST(filters_and_tags_have_limits)
{
    struct world world;
    struct peer peer;
    struct span body;
    struct buffer list;
    buffer_init(&list, RPC_REQUEST_SIZE_MAX);
    world_open(&world, "");
    peer_introduce(&peer, &world);
    for (uint32_t count = 64; count <= 65; count++) {
        write_pairs(&list, count);
        const struct rpc_members_filtered filter = {.tags = buffer_span(&list)};
        peer_request(&peer, RPC_MEMBERS_FILTERED, &filter);
        expect_header(&peer, peer.seq, count == 64 ? "" : "more than 64 tag filters");
        assert_true(peer_next(&peer, &body));
    }
    for (uint32_t count = 1024; count <= 1025; count++) {
        write_list(&list, count, "n");
        const struct rpc_query query = {.name = span_text("q"), .filter_nodes = buffer_span(&list)};
        peer_request(&peer, RPC_QUERY, &query);
        expect_header(
            &peer, peer.seq,
            count == 1024 ? "" : "more than 1024 nodes, or 512 tags, in the filters of one query");
    }
    write_pairs(&list, 513);
    const struct rpc_query query = {.name = span_text("q"), .filter_tags = buffer_span(&list)};
    peer_request(&peer, RPC_QUERY, &query);
    expect_header(&peer, peer.seq,
                  "more than 1024 nodes, or 512 tags, in the filters of one query");
    assert_int_equal(fake.queries, 1);
    const struct rpc_tags tags = {.tags = buffer_span(&list)};
    peer_request(&peer, RPC_TAGS, &tags);
    expect_header(&peer, peer.seq, "more than 512 tags in one request");
    write_list(&list, 513, "k");
    const struct rpc_tags deleted = {.delete_tags = buffer_span(&list)};
    peer_request(&peer, RPC_TAGS, &deleted);
    expect_header(&peer, peer.seq, "more than 512 tags in one request");
    assert_null(fake.done);
    buffer_fini(&list);
    peer_close(&peer);
    world_close(&world);
}

TEST(a_client_whose_answer_is_too_large_is_disconnected)
{
    struct world world;
    struct peer peer;
    world_open(&world, "");
    peer_introduce(&peer, &world);
    fake.stats_size = RPC_RESPONSE_SIZE_MAX;
    peer_request(&peer, RPC_STATS, NULL);
    expect_closed(&peer);
    peer_close(&peer);
    world_close(&world);
}

/* Sends the start of a join request whose address list never ends. */
static void send_unfinished_request(struct peer *peer, size_t size)
{
    static const char begin[] = "\x82\xa7"
                                "Command\xa4join\xa3Seq\x02\x82\xa8"
                                "Existing\xdd\0\x0f\xff\xff";
    static const uint8_t nothing[32 * 1024];
    peer_send(peer, span_make(begin, sizeof begin - 1));
    for (size_t sent = 0; sent < size; sent += sizeof nothing) {
        peer_send(peer, span_make(nothing, sizeof nothing));
        turn(peer->world);
    }
}

TEST(the_unfinished_requests_of_all_clients_are_limited_together)
{
    enum { SIZE = 960 * 1024, CLIENTS = RPC_INPUT_BYTES_MAX / SIZE + 1 };
    struct world world;
    struct peer peers[CLIENTS];
    world_open(&world, "");
    for (int i = 0; i < CLIENTS; i++) {
        peer_introduce(&peers[i], &world);
        if (i < CLIENTS - 1)
            send_unfinished_request(&peers[i], SIZE);
    }
    for (int i = 0; i < CLIENTS; i++)
        expect_silence(&peers[i]);
    send_unfinished_request(&peers[CLIENTS - 1], RPC_INPUT_BYTES_MAX % SIZE);
    expect_closed(&peers[CLIENTS - 1]);
    peer_close(&peers[0]);
    peer_introduce(&peers[0], &world);
    send_unfinished_request(&peers[0], SIZE / 2);
    expect_silence(&peers[0]);
    for (int i = 0; i < CLIENTS; i++)
        peer_close(&peers[i]);
    world_close(&world);
}

TEST(a_connection_has_64_streams_at_most)
{
    struct world world;
    struct peer peer;
    const struct rpc_stream all = {.type = span_text("*")};
    world_open(&world, "");
    peer_introduce(&peer, &world);
    for (int i = 0; i < 64; i++) {
        peer_request(&peer, RPC_STREAM, &all);
        expect_header(&peer, peer.seq, "");
    }
    peer_request(&peer, RPC_STREAM, &all);
    expect_header(&peer, peer.seq, "more than 64 streams on one connection");
    const struct rpc_stop stop = {5};
    peer_request(&peer, RPC_STOP, &stop);
    expect_header(&peer, peer.seq, "");
    peer_request(&peer, RPC_STREAM, &all);
    expect_header(&peer, peer.seq, "");
    peer_close(&peer);
    world_close(&world);
}

/* --- results of commands --- */

TEST(a_join_succeeds_if_any_address_answers)
{
    static const struct {
        const char *error;
        uint32_t count;
        bool ok;
    } rows[] = {{"", 2, true}, {"", 1, false}, {"nobody answered", 0, false}, {"", 0, true}};
    struct world world;
    struct peer peer;
    struct span body;
    const struct rpc_join join = join_body();
    world_open(&world, "");
    peer_introduce(&peer, &world);
    for (int i = 0; i < 4; i++) {
        fake.joins = 0;
        peer_request(&peer, RPC_JOIN, &join);
        wait_until(&world, &fake.joins);
        finish(rows[i].ok, rows[i].count, "nobody answered");
        expect_header(&peer, peer.seq, rows[i].error);
        assert_true(peer_next(&peer, &body));
        assert_int_equal(body.data[body.size - 1], rows[i].count);
    }
    peer_close(&peer);
    world_close(&world);
}

TEST(a_lease_request_gets_its_result_and_is_denied_if_it_fails)
{
    struct world world;
    struct peer peer;
    world_open(&world, "");
    peer_introduce(&peer, &world);
    for (int ok = 0; ok < 2; ok++) {
        struct rpc_lease_response response;
        peer_request(&peer, RPC_LEASE, &(struct rpc_lease){.quorum = 3});
        while (!fake.done)
            turn(&world);
        finish(ok, LEASE_GRANTED, ok ? "" : "leaving");
        expect_header(&peer, peer.seq, ok ? "" : "leaving");
        struct span body;
        assert_true(peer_next(&peer, &body));
        assert_true(rpc_read(body, &rpc_lease_response_structure, &response));
        assert_int_equal(response.result, ok ? LEASE_GRANTED : LEASE_DENIED);
    }
    peer_close(&peer);
    world_close(&world);
}

TEST(force_leave_passes_its_arguments_to_the_node)
{
    struct world world;
    struct peer peer;
    world_open(&world, "");
    peer_introduce(&peer, &world);
    for (int prune = 0; prune < 2; prune++) {
        const struct rpc_force_leave force = {span_text("n7"), prune};
        peer_request(&peer, RPC_FORCE_LEAVE, &force);
        while (!fake.done)
            turn(&world);
        assert_string_equal(fake.forced, prune ? "n7 1" : "n7 0");
        finish(prune, 0, "too late");
        expect_header(&peer, peer.seq, prune ? "" : "too late");
    }
    peer_close(&peer);
    world_close(&world);
}
