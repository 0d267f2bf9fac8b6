/* The rounds of calls to other nodes and to the witness (see cut_off.h). */
#include "cut_off.h"

#define TEST_INTERVAL_NS       (5 * NANOSECONDS_PER_MINUTE)
#define TEST_RETRY_INTERVAL_NS (30 * NANOSECONDS_PER_S)

enum {
    SILENT_ROUNDS_MAX = 3,
    WITNESS_CREDIT = 2, /* One test can fail because the node has just been cut off. */
};

static void end_test(struct cut_off *state, uint64_t now)
{
    if (state->accepted.witness)
        state->witness_credit = WITNESS_CREDIT;
    else if (state->witness_credit > 0)
        state->witness_credit--;
    state->test_at = now + (state->accepted.witness ? TEST_INTERVAL_NS : TEST_RETRY_INTERVAL_NS);
}

/* This counts rounds instead of time, so that a stall of the agent does not pass for silence. */
static void end_calls(struct cut_off *state, struct remote_members remote)
{
    bool is_silent = !state->accepted.members && !state->accepted.witness;
    state->silent_rounds = is_silent ? state->silent_rounds + 1 : 0;
    state->witness_rounds =
        state->is_cut_off && state->accepted.witness ? state->witness_rounds + 1 : 0;
    bool has_rejoined = state->accepted.members && remote.healthy > 0;
    if (state->silent_rounds >= SILENT_ROUNDS_MAX)
        state->is_cut_off = true;
    else if (has_rejoined || state->witness_rounds * CUT_OFF_ROUND_NS >= CUT_OFF_REJOIN_NS)
        state->is_cut_off = false;
}

/* A short suspicion can pass between two rounds, so a failure counts too. It must not once its
 * suspicion has been seen, or a later outage of the API server would stop the survivor's jobs. */
static bool has_doubt(const struct cut_off *state, struct remote_members remote, uint64_t now)
{
    return remote.in_doubt > 0 ||
           (remote.just_failed > 0 && now - state->doubted_at > 2 * CUT_OFF_RECENT_NS);
}

/* The witness is called last, so that a suspicion in a large cluster puts no load on it. */
void cut_off_next_round(struct cut_off *state, struct remote_members remote, uint64_t now)
{
    if (state->calls.members)
        end_calls(state, remote);
    else if (state->calls.witness)
        end_test(state, now);
    state->accepted = (struct cut_off_calls){};
    bool needs_witness = state->is_cut_off || state->silent_rounds > 0;
    state->calls.members =
        state->witness_credit > 0 && (has_doubt(state, remote, now) || needs_witness);
    if (remote.in_doubt > 0)
        state->doubted_at = now;
    if (state->calls.members)
        state->calls.witness = needs_witness || remote.healthy == 0;
    else
        state->calls.witness = remote.healthy > 0 && now >= state->test_at;
}
