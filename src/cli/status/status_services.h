/* The list of services in `serf status`. */
#ifndef CLI_STATUS_SERVICES_H
#define CLI_STATUS_SERVICES_H

#include "status_report.h"

/* Writes every service of the report's array with its health and versions. In a long list,
 * those with the same health share a row, unless `verbose` is set. */
void status_write_services(const json_t *services, bool verbose, struct styled_text *text);

#endif
