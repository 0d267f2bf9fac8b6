/* Turns the arguments of `serf setup service` into the service's value in the setting `services`. */
#ifndef CLI_SERVICE_DEFINITION_H
#define CLI_SERVICE_DEFINITION_H

#include "setup_options.h"

#include <jansson.h>

/* Returns false with the reason in `error` if a -header is malformed or repeated, or if the check is
 * not an HTTP check. The message quotes no value, which may be a secret. */
bool service_definition_check_headers(const struct setup_options *options, struct buffer *error);

/* Returns the port that the service will publish, or 0. */
uint16_t service_definition_port(const struct setup_options *options);

/* Returns the shortest form that has all options, which the caller owns, or NULL if an argument is
 * not UTF-8. It is left to the agent to validate the result. */
json_t *service_definition_make(const struct setup_options *options);

#endif
