#include "text_map.h"

#include "unit_test.h"

#include <stdio.h>

TEST(keys_stay_sorted_and_unique_in_any_insertion_order)
{
    struct text_map map = {};
    char key[16];
    for (int i = 0; i < 200; i++) {
        snprintf(key, sizeof key, "%03d", i * 37 % 100);
        assert_true(text_map_set(&map, span_text(key), span_text(i < 100 ? "old" : "new")));
    }
    assert_int_equal(map.count, 100);
    for (int i = 0; i < 100; i++) {
        snprintf(key, sizeof key, "%03d", i);
        assert_string_equal(map.pairs[i].key, key);
        assert_string_equal(map.pairs[i].value, "new");
    }
    text_map_fini(&map);
}

TEST(only_the_exact_key_is_found)
{
    struct text_map map = {};
    assert_null(text_map_find(&map, span_text("ab")));
    assert_true(text_map_set(&map, span_text("ab"), span_text("value")));
    assert_string_equal(text_map_find(&map, span_text("ab")), "value");
    assert_null(text_map_find(&map, span_text("a")));
    assert_null(text_map_find(&map, span_text("abc")));
    text_map_fini(&map);
}

TEST(only_the_exact_key_is_removed)
{
    struct text_map map = {};
    text_map_remove(&map, span_text("a"));
    assert_true(text_map_set(&map, span_text("ab"), SPAN_EMPTY));
    assert_true(text_map_set(&map, SPAN_EMPTY, SPAN_EMPTY));
    text_map_remove(&map, span_text("a"));
    text_map_remove(&map, span_text("abc"));
    assert_int_equal(map.count, 2);
    text_map_remove(&map, SPAN_EMPTY);
    assert_int_equal(map.count, 1);
    assert_string_equal(map.pairs[0].key, "ab");
    text_map_fini(&map);
}
