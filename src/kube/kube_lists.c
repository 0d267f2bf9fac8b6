/* Parses lists of pods and of EndpointSlices.
 *
 * Fields come and go between Kubernetes versions, so one that is missing or has an unexpected type
 * reads as absent. Only the "items" array is required. */
#include "kube_lists.h"

#include <stdlib.h>

#include <jansson.h>

#include "array.h"
#include "address_text.h"
#include "json_tree.h"

#define PORT_ANNOTATION "consul.hashicorp.com/auto-join-port"

void kube_addresses_fini(struct kube_addresses *addresses)
{
    free(addresses->endpoints);
    *addresses = (struct kube_addresses){0};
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

static const char *text_of(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key));
}

/* Best effort: when an allocation fails, Jansson often leaves the message empty, and sometimes
 * reports an invalid key instead. */
static bool is_out_of_memory(const json_error_t *problem)
{
    return !problem->text[0] || json_error_code(problem) == json_error_out_of_memory;
}

/* Returns the items of `list` and appends its continue token to `more`. Returns NULL with the
 * reason in `error`. */
static const json_t *open_page(json_t *list, const json_error_t *problem, struct buffer *more,
                               struct buffer *error)
{
    const json_t *items = json_object_get(list, "items");
    if (!list && is_out_of_memory(problem))
        buffer_append_text(error, "out of memory");
    else if (!list)
        buffer_printf(error, "the API server's response is not valid JSON at byte %d",
                      problem->position);
    else if (!json_is_array(items))
        buffer_append_text(error, "the API server's response is not a list: it has no items");
    const char *token = text_of(json_object_get(list, "metadata"), "continue");
    if (token && !buffer_append_text(more, token)) {
        buffer_append_text(error, strlen(token) > more->maximum
                                      ? "the continue token for the next page is too long"
                                      : "out of memory");
        return NULL;
    }
    return json_is_array(items) ? items : NULL;
}

/* --- pods --- */

static bool is_member(const json_t *pod)
{
    const char *phase = text_of(json_object_get(pod, "status"), "phase");
    if (text_of(json_object_get(pod, "metadata"), "deletionTimestamp"))
        return false;
    return !phase || (strcmp(phase, "Succeeded") != 0 && strcmp(phase, "Failed") != 0);
}

static uint16_t port_from(json_int_t value)
{
    return value > 0 && value <= UINT16_MAX ? (uint16_t)value : 0;
}

static uint16_t port_named(const json_t *pod, const char *name, bool host_network)
{
    const json_t *containers = json_object_get(json_object_get(pod, "spec"), "containers");
    for (size_t i = 0; i < json_array_size(containers); i++) {
        const json_t *ports = json_object_get(json_array_get(containers, i), "ports");
        for (size_t k = 0; k < json_array_size(ports); k++) {
            const json_t *port = json_array_get(ports, k);
            const char *port_name = text_of(port, "name");
            if (port_name && strcmp(port_name, name) == 0)
                return port_from(json_integer_value(
                    json_object_get(port, host_network ? "hostPort" : "containerPort")));
        }
    }
    return 0;
}

static uint16_t port_of(const json_t *pod, bool host_network)
{
    const json_t *annotations = json_object_get(json_object_get(pod, "metadata"), "annotations");
    const char *text = text_of(annotations, PORT_ANNOTATION);
    if (!text || !*text)
        return 0;
    uint16_t number;
    return port_from_number(span_text(text), &number) == PORT_GOOD
               ? number
               : port_named(pod, text, host_network);
}

/* Older servers have only podIP and hostIP. The plural fields repeat that address as their
 * first. */
static bool add_pod(struct kube_addresses *addresses, const json_t *pod, bool host_network)
{
    const json_t *status = json_object_get(pod, "status");
    const json_t *plural = json_object_get(status, host_network ? "hostIPs" : "podIPs");
    uint16_t port = port_of(pod, host_network);
    if (!is_member(pod))
        return true;
    bool good = add(addresses, text_of(status, host_network ? "hostIP" : "podIP"), port);
    for (size_t i = 0; good && i < json_array_size(plural); i++)
        good = add(addresses, text_of(json_array_get(plural, i), "ip"), port);
    return good;
}

/* --- slices --- */

static bool add_endpoint(struct kube_addresses *addresses, const json_t *endpoint)
{
    const json_t *texts = json_object_get(endpoint, "addresses");
    if (json_is_true(json_object_get(json_object_get(endpoint, "conditions"), "terminating")))
        return true;
    bool good = true;
    for (size_t i = 0; good && i < json_array_size(texts); i++)
        good = add(addresses, json_string_value(json_array_get(texts, i)), 0);
    return good;
}

static bool add_slice(struct kube_addresses *addresses, const json_t *slice)
{
    const json_t *endpoints = json_object_get(slice, "endpoints");
    bool good = true;
    for (size_t i = 0; good && i < json_array_size(endpoints); i++)
        good = add_endpoint(addresses, json_array_get(endpoints, i));
    return good;
}

bool kube_read_list(enum kube_list list, struct span page, struct kube_addresses *addresses,
                    struct buffer *more, struct buffer *error)
{
    json_error_t problem;
    json_t *document = json_tree_parse(page, &problem);
    const json_t *items = open_page(document, &problem, more, error);
    bool good = true;
    for (size_t i = 0; good && i < json_array_size(items); i++) {
        const json_t *item = json_array_get(items, i);
        good = list == KUBE_SLICES ? add_slice(addresses, item)
                                   : add_pod(addresses, item, list == KUBE_HOST_PODS);
    }
    if (!good)
        buffer_append_text(error, "out of memory");
    json_decref(document);
    return items && good;
}
