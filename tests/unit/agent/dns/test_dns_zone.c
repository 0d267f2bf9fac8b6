/* Tests which names exist, and which members they select. */
#include "dns_fixture.h"

ZONE_TEST(a_service_resolves_by_name_and_in_the_form_of_rfc_2782)
{
    announce("a", "10.0.0.2", "svc:web=8080:passing,svc:api=9000:passing:5,port=1,weight=9");
    announce("b", "fd00::3", "svc:Web=8081:passing,svc:cron=0:passing");
    assert_lookup("web.service.serf", A, "10.0.0.2");
    assert_lookup("web.service.serf", AAAA, "fd00::3");
    assert_lookup("web.service.serf", SRV, "1 8080 a.node.serf, 1 8081 b.node.serf");
    assert_lookup("_web._tcp.service.serf", SRV, "1 8080 a.node.serf, 1 8081 b.node.serf");
    assert_string_equal(section(DNS_ADDITIONAL), "a.node.serf 10.0.0.2, b.node.serf fd00::3");
    assert_lookup("_api._udp.serf", SRV, "5 9000 a.node.serf");
    assert_lookup("cron.service.serf", SRV, "NODATA");
    assert_lookup("we.service.serf", A, "NXDOMAIN");
    assert_lookup("web._tcp.service.serf", A, "NXDOMAIN");
    assert_lookup("_._tcp.service.serf", A, "NXDOMAIN");
    assert_lookup("x._web._tcp.service.serf", A, "NXDOMAIN");
}

ZONE_TEST(an_unhealthy_service_leaves_only_its_own_name)
{
    announce("a", "10.0.0.2", "role=app,svc:web=1:failing,svc:db=2:maint,svc:api=3:passing");
    assert_lookup("web.service.serf", A, "NXDOMAIN");
    assert_lookup("db.service.serf", A, "NXDOMAIN");
    assert_lookup("api.service.serf", A, "10.0.0.2");
    assert_lookup("app.role.tag.serf", A, "10.0.0.2");
}

ZONE_TEST(an_unhealthy_machine_leaves_all_balanced_names)
{
    static const char *const tags[] = {"role=app,svc:web=1:passing,health=failing",
                                       "role=app,svc:web=1:passing,serf:maint="};
    for (size_t i = 0; i < 2; i++) {
        announce("a", "10.0.0.2", tags[i]);
        assert_lookup("web.service.serf", A, "NXDOMAIN");
        assert_lookup("app.role.tag.serf", A, "NXDOMAIN");
        assert_lookup("app.role.near.serf", A, "NXDOMAIN");
        assert_lookup("a.node.serf", A, "10.0.0.2");
        assert_lookup("2.0.0.10.in-addr.arpa", PTR, "a.node.serf");
    }
}

ZONE_TEST(every_label_matches_in_any_case)
{
    announce("Db-1", "fd00::ab", "Role=DB,role=db,HTTP=80,svc:web=81:passing");
    assert_lookup("dB-1.NoDe.SeRf", AAAA, "fd00::ab");
    assert_lookup("_hTtp._TCP.dB.rOLE.TAG.Serf", SRV, "1 80 Db-1.node.serf");
    assert_lookup("_http._UdP.db.role.NEAR.serf", SRV, "1 80 Db-1.node.serf");
    assert_lookup("_http._tcp.db-1.node.serf", SRV, "1 80 Db-1.node.serf");
    assert_lookup("_WEB._Tcp.SERVICE.serf", SRV, "1 81 Db-1.node.serf");
    assert_lookup("FD0000000000000000000000000000AB.Addr.serf", AAAA, "fd00::ab");
    assert_lookup("B.A.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.D.F.IP6.Arpa", PTR,
                  "Db-1.node.serf");
}

ZONE_TEST(every_ancestor_of_a_name_exists)
{
    static const char *const names[] = {"web-1.syd.au.node.serf",
                                        "_http._tcp.web-1.syd.au.node.serf",
                                        "_http._udp.1.2.3.version.tag.serf",
                                        "_admin.port._tcp.1.2.3.version.near.serf",
                                        "_web._tcp.service.serf",
                                        "_web._udp.serf",
                                        "0a000002.addr.serf"};
    announce("web-1.syd.au", "10.0.0.2",
             "version=1.2.3,http=80,admin.port=81,port=82,svc:web=83:passing");
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        assert_int_equal(ask(names[i], DNS_TYPE_SRV), DNS_NOERROR);
        assert_int_equal(reply.counts[DNS_ANSWER], 1);
        for (const char *dot = strchr(names[i], '.'); dot; dot = strchr(dot + 1, '.'))
            assert_int_equal(ask(dot + 1, DNS_TYPE_A), DNS_NOERROR);
    }
    assert_lookup("_tcp.1.2.3.version.tag.serf", A, "NODATA");
    assert_string_equal(section(DNS_AUTHORITY), "serf SOA 0");
    assert_lookup("0.10.in-addr.arpa", PTR, "NODATA");
    assert_lookup("unused.tag.serf", A, "NODATA");
}

ZONE_TEST(a_name_without_descendants_does_not_exist)
{
    static const char *const names[] = {
        "nz.node.serf",    "x.web.syd.node.serf",     "4.version.tag.serf",
        "other.serf",      "_tcp.2.version.tag.serf", "_http._tcp.9.version.tag.serf",
        "x.ns.serf",       "0a000009.addr.serf",      "http._tcp.1.2.version.tag.serf",
        "11.in-addr.arpa", "02.0.0.10.in-addr.arpa",  "_http._sctp.1.2.version.tag.serf"};
    announce("web.syd", "10.0.0.2", "version=1.2,http=80");
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        assert_lookup(names[i], A, "NXDOMAIN");
}

ZONE_TEST(names_outside_the_zones_are_refused)
{
    static const char *const names[] = {"printer.home.arpa", "arpa", "", "serf.example", "myserf"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        assert_lookup(names[i], A, "REFUSED");
        assert_int_equal(reply.counts[DNS_AUTHORITY], 0);
        assert_false(reply.flags & DNS_FLAG_AUTHORITATIVE);
    }
}

ZONE_TEST(a_negative_answer_has_the_soa_of_its_own_zone)
{
    assert_lookup("9.9.9.9.in-addr.arpa", PTR, "NXDOMAIN");
    assert_string_equal(section(DNS_AUTHORITY), "in-addr.arpa SOA 0");
    assert_lookup("1.ip6.arpa", PTR, "NXDOMAIN");
    assert_string_equal(section(DNS_AUTHORITY), "ip6.arpa SOA 0");
    dns_name_from_text(&zone.domain, span_text("serf.home.arpa"));
    assert_lookup("m1.node.serf.home.arpa", A, "10.0.0.1");
    assert_lookup("m2.node.serf.home.arpa", A, "NXDOMAIN");
    assert_string_equal(section(DNS_AUTHORITY), "serf.home.arpa SOA 0");
}
