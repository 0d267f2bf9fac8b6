/* The list of members, for people and for programs (agent specification, 2). */
#ifndef CLI_MEMBERS_OUTPUT_H
#define CLI_MEMBERS_OUTPUT_H

#include "json_output.h"
#include "table.h"

/* "10.0.0.5" or "fd00::7"; "?" and the bytes in hexadecimal for an address that is neither. */
void member_append_ip(struct buffer *out, const struct rpc_member *member);

/* The same with brackets around IPv6, so that a port may follow. */
void member_append_host(struct buffer *out, const struct rpc_member *member);

/* "HOST:port". */
void member_append_address(struct buffer *out, const struct rpc_member *member);

/* UTC, as in "2026-11-22T13:44:42Z". */
void append_time(struct buffer *out, uint64_t seconds);

/* "dc=east,role=web", made readable (readable_text.h). False when the tags are malformed. */
bool member_append_tags(struct buffer *out, const struct rpc_member *member);

/* `detailed` adds the protocol versions, which JSON always has, and since when a member has had its
 * status and how often it has failed, where the agent tells that.
 *
 * Each appends the whole output, its last newline included. False when memory is out or a member's
 * tags are malformed. */
bool members_text(const struct member_list *list, bool detailed, struct buffer *out);
bool members_json(const struct member_list *list, bool detailed, struct buffer *out);

/* The same as strings of JSON. */
json_t *json_address(const struct rpc_member *member);
json_t *tags_json(const struct rpc_member *member);
json_t *json_time(uint64_t seconds);

#endif
