#ifndef CLI_CLIENT_REQUESTS_H
#define CLI_CLIENT_REQUESTS_H

#include "member_list.h"
#include "rpc_client.h"

/* Decodes the answer, whose spans last until the next call. False with the reason in `error`. */
bool client_call(struct rpc_client *client, enum rpc_command command, const void *body,
                 uint64_t timeout, const struct msgpack_structure *structure, void *response,
                 struct buffer *error);

/* A callback for rpc_client_on_record that ignores the record, and sets the bool at `context`. */
void client_note_record(void *context, uint64_t seq, struct span body);

/* Asks for all members. False with the reason in `error`. */
bool client_read_members(struct rpc_client *client, struct member_list *list, struct buffer *error);

/* The same for a section of `serf info`, such as "agent"; empty when the agent has none. */
bool client_read_section(struct rpc_client *client, const char *name, struct pair_list *values,
                         struct buffer *error);

/* The same from all sections, which were read before. */
bool section_read(const struct pair_list *sections, const char *name, struct pair_list *values,
                  struct buffer *error);

/* The value of that key; SPAN_EMPTY, with NULL as its data, when there is none. */
struct span section_find(const struct pair_list *values, const char *key);

/* Looks up a tag of a member. If there is none, returns false and sets `*value` to empty. */
bool member_find_tag(const struct rpc_member *member, struct span key, struct span *value);

#endif
