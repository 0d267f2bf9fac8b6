/* Takes two members and an RPC client through their lives while a resource runs out, at each point
 * in turn. It replaces malloc, so that the allocations of libcserf's dependencies fail too.
 *
 * Usage: PROGRAM descriptors|one-allocation|all-allocations RPC_ADDRESS
 * It prints how many members could not be created, and how many user events were delivered. */
#include <cserf/cserf.h>

#include <assert.h>
#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#define KEY "HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8="

enum { TURNS = 12, DESCRIPTORS_MAX = 40 };

static atomic_long allocations, failing = -1;
static bool stays_short;
static unsigned refused, delivered;

void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *block, size_t size);

static bool is_refused(void)
{
    long number = allocations++;
    if (failing < 0 || number < failing || (number > failing && !stays_short))
        return false;
    errno = ENOMEM;
    return true;
}

void *malloc(size_t size)
{
    return is_refused() ? NULL : __libc_malloc(size);
}

void *calloc(size_t count, size_t size)
{
    return is_refused() ? NULL : __libc_calloc(count, size);
}

void *realloc(void *block, size_t size)
{
    return is_refused() ? NULL : __libc_realloc(block, size);
}

static void on_event(void *context, const struct cserf_event *event)
{
    struct cserf_member **member = context;
    delivered += event->type == CSERF_EVENT_USER;
    if (event->type == CSERF_EVENT_QUERY)
        cserf_member_respond(*member, event->query, "x", 1, NULL);
}

static void on_log(void *context, enum cserf_log_level level, const char *line)
{
    (void)context;
    (void)level;
    assert(line);
}

static void on_node(void *context, const struct cserf_node *node)
{
    (void)context;
    assert(node->name);
}

static void start(struct cserf_member **member, const char *name, const char *snapshot)
{
    struct cserf_error error;
    struct cserf_config *config = cserf_config_new();
    cserf_config_set_name(config, name);
    cserf_config_set_bind(config, "127.0.0.1:0");
    cserf_config_set_tag(config, "role", "web");
    cserf_config_add_key(config, KEY);
    cserf_config_set_snapshot(config, snapshot, false);
    cserf_config_set_failover_time(config, 500);
    cserf_config_on_event(config, on_event, member);
    cserf_config_on_reachability(config, on_node, NULL);
    cserf_config_on_log(config, CSERF_LOG_DEBUG, on_log, NULL);
    *member = cserf_member_new(config, &error);
    cserf_config_free(config);
    refused += !*member;
    if (!*member &&
        (!error.text[0] || (error.code != CSERF_NO_MEMORY && error.code != CSERF_SYSTEM)))
        fprintf(stderr, "wrong error %d: %s\n", error.code, error.text);
}

static void dispatch(struct cserf_member *a, struct cserf_member *b)
{
    for (int i = 0; i < TURNS; i++) {
        cserf_member_dispatch(a, NULL);
        cserf_member_dispatch(b, NULL);
    }
}

static void use_members(struct cserf_member *a, struct cserf_member *b)
{
    const char *seeds[] = {cserf_member_advertised(a), "localhost:1"};
    const struct cserf_tag tag = {"role", "[vw]eb"};
    struct cserf_query_options options = CSERF_QUERY_OPTIONS;
    options.tags = &tag;
    options.tag_count = 1;
    cserf_member_join(b, seeds, 2, false, NULL, NULL, NULL);
    cserf_member_retry_join(b, seeds, 1, 1000, 0, false, NULL);
    dispatch(a, b);
    cserf_member_user_event_sent(a, "event", "x", 1, false, 1000, NULL, NULL, NULL);
    cserf_member_query(a, "query", "x", 1, &options, NULL, NULL, NULL);
    cserf_member_set_tags(a, &tag, 1, NULL, NULL, NULL);
    cserf_member_keys(a, CSERF_KEY_LIST, NULL, NULL, NULL, NULL);
    dispatch(a, b);
    cserf_member_find(a, "b");
    cserf_member_leave(b, NULL, NULL, NULL);
    dispatch(a, b);
    cserf_member_force_leave(a, "b", true, NULL, NULL, NULL);
    dispatch(a, b);
}

static void live(const char *rpc_address)
{
    struct cserf_member *a, *b;
    unlink("snapshot");
    start(&a, "a", "snapshot");
    start(&b, "b", NULL);
    if (a && b)
        use_members(a, b);
    cserf_member_free(a);
    cserf_member_free(b);
    struct cserf_rpc *rpc = cserf_rpc_new(rpc_address, NULL, NULL);
    if (rpc)
        cserf_rpc_members(rpc, on_node, NULL, NULL);
    cserf_rpc_free(rpc);
}

static void run_out_of_descriptors(const char *rpc_address)
{
    struct rlimit limit;
    getrlimit(RLIMIT_NOFILE, &limit);
    for (limit.rlim_cur = 3; limit.rlim_cur < DESCRIPTORS_MAX; limit.rlim_cur++) {
        setrlimit(RLIMIT_NOFILE, &limit);
        live(rpc_address);
    }
}

static void run_out_of_memory(const char *rpc_address)
{
    live(rpc_address); /* OpenSSL initializes itself once, and never retries */
    delivered = 0;
    do {
        failing++;
        allocations = 0;
        live(rpc_address);
    } while (allocations > failing);
    failing = -1;
}

int main(int argc, char **argv)
{
    assert(argc == 3);
    stays_short = strcmp(argv[1], "all-allocations") == 0;
    if (strcmp(argv[1], "descriptors") == 0)
        run_out_of_descriptors(argv[2]);
    else
        run_out_of_memory(argv[2]);
    printf("%u refused, %u delivered\n", refused, delivered);
    return 0;
}
