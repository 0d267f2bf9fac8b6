/* An incremental parser for the requests on an RPC connection.
 *
 * A request's body is always consumed together with its header, even if the command is then
 * rejected. Otherwise the body would be mistaken for the next header. */
#ifndef RPC_RPC_REQUEST_H
#define RPC_RPC_REQUEST_H

#include "rpc_message.h"

/* --- finding the end of an object ---
 *
 * The scanner finds the end of a msgpack object that arrives in pieces. It looks at each byte once,
 * however small the pieces are, so a slow client cannot make the agent parse a partial message over
 * and over. It rejects an excessive length as soon as it is announced, instead of waiting for 4
 * GiB. */

struct rpc_scanner {
    size_t offset;    /* bytes of the object that have been scanned */
    size_t size_max;  /* limit for the whole object */
    size_t bytes_max; /* limit for each string, byte string or extension */
    uint32_t depth;
    uint64_t left[MSGPACK_DEPTH_MAX]; /* values remaining in each open list or map */
};

void rpc_scanner_init(struct rpc_scanner *scanner, size_t size_max, size_t bytes_max);

/* Continues scanning. `input` starts at the object's first byte, and only grows between calls. On
 * MSGPACK_OK, the object is the first `offset` bytes. On MSGPACK_SHORT, call again with more input.
 * MSGPACK_INVALID means that it is malformed, too large or too deeply nested. */
enum msgpack_status rpc_scan(struct rpc_scanner *scanner, struct span input);

/* --- requests --- */

/* A decoded request. Its spans point into the parser's input or scratch buffer. */
struct rpc_request {
    struct rpc_request_header header;
    enum rpc_command command; /* RPC_COMMAND_COUNT if unknown */
    union {
        struct rpc_handshake handshake;
        struct rpc_auth auth;
        struct rpc_event event;
        struct rpc_force_leave force_leave;
        struct rpc_join join;
        struct rpc_members_filtered members_filtered;
        struct rpc_tags tags;
        struct rpc_stream stream;
        struct rpc_monitor monitor;
        struct rpc_stop stop;
        struct rpc_query query;
        struct rpc_respond respond;
        struct rpc_key key;
        struct rpc_get_coordinate get_coordinate;
        struct rpc_report report;
        struct rpc_maintenance maintenance;
        struct rpc_lease lease;
        struct rpc_cron cron;
    };
};

struct rpc_request_parser {
    struct rpc_scanner scanner; /* scans the header, then the body */
    size_t size_max;
    size_t header_size; /* 0 until the header is complete, which also sets the next two fields */
    enum rpc_command command;
    uint64_t seq;
};

enum rpc_request_status {
    RPC_REQUEST_READY,
    RPC_REQUEST_SHORT, /* more bytes are needed */
    /* An object that names no command, and should be skipped. Clients in several languages send an
     * empty map or list after every header, even if the command has no body. */
    RPC_REQUEST_NONE,
    RPC_REQUEST_BAD_HEADER,
    RPC_REQUEST_BAD_BODY, /* the header is valid, and is in `request` */
};

/* Initializes a parser that rejects requests above `size_max`, which is at most
 * RPC_REQUEST_SIZE_MAX. */
void rpc_request_parser_init(struct rpc_request_parser *parser, size_t size_max);

/* Parses the request that starts at the first byte of `input`. On RPC_REQUEST_READY and
 * RPC_REQUEST_NONE, `*size` is the number of bytes consumed, and the parser is ready for the next
 * request.
 *
 * A request with an unknown command consists of its header only, since there is no way to know
 * whether it has a body. After a bad header or body, the connection must be closed. */
enum rpc_request_status rpc_request_parse(struct rpc_request_parser *parser, struct span input,
                                          struct buffer *scratch, struct rpc_request *request,
                                          size_t *size);

#endif
