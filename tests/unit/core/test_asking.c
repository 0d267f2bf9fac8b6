/* Queries of a member's own: how long they wait, who is asked again, and which answers count (Serf
 * specification, 5.1 and 5.4). */
#include "unit_test.h"

#include "lone_serf.h"

#define MS(n) ((uint64_t)(n)*NANOSECONDS_PER_MS)

static struct lone_serf *among(uint32_t last)
{
    struct lone_serf *lone = lone_serf_new(NULL);
    lone_serf_meets(lone, last);
    return lone;
}

static void ask(struct lone_serf *lone, const struct serf_query_parameters *parameters)
{
    struct buffer error;
    buffer_init(&error, 256);
    assert_true(serf_query(lone->serf, lone->network->now, parameters, &error) > 0);
    buffer_fini(&error);
    host_drain(lone->network, lone->host);
}

static void answers(struct lone_serf *lone, const char *from, uint32_t id, bool is_ack)
{
    struct query_response_message response = {
        .ltime = 1, .id = id, .from = span_text(from), .flags = is_ack};
    says(lone, SERF_QUERY_RESPONSE, &query_response_structure, &response);
}

TEST(the_time_for_answers_grows_with_the_cluster)
{
    static const struct {
        uint32_t members;
        uint64_t ms;
    } rows[] = {{1, 3200}, {9, 3200}, {10, 6400}, {99, 6400}, {100, 9600}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct lone_serf *lone = among(rows[i].members);
        assert_true(serf_query_timeout(lone->serf) == MS(rows[i].ms));
        lone_serf_free(lone);
    }
}

TEST(a_member_counts_once_and_only_for_the_query_that_it_answers)
{
    struct lone_serf *lone = among(3);
    struct serf_query_parameters parameters = {.name = span_text("q"), .acknowledge = true};
    ask(lone, &parameters);
    lone_serf_run(lone, MS(100));
    uint32_t id = last_sent(lone, SERF_QUERY)->id;
    buffer_reset(&lone->host->answers);
    answers(lone, "m2", id + 1, true);
    answers(lone, "m2", id + 1, false);
    assert_string_equal(buffer_text(&lone->host->answers), "");
    for (int i = 0; i < 3; i++) {
        answers(lone, "m2", id, true);
        answers(lone, "m2", id, false);
    }
    answers(lone, "m3", id, false);
    assert_string_equal(buffer_text(&lone->host->answers),
                        "ack 1 m2\nanswer 1 m2 \nanswer 1 m3 \n");
    lone_serf_run(lone, SECONDS(4));
    buffer_reset(&lone->host->answers);
    answers(lone, "m3", id, true); /* too late */
    assert_string_equal(buffer_text(&lone->host->answers), "");
    lone_serf_free(lone);
}

TEST(an_ack_that_nobody_wanted_is_not_told)
{
    struct lone_serf *lone = among(3);
    struct serf_query_parameters parameters = {.name = span_text("q")};
    ask(lone, &parameters);
    lone_serf_run(lone, MS(100));
    answers(lone, "m2", last_sent(lone, SERF_QUERY)->id, true);
    assert_string_equal(buffer_text(&lone->host->answers), "");
    lone_serf_free(lone);
}

static bool is_reminder(const struct sent *sent)
{
    return sent->type == SERF_QUERY && (sent->flags & QUERY_FLAG_REMINDER);
}

TEST(who_has_not_acknowledged_is_asked_three_times_more)
{
    struct lone_serf *lone = among(5);
    struct serf_query_parameters parameters = {.name = span_text("q"), .acknowledge = true};
    uint64_t began = lone->network->now;
    uint32_t times[6] = {0};
    ask(lone, &parameters);
    lone_serf_run(lone, MS(100));
    uint32_t id = last_sent(lone, SERF_QUERY)->id;
    answers(lone, "m2", id, true);
    answers(lone, "m3", id, true);
    lone_serf_run(lone, MS(1400)); /* one of them */
    answers(lone, "m5", id, true);
    lone_serf_run(lone, SECONDS(3));
    for (uint32_t i = 0; i < lone->sent_count; i++) {
        const struct sent *sent = &lone->sent[i];
        if (!is_reminder(sent))
            continue;
        assert_int_equal(sent->flags,
                         QUERY_FLAG_REMINDER | QUERY_FLAG_ACK | QUERY_FLAG_NO_BROADCAST);
        times[sent->to]++;
        assert_true(sent->at == began + MS(800) * times[sent->to]);
    }
    assert_int_equal(times[1] + times[2] + times[3], 0);
    assert_int_equal(times[4], 3);
    assert_int_equal(times[5], 1);
    lone_serf_free(lone);
}

/* Of a query with filters it is not known who should answer. */
TEST(nobody_is_reminded_of_a_query_that_is_not_for_all)
{
    struct span node = span_text("m2");
    struct serf_query_parameters rows[] = {
        {.name = span_text("q"), .acknowledge = true, .nodes = &node, .node_count = 1},
        {.name = span_text("q")}};
    for (int i = 0; i < 2; i++) {
        struct lone_serf *lone = among(5);
        ask(lone, &rows[i]);
        lone_serf_run(lone, SECONDS(4));
        assert_true(sent_times(lone, SERF_QUERY, "q") > 0);
        for (uint32_t k = 0; k < lone->sent_count; k++)
            assert_false(is_reminder(&lone->sent[k]));
        lone_serf_free(lone);
    }
}
