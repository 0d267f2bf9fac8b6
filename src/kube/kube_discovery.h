/* Discovery of seed nodes through the Kubernetes API, for join addresses of the form "provider=k8s
 * ..." (kube_provider.h). kube_lists.h says which addresses count; the caller's own is among them.
 *
 * The API server is shared by the whole Kubernetes cluster, so results are cached per settings
 * string. An agent that has joined lists at most once per KUBE_JOINED_PAUSE_NS. With several
 * settings strings in use, that interval is multiplied by their number, so the agent's total rate
 * stays the same. An agent that knows no other member, or whose last list failed, lists at most
 * once per KUBE_ALONE_PAUSE_NS. While a Retry-After delay runs, all lookups are answered from the
 * cache. */
#ifndef KUBE_KUBE_DISCOVERY_H
#define KUBE_KUBE_DISCOVERY_H

#include "kube_api.h"
#include "resolver.h"
#include "time_units.h"

#define KUBE_JOINED_PAUSE_NS (30 * NANOSECONDS_PER_S)
#define KUBE_ALONE_PAUSE_NS  NANOSECONDS_PER_S

enum {
    KUBE_SETTINGS_MAX = 16,    /* cached settings strings; the oldest is evicted */
    KUBE_DISCOVERIES_MAX = 64, /* lookups waiting for a result */
    KUBE_PAGE_SIZE = 50,       /* items requested per page, unless that many are too large */
    KUBE_PAGES_MAX = 64,       /* per list; the rest is left out */
    /* Most pods are about 10 KB of JSON, and etcd stores no object above 1.5 MiB by default. Reading
     * a page takes twice its size, and agent pods have tight memory limits. */
    KUBE_PAGE_BYTES_MAX = 4 * 1024 * 1024,
};

struct kube_discovery;

/* Called from the event loop, once per settings string, if a list is truncated at
 * KUBE_ADDRESSES_MAX addresses or KUBE_PAGES_MAX pages. It must not call back into this module. */
typedef void kube_warn(void *context, const char *text);

/* `config` is as for kube_api_new, except that `answer_size_max` defaults to KUBE_PAGE_BYTES_MAX.
 * `warn` may be NULL. Returns NULL if memory runs out. */
struct kube_discovery *kube_discovery_new(struct loop *loop, const struct kube_config *config,
                                          kube_warn *warn, void *warn_context);
/* Cancels pending lookups without calling their callbacks. Accepts NULL, and may be called from
 * `done`. */
void kube_discovery_free(struct kube_discovery *discovery);

/* Starts a lookup. As with resolver_lookup, `done` is called once, from the event loop. Addresses
 * without a port get `port`. `joined` says that the agent knows other members. Invalid settings, an
 * error from the API server and an empty list are all reported to `done` as errors. Returns false
 * if memory runs out. */
bool kube_discover(struct kube_discovery *discovery, struct span settings, uint16_t port,
                   bool joined, resolver_done *done, void *context);

#endif
