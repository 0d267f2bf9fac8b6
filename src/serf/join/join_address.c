/* Parses one item of a list of addresses to join (join_address_read in serf.h). It resolves
 * nothing, so the configuration check can use it too. */
#include "serf.h"

#include "saved_text.h"
#include "address_text.h"

enum { NAME_SIZE_MAX = 253 }; /* of a host name, without a trailing dot (RFC 1035) */

/* Removes a "member/" prefix. It is not needed, because whichever member answers is joined. The
 * "//" of a URL is not such a prefix. */
static bool skip_member_name(struct span *text, struct buffer *error)
{
    const uint8_t *slash = text->size ? memchr(text->data, '/', text->size) : NULL;
    size_t at = slash ? (size_t)(slash - text->data) : 0;
    if (!slash || (at > 0 && text->data[at - 1] == ':' && span_from(*text, at + 1).size > 0 &&
                   text->data[at + 1] == '/'))
        return true;
    if (at == 0)
        return buffer_refuse(error, "empty node name provided");
    *text = span_from(*text, at + 1);
    return true;
}

static bool reject_link_local(struct span host, struct buffer *error)
{
    struct endpoint endpoint;
    if (!bare_address_read(host, 0, &endpoint) || !address_is_link_local(&endpoint))
        return true;
    return buffer_refuse(error, "%.*s%s", SPAN_PRINT(host), link_local_reason);
}

/* The core cannot look up a service name such as "http", so in that case the driver resolves the
 * whole address. */
static bool read_port(struct span text, const struct address_parts *parts,
                      struct join_address *address, struct buffer *error)
{
    enum port_text status =
        parts->port.size > 0 ? port_from_number(parts->port, &address->port) : PORT_GOOD;
    if (status == PORT_OUT_OF_RANGE)
        return address_refuse_port(text, status, error);
    if (status == PORT_UNKNOWN) {
        address->kind = RESOLVE_ADDRESS;
        address->name = text;
    }
    return true;
}

/* Parses "[member/]host[:port]", and stores the host part in `host`. */
static bool read_host(struct span text, struct join_address *address, struct span *host,
                      struct buffer *error)
{
    struct address_parts parts = {};
    if (!skip_member_name(&text, error))
        return false;
    if (bare_address_is_v6(text))
        parts.host = text;
    else if (!address_cut(text, &parts, error))
        return false;
    *host = address->name = parts.host;
    return reject_link_local(parts.host, error) && read_port(text, &parts, address, error);
}

static bool check_name(struct span name, struct buffer *error)
{
    if (name.size == 0)
        return buffer_refuse(error, "missing host");
    if (name.size - (name.data[name.size - 1] == '.') > NAME_SIZE_MAX)
        return buffer_refuse(error, "a host name can have at most 253 characters");
    return true;
}

bool join_address_read(struct span text, uint16_t default_port, struct join_address *address,
                       struct buffer *error)
{
    struct span host;
    text = saved_value(text);
    *address = (struct join_address){.kind = RESOLVE_HOST, .port = default_port};
    if (address_is_settings(text)) {
        address->kind = RESOLVE_PROVIDER;
        address->name = text;
        return true;
    }
    if (span_cut_start(text, "srv+", &host)) {
        address->kind = RESOLVE_SERVICE;
        address->name = host;
    } else if (!read_host(text, address, &host, error)) {
        return false;
    }
    return check_name(host, error);
}
