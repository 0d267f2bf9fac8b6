/* Formats members as text and as JSON (agent specification, 2). Scripts parse this output, so its
 * layout is Serf's. */
#ifndef CLI_MEMBERS_OUTPUT_H
#define CLI_MEMBERS_OUTPUT_H

#include "json_output.h"
#include "json_writer.h"
#include "table.h"

enum { MEMBER_ADDRESS_SIZE_MAX = 1024 }; /* for a buffer that holds member_append_address */

/* Appends the IP address, such as "10.0.0.5" or "fd00::7". An address of invalid length is written
 * as "?" followed by its bytes in hexadecimal. */
void member_append_ip(struct buffer *out, const struct rpc_member *member);

/* Like member_append_ip, but with brackets around an IPv6 address, so that a port can follow. */
void member_append_host(struct buffer *out, const struct rpc_member *member);

/* Appends "HOST:PORT". */
void member_append_address(struct buffer *out, const struct rpc_member *member);

/* Appends the tags as "dc=east,role=web", sorted and escaped. Returns false if they are
 * malformed. */
bool member_append_tags(struct buffer *out, const struct rpc_member *member);

/* Append the whole output of `serf members`, including the final newline. In text, `detailed` adds
 * the protocol versions, which JSON always has. In JSON, it adds the time of the last status change
 * and the number of failures, if the agent reports them. Both return false if memory runs out or a
 * member's tags are malformed. */
bool members_text(const struct member_list *list, bool detailed, struct buffer *out);
bool members_json(const struct member_list *list, bool detailed, struct buffer *out);

/* Writes the field "addr", in the form of member_append_address. */
void json_field_address(struct json_writer *json, const struct rpc_member *member);

/* Writes the field "tags". Returns false, and writes nothing, if the tags are malformed or memory
 * runs out. */
bool json_field_tags(struct json_writer *json, const struct rpc_member *member);

#endif
