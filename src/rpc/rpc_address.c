/* Parses the address of an RPC server. Nothing is resolved or opened here. */
#include "rpc_address.h"

#include "saved_text.h"
#include "address_text.h"

#include <stdio.h>
#include <stdlib.h>

enum { RPC_PORT_DEFAULT = 7373 };

/* The error messages are those of Serf's clients. */
static bool parse_port(struct span text, uint16_t *port, struct buffer *error)
{
    enum port_text is = port_from_text(text, port);
    if (is == PORT_OUT_OF_RANGE)
        buffer_printf(error, "address %.*s: invalid port", SPAN_PRINT(text));
    else if (is == PORT_UNKNOWN)
        buffer_printf(error, "lookup tcp/%.*s: unknown port", SPAN_PRINT(text));
    return is == PORT_GOOD;
}

/* "unix:7373" is not a Unix socket: it is port 7373 of a host named "unix". */
static bool names_unix_socket(const char *text)
{
    size_t prefix = strlen(RPC_ADDRESS_UNIX);
    if (strncmp(text, RPC_ADDRESS_UNIX, prefix) != 0)
        return false;
    const char *path = text + prefix;
    return *path == '\0' || path[strspn(path, "0123456789")] != '\0';
}

static bool parse_path(struct rpc_address *address, const char *text, struct buffer *error)
{
    const char *path = text + strlen(RPC_ADDRESS_UNIX);
    size_t size = strlen(path);
    address->kind = RPC_OVER_UNIX;
    if (size == 0)
        return buffer_refuse(error, "address %s: missing path; expected unix:/path/to/socket",
                             text);
    if (size >= RPC_PATH_SIZE)
        return buffer_refuse(
            error, "address %s: the path has %zu bytes, but a Unix socket allows at most %d", text,
            size, RPC_PATH_SIZE - 1);
    memcpy(address->path, path, size + 1);
    return true;
}

static bool parse_host_and_port(struct rpc_address *address, const char *text, struct buffer *error)
{
    struct address_parts parts;
    if (!address_cut(span_text(text), &parts, error))
        return false;
    bool is_v6 = parts.host.size > 0 && memchr(parts.host.data, ':', parts.host.size);
    if (!parts.has_port && !is_v6) {
        error->code = ERROR_MISSING_PORT;
        return buffer_refuse(error, "address %s: missing port in address", text);
    }
    if (parts.host.size >= RPC_HOST_SIZE)
        return buffer_refuse(error, "address %s: host name longer than 255 bytes", text);
    snprintf(address->host, sizeof address->host, "%.*s", SPAN_PRINT(parts.host));
    address->port = RPC_PORT_DEFAULT;
    return !parts.has_port || parse_port(parts.port, &address->port, error);
}

static bool parse(struct rpc_address *address, const char *text, struct buffer *error)
{
    if (*text == '\0')
        return buffer_refuse(error, "missing address");
    if (strcmp(text, RPC_ADDRESS_NONE) == 0) {
        address->kind = RPC_NOWHERE;
        return true;
    }
    if (names_unix_socket(text))
        return parse_path(address, text, error);
    return parse_host_and_port(address, text, error);
}

bool rpc_address_parse(struct rpc_address *address, const char *text, struct buffer *error)
{
    *address = (struct rpc_address){.kind = RPC_OVER_TCP};
    struct span bare = saved_value(span_text(text));
    char *copy = span_copy_text(bare);
    bool good = copy && parse(address, copy, error);
    if (!copy)
        buffer_append_text(error, "out of memory");
    free(copy);
    return good;
}

const char *rpc_fallback_socket(const char *path)
{
    return strcmp(path, "/var/lib/serf/rpc.sock") == 0 ? AGENT_RUNTIME_DIRECTORY "/rpc.sock" : NULL;
}
