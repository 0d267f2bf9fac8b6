/* The output of `serf event -until-complete`: what each member has done with the event. */
#ifndef CLI_EVENT_REPORTS_H
#define CLI_EVENT_REPORTS_H

#include "json_writer.h"
#include "rpc_message.h"

/* Zero-initialize before use. */
struct event_reports {
    struct rpc_event_report *items; /* owned, sorted by member; the spans are borrowed */
    size_t count;
};

/* Decodes the response to RPC_TRACKED_EVENT, which must outlive `reports`. Returns false with the
 * reason in `error`. Call event_reports_fini in either case. */
bool event_reports_read(struct event_reports *reports, struct span response, struct buffer *error);
void event_reports_fini(struct event_reports *reports);

/* Returns the number of members that have not confirmed success. A member without a handler has
 * nothing to do, and does not count. Members that were already down count only if they are half of
 * the cluster, because it is then probably the sender that is cut off. */
size_t event_reports_count_problems(const struct event_reports *reports);

/* Returns whether every member that was up has reported that it has no handler for the event. */
bool event_reports_lack_handlers(const struct event_reports *reports);

/* Appends one line for each member, such as "web-1: failed (exit status 3)". */
void event_reports_append_text(const struct event_reports *reports, struct buffer *out);

/* Writes an array of objects with "name", "result" and "status". The status is null unless the
 * handlers have run. */
void event_reports_write_json(const struct event_reports *reports, struct json_writer *json);

#endif
