/* The standard input and the environment of an event handler. Scripts parse both. */
#include "cluster_events.h"
#include "support.h"

#include "handler_environment.h"
#include "handler_event.h"

static struct buffer error;

static struct member_view member_with(const char *name, struct span meta)
{
    static const uint8_t address[] = {10, 0, 0, 5};
    struct member_view member = {.name = span_text(name), .meta = meta};
    endpoint_from_bytes(&member.endpoint, span_make(address, 4), 7946);
    return member;
}

TEST(a_member_is_a_line_of_name_address_role_and_tags)
{
    static const struct {
        const char *name, *meta, *line;
    } rows[] = {
        {"n1",
         "\xff\x82\xa4role\xa3web\xa2"
         "dc\xa4"
         "east",
         "n1\t10.0.0.5\tweb\trole=web,dc=east\n"},
        {"n2",
         "\xff\x81\xa2"
         "dc\xa4"
         "east",
         "n2\t10.0.0.5\t\tdc=east\n"},
        {"n3", "\xff\x80", "n3\t10.0.0.5\t\t\n"},
        {"n4", "db", "n4\t10.0.0.5\tdb\trole=db\n"}, /* metadata of protocol 2 */
        {"t\ta\nb", "\xff\x81\xa3k\ty\xa3v\nz", "t\\ta\\nb\t10.0.0.5\t\tk\\ty=v\\nz\n"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct member_view member = member_with(rows[i].name, span_text(rows[i].meta));
        struct handler_event *event =
            handler_event_new(MEMBERS_EVENT(MEMBER_EVENT_JOIN, &member, 1));
        assert_string_equal(buffer_text(&event->input), rows[i].line);
        assert_string_equal(handler_event_type_name(event), "member-join");
        handler_event_release(event);
    }
}

TEST(a_payload_ends_with_a_newline)
{
    static const char *const rows[][2] = {{"", ""}, {"x", "x\n"}, {"x\n", "x\n"}, {"\n", "\n"}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct handler_event *event =
            handler_event_new(USER_EVENT(1, span_text("e"), span_text(rows[i][0])));
        assert_string_equal(buffer_text(&event->input), rows[i][1]);
        handler_event_release(event);
    }
}

/* --- the environment --- */

/* Returns the value of the variable, which must not occur twice, or NULL if it is unset. */
static const char *value_of(char **environment, const char *name)
{
    const char *value = NULL;
    size_t size = strlen(name);
    for (; *environment; environment++) {
        if (strncmp(*environment, name, size) != 0 || (*environment)[size] != '=')
            continue;
        assert_null(value);
        value = *environment + size + 1;
    }
    return value;
}

static void assert_value(char **environment, const char *name, const char *wanted)
{
    const char *value = value_of(environment, name);
    assert_non_null(value);
    assert_string_equal(value, wanted);
}

TEST(the_environment_describes_the_event_and_the_local_member)
{
    char role[] = "role", web[] = "web", zone[] = "zone-1", east[] = "east";
    struct text_pair pairs[] = {{role, web}, {zone, east}};
    const struct text_map tags = {.pairs = pairs, .count = 2};
    struct handler_event *events[] = {
        handler_event_new(USER_EVENT(7, span_text("deploy"), SPAN_EMPTY)),
        handler_event_new(QUERY_EVENT(1, 8, 9, span_text("load"), SPAN_EMPTY)),
        handler_event_empty(MEMBER_EVENT_FAILED)};
    setenv("SERF_EVENT", "of whoever started the agent", 1);
    setenv("SERF_TEST_KEPT", "yes", 1);
    setenv("SERF_AGENT_RPC_AUTH", "secret", 1);
    setenv("SERF_AGENT_ENCRYPT_KEY", "secret", 1);
    for (int i = 0; i < 3; i++) {
        char **environment = handler_environment(events[i], "n1", &tags, &error);
        assert_non_null(environment);
        assert_value(environment, "SERF_EVENT",
                     i == 0   ? "user"
                     : i == 1 ? "query"
                              : "member-failed");
        assert_value(environment, "SERF_SELF_NAME", "n1");
        assert_value(environment, "SERF_SELF_ROLE", "web");
        assert_value(environment, "SERF_TAG_ROLE", "web");
        assert_value(environment, "SERF_TAG_ZONE_1", "east");
        assert_value(environment, "SERF_TEST_KEPT", "yes");
        assert_null(value_of(environment, "SERF_AGENT_RPC_AUTH"));
        assert_null(value_of(environment, "SERF_AGENT_ENCRYPT_KEY"));
        if (i == 0) {
            assert_value(environment, "SERF_USER_EVENT", "deploy");
            assert_value(environment, "SERF_USER_LTIME", "7");
            assert_non_null(value_of(environment, "SERF_USER_AGE"));
        } else {
            assert_null(value_of(environment, "SERF_USER_EVENT"));
            assert_null(value_of(environment, "SERF_USER_LTIME"));
        }
        if (i == 1) {
            assert_value(environment, "SERF_QUERY_NAME", "load");
            assert_value(environment, "SERF_QUERY_LTIME", "8");
        } else {
            assert_null(value_of(environment, "SERF_QUERY_NAME"));
        }
        free(environment);
        handler_event_release(events[i]);
    }
}

/* Each character that is not an ASCII letter or digit becomes one "_", and so does each byte of
 * invalid UTF-8. */
TEST(tag_names_are_converted_to_variable_names)
{
    static const char *const rows[][2] = {
        {"azAZ09", "AZAZ09"},
        {"a.b-c", "A_B_C"},
        {"\xc4\xb1\xc5\xbf", "IS"}, /* dotless i, long s */
        {"\xc3\xa9", "_"},
        {"\xc2\x80", "_"},
        {"\xc1\xbf", "__"},
        {"\xe2\x82\xac", "_"},
        {"\xe2\x82", "__"},
        {"\xe0\xa0\x80", "_"},
        {"\xe0\x9f\xbf", "___"},
        {"\xed\x9f\xbf", "_"},
        {"\xed\xa0\x80", "___"},
        {"\xf0\x90\x80\x80", "_"},
        {"\xf0\x8f\xbf\xbf", "____"},
        {"\xf4\x8f\xbf\xbf", "_"},
        {"\xf4\x90\x80\x80", "____"},
        {"\xf5\x80\x80\x80", "____"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        char key[16], value[] = "v", name[32];
        snprintf(key, sizeof key, "%s", rows[i][0]);
        snprintf(name, sizeof name, "SERF_TAG_%s", rows[i][1]);
        struct text_pair pair = {key, value};
        const struct text_map tags = {.pairs = &pair, .count = 1};
        struct handler_event *event = handler_event_empty(MEMBER_EVENT_JOIN);
        char **environment = handler_environment(event, "n1", &tags, &error);
        assert_non_null(environment);
        assert_value(environment, name, "v");
        free(environment);
        handler_event_release(event);
    }
}

static int set_up(void **state)
{
    (void)state;
    buffer_init(&error, 1024);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    buffer_fini(&error);
    return 0;
}

TEST_GROUP(set_up, tear_down)

TEST(an_unknown_age_is_empty_even_if_the_agent_has_inherited_one)
{
    const struct effect undated = {.kind = EFFECT_USER_EVENT,
                                   .user = {.name = span_text("e"), .age = EVENT_AGE_UNKNOWN}};
    struct handler_event *event = handler_event_new(&undated);
    setenv("SERF_USER_AGE", "3", 1);
    char **environment = handler_environment(event, "n1", &(struct text_map){}, &error);
    unsetenv("SERF_USER_AGE");
    assert_value(environment, "SERF_USER_AGE", "");
    free(environment);
    handler_event_release(event);
}
