/* The cluster-wide steps of a key rotation, against a scripted agent. */
#include "scripted_agent.h"

#include "cluster_keys.h"

static const uint8_t new_key[16] = {1};
static const char new_text[] = "AQAAAAAAAAAAAAAAAAAAAA==", old_text[] = "AgAAAAAAAAAAAAAAAAAAAA==";

static void say_answer(struct script *script, uint64_t seq)
{
    hear_request(script);
    say_header(script, "", seq);
}

static void say_members(struct script *script, uint64_t seq)
{
    const struct rpc_member member = {.name = span_text("a"), .status = span_text("alive")};
    struct buffer list;
    buffer_init(&list, 4096);
    msgpack_write_array(&list, 2);
    for (int i = 0; i < 2; i++)
        msgpack_write_structure(&list, &rpc_member_structure, MSGPACK_RPC, &member);
    say_answer(script, seq);
    msgpack_write_structure(&script->said, &rpc_members_response_structure, MSGPACK_RPC,
                            &(struct rpc_members_response){buffer_span(&list)});
    buffer_fini(&list);
}

/* Scripts a key list in which two members have the new key and `others` have the old one. */
static void say_keys(struct script *script, uint64_t seq, unsigned others)
{
    struct buffer keys;
    buffer_init(&keys, 4096);
    msgpack_write_map(&keys, others > 0 ? 2 : 1);
    msgpack_write_string_text(&keys, new_text);
    msgpack_write_unsigned(&keys, 2);
    if (others > 0) {
        msgpack_write_string_text(&keys, old_text);
        msgpack_write_unsigned(&keys, others);
    }
    say_answer(script, seq);
    msgpack_write_structure(
        &script->said, &rpc_key_response_structure, MSGPACK_RPC,
        &(struct rpc_key_response){.keys = buffer_span(&keys), .num_nodes = 2, .num_resp = 2});
    buffer_fini(&keys);
}

/* Scripts the handshake, the member list, a key list, the removal, and a second key list in which
 * `left` members have the old key. */
static bool removes_others(unsigned left, struct buffer *error)
{
    struct script script;
    int64_t members = 0;
    script_init(&script);
    say_answer(&script, 1);
    say_members(&script, 2);
    say_keys(&script, 3, 2);
    say_answer(&script, 4);
    msgpack_write_structure(&script.said, &rpc_key_response_structure, MSGPACK_RPC,
                            &(struct rpc_key_response){.num_nodes = 2, .num_resp = 2});
    say_keys(&script, 5, left);
    script_start(&script);
    const struct client_options options = {.address = script.address, .auth_key = ""};
    bool good = cluster_keys_step(&options, RPC_REMOVE_KEY, span_make(new_key, sizeof new_key),
                                  &members, error);
    script_end(&script);
    assert_int_equal(members, 2);
    return good;
}

TEST(removal_fails_if_an_old_key_reappears)
{
    struct buffer error;
    buffer_init(&error, 1024);
    assert_false(removes_others(1, &error));
    assert_string_equal(buffer_text(&error), "a member has another key again");
    buffer_reset(&error);
    assert_true(removes_others(0, &error));
    assert_string_equal(buffer_text(&error), "");
    buffer_fini(&error);
}

static size_t comparisons;

int __real_span_compare(struct span a, struct span b);
int __wrap_span_compare(struct span a, struct span b);

int __wrap_span_compare(struct span a, struct span b)
{
    comparisons++;
    return __real_span_compare(a, b);
}

TEST(remaining_members_are_counted_by_binary_search)
{
    enum { COUNT = 1024, LOG2_COUNT = 10 };
    static struct rpc_member members[COUNT];
    static char names[COUNT][8];
    for (unsigned i = 0; i < COUNT; i++) {
        snprintf(names[i], sizeof names[i], "%04u", i);
        members[i] = (struct rpc_member){.name = span_text(names[i]),
                                         .status = span_text(i == 600 ? "left" : "alive")};
    }
    const struct member_list before = {.members = members, .count = COUNT};
    const struct member_list now = {.members = members + COUNT / 2, .count = COUNT / 2};
    comparisons = 0;
    assert_int_equal(cluster_count_remaining(&before, &now), COUNT / 2 - 1);
    assert_in_range(comparisons, COUNT, COUNT * (LOG2_COUNT + 1));
}
