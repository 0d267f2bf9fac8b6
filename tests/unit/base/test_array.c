#include "array.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <malloc.h>
#include <stdlib.h>
#include "unit_test.h"

TEST(an_element_is_appended_as_a_copy)
{
    uint32_t *array = NULL;
    size_t count = 0;
    for (uint32_t i = 0; i < 1000; i++)
        assert_true(array_append(&array, &count, &i, sizeof i));
    assert_int_equal(count, 1000);
    assert_int_equal(array[999], 999);
    free(array);
}

static uint32_t *append(uint32_t *array, size_t count)
{
    uint32_t *longer = array_extend(array, count, sizeof *longer);
    assert_non_null(longer);
    assert_true(malloc_usable_size(longer) >= (count + 1) * sizeof *longer);
    longer[count] = (uint32_t)count;
    return longer;
}

static void assert_counts_up(const uint32_t *array, size_t count)
{
    for (size_t i = 0; i < count; i++)
        assert_int_equal(array[i], i);
}

TEST(extending_adds_capacity_and_keeps_the_elements)
{
    uint32_t *array = NULL;
    for (size_t count = 0; count < 1000; count++)
        array = append(array, count);
    assert_counts_up(array, 1000);
    free(array);
}

TEST(a_shortened_array_can_be_extended_again)
{
    static const size_t lengths[] = {0, 3, 4, 5, 8, 9, 16, 17, 31};
    for (size_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        uint32_t *array = NULL;
        for (size_t count = 0; count < 33; count++)
            array = append(array, count);
        for (size_t count = lengths[i]; count < 70; count++)
            array = append(array, count);
        assert_counts_up(array, 70);
        free(array);
    }
}
