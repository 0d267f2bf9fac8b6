/* The snapshot: what a member remembers over a restart, as lines of text (Serf specification,
 * section 8, which is also Serf's format).
 *
 *     alive: NAME IP:PORT     a member was alive; the last word is the address. Without a port it
 *                             is the own one
 *     not-alive: NAME         it left or failed
 *     clock: N                the last time that the member clock stood for; likewise
 *     event-clock: N          for user events
 *     query-clock: N          and for queries
 *     leave                   this member left gracefully: all of the above is forgotten
 *     # failed: NAME IP:PORT SECONDS
 *                             it failed at that time (of day, since 1970), and may come back
 *     # event-held: N MARK    a user event of this time waits to be coalesced
 *     # events-delivered      none waits any more
 *     # member-held: leave|failed ALIVE
 *                             the event that says so waits to be coalesced; the member as it is
 *                             gossiped, in base64
 *     # members-delivered     none waits any more
 *
 * The last five are ours. Serf takes them for comments, and drops them when it rewrites
 * the file; what is beyond our understanding in them is a comment to us, too.
 *
 * The core writes such lines as EFFECT_RECORD. A host that has a file appends them, and hands the
 * file's bytes to snapshot_read before the member's next life. */
#ifndef SERF_SNAPSHOT_H
#define SERF_SNAPSHOT_H

#include "effect.h"
#include "intern.h"

enum {
    SNAPSHOT_PEERS_MAX = 1048576, /* names, alive and failed; as many as a member table holds */
    SNAPSHOT_HELD_MAX = 4096,     /* events that wait; as many as are held back */
    SNAPSHOT_LINE_MAX = 2048,     /* the longest line that is written, with its newline */
};

#define SNAPSHOT_SECONDS_MAX UINT64_C(0xffffffffff) /* later times of a failure mean nothing */

struct snapshot_peer {
    struct atom *name;        /* one reference held */
    struct endpoint endpoint; /* port 0: the line names none, and the member's own is meant */
    uint64_t failed_at;       /* seconds since 1970; 0: it was alive at the end */
};

struct snapshot_event { /* a user event that was not delivered */
    uint64_t ltime;
    uint32_t mark; /* tells it from others of that time: event_mark */
};

/* A number that the snapshot knows an event by: others of the same Lamport time have another. */
uint32_t event_mark(struct span name, struct span payload);

struct snapshot_departure { /* a member event that was not delivered */
    struct atom *identity;  /* one reference held */
    enum member_event_type type;
};

struct snapshot {
    struct intern_pool *pool;    /* borrowed */
    struct snapshot_peer *peers; /* owned: who was alive at the end, or had failed */
    uint32_t peer_count;
    struct hash_index index;
    uint64_t clock, event_clock, query_clock; /* 0: none was recorded */
    struct snapshot_event *held;              /* owned */
    uint32_t held_count;
    uint32_t held_oldest; /* when there are SNAPSHOT_HELD_MAX: gives way to the next one */
    struct snapshot_departure *departures; /* owned */
    uint32_t departure_count;
    uint32_t leaves_ignored;
    uint32_t peers_forgotten;           /* by the last leave, this member included */
    uint32_t bad_lines, first_bad_line; /* lines that mean nothing, skipped; counted from 1 */
    size_t complete_bytes;              /* what comes after them was torn */
    bool newline_missing;               /* after them, and before anything may be appended */
    uint64_t
        ended_by; /* seconds since 1970; by then its member had ended; from the host, 0: unknown */
};

void snapshot_init(struct snapshot *snapshot, struct intern_pool *pool);
void snapshot_fini(struct snapshot *snapshot);

/* Reads a whole file. Later lines override earlier ones; a line that is not understood is counted
 * and skipped; a last line without its newline is taken where it can't be a torn one that does
 * harm. What editors add (a byte order mark, other line ends, blanks) changes nothing.
 * `rejoin_after_leave`: "leave" lines forget nothing. False when memory is out. */
bool snapshot_read(struct snapshot *snapshot, struct span file, bool rejoin_after_leave);

/* Lines that have no more to say. */
#define SNAPSHOT_LEAVE             "leave\n"
#define SNAPSHOT_EVENTS_DELIVERED  "# events-delivered\n"
#define SNAPSHOT_MEMBERS_DELIVERED "# members-delivered\n"

/* Append one line each. The name has 1 to MEMBER_NAME_SIZE_MAX bytes, none of them a newline;
 * `failed_at` is 0 if it is alive; `clock` is "clock", "event-clock" or "query-clock". */
void snapshot_write_peer(struct buffer *out, struct span name, const struct endpoint *endpoint,
                         uint64_t failed_at);
void snapshot_write_not_alive(struct buffer *out, struct span name);
void snapshot_write_time(struct buffer *out, const char *clock, uint64_t time);
void snapshot_write_event_held(struct buffer *out, const struct snapshot_event *event);
void snapshot_write_departure(struct buffer *out, enum member_event_type type,
                              const struct atom *identity);

#endif
