/* The seed nodes of `serf setup join`: those of a token, or the value of -seeds. */
#ifndef CLI_SEED_LIST_H
#define CLI_SEED_LIST_H

#include "resolver.h"

enum {
    SEED_LIST_MAX = 64,
    SEED_ADDRESSES_PER_NAME = 4, /* that setup tries; the agent uses all */
    SEED_TEXT_SIZE = HOST_NAME_SIZE_MAX + sizeof "[]:65535",
};

struct seed {
    char text[SEED_TEXT_SIZE]; /* as `retry_join` takes it */
    struct endpoint addresses[SEED_ADDRESSES_PER_NAME];
    size_t address_count; /* 0 if it has not been resolved, or has no address yet */
};

struct seed_list {
    struct seed items[SEED_LIST_MAX];
    size_t count;
};

/* Parses host names and IP addresses with optional ports, separated by commas or spaces. Returns false
 * with the reason in `error`, which never quotes a key that has ended up there. */
bool seed_list_parse(struct seed_list *list, const char *text, struct buffer *error);

/* Looks up the addresses, and blocks meanwhile. `port` is for the seeds that have none. */
void seed_list_resolve(struct seed_list *list, uint16_t port);

#endif
