/* Answers the internal queries that key commands send (Serf specification, 6.2), by changing or
 * listing the local keyring. The asking side is in key_commands.h. */
#ifndef SERF_KEY_QUERIES_H
#define SERF_KEY_QUERIES_H

#include "queries.h"
#include "serf.h"

/* Handles KEY_INSTALL, KEY_USE or KEY_REMOVE. After a successful change it queues
 * EFFECT_KEYRING_CHANGED, and responds only once the driver has saved the keyring. */
void key_query_change(struct serf *serf, struct open_query *query, enum key_operation operation,
                      struct span payload);

/* Implements serf_keyring_saved: sends that response, if the query is still open. */
void key_query_keyring_saved(struct serf *serf, uint32_t query, const char *error);

/* Responds with as many keys as fit into query_response_size_limit. */
void key_query_list(struct serf *serf, struct open_query *query);

#endif
