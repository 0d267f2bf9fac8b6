#ifndef CLI_EVENT_JSON_H
#define CLI_EVENT_JSON_H

#include "member_list.h"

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

#endif
