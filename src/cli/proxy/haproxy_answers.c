/* Parses the answers to `show info`, `show stat` and `show ssl cert`, and the version. */
#include "haproxy_answers.h"

#include "address_text.h"
#include "words.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

enum { TYPE_SERVER = 2 }; /* in the column "type" of `show stat` */

struct span haproxy_field(struct span answer, const char *name)
{
    for (struct span line; take_line(&answer, &line);)
        if (span_equal_text(take_field(&line, ":"), name))
            return span_trim(line, " ");
    return SPAN_EMPTY;
}

bool haproxy_time(struct span text, int64_t *unix_time)
{
    char terminated[sizeof "Dec 12 21:20:24 2019 GMT"];
    struct tm parts = {};
    snprintf(terminated, sizeof terminated, "%.*s", SPAN_PRINT(text));
    if (!strptime(terminated, "%b %d %H:%M:%S %Y GMT", &parts))
        return false;
    *unix_time = timegm(&parts);
    return *unix_time != -1;
}

struct span haproxy_unsupported_version(struct span output)
{
    for (struct span line, rest; take_line(&output, &line);) {
        if (!span_cut_start(line, "HAProxy version ", &rest) &&
            !span_cut_start(line, "HA-Proxy version ", &rest)) /* before 2.4 */
            continue;
        struct span version = take_field(&rest, "- ");
        char terminated[sizeof "100.100.100"];
        snprintf(terminated, sizeof terminated, "%.*s", SPAN_PRINT(version));
        return strverscmp(terminated, HAPROXY_VERSION_MIN) < 0 ? version : SPAN_EMPTY;
    }
    return SPAN_EMPTY;
}

/* A cell with a comma, such as the text of an error, is quoted. */
static struct span take_cell(struct span *row)
{
    size_t size = 0;
    for (bool quoted = false; size < row->size && (quoted || row->data[size] != ','); size++)
        quoted ^= row->data[size] == '"';
    struct span cell = span_make(row->data, size);
    *row = span_from(*row, size + 1);
    return cell;
}

static struct span cell_named(struct span header, struct span row, const char *name)
{
    while (header.size > 0) {
        struct span cell = take_cell(&row);
        if (span_equal_text(take_cell(&header), name))
            return cell;
    }
    return SPAN_EMPTY;
}

static uint64_t number_named(struct span header, struct span row, const char *name)
{
    struct span digits = cell_named(header, row, name);
    uint64_t number = 0;
    for (size_t i = 0; i < digits.size && digit_value(digits.data[i]) < 10; i++)
        number = number * 10 + digit_value(digits.data[i]);
    return number;
}

/* A check may take longer to connect than a request, so it passes on a network that is too slow. */
static bool is_too_far(struct span header, struct span row, uint64_t failures)
{
    return number_named(header, row, "check_duration") >= HAPROXY_CONNECT_TIMEOUT_MS &&
           failures > number_named(header, row, "hrsp_2xx");
}

static enum server_state state_of(struct span header, struct span row, uint64_t failures)
{
    struct span status = cell_named(header, row, "status");
    if (span_equal_text(status, "no check"))
        return SERVER_UNCHECKED;
    if (span_starts_with(status, "DOWN") || is_too_far(header, row, failures))
        return SERVER_DOWN;
    return span_ends_with(cell_named(header, row, "check_status"), "INI") ? SERVER_PENDING
                                                                          : SERVER_UP;
}

bool haproxy_next_server(struct span header, struct span *rows, struct haproxy_server *server)
{
    for (struct span row; take_line(rows, &row);) {
        if (number_named(header, row, "type") != TYPE_SERVER ||
            number_named(header, row, "bck") > 0 ||
            !address_numeric(cell_named(header, row, "addr"), 0, &server->address) ||
            server->address.port == 0)
            continue;
        server->failures = number_named(header, row, "econ") + number_named(header, row, "wretr") +
                           number_named(header, row, "wredis");
        server->state = state_of(header, row, server->failures);
        return true;
    }
    return false;
}

/* The row of a server that has responded has a count in one of the columns hrsp_1xx to hrsp_other. */
static bool has_responded(struct span header, struct span row)
{
    while (header.size > 0) {
        struct span cell = take_cell(&row);
        if (span_starts_with(take_cell(&header), "hrsp_") && span_trim(cell, "0").size > 0)
            return true;
    }
    return false;
}

static bool is_relay_of(struct span backend, const char *service)
{
    struct span suffix;
    return span_cut_start(backend, service, &suffix) && span_equal_text(suffix, ".relay");
}

bool haproxy_relay_is_unreachable(struct span header, struct span rows, const char *service)
{
    for (struct span row; take_line(&rows, &row);)
        if (is_relay_of(cell_named(header, row, "# pxname"), service) &&
            number_named(header, row, "type") == TYPE_SERVER &&
            number_named(header, row, "econ") > 0 && !has_responded(header, row))
            return true;
    return false;
}
