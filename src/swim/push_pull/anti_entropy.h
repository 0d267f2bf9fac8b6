/* Anti-entropy: decides when to do a push/pull with a random member (memberlist specification,
 * 7.2). All of them go through anti_entropy_push_pull, as do those of state_digest.h.
 *
 * Gossip reaches every member only with high probability, and the periodic push/pull repairs the
 * rest. That is enough for ordinary churn. When a large part of the cluster joins at once, there is
 * more to gossip than fits in the datagrams, and lists would stay incomplete for a whole
 * push_pull_interval. A push/pull also carries each member once, where gossip carries it about ten
 * times. Hence one additional rule:
 *
 *   While the churn exceeds a quarter of the member list, do a push/pull every few gossip rounds.
 *
 * The churn counts recent arrivals. It is halved by each of these push/pulls, and decays with
 * time.
 *
 * A periodic push/pull is brief (brief_push_pull.h) unless the list is small or the peer is a
 * HashiCorp Serf agent. */
#ifndef SWIM_ANTI_ENTROPY_H
#define SWIM_ANTI_ENTROPY_H

#include "swim.h"

struct swim_stream;

struct anti_entropy {
    struct timer periodic_timer;
    struct timer churn_timer; /* applies the rule */
    uint64_t churn;
    uint64_t decayed_at; /* `churn` includes the decay up to this time */
};

/* Implements swim_request_push_pull, with the given live member, or a random one for MEMBER_NONE. */
void anti_entropy_push_pull(struct swim *swim, uint32_t member, enum push_pull_reason reason);

/* Starts another push/pull with the peer if the stream's request was routine, and `user_state`, from
 * the reply in its reader, shows that the peer needs what was omitted. */
void anti_entropy_follow_up(struct swim *swim, const struct swim_stream *stream,
                            struct span user_state);

/* Starts the periodic push/pull. */
void anti_entropy_start(struct swim *swim);

/* Notes that `count` (at least 1) members have joined, returned or moved. `own_join` says that they
 * came in the reply to our own join. That alone starts no push/pull, because a member that joins a
 * quiet cluster has just received the complete list. */
void anti_entropy_note_arrivals(struct swim *swim, uint32_t count, bool own_join);

/* Notes that the local process has paused for so long that it may have missed updates. */
void anti_entropy_note_pause(struct swim *swim);

void anti_entropy_on_periodic_timer(struct swim *swim);
void anti_entropy_on_churn_timer(struct swim *swim);

#endif
