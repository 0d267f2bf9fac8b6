/* Tests of the value of -seeds. */
#include "unit_test.h"

#include "seed_list.h"

static struct seed_list list;

TEST(names_and_addresses_are_accepted_as_templates_join_them)
{
    assert_true(
        seed_list_parse(&list, " lb-1, db.example:8000 10.0.0.1,,fd00::1\r\n", IGNORED_ERROR));
    assert_int_equal(list.count, 4);
    assert_string_equal(list.items[1].text, "db.example:8000");
    assert_string_equal(list.items[3].text, "fd00::1");
}

TEST(a_seed_without_a_port_gets_that_of_the_agent)
{
    assert_true(seed_list_parse(&list, "10.0.0.1,[fd00::1]:9", IGNORED_ERROR));
    seed_list_resolve(&list, 8000);
    assert_string_equal(ENDPOINT_TEXT(&list.items[0].addresses[0]), "10.0.0.1:8000");
    assert_string_equal(ENDPOINT_TEXT(&list.items[1].addresses[0]), "[fd00::1]:9");
}

TEST(a_seed_that_can_never_answer_is_refused)
{
    static const char *const texts[] = {"",         ",",     "10.0.0", "10.0.0.256", "10.0.0.0/24",
                                        "0.0.0.0",  ":7946", "a:0",    "a:70000",    "http://a",
                                        "${SEEDS}", "['a',", "-bind",  "fe80::1"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        assert_false(seed_list_parse(&list, texts[i], IGNORED_ERROR));
}

TEST(a_key_among_the_seeds_is_not_repeated)
{
    BUFFER(error, 1024);
    assert_false(seed_list_parse(&list, "a,MDEyMzQ1Njc4OWFiY2RlZg==", &error));
    assert_null(strstr(buffer_text(&error), "MDEy"));
}

TEST(the_number_of_seeds_is_limited)
{
    BUFFER(text, 1024);
    for (size_t count = 1; count <= SEED_LIST_MAX + 1; count++) {
        buffer_append_text(&text, "a,");
        assert_int_equal(seed_list_parse(&list, buffer_text(&text), IGNORED_ERROR),
                         count <= SEED_LIST_MAX);
    }
}
