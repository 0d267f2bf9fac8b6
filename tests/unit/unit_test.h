/* The unit test harness: cmocka's assertions, plus macros that define and register a test in one
 * place. Because no separate list of tests exists, a test cannot be written and then never run.
 *
 *     TEST(an_empty_buffer_has_size_zero)
 *     {
 *         ...
 *     }
 *
 * The harness supplies main(). It runs the tests in source order, each under the leak check of
 * leak_check.h. Given arguments, it runs only the tests whose name contains one of them. */
#ifndef TESTS_UNIT_TEST_H
#define TESTS_UNIT_TEST_H

/* cmocka 2 deprecates assertions whose successors cmocka 1 does not have. It knows this switch under
 * two spellings. */
#define CMOCKA_DISABLE_DEPRECATION_WARNINGS
#define CMOCKA_DISABLE_DEPRECTATION_WARNINGS

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

struct unit_test {
    struct CMUnitTest test;
    int line; /* of the definition, because constructors run in no guaranteed order */
    struct unit_test *next;
};

void unit_test_register(struct unit_test *test);
void unit_test_set_group_fixture(CMFixtureFunction setup, CMFixtureFunction teardown);

/* Defines a test with a fixture. `setup` and `teardown` are cmocka fixture functions, or NULL. The
 * body can use `void **state`, as set by `setup`. */
#define TEST_F(test_name, setup, teardown)                                                         \
    static void test_name(void **state);                                                           \
    __attribute__((constructor)) static void register_##test_name(void)                            \
    {                                                                                              \
        static struct unit_test entry = {                                                          \
            .test = {.name = #test_name,                                                           \
                     .test_func = test_name,                                                       \
                     .setup_func = setup,                                                          \
                     .teardown_func = teardown},                                                   \
            .line = __LINE__,                                                                      \
        };                                                                                         \
        unit_test_register(&entry);                                                                \
    }                                                                                              \
    static void test_name(void **state __attribute__((unused)))

/* Defines a test without a fixture. */
#define TEST(test_name) TEST_F(test_name, NULL, NULL)

/* Names the functions that run once before and once after all tests of the program. Either may be
 * NULL. A program has at most one group fixture. */
#define TEST_GROUP(setup, teardown)                                                                \
    __attribute__((constructor)) static void register_group_fixture(void)                          \
    {                                                                                              \
        unit_test_set_group_fixture(setup, teardown);                                              \
    }

#endif
