/* Settings of the membership core. Durations are nanoseconds. */
#ifndef SWIM_CONFIG_H
#define SWIM_CONFIG_H

#include "effect.h"
#include "packet.h"
#include "time_units.h"

/* Rules that an evaluation leaves out, one at a time, to measure what each is worth. */
enum swim_rule {
    SWIM_RULE_BUDDY = 1,         /* a suspect that is probed hears that it is suspected */
    SWIM_RULE_NACKS = 2,         /* helpers say that they got no answer either */
    SWIM_RULE_CONFIRMATIONS = 4, /* more accusers shorten a suspicion, and are passed on */
    SWIM_RULE_LAST_PING = 8,     /* a suspect is pinged before it is declared failed */
    SWIM_RULE_SECOND_PROBE = 32, /* a process that stood still probes again before it accuses */
    SWIM_RULE_PROMPT = 64,       /* news after a silence does not wait for the next gossip tick */
    SWIM_RULE_CATCH_UP = 128,    /* after many arrivals, members exchange their lists soon */
};

struct swim_config {
    struct span name;          /* borrowed during swim_init only; 1 to MEMBER_NAME_SIZE_MAX bytes */
    struct span meta;          /* likewise; at most META_SIZE_MAX bytes */
    struct endpoint advertise; /* where others reach this member */
    bool advertise_mapped;     /* send an IPv4 address in its 16-byte form, as Serf does when
                              it is bound to 0.0.0.0 */
    uint16_t bind_port;        /* what a port of 0 from a peer stands for */
    uint8_t versions[VERSIONS_SIZE]; /* as in an alive message: of memberlist, then of Serf */

    uint64_t tcp_timeout;                /* for each step on a stream, the connect included */
    uint32_t indirect_checks;            /* helpers that ping a target that did not answer */
    uint32_t retransmit_mult;            /* news is sent this often for each digit of the members */
    uint64_t suspicion_time;             /* for a suspect to refute, if others accuse it, too */
    uint32_t suspicion_confirmations;    /* others that have to */
    uint32_t suspicion_max_timeout_mult; /* that time by this, while no others accuse */
    uint64_t push_pull_interval;         /* between state exchanges; 0: none */
    uint64_t probe_timeout;              /* for an ack, before others are asked to try */
    uint64_t probe_interval;             /* from one probe to the next; 0: none */
    uint32_t awareness_max_multiplier; /* a member in bad health probes this much slower at most */
    uint32_t gossip_nodes;             /* members that each round of gossip goes to */
    uint64_t gossip_interval;          /* between rounds while there is news; 0: no gossip */
    uint64_t gossip_to_the_dead_time;  /* failed members hear gossip for so long, to refute */
    bool tcp_pings;                    /* with the helpers, the member itself tries TCP */
    uint32_t udp_buffer_size; /* bytes of a gossip datagram before encryption is set aside */

    struct keyring *keyring; /* borrowed for the life of the core; NULL: no encryption */
    struct span label;       /* borrowed for the life of the core; at most LABEL_SIZE_MAX bytes */
    enum label_mode label_mode;    /* whether labels are sent and wanted */
    bool skip_inbound_label_check; /* something else has checked labels and taken them off */
    bool verify_incoming;          /* with a keyring, plaintext is refused */
    bool verify_outgoing;          /* with a keyring, what is sent is encrypted */
    bool compress;                 /* datagrams and streams that become smaller by it */

    unsigned left_out; /* a sum of enum swim_rule; 0 in every agent */

    uint32_t members_expected; /* room is made for so many at the start, if there is memory; 0 */

    /* Limits on what peers can make grow. */
    uint32_t members_max;     /* records in the table */
    uint32_t streams_max;     /* streams at once */
    size_t stream_bytes_max;  /* bytes held for all incoming streams together */
    enum log_level log_level; /* below it nothing is formatted */
};

/* The three profiles (memberlist specification, section 8), with everything but the name, the
 * metadata and the addresses filled in. */
void swim_config_lan(struct swim_config *config);
void swim_config_wan(struct swim_config *config);
void swim_config_local(struct swim_config *config);

#endif
