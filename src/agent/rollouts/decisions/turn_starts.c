/* Gives a turn to the scripts or to a client of the agent, and follows it to its end. */
#include "service_turns.h"
#include "words.h"

#include <assert.h>
#include <stdio.h>

#define CLIENT_POLL_INTERVAL_NS (200 * NANOSECONDS_PER_MS)

static enum turn_query_state query_state(const struct service_turns *turns)
{
    const struct participant_config *config = &turns->participant->config;
    return config->facts->query_state(config->context, turns->query);
}

static struct turn_interest interest_in(const struct service_turns *turns,
                                        const struct effect *query)
{
    const struct participant_config *config = &turns->participant->config;
    return config->facts->interest(config->context, query);
}

static bool is_by_name(struct turn_interest interest)
{
    return event_interest_max(interest.scripts, interest.clients) == INTEREST_BY_NAME;
}

/* --- the end of a turn --- */

bool turn_has_undecided_scripts(const struct service_turns *turns)
{
    return turns->scripts && turns->participant->config.facts->are_undecided(turns->scripts);
}

/* A turn's drain can outlast its handler, as before a reboot, and even the agent that ran it. A client
 * is at work on the turn only if it has named the query, which `serf monitor` has not. */
bool turn_is_running(const struct service_turns *turns)
{
    const struct participant_config *config = &turns->participant->config;
    if (turns->is_queued || turns->is_erasing ||
        config->facts->is_drained_by_turn(config->context, span_text(turns->service)))
        return true;
    if (turns->scripts)
        return turn_has_undecided_scripts(turns);
    return turns->interest.clients == INTEREST_BY_NAME &&
           query_state(turns) == TURN_QUERY_UNANSWERED;
}

static void finish_deploy(struct service_turns *turns, bool has_succeeded)
{
    if (!turns->is_installing)
        return;
    turns->is_installing = false;
    release_finish(turns, has_succeeded ? &turns->installation : NULL);
}

void participant_scripts_ended(struct participant *participant, uint64_t now, uint32_t query,
                               uint8_t status)
{
    participant->now = now;
    for (struct service_turns *turns = participant->services; turns; turns = turns->next)
        if (turns->scripts && turns->query == query)
            finish_deploy(turns, status == 0);
}

/* Scripts that are admitted just as their query expires never start, and nothing reports their end.
 * The instance then still has its release, unless a client has acted on the query. Call this only
 * once the turn is no longer running. */
static void restore_if_untouched(struct service_turns *turns)
{
    if (!turns->is_installing || !turns->scripts || turns->interest.clients == INTEREST_BY_NAME ||
        turns->participant->config.facts->have_started(turns->scripts))
        return;
    turns->is_installing = false;
    release_restore(turns);
}

/* An instance that is no longer in its turn may be outdated. */
static void follow_expired_scripts(struct service_turns *turns)
{
    struct participant *participant = turns->participant;
    if (turn_is_running(turns)) {
        turns->client_due = participant->now + CLIENT_POLL_INTERVAL_NS;
        return;
    }
    restore_if_untouched(turns);
    participant_members_changed(participant, participant->now);
}

void turn_follow_client(struct service_turns *turns)
{
    turns->client_due = TIMER_NEVER;
    if (!turns->is_installing)
        return;
    if (turns->scripts) {
        follow_expired_scripts(turns);
        return;
    }
    enum turn_query_state state = query_state(turns);
    if (state == TURN_QUERY_UNANSWERED)
        turns->client_due = turns->participant->now + CLIENT_POLL_INTERVAL_NS;
    else
        finish_deploy(turns, state == TURN_QUERY_ANSWERED);
}

void turn_forget(struct service_turns *turns)
{
    if (turns->scripts)
        turn_emit(turns, TURN_EFFECT_FORGET)->scripts = turns->scripts;
    turns->scripts = NULL;
    turns->query = 0;
}

/* --- handlers --- */

static bool is_for_clients(const struct service_turns *turns)
{
    return turns->interest.clients > turns->interest.scripts;
}

/* The turn is decided by the scripts, unless a client of the agent has selected the query more
 * specifically. The others still see the query, but with an ID that cannot be answered. */
static void run_handlers(struct service_turns *turns, const struct effect *query)
{
    turns->interest = interest_in(turns, query);
    turns->query = query->query.query;
    turns->expires_at = query->query.deadline;
    struct effect published = *query;
    if (!is_for_clients(turns))
        published.query.query = 0;
    turn_emit(turns, TURN_EFFECT_PUBLISH)->start.query = published;
    struct turn_effect *enqueue = turn_emit(turns, TURN_EFFECT_ENQUEUE);
    enqueue->start.query = *query;
    enqueue->start.deciders = is_for_clients(turns) ? INTEREST_NONE : turns->interest.scripts;
}

void participant_enqueued(struct service_turns *turns, uint64_t now, void *scripts)
{
    assert(!turns->scripts);
    turns->participant->now = now;
    buffer_reset(&turns->postponed_texts);
    if (!scripts && !is_for_clients(turns))
        turns->query = 0;
    turns->scripts = scripts;
    turns->is_queued = scripts != NULL;
    turns->needs_poll = turns->is_due = false;
    turns->withdrawal_due = now + TURN_BUSY_NS;
    if (!is_by_name(turns->interest)) {
        finish_deploy(turns, false); /* The handler has gone while the turn was postponed. */
        turns->replaces_release = false;
    }
    turn_follow_client(turns);
}

void turn_erase_version(struct service_turns *turns)
{
    turns->is_installing = turns->is_erasing = true;
    release_begin(turns);
}

void participant_saved(struct service_turns *turns, uint64_t now)
{
    assert(turns->is_erasing);
    turns->participant->now = now;
    turns->is_erasing = false;
    if (!turns->scripts) {
        run_handlers(turns, &turns->postponed);
        return;
    }
    turn_emit(turns, TURN_EFFECT_ADMIT)->scripts = turns->scripts;
    turns->client_due = turns->expires_at > now ? turns->expires_at : now;
}

/* --- starts --- */

/* A client begins as soon as it sees the query, so that is held back until the version is erased. */
static void start_deploy_by_client(struct service_turns *turns, const struct effect *query)
{
    struct effect *copy = &turns->postponed;
    struct buffer *texts = &turns->postponed_texts;
    buffer_fini(texts);
    buffer_init(texts,
                query->query.name.size + query->query.source.size + query->query.payload.size);
    if (!buffer_append_span(texts, query->query.name) ||
        !buffer_append_span(texts, query->query.source) ||
        !buffer_append_span(texts, query->query.payload)) {
        buffer_reset(texts);
        return;
    }
    *copy = *query;
    copy->query.name.data = texts->data;
    copy->query.source.data = copy->query.name.data + copy->query.name.size;
    copy->query.payload.data = copy->query.source.data + copy->query.source.size;
    copy->query.turn = SPAN_EMPTY;
    turns->query = query->query.query;
    turn_erase_version(turns);
}

/* The names of services ignore case, but those of queries do not. Unless a handler has the user's
 * spelling, this tries that of the service's tag, and then lower case. */
static void respell_deploy(struct service_turns *turns, struct effect *query)
{
    const struct member_health health = participant_own_health(turns->participant);
    struct service instance;
    if (is_by_name(interest_in(turns, query)) ||
        !member_health_find_service(&health, span_text(turns->service), &instance))
        return;
    snprintf(turns->respelled_name, sizeof turns->respelled_name, DEPLOY_QUERY_PREFIX "%.*s",
             SPAN_PRINT(instance.name));
    query->query.name = span_text(turns->respelled_name);
    if (!is_by_name(interest_in(turns, query)))
        for (char *letter = turns->respelled_name; *letter; letter++)
            *letter = (char)ascii_lower((uint8_t)*letter);
}

/* `serf query -rolling deploy-web` replaces the release too. A deploy needs a handler that names
 * the query, or one that merely logs events would pass for it. */
static void start_turn(struct service_turns *turns, struct effect query,
                       const struct turn_request *request)
{
    struct span service;
    bool replaces_release = span_cut_start(query.query.name, DEPLOY_QUERY_PREFIX, &service) &&
                            service_name_equal(service, span_text(turns->service));
    if (replaces_release && request->deploy)
        respell_deploy(turns, &query);
    const struct turn_interest interest = interest_in(turns, &query);
    restore_if_untouched(turns);
    turn_forget(turns);
    turns->is_installing = false;
    turns->installation = installed_release_of_start(request, query.query.payload);
    turns->previous_owner = request->owner;
    turns->is_extended = request->extended;
    turns->replaces_release = replaces_release && is_by_name(interest);
    if (turns->replaces_release && interest.scripts != INTEREST_BY_NAME)
        start_deploy_by_client(turns, &query);
    else if (turns->replaces_release || !request->deploy)
        run_handlers(turns, &query);
}

void turn_handle_start(struct service_turns *turns, const struct effect *query,
                       const struct turn_request *request)
{
    queued_turn_make_way(turns, request);
    if (turn_record_start(&turns->record, request, turn_is_running(turns)))
        start_turn(turns, *query, request);
}
