/* Filters, sorts and lays out the member table. */
#include "status_table.h"

#include "members_output.h"
#include "pair_list.h"
#include "plural.h"
#include "status_text.h"
#include "text_width.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    ROW_SIZE_MAX = 64 * 1024,
    NAME_SUFFIX_SIZE = 5, /* bytes that a truncated name keeps; a pod's random suffix has five */
};

/* --- sorting --- */

struct row {
    const struct rpc_member *member;
    uint64_t value; /* sort key, in descending order */
};

/* Ties are broken by position in the member list, which is sorted by name. */
static int by_value(const void *a, const void *b)
{
    const struct row *x = a, *y = b;
    if (x->value != y->value)
        return x->value < y->value ? 1 : -1;
    return (x->member > y->member) - (x->member < y->member);
}

static uint64_t value_of(const struct rpc_member *member, enum status_order order)
{
    static const uint64_t urgency[STATUS_KINDS] = {1, 2, 0, 4, 3};
    return order == ORDER_STATUS     ? 2 * urgency[status_kind(member)] + member->unreachable
           : order == ORDER_SINCE    ? member->since
           : order == ORDER_FAILURES ? member->failures
                                     : 0;
}

/* --- rows --- */

static struct span status_of(const struct rpc_member *member)
{
    return member->unreachable ? span_text("unreachable") : member->status;
}

static bool is_shown(const struct rpc_member *member, const char *filter)
{
    if (!*filter)
        return true;
    BUFFER(rest, ROW_SIZE_MAX);
    member_append_address(&rest, member);
    buffer_append_u8(&rest, ' ');
    member_append_tags(&rest, member);
    return span_contains(member->name, filter) || span_contains(status_of(member), filter) ||
           span_contains(buffer_span(&rest), filter);
}

/* The terminal column at which each field starts. */
struct columns {
    size_t address, status, since, failures, tags;
};

static size_t larger(size_t a, size_t b)
{
    return a > b ? a : b;
}

/* Names get up to half of the width, because pod names differ only in their last characters. The
 * address is left out if the status would not fit next to it. */
static struct columns columns_for(const struct member_list *list, size_t width)
{
    size_t name = strlen("NAME"), address = strlen("ADDRESS"), status = strlen("leaving");
    BUFFER(words, MEMBER_ADDRESS_SIZE_MAX);
    for (size_t i = 0; i < list->count; i++) {
        buffer_reset(&words);
        member_append_address(&words, &list->members[i]);
        name = larger(name, readable_width(list->members[i].name));
        address = larger(address, readable_width(buffer_span(&words)));
        if (list->members[i].unreachable)
            status = status_of(&list->members[i]).size;
    }
    struct columns columns = {.address = 2 + (name < width / 2 ? name : larger(width / 2, 1))};
    columns.status = columns.address + address + 2;
    if (columns.status + status > width)
        columns.status = columns.address;
    columns.since = columns.status + status + 2;
    columns.failures = columns.since + 9;
    columns.tags = columns.failures + 10;
    return columns;
}

/* Writes a cell, truncated so that it ends before the column `next`, and moves to that column. */
static void write_cell(struct styled_text *text, enum text_style style, struct span words,
                       size_t next)
{
    size_t width = text->width;
    text->width = next - 2 < width ? next - 2 : width;
    styled_put(text, style, words);
    text->width = width;
    styled_column(text, next);
}

/* Writes the first cell. A long name is truncated in the middle, because names such as those of
 * pods differ only at the end. */
static void write_name(struct styled_text *text, enum text_style style, struct span name,
                       size_t next)
{
    size_t cell = next - 2, end = name.size > NAME_SUFFIX_SIZE ? name.size - NAME_SUFFIX_SIZE : 0;
    while (end < name.size && (name.data[end] & 0xc0) == 0x80)
        end++;
    struct span suffix = span_from(name, end);
    if (readable_width(name) > cell && 2 * readable_width(suffix) < cell) {
        size_t width = text->width;
        text->width = cell - readable_width(suffix);
        styled_put(text, style, name);
        text->width = width;
        name = suffix;
    }
    write_cell(text, style, name, next);
}

static void write_member(const struct rpc_member *member, uint64_t now,
                         const struct columns *columns, bool selected, struct styled_text *text)
{
    char age[AGE_SIZE] = "";
    BUFFER(words, ROW_SIZE_MAX);
    write_name(text, selected ? STYLE_SELECTED : STYLE_PLAIN, member->name, columns->address);
    member_append_address(&words, member);
    if (columns->status > columns->address)
        write_cell(text, STYLE_PLAIN, buffer_span(&words), columns->status);
    write_cell(text, member->unreachable ? STYLE_WARNING : status_labels[status_kind(member)].style,
               status_of(member), columns->since);
    if (member->since > 0 && !member->unreachable)
        status_age(member->since, now, age);
    write_cell(text, STYLE_PLAIN, span_text(age), columns->failures);
    if (member->failures > 0)
        styled_printf(text, STYLE_WARNING, "%" PRIu64, member->failures);
    styled_column(text, columns->tags);
    buffer_reset(&words);
    member_append_tags(&words, member);
    styled_put(text, STYLE_PLAIN, buffer_span(&words));
    styled_end_line(text);
}

/* Writes everything about one member, with one tag per line. */
static void write_details(const struct rpc_member *member, uint64_t now, struct styled_text *text)
{
    char age[AGE_SIZE];
    SCOPED(pair_list_fini) struct pair_list tags = {};
    BUFFER(address, MEMBER_ADDRESS_SIZE_MAX);
    member_append_address(&address, member);
    pair_list_read(&tags, member->tags, false, IGNORED_ERROR);
    styled_put(text, STYLE_TITLE, member->name);
    styled_end_line(text);
    styled_put(text, STYLE_PLAIN, buffer_span(&address));
    styled_put(text, STYLE_PLAIN, span_text(", "));
    styled_put(text, status_labels[status_kind(member)].style, member->status);
    if (member->since > 0)
        styled_printf(text, STYLE_PLAIN, " for %s, %" PRIu64 " %s",
                      status_age(member->since, now, age), member->failures,
                      plural(member->failures, "failure", "failures"));
    if (member->unreachable)
        styled_put(text, STYLE_WARNING, span_text(", now unreachable"));
    styled_end_line(text);
    for (size_t i = 0; i < tags.count; i++) {
        styled_put(text, STYLE_FAINT, tags.pairs[i].key);
        styled_column(text, 16);
        styled_put(text, STYLE_PLAIN, tags.pairs[i].value);
        styled_end_line(text);
    }
}

/* Scrolls so that the selected row is visible. */
static void scroll(struct status_view *view, size_t count, size_t rows)
{
    size_t last = count > rows ? count - rows : 0;
    if (view->selected >= count)
        view->selected = count > 0 ? count - 1 : 0;
    if (view->first > view->selected)
        view->first = view->selected;
    if (view->selected >= view->first + rows)
        view->first = view->selected + 1 - rows;
    view->first = view->first < last ? view->first : last;
    view->rows = rows;
}

static void write_heading(const struct columns *columns, struct styled_text *text)
{
    write_cell(text, STYLE_TITLE, span_text("NAME"), columns->address);
    if (columns->status > columns->address)
        write_cell(text, STYLE_TITLE, span_text("ADDRESS"), columns->status);
    write_cell(text, STYLE_TITLE, span_text("STATUS"), columns->since);
    write_cell(text, STYLE_TITLE, span_text("SINCE"), columns->failures);
    write_cell(text, STYLE_TITLE, span_text("FAILURES"), columns->tags);
    styled_put(text, STYLE_TITLE, span_text("TAGS"));
    styled_end_line(text);
}

void status_write_table(const struct status_report *report, uint64_t now, struct status_view *view,
                        size_t rows, struct styled_text *text)
{
    struct row *shown = calloc(report->members.count + 1, sizeof *shown);
    size_t count = 0;
    if (!shown || rows < 2)
        rows = 0;
    for (size_t i = 0; rows > 0 && i < report->members.count; i++)
        if (is_shown(&report->members.members[i], view->filter))
            shown[count++] = (struct row){&report->members.members[i],
                                          value_of(&report->members.members[i], view->order)};
    if (rows > 0) {
        const struct columns columns = columns_for(&report->members, text->width);
        scroll(view, count, rows - 1);
        if (count > 0)
            qsort(shown, count, sizeof *shown, by_value);
        view->count = count;
        view->details = view->details && count > 0;
        if (view->details)
            write_details(shown[view->selected].member, now, text);
        else
            write_heading(&columns, text);
        for (size_t i = view->first; !view->details && i < count && i < view->first + rows - 1; i++)
            write_member(shown[i].member, now, &columns, i == view->selected, text);
    }
    free(shown);
}
