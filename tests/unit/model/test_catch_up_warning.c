/* Tests of when an operator is told what a catch-up would install, and of the command to run. */
#include "unit_test.h"

#include "catch_up_warning.h"

static const struct installed_release none = {};
static const struct installed_release missed = {
    .version = "v0", .stamp = 5, .mark = {5, "v0"}, .is_erased = false};
static const struct installed_release marked = {
    .version = "v1", .stamp = 10, .mark = {10, "v1"}, .is_erased = false};
static const struct installed_release erased = {
    .version = "", .stamp = 10, .mark = {10, "v1"}, .is_erased = true};
static const struct installed_release repeated = {
    .version = "v1", .stamp = 20, .mark = {10, "v1"}, .is_erased = false};
static const struct installed_release unfinished = {
    .version = "v2", .stamp = 20, .mark = {10, "v1"}, .is_erased = false};
static const struct installed_release canary = {
    .version = "v3", .stamp = 30, .mark = {0, ""}, .is_erased = false};

static struct observed_instance live(struct installed_release release, enum health_state state)
{
    return (struct observed_instance){release, state, true};
}

static struct observed_instance healthy(struct installed_release release)
{
    return live(release, HEALTH_PASSING);
}

static struct observed_instance down(struct installed_release release)
{
    return (struct observed_instance){release, HEALTH_PASSING, false};
}

/* Returns whether the warning about these two instances contains `part`. */
static bool says(struct observed_instance first, struct observed_instance second, const char *part)
{
    const struct observed_instance instances[] = {first, second};
    BUFFER(text, CATCH_UP_WARNING_SIZE_MAX);
    return catch_up_warning_append(&text, span_text("web"), instances, 2) &&
           strstr(buffer_text(&text), part);
}

static bool warns(struct observed_instance first, struct observed_instance second)
{
    return says(first, second, "");
}

TEST(a_version_that_every_healthy_instance_has_replaced_is_named)
{
    assert_true(says(healthy(unfinished), healthy(unfinished), "would install v1,"));
    assert_true(says(healthy(unfinished), healthy(erased), "would install v1,"));
    assert_true(says(healthy(unfinished), down(marked), "would install v1,"));
    assert_true(says(healthy(canary), live(marked, HEALTH_FAILING), "would install v1,"));
    assert_true(says(healthy(canary), live(missed, HEALTH_MAINTENANCE), "would install v0,"));
}

TEST(one_working_instance_with_the_version_is_enough_whatever_its_stamp)
{
    assert_false(warns(healthy(unfinished), healthy(marked)));
    assert_false(warns(healthy(canary), live(marked, HEALTH_STANDBY)));
    assert_false(warns(healthy(repeated), healthy(repeated)));
}

TEST(there_is_no_warning_if_a_catch_up_would_install_nothing)
{
    assert_false(warns(healthy(canary), healthy(canary)));
    assert_false(warns(healthy(canary), down(marked)));
}

TEST(an_outage_causes_a_warning_only_if_the_version_has_been_replaced)
{
    assert_false(warns(live(marked, HEALTH_FAILING), live(unfinished, HEALTH_FAILING)));
    assert_false(warns(live(marked, HEALTH_FAILING), healthy(missed)));
    assert_false(warns(live(marked, HEALTH_FAILING), healthy(none)));
    assert_true(warns(live(unfinished, HEALTH_FAILING), down(marked)));
}

TEST(the_command_has_the_latest_known_version_and_is_not_refused_for_a_single_instance)
{
    assert_true(says(healthy(unfinished), healthy(canary), "serf deploy web v3"));
    assert_true(says(healthy(canary), healthy(unfinished), "serf deploy web v3"));
    assert_true(says(healthy(erased), healthy(unfinished), "serf deploy web v2"));
    assert_true(says(healthy(erased), healthy(erased), "serf deploy web VERSION"));
    assert_true(says(healthy(unfinished), down(marked), "serf deploy -min-healthy=0 web v2"));
}

TEST(a_mark_whose_version_is_not_published_is_compared_by_its_stamp)
{
    const struct installed_release kept = {
        .version = "v2", .stamp = 20, .mark = {10, ""}, .is_erased = false};
    const struct installed_release without_space = {
        .version = "", .stamp = 10, .mark = {10, ""}, .is_erased = true};
    assert_true(says(healthy(kept), healthy(kept), "the version of an earlier deploy"));
    assert_true(says(healthy(kept), healthy(unfinished), "would install v1,"));
    assert_false(warns(healthy(kept), healthy(without_space)));
}
