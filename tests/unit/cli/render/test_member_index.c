/* The member index must select the same members as testing each one in turn. */
#include "member_index.h"

#include "unit_test.h"

enum { MEMBERS = 5, TAG_STATES = 4 };

/* The tag "k" is missing, empty, "a" or "b". */
static const char *const tag_maps[TAG_STATES] = {"\x80", "\x81\xa1k\xa0", "\x81\xa1k\xa1\x61",
                                                 "\x81\xa1k\xa1\x62"};
static const char *const tag_values[TAG_STATES] = {"", "", "a", "b"};
static const char *const names[MEMBERS] = {"0", "1", "2", "3", "4"};

static unsigned tag_state(unsigned cluster, size_t member)
{
    return (cluster >> (2 * member)) % TAG_STATES;
}

static bool meets(const struct member_condition *condition, const char *value)
{
    return span_equal_text(condition->value, value) != condition->negated;
}

static void assert_agrees_with_scan(const struct member_index *index, unsigned cluster,
                                    const struct member_condition conditions[2])
{
    size_t expected = MEMBERS;
    assert_int_equal(member_index_next(index, conditions, 2, MEMBERS), MEMBERS);
    for (size_t i = MEMBERS; i-- > 0;) {
        if (meets(&conditions[0], tag_values[tag_state(cluster, i)]) &&
            meets(&conditions[1], names[i]))
            expected = i;
        assert_int_equal(member_index_next(index, conditions, 2, i), expected);
    }
}

TEST(index_agrees_with_a_scan_for_every_assignment_of_tags)
{
    for (unsigned cluster = 0; cluster < 1U << (2 * MEMBERS); cluster++) {
        struct rpc_member members[MEMBERS];
        for (size_t i = 0; i < MEMBERS; i++)
            members[i] = (struct rpc_member){.name = span_text(names[i]),
                                             .tags = span_text(tag_maps[tag_state(cluster, i)])};
        const struct member_list list = {.members = members, .count = MEMBERS};
        SCOPED(member_index_fini) struct member_index index;
        const struct member_condition fields[] = {{.field = FIELD_TAG}, {.field = FIELD_NAME}};
        assert_true(member_index_init(&index, &list, fields, 2));
        for (unsigned variant = 0; variant < 4 * TAG_STATES; variant++) {
            const struct member_condition conditions[2] = {
                {FIELD_TAG, span_text("k"), span_text(tag_values[variant / 4]), (variant & 1) != 0},
                {FIELD_NAME, SPAN_EMPTY, span_text("2"), (variant & 2) != 0},
            };
            assert_agrees_with_scan(&index, cluster, conditions);
        }
    }
}

TEST(repeated_tag_key_does_not_hide_the_next_member)
{
    struct rpc_member members[] = {
        {.tags = span_text("\x82\xa1k\xa1\x61\xa1k\xa1\x61")},
        {.tags = span_text(tag_maps[2])},
        {.tags = span_text(tag_maps[0])},
    };
    const struct member_list list = {.members = members, .count = 3};
    const struct member_condition not_a = {FIELD_TAG, span_text("k"), span_text("a"), true};
    SCOPED(member_index_fini) struct member_index index;
    assert_true(member_index_init(&index, &list, &not_a, 1));
    assert_int_equal(member_index_next(&index, &not_a, 1, 0), 2);
}

TEST(empty_list_has_no_match)
{
    const struct member_list list = {};
    const struct member_condition any = {FIELD_NAME, SPAN_EMPTY, span_text("x"), true};
    SCOPED(member_index_fini) struct member_index index;
    assert_true(member_index_init(&index, &list, &any, 1));
    assert_int_equal(member_index_next(&index, &any, 1, 0), 0);
}
