/* The local member's tags. They come from the configuration or from a tags file, and are changed by
 * RPC clients, reloads and health checks.
 *
 * With a tags file, a change takes effect only after it has been saved, so the tags that the
 * cluster has seen survive a crash. If the write fails, the change is rejected and the old tags are
 * written again. */
#ifndef AGENT_AGENT_TAGS_H
#define AGENT_AGENT_TAGS_H

#include "config.h"
#include "state_file.h"

/* Serf's message. */
#define TAGS_TOO_LONG "Encoded length of tags exceeds limit of 512 bytes"

struct agent_tags {
    struct text_map current; /* the tags that are in effect */
    struct text_map held;    /* gossiped in addition, while RPC clients hold them */
    struct state_file *file; /* NULL without tags_file */
    struct agent_log *log;
    const struct agent_config *settings;
    /* These two are created later than the tags. The owner sets them before the loop runs. */
    struct node *node;
    const struct checks *checks; /* NULL without health checks */
};

/* Loads the initial tags into a zeroed struct, which must not move afterwards. Borrows `log` and
 * `settings`. Returns false with the reason in `error`. Call agent_tags_fini in either case. */
bool agent_tags_init(struct agent_tags *tags, struct loop *loop, struct agent_log *log,
                     const struct agent_config *settings, struct buffer *error);

/* Call after freeing the node. Waits for unsaved changes until `deadline` (loop_now time). */
void agent_tags_fini(struct agent_tags *tags, uint64_t deadline);

/* Appends `map` as member metadata for the agent's protocol version. Returns false if it does not
 * fit or memory runs out. */
bool agent_tags_encode(const struct agent_tags *tags, const struct text_map *map,
                       struct buffer *meta);

/* Replaces all tags and broadcasts them. Takes ownership of the contents of `map` and leaves it
 * empty. `done` may be NULL, and may be called before this returns. */
void agent_tags_replace(struct agent_tags *tags, struct text_map *map, node_done *done,
                        void *context);

/* Deletes some tags and then sets others, on top of any changes that are still being saved. `done`
 * is as for agent_tags_replace. */
void agent_tags_update(struct agent_tags *tags, const struct tag *set, size_t set_count,
                       const struct span *deleted, size_t deleted_count, node_done *done,
                       void *context);

/* Sets a held tag, or removes it if `value` is NULL, and broadcasts the change. A held tag is never
 * saved, survives reloads, and hides an ordinary tag with the same key. Returns false with the
 * reason in `error` if it does not fit. */
bool agent_tags_hold(struct agent_tags *tags, struct span key, const struct span *value,
                     struct buffer *error);

/* Broadcasts the current results of the health checks. They are not saved and do not wait for the
 * tags file, since a full disk may be the very reason that a check fails. */
void agent_tags_publish_check_results(struct agent_tags *tags);

#endif
