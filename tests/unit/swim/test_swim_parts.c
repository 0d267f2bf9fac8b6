/* The parts of the membership core on their own: queue, suspicion, table, versions. */
#include "unit_test.h"

#include "broadcast_queue.h"
#include "member_table.h"
#include "suspicion.h"
#include "swim_internal.h"

#include <stdio.h>
#include <stdlib.h>

/* --- broadcast queue --- */

struct drawn {
    uint32_t members[600];
    size_t count, limit;
};

static uint32_t finished_count;

static void count_finished(void *context, const struct broadcast *item)
{
    (void)context;
    (void)item;
    finished_count++;
}

static bool note(void *context, const struct broadcast *item)
{
    struct drawn *drawn = context;
    if (drawn->count == drawn->limit)
        return false;
    drawn->members[drawn->count++] = item->member;
    return true;
}

static uint32_t add(struct broadcast_queue *queue, uint32_t member, unsigned size)
{
    struct broadcast item = {.member = member, .size = size & 0x7ff, .kind = 1};
    return broadcast_queue_add(queue, &item);
}

static void draw(struct broadcast_queue *queue, size_t limit, uint32_t transmits,
                 struct drawn *drawn)
{
    drawn->count = 0;
    drawn->limit = 600;
    broadcast_queue_fill(queue, 2, limit, transmits, note, drawn);
}

TEST(what_was_sent_least_goes_first_then_what_is_longest)
{
    struct broadcast_queue queue;
    struct drawn drawn;
    broadcast_queue_init(&queue, count_finished, NULL);
    add(&queue, 1, 40);
    draw(&queue, 1000, 9, &drawn); /* 1 has now been sent once */
    add(&queue, 2, 60);
    add(&queue, 3, 100);
    draw(&queue, 1000, 9, &drawn);
    assert_int_equal(drawn.count, 3);
    assert_int_equal(drawn.members[0], 3);
    assert_int_equal(drawn.members[1], 2);
    assert_int_equal(drawn.members[2], 1);
    broadcast_queue_fini(&queue, NULL);
}

TEST(equal_messages_go_newest_first)
{
    struct broadcast_queue queue;
    struct drawn drawn;
    broadcast_queue_init(&queue, count_finished, NULL);
    for (uint32_t i = 1; i <= 3; i++)
        add(&queue, i, 50);
    draw(&queue, 1000, 9, &drawn);
    assert_int_equal(drawn.members[0], 3);
    assert_int_equal(drawn.members[2], 1);
    broadcast_queue_fini(&queue, NULL);
}

TEST(a_draw_fills_the_rest_with_what_fits)
{
    struct broadcast_queue queue;
    struct drawn drawn;
    broadcast_queue_init(&queue, count_finished, NULL);
    add(&queue, 1, 500);
    add(&queue, 2, 400);
    add(&queue, 3, 90);
    draw(&queue, 600, 9, &drawn); /* 502 used: 98 left, 96 of them for a message */
    assert_int_equal(drawn.count, 2);
    assert_int_equal(drawn.members[0], 1);
    assert_int_equal(drawn.members[1], 3);
    draw(&queue, 91, 9, &drawn);
    assert_int_equal(drawn.count, 0);
    draw(&queue, 92, 9, &drawn);
    assert_int_equal(drawn.count, 1);
    broadcast_queue_fini(&queue, NULL);
}

TEST(a_message_is_finished_after_its_transmissions_and_not_twice_in_one_draw)
{
    struct broadcast_queue queue;
    struct drawn drawn;
    broadcast_queue_init(&queue, count_finished, NULL);
    finished_count = 0;
    add(&queue, 1, 50);
    for (int i = 0; i < 4; i++) {
        assert_int_equal(finished_count, 0);
        draw(&queue, 1000, 4, &drawn);
        assert_int_equal(drawn.count, 1);
    }
    assert_int_equal(finished_count, 1);
    assert_int_equal(queue.count, 0);
    draw(&queue, 1000, 4, &drawn);
    assert_int_equal(drawn.count, 0);
    broadcast_queue_fini(&queue, NULL);
}

TEST(a_writer_that_is_full_loses_nothing)
{
    struct broadcast_queue queue;
    struct drawn drawn = {.limit = 1};
    broadcast_queue_init(&queue, count_finished, NULL);
    add(&queue, 1, 50);
    add(&queue, 2, 50);
    broadcast_queue_fill(&queue, 2, 1000, 9, note, &drawn);
    assert_int_equal(drawn.count, 1);
    assert_int_equal(queue.count, 2);
    draw(&queue, 1000, 9, &drawn);
    assert_int_equal(drawn.count, 2);
    broadcast_queue_fini(&queue, NULL);
}

TEST(pruning_drops_what_was_sent_most_then_shortest_then_oldest)
{
    struct broadcast_queue queue;
    struct drawn drawn;
    broadcast_queue_init(&queue, count_finished, NULL);
    add(&queue, 1, 500);
    draw(&queue, 1000, 9, &drawn);
    add(&queue, 2, 40);
    add(&queue, 3, 100);
    add(&queue, 4, 100);
    broadcast_queue_prune(&queue, 3); /* 1 was sent */
    broadcast_queue_prune(&queue, 2); /* 2 is the shortest */
    broadcast_queue_prune(&queue, 1); /* 3 is the older */
    draw(&queue, 1000, 9, &drawn);
    assert_int_equal(drawn.count, 1);
    assert_int_equal(drawn.members[0], 4);
    broadcast_queue_fini(&queue, NULL);
}

TEST(replacing_one_message_for_ever_does_not_grow_the_queue)
{
    struct broadcast_queue queue;
    broadcast_queue_init(&queue, count_finished, NULL);
    uint32_t last = add(&queue, 1, 50);
    for (int i = 0; i < 10000; i++) {
        broadcast_queue_cancel(&queue, last);
        last = add(&queue, 1, 50);
    }
    assert_int_equal(queue.count, 1);
    assert_true(queue.item_capacity < 300);
    broadcast_queue_fini(&queue, NULL);
}

TEST(every_message_is_sent_equally_often_under_load)
{
    struct broadcast_queue queue;
    struct drawn drawn;
    uint32_t times[500] = {0};
    broadcast_queue_init(&queue, count_finished, NULL);
    for (uint32_t i = 0; i < 500; i++)
        add(&queue, i, 40 + i % 90);
    while (queue.count > 0) {
        draw(&queue, 1398, 8, &drawn);
        for (size_t i = 0; i < drawn.count; i++)
            times[drawn.members[i]]++;
    }
    for (uint32_t i = 0; i < 500; i++)
        assert_int_equal(times[i], 8);
    broadcast_queue_fini(&queue, NULL);
}

/* --- suspicion (memberlist specification, table B.3) --- */

TEST(suspicion_shrinks_with_independent_confirmations_as_table_b3)
{
    const uint64_t ms = NANOSECONDS_PER_MS;
    assert_int_equal(suspicion_timeout(0, 2, 4000 * ms, 24000 * ms), 24000 * ms);
    assert_int_equal(suspicion_timeout(1, 2, 4000 * ms, 24000 * ms), 11381 * ms);
    assert_int_equal(suspicion_timeout(2, 2, 4000 * ms, 24000 * ms), 4000 * ms);
    assert_int_equal(suspicion_timeout(1, 3, 2000 * ms, 30000 * ms), 16000 * ms);
    assert_int_equal(suspicion_timeout(2, 3, 2000 * ms, 30000 * ms), 7810 * ms);
    assert_int_equal(suspicion_timeout(1, 4, 30000 * ms, 180000 * ms), 115398 * ms);
    assert_int_equal(suspicion_timeout(2, 4, 30000 * ms, 180000 * ms), 77609 * ms);
    assert_int_equal(suspicion_timeout(3, 4, 30000 * ms, 180000 * ms), 50797 * ms);
    assert_int_equal(suspicion_timeout(4, 4, 30000 * ms, 180000 * ms), 30000 * ms);
}

TEST(small_clusters_wait_for_no_confirmations)
{
    assert_int_equal(suspicion_wanted(2, 3), 0);
    assert_int_equal(suspicion_wanted(2, 4), 2);
    assert_int_equal(suspicion_wanted(4, 6), 4);
    assert_int_equal(suspicion_timeout(0, 0, 7, 42), 7);
}

TEST(an_accuser_counts_once)
{
    struct siphash_key key = {3, 4};
    struct intern_pool pool;
    intern_init(&pool, &key);
    struct atom *a = intern(&pool, span_text("a")), *b = intern(&pool, span_text("b"));
    struct suspicion *suspicion = calloc(1, sizeof *suspicion);
    suspicion->wanted = 2;
    suspicion->reporters[0] = intern_retain(a);
    assert_false(suspicion_confirm(suspicion, a));
    assert_true(suspicion_confirm(suspicion, b));
    assert_false(suspicion_confirm(suspicion, b));
    assert_int_equal(suspicion->confirmations, 1);
    suspicion_free(suspicion, &pool);
    intern_release(&pool, a);
    intern_release(&pool, b);
    intern_fini(&pool);
}

/* --- member table --- */

static const uint8_t versions[VERSIONS_SIZE] = {1, 5, 2, 2, 5, 5};

static uint32_t add_member(struct member_table *table, uint32_t number)
{
    char name[16];
    uint8_t address[4] = {10, 0, (uint8_t)(number >> 8), (uint8_t)number};
    snprintf(name, sizeof name, "m%u", number);
    struct atom *identity = identity_intern(table->pool, span_text(name), span_make(address, 4),
                                            7946, SPAN_EMPTY, versions);
    uint32_t member = member_table_add(table, identity);
    if (member == MEMBER_NONE)
        intern_release(table->pool, identity);
    else
        member_set_state(table, member, NODE_ALIVE);
    return member;
}

static bool accept_even(const void *context, uint32_t member)
{
    (void)context;
    return member % 2 == 0;
}

static void with_table(uint32_t members, void (*test)(struct member_table *table))
{
    struct siphash_key key = {5, 6};
    struct intern_pool pool;
    struct member_table table;
    intern_init(&pool, &key);
    member_table_init(&table, &pool, 5000);
    for (uint32_t i = 0; i < members; i++)
        assert_int_equal(add_member(&table, i), i);
    test(&table);
    member_table_fini(&table);
    intern_fini(&pool);
}

static void check_limit(struct member_table *table)
{
    assert_int_equal(add_member(table, 5000), MEMBER_NONE);
    assert_int_equal(table->record_count, 5000);
}

TEST(a_table_holds_no_more_than_its_limit)
{
    with_table(5000, check_limit);
}

static void check_pick(struct member_table *table)
{
    struct random random;
    uint8_t seed[RANDOM_SEED_SIZE] = {7};
    random_init(&random, seed);
    uint32_t times[300] = {0};
    for (int i = 0; i < 3000; i++) {
        uint32_t picked[3];
        uint32_t count = member_table_pick(table, &random, 3, picked, accept_even, NULL);
        assert_int_equal(count, 3);
        assert_true(picked[0] != picked[1] && picked[1] != picked[2] && picked[0] != picked[2]);
        for (uint32_t k = 0; k < count; k++) {
            assert_int_equal(picked[k] % 2, 0);
            times[picked[k]]++;
        }
    }
    /* 9000 picks, all equally likely: within a factor of two of the mean */
    uint32_t mean = 9000 / ((table->slot_count + 1) / 2);
    for (uint32_t i = 0; i < table->slot_count; i += 2)
        assert_in_range(times[i], mean / 2, mean * 2);
}

static bool accept_two(const void *context, uint32_t member)
{
    (void)context;
    return member == 0 || member == 1777;
}

static void check_sparse_pick(struct member_table *table)
{
    struct random random;
    uint8_t seed[RANDOM_SEED_SIZE] = {8};
    random_init(&random, seed);
    uint32_t first = 0;
    for (int i = 0; i < 1000; i++) {
        uint32_t picked[3];
        assert_int_equal(member_table_pick(table, &random, 3, picked, accept_two, NULL), 2);
        picked[1] = MEMBER_NONE;
        assert_int_equal(member_table_pick(table, &random, 1, picked, accept_two, NULL), 1);
        assert_int_equal(picked[1], MEMBER_NONE);
        first += picked[0] == 0;
    }
    assert_in_range(first, 400, 600);
}

TEST(the_few_who_are_left_are_found_among_the_slots_of_the_gone)
{
    with_table(2000, check_sparse_pick);
}

TEST(picks_are_distinct_eligible_and_even)
{
    with_table(9, check_pick);
    with_table(200, check_pick);
}

static void check_slots(struct member_table *table)
{
    uint32_t member = member_table_find(table, span_text("m7"));
    assert_int_equal(member, 7);
    member_set_status(table, member, STATUS_FAILED);
    member_leave_swim(table, member);
    member_free_if_unknown(table, member); /* Serf remembers it */
    assert_int_equal(member_table_find(table, span_text("m7")), 7);
    assert_int_equal(table->swim_count, 19);
    member_leave_serf(table, member);
    member_free_if_unknown(table, member);
    assert_int_equal(member_table_find(table, span_text("m7")), MEMBER_NONE);
    assert_int_equal(add_member(table, 99), 7); /* the slot is used again */
}

TEST(a_record_lives_as_long_as_one_layer_knows_it)
{
    with_table(20, check_slots);
}

static void change(struct member_table *table, struct random *random)
{
    uint32_t member = (uint32_t)random_below(random, table->slot_count);
    const struct member_record *record = member_at(table, member);
    uint64_t revision = table->revision;
    switch (random_below(random, 4)) {
    case 0:
        member_set_state(table, member, (enum node_state)random_below(random, 4));
        assert_true(table->revision > revision);
        break;
    case 1:
        member_set_status(table, member, (enum member_status)random_below(random, 5));
        break;
    case 2:
        if (record->in_swim)
            member_leave_swim(table, member);
        break;
    default:
        if (record->in_serf)
            member_leave_serf(table, member);
    }
}

static void check_counts(struct member_table *table)
{
    struct random random;
    uint8_t seed[RANDOM_SEED_SIZE] = {6};
    random_init(&random, seed);
    for (int i = 0; i < 1000; i++) {
        uint32_t in_swim = 0, in_serf = 0, states[4] = {0}, statuses[5] = {0};
        change(table, &random);
        for (uint32_t member = 0; member < table->slot_count; member++) {
            const struct member_record *record = member_at(table, member);
            in_swim += record->in_swim;
            in_serf += record->in_serf;
            if (record->in_swim)
                states[record->state]++;
            if (record->in_serf)
                statuses[record->status]++;
        }
        assert_int_equal(table->swim_count, in_swim);
        assert_int_equal(table->serf_count, in_serf);
        for (int state = 0; state < 4; state++)
            assert_int_equal(table->state_count[state], states[state]);
        for (int status = 0; status < 5; status++)
            assert_int_equal(table->status_count[status], statuses[status]);
    }
}

TEST(a_table_counts_the_members_of_each_layer_and_state)
{
    with_table(10, check_counts);
}

TEST(an_identity_tells_the_same_as_the_table_of_the_message)
{
    static const size_t sizes[] = {0, 1, 31, 32, 255, 256, 512};
    static const uint32_t numbers[] = {0, 1, 127, 128, 255, 256, 65535, 65536, UINT32_MAX};
    static const uint8_t six[VERSIONS_SIZE] = {1, 5, 2, 2, 5, 4};
    static const uint8_t text[512] = "0123456789abcdefghijklmnopqrstuvwxyz";
    struct siphash_key key = {1, 2};
    struct intern_pool pool;
    struct buffer by_table, by_identity;
    intern_init(&pool, &key);
    buffer_init(&by_table, 4096);
    buffer_init(&by_identity, 4096);
    for (size_t m = 0; m < 7; m++)
        for (size_t n = 1; n < 5; n++)
            for (size_t i = 0; i < 9; i++) {
                struct alive_message alive = {
                    .incarnation = numbers[i],
                    .node = span_make(text, sizes[n]),
                    .address = span_make(text, i % 2 ? 4 : 16),
                    .port = (uint16_t)numbers[8 - i],
                    .meta = span_make(text, sizes[m]),
                    .versions = span_make(six, VERSIONS_SIZE),
                };
                struct atom *atom =
                    identity_intern(&pool, alive.node, alive.address, alive.port, alive.meta, six);
                assert_non_null(atom);
                const struct identity *identity = identity_of(atom);
                buffer_reset(&by_table);
                buffer_reset(&by_identity);
                message_write(&by_table, MESSAGE_ALIVE, &alive_structure, &alive);
                identity_write_alive(identity, alive.incarnation, &by_identity);
                assert_true(span_equal(buffer_span(&by_table), buffer_span(&by_identity)));
                struct push_node_state node = {
                    .name = alive.node,
                    .address = alive.address,
                    .port = alive.port,
                    .meta = alive.meta,
                    .incarnation = alive.incarnation,
                    .state = NODE_SUSPECT,
                    .versions = alive.versions,
                };
                buffer_reset(&by_table);
                buffer_reset(&by_identity);
                msgpack_write_structure(&by_table, &push_node_state_structure, MSGPACK_GOSSIP,
                                        &node);
                identity_write_state(identity, node.incarnation, NODE_SUSPECT, &by_identity);
                assert_true(span_equal(buffer_span(&by_table), buffer_span(&by_identity)));
                assert_true(span_equal(identity_name(identity), alive.node));
                assert_true(span_equal(identity_meta(identity), alive.meta));
                assert_true(span_equal(identity_address(identity), alive.address));
                intern_release(&pool, atom);
            }
    buffer_fini(&by_table);
    buffer_fini(&by_identity);
    intern_fini(&pool);
}

/* --- effects --- */

TEST(effects_come_in_their_order_with_what_they_point_to)
{
    enum { LINES = 500 };
    struct siphash_key key = {1, 2};
    struct intern_pool pool;
    struct outbox outbox;
    struct effect effect;
    intern_init(&pool, &key);
    assert_true(outbox_init(&outbox, &pool));
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < LINES; i++) {
            outbox_log(&outbox, i % 2 ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, "line %d", i);
            outbox_add(&outbox,
                       (struct effect){
                           .kind = EFFECT_SWIM_DUPLICATE_NAME}); /* is for the Serf layer only */
        }
        for (int i = 0; i < LINES; i++) {
            char text[24];
            snprintf(text, sizeof text, "line %d", i);
            assert_true(outbox_reserve(&outbox, 1)); /* what waits is kept */
            assert_true(outbox_next(&outbox, &effect));
            assert_int_equal(effect.kind, EFFECT_LOG);
            assert_int_equal(effect.log.level, i % 2 ? LOG_LEVEL_WARN : LOG_LEVEL_INFO);
            assert_true(span_equal_text(effect.log.text, text));
        }
        assert_false(outbox_next(&outbox, &effect));
    }
    assert_int_equal(outbox.lost, 0);
    outbox_fini(&outbox);
    intern_fini(&pool);
}
