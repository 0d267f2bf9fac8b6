/* The tags that carry services, and the definition of a healthy member. */
#include "hex.h"
#include "service_tags.h"

#include "unit_test.h"

/* Encodes a NULL-terminated list of keys and values as metadata, valid until the next call. */
static struct span encode(const char *const *texts)
{
    static uint8_t bytes[512];
    size_t size = 2, count = 0;
    for (; texts[count]; count++) {
        size_t length = strlen(texts[count]);
        assert_true(length < 32);
        bytes[size++] = (uint8_t)(0xa0 | length);
        memcpy(bytes + size, texts[count], length);
        size += length;
    }
    bytes[0] = TAGS_MAGIC;
    bytes[1] = (uint8_t)(0x80 | count / 2);
    return span_make(bytes, size);
}
#define META(...) encode((const char *const[]){__VA_ARGS__, NULL})

static bool serves(bool alive, struct span meta, const char *name)
{
    struct member_health gossiped = member_health_of_meta(alive, false, meta);
    struct member_health listed = member_health_of_map(alive, false, span_from(meta, 1));
    bool result = eligible_for_work(member_service_fitness(&gossiped, span_text(name)));
    assert_int_equal(eligible_for_work(member_service_fitness(&listed, span_text(name))), result);
    return result;
}

TEST(a_service_is_healthy_if_alive_passing_and_not_in_maintenance)
{
    assert_true(serves(true, META("svc:web", "80:passing", "health", "passing"), "web"));
    assert_false(serves(false, META("svc:web", "80:passing"), "web"));
    assert_false(serves(true, META("svc:web", "80:failing"), "web"));
    assert_false(serves(true, META("svc:web", "80:maint"), "web"));
    assert_false(serves(true, META("svc:web", "80:passing", "serf:maint", ""), "web"));
    assert_false(serves(true, META("svc:web", "80:passing", "Health", "failing"), "web"));
}

TEST(an_unreachable_instance_is_eligible_for_work_but_not_fit_for_traffic)
{
    struct member_health member =
        member_health_of_meta(true, true, META("svc:db", "5432:failing", "svc:web", "80:passing"));
    assert_true(eligible_for_work(member_service_fitness(&member, span_text("web"))));
    assert_false(fit_for_traffic(member_service_fitness(&member, span_text("web"))));
    assert_false(eligible_for_work(member_service_fitness(&member, span_text("db"))));
}

TEST(an_unreachable_instance_receives_traffic_only_if_no_other_is_fit)
{
    enum fitness unreachable = fitness_of(true, true, HEALTH_PASSING);
    assert_false(receives_traffic(unreachable, true));
    assert_true(receives_traffic(unreachable, false));
    assert_true(receives_traffic(fitness_of(true, false, HEALTH_PASSING), true));
    assert_false(receives_traffic(fitness_of(true, false, HEALTH_FAILING), false));
}

TEST(a_failing_service_affects_neither_the_machine_nor_other_services)
{
    struct span meta = META("svc:db", "5432:failing", "svc:web", "80:passing", "disk", "failing");
    assert_true(serves(true, meta, "web"));
    assert_true(fit_for_traffic(member_health_of_meta(true, false, meta).fitness));
}

TEST(service_names_match_as_a_whole_in_any_case)
{
    assert_true(serves(true, META("svc:Web", "80:passing"), "wEB"));
    assert_false(serves(true, META("svc:web2", "80:passing"), "web"));
    assert_false(serves(true, META("svc:web", "80:passing"), "w.b"));
}

TEST(the_iterator_reports_port_weight_and_the_worst_state)
{
    struct member_health member =
        member_health_of_meta(true, false,
                              META("svc:a", "1:failing:7", "role", "x", "serf:maint", "disk",
                                   "health", "failing", "svc:b", "0:passing"));
    struct service service;
    assert_bytes(member.maintenance_reason, span_text("disk"));
    assert_true(member_health_next_service(&member, &service));
    assert_int_equal(service.port, 1);
    assert_int_equal(service.weight, 7);
    assert_true(member_health_next_service(&member, &service));
    assert_bytes(service.name, span_text("b"));
    assert_int_equal(service.weight, SERVICE_WEIGHT_DEFAULT);
    assert_int_equal(service.state, HEALTH_MAINTENANCE);
    assert_false(member_health_next_service(&member, &service));
}

TEST(a_tag_of_another_form_is_not_a_service)
{
    static const char *const values[] = {
        "", "yes", "80", "80:", ":passing", "65536:passing", "-1:passing", "80:passing:heavy"};
    struct service service;
    for (size_t i = 0; i < sizeof values / sizeof *values; i++)
        assert_false(service_tag_parse(span_text("svc:web"), span_text(values[i]), &service));
    assert_false(service_tag_parse(span_text("svc:"), span_text("80:passing"), &service));
    assert_false(service_tag_parse(span_text("svc:a.b"), span_text("80:passing"), &service));
    assert_false(service_tag_parse(span_text("web"), span_text("80:passing"), &service));
}

TEST(extra_fields_are_ignored_and_an_unknown_state_is_failing)
{
    assert_true(serves(true, META("svc:web", "80:passing::future"), "web"));
    assert_false(serves(true, META("svc:web", "80:draining"), "web"));
}

TEST(the_weight_is_written_only_if_it_is_not_the_default)
{
    char text[SERVICE_TAG_VALUE_SIZE];
    struct service service = {.port = 65535, .weight = 1, .state = HEALTH_MAINTENANCE};
    assert_string_equal(service_tag_value(&service, text), "65535:maint");
    service = (struct service){.port = 65535, .weight = 65535, .state = HEALTH_FAILING};
    assert_string_equal(service_tag_value(&service, text), "65535:failing:65535");
}

TEST(a_member_with_missing_or_malformed_tags_is_healthy_and_has_no_services)
{
    struct service service;
    struct member_health members[] = {member_health_of_meta(true, false, SPAN_EMPTY),
                                      member_health_of_meta(true, false, hex("ff07")),
                                      member_health_of_map(true, false, SPAN_EMPTY),
                                      member_health_of_map(true, false, hex("c0"))};
    for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
        assert_true(fit_for_traffic(members[i].fitness));
        assert_false(member_health_next_service(&members[i], &service));
    }
}
