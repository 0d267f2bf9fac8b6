/* Tests the header, EDNS and the size of DNS responses. Section numbers refer to RFC 8906. */
#include "dns_fixture.h"

enum {
    AUTHORITATIVE = DNS_FLAG_RESPONSE | DNS_FLAG_AUTHORITATIVE,
    FLAG_AUTHENTIC = 0x0020,
    FLAG_RESERVED = 0x0040,
    DNSSEC_OK = 0x8000,
    VERSION_1 = 1 << 16,
    BADVERS_BITS = 1 << 24,
};

#define SOA_QUESTION(...) ((struct question){.name = "serf", .type = DNS_TYPE_SOA, __VA_ARGS__})

ZONE_TEST(only_the_rd_and_cd_flags_are_copied) /* 8.1.3 */
{
    const uint16_t copied = DNS_FLAG_RECURSION_DESIRED | DNS_FLAG_CHECKING_DISABLED;
    ask_with(SOA_QUESTION(.flags = copied | FLAG_AUTHENTIC | FLAG_RESERVED));
    assert_int_equal(reply.flags, AUTHORITATIVE | copied);
    assert_int_equal(reply.counts[DNS_ANSWER], 1);
    assert_false(reply.has_opt);
}

ZONE_TEST(an_unknown_type_has_no_records) /* 8.1.2 */
{
    assert_string_equal(lookup("serf", 1000), "NODATA");
    assert_string_equal(lookup("m1.node.serf", 1000), "NODATA");
}

ZONE_TEST(an_unknown_opcode_is_not_implemented) /* 8.1.4 */
{
    ask_with((struct question){.flags = DNS_OPCODE_MASK});
    assert_int_equal(reply.flags, DNS_FLAG_RESPONSE | DNS_OPCODE_MASK | DNS_NOTIMP);
    assert_int_equal(reply.size, DNS_HEADER_SIZE);
}

ZONE_TEST(other_classes_and_zone_transfers_are_refused)
{
    assert_int_equal(ask_with(SOA_QUESTION(.class = 3)), DNS_REFUSED);
    assert_int_equal(ask_with(SOA_QUESTION(.class = DNS_CLASS_ANY)), DNS_NOERROR);
    assert_lookup("serf", AXFR, "REFUSED");
    assert_lookup("serf", IXFR, "REFUSED");
}

ZONE_TEST(unknown_edns_options_and_flags_are_ignored_and_do_is_copied) /* 8.2.3, 8.2.4, 8.2.8 */
{
    ask_with(SOA_QUESTION(.opt_count = 1, .opt_ttl = DNSSEC_OK | 0x40,
                          .options = span_make("\0\144\0\1x", 5)));
    assert_int_equal(reply.flags, AUTHORITATIVE);
    assert_int_equal(reply.counts[DNS_ANSWER], 1);
    assert_true(reply.has_opt);
    assert_int_equal(reply.opt_ttl, DNSSEC_OK);
}

ZONE_TEST(a_later_edns_version_gets_badvers) /* 8.2.2, 8.2.5, 8.2.9 */
{
    ask_with(SOA_QUESTION(.opt_count = 1, .opt_ttl = VERSION_1 | DNSSEC_OK | 0x40));
    assert_int_equal(reply.flags, DNS_FLAG_RESPONSE);
    assert_int_equal(reply.counts[DNS_ANSWER], 0);
    assert_int_equal(reply.opt_ttl, BADVERS_BITS | DNSSEC_OK);
}

ZONE_TEST(a_malformed_request_gets_formerr)
{
    static const char missing_record[] = "\0\7\0\0\0\1\0\0\0\0\0\1\4serf\0\0\6\0\1";
    static const char named_opt[] = "\0\7\0\0\0\1\0\0\0\0\0\1\4serf\0\0\6\0\1"
                                    "\300\14\0\51\2\0\0\0\0\0\0\0";
    assert_int_equal(ask_with(SOA_QUESTION(.opt_count = 2)), DNS_FORMERR);
    assert_true(reply.has_opt);
    assert_int_equal(reply.flags, DNS_FLAG_RESPONSE | DNS_FORMERR);
    assert_int_equal(ask_with(SOA_QUESTION(.opt_count = 1, .options = span_make("\0\1\0\2x", 5))),
                     DNS_FORMERR);
    assert_int_equal(ask_with((struct question){}), DNS_FORMERR);
    assert_int_equal(send_message(span_make(missing_record, sizeof missing_record - 1)),
                     DNS_FORMERR);
    assert_int_equal(send_message(span_make(named_opt, sizeof named_opt - 1)), DNS_FORMERR);
}

ZONE_TEST(an_incomplete_member_list_denies_no_member)
{
    settings.list_is_incomplete = true;
    assert_lookup("web.service.serf", A, "SERVFAIL");
    assert_false(reply.flags & DNS_FLAG_AUTHORITATIVE);
    assert_int_equal(reply.counts[DNS_AUTHORITY], 0);
    assert_lookup("db.role.tag.serf", A, "SERVFAIL");
    assert_lookup("m2.node.serf", A, "SERVFAIL");
    assert_lookup("2.0.0.10.in-addr.arpa", PTR, "SERVFAIL");
    announce("a", "10.0.0.2", "role=db");
    assert_lookup("_http._tcp.db.role.tag.serf", SRV, "SERVFAIL");
    assert_lookup("db.role.tag.serf", A, "10.0.0.2");
    assert_lookup("db.role.tag.serf", AAAA, "NODATA");
    assert_lookup("service.serf", A, "NODATA");
}

static void ask_for_all(enum dns_path path, uint16_t type, uint16_t offered)
{
    settings.path = path;
    ask_with((struct question){
        .name = "web.service.serf", .type = type, .opt_count = offered > 0, .opt_size = offered});
    assert_int_equal(reply.has_opt, offered > 0);
}

ZONE_TEST(the_size_limit_depends_on_the_path_and_the_offer)
{
    static const struct {
        enum dns_path path;
        uint16_t offered;
        size_t limit;
    } cases[] = {{DNS_OVER_UDP, 0, 512},
                 {DNS_OVER_UDP, 100, 512},
                 {DNS_OVER_UDP, 1000, 1000},
                 {DNS_OVER_UDP, 8192, 1232},
                 {DNS_OVER_LOCAL_UDP, 0, 512},
                 {DNS_OVER_LOCAL_UDP, 8192, 8192},
                 {DNS_OVER_LOCAL_UDP, 65535, 65000},
                 {DNS_OVER_TCP, 512, 65535}};
    announce_range(2, 2200, "svc:web=80:passing");
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        ask_for_all(cases[i].path, DNS_TYPE_SRV, cases[i].offered);
        assert_in_range(reply.size, cases[i].limit - 40, cases[i].limit);
        assert_int_equal(!(reply.flags & DNS_FLAG_TRUNCATED), cases[i].path == DNS_OVER_TCP);
    }
}

ZONE_TEST(omitting_additional_records_is_not_truncation)
{
    announce_range(2, 14, "svc:web=80:passing");
    ask_for_all(DNS_OVER_UDP, DNS_TYPE_SRV, 0);
    assert_int_equal(reply.counts[DNS_ANSWER], 12);
    assert_in_range(reply.counts[DNS_ADDITIONAL], 1, 11);
    assert_false(reply.flags & DNS_FLAG_TRUNCATED);
}

ZONE_TEST(a_rate_limited_response_is_truncated_and_as_small_as_its_query)
{
    announce_range(2, 4, "svc:web=80:passing");
    ask_for_all(DNS_OVER_LIMITED_UDP, DNS_TYPE_A, 4096);
    assert_int_equal(reply.flags, AUTHORITATIVE | DNS_FLAG_TRUNCATED);
    assert_int_equal(reply.size, settings.message.size);
}

ZONE_TEST(a_damaged_query_gets_a_well_formed_response)
{
    static const char valid[] = "\0\7\1\0\0\1\0\0\0\0\0\1\5_http\4_tcp\0011\0012\1v\3tag\4serf\0"
                                "\0\41\0\1\0\0\51\2\0\0\0\0\0\0\4\0\12\0\0";
    announce_range(2, 30, "v=1.2,http=80");
    settings.path = DNS_OVER_UDP;
    assert_int_equal(send_message(span_make(valid, sizeof valid - 1)), DNS_NOERROR);
    for (unsigned i = 0; i < 20000; i++) {
        size_t size = sizeof valid - 1 - (i % 4 == 0 ? random_below(&node->random, 40) : 0);
        uint8_t *message = malloc(size);
        memcpy(message, valid, size);
        for (unsigned damage = 0; damage <= i % 3; damage++)
            message[random_below(&node->random, size)] = (uint8_t)random_u32(&node->random);
        message[2] &= 0x7f; /* not a response */
        send_message(span_make(message, size));
        assert_in_range(reply.size, DNS_HEADER_SIZE, DNS_DATAGRAM_SIZE_MAX);
        free(message);
    }
}
