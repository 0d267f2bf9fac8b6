#include "rpc_request.h"

#include "words.h"

#include <assert.h>

/* --- the end of an object --- */

void rpc_scanner_init(struct rpc_scanner *scanner, size_t size_max, size_t bytes_max)
{
    *scanner = (struct rpc_scanner){.size_max = size_max, .bytes_max = bytes_max, .depth = 1};
    scanner->left[0] = 1;
}

/* The length that a string's or extension's first bytes announce; 0 when they do not yet. */
static uint64_t announced_length(struct span rest)
{
    uint8_t type = rest.size > 0 ? rest.data[0] : 0;
    if (rest.size >= 3 && (type == 0xc5 || type == 0xc8 || type == 0xda))
        return read_u16(rest.data + 1);
    if (rest.size >= 5 && (type == 0xc6 || type == 0xc9 || type == 0xdb))
        return read_u32(rest.data + 1);
    return 0; /* all others have at most 255 bytes */
}

/* Takes one token off the innermost container, or opens a new one. */
static bool count_token(struct rpc_scanner *scanner, const struct msgpack_token *token)
{
    scanner->left[scanner->depth - 1]--;
    if (token->type == MSGPACK_ARRAY || token->type == MSGPACK_MAP) {
        if (scanner->depth == MSGPACK_DEPTH_MAX)
            return false;
        uint64_t values = token->count;
        scanner->left[scanner->depth++] = token->type == MSGPACK_MAP ? 2 * values : values;
    }
    while (scanner->depth > 0 && scanner->left[scanner->depth - 1] == 0)
        scanner->depth--;
    return true;
}

static bool within_limits(const struct rpc_scanner *scanner, struct span rest)
{
    uint64_t length = announced_length(rest);
    return length <= scanner->bytes_max && length <= scanner->size_max - scanner->offset;
}

enum msgpack_status rpc_scan(struct rpc_scanner *scanner, struct span input)
{
    struct msgpack_reader reader = {input, scanner->offset};
    while (scanner->depth > 0) {
        struct msgpack_token token;
        if (!within_limits(scanner, msgpack_rest(&reader)))
            return MSGPACK_INVALID;
        enum msgpack_status status = msgpack_read(&reader, &token);
        if (status == MSGPACK_SHORT && input.size > scanner->size_max)
            return MSGPACK_INVALID;
        if (status != MSGPACK_OK)
            return status;
        if (reader.offset > scanner->size_max || !count_token(scanner, &token))
            return MSGPACK_INVALID;
        scanner->offset = reader.offset;
    }
    return MSGPACK_OK;
}

/* --- byte strings as lists of numbers --- */

static bool holds_bytes(const struct msgpack_structure *structure, struct span key)
{
    for (size_t i = 0; i < structure->field_count; i++)
        if (span_equal_text(key, structure->fields[i].name))
            return structure->fields[i].type == FIELD_BYTES;
    return false;
}

static bool read_numbers(struct msgpack_reader *reader, struct buffer *bytes)
{
    uint32_t count;
    uint64_t number;
    buffer_reset(bytes);
    if (msgpack_read_array(reader, &count) != MSGPACK_OK)
        return false;
    for (; count > 0; count--)
        if (msgpack_read_unsigned(reader, UINT8_MAX, &number) != MSGPACK_OK ||
            !buffer_append_u8(bytes, (uint8_t)number))
            return false;
    return true;
}

static bool byte_lists_pack(struct span object, const struct msgpack_structure *structure,
                            struct buffer *out)
{
    struct msgpack_reader reader = msgpack_reader_of(object);
    struct span key;
    uint32_t pairs;
    buffer_reset(out);
    if (msgpack_read_map(&reader, &pairs) != MSGPACK_OK)
        return false;
    BUFFER(bytes, RPC_STRING_SIZE_MAX);
    msgpack_write_map(out, pairs);
    for (; pairs > 0 && msgpack_read_bytes(&reader, &key) == MSGPACK_OK; pairs--) {
        struct msgpack_reader value = reader;
        msgpack_write_string(out, key);
        if (msgpack_skip(&reader) != MSGPACK_OK)
            break;
        if (holds_bytes(structure, key) && read_numbers(&value, &bytes))
            msgpack_write_binary(out, buffer_span(&bytes));
        else
            buffer_append(out, object.data + value.offset, reader.offset - value.offset);
    }
    return pairs == 0 && !out->failed;
}

static void expect_object(struct rpc_request_parser *parser, size_t used)
{
    rpc_scanner_init(&parser->scanner, parser->size_max - used, RPC_STRING_SIZE_MAX);
}

void rpc_request_parser_init(struct rpc_request_parser *parser, size_t size_max)
{
    assert(size_max <= RPC_REQUEST_SIZE_MAX);
    *parser = (struct rpc_request_parser){.size_max = size_max};
    expect_object(parser, 0);
}

/* A header with keys in the wrong case is no stray body: its client waits for an answer. */
static bool misspells_command(struct span object)
{
    struct msgpack_reader reader = msgpack_reader_of(object);
    struct span key;
    uint32_t pairs;
    if (msgpack_read_map(&reader, &pairs) != MSGPACK_OK)
        return false;
    for (; pairs > 0 && msgpack_read_bytes(&reader, &key) == MSGPACK_OK; pairs--)
        if (same_name(key, span_text("command")))
            return true;
        else if (msgpack_skip(&reader) != MSGPACK_OK)
            return false;
    return false;
}

/* Once it is complete the header is kept in the parser, since `input` may move. */
static enum rpc_request_status parse_header(struct rpc_request_parser *parser, struct span input,
                                            struct rpc_request *request, size_t *size)
{
    enum msgpack_status status = rpc_scan(&parser->scanner, input);
    if (status != MSGPACK_OK)
        return status == MSGPACK_SHORT ? RPC_REQUEST_SHORT : RPC_REQUEST_BAD_HEADER;
    struct span object = span_make(input.data, parser->scanner.offset);
    if (!rpc_read(object, &rpc_request_header_structure, &request->header))
        return RPC_REQUEST_BAD_HEADER;
    if (!request->header.command.data && !misspells_command(object)) {
        *size = object.size;
        rpc_request_parser_init(parser, parser->size_max);
        return RPC_REQUEST_NONE;
    }
    parser->header_size = object.size;
    parser->command = rpc_command_find(request->header.command);
    parser->seq = request->header.seq;
    expect_object(parser, object.size);
    return RPC_REQUEST_READY;
}

static enum rpc_request_status parse_body(struct rpc_request_parser *parser, struct span rest,
                                          struct buffer *scratch, struct rpc_request *request)
{
    const struct msgpack_structure *structure = rpc_commands[request->command].request;
    if (!structure)
        return RPC_REQUEST_READY;
    enum msgpack_status status = rpc_scan(&parser->scanner, rest);
    if (status != MSGPACK_OK)
        return status == MSGPACK_SHORT ? RPC_REQUEST_SHORT : RPC_REQUEST_BAD_BODY;
    struct span object = span_make(rest.data, parser->scanner.offset);
    if (rpc_read(object, structure, &request->handshake) ||
        (byte_lists_pack(object, structure, scratch) &&
         rpc_read(buffer_span(scratch), structure, &request->handshake)))
        return RPC_REQUEST_READY;
    return RPC_REQUEST_BAD_BODY;
}

enum rpc_request_status rpc_request_parse(struct rpc_request_parser *parser, struct span input,
                                          struct buffer *scratch, struct rpc_request *request,
                                          size_t *size)
{
    memset(request, 0, sizeof *request);
    if (parser->header_size == 0) {
        enum rpc_request_status status = parse_header(parser, input, request, size);
        if (status != RPC_REQUEST_READY)
            return status;
    }
    request->command = parser->command;
    request->header.seq = parser->seq;
    *size = parser->header_size;
    if (request->command != RPC_COMMAND_COUNT) {
        const struct rpc_command_info *info = &rpc_commands[request->command];
        request->header.command = span_text(info->name);
        enum rpc_request_status status =
            parse_body(parser, span_from(input, parser->header_size), scratch, request);
        if (status != RPC_REQUEST_READY)
            return status;
        *size += info->request ? parser->scanner.offset : 0;
    }
    rpc_request_parser_init(parser, parser->size_max);
    return RPC_REQUEST_READY;
}
