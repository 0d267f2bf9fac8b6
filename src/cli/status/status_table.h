#ifndef CLI_STATUS_TABLE_H
#define CLI_STATUS_TABLE_H

#include "status_report.h"

enum { STATUS_FILTER_SIZE = 128 };

enum status_order {
    ORDER_STATUS, /* failed members first, then leaving, alive and left ones */
    ORDER_NAME,
    ORDER_SINCE,    /* the latest change first */
    ORDER_FAILURES, /* most failures first */
};

struct status_view {
    enum status_order order;
    char filter[STATUS_FILTER_SIZE]; /* shows only members whose row has this text; "": all */
    size_t first;                    /* rows that are scrolled past; lowered when there are fewer */
    size_t selected;                 /* of the rows, lowered likewise */
    size_t rows;                     /* that were shown last */
    bool details;                    /* of the selected member, in place of the others */
};

/* Writes at most `rows` lines: a heading, then members. */
void status_write_table(const struct status_report *report, uint64_t now, struct status_view *view,
                        size_t rows, struct styled_text *text);

#endif
