/* Tests that the hand-written member encoder agrees with the table-driven one in rpc_message.h. */
#include "member_record.h"
#include "rpc_message.h"

#include "rpc_message.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include "unit_test.h"

enum { CAPACITY = 4096 };

static const uint8_t short_tags[] = "\xff\x82\xa4role\xa2"
                                    "db\xa2"
                                    "dc\xa4"
                                    "east";

static struct member_view usual_member(void)
{
    static const uint8_t address[] = {10, 0, 0, 7};
    struct member_view member = {.name = span_text("n7"),
                                 .address = span_make(address, sizeof address),
                                 .meta = span_make(short_tags, sizeof short_tags - 1),
                                 .versions = {1, 5, 2, 2, 5, 4},
                                 .status = STATUS_ALIVE};
    member.endpoint.port = 7946;
    return member;
}

/* `tags` is the map that the record should have. */
static void expect_with_past(const struct member_view *member, struct span tags,
                             const struct member_history_entry *past)
{
    struct buffer record, scratch, wanted;
    buffer_init(&record, CAPACITY);
    buffer_init(&scratch, CAPACITY);
    buffer_init(&wanted, CAPACITY);
    const struct rpc_member table = {
        .addr = member->address,
        .delegate_cur = member->versions[5],
        .delegate_max = member->versions[4],
        .delegate_min = member->versions[3],
        .name = member->name,
        .port = member->endpoint.port,
        .protocol_cur = member->versions[2],
        .protocol_max = member->versions[1],
        .protocol_min = member->versions[0],
        .failures = past ? past->failures : 0,
        .since = past ? past->since : 0,
        .status = span_text(member_status_name(member->status)),
        .tags = tags,
    };
    msgpack_write_structure(&wanted, &rpc_member_structure, MSGPACK_RPC, &table);
    member_record_append(&record, &scratch, member, past);
    assert_false(record.failed);
    assert_int_equal(record.size, wanted.size);
    assert_memory_equal(record.data, wanted.data, wanted.size);
    buffer_fini(&record);
    buffer_fini(&scratch);
    buffer_fini(&wanted);
}

static void expect_by_table(const struct member_view *member, struct span tags)
{
    expect_with_past(member, tags, NULL);
}

static void expect_usual_tags(const struct member_view *member)
{
    expect_by_table(member, span_make(short_tags + 1, sizeof short_tags - 2));
}

TEST(ports_names_addresses_and_versions_have_their_shortest_form)
{
    static const uint16_t ports[] = {0, 1, 127, 128, 255, 256, 7946, 65535};
    static const uint8_t versions[] = {0, 127, 128, 255};
    static const uint8_t bytes[300] = {'n'};
    struct member_view member = usual_member();
    for (size_t i = 0; i < sizeof ports / sizeof *ports; i++) {
        member.endpoint.port = ports[i];
        expect_usual_tags(&member);
    }
    for (size_t size = 0; size <= sizeof bytes; size++) {
        member = usual_member();
        member.name = span_make(bytes, size);
        expect_usual_tags(&member);
    }
    member.address = span_make(bytes, 16);
    expect_usual_tags(&member);
    for (size_t i = 0; i < 4 * sizeof member.versions; i++) {
        member = usual_member();
        member.versions[i / 4] = versions[i % 4];
        expect_usual_tags(&member);
    }
}

TEST(each_status_has_its_name)
{
    struct member_view member = usual_member();
    for (int status = STATUS_NONE; status <= STATUS_FAILED; status++) {
        member.status = (enum member_status)status;
        expect_usual_tags(&member);
    }
}

#define BYTES(text) span_make(text, sizeof(text) - 1)

TEST(tags_are_a_map_of_the_strings_that_can_be_read)
{
    static const char long_value[] = "\xda\x00\x21"
                                     "0123456789012345678901234567890ab";
    char meta[64] = "\xff\x81\xa1"
                    "k",
         tags[64] = "\x81\xa1"
                    "k\xd9\x21";
    const struct {
        struct span meta, tags;
    } cases[] = {
        {BYTES("\xff\x80"), BYTES("\x80")},
        {BYTES("\xff\x81\xa0\xa0"), BYTES("\x81\xa0\xa0")},
        {BYTES("\xff\x81\xa1"
               "a\xa1"
               "b junk"),
         BYTES("\x81\xa1"
               "a\xa1"
               "b")},
        {BYTES("\xff\x81\xa1"
               "a\xa5"
               "cut"),
         BYTES("\x80")},
        {BYTES("\xff\x82\xa1"
               "a\xa1"
               "b"),
         BYTES("\x81\xa1"
               "a\xa1"
               "b")},
        {BYTES("\xff\x81\xa1"
               "a\x07"),
         BYTES("\x80")},
        {BYTES("\xff\xde\x00\x01\xa1"
               "a\xa1"
               "b"),
         BYTES("\x81\xa1"
               "a\xa1"
               "b")},
        {BYTES("\xff"), BYTES("\x80")},
        {BYTES("db"), BYTES("\x81\xa4role\xa2"
                            "db")},
        {BYTES(""), BYTES("\x81\xa4role\xa0")},
        {span_make(meta, 4 + sizeof long_value - 1), span_make(tags, 5 + 33)},
    };
    memcpy(meta + 4, long_value, sizeof long_value - 1);
    memcpy(tags + 5, long_value + 3, 33);
    struct member_view member = usual_member();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        member.meta = cases[i].meta;
        expect_by_table(&member, cases[i].tags);
    }
}

TEST(a_record_that_does_not_fit_fails_the_buffer_and_adds_nothing)
{
    const struct member_view member = usual_member();
    BUFFER(record, 400);
    BUFFER(scratch, CAPACITY);
    member_record_append(&record, &scratch, &member, NULL);
    assert_false(record.failed);
    size_t size = record.size;
    member_record_append(&record, &scratch, &member, NULL);
    member_record_append(&record, &scratch, &member, NULL);
    assert_true(record.failed);
    assert_int_equal(record.size % size, 0);
}

TEST(a_record_includes_the_member_history)
{
    static const struct member_history_entry pasts[] = {
        {},
        {.since = 1766468652},
        {.since = UINT32_MAX},
        {.since = 65535},
        {.since = 1766468652, .failures = 3},
        {.failures = UINT32_MAX},
    };
    const struct member_view member = usual_member();
    for (size_t i = 0; i < sizeof pasts / sizeof *pasts; i++)
        expect_with_past(&member, span_make(short_tags + 1, sizeof short_tags - 2), &pasts[i]);
}
