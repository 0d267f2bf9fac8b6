/* The cache and the pagination behind kube_discover.
 *
 * There is one entry per settings string, with the result of its last list. Concurrent lookups
 * share the list in progress. Each lookup is completed by its own deferred task, so that its
 * callback is free to start lookups or to free everything. */
#include "kube_discovery.h"

#include <malloc.h>
#include <stdlib.h>

#include "kube_lists.h"
#include "kube_provider.h"
#include "list.h"

enum { ERROR_SIZE_MAX = 2 * KUBE_SETTINGS_SIZE_MAX, PATH_SIZE_MAX = 48 * 1024 };

/* An entry that has not been used for this long no longer slows down the others. */
#define IN_USE_NS (10 * KUBE_JOINED_PAUSE_NS)

struct lookup {
    struct lookup *next, **link;
    struct kube_discovery *discovery;
    struct entry *entry; /* NULL if the lookup was rejected */
    struct loop_task answer;
    const char *error; /* a static message that overrides the entry's, or NULL */
    uint16_t port;
    resolver_done *done;
    void *context;
};

struct entry {
    struct entry *next, **link;
    struct kube_discovery *discovery;
    struct buffer settings;
    struct kube_provider provider;
    struct buffer namespace; /* the service account's, if the settings name none */
    unsigned waiting;        /* the number of pending lookups */
    uint64_t last_used;      /* the time of the last lookup */
    uint64_t list_started;   /* when the last list started, or 0 if none has */
    bool listing, invalid;   /* if the settings are invalid, `error` says why */

    struct kube_addresses found;  /* collected by the list in progress */
    struct buffer continue_token; /* the continue token for its next page */
    unsigned pages;
    unsigned page_size;  /* in items; it adapts to their size, and is kept for the next list */
    size_t largest_page; /* in bytes */
    bool restarted;
    bool warned; /* about a truncated list */

    /* The result of the last list: either addresses or an error. */
    struct kube_addresses cached;
    struct buffer error;
};

struct kube_discovery {
    struct loop *loop;
    struct kube_config config;
    kube_warn *warn; /* may be NULL */
    void *warn_context;
    struct kube_api *api;
    struct entry *entries; /* newest first */
    unsigned entry_count;
    struct lookup *lookups;
    unsigned lookup_count;
};

/* --- entries --- */

static void entry_free(struct entry *entry)
{
    LIST_REMOVE(entry);
    entry->discovery->entry_count--;
    kube_provider_fini(&entry->provider);
    buffer_fini(&entry->settings);
    buffer_fini(&entry->namespace);
    buffer_fini(&entry->continue_token);
    buffer_fini(&entry->error);
    kube_addresses_fini(&entry->found);
    kube_addresses_fini(&entry->cached);
    free(entry);
}

/* If the cache is full, evicts the oldest idle entry. Returns false if there is none. */
static bool evict_if_full(struct kube_discovery *discovery)
{
    struct entry *oldest = NULL;
    if (discovery->entry_count < KUBE_SETTINGS_MAX)
        return true;
    for (struct entry *entry = discovery->entries; entry; entry = entry->next)
        if (!entry->listing && entry->waiting == 0)
            oldest = entry;
    if (oldest)
        entry_free(oldest);
    return oldest != NULL;
}

static struct entry *entry_new(struct kube_discovery *discovery, struct span settings)
{
    struct entry *entry = evict_if_full(discovery) ? calloc(1, sizeof *entry) : NULL;
    if (!entry)
        return NULL;
    entry->discovery = discovery;
    entry->page_size = KUBE_PAGE_SIZE;
    buffer_init(&entry->settings, KUBE_SETTINGS_SIZE_MAX);
    buffer_init(&entry->namespace, KUBE_NAMESPACE_SIZE_MAX);
    buffer_init(&entry->continue_token, KUBE_CONTINUE_SIZE_MAX);
    buffer_init(&entry->error, ERROR_SIZE_MAX);
    LIST_ADD(discovery->entries, entry);
    discovery->entry_count++;
    if (!buffer_append_span(&entry->settings, settings)) {
        entry_free(entry);
        return NULL;
    }
    entry->invalid = !kube_provider_parse(&entry->provider, settings, &entry->error);
    return entry;
}

/* Finds or creates the entry. Invalid settings are parsed again, in case the failure was a lack of
 * memory. */
static struct entry *find_entry(struct kube_discovery *discovery, struct span settings)
{
    struct entry *entry = discovery->entries;
    while (entry && !span_equal(buffer_span(&entry->settings), settings))
        entry = entry->next;
    if (!entry)
        return entry_new(discovery, settings);
    if (entry->invalid) {
        buffer_reset(&entry->error);
        entry->invalid = !kube_provider_parse(&entry->provider, settings, &entry->error);
    }
    return entry;
}

/* --- completing lookups --- */

static void lookup_free(struct lookup *lookup)
{
    LIST_REMOVE(lookup);
    lookup->discovery->lookup_count--;
    if (lookup->entry)
        lookup->entry->waiting--;
    loop_task_cancel(&lookup->answer);
    free(lookup);
}

/* The callback may free everything, so it gets copies, and nothing is touched after it. */
static void complete_lookup(void *context)
{
    struct lookup *lookup = context;
    struct entry *entry = lookup->entry;
    resolver_done *done = lookup->done;
    void *done_context = lookup->context;
    struct endpoint *endpoints = NULL;
    size_t count = entry ? entry->cached.count : 0;
    BUFFER(error, ERROR_SIZE_MAX);
    if (count > 0)
        endpoints = malloc(count * sizeof *endpoints);
    for (size_t i = 0; endpoints && i < count; i++) {
        endpoints[i] = entry->cached.endpoints[i];
        if (endpoints[i].port == 0)
            endpoints[i].port = lookup->port;
    }
    if (!endpoints)
        buffer_append_text(&error, lookup->error ? lookup->error
                                   : count > 0   ? ""
                                                 : buffer_text(&entry->error));
    const char *reason = error.size > 0 ? buffer_text(&error) : "out of memory";
    lookup_free(lookup);
    done(done_context, endpoints, endpoints ? count : 0, endpoints ? NULL : reason);
    free(endpoints);
}

static void complete_lookups(struct entry *entry)
{
    for (struct lookup *lookup = entry->discovery->lookups; lookup; lookup = lookup->next)
        if (lookup->entry == entry)
            loop_defer(&lookup->answer);
}

/* --- lists --- */

/* A leftover continue token means that some pages were not fetched. */
static void warn_of_limits(struct entry *entry)
{
    struct kube_discovery *discovery = entry->discovery;
    if (!discovery->warn || entry->warned || entry->error.size > 0 ||
        (!entry->found.left_out && entry->continue_token.size == 0))
        return;
    BUFFER(text, ERROR_SIZE_MAX);
    bool full = entry->found.count == KUBE_ADDRESSES_MAX;
    buffer_printf(&text, "'%.*s' finds more than %d %s: the rest is left out%s",
                  SPAN_PRINT(buffer_span(&entry->settings)),
                  full ? KUBE_ADDRESSES_MAX : KUBE_PAGES_MAX * (int)entry->page_size,
                  full ? "addresses" : "objects",
                  entry->provider.service ? "" : "; a narrower label_selector avoids that");
    entry->warned = !text.failed;
    if (entry->warned)
        discovery->warn(discovery->warn_context, buffer_text(&text));
}

/* Returns to larger pages once the large items are gone. The margin keeps the size from alternating
 * between two values. */
static void grow_page_size(struct entry *entry)
{
    if (entry->error.size == 0 &&
        entry->largest_page <= entry->discovery->config.answer_size_max / 4)
        entry->page_size =
            entry->page_size < KUBE_PAGE_SIZE / 2 ? 2 * entry->page_size : KUBE_PAGE_SIZE;
}

static void end_list(struct entry *entry)
{
    warn_of_limits(entry);
    grow_page_size(entry);
    entry->listing = false;
    kube_addresses_fini(&entry->cached);
    if (entry->error.size == 0)
        entry->cached = entry->found;
    else
        kube_addresses_fini(&entry->found);
    entry->found = (struct kube_addresses){};
    buffer_reset(&entry->continue_token);
#ifdef __GLIBC__
    malloc_trim(0); /* the pages may have taken megabytes of the heap */
#endif
    complete_lookups(entry);
}

static struct span namespace_of(const struct entry *entry)
{
    return entry->provider.namespace ? span_text(entry->provider.namespace)
                                     : buffer_span(&entry->namespace);
}

static void append_parameter(struct buffer *path, const char *name, struct span value)
{
    buffer_printf(path, "&%s=", name);
    kube_append_encoded(path, value);
}

static bool write_path(const struct entry *entry, struct buffer *path)
{
    const struct kube_provider *provider = &entry->provider;
    buffer_append_text(path, provider->service ? "/apis/discovery.k8s.io/v1/namespaces/"
                                               : "/api/v1/namespaces/");
    kube_append_encoded(path, namespace_of(entry));
    buffer_printf(path, "/%s?limit=%u", provider->service ? "endpointslices" : "pods",
                  entry->page_size);
    if (provider->service) {
        append_parameter(path, "labelSelector", span_text("kubernetes.io/service-name="));
        kube_append_encoded(path, span_text(provider->service));
    }
    if (provider->label_selector)
        append_parameter(path, "labelSelector", span_text(provider->label_selector));
    if (provider->field_selector)
        append_parameter(path, "fieldSelector", span_text(provider->field_selector));
    if (entry->continue_token.size > 0)
        append_parameter(path, "continue", buffer_span(&entry->continue_token));
    return !path->failed;
}

static void on_page(void *context, unsigned status, struct span body, const char *error);

static void request_page(struct entry *entry)
{
    BUFFER(path, PATH_SIZE_MAX);
    if (!write_path(entry, &path) ||
        !kube_api_request(entry->discovery->api, KUBE_GET, buffer_text(&path), NULL, SPAN_EMPTY,
                          on_page, entry)) {
        buffer_append_text(&entry->error, "out of memory");
        end_list(entry);
    }
}

static void begin_pages(struct entry *entry)
{
    kube_addresses_fini(&entry->found);
    buffer_reset(&entry->continue_token);
    entry->pages = 0;
    entry->largest_page = 0;
    request_page(entry);
}

static void explain_empty(struct entry *entry)
{
    const struct kube_provider *provider = &entry->provider;
    struct span namespace = namespace_of(entry);
    if (provider->service)
        buffer_printf(&entry->error, "the Service %s in namespace %.*s has no endpoints",
                      provider->service, SPAN_PRINT(namespace));
    else
        buffer_printf(&entry->error, "no pod in namespace %.*s%s%s has an address",
                      SPAN_PRINT(namespace), provider->label_selector ? " with " : "",
                      provider->label_selector ? provider->label_selector : "");
}

/* Returns false, with the reason in the entry, if the page is invalid. */
static bool read_page(struct entry *entry, struct span body)
{
    enum kube_list list = entry->provider.service        ? KUBE_SLICES
                          : entry->provider.host_network ? KUBE_HOST_PODS
                                                         : KUBE_PODS;
    buffer_reset(&entry->continue_token);
    if (body.size > entry->largest_page)
        entry->largest_page = body.size;
    return kube_read_list(list, body, &entry->found, &entry->continue_token, &entry->error);
}

static void on_page(void *context, unsigned status, struct span body, const char *error)
{
    struct entry *entry = context;
    /* 410 Gone means that the continue token has expired. Restart the list, but only once. */
    if (status == 410 && entry->continue_token.size > 0 && !entry->restarted) {
        entry->restarted = true;
        begin_pages(entry);
        return;
    }
    /* This restarts the list too, because a continue token is valid only with the same parameters. */
    if (kube_api_response_was_too_large(entry->discovery->api) && entry->page_size > 1) {
        entry->page_size /= 2;
        begin_pages(entry);
        return;
    }
    if (error) {
        buffer_append_text(&entry->error, error);
    } else if (status != 200) {
        buffer_append_text(&entry->error, "the API server says ");
        kube_status_text(status, body, &entry->error);
    } else if (read_page(entry, body)) {
        if (entry->continue_token.size > 0 && entry->found.count < KUBE_ADDRESSES_MAX &&
            ++entry->pages < KUBE_PAGES_MAX) {
            request_page(entry);
            return;
        }
        if (entry->found.count == 0)
            explain_empty(entry);
    }
    if (entry->error.size == 0 && entry->found.count == 0)
        buffer_append_text(&entry->error, "out of memory");
    end_list(entry);
}

static void begin_list(struct entry *entry)
{
    entry->listing = true;
    entry->restarted = false;
    entry->list_started = loop_now();
    buffer_reset(&entry->error);
    buffer_reset(&entry->namespace);
    if (!entry->provider.namespace &&
        !kube_account_namespace(&entry->discovery->config, &entry->namespace, &entry->error))
        end_list(entry);
    else
        begin_pages(entry);
}

/* --- starting lookups --- */

static bool is_cache_fresh(const struct entry *entry, bool joined)
{
    uint64_t now = loop_now(), pause = 0;
    /* A new list would be held back for up to minutes, and the whole join with it. */
    if (kube_api_is_backing_off(entry->discovery->api))
        return true;
    for (const struct entry *each = entry->discovery->entries; each; each = each->next)
        if (!each->invalid && now - each->last_used < IN_USE_NS)
            pause += KUBE_JOINED_PAUSE_NS;
    if (!joined || entry->error.size > 0)
        pause = KUBE_ALONE_PAUSE_NS;
    return entry->list_started != 0 && now - entry->list_started < pause;
}

bool kube_discover(struct kube_discovery *discovery, struct span settings, uint16_t port,
                   bool joined, resolver_done *done, void *context)
{
    struct lookup *lookup = calloc(1, sizeof *lookup);
    if (!lookup)
        return false;
    struct entry *entry = NULL;
    if (settings.size > KUBE_SETTINGS_SIZE_MAX)
        lookup->error = "more than 4096 bytes of settings";
    else if (discovery->lookup_count >= KUBE_DISCOVERIES_MAX)
        lookup->error = "64 other lookups are already waiting for the API server";
    else if (!(entry = find_entry(discovery, settings)))
        lookup->error = "out of memory, or 16 other list requests are in progress";
    lookup->discovery = discovery;
    lookup->entry = entry;
    lookup->port = port;
    lookup->done = done;
    lookup->context = context;
    loop_task_init(&lookup->answer, discovery->loop, complete_lookup, lookup);
    LIST_ADD(discovery->lookups, lookup);
    discovery->lookup_count++;
    if (entry) {
        entry->waiting++;
        entry->last_used = loop_now();
    }
    if (!entry || entry->invalid) {
        loop_defer(&lookup->answer);
    } else if (!entry->listing && is_cache_fresh(entry, joined)) {
        if (entry->list_started == 0) /* nothing is cached yet */
            lookup->error = "the API server is overloaded and has asked for a pause (Retry-After)";
        loop_defer(&lookup->answer);
    } else if (!entry->listing) {
        begin_list(entry);
    }
    return true;
}

/* --- creation and destruction --- */

struct kube_discovery *kube_discovery_new(struct loop *loop, const struct kube_config *config,
                                          kube_warn *warn, void *warn_context)
{
    struct kube_discovery *discovery = calloc(1, sizeof *discovery);
    if (!discovery)
        return NULL;
    discovery->loop = loop;
    discovery->warn = warn;
    discovery->warn_context = warn_context;
    if (config)
        discovery->config = *config;
    if (discovery->config.answer_size_max == 0)
        discovery->config.answer_size_max = KUBE_PAGE_BYTES_MAX;
    discovery->api = kube_api_new(loop, &discovery->config);
    if (!discovery->api) {
        free(discovery);
        return NULL;
    }
    return discovery;
}

void kube_discovery_free(struct kube_discovery *discovery)
{
    if (!discovery)
        return;
    kube_api_free(discovery->api);
    while (discovery->lookups)
        lookup_free(discovery->lookups);
    while (discovery->entries)
        entry_free(discovery->entries);
    free(discovery);
}
