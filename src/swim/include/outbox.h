/* The queue of effects from the core to its driver.
 *
 * The queue is double buffered: the driver reads from one half while calls into the core fill the
 * other. So the bytes of an effect stay valid until the driver takes the next one, even if it calls
 * into the core meanwhile. Each half keeps its bytes in one arena, so queueing an effect does not
 * allocate once the arena has grown. */
#ifndef SWIM_OUTBOX_H
#define SWIM_OUTBOX_H

#include "member_table.h"

enum {
    OUTBOX_BYTES_MAX = 256 * 1024 * 1024, /* per half; a push/pull of a million members fits */
    OUTBOX_RESERVE = 32, /* entries reserved for effects that must survive running out of memory */
};

struct outbox_member {     /* one member of a member event */
    struct atom *identity; /* one reference held */
    enum member_status status;
};

struct outbox_attachment {
    void *object; /* owned; may be NULL */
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
    struct outbox_half given;  /* read by the driver */
    uint32_t taken;            /* entries of `given` that the driver has read */
    uint32_t processed;        /* entries of `queued` that the Serf layer has seen */
    struct intern_pool *pool;  /* borrowed */
    struct member_view *views; /* the members of the member event that was returned last */
    uint32_t view_capacity;
    uint64_t lost;         /* effects that were dropped because memory ran out */
    size_t begin;          /* the arena offset at the last outbox_begin */
    struct buffer discard; /* returned by outbox_begin on failure; rejects all writes */
};

/* Returns false if memory runs out. outbox_fini must be called either way. */
bool outbox_init(struct outbox *outbox, struct intern_pool *pool);
void outbox_fini(struct outbox *outbox);

/* Makes sure that `count` vital effects, such as EFFECT_SWIM_*, can be added. `count` is at most
 * OUTBOX_RESERVE. Returns false if memory runs out. Call it before changing a member. */
bool outbox_reserve(struct outbox *outbox, uint32_t count);

/* Queues an effect, copying the bytes of its spans. Returns false if memory runs out. A vital
 * effect is then still queued if possible, with empty spans. */
bool outbox_add(struct outbox *outbox, struct effect effect);

/* Starts an effect whose first span is written directly into the arena, to save a copy. Returns the
 * buffer to append to. Nothing else may be queued before outbox_end. */
struct buffer *outbox_begin(struct outbox *outbox, struct effect effect);

/* Completes the effect with the bytes appended since outbox_begin. To reuse the bytes of an earlier
 * effect instead, pass what its outbox_end returned as `bytes`; otherwise pass an empty span.
 *
 * Returns a handle for the bytes, which has their size but must not be dereferenced. If writing
 * failed, the effect is dropped and the handle is empty. */
struct span outbox_end(struct outbox *outbox, struct span bytes);

/* Transfers ownership of an object that the newest effect, an EFFECT_KEYS_DONE, points into. The
 * object is released when the driver can no longer read the effect. */
void outbox_attach(struct outbox *outbox, void *object, void (*release)(void *object));

/* Queues a printf-style log line, regardless of the log level. Prefer core_log. */
void outbox_log(struct outbox *outbox, enum log_level level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Queues a log line that consists of a short `prefix` and `name`. It is for hot paths, where
 * formatting would cost too much. */
void outbox_log_about(struct outbox *outbox, enum log_level level, const char *prefix,
                      struct span name);

/* Queues a member event, and takes over one reference to each identity. */
void outbox_member_event(struct outbox *outbox, enum member_event_type type,
                         const struct outbox_member *members, size_t count);

/* Queues EFFECT_SWIM_JOIN, EFFECT_SWIM_LEAVE or EFFECT_SWIM_UPDATE, and retains the identity. */
void outbox_member_report(struct outbox *outbox, enum effect_kind kind, uint32_t member,
                          struct atom *identity);

/* Turns the span offsets in a copy of one of the half's effects into pointers. They are valid until
 * that half's arena changes. */
void outbox_resolve(const struct outbox_half *half, struct effect *effect);

/* Gets the next effect for the driver, skipping the reports for the Serf layer. Returns false if
 * there is none. */
bool outbox_next(struct outbox *outbox, struct effect *effect);

#endif
