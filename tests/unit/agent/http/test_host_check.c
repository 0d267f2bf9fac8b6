#include "unit_test.h"

#include "host_check.h"

static struct text_list local_names, configured;

static int set_up(void **state)
{
    (void)state;
    assert_true(local_names_collect(&local_names, span_text("web-1"),
                                    span_text("nameserver 10.0.0.53\nsearch\tcorp.example lan\r\n"
                                              "# search old.example\n"),
                                    span_text("127.0.0.1 localhost app.test # note.example\n"
                                              "10.0.0.5\tweb-1.dc.example web-1\n"
                                              "10.0.0.6 db.dc.example db\n")));
    assert_true(text_list_append(&configured, span_text("Serf.example.com.")));
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    text_list_fini(&local_names);
    text_list_fini(&configured);
    return 0;
}

static void assert_hosts(bool expected, const char *const *hosts)
{
    for (; *hosts; hosts++)
        if (host_is_allowed(span_text(*hosts), &local_names, &configured) != expected)
            fail_msg("\"%s\" is %s", *hosts, expected ? "refused" : "allowed");
}

#define ASSERT_HOSTS(expected, ...) assert_hosts(expected, (const char *const[]){__VA_ARGS__, NULL})

TEST_F(addresses_and_names_without_a_dot_are_allowed, set_up, tear_down)
{
    ASSERT_HOSTS(true, "localhost:7374", "127.0.0.1:7374", "[::1]:7374", "web-2", "");
}

TEST_F(forms_of_localhost_are_allowed, set_up, tear_down)
{
    ASSERT_HOSTS(true, "localhost.", "LOCALHOST.localdomain:80", "serf.localhost",
                 "localhost.corp.example");
}

TEST_F(the_names_of_the_machine_are_allowed, set_up, tear_down)
{
    ASSERT_HOSTS(true, "web-1.", "web-1.corp.example", "web-1.lan:7374", "web-1.dc.example",
                 "app.test");
}

TEST_F(configured_names_are_allowed_in_any_case, set_up, tear_down)
{
    ASSERT_HOSTS(true, "serf.example.com", "SERF.example.com.:8443");
}

TEST_F(foreign_names_are_refused, set_up, tear_down)
{
    ASSERT_HOSTS(false, "evil.example", "evil.example:7374", "127.0.0.1.evil.example", "1.2.3",
                 "localhost.evil.example", "web-1.evil.example", "x.serf.example.com",
                 "db.dc.example", "note.example", "web-1.old.example", ".");
}
