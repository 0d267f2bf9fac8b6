#ifndef CLI_TEXT_OUTPUT_H
#define CLI_TEXT_OUTPUT_H

#include "buffer.h"

#include <stdio.h>

/* The contents as they are. If they lack a part, output_is_written tells. */
void put_buffer(FILE *out, const struct buffer *text);

/* Writes what standard output still holds, or prints an error and returns false. A command that
 * runs until it is interrupted calls this after each line, and then ends with status 1. */
bool output_is_written(void);

/* A name or value, between the words around it. */
void put_text(FILE *out, const char *before, struct span text, const char *after);
/* An answer or message, which may have several lines. */
void put_lines(FILE *out, struct span text);

#endif
