/* What an agent remembers about the rollouts of one service, and its rule for starting a turn.
 *
 * A start is a compare-and-swap on the agent's ID and the owner of the last turn, so a rollout can
 * repeat it until it arrives, and no copy runs the handlers again, even after a restart. A poll is
 * a fence, as in the first phase of Paxos: after it, no rollout of a lower rank can start a turn.
 * Nothing is ever held, so a rollout that dies leaves no lock behind. */
#ifndef AGENT_TURN_RECORD_H
#define AGENT_TURN_RECORD_H

#include "turn_message.h"

/* The fields are those of struct turn_report. Set `agent`, and zero the rest. */
struct turn_record {
    uint64_t agent, rank, owner, trial;
};

/* Handles a poll. Returns whether a trial of the checks must start. */
static inline bool turn_record_poll(struct turn_record *record, const struct turn_request *request)
{
    if (request->rank > record->rank) {
        record->rank = request->rank;
        record->trial = 0;
    }
    if (request->rank != record->rank || request->trial <= record->trial)
        return false;
    record->trial = request->trial;
    return true;
}

/* Handles a start. Returns whether the handlers must run. */
static inline bool turn_record_start(struct turn_record *record, const struct turn_request *request,
                                     bool is_running)
{
    if (is_running || request->rank < record->rank || request->agent != record->agent ||
        request->owner != record->owner)
        return false;
    record->owner = request->rollout;
    return true;
}

#endif
