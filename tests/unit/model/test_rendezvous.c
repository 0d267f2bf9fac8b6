/* Rendezvous hashing. The vectors are those of docs/protocol/serf.md, from Python's hashlib. */
#include "rendezvous.h"

#include "unit_test.h"

#include <stdio.h>

/* Returns N for the owner among the members db-1 to db-COUNT, leaving out db-ABSENT. */
static int owner(const char *key, int count, int absent)
{
    struct rendezvous rendezvous = {.key = span_text(key)};
    int found = 0;
    for (int i = 1; i <= count; i++) {
        char name[32];
        snprintf(name, sizeof name, "db-%d", i);
        if (i != absent && rendezvous_offer(&rendezvous, span_text(name)))
            found = i;
    }
    return found;
}

TEST(the_score_is_the_sha256_of_key_newline_and_name)
{
    struct rendezvous_score score = rendezvous_score(span_text("backup"), span_text("db-1"));
    assert_memory_equal(score.bytes, "\x99\xa0\xd4\x59\x8c\x29\xcc\xd3", 8);
    score = rendezvous_score(SPAN_EMPTY, span_text("db-2"));
    assert_memory_equal(score.bytes, "\xff\x8d\x17\xa8\x76\xa5\xb8\x69", 8);
}

TEST(the_highest_score_owns_the_key)
{
    assert_int_equal(owner("backup", 3, 0), 2);
    assert_int_equal(owner("reports", 3, 0), 3);
    assert_int_equal(owner("cleanup", 3, 0), 1);
    assert_int_equal(owner("backup", 0, 0), 0);
}

TEST(keys_spread_evenly_and_only_those_of_a_departed_member_move)
{
    int owned[6] = {};
    for (int i = 0; i < 1000; i++) {
        char key[32];
        snprintf(key, sizeof key, "job-%d", i);
        int before = owner(key, 5, 0);
        owned[before]++;
        assert_int_equal(owner(key, 5, 3) == before, before != 3);
    }
    for (int i = 1; i <= 5; i++)
        assert_in_range(owned[i], 150, 250);
}
