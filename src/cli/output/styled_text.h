/* Text in lines for a person, with colours where the output is a terminal that wants them, and cut
 * to its width where one line may take only one row. What members wrote is made readable
 * (readable_text.h), so no name can bring a colour or a line of its own. */
#ifndef CLI_STYLED_TEXT_H
#define CLI_STYLED_TEXT_H

#include "buffer.h"

enum text_style {
    STYLE_PLAIN,
    STYLE_TITLE,
    STYLE_GOOD,
    STYLE_WARNING,
    STYLE_BAD,
    STYLE_FAINT,
    STYLE_SELECTED
};

struct styled_text {
    struct buffer *out;
    bool colour;
    size_t width; /* columns of a line; 0: any number */
    size_t used;  /* columns of the present line */
};

/* Whether colours are wanted: on a terminal, unless NO_COLOR is set (no-color.org) or TERM is
 * "dumb". */
bool styled_colour_wanted(int descriptor);

void styled_put(struct styled_text *text, enum text_style style, struct span words);
void styled_printf(struct styled_text *text, enum text_style style, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Continues at this column, from 0, or after two blanks where the line is there already. */
void styled_column(struct styled_text *text, size_t column);
void styled_end_line(struct styled_text *text);

#endif
