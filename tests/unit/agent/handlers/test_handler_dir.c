/* Reading a directory of handlers, whose scripts are named after their events. */
#include "handler_spec.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include "unit_test.h"

static char directory[64];

/* Creates the directory, or removes the files of an earlier test from it. */
static void empty_directory(void)
{
    char command[160];
    snprintf(command, sizeof command, "rm -rf %s && mkdir %s", directory, directory);
    assert_int_equal(system(command), 0);
}

static void create_file(const char *name, mode_t mode)
{
    char path[256];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fclose(file);
    assert_int_equal(chmod(path, mode), 0);
}

static void count_notice(void *context, const char *text)
{
    assert_non_null(strstr(text, "is ignored: it is a backup"));
    ++*(int *)context;
}

/* Returns the directory's handlers, one per line and without the directory's path, or the error. */
static void read_handlers(bool good, const char *wanted, int notices)
{
    struct text_list handlers = {};
    struct buffer found;
    int noticed = 0;
    buffer_init(&found, 64 * 1024);
    assert_int_equal(handler_dir_read(directory, &handlers, count_notice, &noticed, &found), good);
    for (size_t i = 0; i < handlers.count; i++) {
        const char *place = strstr(handlers.values[i], directory);
        assert_non_null(place);
        buffer_printf(&found, "%.*s%s\n", (int)(place - handlers.values[i]), handlers.values[i],
                      place + strlen(directory));
        free(handlers.values[i]);
    }
    free(handlers.values);
    if (good)
        assert_string_equal(buffer_text(&found), wanted);
    else
        assert_non_null(strstr(buffer_text(&found), wanted));
    assert_int_equal(noticed, notices);
    buffer_fini(&found);
}

TEST(a_script_is_named_after_its_event)
{
    empty_directory();
    create_file("user-deploy", 0755);
    create_file("query-up-time", 0755);
    create_file("member-failed", 0700);
    create_file("all", 0755);
    create_file("user", 0755);
    read_handlers(true,
                  "*=/all\nmember-failed=/member-failed\nquery:up-time=/query-up-time\nuser=/user\n"
                  "user:deploy=/user-deploy\n",
                  0);
}

TEST(a_script_path_is_quoted_for_the_shell)
{
    empty_directory();
    create_file("user-a b;c'd", 0755);
    struct text_list handlers = {};
    struct buffer error;
    buffer_init(&error, 1024);
    assert_true(handler_dir_read(directory, &handlers, NULL, NULL, &error));
    char wanted[256];
    snprintf(wanted, sizeof wanted, "user:a b;c'd='%s/user-a b;c'\\''d'", directory);
    assert_string_equal(handlers.values[0], wanted);
    free(handlers.values[0]);
    free(handlers.values);
    buffer_fini(&error);
}

TEST(backup_files_are_ignored_with_a_notice)
{
    empty_directory();
    create_file("member-join", 0755);
    create_file("member-join~", 0755);
    create_file(".member-join.swp", 0644);
    create_file("user-x.dpkg-old", 0755);
    create_file(".gitignore", 0644);
    read_handlers(true, "member-join=/member-join\n", 3);
}

TEST(a_file_that_could_never_run_is_rejected)
{
    static const char *const names[] = {"member-faild", "README",  "deploy", "user-a,b",
                                        "query-a=b",    "member-", "user:x"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        empty_directory();
        create_file(names[i], 0755);
        read_handlers(false, "it is not named after an event; rename it to member-join", 0);
    }
    empty_directory();
    create_file("user-x", 0644);
    read_handlers(false, "/user-x\": it is not executable; run chmod +x", 0);
    empty_directory();
    char path[128];
    snprintf(path, sizeof path, "%s/user-x", directory);
    assert_int_equal(mkdir(path, 0755), 0);
    read_handlers(false, "it is not a regular file", 0);
    assert_int_equal(rmdir(path), 0);
    assert_int_equal(symlink("nowhere", path), 0);
    read_handlers(false, "it is a broken symbolic link", 0);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(directory), 0);
    read_handlers(false, "No such file or directory", 0);
}

static int choose_directory(void **state)
{
    (void)state;
    snprintf(directory, sizeof directory, "/tmp/test_handler_dir.%d", (int)getpid());
    return 0;
}

TEST_GROUP(choose_directory, NULL)
