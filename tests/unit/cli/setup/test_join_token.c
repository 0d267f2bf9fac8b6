/* Tests of the token of `serf setup join`. */
#include "unit_test.h"

#include "join_token.h"

#include <unistd.h>

#define FORMAT_1                                                                                   \
    "serf-token-1-1030313233343536373839616263646566040a0000011f0a10fd00000000"                    \
    "00000000000000000000021f4050f425ed"

static void assert_refused(const char *text, const char *reason)
{
    struct join_token token;
    BUFFER(error, 1024);
    assert_false(join_token_parse(text, &token, &error));
    assert_non_null(strstr(buffer_text(&error), reason));
    assert_null(strstr(buffer_text(&error), "3031"));
}

TEST(format_1_is_read_and_written)
{
    struct join_token token;
    BUFFER(text, JOIN_TOKEN_SIZE_MAX);
    assert_true(join_token_parse(FORMAT_1, &token, IGNORED_ERROR));
    assert_true(span_equal_text(join_token_key(&token), "0123456789abcdef"));
    assert_int_equal(token.seed_count, 2);
    assert_string_equal(ENDPOINT_TEXT(&token.seeds[0]), "10.0.0.1:7946");
    assert_string_equal(ENDPOINT_TEXT(&token.seeds[1]), "[fd00::2]:8000");
    join_token_write(&token, &text);
    assert_string_equal(buffer_text(&text), FORMAT_1);
}

TEST(every_truncation_and_every_wrong_digit_is_refused)
{
    for (size_t i = strlen("serf-token-1-"); i < strlen(FORMAT_1); i++) {
        char text[] = FORMAT_1;
        text[i] = text[i] == '0' ? '1' : '0';
        assert_refused(text, "truncated or damaged");
        text[i] = '\0';
        assert_refused(text, "truncated or damaged");
    }
    assert_refused(&FORMAT_1[1], "expected a token");
    assert_refused("", "expected a token");
}

TEST(a_later_format_asks_for_an_upgrade)
{
    assert_refused("serf-token-2-3031", "upgrade cserf");
    assert_refused("serf-token-10-3031", "upgrade cserf");
}

TEST(seeds_are_distinct_and_limited)
{
    struct join_token token = {};
    for (int i = 0; i < 4 * JOIN_SEEDS_MAX; i++)
        join_token_add_seed(&token,
                            &(struct endpoint){.address_size = 4, .port = (uint16_t)(i / 2)});
    assert_int_equal(token.seed_count, JOIN_SEEDS_MAX);
    assert_int_equal(token.seeds[1].port, 1);
}

/* Each character is written with `width` bytes, to a pipe that stays open. */
static bool read_from_pipe(size_t width, struct join_token *token, struct buffer *error)
{
    static const char text[] = "Keep it secret:\r\n\r\n  \"" FORMAT_1 "\" \r\n";
    int ends[2], original = dup(STDIN_FILENO);
    assert_int_equal(pipe(ends), 0);
    for (const char *c = text; *c; c++)
        assert_int_equal(write(ends[1], (char[]){*c, 0}, width), width);
    dup2(ends[0], STDIN_FILENO);
    bool good = join_token_read(token, error);
    dup2(original, STDIN_FILENO);
    close(original);
    close(ends[0]);
    close(ends[1]);
    return good;
}

TEST(input_may_have_other_lines_spaces_and_crlf_and_need_not_end)
{
    struct join_token token;
    assert_true(read_from_pipe(1, &token, IGNORED_ERROR));
    assert_int_equal(token.seed_count, 2);
}

TEST(input_in_utf16_is_refused_by_name)
{
    struct join_token token;
    BUFFER(error, 256);
    assert_false(read_from_pipe(2, &token, &error));
    assert_non_null(strstr(buffer_text(&error), "UTF-16"));
}
