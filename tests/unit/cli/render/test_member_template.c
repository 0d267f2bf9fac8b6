/* Parsing and rendering of the templates of `serf render`. */
#include "member_template.h"

#include <stdio.h>

#include "unit_test.h"

static const uint8_t address[] = {10, 0, 0, 5};
static const uint8_t address6[16] = {0xfd, [15] = 7};

/* Renders for three members: one whose name needs escaping, one with IPv6, and one that has
 * failed. */
static void assert_renders(const char *text, enum template_escape escape, const char *wanted)
{
    struct rpc_member members[] = {
        {.name = span_text("a \"x;\n"),
         .addr = span_make(address, 4),
         .port = 7946,
         .status = span_text("alive"),
         .tags = span_make("\x81\xa4role\xa3web", 10)},
        {.name = span_text("b"),
         .addr = span_make(address6, 16),
         .port = 7947,
         .status = span_text("alive"),
         .tags = span_make("\x82\xa4role\xa2"
                           "db\xa4port\xa2"
                           "81",
                           17)},
        {.name = span_text("c"),
         .addr = span_make(address, 4),
         .status = span_text("failed"),
         .tags = span_make("\x80", 1)},
    };
    const struct member_list list = {.members = members, .count = 3};
    struct buffer out, error;
    buffer_init(&out, 4096);
    buffer_init(&error, 4096);
    struct member_template *template = member_template_new(span_text(text), NULL, &error);
    assert_string_equal(buffer_text(&error), "");
    assert_non_null(template);
    assert_true(member_template_render(template, &list, escape, &out, NULL));
    assert_string_equal(buffer_text(&out), wanted);
    member_template_free(template);
    buffer_fini(&out);
    buffer_fini(&error);
}

TEST(block_is_repeated_for_live_members)
{
    assert_renders("<{{each}}{{ip}} {{host}}:{{port}} {{end}}>", ESCAPE_WORD,
                   "<10.0.0.5 10.0.0.5:7946 fd00::7 [fd00::7]:7947 >");
    assert_renders("", ESCAPE_WORD, "");
}

TEST(conditions_select_members)
{
    assert_renders("{{each status=failed}}{{name}}{{end}}", ESCAPE_WORD, "c");
    assert_renders("{{each status!=alive}}{{name}}{{end}}", ESCAPE_WORD, "c");
    assert_renders("{{each tag.role=db port=7947}}{{name}}{{end}}", ESCAPE_WORD, "b");
    assert_renders("{{each tag.role!=web}}{{name}}{{end}}", ESCAPE_WORD, "b");
    assert_renders("{{each tag.role=}}{{name}}{{else}}none{{end}}", ESCAPE_WORD, "none");
    assert_renders("{{each tag.role=web}}{{tag.port or 80}}{{end}}", ESCAPE_WORD, "80");
    assert_renders("{{each tag.role=db}}{{tag.port or 80}}{{end}}", ESCAPE_WORD, "81");
}

TEST(values_are_escaped_for_the_file_format)
{
    assert_renders("{{each name!=b}}{{name}}{{end}}", ESCAPE_WORD, "a__x__");
    assert_renders("{{each name!=b}}\"{{name}}\"{{end}}", ESCAPE_JSON, "\"a \\\"x;\\n\"");
    assert_renders("{{each name!=b}}{{name}}{{end}}", ESCAPE_TEXT, "a \"x;\\n");
}

TEST(directive_alone_on_a_line_removes_the_line)
{
    assert_renders("[\n  {{each}}\n  1\n  {{between}}\n  ,\n  {{else}}\n  none\n  {{end}}\n]\n",
                   ESCAPE_WORD, "[\n  1\n  ,\n  1\n]\n");
    assert_renders("{{each}}\n1\n{{end}}", ESCAPE_WORD, "1\n1\n");
    assert_renders("{{each}} 1{{end}}\n", ESCAPE_WORD, " 1 1\n");
}

TEST(directive_that_shares_its_line_keeps_the_whitespace)
{
    assert_renders("hosts {{each}}{{ip}} {{end}}\nnext\n", ESCAPE_WORD,
                   "hosts 10.0.0.5 fd00::7 \nnext\n");
    assert_renders("{{each}}{{port}}{{end}}\nnext\n", ESCAPE_WORD, "79467947\nnext\n");
    assert_renders("{{each}}{{port}}{{between}} \n{{else}} {{end}}\n", ESCAPE_WORD,
                   "7946 \n7947\n");
    assert_renders("{{each}} {{end}}\n", ESCAPE_WORD, "  \n");
}

static void assert_rejected(const char *text, const char *wanted)
{
    struct buffer error;
    buffer_init(&error, 4096);
    assert_null(member_template_new(span_text(text), NULL, &error));
    if (!strstr(buffer_text(&error), wanted))
        assert_string_equal(buffer_text(&error), wanted);
    buffer_fini(&error);
}

TEST(syntax_error_names_the_line_and_the_fix)
{
    assert_rejected("{{each}}\n\n{{nmae}}{{end}}",
                    "line 3: \"nmae\" is not a placeholder or directive; did you mean name?");
    assert_rejected("a\n{{each}}\n{{name}}", "line 2: \"each\" has no {{end}}");
    assert_rejected("a\n{{name}}", "line 2: \"name\" refers to a member");
    assert_rejected("a\n\n{{name", "line 3: \"{{\" has no closing }}");
    assert_rejected("{{each}}{{each}}", "\"each\" cannot be nested in another {{each}}");
    assert_rejected("{{end}}", "\"end\" is out of place");
    assert_rejected("{{each}}{{else}}{{between}}", "\"between\" is out of place");
    assert_rejected("{{each}}{{else}}{{name}}{{end}}", "\"name\" refers to a member");
    assert_rejected("{{each role=web}}{{end}}",
                    "\"role=web\" is not a valid condition; expected status=alive");
    assert_rejected("{{each}}{{name or x}}{{end}}", "\"or x\" is unexpected");
    assert_rejected("{{each}}{{end x}}", "\"x\" is unexpected");
}

TEST(hints_do_not_lead_to_the_gossip_port)
{
    assert_rejected("{{each service=web}}{{.Address}}{{end}}", "did you mean host?");
    assert_rejected("{{each service=web}}{{ .NodeAddress }}{{end}}", "did you mean host?");
    assert_rejected("{{each}}{{.Port}}{{end}}", "did you mean service.port?");
    assert_rejected("{{each service=web}}{{prot}}{{end}}", "did you mean service.port?");
    assert_rejected("{{each}}{{prot}}{{end}}", "did you mean port?");
    assert_rejected("{{range service \"web\"}}", "did you mean each?");
}

TEST(service_placeholders_need_a_valid_service)
{
    assert_rejected("{{each}}{{service.port}}{{end}}", "needs a service");
    assert_rejected("{{each service!=web}}{{service.port}}{{end}}", "needs a service");
    assert_rejected("{{each service=a}}{{end}}{{each}}{{service.weight}}{{end}}",
                    "needs a service");
    assert_rejected("{{each service=}}{{end}}", "does not name a service");
}

TEST(declares_selects_the_instances_of_a_service_in_any_state)
{
    struct rpc_member members[] = {
        {.name = span_text("a"),
         .status = span_text("alive"),
         .tags = span_text("\x81\xa7svc:WEB\xaa"
                           "81:failing")},
        {.name = span_text("b"),
         .status = span_text("alive"),
         .tags = span_text("\x82\xa7svc:web\xaa"
                           "82:passing\xaaserf:maint\xa1x")},
        {.name = span_text("c"),
         .status = span_text("failed"),
         .tags = span_text("\x81\xa7svc:web\xaa"
                           "83:passing")},
        {.name = span_text("d"), .status = span_text("alive"), .tags = span_text("\x80")},
    };
    BUFFER(out, 256);
    struct member_template *template = member_template_new(
        span_text("{{each declares=web}}{{name}}{{end}} {{each declares!=web}}{{name}}{{end}} "
                  "{{each declares=web status!=left}}{{service.port}},{{end}} "
                  "{{each service=web status!=left}}{{name}}{{else}}none{{end}}"),
        NULL, IGNORED_ERROR);
    assert_true(member_template_render(
        template, &(struct member_list){.members = members, .count = 4}, ESCAPE_WORD, &out, NULL));
    assert_string_equal(buffer_text(&out), "ab d 81,82,83, none");
    member_template_free(template);
    assert_rejected("{{each declares=}}{{end}}", "does not name a service");
    assert_rejected("{{each declares!=web}}{{service.port}}{{end}}", "needs a service");
}

TEST(a_block_selects_its_own_service_or_else_the_default)
{
    struct rpc_member members[] = {
        {.name = span_text("a"),
         .status = span_text("alive"),
         .tags = span_text("\x82\xa7svc:web\xac"
                           "80:passing:3\xa6svc:db\xa9"
                           "0:passing")},
        {.name = span_text("b"),
         .status = span_text("alive"),
         .tags = span_text("\x82\xa7svc:web\xaa"
                           "80:failing\xa6svc:DB\xa9"
                           "5:passing")},
    };
    BUFFER(out, 256);
    struct member_template *template = member_template_new(
        span_text("{{each}}{{name}}:{{service.port}}*{{service.weight}}{{end}}{{tab}}"
                  "{{each service=db}}{{name}}:{{service.port or 9}} {{end}}"),
        "web", IGNORED_ERROR);
    assert_true(member_template_render(
        template, &(struct member_list){.members = members, .count = 2}, ESCAPE_WORD, &out, NULL));
    assert_string_equal(buffer_text(&out), "a:80*3\ta:9 b:5 ");
    member_template_free(template);
}

/* --- cost --- */

static size_t operations; /* comparisons, tags read and conditions parsed */

int __real_span_compare(struct span a, struct span b);
int __wrap_span_compare(struct span a, struct span b);
bool __real_rpc_map_next(struct rpc_walker *walker, struct span *key, struct span *value);
bool __wrap_rpc_map_next(struct rpc_walker *walker, struct span *key, struct span *value);
struct span __real_take_word(struct span *text);
struct span __wrap_take_word(struct span *text);

int __wrap_span_compare(struct span a, struct span b)
{
    operations++;
    return __real_span_compare(a, b);
}

bool __wrap_rpc_map_next(struct rpc_walker *walker, struct span *key, struct span *value)
{
    operations++;
    return __real_rpc_map_next(walker, key, value);
}

struct span __wrap_take_word(struct span *text)
{
    operations++;
    return __real_take_word(text);
}

/* Renders `count` blocks for as many members, and returns the operations that it took. Member N is
 * named N and has the tags role=web and N=yes. Block N is `before`, N and `after`, and must produce
 * one "x". */
static size_t rendering_cost(const char *before, const char *after, unsigned count)
{
    enum { MEMBERS_MAX = 1000 };
    static struct rpc_member members[MEMBERS_MAX];
    static char tags[MEMBERS_MAX][32];
    BUFFER(text, TEMPLATE_SIZE_MAX);
    BUFFER(out, RENDERED_SIZE_MAX);
    for (unsigned i = 0; i < count; i++) {
        snprintf(tags[i], sizeof tags[i], "\x82\xa3%03u\xa3yes\xa4role\xa3web", i % MEMBERS_MAX);
        members[i] = (struct rpc_member){.name = span_make(tags[i] + 2, 3),
                                         .status = span_text("alive"),
                                         .tags = span_text(tags[i])};
        buffer_printf(&text, "%s%03u%s", before, i, after);
    }
    const struct member_list list = {.members = members, .count = count};
    operations = 0;
    struct member_template *template = member_template_new(buffer_span(&text), NULL, IGNORED_ERROR);
    assert_non_null(template);
    assert_true(member_template_render(template, &list, ESCAPE_WORD, &out, NULL));
    member_template_free(template);
    assert_int_equal(out.size, count);
    return operations;
}

/* Ten times the blocks and members cost a hundred times as much if each pair is tested. */
TEST(cost_is_not_blocks_times_members)
{
    static const char *const blocks[][2] = {
        {"{{each name=", "}}x{{end}}"},
        {"{{each tag.role=web tag.", "=yes}}x{{end}}"},
        {"{{each tag.", "!=}}x{{end}}"},
        {"{{each tag.role!=web name!=", "}}y{{else}}x{{end}}"},
        {"{{each name!=", "}}{{else}}y{{end}}x"},
    };
    for (size_t i = 0; i < sizeof blocks / sizeof blocks[0]; i++) {
        size_t small = rendering_cost(blocks[i][0], blocks[i][1], 100);
        assert_in_range(rendering_cost(blocks[i][0], blocks[i][1], 1000), small, 20 * small);
    }
}

TEST(each_block_by_service_omits_unreachable_members_unless_it_would_be_empty)
{
    static const char text[] = "{{each service=web}}{{number}}{{name}}{{between}},{{end}} "
                               "{{each service=web name!=b}}{{name}}{{else}}none{{end}} "
                               "{{each declares=web}}{{name}}{{end}} "
                               "{{each service!=db}}{{name}}{{end}} {{each}}{{name}}{{end}}";
    const struct rpc_member instance = {.addr = span_make(address, 4),
                                        .status = span_text("alive"),
                                        .tags = span_text("\x81\xa7svc:web\xaa"
                                                          "80:passing")};
    struct rpc_member members[] = {instance, instance};
    const struct member_list list = {.members = members, .count = 2};
    members[0].name = span_text("a");
    members[0].unreachable = true;
    members[1].name = span_text("b");
    BUFFER(out, 4096);
    struct member_template *template = member_template_new(span_text(text), NULL, IGNORED_ERROR);
    assert_true(member_template_render(template, &list, ESCAPE_WORD, &out, NULL));
    assert_string_equal(buffer_text(&out), "1b a ab ab ab");
    member_template_free(template);
}

static void assert_list_renders(const char *text, struct rpc_member *members, size_t count,
                                const char *wanted)
{
    const struct member_list list = {.members = members, .count = count};
    BUFFER(out, 4096);
    struct member_template *template = member_template_new(span_text(text), NULL, IGNORED_ERROR);
    assert_non_null(template);
    assert_true(member_template_render(template, &list, ESCAPE_WORD, &out, NULL));
    member_template_free(template);
    assert_string_equal(buffer_text(&out), wanted);
}

/* Returns a member with the tag svc:web=SERVICE, and a tag KEY=failing. */
static struct rpc_member instance_of(char tags[64], const char *status, const char *service,
                                     const char *key)
{
    snprintf(tags, 64, "\x82\xa7svc:web%c%s%c%s\xa7%s", 0xa0 + (int)strlen(service), service,
             0xa0 + (int)strlen(key), key, "failing");
    return (struct rpc_member){.status = span_text(status), .tags = span_text(tags)};
}

TEST(fallback_selects_only_instances_that_fail_a_check_or_whose_agent_has_left)
{
    static const struct {
        const char *status, *service, *key, *wanted;
    } rows[] = {
        {"alive", "80:failing", "other", "80"},   {"alive", "80:passing", "health", "80"},
        {"leaving", "80:passing", "other", "80"}, {"left", "80:passing", "other", "80"},
        {"left", "80:failing", "other", "80"},    {"alive", "80:passing", "other", ""},
        {"alive", "80:maint", "other", ""},       {"alive", "80:failing", "serf:maint", ""},
        {"alive", "80:standby", "other", ""},     {"alive", "80:standby", "health", ""},
        {"left", "80:maint", "other", ""},        {"left", "80:passing", "serf:maint", ""},
        {"left", "80:standby", "other", ""},      {"failed", "80:passing", "other", ""},
        {"failed", "80:failing", "other", ""},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char tags[64];
        struct rpc_member member = instance_of(tags, rows[i].status, rows[i].service, rows[i].key);
        assert_list_renders("{{each fallback=WEB}}{{service.port}}{{end}}", &member, 1,
                            rows[i].wanted);
        assert_list_renders("{{each fallback=db}}x{{end}}", &member, 1, "");
        member.unreachable = true;
        assert_list_renders("{{each fallback=web}}x{{end}}", &member, 1, "");
    }
}

TEST(weights_are_scaled_only_if_one_in_the_block_exceeds_the_maximum)
{
    static const char text[] =
        "{{each service=web}}{{service.weight max 256}}/{{service.weight}} {{end}}";
    char tags[4][64];
    struct rpc_member members[] = {instance_of(tags[0], "alive", "80:failing:65535", "other"),
                                   instance_of(tags[1], "alive", "80:passing", "other"),
                                   instance_of(tags[2], "alive", "80:passing:200", "other"),
                                   instance_of(tags[3], "alive", "80:passing:1024", "other")};
    assert_list_renders(text, members, 3, "1/1 200/200 ");
    assert_list_renders(text, members, 4, "1/1 50/200 256/1024 ");
}

TEST(maximum_weight_must_be_a_positive_16_bit_number)
{
    static const char *const arguments[] = {"max",    "max 0",   "max 65536",
                                            "max 1a", "max 1 2", "max5"};
    for (size_t i = 0; i < sizeof arguments / sizeof arguments[0]; i++) {
        BUFFER(text, 4096);
        BUFFER(error, 4096);
        buffer_printf(&text, "{{each service=web}}{{service.weight %s}}{{end}}", arguments[i]);
        assert_null(member_template_new(buffer_span(&text), NULL, &error));
        assert_non_null(strstr(buffer_text(&error), "needs a number from 1 to 65535"));
    }
}
