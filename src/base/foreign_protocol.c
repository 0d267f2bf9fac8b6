/* Protocol detection. These are heuristics, and they only ever choose the wording of an error. */
#include "foreign_protocol.h"

enum { METHOD_SIZE_MAX = 16 }; /* the longest HTTP method in common use has 10 letters */

/* Matches an upper-case method and a space, as in "GET /" and "OPTIONS *". */
static bool is_http_request(struct span bytes)
{
    size_t size = 0;
    while (size < bytes.size && size <= METHOD_SIZE_MAX && bytes.data[size] >= 'A' &&
           bytes.data[size] <= 'Z')
        size++;
    return size >= 3 && size <= METHOD_SIZE_MAX && size < bytes.size && bytes.data[size] == ' ';
}

/* Matches a record of type 20 to 23 with version 3.x (RFC 8446, section 5.1). */
static bool is_tls(struct span bytes)
{
    return bytes.size >= 3 && bytes.data[0] >= 20 && bytes.data[0] <= 23 && bytes.data[1] == 3 &&
           bytes.data[2] <= 4;
}

/* Matches a msgpack map of two pairs whose first key belongs to an RPC header (rpc_message.h). */
static bool is_rpc(struct span bytes)
{
    return span_starts_with(bytes, "\x82\xa7"
                                   "Command") ||
           span_starts_with(bytes, "\x82\xa5"
                                   "Error") ||
           span_starts_with(bytes, "\x82\xa3"
                                   "Seq");
}

/* Matches a push/pull that is plain, compressed, encrypted or labeled (memberlist specification,
 * message types 6, 9, 10 and 244). */
static bool is_gossip(struct span bytes)
{
    return span_starts_with(bytes, "\x06\x83") || span_starts_with(bytes, "\x09\x82") ||
           (bytes.size >= 2 && bytes.data[0] == 10 && bytes.data[1] == 0) ||
           span_starts_with(bytes, "\xf4");
}

enum foreign_protocol foreign_protocol_of(struct span bytes)
{
    if (span_starts_with(bytes, "HTTP/") || is_http_request(bytes))
        return FOREIGN_HTTP;
    if (is_tls(bytes))
        return FOREIGN_TLS;
    if (span_starts_with(bytes, "SSH-"))
        return FOREIGN_SSH;
    if (is_rpc(bytes))
        return FOREIGN_RPC;
    return is_gossip(bytes) ? FOREIGN_GOSSIP : FOREIGN_UNKNOWN;
}

const char *foreign_protocol_name(enum foreign_protocol protocol)
{
    static const char *const names[] = {
        [FOREIGN_HTTP] = "HTTP",      [FOREIGN_TLS] = "TLS",       [FOREIGN_SSH] = "SSH",
        [FOREIGN_RPC] = "Serf's RPC", [FOREIGN_GOSSIP] = "gossip",
    };
    return names[protocol];
}
