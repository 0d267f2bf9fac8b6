#ifndef CLI_RESPONDERS_H
#define CLI_RESPONDERS_H

#include "client_requests.h"

/* A query with -until-complete or -until-acks ends when all members have answered that were
 * alive when it was sent, and that its filters select. The agent selects them, so this works
 * with agents of HashiCorp Serf, too. */
enum awaited_state {
    NOT_ASKED,
    AWAITED,
    ANSWERED,
    GONE, /* without an answer */
};

struct awaited {
    struct member_list list;
    enum awaited_state *states; /* owned; of the members of the list */
    size_t count;               /* that are AWAITED */
};

/* Opens a stream of members that fail or leave, then reads the list of live members. False with
 * the reason in `error`. Call awaited_fini in any case. */
bool awaited_ask(struct awaited *awaited, struct rpc_client *client, const struct rpc_query *query,
                 struct buffer *error);
void awaited_fini(struct awaited *awaited);

/* The member has answered, or is gone. */
void awaited_end(struct awaited *awaited, struct span name, enum awaited_state state);

/* Appends the names of the members that were asked and have not answered, as "db-1, web-2 (gone)". */
void awaited_append_silent(const struct awaited *awaited, struct buffer *out);

#endif
