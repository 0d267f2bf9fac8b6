/* Tests how expect_services and expect_jobs are read from files and variables. */
#include "support.h"

#include "config.h"

static struct agent_config config;
static struct buffer error;

static int set_up(void **state)
{
    buffer_init(&error, 8192);
    return make_directory(state);
}

static int tear_down(void **state)
{
    unsetenv("SERF_AGENT_EXPECT_SERVICES");
    unsetenv("SERF_AGENT_EXPECT_JOBS");
    agent_config_fini(&config);
    buffer_fini(&error);
    return remove_directory(state);
}

static bool load(const char *file)
{
    char *argv[] = {"agent", "-config-file", (char *)write_test_file("a.json", file), NULL};
    agent_config_fini(&config);
    buffer_reset(&error);
    return agent_config_load(&config, ARGUMENT_COUNT(argv), argv, &error) == CONFIG_OK;
}

static void expect_services(const char *file, const char *expected)
{
    BUFFER(text, 4096);
    if (!load(file))
        fail_msg("refused: %s", buffer_text(&error));
    for (size_t i = 0; i < config.expect_services.count; i++)
        buffer_printf(&text, "%s%s=%s", i > 0 ? " " : "", config.expect_services.pairs[i].key,
                      config.expect_services.pairs[i].value);
    assert_string_equal(buffer_text(&text), expected);
}

static void expect_refusal(const char *file, const char *message)
{
    assert_false(load(file));
    assert_contains(buffer_text(&error), message);
}

TEST_F(every_form_of_a_count_gives_the_same_value, set_up, tear_down)
{
    static const char *const variables[] = {"{\"web\": 2, \"db\": 1}", "web=2\r\ndb = '1'\r\n",
                                            "{\"web\": \"2\", \"db\": \"1\"}"};
    expect_services("{\"expect_services\": {\"web\": 2, \"db\": 1.0}}", "db=1 web=2");
    for (size_t i = 0; i < sizeof variables / sizeof *variables; i++) {
        setenv("SERF_AGENT_EXPECT_SERVICES", variables[i], 1);
        expect_services("{}", "db=1 web=2");
    }
}

TEST_F(a_later_source_replaces_or_removes_a_service, set_up, tear_down)
{
    setenv("SERF_AGENT_EXPECT_SERVICES", "{\"web\": 3, \"db\": null}", 1);
    expect_services("{\"expect_services\": {\"web\": 2, \"db\": 1, \"dns\": 1}}", "dns=1 web=3");
}

TEST_F(an_empty_value_is_a_statement_but_an_empty_variable_is_not, set_up, tear_down)
{
    const char *file = "{\"expect_services\": {}, \"expect_jobs\": []}";
    assert_true(load("{\"expect_jobs\": null}") && !config.expects_services &&
                !config.expects_jobs);
    assert_true(load(file) && config.expects_services && config.expects_jobs);
    setenv("SERF_AGENT_EXPECT_JOBS", "", 1);
    assert_true(load(file) && config.expects_services && !config.expects_jobs);
    setenv("SERF_AGENT_EXPECT_JOBS", "[]", 1);
    assert_true(load("{}") && config.expects_jobs && config.expect_jobs.count == 0);
}

TEST_F(a_bad_count_is_refused_with_its_origin, set_up, tear_down)
{
    static const char *const counts[] = {"0", "-1", "1.5", "1000001", "99999999999999999999999"};
    for (size_t i = 0; i < sizeof counts / sizeof *counts; i++) {
        BUFFER(file, 256);
        buffer_printf(&file, "{\"expect_services\": {\n\"web\": %s}}", counts[i]);
        expect_refusal(buffer_text(&file), "expected a number of instances from 1 to 1000000");
        assert_contains(buffer_text(&error), counts[i]);
        assert_contains(buffer_text(&error), "a.json, line 2");
    }
    setenv("SERF_AGENT_EXPECT_SERVICES", "web=2,db=1", 1);
    expect_refusal("{}", "\"web\" has the value \"2,db=1\"");
    assert_contains(buffer_text(&error), "from: SERF_AGENT_EXPECT_SERVICES");
}

TEST_F(bad_names_and_types_are_refused, set_up, tear_down)
{
    expect_refusal("{\"expect_services\": [\"web\"]}",
                   "such as {\"web\": 2, \"db\": 1}, got a list");
    expect_refusal("{\"expect_services\": {\"web\": \"2\"}}", "got the string \"2\" for \"web\"");
    expect_refusal("{\"expect_services\": {\"a.b\": 1}}", "\"a.b\" is not a service name");
    expect_refusal("{\"expect_services\": {\"web\": 1, \"Web\": 2}}", "are the same service");
    expect_refusal("{\"expect_jobs\": \"backup\"}", "expected a list of strings");
    expect_refusal("{\"expect_jobs\": [\"\"]}", "Invalid expect_jobs: a name is empty");
}

TEST_F(the_number_of_names_is_limited, set_up, tear_down)
{
    BUFFER(lines, 65536);
    for (int i = 0; i < EXPECTATIONS_MAX; i++)
        buffer_printf(&lines, "job-%d\n", i);
    setenv("SERF_AGENT_EXPECT_JOBS", buffer_text(&lines), 1);
    assert_true(load("{}"));
    expect_refusal("{\"expect_jobs\": [\"x\"]}", "it has 1001 names, and the limit is 1000");
}

TEST_F(a_cron_job_is_expected_within_a_positive_time_that_its_record_outlasts, set_up, tear_down)
{
    assert_true(load("{\"expect_cron_jobs\": {\"backup\": \"25h\", \"monthly\": \"35d\"}}"));
    assert_string_equal(text_map_find(&config.expect_cron_jobs, span_text("backup")), "25h");
    expect_refusal("{\"expect_cron_jobs\": {\"backup\": \"35d1s\"}}", "up to the 35 days");
    expect_refusal("{\"expect_cron_jobs\": {\"backup\": \"0\"}}", "\"backup\" has the value \"0\"");
    expect_refusal("{\"expect_cron_jobs\": {\"backup\": \"daily\"}}", "such as \"25h\"");
    expect_refusal("{\"expect_cron_jobs\": {\"backup\": 25}}", "expect_cron_jobs");
    expect_refusal("{\"expect_cron_jobs\": [\"backup\"]}", "expect_cron_jobs");
}
