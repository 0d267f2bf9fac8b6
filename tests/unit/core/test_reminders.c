/* Who is asked again for the response to a query, and whose responses count, while members come
 * (turnout.c). */
#include "unit_test.h"

#include "lone_serf.h"

#include <stdio.h>

static struct lone_serf *asking(uint32_t last)
{
    struct serf_query_parameters load = {.name = span_text("load"), .acknowledge = true};
    struct lone_serf *lone = lone_serf_new(NULL);
    struct buffer error;
    buffer_init(&error, 256);
    lone_serf_meets(lone, last);
    lone->host->answer = "low";
    assert_true(serf_query(lone->serf, lone->network->now, &load, &error) > 0);
    host_drain(lone->network, lone->host);
    lone_serf_run(lone, SECONDS(1) / 10);
    buffer_fini(&error);
    return lone;
}

static void reply(struct lone_serf *lone, uint32_t member, bool is_ack)
{
    char name[16];
    snprintf(name, sizeof name, "m%u", member);
    const struct sent *query = last_sent(lone, SERF_QUERY);
    struct query_response_message response = {
        .ltime = query->ltime, .id = query->id, .from = span_text(name), .flags = is_ack};
    says(lone, SERF_QUERY_RESPONSE, &query_response_structure, &response);
}

/* How often each member has been reminded. */
static uint32_t count_reminders(const struct lone_serf *lone, uint32_t times[256])
{
    uint32_t count = 0;
    memset(times, 0, 256 * sizeof *times);
    for (uint32_t i = 0; i < lone->sent_count; i++)
        if (lone->sent[i].type == SERF_QUERY && (lone->sent[i].flags & QUERY_FLAG_REMINDER)) {
            times[lone->sent[i].to]++;
            count++;
        }
    return count;
}

TEST(a_response_is_asked_for_again_where_most_have_sent_one)
{
    for (uint32_t answering = 4; answering <= 5; answering++) { /* with m1 these are 4 or 5 of 8 */
        struct lone_serf *lone = asking(8);
        uint32_t times[256];
        for (uint32_t member = 2; member <= 8; member++)
            reply(lone, member, true);
        for (uint32_t member = 2; member <= answering; member++)
            reply(lone, member, false);
        lone_serf_run(lone, SECONDS(1));
        assert_int_equal(count_reminders(lone, times), answering == 5 ? 3 : 0);
        for (uint32_t member = 6; member <= 8; member++)
            assert_int_equal(times[member], answering == 5);
        lone_serf_free(lone);
    }
}

TEST(a_reminder_goes_to_64_members_and_the_next_one_to_others)
{
    struct lone_serf *lone = asking(180);
    uint32_t times[256], reached = 0;
    lone_serf_run(lone, SECONDS(3)); /* of 9.6 s, with three reminders */
    assert_int_equal(count_reminders(lone, times), 64);
    lone_serf_run(lone, SECONDS(5));
    assert_int_equal(count_reminders(lone, times), 3 * 64);
    for (uint32_t member = 2; member <= 180; member++)
        reached += times[member] > 0;
    assert_true(reached > 64);
    lone_serf_free(lone);
}

TEST(nobody_who_is_gone_is_reminded)
{
    struct lone_serf *lone = asking(4);
    uint32_t times[256];
    says_dead(lone, 2, 1, 4); /* failed */
    says_dead(lone, 3, 1, 3); /* left */
    lone_serf_run(lone, SECONDS(1));
    assert_int_equal(count_reminders(lone, times), 1);
    assert_int_equal(times[4], 1);
    lone_serf_free(lone);
}

TEST(a_query_lasts_its_time_although_all_have_responded)
{
    struct lone_serf *lone = asking(2);
    reply(lone, 2, true);
    reply(lone, 2, false);
    serf_keys(lone->serf, lone->network->now, KEY_LIST, SPAN_EMPTY, 0); /* ends when all have */
    lone_serf_run(lone, SECONDS(3));
    assert_null(strstr(buffer_text(&lone->host->answers), "done"));
    lone_serf_run(lone, SECONDS(1));
    assert_non_null(strstr(buffer_text(&lone->host->answers), "done 1\n"));
    lone_serf_free(lone);
}

TEST(all_that_come_meanwhile_may_respond)
{
    struct lone_serf *lone = asking(2);
    for (uint32_t member = 3; member <= 19; member++)
        says_alive(lone, member, 1);
    for (uint32_t member = 2; member <= 19; member++)
        reply(lone, member, false);
    assert_non_null(strstr(buffer_text(&lone->host->answers), "answer 1 m19 \n"));
    lone_serf_free(lone);
}
