/* Tests of how turns and polls change the release of an instance, and of what others see of it. */
#include "unit_test.h"

#include "installed_release.h"

static const struct installed_release marked = {"v1", 10, {10, "v1"}, false, 0};
static const struct installed_release kept = {"v2", 20, {10, "v1"}, false, 0};

static struct installed_release after_turn(struct installed_release release,
                                           struct turn_request start, const char *version)
{
    const struct installed_release next = installed_release_of_start(&start, span_text(version));
    installed_release_erase(&release);
    installed_release_replace(&release, &next);
    return release;
}

static struct turn_request keeping(uint64_t stamp, uint64_t mark, const char *version)
{
    return (struct turn_request){
        .deploy = true, .stamp = stamp, .kept_stamp = mark, .kept_version = span_text(version)};
}

static void assert_mark(struct installed_release release, uint64_t stamp, const char *version)
{
    assert_int_equal(release.mark.stamp, stamp);
    assert_string_equal(release.mark.version, version);
}

TEST(the_turn_of_an_unrestricted_deploy_keeps_the_later_of_two_marks)
{
    assert_mark(after_turn(marked, keeping(20, 5, "v0"), "v2"), 10, "v1");
    assert_mark(after_turn(marked, keeping(20, 15, "missed"), "v2"), 15, "missed");
    assert_mark(after_turn((struct installed_release){}, keeping(20, 10, "v1"), "v2"), 10, "v1");
}

TEST(any_other_turn_erases_the_mark)
{
    assert_mark(after_turn(kept, (struct turn_request){.deploy = true, .stamp = 30}, "v3"), 0, "");
    assert_mark(after_turn(kept, (struct turn_request){}, "secret"), 0, "");
    assert_string_equal(after_turn(kept, (struct turn_request){}, "secret").version, "");
}

TEST(a_mark_that_is_invalid_or_not_earlier_than_the_turn_is_not_kept)
{
    assert_mark(after_turn(marked, keeping(20, 20, "v1"), "v2"), 0, "");
    assert_mark(after_turn(marked, keeping(20, 15, "-rf"), "v2"), 0, "");
    assert_mark(after_turn(marked, keeping(UINT64_MAX, 15, "v1"), "v2"), 0, "");
    assert_mark(after_turn(marked, keeping(10, 5, "v0"), "v2"), 5, "v0");
}

static struct installed_release after_poll(struct installed_release release, uint64_t stamp,
                                           const char *version, bool complete)
{
    const struct turn_request poll = {.stamp = stamp,
                                      .version = span_text(version),
                                      .complete = complete,
                                      .incomplete = !complete};
    installed_release_conclude(&release, &poll);
    return release;
}

TEST(only_the_deploy_that_installed_a_release_replaces_or_drops_its_kept_mark)
{
    assert_mark(after_poll(kept, 20, "v2", true), 20, "v2");
    assert_mark(after_poll(kept, 20, "v2", false), 0, "");
    assert_mark(after_poll(kept, 20, "v3", true), 10, "v1");
    assert_mark(after_poll(kept, 30, "v2", true), 10, "v1");
    assert_mark(after_poll(kept, 30, "v2", false), 10, "v1");
    assert_mark(after_poll(marked, 10, "v1", false), 10, "v1");
}

TEST(the_later_parts_of_a_joint_deploy_keep_the_mark_of_the_earliest)
{
    assert_mark(after_poll(kept, 15, "v2", true), 15, "v2");
    assert_mark(after_poll(kept, 15, "v3", true), 10, "v1");
    assert_mark(after_poll(kept, 15, "v2", false), 10, "v1");
    assert_mark(after_poll(kept, 5, "v2", true), 10, "v1");
}

TEST(an_obsolete_mark_is_recorded_only_with_the_stamp_of_the_deploy_and_outlasts_later_turns)
{
    struct installed_release release = {.version = "v2", .stamp = 20};
    struct turn_report report = {};
    assert_false(
        installed_release_conclude(&release, &(struct turn_request){.stamp = 19, .obsolete = 10}));
    assert_false(
        installed_release_conclude(&release, &(struct turn_request){.stamp = 20, .obsolete = 20}));
    assert_true(
        installed_release_conclude(&release, &(struct turn_request){.stamp = 20, .obsolete = 10}));
    assert_false(
        installed_release_conclude(&release, &(struct turn_request){.stamp = 20, .obsolete = 5}));
    release = after_turn(release, (struct turn_request){.deploy = true, .stamp = 30}, "v3");
    installed_release_to_report(&release, &report);
    assert_int_equal(installed_release_of_report(&report).obsolete, 10);
}

TEST(a_kept_mark_is_in_no_field_that_earlier_releases_read)
{
    struct turn_report report = {};
    installed_release_to_report(&kept, &report);
    assert_int_equal(report.complete_version.size, 0);
    assert_mark(installed_release_of_report(&report), 10, "v1");
    const struct stamp_tag tag = installed_release_to_tag(&kept);
    char text[STAMP_TAG_VALUE_SIZE];
    assert_string_equal(stamp_tag_value(&tag, text), "20:kept=10");
    assert_mark(installed_release_of_tags(&(struct published_release){span_text("v2"), tag}), 10,
                "");
}

TEST(a_release_without_a_version_is_erased_unless_a_rolling_query_has_installed_it)
{
    struct installed_release release = {.stamp = 20};
    struct turn_report report = {};
    installed_release_to_report(&release, &report);
    assert_false(installed_release_of_report(&report).is_erased);
    installed_release_erase(&release);
    installed_release_to_report(&release, &report);
    assert_true(installed_release_of_report(&report).is_erased);
    assert_false(after_turn(release, (struct turn_request){}, "secret").is_erased);
    const struct turn_report older = {.stamp = 10, .complete_version = span_text("v1")};
    assert_true(installed_release_of_report(&older).is_erased);
}
