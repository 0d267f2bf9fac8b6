/* What commands print for people. Names and texts of members and agents are made readable
 * (readable_text.h), so that they can't steer a terminal. Texts with -format=json are exact, and are
 * not printed by these functions. */
#ifndef CLI_ADVICE_H
#define CLI_ADVICE_H

#include "error_code.h"

#include <stdbool.h>

/* Prints "serf: " and the text as a line on standard error, after everything that was printed
 * before. Standard output keeps the words that scripts know from Serf. */
void advise(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Whether a person is likely to read it. Where a command succeeds, advice is only for people: a
 * script would take the line for an error. */
bool advice_is_read(void);

/* Prints what helps against an error of an agent or of the connection, if there is anything beyond
 * the error itself, and `source` after it. */
void advise_about_error(enum error_code code, const char *suffix);

/* Unless `name` is "text" or "json", says that those are the formats. */
void advise_about_format(const char *name);

#endif
