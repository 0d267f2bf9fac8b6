/* The messages of /v1/events, which are server-sent events. The data of each is one JSON object:
 *
 *     {"time", "event": "member-join", "name", "addr", "port", "tags", "status"}
 *     {"time", "event": "user", "name", "ltime", "coalesce"}
 *     {"time", "event": "query", "name", "ltime"} */
#ifndef HTTP_EVENT_FEED_H
#define HTTP_EVENT_FEED_H

#include "effect.h"

#include <time.h>

/* An empty comment, which clients ignore. It keeps idle connections alive. */
#define EVENT_FEED_HEARTBEAT ":\n\n"

/* Receives one complete message, which is valid only during the call. */
typedef void event_feed_output(void *context, struct span message);

/* Formats a member event, user event or query. A member event gives one message per member. With
 * `payloads`, user events and queries include theirs (see json_field_payload). A message is dropped
 * if memory runs out. */
void event_feed_format(const struct effect *event, time_t now, bool payloads,
                       event_feed_output *output, void *context);

#endif
