/* Writes colored text with ANSI escape codes, and truncates it by display width. */
#include "styled_text.h"

#include "utf8.h"
#include "readable_text.h"
#include "text_width.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { PIECE_SIZE_MAX = 1024 * 1024, FORMATTED_SIZE_MAX = 4096 };

static const char *const codes[] = {
    [STYLE_PLAIN] = "",           [STYLE_TITLE] = "\x1b[1m", [STYLE_GOOD] = "\x1b[32m",
    [STYLE_WARNING] = "\x1b[33m", [STYLE_BAD] = "\x1b[31m",  [STYLE_FAINT] = "\x1b[2m",
    [STYLE_SELECTED] = "\x1b[7m",
};

bool styled_color_wanted(int descriptor)
{
    const char *no_color = getenv("NO_COLOR"), *terminal = getenv("TERM");
    return isatty(descriptor) && !(no_color && *no_color) && terminal &&
           strcmp(terminal, "dumb") != 0;
}

/* Returns the longest prefix of `words` that fits in the rest of the line. */
static struct span truncate_to_width(const struct styled_text *text, struct span words)
{
    size_t end = 0, used = text->used;
    if (text->width == 0)
        return words;
    while (end < words.size) {
        size_t size = utf8_size(words.data + end, words.size - end);
        size = size > 0 ? size : 1;
        used += readable_width(span_make(words.data + end, size));
        if (used > text->width)
            break;
        end += size;
    }
    return span_make(words.data, end);
}

void styled_put(struct styled_text *text, enum text_style style, struct span words)
{
    BUFFER(readable, PIECE_SIZE_MAX);
    buffer_append_readable(&readable, words);
    struct span shown = truncate_to_width(text, buffer_span(&readable));
    bool colored = text->color && style != STYLE_PLAIN && shown.size > 0;
    buffer_append_text(text->out, colored ? codes[style] : "");
    buffer_append_span(text->out, shown);
    buffer_append_text(text->out, colored ? "\x1b[0m" : "");
    text->used += readable_width(shown);
}

void styled_printf(struct styled_text *text, enum text_style style, const char *format, ...)
{
    char words[FORMATTED_SIZE_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(words, sizeof words, format, arguments);
    va_end(arguments);
    styled_put(text, style, span_text(words));
}

void styled_column(struct styled_text *text, size_t column)
{
    size_t spaces = text->used + 2 <= column || text->used == 0 ? column - text->used : 2;
    for (; spaces > 0; spaces--)
        styled_put(text, STYLE_PLAIN, span_text(" "));
}

void styled_end_line(struct styled_text *text)
{
    while (text->out->size > 0 && text->out->data[text->out->size - 1] == ' ')
        buffer_truncate(text->out, text->out->size - 1);
    buffer_append_u8(text->out, '\n');
    text->used = 0;
}
