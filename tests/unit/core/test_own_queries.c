/* Queries that a member asks: for how long, whom it reminds, and which answers count (Serf
 * specification, 5.1 and 5.4). */
#include "unit_test.h"

#include "lone_serf.h"

#include <stdio.h>

static uint32_t ask(struct lone_serf *lone, const struct serf_query_parameters *parameters)
{
    struct buffer error;
    buffer_init(&error, 256);
    uint32_t query = serf_query(lone->serf, lone->network->now, parameters, &error);
    assert_true(query > 0);
    host_drain(lone->network, lone->host);
    buffer_fini(&error);
    return query;
}

static void replies(struct lone_serf *lone, const char *from, uint32_t flags, uint32_t other_id)
{
    const struct sent *query = last_sent(lone, SERF_QUERY);
    struct query_response_message response = {
        .ltime = query->ltime, .id = query->id + other_id, .flags = flags, .from = span_text(from)};
    says(lone, SERF_QUERY_RESPONSE, &query_response_structure, &response);
}

static void assert_answers(struct lone_serf *lone, const char *expected)
{
    assert_string_equal(buffer_text(&lone->host->answers), expected);
}

/* --- time --- */

TEST(the_time_for_answers_grows_with_each_power_of_ten)
{
    static const struct {
        uint32_t members;
        uint64_t timeout;
    } rows[] = {{2, 3200}, {9, 3200}, {10, 6400}, {99, 6400}, {100, 9600}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct lone_serf *lone = lone_serf_new(NULL);
        lone_serf_meets(lone, rows[i].members);
        ask(lone, &(struct serf_query_parameters){.name = span_text("q")});
        lone_serf_run(lone, rows[i].timeout * NANOSECONDS_PER_MS - 1);
        assert_answers(lone, "");
        lone_serf_run(lone, 2);
        assert_answers(lone, "done 1\n");
        lone_serf_free(lone);
    }
}

/* --- reminders --- */

/* Moments at which m2 has been reminded. */
static uint32_t reminders(const struct lone_serf *lone, uint64_t *at, uint32_t maximum)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < lone->sent_count; i++)
        if (lone->sent[i].type == SERF_QUERY && (lone->sent[i].flags & QUERY_FLAG_REMINDER) &&
            lone->sent[i].to == 2 && count < maximum)
            at[count++] = lone->sent[i].at;
    return count;
}

TEST(who_has_not_acknowledged_a_query_is_reminded_three_times)
{
    static const uint64_t timeouts[] = {0, SECONDS(60), SECONDS(2)};
    static const uint64_t waits[] = {800, 800,
                                     500}; /* a quarter of the time, or of the usual one */
    for (int i = 0; i < 3; i++) {
        struct lone_serf *lone = lone_serf_new(NULL);
        uint64_t at[8];
        lone_serf_meets(lone, 3);
        uint64_t begin = lone->network->now;
        ask(lone, &(struct serf_query_parameters){
                      .name = span_text("q"), .acknowledge = true, .timeout = timeouts[i]});
        lone_serf_run(lone, SECONDS(70));
        assert_int_equal(reminders(lone, at, 8), 3);
        for (uint64_t k = 0; k < 3; k++)
            assert_int_equal(at[k], begin + (k + 1) * waits[i] * NANOSECONDS_PER_MS);
        lone_serf_free(lone);
    }
}

TEST(nobody_is_reminded_who_need_not_answer)
{
    struct span node = span_text("m3");
    struct tag tag = {span_text("role"), span_text("web")};
    const struct serf_query_parameters parameters[] = {
        {.name = span_text("q")},
        {.name = span_text("q"), .acknowledge = true, .nodes = &node, .node_count = 1},
        {.name = span_text("q"), .acknowledge = true, .tags = &tag, .tag_count = 1},
        {.name = span_text("q"),
         .acknowledge = true,
         .nodes = &node,
         .node_count = 1,
         .tags = &tag,
         .tag_count = 1},
    };
    for (size_t i = 0; i < sizeof parameters / sizeof *parameters; i++) {
        struct lone_serf *lone = lone_serf_new(NULL);
        uint64_t at[8];
        lone_serf_meets(lone, 3);
        ask(lone, &parameters[i]);
        lone_serf_run(lone, SECONDS(10));
        assert_int_equal(reminders(lone, at, 8), 0);
        lone_serf_free(lone);
    }
}

/* --- which answers count --- */

/* A long one that nobody is reminded of would be lost. */
TEST(a_query_too_long_for_gossip_needs_reminders_where_some_need_gossip)
{
    static const uint8_t payload[2500];
    struct serf_config config = lone_serf_config();
    config.query_size_limit = 4096;
    struct lone_serf *lone = lone_serf_new(&config);
    struct serf_query_parameters query = {.name = span_text("q"),
                                          .payload = span_make(payload, sizeof payload)};
    struct buffer error;
    buffer_init(&error, 256);
    lone_serf_meets(lone, 2);
    assert_int_equal(serf_query(lone->serf, lone->network->now, &query, &error), 0);
    assert_non_null(strstr(buffer_text(&error), "query not sent: it has 26"));
    query.acknowledge = true;
    ask(lone, &query);
    lone_serf_run(lone, SECONDS(3));
    assert_true(sent_times(lone, SERF_QUERY, "q") > 0);
    buffer_fini(&error);
    lone_serf_free(lone);
}

TEST(a_status_counts_once_if_it_was_asked_for_and_an_answer_may_follow)
{
    for (int wanted = 0; wanted < 2; wanted++) {
        struct lone_serf *lone = lone_serf_new(NULL);
        lone_serf_meets(lone, 3);
        ask(lone, &(struct serf_query_parameters){.name = span_text("q"), .statuses = wanted});
        lone_serf_run(lone, SECONDS(1) / 10);
        assert_int_equal(last_sent(lone, SERF_QUERY)->flags, wanted ? QUERY_FLAG_STATUS : 0);
        replies(lone, "m2", 0x308, 0);
        replies(lone, "m2", 0x308, 0); /* by way of another member */
        replies(lone, "m2", 0, 0);
        replies(lone, "m3", 0, 0);
        replies(lone, "m3", 0x308, 0); /* too late */
        assert_answers(lone, wanted ? "status 1 m2 3\nanswer 1 m2 \nanswer 1 m3 \n"
                                    : "answer 1 m2 \nanswer 1 m3 \n");
        lone_serf_free(lone);
    }
}

TEST(of_each_member_the_first_ack_and_the_first_answer_count)
{
    struct lone_serf *lone = lone_serf_new(NULL);
    lone_serf_meets(lone, 3);
    ask(lone, &(struct serf_query_parameters){.name = span_text("q"), .acknowledge = true});
    lone_serf_run(lone, SECONDS(1) / 10);
    buffer_reset(&lone->host->answers); /* its own ack */
    for (int times = 0; times < 2; times++) {
        replies(lone, "m2", QUERY_FLAG_ACK, 0);
        replies(lone, "m2", 0, 0);
    }
    replies(lone, "m3", 0, 1); /* to another query of that time */
    replies(lone, "m3", 0, 0);
    assert_answers(lone, "ack 1 m2\nanswer 1 m2 \nanswer 1 m3 \n");
    const struct serf_metrics *metrics = &lone->serf->metrics;
    assert_int_equal(metrics->query_acks, 2);
    assert_int_equal(metrics->query_responses, 2);
    assert_int_equal(metrics->query_duplicate_acks, 1);
    assert_int_equal(metrics->query_duplicate_responses, 1);
    lone_serf_free(lone);
}

TEST(an_answer_to_an_ended_query_is_late_and_any_other_is_a_warning)
{
    static const char warning[] = "serf: reply for non-running query";
    struct lone_serf *lone = lone_serf_new(NULL);
    lone_serf_meets(lone, 3);
    ask(lone, &(struct serf_query_parameters){.name = span_text("q")});
    lone_serf_run(lone, SECONDS(10));
    replies(lone, "m2", 0, 0);
    assert_false(host_logged(lone->host, warning));
    replies(lone, "m2", 0, 1);
    assert_true(host_logged(lone->host, warning));
    assert_answers(lone, "done 1\n");
    lone_serf_free(lone);
}

TEST(to_cancel_what_is_no_query_changes_nothing)
{
    struct lone_serf *lone = lone_serf_new(NULL);
    lone_serf_meets(lone, 3);
    uint32_t query = ask(lone, &(struct serf_query_parameters){.name = span_text("q")});
    serf_query_cancel(lone->serf, query + 1);
    lone_serf_run(lone, SECONDS(4));
    assert_answers(lone, "done 1\n");
    serf_query_cancel(lone->serf, query);
    lone_serf_free(lone);
}

/* --- filters --- */

static bool is_equal(struct span expression, struct span text, struct buffer *error)
{
    (void)error;
    return span_equal(expression, text);
}

TEST(a_query_for_nodes_and_tags_needs_both)
{
    struct serf_config config = lone_serf_config();
    config.expression_matches = is_equal;
    struct span own = span_text("m1"), other = span_text("m2");
    struct tag none = {span_text("role"), SPAN_EMPTY}, web = {span_text("role"), span_text("web")};
    for (int i = 0; i < 4; i++) {
        struct lone_serf *lone = lone_serf_new(&config);
        ask(lone, &(struct serf_query_parameters){.name = span_text("q"),
                                                  .nodes = i & 1 ? &other : &own,
                                                  .node_count = 1,
                                                  .tags = i & 2 ? &web : &none,
                                                  .tag_count = 1});
        assert_int_equal(event_times(lone, "query q  from m1"), i == 0);
        lone_serf_free(lone);
    }
}

TEST(queries_need_version_4_of_the_protocol)
{
    for (uint8_t version = 2; version <= 5; version++) {
        struct serf_config config = lone_serf_config();
        struct serf_query_parameters parameters = {.name = span_text("q")};
        struct buffer error;
        buffer_init(&error, 256);
        config.protocol_version = version;
        struct lone_serf *lone = lone_serf_new(&config);
        uint32_t query = serf_query(lone->serf, lone->network->now, &parameters, &error);
        assert_int_equal(query > 0, version >= 4);
        assert_string_equal(buffer_text(&error), version >= 4 ? "" : "Feature not supported");
        buffer_fini(&error);
        lone_serf_free(lone);
    }
}

TEST(an_answer_has_1024_bytes_at_most)
{
    static const uint8_t payload[1024];
    struct lone_serf *lone = lone_serf_new(NULL);
    struct buffer message, error;
    buffer_init(&message, 2048);
    buffer_init(&error, 256);
    lone_serf_meets(lone, 3);
    ask(lone, &(struct serf_query_parameters){.name = span_text("q")});
    lone_serf_run(lone, SECONDS(1) / 100);
    struct query_response_message response = {.ltime = last_sent(lone, SERF_QUERY)->ltime,
                                              .id = last_sent(lone, SERF_QUERY)->id,
                                              .from = span_text("m1"),
                                              .payload = span_make(payload, 900)};
    serf_message_write(&message, SERF_QUERY_RESPONSE, &query_response_structure, &response);
    size_t longest = 900 + 1024 - message.size;
    assert_false(
        serf_respond(lone->serf, lone->network->now, 1, span_make(payload, longest + 1), &error));
    assert_non_null(strstr(buffer_text(&error), "response exceeds limit of 1024 bytes"));
    assert_true(
        serf_respond(lone->serf, lone->network->now, 1, span_make(payload, longest), &error));
    buffer_fini(&message);
    buffer_fini(&error);
    lone_serf_free(lone);
}
