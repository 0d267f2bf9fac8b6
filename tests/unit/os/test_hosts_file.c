/* Lookups in /etc/hosts. */
#include "support.h"

#include "buffer.h"
#include "hosts_file.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static char path[64];

static void write_file(const char *text)
{
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static int set_up(void **state)
{
    (void)state;
    snprintf(path, sizeof path, "/tmp/cserf-hosts-XXXXXX");
    return close(mkstemp(path));
}

static int tear_down(void **state)
{
    (void)state;
    unlink(path);
    return 0;
}

static void append_address(void *context, const struct endpoint *address)
{
    char text[ADDRESS_TEXT_SIZE];
    buffer_printf(context, "%s ", endpoint_address_text(address, text));
}

static void assert_resolves(const char *name, const char *expected)
{
    struct buffer found;
    buffer_init(&found, 4096);
    hosts_file_find(path, span_text(name), append_address, &found);
    assert_string_equal(buffer_text(&found), expected);
    buffer_fini(&found);
}

TEST_F(names_and_aliases_resolve_from_the_hosts_file, set_up, tear_down)
{
    write_file("# 10.0.0.9 db\n"
               "10.0.0.1\tdb.example  db # other\n"
               "fd00::1 DB\r\n"
               "nonsense db\n"
               "fe80::1%lo db\n"
               "10.0.0.2 other");
    assert_resolves("db", "10.0.0.1 fd00::1 ");
    assert_resolves("Db.Example.", "10.0.0.1 ");
    assert_resolves("other", "10.0.0.2 ");
    assert_resolves("example", "");
    assert_resolves("", "");
}

TEST_F(localhost_resolves_even_if_the_file_lacks_it, set_up, tear_down)
{
    assert_resolves("localhost", "127.0.0.1 ::1 ");
    assert_resolves("a.localhost.", "127.0.0.1 ::1 ");
    assert_resolves("mylocalhost", "");
    write_file("::1 localhost\n");
    assert_resolves("localhost", "::1 ");
}
