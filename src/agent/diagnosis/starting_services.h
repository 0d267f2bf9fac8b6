/* A check counts as failing until its first result, and the tags do not tell that from a real failure.
 * The answer to the status query does, so that a proxy can keep a database whose agent has restarted. */
#ifndef DIAGNOSIS_STARTING_SERVICES_H
#define DIAGNOSIS_STARTING_SERVICES_H

#include "check_status.h"
#include "json_writer.h"

/* Adds the array "starting" to the open object, unless it would be empty or take the output beyond
 * `size_max` bytes. It names the services that have no failed check, and one that has no result yet
 * or has only just passed. `now` is on the loop_now clock. */
void starting_services_write(const struct local_services *local, uint64_t now, size_t size_max,
                             struct json_writer *json);

#endif
