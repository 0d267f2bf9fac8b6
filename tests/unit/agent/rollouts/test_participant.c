/* A participant's turns and polls, one input at a time. The test plays the disk and the handlers. */
#include "support.h"

#include "participant.h"
#include "view_health.h"

/* Each rollout's ID is also its rank. That of a catch-up is even. */
enum { DEPLOY = 11, CATCH_UP = 12, LATER_DEPLOY = 13 };
enum { AGENT = 7, STAMP = 5, OTHER_QUERY = 999, UNIX_MS = 1000 };

/* Its address is also the handle of its scripts. */
static struct site {
    struct deployed_release release;
    struct service_turns *saving;
    uint32_t query, published_query;
    bool has_started, has_ended, is_drained;
    unsigned effects[TURN_EFFECT_REFRESH_TAGS + 1]; /* counts by kind */
    struct turn_report report;
} web, api;

static struct participant participant;
static struct buffer meta;
static struct turn_interest handlers;
static enum turn_query_state client_state;
static uint64_t now;
static uint32_t last_query;

static struct site *site_of(struct span service)
{
    return span_equal_text(service, "web") ? &web : &api;
}

static bool identify(void *context, uint64_t *agent, uint64_t *machine)
{
    (void)context;
    *agent = *machine = AGENT;
    return true;
}

static void local_member(void *context, struct member_view *member)
{
    (void)context;
    *member = (struct member_view){
        .name = span_text("a"), .status = STATUS_ALIVE, .meta = buffer_span(&meta)};
}

static bool next_member(void *context, uint32_t *position, struct member_view *member)
{
    local_member(context, member);
    return (*position)++ == 0;
}

static uint64_t unix_ms(void *context)
{
    (void)context;
    return UNIX_MS;
}

static struct deployed_release get_release(void *context, struct span service)
{
    (void)context;
    return site_of(service)->release;
}

static bool has_release_check(void *context, struct span service)
{
    (void)context;
    (void)service;
    return false;
}

static bool is_drained_by_turn(void *context, struct span service)
{
    (void)context;
    return site_of(service)->is_drained;
}

static struct turn_interest interest(void *context, const struct effect *query)
{
    (void)context;
    (void)query;
    return handlers;
}

static enum turn_query_state query_state(void *context, uint32_t query)
{
    (void)context;
    (void)query;
    return client_state;
}

static bool are_undecided(const void *scripts)
{
    return !((const struct site *)scripts)->has_ended;
}

static bool have_started(const void *scripts)
{
    return ((const struct site *)scripts)->has_started;
}

static void forget(void *scripts)
{
    (void)scripts;
}

static int set_up(void **state)
{
    static const struct participant_facts facts = {.identify = identify,
                                                   .local_member = local_member,
                                                   .next_member = next_member,
                                                   .unix_ms = unix_ms,
                                                   .release = get_release,
                                                   .has_release_check = has_release_check,
                                                   .is_drained_by_turn = is_drained_by_turn,
                                                   .interest = interest,
                                                   .query_state = query_state,
                                                   .are_undecided = are_undecided,
                                                   .have_started = have_started};
    (void)state;
    web = (struct site){.release = {.service = "web", .installed.version = "v1"}};
    api = (struct site){.release = {.service = "api", .installed.version = "v1"}};
    handlers = (struct turn_interest){.scripts = INTEREST_BY_NAME};
    client_state = TURN_QUERY_UNANSWERED;
    now = NANOSECONDS_PER_S;
    buffer_init(&meta, SIZE_MAX);
    buffer_append_u8(&meta, TAGS_MAGIC);
    msgpack_write_map(&meta, 2);
    msgpack_write_raw_text(&meta, SERVICE_TAG_PREFIX "web");
    msgpack_write_raw_text(&meta, "80:passing");
    msgpack_write_raw_text(&meta, SERVICE_TAG_PREFIX "api");
    msgpack_write_raw_text(&meta, "81:passing");
    return participant_init(&participant, &(struct participant_config){.facts = &facts}, now) ? 0
                                                                                              : -1;
}

static int tear_down(void **state)
{
    (void)state;
    participant_fini(&participant, forget);
    buffer_fini(&meta);
    return 0;
}

static void perform_effects(void)
{
    static struct deployed_release reported;
    static const struct instance_condition healthy;
    for (struct turn_effect effect; participant_next_effect(&participant, &effect);) {
        struct site *site = site_of(span_text(effect.service));
        site->effects[effect.kind]++;
        if (effect.kind == TURN_EFFECT_STORE) {
            site->release = effect.release;
            site->saving = effect.turns;
        } else if (effect.kind == TURN_EFFECT_ENQUEUE) {
            site->query = effect.start.query.query.query;
            site->has_started = site->has_ended = false;
            participant_enqueued(effect.turns, now,
                                 effect.start.deciders == INTEREST_NONE ? NULL : site);
        } else if (effect.kind == TURN_EFFECT_PUBLISH) {
            site->published_query = effect.start.query.query.query;
        } else if (effect.kind == TURN_EFFECT_REPORT) {
            site->report = participant_report(&effect, now, &healthy, &reported);
        }
    }
}

static void send_request(struct site *site, const char *name, struct turn_request request)
{
    const struct effect query = {
        .query = {.query = ++last_query,
                  .name = span_text(name),
                  .source = span_text(request.rollout == DEPLOY ? "first" : "second"),
                  .payload = span_text("v2"),
                  .deadline = now + 60 * NANOSECONDS_PER_S}};
    request.service = span_text(site->release.service);
    request.rank = request.rollout;
    participant_query(&participant, now, &query, request);
    perform_effects();
}

static struct turn_report poll_site(struct site *site, uint64_t rollout)
{
    send_request(
        site, SERF_PING_QUERY,
        (struct turn_request){.rollout = rollout, .trial = 1, .yields = rollout == CATCH_UP});
    return site->report;
}

static void start(struct site *site, uint64_t rollout)
{
    const struct turn_request request = {.rollout = rollout,
                                         .agent = AGENT,
                                         .owner = poll_site(site, rollout).owner,
                                         .deploy = true,
                                         .stamp = STAMP};
    send_request(site, site == &web ? "deploy-web" : "deploy-api", request);
}

static void reach_scripts(struct site *site)
{
    participant_scripts_due(&participant, now, site);
    perform_effects();
}

static void save(struct site *site)
{
    assert_non_null(site->saving);
    participant_saved(site->saving, now);
    perform_effects();
}

static void run_scripts(struct site *site, uint64_t rollout)
{
    start(site, rollout);
    reach_scripts(site);
    save(site);
}

static void end_scripts(struct site *site, uint8_t status)
{
    site->has_ended = true;
    participant_scripts_ended(&participant, now, site->query, status);
    perform_effects();
}

static void fire_timer(void)
{
    now = participant_next_deadline(&participant);
    assert_true(now != TIMER_NEVER);
    participant_advance(&participant, now);
    perform_effects();
}

/* --- turns --- */

TEST_F(only_its_own_scripts_finish_a_deploy, set_up, tear_down)
{
    run_scripts(&web, DEPLOY);
    run_scripts(&api, DEPLOY);
    participant_scripts_ended(&participant, now, OTHER_QUERY, 0);
    perform_effects();
    end_scripts(&api, 1);
    assert_string_equal(api.release.installed.version, "");
    assert_true(participant_is_installing(&participant, span_text("web")));
    end_scripts(&web, 0);
    assert_false(participant_is_installing(&participant, span_text("web")));
    assert_string_equal(web.release.installed.version, "v2");
    assert_int_equal(web.release.installed.stamp, STAMP);
}

TEST_F(a_deploy_without_a_stamp_outranks_the_previous_one_despite_a_slow_clock, set_up, tear_down)
{
    const struct turn_request request = {
        .rollout = DEPLOY, .agent = AGENT, .owner = poll_site(&web, DEPLOY).owner, .deploy = true};
    web.release.installed.stamp = UNIX_MS + 500;
    send_request(&web, "deploy-web", request);
    reach_scripts(&web);
    save(&web);
    end_scripts(&web, 0);
    assert_int_equal(web.release.installed.stamp, UNIX_MS + 501);
}

TEST_F(scripts_start_once_the_erased_version_is_saved, set_up, tear_down)
{
    start(&web, DEPLOY);
    assert_string_equal(web.release.installed.version, "v1");
    reach_scripts(&web);
    assert_string_equal(web.release.installed.version, "");
    assert_int_equal(web.effects[TURN_EFFECT_ADMIT], 0);
    save(&web);
    assert_int_equal(web.effects[TURN_EFFECT_ADMIT], 1);
}

/* The handlers' queue drops an expired query without a word. */
static void drop_scripts(struct site *site)
{
    site->has_ended = true;
    for (uint64_t expiry = now + 60 * NANOSECONDS_PER_S; now < expiry;)
        fire_timer();
}

TEST_F(a_turn_that_expires_before_its_scripts_start_restores_the_version, set_up, tear_down)
{
    run_scripts(&web, DEPLOY);
    drop_scripts(&web);
    assert_string_equal(web.release.installed.version, "v1");
}

TEST_F(the_next_start_restores_the_version_if_the_last_scripts_never_started, set_up, tear_down)
{
    run_scripts(&web, DEPLOY);
    web.has_ended = true;
    start(&web, LATER_DEPLOY);
    assert_int_equal(web.effects[TURN_EFFECT_ENQUEUE], 2);
    assert_string_equal(web.release.installed.version, "v1");
}

TEST_F(a_turn_that_expires_after_one_of_its_scripts_restores_no_version, set_up, tear_down)
{
    run_scripts(&web, DEPLOY);
    web.has_started = true;
    drop_scripts(&web);
    assert_string_equal(web.release.installed.version, "");
}

TEST_F(a_turn_that_a_client_may_have_handled_too_restores_no_version, set_up, tear_down)
{
    handlers.clients = INTEREST_BY_NAME;
    run_scripts(&web, DEPLOY);
    drop_scripts(&web);
    assert_string_equal(web.release.installed.version, "");
}

TEST_F(a_turn_is_running_while_its_version_is_erased, set_up, tear_down)
{
    handlers = (struct turn_interest){.clients = INTEREST_BY_NAME};
    start(&web, DEPLOY);
    assert_true(poll_site(&web, DEPLOY).running);
    start(&web, LATER_DEPLOY);
    assert_int_equal(poll_site(&web, LATER_DEPLOY).owner, DEPLOY);
    assert_int_equal(web.effects[TURN_EFFECT_PUBLISH], 0);
    save(&web);
    assert_int_equal(web.effects[TURN_EFFECT_PUBLISH], 1);
}

TEST_F(a_turn_is_running_until_its_drain_ends, set_up, tear_down)
{
    run_scripts(&web, DEPLOY);
    web.is_drained = true;
    end_scripts(&web, 0);
    assert_true(poll_site(&web, DEPLOY).running);
    web.is_drained = false;
    assert_false(poll_site(&web, DEPLOY).running);
}

TEST_F(a_client_s_response_finishes_its_deploy_without_a_poll, set_up, tear_down)
{
    handlers = (struct turn_interest){.clients = INTEREST_BY_NAME};
    start(&web, DEPLOY);
    save(&web);
    end_scripts(&web, 0); /* which only watch the query */
    fire_timer();
    assert_true(participant_is_installing(&participant, span_text("web")));
    client_state = TURN_QUERY_ANSWERED;
    fire_timer();
    assert_string_equal(web.release.installed.version, "v2");
    assert_true(participant_next_deadline(&participant) == TIMER_NEVER);
}

TEST_F(a_deploy_without_a_handler_is_reported_and_changes_nothing, set_up, tear_down)
{
    handlers = (struct turn_interest){};
    assert_false(poll_site(&web, DEPLOY).unhandled);
    start(&web, DEPLOY);
    assert_true(poll_site(&web, DEPLOY).unhandled);
    assert_string_equal(web.release.installed.version, "v1");
}

TEST_F(clients_can_answer_only_a_turn_that_they_decide, set_up, tear_down)
{
    start(&api, DEPLOY);
    assert_int_equal(api.published_query, 0);
    handlers = (struct turn_interest){.clients = INTEREST_BY_NAME};
    start(&web, DEPLOY);
    uint32_t query = last_query;
    assert_false(poll_site(&web, DEPLOY).unhandled);
    save(&web);
    assert_int_equal(web.published_query, query);
}

/* --- queued turns --- */

TEST_F(a_queued_turn_is_withdrawn_if_its_rollout_stops_polling, set_up, tear_down)
{
    start(&web, DEPLOY);
    now += NANOSECONDS_PER_S;
    assert_true(poll_site(&web, DEPLOY).queued);
    reach_scripts(&web);
    assert_int_equal(participant_next_deadline(&participant), now + TURN_BUSY_NS);
    fire_timer();
    assert_int_equal(web.effects[TURN_EFFECT_REFUSE], 1);
    assert_int_equal(poll_site(&web, DEPLOY).owner, 0);
    assert_string_equal(web.release.installed.version, "v1");
}

TEST_F(a_queued_turn_never_starts_once_its_displaced_rollout_has_seen_it_queued, set_up, tear_down)
{
    start(&web, DEPLOY);
    poll_site(&web, LATER_DEPLOY);
    assert_true(poll_site(&web, DEPLOY).queued);
    reach_scripts(&web);
    assert_true(poll_site(&web, DEPLOY).queued);
    assert_null(web.saving);
    fire_timer();
    assert_int_equal(web.effects[TURN_EFFECT_REFUSE], 1);
    assert_string_equal(web.release.installed.version, "v1");
}

TEST_F(a_turn_behind_a_catch_up_starts_with_the_next_poll_once_it_is_due, set_up, tear_down)
{
    run_scripts(&api, CATCH_UP);
    start(&web, DEPLOY);
    assert_true(poll_site(&web, DEPLOY).behind_catch_up);
    end_scripts(&api, 0);
    assert_false(poll_site(&web, DEPLOY).behind_catch_up);
    reach_scripts(&web);
    assert_null(web.saving);
    assert_false(poll_site(&web, DEPLOY).queued);
    assert_non_null(web.saving);
}

TEST_F(the_poll_of_an_outranked_deploy_does_not_start_its_queued_turn, set_up, tear_down)
{
    start(&web, DEPLOY);
    poll_site(&web, DEPLOY);
    reach_scripts(&web);
    poll_site(&web, LATER_DEPLOY);
    assert_true(poll_site(&web, DEPLOY).queued);
    assert_null(web.saving);
}

TEST_F(a_queued_catch_up_gives_way_to_a_deploy, set_up, tear_down)
{
    start(&api, CATCH_UP);
    start(&web, DEPLOY);
    reach_scripts(&api);
    reach_scripts(&web);
    assert_int_equal(api.effects[TURN_EFFECT_REFUSE], 1);
    assert_int_equal(web.effects[TURN_EFFECT_REFUSE], 0);
}

TEST_F(a_withdrawn_turn_restores_the_previous_owner, set_up, tear_down)
{
    run_scripts(&web, DEPLOY);
    end_scripts(&web, 0);
    start(&web, LATER_DEPLOY);
    assert_int_equal(participant_next_deadline(&participant), now + TURN_BUSY_NS);
    fire_timer();
    assert_int_equal(poll_site(&web, LATER_DEPLOY).owner, DEPLOY);
}

TEST_F(an_extended_start_replaces_a_turn_behind_a_catch_up_once, set_up, tear_down)
{
    const struct turn_request extended = {
        .rollout = DEPLOY, .agent = AGENT, .deploy = true, .extended = true};
    run_scripts(&api, CATCH_UP);
    assert_false(poll_site(&web, DEPLOY).behind_catch_up);
    start(&web, DEPLOY);
    assert_false(poll_site(&web, DEPLOY).extended);
    send_request(&web, "deploy-web", extended);
    send_request(&web, "deploy-web", extended);
    assert_true(poll_site(&web, DEPLOY).extended);
    assert_int_equal(web.effects[TURN_EFFECT_REFUSE], 1);
}

/* --- polls --- */

TEST_F(a_catch_up_s_poll_yields_until_the_other_rollout_has_ended, set_up, tear_down)
{
    assert_false(poll_site(&web, DEPLOY).busy);
    now += TURN_BUSY_NS - 1;
    assert_true(poll_site(&web, CATCH_UP).busy);
    assert_int_equal(web.report.rank, DEPLOY);
    assert_int_equal(web.effects[TURN_EFFECT_START_TRIAL], 1);
    now++;
    assert_false(poll_site(&web, CATCH_UP).busy);
    assert_int_equal(web.report.rank, CATCH_UP);
    assert_int_equal(web.effects[TURN_EFFECT_START_TRIAL], 2);
}

TEST_F(a_later_deploy_takes_over_and_both_learn_of_their_rival, set_up, tear_down)
{
    poll_site(&web, DEPLOY);
    assert_int_equal(poll_site(&web, LATER_DEPLOY).rank, LATER_DEPLOY);
    assert_int_equal(web.report.rival.size, 0);
    assert_true(span_equal_text(poll_site(&web, DEPLOY).rival, "second"));
    assert_true(span_equal_text(poll_site(&web, LATER_DEPLOY).rival, "first"));
}

TEST_F(only_the_owner_of_a_turn_gets_its_answer_again, set_up, tear_down)
{
    run_scripts(&web, DEPLOY);
    end_scripts(&web, 0);
    send_request(&web, SERF_PING_QUERY, (struct turn_request){.rollout = CATCH_UP, .repeat = true});
    assert_int_equal(web.effects[TURN_EFFECT_REPEAT_ANSWER], 0);
    send_request(&web, SERF_PING_QUERY, (struct turn_request){.rollout = DEPLOY, .repeat = true});
    assert_int_equal(web.effects[TURN_EFFECT_REPEAT_ANSWER], 1);
}

TEST_F(a_poll_marks_the_installed_release_as_complete, set_up, tear_down)
{
    const struct turn_request complete = {
        .rollout = DEPLOY, .stamp = STAMP, .complete = true, .version = span_text("v2")};
    run_scripts(&web, DEPLOY);
    end_scripts(&web, 0);
    assert_false(installed_release_is_complete(&web.release.installed));
    send_request(&web, SERF_PING_QUERY, complete);
    assert_true(installed_release_is_complete(&web.release.installed));
    assert_int_equal(web.report.state, HEALTH_PASSING);
}
