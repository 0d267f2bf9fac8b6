/* UTF-8 decoding and encoding (RFC 3629). It does not use the C library, whose conversions depend
 * on the locale. */
#include "utf8.h"

uint32_t utf8_code(const uint8_t *p, size_t size)
{
    uint32_t code = size > 1 ? p[0] & (0x7fu >> size) : p[0];
    for (size_t i = 1; i < size; i++)
        code = code << 6 | (p[i] & 0x3fu);
    return code;
}

size_t utf8_size(const uint8_t *p, size_t left)
{
    static const uint32_t smallest[] = {0, 0, 0x80, 0x800, 0x10000};
    size_t size = p[0] < 0x80       ? 1
                  : p[0] >> 5 == 6  ? 2
                  : p[0] >> 4 == 14 ? 3
                  : p[0] >> 3 == 30 ? 4
                                    : 0;
    if (size <= 1 || size > left)
        return size > left ? 0 : size;
    for (size_t i = 1; i < size; i++)
        if (p[i] >> 6 != 2)
            return 0;
    uint32_t code = utf8_code(p, size);
    bool surrogate = code >= 0xd800 && code <= 0xdfff;
    return code < smallest[size] || code > 0x10ffff || surrogate ? 0 : size;
}

bool is_utf8(struct span text)
{
    while (text.size > 0) {
        size_t size = utf8_size(text.data, text.size);
        if (size == 0)
            return false;
        text = span_from(text, size);
    }
    return true;
}

size_t utf8_write(char out[4], uint32_t code)
{
    static const uint8_t first[] = {0, 0, 0xc0, 0xe0, 0xf0};
    size_t size = code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
    for (size_t i = size - 1; i > 0; i--, code >>= 6)
        out[i] = (char)(0x80 | (code & 0x3f));
    out[0] = (char)(first[size] | code);
    return size;
}

bool unicode_is_hidden(uint32_t code)
{
    static const uint32_t ranges[][2] = {
        {0x80, 0x9f},     {0x61c, 0x61c},   {0x200b, 0x200b}, {0x200e, 0x200f},   {0x2028, 0x202e},
        {0x2060, 0x206f}, {0xfeff, 0xfeff}, {0xfff9, 0xfffb}, {0xe0000, 0xe007f},
    };
    for (size_t i = 0; i < sizeof ranges / sizeof ranges[0]; i++)
        if (code >= ranges[i][0] && code <= ranges[i][1])
            return true;
    return false;
}

static bool is_continuation_byte(uint8_t byte)
{
    return (byte & 0xc0) == 0x80;
}

struct span utf8_prefix(struct span text, size_t size)
{
    if (size >= text.size)
        return text;
    for (int i = 0; i < 3 && size > 0 && is_continuation_byte(text.data[size]); i++)
        size--;
    return span_make(text.data, size);
}

struct span utf8_suffix(struct span text, size_t size)
{
    if (size >= text.size)
        return text;
    for (int i = 0; i < 3 && size > 0 && is_continuation_byte(text.data[text.size - size]); i++)
        size--;
    return span_from(text, text.size - size);
}
