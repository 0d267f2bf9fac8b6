/* The output of `serf watch` and `serf monitor` with -format=json: one object per line.
 *
 * Every object starts with "time" and "event". The agent's /v1/events route serves the same
 * objects. */
#ifndef CLI_EVENT_JSON_H
#define CLI_EVENT_JSON_H

#include "member_list.h"

/* Appends the line for one member of a member event. It has the fields "name", "addr", "port",
 * "status" and "tags", as in `serf members -format=json`. */
void event_json_member(struct buffer *out, struct span event, const struct rpc_member *member);

/* Appends the lines for a record of an event stream: one for each member of a member event, or a
 * single one with "name", "ltime" and "payload" for a user event or query. A payload that is not
 * UTF-8 is also given exactly, as "payload_base64". Appends nothing if the record does not
 * decode. */
void event_json_record(struct buffer *out, struct span record);

/* Appends a line whose "event" is "gap", with the fields "reason" and "count". */
void event_json_gap(struct buffer *out, const struct rpc_gap_record *gap);

/* Appends a line with no further fields, such as for the event "first". */
void event_json_plain(struct buffer *out, struct span event);

/* Appends a line whose "event" is "log" and whose "line" is the log line. */
void event_json_log(struct buffer *out, struct span line);

#endif
