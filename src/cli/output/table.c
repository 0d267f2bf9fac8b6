/* Aligns a table in two passes: one measures the columns, the other pads the fields. */
#include "table.h"

#include "array.h"
#include "text_width.h"

#include <stdlib.h>

void table_init(struct table *table)
{
    *table = (struct table){};
    buffer_init(&table->text, TABLE_SIZE_MAX);
}

void table_fini(struct table *table)
{
    buffer_fini(&table->text);
    free(table->ends);
}

void table_end_row(struct table *table)
{
    if (!array_append(&table->ends, &table->row_count, &table->text.size, sizeof table->text.size))
        table->text.failed = true;
}

static const char whitespace[] = " \t\n\v\f\r";

/* Removes the next field from `row`. Returns false if it was the last one. */
static bool next_field(struct span *row, struct span *field)
{
    const uint8_t *bar = row->size ? memchr(row->data, '|', row->size) : NULL;
    *field = span_trim(bar ? span_make(row->data, (size_t)(bar - row->data)) : *row, whitespace);
    *row = bar ? span_make(bar + 1, row->size - (size_t)(bar + 1 - row->data)) : SPAN_EMPTY;
    return bar != NULL;
}

static struct span row_at(const struct table *table, size_t row)
{
    size_t start = row > 0 ? table->ends[row - 1] : 0;
    return span_from(span_make(table->text.data, table->ends[row]), start);
}

static void measure(const struct table *table, size_t *widths)
{
    for (size_t i = 0; i < table->row_count; i++) {
        struct span row = row_at(table, i), field;
        bool more = true;
        for (size_t column = 0; more; column++) {
            more = next_field(&row, &field);
            size_t width = readable_width(field);
            widths[column] = width > widths[column] ? width : widths[column];
        }
    }
}

static void format_row(struct span row, const size_t *widths, struct buffer *out)
{
    struct span field;
    for (size_t column = 0; next_field(&row, &field); column++) {
        buffer_append_span(out, field);
        size_t padding = widths[column] - readable_width(field) + 2;
        uint8_t *spaces = buffer_extend(out, padding);
        if (spaces)
            memset(spaces, ' ', padding);
    }
    buffer_append_span(out, field);
}

static void trim_from(struct buffer *out, size_t start)
{
    struct span text = span_trim(span_from(buffer_span(out), start), whitespace);
    if (text.size > 0)
        memmove(out->data + start, text.data, text.size);
    buffer_truncate(out, start + text.size);
}

bool table_format(const struct table *table, struct buffer *out)
{
    if (table->text.failed)
        return false;
    size_t bars = 0;
    for (size_t i = 0; i < table->text.size; i++)
        bars += table->text.data[i] == '|';
    size_t *widths = calloc(bars + 1, sizeof *widths); /* an upper bound on the columns */
    if (!widths)
        return false;
    measure(table, widths);
    size_t start = out->size;
    for (size_t i = 0; i < table->row_count; i++) {
        if (i > 0)
            buffer_append_u8(out, '\n');
        format_row(row_at(table, i), widths, out);
    }
    free(widths);
    trim_from(out, start);
    return !out->failed;
}
