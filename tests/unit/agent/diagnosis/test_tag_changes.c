/* Tests how the history describes changed tags. */
#include "unit_test.h"

#include "serf.h"
#include "tag_changes.h"

/* Encodes tags such as "a=1 b=2". */
static void encode(struct buffer *out, const char *text)
{
    struct tag tags[8];
    size_t count = 0;
    while (*text) {
        size_t key = strcspn(text, "="), end = strcspn(text, " ");
        tags[count++] =
            (struct tag){span_make(text, key), span_make(text + key + 1, end - key - 1)};
        text += end + (text[end] == ' ');
    }
    assert_true(serf_encode_tags(out, 5, tags, count));
}

static void assert_changes(const char *before, const char *after, const char *expected)
{
    BUFFER(old, 512);
    BUFFER(new, 512);
    BUFFER(out, TAG_CHANGES_SIZE_MAX);
    encode(&old, before);
    encode(&new, after);
    tag_changes_append(&out, buffer_span(&old), buffer_span(&new));
    assert_string_equal(buffer_text(&out), expected);
}

TEST(only_changed_added_and_removed_tags_are_listed)
{
    assert_changes("role=web version=2.13.9", "version=2.14.0 role=web",
                   "version 2.13.9 -> 2.14.0");
    assert_changes("a=1", "b=", "b (none) -> \"\", a 1 -> (none)");
    assert_changes("a=1 b=2", "b=2 a=1", "");
}

TEST(a_check_result_names_the_service)
{
    assert_changes("svc:db=5432:passing", "svc:db=5432:failing", "service db passing -> failing");
    assert_changes("svc:db=5432:passing", "svc:db=5433:failing",
                   "svc:db 5432:passing -> 5433:failing");
}

/* `expected` is NULL if the literal form will do. */
static void assert_text(enum member_event_type type, const char *before, const char *after,
                        const char *expected)
{
    const struct check_status checks[] = {{.name = "disk"},
                                          {.name = "leader", .discovery_only = true}};
    const struct local_services local = {.checks = checks, .check_count = 2};
    BUFFER(old, 512);
    BUFFER(new, 512);
    BUFFER(out, TAG_CHANGES_SIZE_MAX);
    encode(&old, before);
    encode(&new, after);
    assert_int_equal(tag_changes_describe(&out, type, buffer_span(&old), buffer_span(&new), &local),
                     expected != NULL);
    assert_string_equal(buffer_text(&out), expected ? expected : "");
}

static void assert_update(const char *before, const char *after, const char *expected)
{
    assert_text(MEMBER_EVENT_UPDATE, before, after, expected);
}

TEST(people_read_who_took_over_a_job_and_not_its_tag)
{
    assert_update("job:backup=standby:5", "job:backup=running:5", "took over backup");
    assert_update("job:backup=running:5", "", "gave up backup");
    assert_update("", "job:backup=standby:5", "");
    assert_update("job:backup=running:5", "job:backup=running:5:failing", "");
    assert_update("", "serf:watch:backup=on", "");
    assert_update("job:title=cook", "job:title=chef", NULL);
    assert_update("v=1", "job:backup=running:5 v=2",
                  "took over backup, changed its tags: v 1 -> 2");
}

TEST(a_claim_is_no_takeover_until_the_job_has_started)
{
    assert_update("job:a=standby:5", "job:a=running:5:pending", "began waiting for a");
    assert_update("job:a=running:5:pending", "job:a=running:5:waiting", "");
    assert_update("job:a=running:5:waiting", "job:a=running:5:sticky", "took over a");
    assert_update("job:a=running:5:pending", "job:a=standby:5", "stopped waiting for a");
    assert_update("job:a=running:5:sticky", "job:a=running:5:stopping", "began stopping a");
    assert_update("job:a=running:5:stopping", "job:a=running:5:pending", "gave up a");
}

TEST(a_hashed_job_gets_only_the_name_that_has_that_hash)
{
    assert_update("job:#2e26b6bd=running:5 serf:job:#2e26b6bd=backup", "", "gave up #2e26b6bd");
}

TEST(what_a_finding_reports_is_not_repeated)
{
    assert_update("svc:db=1:passing", "svc:db=1:failing", "");
    assert_update("health=passing disk=passing", "health=failing disk=failing serf:maint=on", "");
    assert_update("leader=passing", "leader=failing", NULL);
    assert_text(MEMBER_EVENT_JOIN, "svc:db=1:passing v=1", "svc:db=1:failing v=2",
                "joined: v 1 -> 2");
}

TEST(other_changes_of_a_service_are_put_into_words)
{
    assert_update("svc:old=1:passing", "svc:db=1:failing", "added service db, removed service old");
    assert_update("svc:db=1:passing", "svc:db=2:passing:3",
                  "changed service db to port 2, weight 3");
    assert_update("svc:main=1:standby svc:copy=1:passing", "svc:main=1:passing svc:copy=1:standby",
                  "went on standby for copy, now serves main");
}

TEST(a_deploy_and_its_version_are_put_into_words)
{
    assert_update("v=1", "v=1 serf:deploy:db:3f2b=v2", "began deploying db v2");
    assert_update("v=1 serf:deploy:db:3f2b=v2", "v=1", "is no longer deploying db v2");
    assert_update("v=1 serf:version:db=v1", "v=1", "");
    assert_update("v=1", "v=1 serf:version:db=v2", "now has db v2");
}
