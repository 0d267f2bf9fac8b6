/* A member of a Serf cluster inside your program.
 *
 *     config = cserf_config_new();
 *     cserf_config_set_name(config, "web-1");
 *     cserf_config_on_event(config, my_event, NULL);
 *     member = cserf_member_new(config, &error);
 *     cserf_config_free(config);
 *     struct pollfd wait = {cserf_member_descriptor(member), POLLIN, 0};
 *     while (cserf_member_dispatch(member, &error) == CSERF_OK)
 *         poll(&wait, 1, -1);
 *
 * Call cserf_member_dispatch whenever the descriptor is readable. If that is delayed by a second or
 * two, the other members suspect this one, and a few seconds later they declare it failed.
 *
 * Callbacks are made only from cserf_member_dispatch, one at a time, in the order of events. They
 * may call any function in this header except cserf_member_dispatch. They must return normally,
 * and not by an exception or longjmp.
 *
 * Threads: different members and RPC clients can be used on different threads. Threads that share a
 * member must hold a mutex during each call, but not while they poll; a call from another thread
 * makes the descriptor readable. The library starts a thread to write the snapshot, but makes no
 * callbacks from it.
 *
 * Processes: create the member in the process that dispatches it. A forked child must not use its
 * parent's member, and keeps the port in use until it frees the member, execs or exits. Freeing it
 * there does not affect the parent, and neither does cserf_member_leave, which returns CSERF_CLOSED.
 * All this also holds for a child that is forked in a callback, which need not return from it.
 *
 * Outages: cserf_config_on_dropped says when to discard stale state, cserf_config_on_gap reports
 * missed events, and cserf_config_on_reachability names peers to avoid. Do not act as the owner of a
 * key while cserf_member_list_state says that the member is isolated. If the member's descriptor and
 * a client's socket are both readable, dispatch first. After a pause, your program then learns that
 * it was dropped before it serves stale data.
 *
 * The library installs no signal handlers, and changes nothing in the process except its own
 * descriptors. Only cserf_member_free can block, and only with a snapshot. It prints a message and
 * aborts only if one of its own assertions fails, which is a bug in the library. */
#ifndef CSERF_MEMBER_H
#define CSERF_MEMBER_H

#include <cserf/types.h>

#ifdef __cplusplus
extern "C" {
#endif

/* --- configuration --- */

/* Setters copy their arguments, and return nothing. If one fails, cserf_member_new reports the
 * first error, which includes a `config` of NULL. A value of NULL or 0 restores the default. */
struct cserf_config;

CSERF_API struct cserf_config *cserf_config_new(void);         /* NULL if memory runs out */
CSERF_API void cserf_config_free(struct cserf_config *config); /* NULL is ignored */

/* Name of the member, unique in the cluster. Default: the host name. */
CSERF_API void cserf_config_set_name(struct cserf_config *config, const char *name);

/* Address for gossip, over UDP and TCP: "ADDRESS", "ADDRESS:PORT" or ":PORT". The address must be
 * numeric, and an IPv6 address with a port needs brackets. With port 0, the system chooses a port.
 * Two members or agents on one machine need different addresses or ports. Default: all IPv4 and
 * IPv6 addresses, port 7946.
 *
 * A subnet, such as "10.1.0.0/24", "10.1.0.0/24:8000" or "[fd00:1::/64]:8000", stands for this
 * machine's address in it. cserf_member_new looks that up once, and fails if there is none. */
CSERF_API void cserf_config_set_bind(struct cserf_config *config, const char *address);

/* Address that the other members use to reach this one, in the same form. Default: the bound
 * address, or else the first private address of the machine. If there is none,
 * cserf_member_new fails. */
CSERF_API void cserf_config_set_advertise(struct cserf_config *config, const char *address);

enum cserf_profile { CSERF_PROFILE_LAN = 0, CSERF_PROFILE_WAN = 1, CSERF_PROFILE_LOCAL = 2 };

/* Timing profile of the protocol. All members should use the same one. Default: LAN. */
CSERF_API void cserf_config_set_profile(struct cserf_config *config, enum cserf_profile profile);

/* The next four are the agent's settings of the same names. */

/* How long a suspect member has to respond before it is declared failed, up to an hour. Default: 4 s
 * with the LAN profile, 30 s with WAN and 3 s with LOCAL. */
CSERF_API void cserf_config_set_suspicion_time(struct cserf_config *config, uint32_t time_ms);

/* How long a peer's machine may be silent before this member lists it as unreachable, from 200 to
 * 5,000 ms. 500 suits most networks. Default: off. */
CSERF_API void cserf_config_set_failover_time(struct cserf_config *config, uint32_t time_ms);

/* Time after which a failed member is reaped, and a user event expires. Default: 24 hours. */
CSERF_API void cserf_config_set_reconnect_timeout(struct cserf_config *config, uint32_t time_ms);

/* Time after which a member that left gracefully is reaped. Default: 24 hours. */
CSERF_API void cserf_config_set_tombstone_timeout(struct cserf_config *config, uint32_t time_ms);

/* Adds or changes a tag. A NULL value is the empty string. The encoded tags are limited to 512
 * bytes in total. */
CSERF_API void cserf_config_set_tag(struct cserf_config *config, const char *key,
                                    const char *value);

/* Adds a key in base64: 16, 24 or 32 bytes, as from `serf keygen`. The first key encrypts, and all
 * keys decrypt. Without keys, gossip is not encrypted. */
CSERF_API void cserf_config_add_key(struct cserf_config *config, const char *key);

/* Label of the cluster. Only members with the same label can join. HashiCorp Serf 0.9.4 agents
 * cannot join a cluster that has a label. */
CSERF_API void cserf_config_set_label(struct cserf_config *config, const char *label);

/* File that stores the known members and the Lamport clocks. After a restart, the member rejoins
 * the cluster through those members. With `rejoin_after_leave`, it does so even after a graceful
 * leave. */
CSERF_API void cserf_config_set_snapshot(struct cserf_config *config, const char *path,
                                         bool rejoin_after_leave);

/* Whether cserf_member_retry_join keeps checking its addresses for other members after joining,
 * about once a minute. This merges clusters that formed separately. Default: only with a label or a
 * key, because an address may since have been reused by another cluster. */
CSERF_API void cserf_config_set_retry_watch(struct cserf_config *config, bool watch);

/* Batches member events for `period_ms`, or until none has occurred for `quiet_ms`, and reports
 * only the last change of each member. Default: every change is reported immediately. */
CSERF_API void cserf_config_set_coalescing(struct cserf_config *config, uint32_t period_ms,
                                           uint32_t quiet_ms);

/* Sets the callback for member events, user events, queries and CSERF_EVENT_STOPPED. */
CSERF_API void cserf_config_on_event(struct cserf_config *config, cserf_event_callback *callback,
                                     void *context);

/* Sets the callback for user events that this member has missed and cannot recover, because it was
 * away for too long. With or without it, such a gap is logged as a warning. */
CSERF_API void cserf_config_on_gap(struct cserf_config *config, cserf_gap_callback *callback,
                                   void *context);

/* Reports that other members may have listed this one as failed or left and taken over its work, as
 * after a pause or a network partition. Discard what may have become stale, such as a cache. The call
 * precedes any query that is delivered after the member has found out. One outage can cause several
 * calls. */
typedef void cserf_dropped_callback(void *context);
CSERF_API void cserf_config_on_dropped(struct cserf_config *config,
                                       cserf_dropped_callback *callback, void *context);

/* Reports that a live peer has become unreachable or is reachable again, as `node->unreachable` says.
 * It needs a failover time, and is never coalesced. If the peer fails or leaves in between, the second
 * call comes when it is alive again, unless it has been reaped. The verdict is local, so use it to
 * steer traffic, and not to decide who owns a key. */
typedef void cserf_reachability_callback(void *context, const struct cserf_node *node);
CSERF_API void cserf_config_on_reachability(struct cserf_config *config,
                                            cserf_reachability_callback *callback, void *context);

/* Receives each log line at `level` or above, as "component: message" without a timestamp or
 * newline. */
typedef void cserf_log_callback(void *context, enum cserf_log_level level, const char *line);
CSERF_API void cserf_config_on_log(struct cserf_config *config, enum cserf_log_level level,
                                   cserf_log_callback *callback, void *context);

/* Receives all keys of this member after `serf keys` or cserf_member_keys has changed them, in
 * base64 and with the primary key first. Store them for the next start, and return whether that
 * succeeded; a failure is reported to the member that sent the command. Without this callback, new
 * keys are lost when the member is freed. */
typedef bool cserf_keys_callback(void *context, const char *const *keys, size_t count);
CSERF_API void cserf_config_on_keys(struct cserf_config *config, cserf_keys_callback *callback,
                                    void *context);

/* --- lifecycle --- */

struct cserf_member;

/* Opens the sockets and starts the member. Returns NULL on failure. The configuration can then be
 * freed or reused. */
CSERF_API struct cserf_member *cserf_member_new(const struct cserf_config *config,
                                                struct cserf_error *error);

/* Closes the member immediately. Unless it has begun to leave, the other members see a failure.
 * Pending callbacks are never made. With a snapshot, this waits for the disk, and the user events,
 * leaves and failures that have not been delivered yet arrive after the next start. NULL is
 * ignored. */
CSERF_API void cserf_member_free(struct cserf_member *member);

/* Returns a descriptor that is readable when there is work to do. It stays the same until the
 * member is freed. Use it with poll, select, epoll or any event loop library. In an edge-triggered
 * loop, call cserf_member_dispatch once for each edge. */
CSERF_API int cserf_member_descriptor(const struct cserf_member *member);

/* Handles packets and timers without blocking, and makes the callbacks. Returns CSERF_CLOSED after
 * CSERF_EVENT_STOPPED or if a callback has freed the member, and CSERF_BUSY inside a callback. */
CSERF_API enum cserf_code cserf_member_dispatch(struct cserf_member *member,
                                                struct cserf_error *error);

/* Return the address that the member listens on and the one that it advertises, as "ADDRESS:PORT"
 * or "[ADDRESS]:PORT". The strings are valid until the member is freed. */
CSERF_API const char *cserf_member_bound(const struct cserf_member *member);
CSERF_API const char *cserf_member_advertised(const struct cserf_member *member);

/* --- commands --- */

/* Reports the outcome of a command that returned CSERF_OK. `error` has the code CSERF_OK, or
 * CSERF_REFUSED with the reason. It is called once, from a later dispatch, but not after
 * CSERF_EVENT_STOPPED. Pass NULL if you do not need it. */
typedef void cserf_done_callback(void *context, const struct cserf_error *error);

/* Reports the outcome of a join. `contacted` is the number of addresses that answered. The code is
 * CSERF_OK if at least one did, even if that was this member's own address. */
typedef void cserf_join_callback(void *context, const struct cserf_error *error,
                                 unsigned contacted);

/* Joins the members at these addresses ("HOST" or "HOST:PORT"). With `replay`, user events from
 * before the join are delivered, too. */
CSERF_API enum cserf_code cserf_member_join(struct cserf_member *member,
                                            const char *const *addresses, size_t count, bool replay,
                                            cserf_join_callback *done, void *context,
                                            struct cserf_error *error);

/* Joins in the background, which is what a service should do at startup. It retries until another
 * member answers, at intervals of up to `interval_ms`, and starts again whenever the member is
 * alone. The member has joined when it gets CSERF_EVENT_JOIN for another member.
 *
 * If `max_attempts` is above 0, CSERF_EVENT_STOPPED is delivered after that many failed retries,
 * but not before `max_attempts` times `interval_ms` has passed. Another call replaces the
 * addresses, and a `count` of 0 stops the retries. */
CSERF_API enum cserf_code cserf_member_retry_join(struct cserf_member *member,
                                                  const char *const *addresses, size_t count,
                                                  uint32_t interval_ms, uint32_t max_attempts,
                                                  bool replay, struct cserf_error *error);

/* Leaves the cluster gracefully, which usually takes about a second. Free the member after the
 * callback. A second call completes together with the first. */
CSERF_API enum cserf_code cserf_member_leave(struct cserf_member *member, cserf_done_callback *done,
                                             void *context, struct cserf_error *error);

/* Marks a failed member as left. With `prune`, it is also removed from every member list. */
CSERF_API enum cserf_code cserf_member_force_leave(struct cserf_member *member, const char *name,
                                                   bool prune, cserf_done_callback *done,
                                                   void *context, struct cserf_error *error);

/* Replaces all tags of this member. To change just one, also pass the others from
 * cserf_member_self. */
CSERF_API enum cserf_code cserf_member_set_tags(struct cserf_member *member,
                                                const struct cserf_tag *tags, size_t count,
                                                cserf_done_callback *done, void *context,
                                                struct cserf_error *error);

/* Sends a user event to all members, including this one. The encoded event is limited to 512 bytes,
 * which leaves about 480 for the name and payload. Returns CSERF_REFUSED if it is larger, or if too
 * many events are queued. With `coalesce`, a member may deliver only the last of several events
 * with this name. If this member has not joined a cluster yet, the others receive the event once
 * it has. */
CSERF_API enum cserf_code cserf_member_user_event(struct cserf_member *member, const char *name,
                                                  const void *payload, size_t payload_size,
                                                  bool coalesce, struct cserf_error *error);

/* Like cserf_member_user_event, and calls back once another member has confirmed the event, or at
 * once if the cluster has never had another member. After `timeout_ms` (at least 1), the callback
 * gets CSERF_REFUSED, although the event may still arrive. Use this for the last event before
 * cserf_member_free. */
CSERF_API enum cserf_code
cserf_member_user_event_sent(struct cserf_member *member, const char *name, const void *payload,
                             size_t payload_size, bool coalesce, uint32_t timeout_ms,
                             cserf_done_callback *done, void *context, struct cserf_error *error);

/* Sends a query to all members, including this one, or to those that `options` selects. NULL means
 * CSERF_QUERY_OPTIONS. The encoded query is limited to 1,024 bytes. The callback receives
 * acknowledgments and responses, and finally CSERF_ANSWER_DONE. Returns the ID of the query, or 0
 * on failure. */
CSERF_API uint64_t cserf_member_query(struct cserf_member *member, const char *name,
                                      const void *payload, size_t payload_size,
                                      const struct cserf_query_options *options,
                                      cserf_answer_callback *callback, void *context,
                                      struct cserf_error *error);

/* Stops the callbacks of a query. Call it once a query is answered, because the query otherwise stays
 * open until its timeout, and only 1,024 can be open. The ID of a query that has already finished is
 * ignored. */
CSERF_API void cserf_member_query_cancel(struct cserf_member *member, uint64_t query);

/* Installs, uses, removes or lists keys on all members, including this one, which must already have
 * a key. `key` is in base64, or NULL for listing. `done` may be NULL. It receives the members'
 * reports, with CSERF_OK if all of them succeeded and otherwise CSERF_REFUSED with a summary.
 *
 * To rotate a key, install the new one, use it, and remove the old one. Take each step only after
 * the previous one has succeeded. */
CSERF_API enum cserf_code cserf_member_keys(struct cserf_member *member,
                                            enum cserf_key_operation operation, const char *key,
                                            cserf_key_report_callback *done, void *context,
                                            struct cserf_error *error);

/* Responds to a CSERF_EVENT_QUERY. Call it at most once per query, from the callback or at any time
 * until the query times out. The encoded response is limited to 1,024 bytes. */
CSERF_API enum cserf_code cserf_member_respond(struct cserf_member *member, uint64_t query,
                                               const void *payload, size_t payload_size,
                                               struct cserf_error *error);

/* --- members and status --- */

/* Iterates over the members: start with *position = 0, and stop at NULL. Every node returned by these
 * three functions stays valid and unchanged until the next cserf_member_dispatch or
 * cserf_member_free. They also return NULL if the member has stopped or memory runs out. */
CSERF_API const struct cserf_node *cserf_member_next(struct cserf_member *member,
                                                     uint32_t *position);
CSERF_API const struct cserf_node *cserf_member_find(struct cserf_member *member,
                                                     const char *name); /* NULL if unknown */
CSERF_API const struct cserf_node *cserf_member_self(struct cserf_member *member);

/* Estimates the round-trip time between two members in milliseconds, from their network
 * coordinates. If `to` is NULL, this member is used. Returns CSERF_REFUSED if a member is unknown
 * or has not answered a probe from this member yet. */
CSERF_API enum cserf_code cserf_member_rtt(const struct cserf_member *member, const char *from,
                                           const char *to, double *rtt_ms,
                                           struct cserf_error *error);

/* Status of this member: CSERF_ALIVE, CSERF_LEAVING or CSERF_LEFT, and CSERF_NONE when it has
 * stopped. */
CSERF_API enum cserf_status cserf_member_status(const struct cserf_member *member);

enum cserf_list_state {
    CSERF_LIST_USABLE = 0,
    CSERF_LIST_NOT_JOINED = 1, /* it is still looking for its cluster, or has stopped */
    CSERF_LIST_ISOLATED = 2    /* it has lost all other members, or stopped waiting for them */
};

/* Returns whether the member list can be trusted, in constant time. Unless it is usable, the member
 * may wrongly take itself for the owner of every key. */
CSERF_API enum cserf_list_state cserf_member_list_state(const struct cserf_member *member);

/* Set `size` before calling cserf_member_stats. The library fills in the fields that both its
 * version and yours have. */
struct cserf_stats {
    size_t size;                    /* sizeof(struct cserf_stats) */
    uint32_t members, failed, left; /* `members` includes those that failed or left */
    uint32_t health_score;          /* 0 is healthy; higher values mean that this member is slow */
    uint32_t intent_queue, event_queue, query_queue;
    uint64_t member_time, event_time, query_time; /* Lamport clocks */
    bool encrypted;
};

CSERF_API void cserf_member_stats(const struct cserf_member *member, struct cserf_stats *stats);

#ifdef __cplusplus
}
#endif

#endif
