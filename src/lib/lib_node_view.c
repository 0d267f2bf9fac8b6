/* Storage for a struct cserf_node and its strings. */
#include "lib_node_view.h"

#include "lib_text.h"

#include <stdlib.h>

enum { VIEW_TEXT_MAX = 1024 * 1024 };

void node_view_init(struct node_view *view)
{
    *view = (struct node_view){};
    buffer_init(&view->text, VIEW_TEXT_MAX);
}

void node_view_fini(struct node_view *view)
{
    buffer_fini(&view->text);
    free(view->tags);
}

/* The strings are appended one after another, each with its terminator: the name, the address, then
 * the key and value of each tag. The buffer may move as it grows, so node_view_end sets the
 * pointers. */
void node_view_begin(struct node_view *view, struct span name, const struct endpoint *endpoint)
{
    char address[ADDRESS_TEXT_SIZE] = "";
    buffer_reset(&view->text);
    view->node = (struct cserf_node){.port = endpoint->port};
    if (endpoint->address_size > 0)
        endpoint_address_text(endpoint, address);
    append_c_text(&view->text, name);
    append_c_text(&view->text, span_text(address));
}

void node_view_tag(struct node_view *view, struct span key, struct span value)
{
    if (append_c_text(&view->text, key) && append_c_text(&view->text, value))
        view->node.tag_count++;
}

static bool reserve_tags(struct node_view *view)
{
    size_t wanted = view->node.tag_count;
    if (wanted <= view->tag_capacity)
        return true;
    struct cserf_tag *tags = realloc(view->tags, wanted * sizeof *tags);
    if (!tags)
        return false;
    view->tags = tags;
    view->tag_capacity = wanted;
    return true;
}

static const char *take(const char **place)
{
    const char *text = *place;
    *place += strlen(text) + 1;
    return text;
}

const struct cserf_node *node_view_end(struct node_view *view, enum cserf_status status,
                                       bool unreachable, const uint8_t versions[VERSIONS_SIZE])
{
    struct cserf_node *node = &view->node;
    if (view->text.failed || !reserve_tags(view))
        return NULL;
    const char *place = (const char *)view->text.data;
    node->name = take(&place);
    node->address = take(&place);
    for (size_t i = 0; i < node->tag_count; i++) {
        view->tags[i].key = take(&place);
        view->tags[i].value = take(&place);
    }
    node->tags = node->tag_count > 0 ? view->tags : NULL;
    node->status = status;
    node->unreachable = unreachable;
    node->protocol_min = versions[VSN_PROTOCOL_MIN];
    node->protocol_max = versions[VSN_PROTOCOL_MAX];
    node->protocol_current = versions[VSN_PROTOCOL_CURRENT];
    node->delegate_min = versions[VSN_DELEGATE_MIN];
    node->delegate_max = versions[VSN_DELEGATE_MAX];
    node->delegate_current = versions[VSN_DELEGATE_CURRENT];
    return node;
}

bool node_view_equal(const struct node_view *one, const struct node_view *other)
{
    const struct cserf_node *a = &one->node, *b = &other->node;
    return span_equal(buffer_span(&one->text), buffer_span(&other->text)) && a->port == b->port &&
           a->status == b->status && a->unreachable == b->unreachable &&
           a->protocol_min == b->protocol_min && a->protocol_max == b->protocol_max &&
           a->protocol_current == b->protocol_current && a->delegate_min == b->delegate_min &&
           a->delegate_max == b->delegate_max && a->delegate_current == b->delegate_current;
}
