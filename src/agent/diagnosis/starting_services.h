/* A check counts as failing until its first result, and the tags do not tell that from a real failure.
 * The answer to the status query does, so that a proxy can keep a database whose agent has restarted. */
#ifndef DIAGNOSIS_STARTING_SERVICES_H
#define DIAGNOSIS_STARTING_SERVICES_H

#include "check_status.h"
#include "json_writer.h"

/* Adds the array "starting" to the open object, unless it would be empty. It names the services that
 * have no failed check, and one that has no result yet or has only just passed. A machine may have
 * more of them than a response holds, so a client that depends on one passes it as `only`, which is
 * otherwise empty. The output stays below `size_max` bytes. `now` is on the loop_now clock. */
void starting_services_write(const struct local_services *local, struct span only, uint64_t now,
                             size_t size_max, struct json_writer *json);

#endif
