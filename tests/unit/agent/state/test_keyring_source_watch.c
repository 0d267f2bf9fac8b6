/* A keyring is written as one letter per key, with the primary key first. */
#include "support.h"

#include "keyring_source_watch.h"

enum { INTERVAL_S = 10, KUBELET_S = 150 };

static struct loop *loop;
static struct keyring *in_use;
static struct keyring_source_watch watch;
static uint64_t now;

static struct span key_named(char letter)
{
    static uint8_t key[16];
    memset(key, letter, sizeof key);
    return span_make(key, sizeof key);
}

static void add_keys(struct keyring *keyring, const char *letters)
{
    for (; *letters; letters++)
        assert_int_equal(keyring_add(keyring, key_named(*letters)), KEYRING_OK);
}

static void use_keys(const char *letters)
{
    add_keys(in_use, letters);
    assert_int_equal(keyring_use(in_use, key_named(*letters)), KEYRING_OK);
    for (const char *each = "abc"; *each; each++)
        if (!strchr(letters, *each))
            assert_int_equal(keyring_remove(in_use, key_named(*each)), KEYRING_OK);
}

static void start_with(const char *letters)
{
    keyring_source_watch_stop(&watch);
    use_keys(letters);
    assert_true(keyring_source_watch_start(&watch, loop, "unused", in_use));
}

/* Lets one interval pass, and returns the problem. NULL stands for a file that cannot be loaded. */
static const char *read_source(const char *letters)
{
    struct keyring *source = letters ? keyring_new() : NULL;
    if (letters)
        add_keys(source, letters);
    now += KEYRING_SOURCE_INTERVAL_NS;
    keyring_source_watch_judge(&watch, now, source, "no such file");
    keyring_free(source);
    return keyring_source_watch_problem(&watch);
}

static unsigned seconds_until_reported(const char *letters)
{
    for (unsigned seconds = INTERVAL_S; seconds < 3600; seconds += INTERVAL_S)
        if (read_source(letters))
            return seconds;
    return 0;
}

static int set_up(void **state)
{
    (void)state;
    loop = loop_new();
    in_use = keyring_new();
    start_with("a");
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    keyring_source_watch_stop(&watch);
    keyring_free(in_use);
    loop_free(loop);
    return 0;
}

static bool can_send(const char *sender_keys, const char *receiver_keys)
{
    struct keyring *sender = keyring_new(), *receiver = keyring_new();
    struct random random = {};
    BUFFER(sealed, 256);
    BUFFER(opened, 256);
    add_keys(sender, sender_keys);
    add_keys(receiver, receiver_keys);
    assert_true(keyring_seal(sender, 1, &random, SPAN_EMPTY, span_text("ping"), &sealed));
    bool ok = keyring_open(receiver, SPAN_EMPTY, buffer_span(&sealed), &opened) == OPEN_OK;
    keyring_free(sender);
    keyring_free(receiver);
    return ok;
}

TEST_F(a_source_is_reported_exactly_if_a_member_with_it_could_not_talk, set_up, tear_down)
{
    static const char *const keyrings[] = {"a", "b", "ab", "ba", "ac", "ca", "abc", "acb", "cba"};
    const size_t count = sizeof keyrings / sizeof *keyrings;
    for (size_t i = 0; i < count * count; i++) {
        const char *running = keyrings[i / count], *source = keyrings[i % count];
        start_with(running);
        read_source(source);
        assert_int_equal(read_source(source) == NULL,
                         can_send(running, source) && can_send(source, running));
    }
}

TEST_F(the_problem_names_the_missing_key_by_its_fingerprint, set_up, tear_down)
{
    read_source("b");
    assert_non_null(strstr(read_source("b"), KEY_FINGERPRINT(key_named('a'))));
    assert_non_null(strstr(read_source("ba"), KEY_FINGERPRINT(key_named('b'))));
}

/* The file shows what the Secret held `lag` readings ago. */
static void run_two_rotations(unsigned readings_per_step, unsigned lag)
{
    static const struct {
        const char *secret, *members;
    } steps[] = {{"a", "a"},   {"ab", "a"}, {"ab", "ab"}, {"ab", "ba"}, {"ba", "ba"},
                 {"ba", "b"},  {"b", "b"},  {"bc", "b"},  {"bc", "bc"}, {"bc", "cb"},
                 {"cb", "cb"}, {"cb", "c"}, {"c", "c"}};
    const size_t last = sizeof steps / sizeof *steps - 1;
    start_with("a");
    for (size_t reading = 0; reading < last * readings_per_step + 60; reading++) {
        size_t step = reading / readings_per_step;
        size_t mounted = reading > lag ? (reading - lag) / readings_per_step : 0;
        use_keys(steps[step < last ? step : last].members);
        assert_null(read_source(steps[mounted < last ? mounted : last].secret));
    }
}

TEST_F(correct_rotations_are_never_reported_at_any_pace_or_lag, set_up, tear_down)
{
    for (unsigned readings_per_step = 1; readings_per_step < 30; readings_per_step += 2)
        for (unsigned lag = 0; lag <= KUBELET_S / INTERVAL_S; lag += 3)
            run_two_rotations(readings_per_step, lag);
}

TEST_F(a_rotation_that_forgets_the_source_is_reported_after_the_lag, set_up, tear_down)
{
    use_keys("b");
    assert_in_range(seconds_until_reported("a"), 180, 200);
}

TEST_F(an_old_source_that_returns_long_after_a_rotation_is_reported_at_once, set_up, tear_down)
{
    use_keys("b");
    assert_int_equal(seconds_until_reported("b"), 0);
    assert_int_equal(seconds_until_reported("a"), 2 * INTERVAL_S);
    assert_null(read_source("b"));
}

TEST_F(a_report_outlasts_a_change_of_keys_that_does_not_help, set_up, tear_down)
{
    seconds_until_reported("b");
    use_keys("ac");
    assert_non_null(read_source("b"));
    use_keys("ba");
    assert_null(read_source("b"));
}

TEST_F(a_source_that_cannot_be_loaded_is_reported_unless_it_was_being_written, set_up, tear_down)
{
    assert_null(read_source(NULL));
    assert_null(read_source("a"));
    assert_null(read_source(NULL));
    assert_string_equal(read_source(NULL), "no such file");
}
