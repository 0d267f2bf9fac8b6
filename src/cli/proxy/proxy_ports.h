/* Keeps a proxy and a service of the same machine from claiming one port.
 *
 * The port of an instance that is not running is free, so HAProxy could take it. The instance's check
 * would then reach HAProxy, which would forward each request to itself. Both functions need
 * setup->self, and return false with the reason in setup->error. */
#ifndef CLI_PROXY_PORTS_H
#define CLI_PROXY_PORTS_H

#include "installed_agent.h"

/* For `setup proxy`. `has_port` says that this proxy is already running on its port. */
bool proxy_ports_admit_proxy(struct setup *setup, bool has_port);

/* For `setup service`, with the port that the service will publish, or 0. A service that has neither
 * a release script nor a proxy here may be meant to watch the site, and only gets a warning. */
bool proxy_ports_admit_service(struct setup *setup, uint16_t port);

#endif
