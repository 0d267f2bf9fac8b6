/* A sharded write-through cache on libev. Each key has one owner, which caches it, and the other
 * members reach that owner by a query. A shared directory stands in for the database.
 *
 *     cc sharded_cache.c -o cache $(pkg-config --cflags --libs cserf) -lev
 *     DATABASE=DIRECTORY ./cache NAME ADDRESS:PORT [PEER:PORT ...]
 *
 * On the standard input, "7" reads key 7, and "7 apple" writes it. Keys are numbers below 100. */
#include <cserf/cserf.h>

#include <ev.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { KEYS = 100, TEXT_SIZE = 128 };

static struct cserf_member *member;
static char cache[KEYS][TEXT_SIZE]; /* an empty value is not cached */
static ev_io input;
static uint64_t request; /* the query that is waiting for its response */

/* --- ownership --- */

static uint64_t score(unsigned long key, const char *name)
{
    uint64_t hash = key + 1;
    for (; *name; name++)
        hash = (hash ^ (hash >> 29) ^ (unsigned char)*name) * UINT64_C(0x9e3779b97f4a7c15);
    return hash;
}

/* Rendezvous hashing. Returns NULL while the member list cannot be trusted. */
static const struct cserf_node *owner_of(unsigned long key)
{
    const struct cserf_node *node, *best = NULL;
    if (cserf_member_list_state(member) != CSERF_LIST_USABLE)
        return NULL;
    for (uint32_t position = 0; (node = cserf_member_next(member, &position));)
        if (node->status == CSERF_ALIVE &&
            (!best || score(key, node->name) > score(key, best->name)))
            best = node;
    return best;
}

/* A key that has moved may return later, after its new owner has changed it. */
static void evict_keys_of(const char *name)
{
    const struct cserf_node *self = cserf_member_self(member);
    for (unsigned long key = 0; key < KEYS; key++)
        if (!self || score(key, name) > score(key, self->name))
            cache[key][0] = '\0';
}

/* The others have owned our keys for a while, although our own list never showed it. */
static void on_dropped(void *context)
{
    (void)context;
    memset(cache, 0, sizeof cache);
    puts("dropped");
}

static void on_reachability(void *context, const struct cserf_node *node)
{
    (void)context;
    printf("%s %s\n", node->unreachable ? "unreachable" : "reachable", node->name);
}

/* --- the owner's side --- */

/* Writes `value` to the database, or reads the key if it is NULL, and caches the result. */
static void access_database(unsigned long key, const char *value)
{
    char path[24];
    snprintf(path, sizeof path, "%lu", key);
    snprintf(cache[key], TEXT_SIZE, "%s", value ? value : "");
    FILE *file = fopen(path, value ? "w" : "r");
    bool good = file && (value ? fputs(value, file) >= 0 : !!fgets(cache[key], TEXT_SIZE, file));
    if ((file && fclose(file) != 0) || !good)
        cache[key][0] = '\0';
}

static void serve(const struct cserf_event *query)
{
    char text[TEXT_SIZE], *rest;
    snprintf(text, sizeof text, "%.*s", (int)query->payload_size, (const char *)query->payload);
    unsigned long key = strtoul(text, &rest, 10);
    const struct cserf_node *owner = owner_of(key), *self = cserf_member_self(member);
    if (key >= KEYS || !owner || !self || strcmp(owner->name, self->name) != 0)
        return;
    if (*rest || !cache[key][0])
        access_database(key, *rest ? rest + 1 : NULL);
    cserf_member_respond(member, query->query, cache[key], strlen(cache[key]), NULL);
}

static void on_event(void *context, const struct cserf_event *event)
{
    (void)context;
    if (event->type == CSERF_EVENT_QUERY && !strcmp(event->name, "cache") && event->payload_size)
        serve(event);
    if (event->type == CSERF_EVENT_JOIN)
        evict_keys_of(event->node->name);
    if (event->node)
        printf("%s %s\n", cserf_event_name(event->type), event->node->name);
}

/* --- the client's side, one request at a time --- */

static void on_answer(void *loop, const struct cserf_answer *answer)
{
    if (answer->type == CSERF_ANSWER_RESPONSE)
        printf("= %.*s from %s\n", (int)answer->payload_size,
               answer->payload ? (const char *)answer->payload : "", answer->from);
    else
        puts("! no response");
    cserf_member_query_cancel(member, request);
    ev_io_start(loop, &input);
}

static void send_request(struct ev_loop *loop, const char *owner, const char *line)
{
    struct cserf_query_options options = CSERF_QUERY_OPTIONS;
    struct cserf_error error;
    options.nodes = &owner;
    options.node_count = 1;
    request = cserf_member_query(member, "cache", line, strcspn(line, "\n"), &options, on_answer,
                                 loop, &error);
    if (request)
        ev_io_stop(loop, &input);
    else
        printf("! %s\n", error.text);
}

static void on_input(struct ev_loop *loop, ev_io *watcher, int events)
{
    char line[TEXT_SIZE], *rest;
    (void)events;
    if (!fgets(line, sizeof line, stdin)) {
        ev_io_stop(loop, watcher);
        return;
    }
    unsigned long key = strtoul(line, &rest, 10);
    const struct cserf_node *owner = owner_of(key);
    if (rest == line || key >= KEYS)
        puts("! a key is a number below 100");
    else if (!owner)
        puts(cserf_member_list_state(member) == CSERF_LIST_ISOLATED ? "! isolated"
                                                                    : "! not joined");
    else if (owner->unreachable)
        printf("! %s is unreachable\n", owner->name);
    else
        send_request(loop, owner->name, line);
}

/* --- startup --- */

static void fail(const char *reason)
{
    fprintf(stderr, "%s\n", reason);
    exit(1);
}

static void on_member(struct ev_loop *loop, ev_io *watcher, int events)
{
    struct cserf_error error;
    (void)loop;
    (void)watcher;
    (void)events;
    if (cserf_member_dispatch(member, &error) != CSERF_OK)
        fail(error.text);
}

static void start_member(const char *name, const char *address, const char *const *peers,
                         size_t count)
{
    struct cserf_error error;
    struct cserf_config *config = cserf_config_new();
    cserf_config_set_name(config, name);
    cserf_config_set_bind(config, address);
    cserf_config_set_failover_time(config, 500);
    cserf_config_on_event(config, on_event, NULL);
    cserf_config_on_dropped(config, on_dropped, NULL);
    cserf_config_on_reachability(config, on_reachability, NULL);
    member = cserf_member_new(config, &error);
    cserf_config_free(config);
    if (!member ||
        cserf_member_retry_join(member, peers, count, 5000, 0, false, &error) != CSERF_OK)
        fail(error.text);
}

int main(int argc, char **argv)
{
    static ev_io gossip;
    const char *database = getenv("DATABASE");
    if (argc < 3 || !database || chdir(database) != 0)
        fail("usage: DATABASE=DIRECTORY cache NAME ADDRESS:PORT [PEER:PORT ...]");
    setvbuf(stdin, NULL, _IONBF, 0); /* libev does not see what stdio has buffered */
    setvbuf(stdout, NULL, _IOLBF, 0);
    start_member(argv[1], argv[2], (const char *const *)argv + 3, (size_t)argc - 3);
    struct ev_loop *loop = EV_DEFAULT;
    ev_io_init(&gossip, on_member, cserf_member_descriptor(member), EV_READ);
    ev_set_priority(&gossip, EV_MAXPRI); /* after a pause, catch up before taking requests */
    ev_io_start(loop, &gossip);
    ev_io_init(&input, on_input, STDIN_FILENO, EV_READ);
    ev_io_start(loop, &input);
    ev_run(loop, 0);
    return 0;
}
