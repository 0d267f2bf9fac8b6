/* A bounded log of what has happened, which lets an operator see the next morning what went on
 * during the night.
 *
 * Two rules keep a flood from pushing out the rest. Members, user events and findings have separate
 * logs. And a full log first drops the old entries of its noisiest sources, such as a flapping
 * member or a periodic event. The history remembers what it has dropped, so that it can say how far
 * back it is complete. The logs have a fixed size, and their pages are touched only as they fill. */
#ifndef DIAGNOSIS_HISTORY_H
#define DIAGNOSIS_HISTORY_H

#include "json_writer.h"

enum {
    HISTORY_MEMBERS_SIZE = 384 * 1024, /* bytes; an entry takes 20 plus its strings */
    HISTORY_EVENTS_SIZE = 128 * 1024,
    HISTORY_FINDINGS_SIZE = 128 * 1024,
    HISTORY_NAME_SIZE_MAX = 255, /* longer names and details are truncated */
    HISTORY_DETAIL_SIZE_MAX = 2048,
};

/* The first five values match enum member_event_type. */
enum history_kind {
    HISTORY_JOIN,
    HISTORY_LEAVE,
    HISTORY_FAILED,
    HISTORY_UPDATE,
    HISTORY_REAP,
    HISTORY_RESTART,
    HISTORY_MOVE, /* to another address */
    HISTORY_USER_EVENT,
    HISTORY_QUERY,
    HISTORY_ROLLOUT, /* the start or end of one that was sent through this agent */
    HISTORY_FINDING_START,
    HISTORY_FINDING_UPDATE,
    HISTORY_FINDING_END,
};

/* Times are in monotonic seconds. */
struct history_entry {
    enum history_kind kind;
    uint32_t time;
    struct span name;   /* of the member, event or query, or the kind of the finding */
    struct span detail; /* changed tags, the cause of a failure, or what the finding says */
    /* What to show people instead of `detail`, if `has_text` is set. For a member it includes the
     * verb, as in "took over backup". It is empty if another entry says the same. */
    struct span text;
    bool has_text;
    /* For findings only. */
    struct span subject; /* tells noisy findings from others of their kind; not stored */
    bool urgent;
    uint32_t began;
};

struct history;

/* Returns NULL if memory runs out. */
struct history *history_new(void);
/* Accepts NULL. */
void history_free(struct history *history);

/* Appends a copy of an entry, and drops older ones if necessary. */
void history_add(struct history *history, const struct history_entry *entry);

/* Writes the fields of /v1/history (docs/protocol/agent.md) into an open object, with the
 * entries from the time `from` on, oldest first. `start` is when recording began, and `offset`
 * converts monotonic seconds to Unix time. */
void history_write_json(const struct history *history, uint32_t start, uint32_t from,
                        int64_t offset, struct json_writer *json);

#endif
