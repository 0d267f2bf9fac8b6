/* One member of the Serf layer by itself. The test is all others: it says what they say, and sees
 * each message of this layer that the member sends. swim_node.h does the same one layer below. */
#ifndef TESTS_SERF_NODE_H
#define TESTS_SERF_NODE_H

#include "serf_internal.h"
#include "serf_message.h"
#include "virtual_network.h"

enum { SERF_NODE_SENT_MAX = 8192 };

struct sent_serf_message {
    enum serf_message_type type;
    uint64_t at;
    uint32_t datagram; /* counted from 1: what went together has the same number */
    uint8_t to;        /* the last byte of the address: the number of the member */
    uint64_t ltime;
    uint32_t id, flags; /* of a query or an answer to one */
    char name[32];      /* whom an intent is about; who answers; the name of an event or a query */
    uint8_t payload[256]; /* of an answer */
    size_t payload_size;
};

/* The member is "m1" at 10.0.0.1, the others "mN" at 10.0.0.N. It probes nobody and exchanges
 * states with nobody. */
struct serf_node {
    struct network *network;
    struct host *host;
    struct serf *serf;
    struct random random;
    struct wire_codec codec;
    struct sent_serf_message sent[SERF_NODE_SENT_MAX];
    uint32_t sent_count, datagrams;
    bool peers_in_overlay; /* who comes to life from now on is a member of cserf, not of Serf */
};

/* For serf_node_new, to be changed by the test. Events are delivered without a delay. */
struct serf_config serf_node_config(void);
/* `config` may be NULL. */
struct serf_node *serf_node_new(const struct serf_config *config);
void serf_node_free(struct serf_node *node);

void serf_node_run(struct serf_node *node, uint64_t duration);
/* Members m2 to m`last` are alive, and nothing more is to be said of it. */
void serf_node_add_peers(struct serf_node *node, uint32_t last);

void serf_node_receive_alive(struct serf_node *node, uint32_t member, uint32_t incarnation);
/* The same with metadata, which is what the tags of a member become. */
void serf_node_receive_alive_with(struct serf_node *node, uint32_t member, uint32_t incarnation,
                                  const char *meta);
/* If the member itself says so, it has left. */
void serf_node_receive_dead(struct serf_node *node, uint32_t member, uint32_t incarnation,
                            uint32_t from);
void serf_node_receive_suspect(struct serf_node *node, uint32_t member, uint32_t incarnation,
                               uint32_t from);
void serf_node_receive_join(struct serf_node *node, const char *name, uint64_t ltime);
void serf_node_receive_leave(struct serf_node *node, const char *name, uint64_t ltime, bool prune);
void serf_node_receive_event(struct serf_node *node, const char *name, const char *payload,
                             uint64_t ltime);
/* Named "q", from m9. */
void serf_node_receive_query(struct serf_node *node, uint32_t id, uint64_t ltime);
/* Any message of this layer. */
void serf_node_receive(struct serf_node *node, enum serf_message_type type,
                       const struct msgpack_structure *structure, const void *message);

struct remote_state {
    uint64_t clock, event_clock, query_clock;
    const char *member, *left, *event; /* one of each, or NULL */
    uint64_t member_ltime, left_ltime, event_ltime;
    bool join;
};
/* The Serf layer's part of a state exchange. */
void serf_node_receive_state(struct serf_node *node, const struct remote_state *state);
/* The same as bytes, right or wrong. */
void serf_node_receive_encoded_state(struct serf_node *node, struct span state, bool join);

/* Messages of this type that were sent so far; `name` NULL: about anybody. */
uint32_t serf_node_count_sent(const struct serf_node *node, enum serf_message_type type,
                              const char *name);
/* The last of them; there must be one. */
const struct sent_serf_message *serf_node_last_sent(const struct serf_node *node,
                                                    enum serf_message_type type);
/* How often the application saw this line (as struct host has them). */
uint32_t serf_node_count_events(struct serf_node *node, const char *line);

#endif
