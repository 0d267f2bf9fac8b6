/* Checks of the machine's services, whose results become tags of this member: "passing" or "failing".
 * So others see which members can be used (docs/dns.md, health). */
#ifndef AGENT_SERVICE_CHECKS_H
#define AGENT_SERVICE_CHECKS_H

#include "buffer.h"
#include "text_map.h"

struct agent;
struct checks;

/* Of a service that flaps, the tag changes this often at most, so that it does not flood the cluster. */
#define CHECK_CHANGES_NS UINT64_C(5000000000)

enum { CHECK_RESULTS = 2 }; /* in a row, before a tag changes; the first one counts immediately */

/* Starts the checks of the configuration (key `checks`): of each pair, the key is the tag, and the value
 * is "http://HOST[:PORT]/PATH", "tcp://HOST:PORT" or a shell command. agent_checks_changed is called for
 * each change. NULL with the reason in `error`. */
struct checks *checks_new(struct agent *agent, struct buffer *error);
/* Checks the syntax of the definitions, without resolving names. */
bool checks_validate(const struct text_map *definitions, struct buffer *error);
/* Commands that run are left to themselves. NULL is ignored. */
void checks_free(struct checks *checks);

/* Sets the tag of each check that has a result. `checks` may be NULL. False when memory is out. */
bool checks_add_tags(const struct checks *checks, struct text_map *tags);

#endif
