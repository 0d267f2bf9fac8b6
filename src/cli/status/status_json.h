/* The output of `serf status -format=json`. */
#ifndef CLI_STATUS_JSON_H
#define CLI_STATUS_JSON_H

#include "status_report.h"

/* Appends the document and a newline. Fields that the agent does not report are null. */
void status_write_json(const struct status_report *report, const struct status_context *context,
                       struct buffer *out);

#endif
