/* One run of a TCP, HTTP or HTTPS check. A TCP check passes if it can connect. An HTTP check passes
 * if a complete response with a status from 200 to 399 arrives, or to 299 for a strict service.
 * Unless the service is strict, it follows the redirects that check_redirects.h allows, all within
 * the one timeout. It then fails on a status from 500 up, or without a complete response. */
#ifndef CHECKS_NETWORK_CHECK_H
#define CHECKS_NETWORK_CHECK_H

#include "check_result.h"
#include "endpoint.h"
#include "loop.h"

struct network_check;

/* Starts a run, which copies what it needs from `spec`. `done` is called once, from the loop and
 * within the spec's timeout, and the run is freed afterward. For `last_address`, see struct
 * http_call_config. Returns NULL with the reason in `error`. */
struct network_check *network_check_start(struct loop *loop, const struct check_spec *spec,
                                          struct endpoint *last_address, check_done *done,
                                          void *context, struct buffer *error);

/* Frees a run without calling back. Accepts NULL. */
void network_check_cancel(struct network_check *run);

#endif
