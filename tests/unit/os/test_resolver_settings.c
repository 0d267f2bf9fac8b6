/* Parsing /etc/resolv.conf, and expanding names with its search list. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include "unit_test.h"

#include "resolver_settings.h"

static char path[64];
static struct resolver_settings settings;

static void write_file(const char *text)
{
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static void read_settings(const char *text)
{
    write_file(text);
    resolver_settings_fini(&settings);
    assert_true(resolver_settings_read(&settings, path));
}

static int set_up(void **state)
{
    (void)state;
    snprintf(path, sizeof path, "%s", "/tmp/resolver-XXXXXX");
    int descriptor = mkstemp(path);
    unsetenv("LOCALDOMAIN");
    unsetenv("RES_OPTIONS");
    return descriptor < 0 ? -1 : close(descriptor);
}

static int tear_down(void **state)
{
    (void)state;
    resolver_settings_fini(&settings);
    settings = (struct resolver_settings){};
    unsetenv("LOCALDOMAIN");
    unsetenv("RES_OPTIONS");
    return unlink(path);
}

static void assert_candidates(const char *name, const char *expected)
{
    struct buffer names;
    buffer_init(&names, 4096);
    resolver_settings_names(&settings, span_text(name), &names);
    assert_string_equal(buffer_text(&names), expected);
    buffer_fini(&names);
}

TEST_F(a_name_with_few_dots_is_searched_first, set_up, tear_down)
{
    read_settings("search a.example b.example.\noptions ndots:2\n");
    assert_candidates("db", "db.a.example. db.b.example. db. ");
    assert_candidates("db.x", "db.x.a.example. db.x.b.example. db.x. ");
    assert_candidates("db.x.y", "db.x.y. db.x.y.a.example. db.x.y.b.example. ");
    assert_candidates("db.", "db. ");
}

TEST_F(the_search_list_may_contain_the_root, set_up, tear_down)
{
    read_settings("search .\n");
    assert_candidates("db", "db. ");
    assert_candidates("db.x", "db.x. ");
    read_settings("search a.example . b.example\n");
    assert_candidates("db", "db.a.example. db. db.b.example. ");
}

TEST_F(the_last_search_or_domain_line_wins, set_up, tear_down)
{
    read_settings("search a b\ndomain c d\n");
    assert_candidates("db", "db.c. db. ");
    read_settings("domain c\n#search x\n;search y\n search z\nsearch\t a  b \r\nsearching q\n");
    assert_candidates("db", "db.a. db.b. db. ");
}

TEST_F(the_environment_replaces_domains_and_adds_options, set_up, tear_down)
{
    setenv("LOCALDOMAIN", "x.example y.example", 1);
    setenv("RES_OPTIONS", "ndots:3 use-vc", 1);
    read_settings("search a\noptions ndots:1 rotate attempts:4\n");
    assert_candidates("db.a", "db.a.x.example. db.a.y.example. db.a. ");
    assert_int_equal(settings.tries, 4);
    assert_true(settings.rotate && settings.use_tcp);
    setenv("LOCALDOMAIN", "", 1);
    read_settings("search a\n");
    assert_candidates("db", "db. ");
}

TEST_F(options_have_the_limits_of_glibc, set_up, tear_down)
{
    read_settings("options timeout:7 attempts:3\noptions no-aaaa\n");
    assert_int_equal(settings.try_seconds, 7);
    assert_int_equal(settings.tries, 3);
    assert_true(settings.no_ipv6 && !settings.use_tcp && !settings.rotate);
    assert_int_equal(settings.ndots, 1);
    read_settings("options timeout:99999999999 attempts:100 ndots:100 no-tld-query\n");
    assert_int_equal(settings.try_seconds, RESOLVER_TRY_SECONDS_MAX);
    assert_int_equal(settings.tries, RESOLVER_TRIES_MAX);
    assert_int_equal(settings.ndots, RESOLVER_NDOTS_MAX);
}

TEST_F(a_name_that_would_be_too_long_is_left_out, set_up, tear_down)
{
    char name[256], expected[300];
    read_settings("search a.example\n");
    snprintf(name, sizeof name, "%0250d", 0);
    snprintf(expected, sizeof expected, "%s. ", name);
    assert_candidates(name, expected);
}

static void assert_server(size_t index, const char *expected, uint32_t interface)
{
    char text[ENDPOINT_TEXT_SIZE];
    assert_true(index < settings.server_count);
    assert_string_equal(endpoint_text(&settings.servers[index].endpoint, text), expected);
    assert_int_equal(settings.servers[index].interface, interface);
}

TEST_F(a_name_server_address_may_have_a_zone, set_up, tear_down)
{
    read_settings("nameserver fe80::1%lo\nnameserver nonsense\nnameserver fe80::2%no-interface\n"
                  "nameserver fe80::3%7 # by number\nnameserver 10.0.0.1;\nnameserver 10.0.0.2\n");
    assert_int_equal(settings.server_count, RESOLVER_SERVERS_MAX);
    assert_server(0, "[fe80::1]:53", 1);
    assert_server(1, "[fe80::3]:53", 7);
    assert_server(2, "10.0.0.1:53", 0);
}

TEST_F(the_default_name_server_is_localhost, set_up, tear_down)
{
    resolver_settings_fini(&settings);
    assert_true(resolver_settings_read(&settings, "/nonexistent/resolv.conf"));
    assert_int_equal(settings.server_count, 1);
    assert_server(0, "127.0.0.1:53", 0);
}
