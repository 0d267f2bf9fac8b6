/* The lines of `serf monitor -format=json`. */
#include "event_json.h"

#include "unit_test.h"

TEST(lamport_time_is_an_unsigned_64_bit_number)
{
    const struct rpc_user_event_record event = {
        .event = span_text("user"), .name = span_text("deploy"), .ltime = UINT64_MAX};
    BUFFER(record, 256);
    BUFFER(out, 256);
    msgpack_write_structure(&record, &rpc_user_event_record_structure, MSGPACK_RPC, &event);
    event_json_record(&out, buffer_span(&record));
    assert_true(span_ends_with(buffer_span(&out), "Z\",\"event\":\"user\",\"name\":\"deploy\","
                                                  "\"ltime\":18446744073709551615,\"payload\":\"\","
                                                  "\"coalesce\":false}\n"));
}
