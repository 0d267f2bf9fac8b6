#ifndef CLI_TEXT_WIDTH_H
#define CLI_TEXT_WIDTH_H

#include "span.h"

/* Columns that `text` takes on a terminal: two for a character of East Asia and most emoji, none
 * for one that combines with its neighbour. */
size_t readable_width(struct span text);

#endif
