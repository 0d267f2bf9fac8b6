/* Escapes and writes text, and remembers whether any of it was lost. */
#include "text_output.h"

#include "readable_text.h"

#include <errno.h>

enum { ESCAPED_SIZE = 4 }; /* the longest escape per byte of input, as in "\xff" */

static bool output_truncated;

void put_buffer(FILE *out, const struct buffer *text)
{
    output_truncated = output_truncated || text->failed;
    if (text->size > 0) /* an empty one has no memory */
        fwrite(text->data, 1, text->size, out);
}

bool output_is_written(void)
{
    if (fflush(stdout) == 0 && !ferror(stdout) && !output_truncated)
        return true;
    fprintf(stderr, "serf: cannot write to standard output: %s\n",
            output_truncated ? "out of memory" : strerror(errno));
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
