/* Casting and collecting the votes for a lease (see leases.h). */
#include "leases.h"

#include "array.h"
#include "list.h"
#include "serf_internal.h"

#include <assert.h>
#include <stdlib.h>

/* A question is the marker, the action, the name, the token, and the duration in milliseconds, all
 * big-endian. Questions about events start with a Lamport time, whose first byte is never 0xff. An
 * answer is one byte, which no answer about an event is. */
enum { QUESTION_MARKER = 0xff, QUESTION_SIZE = 22 };

enum ballot { BALLOT_NO = 0, BALLOT_TENTATIVE = 1, BALLOT_YES = 2 };

enum {
    ROUND_TRIES = 4,
    /* Each try goes to this many times as many members as the one before. That matters only if the
     * quorum is a small part of the cluster, since otherwise the first try goes to all. */
    TRY_GROWTH = 4,
};

struct lease_vote {
    struct lease_request request; /* `quorum` is 0 unless the holder is on this member */
    uint64_t expires;
};

struct voter {
    uint32_t member;
    bool has_answered;
};

struct lease_round {
    struct timer timer; /* must be first: the round is found by a cast from its timer */
    struct lease_round *next, **link;
    struct lease_request request;
    uint32_t command; /* 0 once the result has been reported */
    uint32_t tries;
    uint32_t answers, firm, tentative; /* each includes the local member */
    bool has_own_vote;
    uint32_t first_sequence; /* the pings to voters[i] carry first_sequence + i */
    uint32_t asked, voter_count;
    struct voter voters[];
};

/* --- voting --- */

static struct lease_vote *find_binding_vote(struct serf *serf, uint64_t name)
{
    for (uint32_t i = 0; i < serf->leases.vote_count; i++) {
        struct lease_vote *vote = &serf->leases.votes[i];
        if (vote->request.name == name && vote->expires > serf->core.now)
            return vote;
    }
    return NULL;
}

/* Returns an expired entry, or NULL if the table is full or memory ran out. */
static struct lease_vote *add_vote(struct serf *serf)
{
    struct leases *leases = &serf->leases;
    for (uint32_t i = 0; i < leases->vote_count; i++)
        if (leases->votes[i].expires <= serf->core.now)
            return &leases->votes[i];
    if (leases->vote_count == LEASE_VOTES_MAX) {
        serf_log_limited(serf, LIMITED_LIMIT, LOG_LEVEL_WARN,
                         "serf: Not voting on another job with -alive: %d are the limit",
                         LEASE_VOTES_MAX);
        return NULL;
    }
    struct lease_vote *votes = array_extend(leases->votes, leases->vote_count, sizeof *votes);
    if (!votes)
        return NULL;
    leases->votes = votes;
    votes[leases->vote_count] = (struct lease_vote){};
    return &votes[leases->vote_count++];
}

/* Returns whether a local holder that is still stopping its job may have been unable to say so. A
 * member that is leaving no longer accepts such a request. */
static bool may_miss_a_holder(const struct serf *serf)
{
    return serf->core.now - serf->started < LEASE_RECLAIM_NS || serf->state != SERF_ALIVE;
}

static enum ballot cast_vote(struct serf *serf, const struct lease_request *request)
{
    if (request->action == LEASE_ROLL_CALL)
        return BALLOT_YES;
    if (request->action > LEASE_RELEASE || request->duration > LEASE_DURATION_MAX_NS)
        return BALLOT_NO;
    struct lease_vote *vote = find_binding_vote(serf, request->name);
    bool is_holder = vote && vote->request.token == request->token;
    uint64_t expires = serf->core.now + request->duration;
    if (request->action == LEASE_RELEASE) {
        if (is_holder && expires < vote->expires)
            vote->expires = expires;
        return BALLOT_YES;
    }
    bool is_tentative =
        request->action == LEASE_ACQUIRE && serf->core.now - serf->started < request->duration;
    if (is_tentative && may_miss_a_holder(serf))
        return BALLOT_NO;
    if (vote ? !is_holder : !(vote = add_vote(serf)))
        return BALLOT_NO;
    vote->request = *request;
    if (expires > vote->expires)
        vote->expires = expires;
    return is_tentative ? BALLOT_TENTATIVE : BALLOT_YES;
}

static uint64_t read_number(const uint8_t *bytes)
{
    return (uint64_t)read_u32(bytes) << 32 | read_u32(bytes + 4);
}

bool leases_answer(struct serf *serf, struct span question, struct buffer *out)
{
    if (question.size < QUESTION_SIZE || question.data[0] != QUESTION_MARKER)
        return false;
    const struct lease_request request = {
        .action = (enum lease_action)question.data[1],
        .name = read_number(question.data + 2),
        .token = read_number(question.data + 10),
        .duration = (uint64_t)read_u32(question.data + 18) * NANOSECONDS_PER_MS,
    };
    buffer_append_u8(out, (uint8_t)cast_vote(serf, &request));
    return true;
}

static void write_question(const struct lease_request *request, struct buffer *out)
{
    buffer_append_u8(out, QUESTION_MARKER);
    buffer_append_u8(out, (uint8_t)request->action);
    buffer_append_u64(out, request->name);
    buffer_append_u64(out, request->token);
    buffer_append_u32(
        out, (uint32_t)((request->duration + NANOSECONDS_PER_MS - 1) / NANOSECONDS_PER_MS));
}

/* --- rounds --- */

/* Returns the size of the largest cluster of which the quorum is a majority. */
static uint64_t full_cluster(const struct lease_round *round)
{
    return 2 * (uint64_t)round->request.quorum - 1;
}

/* The local vote is required so that it remains if all others are forgotten. */
static bool is_granted(const struct lease_round *round)
{
    return round->has_own_vote && (round->firm >= round->request.quorum ||
                                   round->firm + round->tentative >= full_cluster(round));
}

static void report(struct serf *serf, struct lease_round *round, enum lease_result result)
{
    command_done(serf, round->command, true, result, NULL);
    round->command = 0;
}

static void free_round(struct serf *serf, struct lease_round *round)
{
    assert(serf->leases.round_count > 0);
    timer_cancel(&serf->core.timers, &round->timer);
    LIST_REMOVE(round);
    serf->leases.round_count--;
    free(round);
}

static void end_round(struct serf *serf, struct lease_round *round)
{
    report(serf, round, round->answers >= round->request.quorum ? LEASE_DENIED : LEASE_NO_QUORUM);
    free_round(serf, round);
}

/* Counts a ballot, and returns false if that has ended and freed the round. A release continues
 * after its result, since a vote that remains could delay the successor. */
static bool count_ballot(struct serf *serf, struct lease_round *round, enum ballot ballot)
{
    round->answers++;
    round->firm += ballot == BALLOT_YES;
    round->tentative += ballot == BALLOT_TENTATIVE;
    bool granted = is_granted(round);
    if (granted)
        report(serf, round, LEASE_GRANTED);
    if (round->answers <= round->voter_count &&
        (!granted || round->request.action == LEASE_RELEASE))
        return true;
    end_round(serf, round);
    return false;
}

static bool is_voter(const struct serf *serf, uint32_t member)
{
    const struct member_record *record = member_at(&serf->core.table, member);
    return member != serf->core.self && record->identity && member_is_live(record);
}

static void ask_voters(struct serf *serf, struct lease_round *round)
{
    BUFFER(question, QUESTION_SIZE);
    write_question(&round->request, &question);
    uint64_t wanted =
        round->tries++ == 0 ? full_cluster(round) - 1 : (uint64_t)round->asked * TRY_GROWTH;
    round->asked = wanted < round->voter_count ? (uint32_t)wanted : round->voter_count;
    for (uint32_t i = 0; i < round->asked && !question.failed; i++) {
        const struct voter *voter = &round->voters[i];
        if (!voter->has_answered && is_voter(serf, voter->member))
            swim_ask(serf->swim, voter->member, round->first_sequence + i, buffer_span(&question),
                     SPAN_EMPTY);
    }
    timer_set(&serf->core.timers, &round->timer, serf->core.now + LEASE_ROUND_NS / ROUND_TRIES);
}

/* Returns the first of `count` consecutive sequence numbers. */
static uint32_t reserve_sequences(struct serf *serf, uint32_t count)
{
    uint32_t first = swim_next_sequence(serf->swim);
    for (uint32_t last = first; last - first + 1 < count;) {
        last = swim_next_sequence(serf->swim);
        if (last < first) /* the counter has wrapped around */
            first = last;
    }
    return first;
}

/* Returns false if there are too many rounds or memory ran out. */
static bool start_round(struct serf *serf, const struct lease_request *request, uint32_t command)
{
    uint32_t capacity = core_other_live_count(&serf->core);
    if (serf->leases.round_count >= LEASE_ROUNDS_MAX || !timer_heap_reserve(&serf->core.timers, 1))
        return false;
    struct lease_round *round = calloc(1, sizeof *round + capacity * sizeof round->voters[0]);
    if (!round)
        return false;
    round->timer.kind = TIMER_LEASE;
    round->request = *request;
    round->command = command;
    for (uint32_t i = 0; i < serf->core.table.slot_count && round->voter_count < capacity; i++)
        if (is_voter(serf, i))
            round->voters[round->voter_count++].member = i;
    round->first_sequence = reserve_sequences(serf, round->voter_count);
    LIST_ADD(serf->leases.rounds, round);
    serf->leases.round_count++;
    enum ballot own = cast_vote(serf, &round->request);
    round->has_own_vote = own != BALLOT_NO;
    if (count_ballot(serf, round, own))
        ask_voters(serf, round);
    return true;
}

uint32_t leases_request(struct serf *serf, const struct lease_request *request)
{
    if (request->action > LEASE_RELEASE || request->quorum == 0 ||
        request->duration > LEASE_DURATION_MAX_NS || request->stop_time > LEASE_DURATION_MAX_NS)
        return command_refuse(serf, "a lease needs an action from 0 to 3, a quorum of at least 1, "
                                    "and durations of at most 2h");
    if (serf->state != SERF_ALIVE && request->action != LEASE_RELEASE)
        return command_refuse(serf, "this member is leaving");
    uint32_t command = command_next_id(serf);
    if (!start_round(serf, request, command))
        command_done(serf, command, false, 0, "too many lease requests are in progress");
    return command;
}

bool leases_answered(struct serf *serf, uint32_t sequence, struct span answer)
{
    struct lease_round *round = serf->leases.rounds;
    while (round && sequence - round->first_sequence >= round->asked)
        round = round->next;
    if (!round)
        return false;
    struct voter *voter = &round->voters[sequence - round->first_sequence];
    if (!voter->has_answered) {
        voter->has_answered = true;
        count_ballot(serf, round, answer.size == 1 ? (enum ballot)answer.data[0] : BALLOT_YES);
    }
    return true;
}

void leases_timer(struct serf *serf, struct timer *timer)
{
    assert(timer->kind == TIMER_LEASE);
    struct lease_round *round = (struct lease_round *)(void *)timer;
    if (round->tries < ROUND_TRIES)
        ask_voters(serf, round);
    else
        end_round(serf, round);
}

void leases_leave(struct serf *serf)
{
    for (struct lease_round *round = serf->leases.rounds, *next; round; round = next) {
        next = round->next;
        if (round->request.action == LEASE_RELEASE)
            continue;
        command_done(serf, round->command, false, 0, "this member is leaving");
        free_round(serf, round);
    }
    for (uint32_t i = 0; i < serf->leases.vote_count; i++) {
        struct lease_request request = serf->leases.votes[i].request;
        if (request.quorum == 0 || serf->leases.votes[i].expires <= serf->core.now)
            continue;
        request.action = LEASE_RELEASE;
        request.duration = request.stop_time;
        start_round(serf, &request, 0);
    }
}

void leases_fini(struct serf *serf)
{
    for (struct lease_round *round = serf->leases.rounds, *next; round; round = next) {
        next = round->next;
        free_round(serf, round);
    }
    free(serf->leases.votes);
}
