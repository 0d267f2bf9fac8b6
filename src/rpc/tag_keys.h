/* The set of tags that a client asks for with TagKeys (agent specification, 4.5).
 *
 * A machine with twenty sites has over eighty tags, of which the proxy of one site needs three. Keys
 * match regardless of ASCII case, because service names do. A client that wants an exact key may
 * therefore get more than it needs, as it does from an agent that ignores the field. */
#ifndef RPC_TAG_KEYS_H
#define RPC_TAG_KEYS_H

#include "buffer.h"

/* A request with more keys is refused, so a template that reads more tags fetches all of them. */
enum { TAG_KEYS_MAX = 256, TAG_KEYS_SIZE_MAX = 32 * 1024 };

/* A zeroed struct is an empty set. It must not move once it has a key. */
struct tag_keys {
    struct span keys[TAG_KEYS_MAX]; /* sorted; they point into `text` */
    size_t count, text_size;
    uint8_t text[TAG_KEYS_SIZE_MAX];
};

/* Adds a copy of the key, unless the set has it. Returns false if that would exceed a limit. */
bool tag_keys_add(struct tag_keys *set, struct span key);
bool tag_keys_contain(const struct tag_keys *set, struct span key);

/* Appends the keys as a msgpack list. */
void tag_keys_write(const struct tag_keys *set, struct buffer *out);

#endif
