/* Builds the struct cserf_node that the program sees, for both embedded members and RPC clients.
 * The memory is reused, so listing a large cluster does not allocate for each member. */
#ifndef LIB_LIB_NODE_VIEW_H
#define LIB_LIB_NODE_VIEW_H

#include "buffer.h"
#include "endpoint.h"
#include "protocol_version.h"

#include <cserf/types.h>

/* Storage for one struct cserf_node. All its strings are in one buffer, which is reused for the
 * next node. */
struct node_view {
    struct cserf_node node;
    struct buffer text;
    struct cserf_tag *tags; /* owned */
    size_t tag_capacity;
};

void node_view_init(struct node_view *view);
void node_view_fini(struct node_view *view);

/* To build a node, call node_view_begin, then node_view_tag for each tag, then node_view_end. The
 * spans are copied. */
void node_view_begin(struct node_view *view, struct span name, const struct endpoint *endpoint);
void node_view_tag(struct node_view *view, struct span key, struct span value);
/* Returns the node, which is valid until the view is used again, or NULL if memory ran out. */
const struct cserf_node *node_view_end(struct node_view *view, enum cserf_status status,
                                       bool unreachable, const uint8_t versions[VERSIONS_SIZE]);

/* Returns whether two completed nodes have the same contents. */
bool node_view_equal(const struct node_view *one, const struct node_view *other);

#endif
