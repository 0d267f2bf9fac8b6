/* The one function that turns an address setting into an endpoint, so that all such settings accept
 * the same forms. */
#include "config_address.h"

#include "address_text.h"
#include "resolver.h"

bool config_address_resolve(const char *text, uint16_t default_port, struct endpoint *endpoint,
                            struct buffer *error)
{
    uint16_t port = 0;
    BUFFER(host, HOST_NAME_SIZE_MAX + 1);
    *endpoint = (struct endpoint){};
    bool ok = address_split(text, default_port, &host, &port, error);
    if (ok && host.size > 0)
        ok = resolve_local(buffer_text(&host), port, endpoint, error);
    endpoint->port = port;
    return ok;
}
