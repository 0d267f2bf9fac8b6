/* Prints the gap records of a stream (see stream_gap.h). */
#include "stream_gap.h"

#include "advice.h"
#include "event_json.h"
#include "plural.h"
#include "text_output.h"

#include <inttypes.h>
#include <stdio.h>

enum { GAP_LINE_SIZE_MAX = 4096 };

bool stream_gap_report(struct span record, const char *unit, bool json)
{
    struct rpc_gap_record gap;
    if (!rpc_gap_read(record, &gap))
        return false;
    if (json) {
        BUFFER(line, GAP_LINE_SIZE_MAX);
        event_json_gap(&line, &gap);
        put_buffer(stdout, &line);
        fflush(stdout);
    } else if (span_equal_text(gap.reason, RPC_GAP_MISSED)) {
        advise("gap: the agent missed at least %" PRIu64 " user %s", gap.count,
               plural(gap.count, "event", "events"));
    } else {
        advise("gap: the agent dropped %" PRIu64 " %s%s because this command fell behind",
               gap.count, unit, plural(gap.count, "", "s"));
    }
    return true;
}
