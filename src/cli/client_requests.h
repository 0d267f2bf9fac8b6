/* RPC requests that several commands make, with their responses decoded. Nothing here prints. */
#ifndef CLI_CLIENT_REQUESTS_H
#define CLI_CLIENT_REQUESTS_H

#include "member_list.h"
#include "pair_list.h"
#include "rpc_client.h"
#include "text_map.h"

/* Sends a request and decodes the response into `response`, as described by `structure`. The spans
 * in it are valid until the client's next call. Returns false with the reason in `error`. */
bool client_call(struct rpc_client *client, enum rpc_command command, const void *body,
                 uint64_t timeout, const struct msgpack_structure *structure, void *response,
                 struct buffer *error);

/* Fetches all members into `list`, which the caller then owns. Returns false with the reason in
 * `error`. */
bool client_read_members(struct rpc_client *client, struct member_list *list, struct buffer *error);

/* Fetches one section of `serf info`, such as "agent". A missing section is empty. The values are
 * valid until the client's next call. Returns false with the reason in `error`. */
bool client_read_section(struct rpc_client *client, const char *name, struct pair_list *values,
                         struct buffer *error);

/* Like client_read_section, but takes the section from a response that was already decoded. */
bool section_read(const struct pair_list *sections, const char *name, struct pair_list *values,
                  struct buffer *error);

/* Returns the value of `key`, or SPAN_EMPTY, whose data is NULL, if there is none. */
struct span section_find(const struct pair_list *values, const char *key);

/* Looks up a tag of a member. If there is none, returns false and sets `*value` to empty. */
bool member_find_tag(const struct rpc_member *member, struct span key, struct span *value);

/* Appends the map in msgpack, as requests carry tags and tag filters. */
void client_write_text_map(struct buffer *out, const struct text_map *map);

#endif
