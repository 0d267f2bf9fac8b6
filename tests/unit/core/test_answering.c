/* What a member does with the queries of others (Serf specification, 5.2 to 5.5). */
#include "unit_test.h"

#include "lone_serf.h"

enum { ASKER = 99 };

static struct lone_serf *among(uint32_t last)
{
    struct lone_serf *lone = lone_serf_new(NULL);
    lone_serf_meets(lone, last);
    return lone;
}

/* By 10.0.0.99, which is no member. */
static struct query_message question(void)
{
    static const uint8_t address[4] = {10, 0, 0, ASKER};
    return (struct query_message){.ltime = 5,
                                  .id = 77,
                                  .address = span_make(address, 4),
                                  .port = 7946,
                                  .source_node = span_text("asker"),
                                  .timeout_ns = (int64_t)SECONDS(1),
                                  .name = span_text("q")};
}

static void hears(struct lone_serf *lone, const struct query_message *query)
{
    says(lone, SERF_QUERY, &query_structure, query);
}

TEST(a_query_is_acknowledged_only_if_it_asks_for_that)
{
    struct lone_serf *lone = among(4);
    struct query_message query = question();
    hears(lone, &query);
    assert_int_equal(lone->sent_count, 0);
    query.id = 78;
    query.flags = QUERY_FLAG_ACK;
    hears(lone, &query);
    assert_int_equal(lone->sent_count, 1);
    const struct sent *ack = last_sent(lone, SERF_QUERY_RESPONSE);
    assert_int_equal(ack->to, ASKER);
    assert_int_equal(ack->flags, QUERY_FLAG_ACK);
    assert_int_equal(ack->ltime, 5);
    assert_int_equal(ack->id, 78);
    assert_string_equal(ack->name, "m1");
    lone_serf_free(lone);
}

TEST(an_answer_goes_to_whom_asked)
{
    struct lone_serf *lone = among(4);
    struct query_message query = question();
    lone->host->answer = "pong";
    hears(lone, &query);
    assert_int_equal(lone->sent_count, 1);
    const struct sent *answer = last_sent(lone, SERF_QUERY_RESPONSE);
    assert_int_equal(answer->to, ASKER);
    assert_int_equal(answer->flags, 0);
    assert_int_equal(answer->ltime, 5);
    assert_int_equal(answer->id, 77);
    lone_serf_free(lone);
}

TEST(a_query_is_taken_up_and_passed_on_once)
{
    static const char line[] = "query q  from asker";
    struct lone_serf *lone = among(4);
    struct query_message query = question();
    hears(lone, &query);
    lone_serf_run(lone, SECONDS(2));
    assert_true(sent_times(lone, SERF_QUERY, "q") > 0);
    lone->sent_count = 0;
    hears(lone, &query);
    lone_serf_run(lone, SECONDS(2));
    assert_int_equal(lone->sent_count, 0);
    assert_int_equal(event_times(lone, line), 1);
    query.id = 78;
    hears(lone, &query);
    assert_int_equal(event_times(lone, line), 2);
    query.ltime = 6;
    query.flags = QUERY_FLAG_NO_BROADCAST;
    lone_serf_run(lone, SECONDS(2));
    lone->sent_count = 0;
    hears(lone, &query);
    lone_serf_run(lone, SECONDS(2));
    assert_int_equal(event_times(lone, line), 3);
    assert_int_equal(lone->sent_count, 0);
    lone_serf_free(lone);
}

TEST(a_reminder_is_answered_again_and_no_other_copy)
{
    struct lone_serf *lone = among(4);
    struct query_message query = question();
    query.flags = QUERY_FLAG_ACK | QUERY_FLAG_NO_BROADCAST;
    lone->host->answer = "pong";
    hears(lone, &query);
    hears(lone, &query);
    assert_int_equal(lone->sent_count, 2); /* an ack and an answer */
    query.flags |= QUERY_FLAG_REMINDER;
    hears(lone, &query);
    assert_int_equal(lone->sent_count, 4);
    assert_int_equal(lone->sent[2].flags, QUERY_FLAG_ACK);
    assert_int_equal(lone->sent[3].flags, 0);
    assert_int_equal(lone->sent[3].to, ASKER);
    assert_int_equal(event_times(lone, "query q  from asker"), 1);
    query.flags = QUERY_FLAG_REMINDER | QUERY_FLAG_NO_BROADCAST;
    hears(lone, &query);
    assert_int_equal(lone->sent_count, 5); /* the answer alone is asked for */
    lone_serf_run(lone, SECONDS(2));
    hears(lone, &query); /* nobody waits for it any more */
    assert_int_equal(lone->sent_count, 5);
    lone_serf_free(lone);
}

TEST(answers_go_through_as_many_members_as_the_query_says)
{
    for (uint8_t factor = 0; factor <= 4; factor++) {
        struct lone_serf *lone = among(4);
        struct query_message query = question();
        bool seen[5] = {false};
        query.flags = QUERY_FLAG_ACK | QUERY_FLAG_NO_BROADCAST;
        query.relay_factor = factor;
        says_leave(lone, "m4", 1, false); /* it has no time to help */
        lone_serf_run(lone, SECONDS(1));
        lone->sent_count = 0;
        hears(lone, &query);
        assert_int_equal(sent_times(lone, SERF_QUERY_RESPONSE, "m1"), 1);
        /* More than there are others: none helps. */
        uint32_t helpers = factor == 4 ? 0 : factor == 3 ? 2 : factor;
        assert_int_equal(sent_times(lone, SERF_RELAY, NULL), helpers);
        for (uint32_t i = 0; i < lone->sent_count; i++) {
            if (lone->sent[i].type != SERF_RELAY)
                continue;
            assert_in_range(lone->sent[i].to, 2, 3);
            assert_false(seen[lone->sent[i].to]);
            seen[lone->sent[i].to] = true;
        }
        lone_serf_free(lone);
    }
}

/* Those before protocol 5 would not understand it. */
TEST(no_member_of_an_earlier_version_is_asked_to_help)
{
    static const uint8_t versions[VERSIONS_SIZE] = {1, 4, 2, 2, 5, 5};
    static const uint8_t address[4] = {10, 0, 0, 3};
    struct lone_serf *lone = among(4);
    struct query_message query = question();
    struct alive_message alive = {.incarnation = 2,
                                  .node = span_text("m3"),
                                  .address = span_make(address, 4),
                                  .port = 7946,
                                  .versions = span_make(versions, VERSIONS_SIZE)};
    struct buffer bytes;
    buffer_init(&bytes, 1024);
    message_write(&bytes, MESSAGE_ALIVE, &alive_structure, &alive);
    host_deliver(lone->network, lone->host, buffer_span(&bytes));
    buffer_fini(&bytes);
    query.flags = QUERY_FLAG_ACK;
    query.relay_factor = 3;
    hears(lone, &query);
    assert_int_equal(sent_times(lone, SERF_RELAY, NULL), 2);
    for (uint32_t i = 0; i < lone->sent_count; i++)
        assert_int_not_equal(lone->sent[i].to, 3);
    lone_serf_free(lone);
}

TEST(a_query_may_be_answered_until_its_time_is_over)
{
    struct lone_serf *lone = among(2);
    struct query_message query = question();
    struct buffer error;
    buffer_init(&error, 256);
    for (uint32_t i = 1; i <= 2; i++) {
        query.id = i;
        hears(lone, &query);
        lone_serf_run(lone, SECONDS(1) - (i == 1 ? NANOSECONDS_PER_MS : 0));
        assert_int_equal(serf_respond(lone->serf, lone->network->now, i, span_text("late"), &error),
                         i == 1);
    }
    buffer_fini(&error);
    lone_serf_free(lone);
}

TEST(only_an_asker_that_wants_statuses_gets_them_and_only_without_an_answer)
{
    struct lone_serf *lone = among(4);
    struct query_message query = question();
    struct buffer error;
    buffer_init(&error, 256);
    hears(lone, &query);
    serf_report_status(lone->serf, lone->network->now, 1, 3, span_text("full"));
    host_drain(lone->network, lone->host);
    assert_int_equal(lone->sent_count, 0);
    query.id = 78;
    query.flags = QUERY_FLAG_STATUS;
    hears(lone, &query);
    serf_report_status(lone->serf, lone->network->now, 2, 3, span_text("full"));
    host_drain(lone->network, lone->host);
    assert_int_equal(lone->sent_count, 1);
    assert_int_equal(last_sent(lone, SERF_QUERY_RESPONSE)->to, ASKER);
    assert_int_equal(last_sent(lone, SERF_QUERY_RESPONSE)->flags, 0x308);
    query.flags |= QUERY_FLAG_REMINDER;
    hears(lone, &query);
    assert_int_equal(lone->sent_count, 2);
    assert_int_equal(last_sent(lone, SERF_QUERY_RESPONSE)->flags, 0x308);
    assert_true(serf_respond(lone->serf, lone->network->now, 2, span_text("late"), &error));
    serf_report_status(lone->serf, lone->network->now, 2, 4, SPAN_EMPTY);
    host_drain(lone->network, lone->host);
    assert_int_equal(lone->sent_count, 3);
    assert_int_equal(last_sent(lone, SERF_QUERY_RESPONSE)->flags, 0);
    buffer_fini(&error);
    lone_serf_free(lone);
}

/* Also where other members have to pass it on. */
TEST(of_a_long_output_the_end_comes_with_the_status)
{
    static uint8_t output[4000];
    memset(output, 'x', sizeof output);
    memcpy(output + sizeof output - 3, "end", 3);
    for (uint8_t factor = 0; factor <= 2; factor += 2) {
        struct serf_config config = lone_serf_config();
        config.query_response_size_limit = 300;
        struct lone_serf *lone = lone_serf_new(&config);
        struct query_message query = question();
        lone_serf_meets(lone, 4);
        query.flags = QUERY_FLAG_STATUS | QUERY_FLAG_NO_BROADCAST;
        query.relay_factor = factor;
        hears(lone, &query);
        serf_report_status(lone->serf, lone->network->now, 1, 1, span_make(output, sizeof output));
        host_drain(lone->network, lone->host);
        const struct sent *sent = last_sent(lone, SERF_QUERY_RESPONSE);
        assert_in_range(sent->payload_size, 100, 240);
        assert_memory_equal(sent->payload + sent->payload_size - 4, "xend", 4);
        assert_int_equal(sent_times(lone, SERF_RELAY, NULL), factor);
        query.id++;
        hears(lone, &query);
        output[sizeof output - 20] = '\n';
        serf_report_status(lone->serf, lone->network->now, 2, 1, span_make(output, sizeof output));
        host_drain(lone->network, lone->host);
        assert_int_equal(last_sent(lone, SERF_QUERY_RESPONSE)->payload_size, 19);
        output[sizeof output - 20] = 'x';
        lone_serf_free(lone);
    }
}

TEST(no_query_is_open_for_more_than_an_hour)
{
    static const struct {
        int64_t timeout;
        uint64_t open;
    } rows[] = {{-5, 0}, {0, 0}, {5, 5}, {INT64_MAX, SECONDS(3600)}};
    struct lone_serf *lone = among(2);
    struct query_message query = question();
    for (uint32_t i = 0; i < 4; i++) {
        query.id = i;
        query.timeout_ns = rows[i].timeout;
        hears(lone, &query);
        assert_true(serf_query_deadline(lone->serf, i + 1) == lone->network->now + rows[i].open);
    }
    lone_serf_free(lone);
}

/* Anything else would let strangers send what they like from this member's address. */
TEST(nothing_but_answers_is_passed_on_for_others)
{
    static const uint8_t address[4] = {10, 0, 0, 8};
    struct lone_serf *lone = among(2);
    struct relay_address destination = {.address = span_make(address, 4), .port = 7946};
    struct query_response_message response = {.ltime = 5, .id = 6, .from = span_text("m2")};
    struct leave_intent leave = {.ltime = 5, .node = span_text("m2")};
    for (int i = 0; i < 3; i++) {
        struct buffer bytes, encoded;
        buffer_init(&bytes, 1024);
        buffer_init(&encoded, 256);
        destination.port = i == 2 ? 0 : 7946;
        msgpack_write_structure(&encoded, &relay_address_structure, MSGPACK_GOSSIP, &destination);
        struct relay_header header = {.destination = buffer_span(&encoded),
                                      .destination_name = span_text("m8")};
        buffer_append_u8(&bytes, MESSAGE_USER);
        serf_message_write(&bytes, SERF_RELAY, &relay_header_structure, &header);
        if (i == 1)
            serf_message_write(&bytes, SERF_LEAVE, &leave_intent_structure, &leave);
        else
            serf_message_write(&bytes, SERF_QUERY_RESPONSE, &query_response_structure, &response);
        host_deliver(lone->network, lone->host, buffer_span(&bytes));
        buffer_fini(&encoded);
        buffer_fini(&bytes);
        assert_int_equal(lone->sent_count, 1); /* the first one only */
    }
    assert_int_equal(last_sent(lone, SERF_QUERY_RESPONSE)->to, 8);
    assert_int_equal(last_sent(lone, SERF_QUERY_RESPONSE)->id, 6);
    lone_serf_free(lone);
}
