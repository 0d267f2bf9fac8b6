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
json_t *json_time(uint64_t seconds);

/* --- what an agent streams --- */

/* One JSON object a line, for `serf watch` and `serf monitor` with -format=json. The agent's page
 * /v1/events has the same objects.
 *
 * {"time", "event", "name", "addr", "port", "status", "tags"}: the member is that of `serf members
 * -format=json`. */
void event_json_member(struct buffer *out, struct span event, const struct rpc_member *member);

/* A record of a stream: an object for each member, or one for a user event or query, with "ltime"
 * and "payload". What is no UTF-8 can't be in JSON: then "payload_base64" has the exact bytes.
 * Nothing for a record that does not decode. */
void event_json_record(struct buffer *out, struct span record);

/* {"time", "event": "log", "line"} */
void event_json_log(struct buffer *out, struct span line);

/* Appends any msgpack value as `serf monitor` of Serf prints it: the literals of the Go language, such
 * as []byte{0x70} (agent specification, 2; not a stable interface). False when it does not decode. */
bool value_text(struct span value, struct buffer *out);

#endif
