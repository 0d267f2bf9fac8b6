/* What commands print for people. Names and texts of members and agents are made readable
 * (readable_text.h), so that they can't steer a terminal. Texts with -format=json are exact, and are
 * not printed by these functions. */
#ifndef CLI_ADVICE_H
#define CLI_ADVICE_H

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

/* Prints "serf: " and the text as a line on standard error, after everything that was printed
 * before. Standard output keeps the words that scripts know from Serf. */
void advise(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Whether a person is likely to read it. Where a command succeeds, advice is only for people: a
 * script would take the line for an error. */
bool advice_is_read(void);

/* Prints what helps against an error of an agent or of the connection, if there is anything beyond
 * the error itself, and `source` after it. */
void advise_about_error(struct span error, const char *source);

/* Unless `name` is "text" or "json", says that those are the formats. */
void advise_about_format(const char *name);

#endif
