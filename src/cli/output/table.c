#include "table.h"

#include "array.h"
#include "json_reader.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <stdlib.h>

/* --- widths ---
 *
 * As the C library has them (wcwidth), which needs a locale and files that a container may lack. */

/* What one character must match. Emoji modifiers combine, since they colour the emoji before them. */
enum kind { COMBINING, WIDE };
static const char *const kinds[] = {
    [COMBINING] = "[\\p{Mn}\\p{Me}\\x{1160}-\\x{11ff}\\x{d7b0}-\\x{d7fb}\\x{200c}\\x{200d}"
                  "\\x{1f3fb}-\\x{1f3ff}]",
    [WIDE] =
        "(?!\\p{Regional_Indicator})[\\p{Emoji_Presentation}\\x{1100}-\\x{115f}\\x{2329}\\x{232a}"
        "\\x{2e80}-\\x{303e}\\x{3041}-\\x{a4cf}\\x{a960}-\\x{a97c}\\x{ac00}-\\x{d7a3}"
        "\\x{f900}-\\x{faff}\\x{fe10}-\\x{fe19}\\x{fe30}-\\x{fe6b}\\x{ff01}-\\x{ff60}"
        "\\x{ffe0}-\\x{ffe6}\\x{16fe0}-\\x{1b2fb}\\x{1f200}-\\x{1f265}\\x{20000}-\\x{3fffd}]",
};

/* False also if memory is out. */
static bool is(enum kind kind, struct span character)
{
    static pcre2_code *codes[2];
    static pcre2_match_data *found;
    int error;
    size_t offset;
    if (!codes[kind])
        codes[kind] = pcre2_compile((PCRE2_SPTR)kinds[kind], PCRE2_ZERO_TERMINATED, PCRE2_UTF,
                                    &error, &offset, NULL);
    if (!found)
        found = pcre2_match_data_create(1, NULL);
    return codes[kind] && found &&
           pcre2_match(codes[kind], character.data, character.size, 0, 0, found, NULL) > 0;
}

size_t readable_width(struct span text)
{
    size_t width = 0;
    while (text.size > 0) {
        size_t size = utf8_size(text.data, text.size);
        struct span character = span_make(text.data, size);
        if (size < 2 || !is(COMBINING, character))
            width += size > 2 && is(WIDE, character) ? 2 : 1;
        text = span_from(text, size > 0 ? size : 1);
    }
    return width;
}

/* --- rows and columns --- */

void table_init(struct table *table)
{
    *table = (struct table){0};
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

static const char blanks[] = " \t\n\v\f\r";

/* Takes the next field off the row; false when it was the row's last. */
static bool next_field(struct span *row, struct span *field)
{
    const uint8_t *bar = row->size ? memchr(row->data, '|', row->size) : NULL;
    *field = span_trim(bar ? span_make(row->data, (size_t)(bar - row->data)) : *row, blanks);
    *row = bar ? span_make(bar + 1, row->size - (size_t)(bar + 1 - row->data)) : SPAN_EMPTY;
    return bar != NULL;
}

static struct span row_at(const struct table *table, size_t row)
{
    size_t start = row > 0 ? table->ends[row - 1] : 0;
    return span_make(table->text.data + start, table->ends[row] - start);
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
    struct span text = span_trim(span_from(buffer_span(out), start), blanks);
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
    size_t *widths = calloc(bars + 1, sizeof *widths); /* no row has more columns */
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
