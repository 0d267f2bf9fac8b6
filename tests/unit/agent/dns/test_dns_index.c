/* Tests that the index follows the member list, and what that costs. */
#include "basic_block_count.h"
#include "dns_fixture.h"

ZONE_TEST(every_change_shows_in_the_next_answer)
{
    announce("m2", "10.0.0.2", "role=web");
    assert_lookup("web.role.tag.serf", A, "10.0.0.2");
    announce("m2", "10.0.0.2", "role=db");
    assert_lookup("web.role.tag.serf", A, "NXDOMAIN");
    assert_lookup("db.role.tag.serf", A, "10.0.0.2");
    serf_node_receive_leave(node, "m2", 5, false); /* a leaving member causes no member event */
    assert_lookup("db.role.tag.serf", A, "NXDOMAIN");
    serf_node_receive_join(node, "m2", 6);
    assert_lookup("db.role.tag.serf", A, "10.0.0.2");
    serf_node_receive_dead(node, 2, incarnation, 2);
    assert_lookup("m2.node.serf", A, "NXDOMAIN");
    announce("m2", "10.0.0.9", "role=db");
    assert_lookup("db.role.tag.serf", A, "10.0.0.9");
    assert_lookup("2.0.0.10.in-addr.arpa", PTR, "NXDOMAIN");
}

ZONE_TEST(departed_members_leave_no_nodes_behind)
{
    ask("serf", DNS_TYPE_SOA);
    size_t before = zone.index.node_count;
    announce_range(2, 300, "version=1.2.3,svc:web=80:passing");
    ask("serf", DNS_TYPE_SOA);
    for (uint32_t member = 2; member < 300; member++)
        serf_node_receive_dead(node, member, incarnation, 1);
    assert_lookup("3.version.tag.serf", A, "NXDOMAIN");
    assert_int_equal(zone.index.node_count, before);
}

/* Some batches are longer than the member table's journal, and pruning makes it reuse slots. */
ZONE_TEST(random_changes_leave_the_index_equal_to_the_member_list)
{
    static const char *const tags[] = {"role=a", "role=b.a", "role=a,serf:maint=", ""};
    for (uint64_t round = 0, ltime = 1; round < 60; round++) {
        for (uint64_t left = random_below(&node->random, round % 4 ? 20 : 600); left > 0; left--) {
            uint32_t member = 2 + (uint32_t)random_below(&node->random, 100);
            uint64_t change = random_below(&node->random, 6);
            char name[16];
            snprintf(name, sizeof name, "m%u", member);
            if (change < 4)
                announce_range(member, member + 1, tags[change]);
            else
                serf_node_receive_dead(node, member, incarnation, 1);
            if (change == 5)
                serf_node_receive_leave(node, name, ++ltime, true);
        }
        uint32_t expected = 0;
        struct member_view member;
        ask("a.role.tag.serf", DNS_TYPE_A);
        for (uint32_t position = 0; serf_next_member(node->serf, &position, &member);) {
            bool wanted = member.status == STATUS_ALIVE && span_ends_with(member.meta, "\241a");
            bool found = false;
            for (uint32_t i = 0; i < reply.counts[DNS_ANSWER]; i++)
                found |= strcmp(reply.records[i], ADDRESS_TEXT(&member.endpoint)) == 0;
            assert_int_equal(found, wanted);
            expected += wanted;
        }
        assert_int_equal(reply.counts[DNS_ANSWER], expected);
        serf_node_run(node, SECONDS(1));
        node->sent_count = 0;
    }
}

/* The linker sends all allocations here. The one at which this count reaches 0 fails. */
static long allocations_left = -1;

void *__real_malloc(size_t size);
void *__real_calloc(size_t count, size_t size);
void *__real_realloc(void *old, size_t size);
void *__wrap_malloc(size_t size);
void *__wrap_calloc(size_t count, size_t size);
void *__wrap_realloc(void *old, size_t size);

void *__wrap_malloc(size_t size)
{
    return allocations_left-- == 0 ? NULL : __real_malloc(size);
}

void *__wrap_calloc(size_t count, size_t size)
{
    return allocations_left-- == 0 ? NULL : __real_calloc(count, size);
}

void *__wrap_realloc(void *old, size_t size)
{
    return allocations_left-- == 0 ? NULL : __real_realloc(old, size);
}

ZONE_TEST(an_update_that_runs_out_of_memory_is_completed_by_the_next)
{
    const struct siphash_key key = zone.index.key;
    long failures = 0;
    announce("a.b", "10.0.0.2", "v=1.2,svc:web=80:passing");
    announce("c", "fd00::3", "v=2,svc:web=80:passing");
    ask("serf", DNS_TYPE_SOA);
    size_t node_count = zone.index.node_count;
    for (bool completed = false; !completed; failures++) {
        dns_index_fini(&zone.index);
        dns_index_init(&zone.index, &key);
        allocations_left = failures;
        completed = dns_index_update(&zone.index, node->serf);
        allocations_left = -1;
        assert_lookup("web.service.serf", SRV, "1 80 a.b.node.serf, 1 80 c.node.serf");
        assert_lookup("1.2.v.tag.serf", A, "10.0.0.2");
        assert_int_equal(zone.index.node_count, node_count);
    }
    assert_true(failures > (long)node_count);
}

/* Returns the basic blocks that it takes to apply one change and answer three queries. */
static uint64_t cost_of_change_and_queries(const char *tags)
{
    ask("serf", DNS_TYPE_SOA);
    announce_range(7, 8, tags);
    basic_blocks = 0;
    assert_lookup("db.role.tag.serf", A, "10.0.0.2, 10.0.0.3, 10.0.0.4");
    assert_lookup("db.service.serf", A, "10.0.0.2, 10.0.0.3, 10.0.0.4");
    assert_lookup("3.0.0.10.in-addr.arpa", PTR, "m3.node.serf");
    return basic_blocks;
}

ZONE_TEST(changes_and_queries_cost_the_same_in_a_large_cluster)
{
    announce_range(2, 5, "role=db,svc:db=5432:passing");
    announce_range(5, 10, "role=web,version=1");
    uint64_t small = cost_of_change_and_queries("role=web,version=2");
    announce_range(10, 2000, "role=web,version=1");
    assert_in_range(cost_of_change_and_queries("role=web,version=3"), small / 2, small * 5 / 4);
}
