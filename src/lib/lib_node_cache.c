/* Interns nodes by their contents (see lib_node_cache.h). */
#include "lib_node_cache.h"

#include "lib_member.h"

#include <stdlib.h>
#include <sys/random.h>

enum { TRIM_SLACK = 16 };

struct cached_node {
    struct cached_node *next;
    uint32_t hash;
    struct node_view view;
};

bool node_cache_init(struct node_cache *cache)
{
    *cache = (struct node_cache){.trim_at = TRIM_SLACK};
    node_view_init(&cache->scratch);
    return getrandom(&cache->key, sizeof cache->key, 0) == (ssize_t)sizeof cache->key;
}

static void remove_node(struct node_cache *cache, struct cached_node **link)
{
    struct cached_node *cached = *link;
    *link = cached->next;
    number_map_remove(&cache->by_hash, cached->hash);
    node_view_fini(&cached->view);
    free(cached);
}

void node_cache_fini(struct node_cache *cache)
{
    while (cache->nodes)
        remove_node(cache, &cache->nodes);
    number_map_fini(&cache->by_hash);
    node_view_fini(&cache->scratch);
}

const struct cserf_node *node_cache_get(struct node_cache *cache, const struct member_view *member)
{
    if (!node_view_from_member(&cache->scratch, member))
        return NULL;
    /* Collisions take the next free number. A gap in such a run only causes a second copy. */
    uint32_t hash = (uint32_t)siphash(&cache->key, buffer_span(&cache->scratch.text));
    struct cached_node *cached;
    for (; (cached = number_map_find(&cache->by_hash, hash)); hash++)
        if (node_view_equal(&cached->view, &cache->scratch))
            return &cached->view.node;
    cached = malloc(sizeof *cached);
    if (!cached || !number_map_insert(&cache->by_hash, hash, cached)) {
        free(cached);
        return NULL;
    }
    *cached = (struct cached_node){.next = cache->nodes, .hash = hash, .view = cache->scratch};
    cache->nodes = cached;
    node_view_init(&cache->scratch);
    return &cached->view.node;
}

static bool is_current(struct node_cache *cache, const struct node_view *view,
                       const struct serf *serf)
{
    struct member_view member;
    return serf_find_member(serf, span_text(view->node.name), &member) &&
           node_view_from_member(&cache->scratch, &member) &&
           node_view_equal(view, &cache->scratch);
}

void node_cache_trim(struct node_cache *cache, const struct serf *serf)
{
    if (cache->by_hash.count < cache->trim_at)
        return;
    for (struct cached_node **link = &cache->nodes; *link;) {
        if (is_current(cache, &(*link)->view, serf))
            link = &(*link)->next;
        else
            remove_node(cache, link);
    }
    cache->trim_at = 2 * cache->by_hash.count + TRIM_SLACK;
}
