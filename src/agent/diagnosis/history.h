/* A bounded log of recent events, which lets an operator see what happened overnight.
 *
 * Member events are kept apart from user events and queries, so that a flood of one kind cannot
 * evict the other. The buffers have a fixed size, and their pages are touched only as they fill
 * up. */
#ifndef DIAGNOSIS_HISTORY_H
#define DIAGNOSIS_HISTORY_H

#include "buffer.h"

enum {
    HISTORY_MEMBERS_SIZE = 192 * 1024, /* bytes; an entry takes 6 plus the length of its name */
    HISTORY_EVENTS_SIZE = 60 * 1024,
    HISTORY_NAME_SIZE_MAX = 255, /* longer names are truncated */
};

/* The first five values match enum member_event_type. */
enum history_kind {
    HISTORY_JOIN,
    HISTORY_LEAVE,
    HISTORY_FAILED,
    HISTORY_UPDATE,
    HISTORY_REAP,
    HISTORY_USER_EVENT,
    HISTORY_QUERY,
};

struct history;

/* Returns NULL if memory runs out. */
struct history *history_new(void);
/* Accepts NULL. */
void history_free(struct history *history);

/* Appends an entry, evicting the oldest ones if necessary. `time` is in monotonic seconds. */
void history_add(struct history *history, enum history_kind kind, struct span name, uint32_t time);

struct history_entry {
    enum history_kind kind;
    uint32_t time;
    struct span name; /* valid until the next call of history_walk_next */
};

/* An iterator over the entries, oldest first. history_add invalidates it. */
struct history_walk {
    const struct history *history;
    size_t position[2];
    uint8_t name[HISTORY_NAME_SIZE_MAX];
};

/* Starts at the first entry whose time is `since` or later. */
void history_walk_begin(struct history_walk *walk, const struct history *history, uint32_t since);
/* Returns false after the last entry. */
bool history_walk_next(struct history_walk *walk, struct history_entry *entry);

#endif
