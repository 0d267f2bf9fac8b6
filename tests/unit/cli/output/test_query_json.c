/* The document that `serf query -format=json` prints. */
#include "query_json.h"

#include "unit_test.h"

static void assert_document(const struct query_json *results, const char *expected)
{
    BUFFER(out, 4096);
    assert_true(query_json_write(results, &out, IGNORED_ERROR));
    assert_string_equal(buffer_text(&out), expected);
}

TEST(query_without_results_prints_what_serf_prints)
{
    SCOPED(query_json_fini) struct query_json results;
    query_json_init(&results);
    assert_document(&results, "{\n  \"Acks\": null,\n  \"Responses\": {}\n}\n");
}

TEST(responses_are_sorted_and_statuses_follow_them)
{
    SCOPED(query_json_fini) struct query_json results;
    query_json_init(&results);
    query_json_add_ack(&results, span_text("b"));
    query_json_add_response(&results, span_text("b"), span_text("2"));
    query_json_add_response(&results, span_text("a"), SPAN_EMPTY);
    query_json_add_status(&results, span_text("c"), 200, span_text("no"));
    assert_document(&results, "{\n  \"Acks\": [\n    \"b\"\n  ],\n"
                              "  \"Responses\": {\n    \"a\": \"\",\n    \"b\": \"2\"\n  },\n"
                              "  \"Statuses\": {\n    \"c\": {\n      \"Status\": 200,\n"
                              "      \"Output\": \"no\"\n    }\n  }\n}\n");
}
