/* A status report of four members, for the tests of its views. */
#ifndef TESTS_STATUS_FIXTURE_H
#define TESTS_STATUS_FIXTURE_H

#include "status_report.h"

#include "unit_test.h"

#include <stdlib.h>

enum { NOW = 1000000, DAY = 24 * 60 * 60 };

/* The caller frees the report with status_report_fini. */
static inline void fill(struct status_report *report)
{
    const struct rpc_member members[] = {
        {.name = span_text("a"), .status = span_text("alive"), .since = NOW - 5},
        {.name = span_text("b"), .status = span_text("failed"), .since = NOW - 100, .failures = 1},
        {.name = span_text("c"), .status = span_text("alive"), .since = NOW - 50, .failures = 7},
        {.name = span_text("d"), .status = span_text("left"), .since = NOW - 3 * DAY},
    };
    *report = (struct status_report){.is_cserf = true};
    report->members.members = calloc(4, sizeof members[0]);
    assert_non_null(report->members.members);
    memcpy(report->members.members, members, sizeof members);
    report->members.count = 4;
    for (size_t i = 0; i < 4; i++)
        report->counts[status_kind(&members[i])]++;
}

#endif
