#include "text_output.h"

#include "readable_text.h"

#include <errno.h>

enum { ESCAPED_SIZE = 4 }; /* of one byte */

static bool lacks_part;

void put_buffer(FILE *out, const struct buffer *text)
{
    lacks_part = lacks_part || text->failed;
    if (text->size > 0) /* an empty one has no memory */
        fwrite(text->data, 1, text->size, out);
}

bool output_is_written(void)
{
    if (fflush(stdout) == 0 && !ferror(stdout) && !lacks_part)
        return true;
    fprintf(stderr, "serf: cannot write to standard output: %s\n",
            lacks_part ? "out of memory" : strerror(errno));
    return false;
}

void put_text(FILE *out, const char *before, struct span text, const char *after)
{
    BUFFER(escaped, ESCAPED_SIZE * text.size);
    buffer_append_readable(&escaped, text);
    fputs(before, out);
    put_buffer(out, &escaped);
    fputs(after, out);
}

void put_lines(FILE *out, struct span text)
{
    BUFFER(escaped, ESCAPED_SIZE * text.size);
    buffer_append_readable_lines(&escaped, text);
    put_buffer(out, &escaped);
}
