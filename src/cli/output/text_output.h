/* Printing of text output.
 *
 * Names, tags and messages come from other machines, so put_text and put_lines escape them (see
 * readable_text.h): they cannot control the terminal or forge a line. Write errors are not checked
 * after each call but once, by output_is_written. */
#ifndef CLI_TEXT_OUTPUT_H
#define CLI_TEXT_OUTPUT_H

#include "buffer.h"

#include <stdio.h>

/* Writes the buffer without escaping. If the buffer is incomplete (`failed`), output_is_written
 * reports that later. */
void put_buffer(FILE *out, const struct buffer *text);

/* Flushes standard output. Prints an error and returns false if any output so far was lost.
 * Long-running commands call this after each line and exit with 1 if it fails. */
bool output_is_written(void);

/* Writes `text`, escaped so that it stays on one line, between the literal `before` and `after`. */
void put_text(FILE *out, const char *before, struct span text, const char *after);
/* Writes `text`, escaped except for newlines and tabs. */
void put_lines(FILE *out, struct span text);

#endif
