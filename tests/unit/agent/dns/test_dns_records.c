/* Tests the content and the order of DNS records. */
#include "dns_fixture.h"

ZONE_TEST(the_weight_is_one_unless_a_tag_has_a_number)
{
    announce("a", "10.0.0.2", "role=web,port=80");
    announce("b", "10.0.0.3", "role=web,port=80,weight=512");
    announce("c", "10.0.0.4", "role=web,port=80,weight=heavy");
    announce("d", "10.0.0.5", "role=web,port=80,weight=");
    announce("e", "10.0.0.6", "role=web,port=80,weight=65536");
    announce("f", "10.0.0.7", "role=web");
    assert_lookup("web.role.tag.serf", SRV,
                  "1 80 a.node.serf, 1 80 c.node.serf, 1 80 d.node.serf, 1 80 e.node.serf, "
                  "512 80 b.node.serf");
}

ZONE_TEST(a_name_that_is_not_a_host_name_gets_a_target_from_the_address)
{
    static const char *const names[] = {
        "web 1",      "web/1",
        "w\303\251b", "web_1",
        "-web",       "web-.a",
        "web.",       "a..b",
        "*",          "a-label-of-more-than-sixty-three-bytes-cannot-be-written-in-a-dns-name"};
    for (unsigned i = 0; i < sizeof names / sizeof *names; i++) {
        char address[16], tags[32], name[32], target[32], expected[64];
        snprintf(address, sizeof address, "10.0.1.%u", i);
        snprintf(tags, sizeof tags, "svc:s%u=80:passing", i);
        snprintf(name, sizeof name, "s%u.service.serf", i);
        snprintf(target, sizeof target, "0a00010%u.addr.serf", i);
        snprintf(expected, sizeof expected, "1 80 %s", target);
        announce(names[i], address, tags);
        assert_lookup(name, SRV, expected);
        assert_lookup(target, A, address);
    }
    assert_lookup("0.1.0.10.in-addr.arpa", PTR, "0a000100.addr.serf");
    assert_lookup("3.1.0.10.in-addr.arpa", PTR, "web_1.node.serf");
}

ZONE_TEST(names_that_differ_only_in_case_get_separate_targets)
{
    announce("web", "10.0.0.2", "svc:web=80:passing");
    announce("WEB", "10.0.0.3", "svc:web=81:passing");
    assert_lookup("web.service.serf", SRV, "1 80 0a000002.addr.serf, 1 81 0a000003.addr.serf");
}

ZONE_TEST(no_record_is_repeated)
{
    announce("a", "10.0.0.2", "port=80");
    announce("b", "10.0.0.2", "port=80");
    announce("c 1", "10.0.0.2", "port=81");
    announce("c 2", "10.0.0.2", "port=81");
    announce("c 3", "10.0.0.2", "port=82");
    assert_lookup("0a000002.addr.serf", A, "10.0.0.2");
    assert_lookup("80.port.near.serf", ANY, "10.0.0.2");
    assert_lookup("0a000002.addr.serf", TXT, "port=80, port=81, port=82");
    assert_lookup("2.0.0.10.in-addr.arpa", PTR, "0a000002.addr.serf, a.node.serf, b.node.serf");
    assert_lookup("0a000002.addr.serf", SRV,
                  "1 80 a.node.serf, 1 80 b.node.serf, 1 81 0a000002.addr.serf, "
                  "1 82 0a000002.addr.serf");
    assert_string_equal(section(DNS_ADDITIONAL),
                        "0a000002.addr.serf 10.0.0.2, a.node.serf 10.0.0.2, b.node.serf 10.0.0.2");
}

ZONE_TEST(targets_beyond_the_reach_of_a_pointer_have_their_addresses_too)
{
    announce_range(2, 702, "svc:web=80:passing");
    ask("web.service.serf", DNS_TYPE_SRV);
    assert_int_equal(reply.counts[DNS_ADDITIONAL], 700);
    for (size_t i = 0; i < 700; i++) {
        char expected[64];
        unsigned long number = strtoul(reply.records[i] + strlen("1 80 m"), NULL, 10);
        snprintf(expected, sizeof expected, "m%lu.node.serf 10.0.%lu.%lu", number, number / 256,
                 number % 256);
        assert_string_equal(reply.records[700 + i], expected);
    }
}

static bool comes_first(const char *address)
{
    ask("web.role.tag.serf", DNS_TYPE_A);
    return strcmp(reply.records[0], address) == 0;
}

ZONE_TEST(each_member_comes_first_equally_often_whatever_else_is_asked)
{
    unsigned firsts = 0;
    announce("a", "10.0.0.2", "role=web");
    announce("b", "fd00::3", "role=web");
    announce("c", "fd00::4", "role=web");
    announce("d", "10.0.0.5", "role=web");
    for (unsigned i = 0; i < 200; i++) {
        firsts += comes_first("10.0.0.2");
        ask("web.role.tag.serf", DNS_TYPE_AAAA);
        ask("web.role.tag.serf", DNS_TYPE_TXT);
        ask("a.node.serf", DNS_TYPE_A);
    }
    assert_int_equal(firsts, 100);
}

ZONE_TEST(the_one_name_gives_each_healthy_instance_in_turn)
{
    unsigned counts[2] = {};
    announce("a", "10.0.0.2", "svc:web=80:passing");
    announce("b", "10.0.0.3", "svc:web=80:passing");
    announce("c", "10.0.0.4", "svc:web=80:failing");
    announce("d", "fd00::5", "svc:web=80:passing");
    for (unsigned i = 0; i < 200; i++) {
        const char *address = lookup("web.ONE.serf", DNS_TYPE_A);
        counts[0] += strcmp(address, "10.0.0.2") == 0;
        counts[1] += strcmp(address, "10.0.0.3") == 0;
        assert_lookup("web.one.serf", AAAA, "fd00::5");
        ask("web.service.serf", DNS_TYPE_A);
        assert_int_equal(reply.counts[DNS_ANSWER], 2);
    }
    assert_int_equal(counts[0], 100);
    assert_int_equal(counts[1], 100);
    assert_lookup("one.serf", A, "NODATA");
    assert_lookup("db.one.serf", A, "NXDOMAIN");
}

ZONE_TEST(a_client_that_uses_every_second_answer_still_reaches_all_members)
{
    unsigned firsts = 0;
    announce_range(2, 4, "role=web");
    for (unsigned i = 0; i < 200; i++) {
        comes_first("10.0.0.2");
        firsts += comes_first("10.0.0.2");
    }
    assert_in_range(firsts, 70, 130);
}

ZONE_TEST(the_apex_has_soa_and_ns_records)
{
    assert_lookup("serf", SOA, "SOA 0");
    assert_lookup("serf", NS, "ns.serf");
    assert_string_equal(section(DNS_ADDITIONAL), "ns.serf 10.0.0.1");
    assert_lookup("ns.serf", A, "10.0.0.1");
    assert_lookup("ns.serf", AAAA, "NODATA");
    assert_lookup("serf", A, "NODATA");
    assert_lookup("node.serf", NS, "NODATA");
}

ZONE_TEST(the_ttl_applies_to_positive_and_negative_answers)
{
    settings.ttl = 30;
    assert_lookup("m1.node.serf", A, "10.0.0.1");
    assert_int_equal(reply.ttl, 30);
    assert_lookup("m2.node.serf", A, "NXDOMAIN");
    assert_int_equal(reply.ttl, 30);
    assert_string_equal(section(DNS_AUTHORITY), "serf SOA 30");
}

/* --- unreachable members --- */

static void set_unreachable(const char *name, bool unreachable)
{
    struct member_table *table = &serf_core(node->serf)->table;
    member_set_unreachable(table, member_table_find(table, span_text(name)), unreachable);
}

ZONE_TEST(only_service_names_omit_an_unreachable_member)
{
    announce_range(2, 4, "svc:web=80:passing,role=web");
    assert_lookup("web.service.serf", A, "10.0.0.2, 10.0.0.3");
    set_unreachable("m2", true);
    assert_lookup("web.service.serf", A, "10.0.0.3");
    assert_lookup("_web._tcp.serf", SRV, "1 80 m3.node.serf");
    for (int i = 0; i < 4; i++)
        assert_lookup("web.one.serf", A, "10.0.0.3");
    assert_lookup("web.role.tag.serf", A, "10.0.0.2, 10.0.0.3");
    assert_lookup("m2.node.serf", A, "10.0.0.2");
    set_unreachable("m2", false);
    assert_lookup("web.service.serf", A, "10.0.0.2, 10.0.0.3");
}

ZONE_TEST(an_unreachable_member_stays_in_each_answer_that_would_be_empty)
{
    announce("m2", "10.0.0.2", "svc:web=80:passing");
    announce("m3", "fd00::3", "svc:web=0:passing");
    set_unreachable("m2", true);
    assert_lookup("web.service.serf", ANY, "fd00::3");
    assert_lookup("web.service.serf", A, "10.0.0.2");
    assert_lookup("web.one.serf", A, "10.0.0.2");
    assert_lookup("web.service.serf", SRV, "1 80 m2.node.serf");
}
