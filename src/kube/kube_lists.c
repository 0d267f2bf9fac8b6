/* Parses lists of pods and of EndpointSlices.
 *
 * Fields come and go between Kubernetes versions, so one that is missing or has an unexpected type
 * reads as absent. Only the "items" array is required.
 *
 * Nearly all of a pod is of no interest here, and a tree of it would take many times the size of its
 * text. The parser therefore stores only the keys in `used_keys`. */
#include "kube_lists.h"

#include <stdlib.h>

#include "array.h"
#include "address_text.h"
#include "json_reader.h"

#define PORT_ANNOTATION "consul.hashicorp.com/auto-join-port"

/* clang-format off */
static const char *const used_keys[] = {
    "items", "metadata", "continue",
    "annotations", PORT_ANNOTATION, "deletionTimestamp",
    "spec", "containers", "initContainers", "restartPolicy",
    "ports", "name", "containerPort", "hostPort",
    "status", "phase", "podIP", "podIPs", "hostIP", "hostIPs", "ip",
    "endpoints", "addresses", "conditions", "terminating",
    NULL,
};
/* clang-format on */

void kube_addresses_fini(struct kube_addresses *addresses)
{
    free(addresses->endpoints);
    *addresses = (struct kube_addresses){};
}

/* Adds an address unless it is invalid or a duplicate. The search is bounded by KUBE_ADDRESSES_MAX.
 * Returns false if memory runs out. */
static bool add(struct kube_addresses *addresses, const char *text, uint16_t port)
{
    struct endpoint endpoint;
    if (!text || addresses->left_out || !endpoint_from_text(&endpoint, text, port))
        return true;
    for (size_t i = 0; i < addresses->count; i++)
        if (endpoint_equal(&addresses->endpoints[i], &endpoint))
            return true;
    if (addresses->count == KUBE_ADDRESSES_MAX) {
        addresses->left_out = true;
        return true;
    }
    return array_append(&addresses->endpoints, &addresses->count, &endpoint, sizeof endpoint);
}

/* --- fields --- */

/* Returns the last member with this key, or NULL. `object` may be NULL or of another kind. */
static const struct json_value *field(const struct json_value *object, const char *key)
{
    const struct json_value *found = NULL;
    if (!object || object->kind != JSON_IS_OBJECT)
        return NULL;
    for (const struct json_value *member = object->first; member; member = member->next)
        if (span_equal_text(member->name, key))
            found = member;
    return found;
}

static const struct json_value *first_of(const struct json_value *object, const char *key)
{
    const struct json_value *list = field(object, key);
    return list && list->kind == JSON_IS_LIST ? list->first : NULL;
}

/* A string with a NUL reads as absent, so that "10.0.0.1\u0000x" is not mistaken for an address. */
static const char *as_text(const struct json_value *value)
{
    if (!value || value->kind != JSON_IS_STRING || json_find_nul(value))
        return NULL;
    return (const char *)value->text.data;
}

static const char *text_of(const struct json_value *object, const char *key)
{
    return as_text(field(object, key));
}

static bool has_text(const struct json_value *object, const char *key, const char *expected)
{
    const char *text = text_of(object, key);
    return text && strcmp(text, expected) == 0;
}

/* --- pods --- */

static bool is_member(const struct json_value *pod)
{
    const struct json_value *status = field(pod, "status");
    return !text_of(field(pod, "metadata"), "deletionTimestamp") &&
           !has_text(status, "phase", "Succeeded") && !has_text(status, "phase", "Failed");
}

static const struct json_value *find_container_port(const struct json_value *container,
                                                    const char *name)
{
    const struct json_value *port = first_of(container, "ports");
    while (port && !has_text(port, "name", name))
        port = port->next;
    return port;
}

/* Searches the containers and then the native sidecars, as a Service does for a named port. Any other
 * init container has exited by the time the pod runs. */
static const struct json_value *find_port(const struct json_value *spec, const char *name)
{
    const struct json_value *each, *port = NULL;
    for (each = first_of(spec, "containers"); each && !port; each = each->next)
        port = find_container_port(each, name);
    for (each = first_of(spec, "initContainers"); each && !port; each = each->next)
        if (has_text(each, "restartPolicy", "Always"))
            port = find_container_port(each, name);
    return port;
}

static uint16_t port_of(const struct json_value *pod, bool host_network)
{
    const char *text = text_of(field(field(pod, "metadata"), "annotations"), PORT_ANNOTATION);
    uint16_t number;
    if (!text || !*text)
        return 0;
    if (port_from_number(span_text(text), &number) == PORT_GOOD)
        return number;
    const struct json_value *port =
        field(find_port(field(pod, "spec"), text), host_network ? "hostPort" : "containerPort");
    if (!port || port->kind != JSON_IS_NUMBER || port_from_number(port->text, &number) != PORT_GOOD)
        return 0;
    return number;
}

/* Older servers have only podIP and hostIP. The plural fields repeat that address as their
 * first. */
static bool add_pod(struct kube_addresses *addresses, const struct json_value *pod,
                    bool host_network)
{
    const struct json_value *status = field(pod, "status");
    const struct json_value *each = first_of(status, host_network ? "hostIPs" : "podIPs");
    uint16_t port = port_of(pod, host_network);
    if (!is_member(pod))
        return true;
    bool good = add(addresses, text_of(status, host_network ? "hostIP" : "podIP"), port);
    for (; good && each; each = each->next)
        good = add(addresses, text_of(each, "ip"), port);
    return good;
}

/* --- slices --- */

static bool add_endpoint(struct kube_addresses *addresses, const struct json_value *endpoint)
{
    const struct json_value *terminating = field(field(endpoint, "conditions"), "terminating");
    if (terminating && terminating->kind == JSON_IS_BOOLEAN &&
        span_equal_text(terminating->text, "true"))
        return true;
    for (const struct json_value *each = first_of(endpoint, "addresses"); each; each = each->next)
        if (!add(addresses, as_text(each), 0))
            return false;
    return true;
}

static bool add_slice(struct kube_addresses *addresses, const struct json_value *slice)
{
    for (const struct json_value *each = first_of(slice, "endpoints"); each; each = each->next)
        if (!add_endpoint(addresses, each))
            return false;
    return true;
}

/* --- pages --- */

static bool read_page(enum kube_list list, const struct json_value *page,
                      struct kube_addresses *addresses, struct buffer *more, struct buffer *error)
{
    const struct json_value *items = field(page, "items");
    const char *token = text_of(field(page, "metadata"), "continue");
    if (!items || items->kind != JSON_IS_LIST)
        return buffer_refuse(error, "the API server's response is not a list: it has no items");
    if (token && strlen(token) > more->maximum)
        return buffer_refuse(error, "the continue token for the next page is too long");
    bool good = !token || buffer_append_text(more, token);
    for (const struct json_value *item = items->first; good && item; item = item->next)
        good = list == KUBE_SLICES ? add_slice(addresses, item)
                                   : add_pod(addresses, item, list == KUBE_HOST_PODS);
    return good || buffer_refuse(error, "out of memory");
}

bool kube_read_list(enum kube_list list, struct span page, struct kube_addresses *addresses,
                    struct buffer *more, struct buffer *error)
{
    SCOPED(json_document_fini) struct json_document document = {};
    if (json_read_only(&document, page, used_keys) && document.end == page.size)
        return read_page(list, document.root, addresses, more, error);
    if (document.out_of_memory)
        return buffer_refuse(error, "out of memory");
    return buffer_refuse(error, "the API server's response is not valid JSON at byte %zu",
                         document.end);
}
