/* A queue of gossip broadcasts, like memberlist's TransmitLimitedQueue (memberlist specification,
 * 7.10). Both layers use it.
 *
 * Items are sent in this order: fewest transmissions first, then largest, then newest. An item is
 * finished after a limited number of transmissions. The queue keeps one list for each transmission
 * count and 16-byte size class, so adding, taking and canceling take constant time, and "largest"
 * is exact only to the size class. An item is 16 bytes. Its owner encodes the message when it is
 * sent. */
#ifndef SWIM_BROADCAST_QUEUE_H
#define SWIM_BROADCAST_QUEUE_H

#include <stddef.h>
#include <stdint.h>

#define BROADCAST_NONE UINT32_MAX

enum {
    BROADCAST_SIZE_CLASS = 16, /* bytes */
    BROADCAST_CLASSES = 128,
    BROADCAST_SIZE_MAX = BROADCAST_SIZE_CLASS * BROADCAST_CLASSES - 1,
    BROADCAST_TRANSMITS_MAX = 63,
};

struct broadcast {
    union {
        struct {             /* in the SWIM layer's queues */
            uint32_t member; /* the subject of the message */
            uint32_t from;   /* the slot of the reporter's name in the intern pool */
        };
        struct atom *message; /* in the Serf layer's queues: the encoded message */
    };
    uint32_t next;       /* private: the next item in the same list */
    uint16_t size : 11;  /* of the encoded message, in bytes */
    uint16_t kind : 4;   /* 1 to 14, defined by the owner */
    uint16_t notify : 1; /* the owner is waiting for this item to finish */
    uint8_t transmits;
};

/* The lists of all items with one transmission count. */
struct broadcast_tier;

struct broadcast_queue {
    struct broadcast *items; /* owned; an item's number is its index */
    uint32_t item_count, item_capacity;
    uint32_t free_item; /* the head of the free list */
    uint32_t count;     /* live items */
    uint32_t stale;     /* canceled items that are still linked into a list */
    struct broadcast_tier *tiers[BROADCAST_TRANSMITS_MAX + 1]; /* owned; allocated on first use */
    uint64_t tiers_in_use; /* bit t is set if tier t may have items */
    /* Called when an item has been sent often enough, canceled or pruned. It must not change the
     * queue. */
    void (*finished)(void *context, const struct broadcast *item);
    void *context;
};

void broadcast_queue_init(struct broadcast_queue *queue,
                          void (*finished)(void *context, const struct broadcast *item),
                          void *context);

/* Frees the queue. For each remaining item it calls `drop`, which may be NULL, instead of
 * `finished`. */
void broadcast_queue_fini(struct broadcast_queue *queue,
                          void (*drop)(void *context, const struct broadcast *item));

/* Preallocates space for a total of `count` items. Failure is harmless. */
void broadcast_queue_reserve(struct broadcast_queue *queue, uint32_t count);

/* Adds a copy of `item`, whose `transmits` must be 0. Returns its number, or BROADCAST_NONE if
 * memory runs out. */
uint32_t broadcast_queue_add(struct broadcast_queue *queue, const struct broadcast *item);

/* Finishes a live item early. */
void broadcast_queue_cancel(struct broadcast_queue *queue, uint32_t item);

/* Finishes the items with the lowest priority (most transmitted, smallest, oldest) until at most
 * `maximum` are left. */
void broadcast_queue_prune(struct broadcast_queue *queue, uint32_t maximum);

/* Fills a datagram: calls `write`, in priority order, for the items that fit. Each costs its size
 * plus `overhead` out of `limit` bytes. If `write` returns false, filling stops and that item is
 * not counted as sent. An item that reaches `transmit_limit` transmissions is finished. Returns the
 * bytes used. */
size_t broadcast_queue_fill(struct broadcast_queue *queue, size_t overhead, size_t limit,
                            uint32_t transmit_limit,
                            bool (*write)(void *context, const struct broadcast *item),
                            void *write_context);

#endif
