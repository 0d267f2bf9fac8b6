/* The registry behind the TEST macros, and the main() of every unit test program. */
#include "unit_test.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "leak_check.h"

static struct unit_test *registered; /* sorted by line */
static size_t registered_count;
static CMFixtureFunction group_setup, group_teardown;

void unit_test_register(struct unit_test *test)
{
    struct unit_test **link = &registered;
    while (*link && (*link)->line <= test->line)
        link = &(*link)->next;
    test->next = *link;
    *link = test;
    registered_count++;
}

void unit_test_set_group_fixture(CMFixtureFunction setup, CMFixtureFunction teardown)
{
    group_setup = setup;
    group_teardown = teardown;
}

static bool is_selected(const char *name, int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        if (strstr(name, argv[i]))
            return true;
    }
    return argc <= 1;
}

int main(int argc, char **argv)
{
    struct CMUnitTest *tests = calloc(registered_count + 1, sizeof(*tests));
    if (!tests)
        abort();
    size_t count = 0;
    for (const struct unit_test *entry = registered; entry; entry = entry->next) {
        if (is_selected(entry->test.name, argc, argv))
            tests[count++] = entry->test;
    }

    int failed = 1;
    if (count == 0)
        fprintf(stderr, "%s: no test to run\n", argv[0]);
    else
        failed = leak_check_run_tests(program_invocation_short_name, tests, count, group_setup,
                                      group_teardown);
    free(tests);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
