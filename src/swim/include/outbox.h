/* The queue of effects between the core and its host. It has two halves: the host takes effects from
 * one, while calls into the core fill the other. So what an effect points to stays where it is until
 * the host takes the next one, whatever it calls meanwhile. The bytes of a half live in one arena:
 * queueing an effect allocates nothing once the arena has grown. */
#ifndef SWIM_OUTBOX_H
#define SWIM_OUTBOX_H

#include "member_table.h"

enum {
    OUTBOX_BYTES_MAX = 256 * 1024 * 1024, /* of one drain; a push/pull of 10^6 members fits */
    OUTBOX_RESERVE = 32, /* places kept for what must not be lost when memory is out */
};

struct outbox_member {     /* one member of a member event */
    struct atom *identity; /* one reference held */
    enum member_status status;
};

struct outbox_attachment {
    void *object; /* owned; NULL: none */
    void (*release)(void *object);
};

struct outbox_entry {
    struct effect effect; /* spans are offsets into the arena until the effect is taken */
    union {
        struct outbox_member member;         /* EFFECT_MEMBER_EVENT with one member */
        struct outbox_attachment attachment; /* EFFECT_KEYS_DONE */
    };
};

struct outbox_half {
    struct outbox_entry *entries; /* owned */
    uint32_t count, capacity;
    struct buffer arena;
};

struct outbox {
    struct outbox_half queued; /* filled by the core */
    struct outbox_half given;  /* the host takes from it */
    uint32_t taken;            /* of `given` */
    uint32_t processed;        /* of `queued`, by the Serf layer */
    struct intern_pool *pool;  /* borrowed */
    struct member_view *views; /* scratch for the member event handed out last */
    uint32_t view_capacity;
    uint64_t lost;         /* effects given up because memory was out */
    size_t begin;          /* in the arena: of the bytes that are being written */
    struct buffer nowhere; /* takes nothing: for an effect that could not be queued */
};

/* False when memory is out. */
bool outbox_init(struct outbox *outbox, struct intern_pool *pool);
void outbox_fini(struct outbox *outbox);

/* Makes sure that `count` (at most OUTBOX_RESERVE) reports, that is EFFECT_SWIM_* and whatever else
 * must not be lost, can be added; false when memory is out. What changes a member asks first. */
bool outbox_reserve(struct outbox *outbox, uint32_t count);

/* Queues an effect with copies of the bytes that its spans point to. False when memory is out: then it
 * is not queued, or if others wait for it, queued without these bytes. */
bool outbox_add(struct outbox *outbox, struct effect effect);

/* For an effect whose bytes are written straight into the arena: returns that, and outbox_end gives the
 * effect what has been written since. */
struct buffer *outbox_begin(struct outbox *outbox, struct effect effect);

/* `bytes`: empty, or those of an earlier effect, in place of what was written. Returns the bytes of the
 * effect, to be used here only. They are empty, and the effect is taken back, if writing failed. */
struct span outbox_end(struct outbox *outbox, struct span bytes);

/* Gives the outbox an object that the newest effect, an EFFECT_KEYS_DONE, points into. It is released when
 * the host can no longer read the effect, and not when its maker goes on. */
void outbox_attach(struct outbox *outbox, void *object, void (*release)(void *object));

void outbox_log(struct outbox *outbox, enum log_level level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* The line "WORDS NAME", for what is logged so often that a format would cost too much: `words`
 * (short) end with the space. */
void outbox_log_about(struct outbox *outbox, enum log_level level, const char *words,
                      struct span name);

/* A member event; takes over one reference to each identity. */
void outbox_member_event(struct outbox *outbox, enum member_event_type type,
                         const struct outbox_member *members, size_t count);

/* Turns the offsets of an entry's spans into pointers, valid until the arena of its half changes. */
void outbox_resolve(const struct outbox_half *half, struct effect *effect);

/* The next effect for the host, or false; skips what the Serf layer has consumed. */
bool outbox_next(struct outbox *outbox, struct effect *effect);

#endif
