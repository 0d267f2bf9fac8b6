/* The members that are expected to respond to a query.
 *
 * `serf query -until-complete`, `-until-acks` and `serf status -all` use this to finish early, and
 * to name the members that stayed silent. The protocol does not say who a query reaches, so the
 * command works it out: it takes the live members and applies the query's filters with the same
 * matcher that agents use. That works with Serf agents too. */
#ifndef CLI_RESPONDERS_H
#define CLI_RESPONDERS_H

#include "client_requests.h"
#include "text_map.h"

enum responder_state {
    RESPONDER_NOT_SELECTED, /* the filters exclude this member */
    RESPONDER_PENDING,
    RESPONDER_ANSWERED,
    RESPONDER_GONE, /* failed or left without answering */
};

/* A zeroed struct is a valid, empty set. */
struct responders {
    struct member_list list;
    enum responder_state *states; /* owned; one for each member of `list` */
    size_t selected;              /* number of members that the query reaches */
    size_t pending;               /* number of members in RESPONDER_PENDING */
    bool by_service;              /* for messages: the filters include those of -service */
};

/* Subscribes to the events of members that fail or leave, and then fetches the live members, so
 * that no departure is missed. Each of the two requests may take `timeout` nanoseconds. Returns
 * false with the reason in `error`; the set is then empty. Call responders_fini in either case. */
bool responders_fetch(struct responders *responders, struct rpc_client *client,
                      const struct rpc_query *query, uint64_t timeout, struct buffer *error);
void responders_fini(struct responders *responders);

/* Applies the query's filters to a `list` that the caller has filled in, whatever the status of its
 * members, and replaces any earlier selection. Returns false with the reason in `error`. */
bool responders_select(struct responders *responders, const struct rpc_query *query,
                       struct buffer *error);

/* Records that a member has answered or is gone. An answer is final. Members that are unknown or
 * not selected are ignored. */
void responders_mark(struct responders *responders, struct span name, enum responder_state state);

/* Appends the selected members that have not answered, as in "db-1, web-2 (gone)". */
void responders_append_silent(const struct responders *responders, struct buffer *out);

/* Appends the members that `nodes`, a query's -node list, names but that the query cannot reach, as
 * in "web-9 (not a live member)". The list continues whatever `out` already contains. */
void responders_append_unreached(const struct responders *responders, const struct text_list *nodes,
                                 struct buffer *out);

#endif
