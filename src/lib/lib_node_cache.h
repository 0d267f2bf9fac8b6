/* Owns the nodes that an embedded member's lookup functions return. Nodes are immutable and interned,
 * so no lookup overwrites the result of another, and repeating one takes no more memory. */
#ifndef LIB_LIB_NODE_CACHE_H
#define LIB_LIB_NODE_CACHE_H

#include "lib_node_view.h"
#include "number_map.h"
#include "serf.h"
#include "siphash.h"

struct node_cache {
    struct cached_node *nodes; /* a list; owned */
    struct number_map by_hash;
    struct siphash_key key; /* peers choose the names and tags */
    struct node_view scratch;
    uint32_t trim_at; /* the number of nodes at which the outdated ones are freed */
};

/* Returns false if the system provides no random bytes. Call node_cache_fini in either case. */
bool node_cache_init(struct node_cache *cache);
void node_cache_fini(struct node_cache *cache);

/* Returns a node that is valid at least until node_cache_trim, or NULL if memory runs out. */
const struct cserf_node *node_cache_get(struct node_cache *cache, const struct member_view *member);

/* Frees the nodes that no longer match the member list, whenever the cache has doubled in size. */
void node_cache_trim(struct node_cache *cache, const struct serf *serf);

#endif
