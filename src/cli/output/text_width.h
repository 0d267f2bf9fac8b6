/* The display width of text, for aligning columns. */
#ifndef CLI_TEXT_WIDTH_H
#define CLI_TEXT_WIDTH_H

#include "span.h"

/* Returns the number of terminal columns that `text` occupies. East Asian characters and most emoji
 * take two, and combining characters take none. */
size_t readable_width(struct span text);

#endif
