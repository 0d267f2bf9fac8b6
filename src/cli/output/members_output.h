/* The list of members, for people and for programs (agent specification, 2). */
#ifndef CLI_MEMBERS_OUTPUT_H
#define CLI_MEMBERS_OUTPUT_H

#include "json_output.h"
#include "table.h"

enum { MEMBER_ADDRESS_SIZE_MAX = 1024 }; /* for a buffer that holds member_append_address */

/* "10.0.0.5" or "fd00::7"; "?" and the bytes in hexadecimal for an address that is neither. */
void member_append_ip(struct buffer *out, const struct rpc_member *member);

/* The same with brackets around IPv6, so that a port may follow. */
void member_append_host(struct buffer *out, const struct rpc_member *member);

/* "HOST:port". */
void member_append_address(struct buffer *out, const struct rpc_member *member);

/* "dc=east,role=web", made readable (readable_text.h). False when the tags are malformed. */
bool member_append_tags(struct buffer *out, const struct rpc_member *member);

/* `detailed` adds the protocol versions, which JSON always has, and since when a member has had its
 * status and how often it has failed, where the agent tells that.
 *
 * Each appends the whole output, its last newline included. False when memory is out or a member's
 * tags are malformed. */
bool members_text(const struct member_list *list, bool detailed, struct buffer *out);
bool members_json(const struct member_list *list, bool detailed, struct buffer *out);

/* Writes the field "addr", in the form of member_append_address. */
void json_field_address(struct json_writer *json, const struct rpc_member *member);

/* Writes the field "tags". Returns false, and writes nothing, if the tags are malformed or memory
 * runs out. */
bool json_field_tags(struct json_writer *json, const struct rpc_member *member);

#endif
