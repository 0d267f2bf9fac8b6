/* One membership core by itself. The test is everybody else: it says what the others say, moves the
 * clock, and sees each message that the member sends, with its time and its receiver. Where a
 * virtual network shows what a cluster does, this shows that one rule is kept. */
#ifndef TESTS_SWIM_NODE_H
#define TESTS_SWIM_NODE_H

#include "swim_internal.h"

#include "message.h"

enum { SWIM_NODE_SENT_MAX = 8192 };

struct sent_message {
    enum message_type type;
    uint64_t at;
    uint32_t datagram; /* counted from 1: what went together has the same number */
    uint32_t datagram_size;
    uint8_t to;        /* the last byte of the address: the number of the member */
    uint32_t sequence; /* of a ping, indirect ping, ack or nack */
    uint32_t incarnation;
    char node[16], from[16]; /* whom it is about; who accuses */
    uint8_t target;          /* of an indirect ping, as `to`; or where an alive message says */
    uint8_t source;          /* that a ping or indirect ping names, as `to` */
    bool nack;               /* it asks for one */
    bool checked;            /* its datagram has a checksum */
};

struct opened { /* a stream */
    uint32_t stream;
    uint64_t at;
    uint8_t to;
};

/* The member is "m1" at 10.0.0.1, the others "mN" at 10.0.0.N, all on port 7946. */
struct swim_node {
    struct core core;
    struct swim *swim;
    struct intern_pool pool;
    struct wire_codec codec;
    struct random random;
    struct sent_message sent[SWIM_NODE_SENT_MAX];
    uint32_t sent_count, datagrams;
    struct opened opened[SWIM_NODE_SENT_MAX];
    uint32_t opened_count;
    uint32_t closed;       /* the stream that it closed last, or 0 */
    struct buffer written; /* on streams, by the last effect */
    uint32_t round_trips;  /* reported to the layer above */
    uint64_t round_trip;   /* the last of them */
    struct {
        uint32_t count;
        struct effect last; /* without what its spans point to */
    } reports[EFFECT_SWIM_DUPLICATE_NAME + 1];
    struct buffer join_error; /* of the last join that was reported */
    struct buffer log;
    bool auto_ack; /* each ping is answered as it comes in */
};

/* `config` may be NULL: the LAN profile. It sends nothing compressed. */
struct swim_node *swim_node_new(uint64_t seed, const struct swim_config *config);
void swim_node_free(struct swim_node *node);

/* Lets the time pass, timer by timer. */
void swim_node_run(struct swim_node *node, uint64_t duration);
/* The process stands still for so long, and then looks at its timers. */
void swim_node_stall(struct swim_node *node, uint64_t duration);
/* Forgets what was said, written, opened, closed and reported so far. */
void swim_node_clear(struct swim_node *node);
/* Takes what the member wants to have done; needed after a direct call into the core only. */
void swim_node_drain(struct swim_node *node);

/* Members m2 to m`last` come to life, and the news of it has been passed on. */
void swim_node_add_peers(struct swim_node *node, uint32_t last);

/* Member `by` sends a message. */
void swim_node_receive(struct swim_node *node, uint32_t by, enum message_type type,
                       const struct msgpack_structure *structure, const void *message);
void swim_node_receive_alive(struct swim_node *node, uint32_t member, uint32_t incarnation);
/* As swim_node_receive_alive, of a member that speaks the protocol up to this version, with tags. */
void swim_node_receive_alive_with(struct swim_node *node, uint32_t member, uint32_t incarnation,
                                  uint8_t protocol_max, const char *meta);
void swim_node_receive_suspect(struct swim_node *node, uint32_t member, uint32_t incarnation,
                               uint32_t from);
void swim_node_receive_dead(struct swim_node *node, uint32_t member, uint32_t incarnation,
                            uint32_t from);
void swim_node_receive_ack(struct swim_node *node, uint32_t by, uint32_t sequence);
void swim_node_receive_nack(struct swim_node *node, uint32_t by, uint32_t sequence);
/* A state exchange of somebody who says this one thing. */
void swim_node_receive_state(struct swim_node *node, uint32_t member, uint32_t incarnation,
                             enum node_state state);
/* The same on a stream that is open. */
void swim_node_receive_state_on(struct swim_node *node, uint32_t stream, uint32_t member,
                                uint32_t incarnation, enum node_state state);

const struct member_record *swim_node_record(const struct swim_node *node, uint32_t member);
enum node_state swim_node_state_of(const struct swim_node *node, uint32_t member);

/* Messages of this type so far; `member` 0: about anybody. */
uint32_t swim_node_count_sent(const struct swim_node *node, enum message_type type,
                              uint32_t member);
/* The last of them; there must be one. */
const struct sent_message *swim_node_last_sent(const struct swim_node *node, enum message_type type,
                                               uint32_t member);
/* The last report of this kind to the layer above; there must be one since `swim_node_clear`. */
const struct effect *swim_node_report(const struct swim_node *node, enum effect_kind kind);
/* Lets time pass until the next message of this type, a minute at most. */
const struct sent_message *swim_node_next_sent(struct swim_node *node, enum message_type type);

#endif
