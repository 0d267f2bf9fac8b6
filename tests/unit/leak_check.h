/* The leak check around every unit test: a test fails if it leaves memory allocated or a file
 * descriptor open. Unlike LeakSanitizer, it names the test, and it works in every build. */
#ifndef TESTS_LEAK_CHECK_H
#define TESTS_LEAK_CHECK_H

#include "unit_test.h"

/* Runs the tests with cmocka, each under the leak check. Returns the number that failed. */
int leak_check_run_tests(const char *group_name, const struct CMUnitTest *tests, size_t count,
                         CMFixtureFunction group_setup, CMFixtureFunction group_teardown);

/* Calls `cleanup` after the current test and its teardown, before the check. Only the most recent
 * function is kept. */
void leak_check_defer(void (*cleanup)(void));

/* Returns the bytes of heap memory in use, for tests that check that something does not grow. */
long memory_in_use(void);

#endif
