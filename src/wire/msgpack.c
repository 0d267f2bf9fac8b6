/* One function, msgpack_read, knows the format: it reads a head and, for strings, the bytes behind
 * it, and touches nothing that it has not counted. Everything else is built on tokens.
 *
 * A scan keeps the counts of the containers it is in, so that it can stop where the bytes end and
 * go on when more have come: a stream that trickles in costs no more than one that comes at once.
 */
#include "msgpack.h"

/* --- writing --- */

static void put_head(struct buffer *out, uint8_t code, uint64_t value, size_t width)
{
    uint8_t *start = buffer_extend(out, 1 + width);
    if (!start)
        return;
    start[0] = code;
    for (size_t i = 0; i < width; i++)
        start[1 + i] = (uint8_t)(value >> (8 * (width - 1 - i)));
}

void msgpack_write_nil(struct buffer *out)
{
    put_head(out, 0xc0, 0, 0);
}

void msgpack_write_bool(struct buffer *out, bool value)
{
    put_head(out, value ? 0xc3 : 0xc2, 0, 0);
}

void msgpack_write_unsigned(struct buffer *out, uint64_t value)
{
    if (value <= 0x7f)
        put_head(out, (uint8_t)value, 0, 0);
    else if (value <= UINT8_MAX)
        put_head(out, 0xcc, value, 1);
    else if (value <= UINT16_MAX)
        put_head(out, 0xcd, value, 2);
    else if (value <= UINT32_MAX)
        put_head(out, 0xce, value, 4);
    else
        put_head(out, 0xcf, value, 8);
}

void msgpack_write_signed(struct buffer *out, int64_t value)
{
    if (value >= 0)
        msgpack_write_unsigned(out, (uint64_t)value);
    else if (value >= -32)
        put_head(out, (uint8_t)value, 0, 0);
    else if (value >= INT8_MIN)
        put_head(out, 0xd0, (uint64_t)value, 1);
    else if (value >= INT16_MIN)
        put_head(out, 0xd1, (uint64_t)value, 2);
    else if (value >= INT32_MIN)
        put_head(out, 0xd2, (uint64_t)value, 4);
    else
        put_head(out, 0xd3, (uint64_t)value, 8);
}

void msgpack_write_double(struct buffer *out, double value)
{
    uint64_t bits;
    memcpy(&bits, &value, sizeof bits);
    put_head(out, 0xcb, bits, 8);
}

void msgpack_write_float(struct buffer *out, float value)
{
    uint32_t bits;
    memcpy(&bits, &value, sizeof bits);
    put_head(out, 0xca, bits, 4);
}

static void put_count(struct buffer *out, uint8_t fix, uint8_t code16, uint32_t count)
{
    if (count <= 15)
        put_head(out, (uint8_t)(fix | count), 0, 0);
    else if (count <= UINT16_MAX)
        put_head(out, code16, count, 2);
    else
        put_head(out, (uint8_t)(code16 + 1), count, 4);
}

void msgpack_write_array(struct buffer *out, uint32_t count)
{
    put_count(out, 0x90, 0xdc, count);
}

void msgpack_write_map(struct buffer *out, uint32_t count)
{
    put_count(out, 0x80, 0xde, count);
}

/* `code8` begins a length of one byte, and those after it lengths of two and four; 0xd9 is not for the
 * old dialect. */
static void put_bytes(struct buffer *out, uint8_t code8, bool with_8, struct span bytes)
{
    if (bytes.size <= UINT8_MAX && with_8)
        put_head(out, code8, bytes.size, 1);
    else if (bytes.size <= UINT16_MAX)
        put_head(out, (uint8_t)(code8 + 1), bytes.size, 2);
    else if (bytes.size <= UINT32_MAX)
        put_head(out, (uint8_t)(code8 + 2), bytes.size, 4);
    else
        out->failed = true;
    if (!out->failed)
        buffer_append_span(out, bytes);
}

static void put_text(struct buffer *out, struct span bytes, bool with_8)
{
    if (bytes.size <= 31)
        msgpack_put_short_bytes(out, bytes.data, bytes.size);
    else
        put_bytes(out, 0xd9, with_8, bytes);
}

void msgpack_write_raw(struct buffer *out, struct span bytes)
{
    put_text(out, bytes, false);
}

void msgpack_write_raw_text(struct buffer *out, const char *text)
{
    put_text(out, span_text(text), false);
}

void msgpack_write_string(struct buffer *out, struct span bytes)
{
    put_text(out, bytes, true);
}

void msgpack_write_string_text(struct buffer *out, const char *text)
{
    put_text(out, span_text(text), true);
}

void msgpack_write_binary(struct buffer *out, struct span bytes)
{
    put_bytes(out, 0xc4, true, bytes);
}

/* --- reading --- */

/* The `width` bytes behind the head as a big-endian number. */
static bool get_number(struct span rest, size_t width, uint64_t *number)
{
    if (rest.size < 1 + width)
        return false;
    *number = 0;
    for (size_t i = 1; i <= width; i++)
        *number = *number << 8 | rest.data[i];
    return true;
}

static enum msgpack_status take_bytes(struct msgpack_reader *reader, struct msgpack_token *token,
                                      enum msgpack_type type, size_t head, uint64_t size)
{
    struct span rest = msgpack_rest(reader);
    if (rest.size < head || rest.size - head < size)
        return MSGPACK_SHORT;
    token->type = type;
    token->bytes = span_make(rest.data + head, (size_t)size);
    reader->offset += head + (size_t)size;
    return MSGPACK_OK;
}

/* Bytes with a length of `width` bytes; an extension has its kind between the two. */
static enum msgpack_status take_counted(struct msgpack_reader *reader, struct msgpack_token *token,
                                        enum msgpack_type type, size_t width)
{
    uint64_t size;
    if (!get_number(msgpack_rest(reader), width, &size))
        return MSGPACK_SHORT;
    return take_bytes(reader, token, type, 1 + width + (type == MSGPACK_EXTENSION), size);
}

static enum msgpack_status take_number(struct msgpack_reader *reader, struct msgpack_token *token,
                                       enum msgpack_type type, size_t width)
{
    if (!get_number(msgpack_rest(reader), width, &token->number))
        return MSGPACK_SHORT;
    token->type = type;
    reader->offset += 1 + width;
    return MSGPACK_OK;
}

static enum msgpack_status take_count(struct msgpack_reader *reader, struct msgpack_token *token,
                                      enum msgpack_type type, size_t width)
{
    enum msgpack_status status = take_number(reader, token, type, width);
    if (status == MSGPACK_OK)
        token->count = (uint32_t)token->number;
    return status;
}

static enum msgpack_status take_signed(struct msgpack_reader *reader, struct msgpack_token *token,
                                       size_t width)
{
    enum msgpack_status status = take_number(reader, token, MSGPACK_UNSIGNED, width);
    if (status != MSGPACK_OK)
        return status;
    unsigned unused = 64 - 8 * (unsigned)width;
    token->negative = (int64_t)(token->number << unused) >> unused;
    if (token->negative < 0)
        token->type = MSGPACK_NEGATIVE;
    return MSGPACK_OK;
}

static enum msgpack_status take_real(struct msgpack_reader *reader, struct msgpack_token *token,
                                     size_t width)
{
    enum msgpack_status status = take_number(reader, token, MSGPACK_DOUBLE, width);
    uint64_t bits = token->number;
    if (status == MSGPACK_OK && width == 4) {
        uint32_t bits32 = (uint32_t)bits;
        float real;
        memcpy(&real, &bits32, sizeof real);
        token->real = (double)real;
    } else if (status == MSGPACK_OK) {
        memcpy(&token->real, &bits, sizeof token->real);
    }
    return status;
}

static enum msgpack_status take_coded(struct msgpack_reader *reader, struct msgpack_token *token,
                                      uint8_t code)
{
    switch (code) {
    case 0xc0:
        token->type = MSGPACK_NIL;
        reader->offset++;
        return MSGPACK_OK;
    case 0xc2:
    case 0xc3:
        token->type = MSGPACK_BOOL;
        token->boolean = code == 0xc3;
        reader->offset++;
        return MSGPACK_OK;
    case 0xc4:
    case 0xc5:
    case 0xc6:
        return take_counted(reader, token, MSGPACK_BINARY, (size_t)1 << (code - 0xc4));
    case 0xc7:
    case 0xc8:
    case 0xc9:
        return take_counted(reader, token, MSGPACK_EXTENSION, (size_t)1 << (code - 0xc7));
    case 0xca:
    case 0xcb:
        return take_real(reader, token, code == 0xca ? 4 : 8);
    case 0xcc:
    case 0xcd:
    case 0xce:
    case 0xcf:
        return take_number(reader, token, MSGPACK_UNSIGNED, (size_t)1 << (code - 0xcc));
    case 0xd0:
    case 0xd1:
    case 0xd2:
    case 0xd3:
        return take_signed(reader, token, (size_t)1 << (code - 0xd0));
    case 0xd4:
    case 0xd5:
    case 0xd6:
    case 0xd7:
    case 0xd8:
        return take_bytes(reader, token, MSGPACK_EXTENSION, 2, UINT64_C(1) << (code - 0xd4));
    case 0xd9:
    case 0xda:
    case 0xdb:
        return take_counted(reader, token, MSGPACK_RAW, (size_t)1 << (code - 0xd9));
    case 0xdc:
    case 0xdd:
        return take_count(reader, token, MSGPACK_ARRAY, code == 0xdc ? 2 : 4);
    case 0xde:
    case 0xdf:
        return take_count(reader, token, MSGPACK_MAP, code == 0xde ? 2 : 4);
    default:
        return MSGPACK_INVALID;
    }
}

enum msgpack_status msgpack_read(struct msgpack_reader *reader, struct msgpack_token *token)
{
    if (reader->offset >= reader->input.size)
        return MSGPACK_SHORT;
    uint8_t code = reader->input.data[reader->offset];
    if (code <= 0x7f) {
        token->type = MSGPACK_UNSIGNED;
        token->number = code;
    } else if (code >= 0xe0) {
        token->type = MSGPACK_NEGATIVE;
        token->negative = (int8_t)code;
    } else if (code >= 0xc0) {
        return take_coded(reader, token, code);
    } else if (code >= 0xa0) {
        return take_bytes(reader, token, MSGPACK_RAW, 1, code & 0x1f);
    } else {
        token->type = code >= 0x90 ? MSGPACK_ARRAY : MSGPACK_MAP;
        token->count = code & 0x0f;
    }
    reader->offset++;
    return MSGPACK_OK;
}

/* The short way through what most values are: short strings and small numbers, which end nothing.
 * Stops at anything else, and at the last value of a container. */
static void skip_short_values(struct msgpack_scanner *scanner, struct msgpack_reader *reader)
{
    if (scanner->depth == 0)
        return;
    uint64_t left = scanner->left[scanner->depth - 1];
    size_t offset = reader->offset;
    const struct span input = reader->input;
    for (; left > 1 && offset < input.size; left--) {
        uint8_t code = input.data[offset];
        size_t size = code <= 0x7f ? 1 : 1 + (code & 0x1f);
        if (code > 0x7f && (code & 0xe0) != 0xa0)
            break;
        if (input.size - offset < size)
            break;
        offset += size;
    }
    scanner->left[scanner->depth - 1] = left;
    reader->offset = offset;
}

enum msgpack_status msgpack_scan(struct msgpack_scanner *scanner, struct msgpack_reader *reader)
{
    for (;;) {
        skip_short_values(scanner, reader);
        struct msgpack_reader ahead = *reader;
        struct msgpack_token token;
        enum msgpack_status status = msgpack_read(&ahead, &token);
        if (status != MSGPACK_OK)
            return status;
        uint64_t inside = 0;
        if (token.type == MSGPACK_ARRAY)
            inside = token.count;
        else if (token.type == MSGPACK_MAP)
            inside = (uint64_t)token.count * 2;
        if (inside > 0) {
            if (scanner->depth == MSGPACK_DEPTH_MAX)
                return MSGPACK_INVALID;
            scanner->left[scanner->depth++] = inside;
        } else {
            while (scanner->depth > 0 && --scanner->left[scanner->depth - 1] == 0)
                scanner->depth--;
        }
        *reader = ahead;
        if (scanner->depth == 0)
            return MSGPACK_OK;
    }
}

enum msgpack_status msgpack_skip(struct msgpack_reader *reader)
{
    struct msgpack_scanner scanner;
    scanner.depth = 0;
    struct msgpack_reader ahead = *reader;
    enum msgpack_status status = msgpack_scan(&scanner, &ahead);
    if (status == MSGPACK_OK)
        *reader = ahead;
    return status;
}

/* --- values of one kind; a token of another kind puts the position back --- */

/* Reads a token of one of two types, or nil, which counts as zero. */
static enum msgpack_status read_either(struct msgpack_reader *reader, enum msgpack_type one,
                                       enum msgpack_type other, struct msgpack_token *token)
{
    struct msgpack_reader ahead = *reader;
    enum msgpack_status status = msgpack_read(&ahead, token);
    if (status != MSGPACK_OK)
        return status;
    if (token->type == MSGPACK_NIL)
        *token = (struct msgpack_token){.type = MSGPACK_NIL, .bytes = SPAN_EMPTY};
    else if (token->type != one && token->type != other)
        return MSGPACK_INVALID;
    *reader = ahead;
    return MSGPACK_OK;
}

enum msgpack_status msgpack_read_bool(struct msgpack_reader *reader, bool *value)
{
    size_t offset = reader->offset;
    struct msgpack_token token;
    enum msgpack_status status = read_either(reader, MSGPACK_BOOL, MSGPACK_UNSIGNED, &token);
    if (status != MSGPACK_OK)
        return status;
    if (token.type == MSGPACK_UNSIGNED && token.number > 1)
        return msgpack_refuse(reader, offset);
    *value = token.type == MSGPACK_BOOL ? token.boolean : token.number == 1;
    return MSGPACK_OK;
}

enum msgpack_status msgpack_read_unsigned(struct msgpack_reader *reader, uint64_t maximum,
                                          uint64_t *value)
{
    size_t offset = reader->offset;
    struct msgpack_token token;
    if (offset < reader->input.size && reader->input.data[offset] <= 0x7f &&
        reader->input.data[offset] <= maximum) {
        *value = reader->input.data[reader->offset++];
        return MSGPACK_OK;
    }
    enum msgpack_status status = read_either(reader, MSGPACK_UNSIGNED, MSGPACK_UNSIGNED, &token);
    if (status != MSGPACK_OK)
        return status;
    if (token.number > maximum)
        return msgpack_refuse(reader, offset);
    *value = token.number;
    return MSGPACK_OK;
}

enum msgpack_status msgpack_read_signed(struct msgpack_reader *reader, int64_t *value)
{
    size_t offset = reader->offset;
    struct msgpack_token token;
    enum msgpack_status status = read_either(reader, MSGPACK_UNSIGNED, MSGPACK_NEGATIVE, &token);
    if (status != MSGPACK_OK)
        return status;
    if (token.type == MSGPACK_UNSIGNED && token.number > INT64_MAX)
        return msgpack_refuse(reader, offset);
    *value = token.negative; /* or the same bits, of a positive number */
    return MSGPACK_OK;
}

enum msgpack_status msgpack_read_double(struct msgpack_reader *reader, double *value)
{
    int64_t whole;
    struct msgpack_token token;
    enum msgpack_status status = read_either(reader, MSGPACK_DOUBLE, MSGPACK_UNSIGNED, &token);
    if (status == MSGPACK_OK)
        *value = token.type == MSGPACK_UNSIGNED ? (double)token.number : token.real;
    else if (status == MSGPACK_INVALID &&
             (status = msgpack_read_signed(reader, &whole)) == MSGPACK_OK)
        *value = (double)whole;
    return status;
}

enum msgpack_status msgpack_read_bytes(struct msgpack_reader *reader, struct span *value)
{
    size_t offset = reader->offset;
    struct msgpack_token token;
    uint8_t code = offset < reader->input.size ? reader->input.data[offset] : 0;
    if (code >= 0xa0 && code <= 0xbf && reader->input.size - offset > (code & 0x1fu)) {
        *value = span_make(reader->input.data + offset + 1, code & 0x1f);
        reader->offset += 1 + value->size;
        return MSGPACK_OK;
    }
    enum msgpack_status status = read_either(reader, MSGPACK_RAW, MSGPACK_BINARY, &token);
    if (status == MSGPACK_OK)
        *value = token.bytes;
    return status;
}

enum msgpack_status msgpack_read_array(struct msgpack_reader *reader, uint32_t *count)
{
    struct msgpack_token token;
    enum msgpack_status status = read_either(reader, MSGPACK_ARRAY, MSGPACK_ARRAY, &token);
    if (status == MSGPACK_OK)
        *count = token.count;
    return status;
}

enum msgpack_status msgpack_read_map(struct msgpack_reader *reader, uint32_t *pairs)
{
    struct msgpack_token token;
    enum msgpack_status status = read_either(reader, MSGPACK_MAP, MSGPACK_MAP, &token);
    if (status == MSGPACK_OK)
        *pairs = token.count;
    return status;
}
