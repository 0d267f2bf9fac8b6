/* What the commands receive: the bodies of RPC responses, and the reports that other members send
 * to `serf status -all`. The first byte selects which. Reports are separated by newlines. */
#include "fuzz_input.h"

#include "event_reports.h"
#include "member_list.h"
#include "network_coordinate.h"
#include "pair_list.h"
#include "status_all.h"
#include "turn_message.h"

#include <assert.h>

enum { OUTPUT_SIZE_MAX = 1 << 20 };

static void read_response(struct span body)
{
    SCOPED(member_list_fini) struct member_list members = {};
    SCOPED(pair_list_fini) struct pair_list tags = {}, sections = {};
    SCOPED(event_reports_fini) struct event_reports reports = {};
    struct network_coordinate coordinate;
    struct rpc_gap_record gap;
    BUFFER(error, OUTPUT_SIZE_MAX);
    member_list_read(&members, body, &error);
    pair_list_read(&tags, body, false, &error);
    pair_list_read(&sections, body, true, &error);
    event_reports_read(&reports, body, &error);
    network_coordinate_read(body, &coordinate);
    rpc_gap_read(body, &gap);
    rpc_read(body, &turn_request_structure, &(struct turn_request){});
    rpc_read(body, &turn_report_structure, &(struct turn_report){});
}

static void show_reports(struct span lines)
{
    SCOPED(json_decrefp) json_t *members = json_object();
    for (char name[] = "a"; lines.size > 0 && name[0] <= 'z'; name[0]++) {
        const uint8_t *end = memchr(lines.data, '\n', lines.size);
        struct span line = take_bytes(&lines, end ? (size_t)(end - lines.data) + 1 : lines.size);
        json_object_set_new(members, name, status_all_read_report(line, 1700000000));
    }
    BUFFER(out, OUTPUT_SIZE_MAX);
    struct styled_text text = {.out = &out};
    status_all_write(members, SPAN_EMPTY, &text);
    int status = status_all_check(members, SPAN_EMPTY, &text);
    assert(status >= 0 && status <= 2);
    for (size_t i = 0; i < out.size; i++)
        assert(out.data[i] >= ' ' || out.data[i] == '\n');
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct span input = span_make(data, size);
    if (take(&input) & 1)
        show_reports(input);
    else
        read_response(input);
    return 0;
}
