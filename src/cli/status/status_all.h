#ifndef CLI_STATUS_ALL_H
#define CLI_STATUS_ALL_H

#include "rpc_client.h"
#include "styled_text.h"

#include <jansson.h>

/* Asks every member. {name: what it said, or null}; NULL with the reason in `error`. Appends the names
 * of those that did not answer to `silent`. */
json_t *status_all_ask(struct rpc_client *client, struct buffer *silent, struct buffer *error);
/* What differs between them. */
void status_all_write(json_t *members, struct span silent, struct styled_text *text);

#endif
