/* Text aligned in columns (agent specification, 1.4).
 *
 * The fields of a row are separated by "|", and there is no way to escape one. A "|" in a member
 * name therefore starts a new column, exactly as in Serf. */
#ifndef CLI_TABLE_H
#define CLI_TABLE_H

#include "buffer.h"

enum { TABLE_SIZE_MAX = 256 * 1024 * 1024 };

struct table {
    struct buffer text; /* all rows, concatenated; the caller appends fields here */
    size_t *ends;       /* owned; the offset in `text` at which each row ends */
    size_t row_count;
};

void table_init(struct table *table);
void table_fini(struct table *table);

/* Ends the current row. If memory runs out, sets `text.failed`. */
void table_end_row(struct table *table);

/* Appends the aligned rows, with no whitespace at the start or the end of the whole table and thus
 * no final newline. Returns false if memory ran out, now or while the rows were added. */
bool table_format(const struct table *table, struct buffer *out);

#endif
