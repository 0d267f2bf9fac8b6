/* Imitates Go's %#v verb for the types that Serf decodes msgpack into. */
#include "value_text.h"

#include "msgpack.h"

#include <inttypes.h>

static void append_bytes(struct buffer *out, struct span bytes, bool outermost)
{
    buffer_append_text(out, outermost ? "[]byte{" : "[]uint8{");
    for (size_t i = 0; i < bytes.size; i++)
        buffer_printf(out, "%s0x%x", i > 0 ? ", " : "", bytes.data[i]);
    buffer_append_u8(out, '}');
}

static bool append_any(struct msgpack_reader *reader, unsigned depth, struct buffer *out);

/* Appends the elements of an array, or the keys and values of a map. */
static bool append_elements(struct msgpack_reader *reader, const struct msgpack_token *parent,
                            unsigned depth, struct buffer *out)
{
    bool map = parent->type == MSGPACK_MAP;
    buffer_append_text(out, map ? "map[interface {}]interface {}{" : "[]interface {}{");
    for (uint32_t i = 0; i < parent->count; i++) {
        buffer_append_text(out, i > 0 ? ", " : "");
        if (!append_any(reader, depth, out))
            return false;
        buffer_append_text(out, map ? ":" : "");
        if (map && !append_any(reader, depth, out))
            return false;
    }
    return buffer_append_u8(out, '}');
}

/* The value comes from the network, so the recursion depth is limited. */
static bool append_any(struct msgpack_reader *reader, unsigned depth, struct buffer *out)
{
    struct span rest = msgpack_rest(reader);
    struct msgpack_token token;
    if (depth > MSGPACK_DEPTH_MAX || msgpack_read(reader, &token) != MSGPACK_OK)
        return false;
    /* Serf decodes the explicit uint formats (0xcc to 0xcf) as unsigned, which Go prints in
     * hexadecimal. A fixint is decoded as signed and printed in decimal. */
    bool wide = rest.size > 0 && rest.data[0] >= 0xcc && rest.data[0] <= 0xcf;
    switch (token.type) {
    case MSGPACK_NIL:
        return buffer_append_text(out, depth == 0 ? "<nil>" : "interface {}(nil)");
    case MSGPACK_BOOL:
        return buffer_append_text(out, token.boolean ? "true" : "false");
    case MSGPACK_UNSIGNED:
        return buffer_printf(out, wide ? "0x%" PRIx64 : "%" PRIu64, token.number);
    case MSGPACK_NEGATIVE:
        return buffer_printf(out, "%" PRId64, token.negative);
    case MSGPACK_DOUBLE:
        return buffer_printf(out, "%g", token.real);
    case MSGPACK_RAW:
        return buffer_append_quoted(out, token.bytes);
    case MSGPACK_BINARY:
        append_bytes(out, token.bytes, depth == 0);
        return true;
    case MSGPACK_ARRAY:
    case MSGPACK_MAP:
        return append_elements(reader, &token, depth + 1, out);
    default:
        return false;
    }
}

bool value_text(struct span value, struct buffer *out)
{
    struct msgpack_reader reader = msgpack_reader_of(value);
    return append_any(&reader, 0, out);
}
