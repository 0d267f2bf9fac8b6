/* What happened in the cluster while nobody looked: the last changes of members, and apart from them
 * the last user events and queries, so that neither pushes the other out. The memory is fixed, and is
 * taken from the system only as far as it is used. */
#ifndef AGENT_HISTORY_H
#define AGENT_HISTORY_H

#include "buffer.h"

enum {
    HISTORY_MEMBERS_SIZE = 192 * 1024, /* bytes; a change takes 6 and the member's name */
    HISTORY_EVENTS_SIZE = 60 * 1024,
    HISTORY_NAME_SIZE_MAX = 255, /* longer names are cut */
};

enum history_kind {
    HISTORY_JOIN,
    HISTORY_LEAVE,
    HISTORY_FAILED,
    HISTORY_UPDATE,
    HISTORY_REAP, /* as enum member_event_type so far */
    HISTORY_USER_EVENT,
    HISTORY_QUERY,
};

struct history;

/* NULL when memory is out. */
struct history *history_new(void);
void history_free(struct history *history);

/* `time` is in seconds on a clock that nobody sets. */
void history_add(struct history *history, enum history_kind kind, struct span name, uint32_t time);

struct history_entry {
    enum history_kind kind;
    uint32_t time;
    struct span name; /* borrowed until the next step */
};

/* Walks through all that happened from `since` on, the oldest first. */
struct history_walk {
    const struct history *history;
    size_t position[2];
    uint8_t name[HISTORY_NAME_SIZE_MAX];
};

void history_walk_begin(struct history_walk *walk, const struct history *history, uint32_t since);
bool history_walk_next(struct history_walk *walk, struct history_entry *entry);

#endif
