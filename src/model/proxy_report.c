/* Writes and reads the report of a proxy's check (see proxy_report.h). */
#include "proxy_report.h"

#include "address_text.h"
#include "readable_text.h"
#include "utf8.h"
#include "words.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { CERTIFICATE_NOTICE_S = 14 * 24 * 60 * 60, ESCAPED_BYTE_SIZE_MAX = 6 };

bool certificate_is_near_its_end(int64_t begins, int64_t ends, int64_t now)
{
    int64_t left = ends - now;
    return left < 0 || (left < CERTIFICATE_NOTICE_S && left < (ends - begins) / 4);
}

static const struct proxy_server *find_server(const struct proxy_report *report,
                                              const struct endpoint *address)
{
    for (size_t i = 0; i < report->server_count; i++)
        if (endpoint_equal(&report->servers[i].address, address))
            return &report->servers[i];
    return NULL;
}

static void add_server(struct proxy_report *report, struct proxy_server server)
{
    if (report->server_count < PROXY_SERVERS_MAX && !find_server(report, &server.address))
        report->servers[report->server_count++] = server;
}

void proxy_report_add_server(struct proxy_report *report, const struct endpoint *address,
                             bool is_pending)
{
    add_server(report, (struct proxy_server){.address = *address, .is_pending = is_pending});
}

static void copy_readable_end(char *out, size_t size, struct span text)
{
    BUFFER(readable, ESCAPED_BYTE_SIZE_MAX * size);
    buffer_append_readable(&readable, utf8_suffix(text, size));
    text = utf8_suffix(buffer_span(&readable), size - 1);
    snprintf(out, size, "%.*s", SPAN_PRINT(text));
}

void proxy_report_set_unsaved(struct proxy_report *report, struct span reason)
{
    copy_readable_end(report->unsaved_reason, sizeof report->unsaved_reason, reason);
}

void proxy_report_add_certificate(struct proxy_report *report, struct span file, int64_t ends)
{
    struct proxy_certificate next = {.ends = ends};
    copy_readable_end(next.file, sizeof next.file, file);
    for (size_t i = 0; i < report->certificate_count; i++) {
        const struct proxy_certificate other = report->certificates[i];
        if (next.ends < other.ends) {
            report->certificates[i] = next;
            next = other;
        }
    }
    if (report->certificate_count < PROXY_CERTIFICATES_MAX)
        report->certificates[report->certificate_count++] = next;
}

void proxy_report_write(const struct proxy_report *report, struct buffer *out)
{
    if (report->is_empty)
        buffer_append_text(out, "empty\n");
    if (report->is_stale)
        buffer_append_text(out, "stale\n");
    if (*report->unsaved_reason)
        buffer_printf(out, "unsaved %s\n", report->unsaved_reason);
    for (size_t i = 0; i < report->server_count; i++)
        buffer_printf(out, "%s %s\n", report->servers[i].is_pending ? "pending" : "down",
                      ENDPOINT_TEXT(&report->servers[i].address));
    for (size_t i = 0; i < report->certificate_count; i++)
        buffer_printf(out, "certificate %" PRId64 " %s\n", report->certificates[i].ends,
                      report->certificates[i].file);
}

static void read_certificate(struct proxy_report *report, struct span line)
{
    char digits[sizeof "253402300799"], *end; /* the last second of the year 9999 */
    struct span word = take_field(&line, " ");
    snprintf(digits, sizeof digits, "%.*s", SPAN_PRINT(word));
    int64_t ends = strtoll(digits, &end, 10);
    if (word.size > 0 && (size_t)(end - digits) == word.size)
        proxy_report_add_certificate(report, line, ends);
}

void proxy_report_update(struct proxy_report *report, struct span text, uint64_t now)
{
    const struct proxy_report previous = *report;
    *report = (struct proxy_report){};
    for (struct span line; take_line(&text, &line);) {
        struct span kind = take_field(&line, " ");
        struct proxy_server server = {};
        report->is_empty |= span_equal_text(kind, "empty");
        report->is_stale |= span_equal_text(kind, "stale");
        if (span_equal_text(kind, "unsaved"))
            proxy_report_set_unsaved(report, line);
        if (span_equal_text(kind, "certificate"))
            read_certificate(report, line);
        if (!address_numeric(line, 0, &server.address) || server.address.port == 0)
            continue;
        const struct proxy_server *known = find_server(&previous, &server.address);
        server.down_since = known ? known->down_since : now;
        server.is_confirmed = now - server.down_since >= PROXY_SERVER_GRACE_NS;
        if (span_equal_text(kind, "down"))
            add_server(report, server);
        else if (span_equal_text(kind, "pending") && known)
            add_server(report, *known);
    }
    report->empty_since = previous.is_empty ? previous.empty_since : now;
    report->is_confirmed_empty =
        report->is_empty && now - report->empty_since >= PROXY_SERVER_GRACE_NS;
}
