/* The arguments in the URL of a request. */
#include "api_arguments.h"
#include "unit_test.h"

static bool is_valid_url(const char *name, const char *query)
{
    SCOPED(api_arguments_fini) struct api_arguments arguments = {};
    return api_arguments_parse(&arguments, span_text(name), span_text(query), IGNORED_ERROR);
}

TEST(a_url_is_decoded_once_and_plus_is_a_space_only_in_the_query)
{
    SCOPED(api_arguments_fini) struct api_arguments arguments = {};
    struct span value;
    size_t position = 0;
    assert_true(api_arguments_parse(&arguments, span_text("a+b%2f%2541"),
                                    span_text("&t%61g=k=a+%26%2B&&flag&tag="), IGNORED_ERROR));
    assert_string_equal((const char *)arguments.name.data, "a+b/%41");
    assert_int_equal(arguments.count, 3);
    assert_true(api_arguments_next(&arguments, "tag", &position, &value));
    assert_string_equal((const char *)value.data, "k=a &+");
    assert_true(api_arguments_next(&arguments, "tag", &position, &value) && value.size == 0);
    assert_false(api_arguments_next(&arguments, "tag", &position, &value));
    assert_false(api_arguments_single(&arguments, "tag", &value, IGNORED_ERROR));
    assert_true(api_arguments_single(&arguments, "flag", &value, IGNORED_ERROR) && value.data);
    assert_true(api_arguments_single(&arguments, "other", &value, IGNORED_ERROR) && !value.data);
}

TEST(a_broken_escape_or_nul_is_refused)
{
    static const char *const texts[] = {"%", "a%4", "%4g", "%g4", "%00"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        assert_false(is_valid_url(texts[i], "") || is_valid_url("", texts[i]));
}

TEST(the_number_of_parameters_is_limited)
{
    BUFFER(query, 4 * API_PARAMETERS_MAX);
    for (int i = 0; i < API_PARAMETERS_MAX; i++)
        buffer_append_text(&query, "a&");
    assert_true(is_valid_url("", buffer_text(&query)));
    buffer_append_text(&query, "a");
    assert_false(is_valid_url("", buffer_text(&query)));
}
