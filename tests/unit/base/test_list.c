#include "list.h"

#include "unit_test.h"

struct item {
    struct item *next, **link;
    char name;
};

static void assert_names(const struct item *first, const char *expected)
{
    for (; first; first = first->next)
        assert_int_equal(first->name, *expected++);
    assert_int_equal(*expected, '\0');
}

TEST(items_are_added_at_the_front_and_removed_from_anywhere)
{
    struct item a = {.name = 'a'}, b = {.name = 'b'}, c = {.name = 'c'}, d = {.name = 'd'};
    struct item *first = NULL;
    LIST_ADD(first, &a);
    LIST_ADD(first, &b);
    LIST_ADD(first, &c);
    LIST_ADD(first, &d);
    assert_names(first, "dcba");
    LIST_REMOVE(&c);
    assert_names(first, "dba");
    LIST_REMOVE(&d);
    assert_names(first, "ba");
    LIST_REMOVE(&a);
    assert_names(first, "b");
    LIST_ADD(first, &c);
    LIST_REMOVE(&b);
    LIST_REMOVE(&c);
    assert_null(first);
}
