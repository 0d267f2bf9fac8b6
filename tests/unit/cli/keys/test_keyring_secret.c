/* Parsing the keyring Secret, and the patches that a rotation applies to it. */
#include "keyring_secret.h"

#include "base64.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include "unit_test.h"
#include <jansson.h>

/* Keys of 16, 16 and 32 bytes. The fingerprints were computed with sha256sum. */
#define ONE              "AQEBAQEBAQEBAQEBAQEBAQ=="
#define TWO              "AgICAgICAgICAgICAgICAg=="
#define LONG             "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE="
#define ONE_FINGERPRINT  "cc8cd41c"
#define LONG_FINGERPRINT "72cd6e84"

static char object_text[8192];

/* Returns a Secret with this key list and these annotations, which are JSON or "". */
static struct span object(const char *list, const char *annotations)
{
    struct buffer encoded;
    buffer_init(&encoded, 8192);
    base64_encode(span_text(list), &encoded);
    snprintf(object_text, sizeof object_text,
             "{\"kind\":\"Secret\",\"metadata\":{\"name\":\"serf-keyring\","
             "\"resourceVersion\":\"17\"%s%s},\"data\":{\"keyring.json\":\"%s\"}}",
             *annotations ? ",\"annotations\":" : "", annotations, buffer_text(&encoded));
    buffer_fini(&encoded);
    return span_text(object_text);
}

static const char *annotations(const char *key, const char *since)
{
    static char text[256];
    snprintf(text, sizeof text, "{\"serf/rotation-key\":\"%s\",\"serf/rotation-since\":\"%s\"}",
             key, since);
    return text;
}

static void assert_rejected(struct span text, const char *reason)
{
    struct keyring_secret secret;
    struct buffer error;
    buffer_init(&error, 4096);
    assert_false(keyring_secret_read(&secret, text, "keyring.json", &error));
    if (!strstr(buffer_text(&error), reason))
        fail_msg("\"%s\" does not say \"%s\"", buffer_text(&error), reason);
    assert_null(strstr(buffer_text(&error), "AQEB"));
    buffer_fini(&error);
}

static struct keyring_secret read_secret(struct span text)
{
    struct keyring_secret secret;
    struct buffer error;
    buffer_init(&error, 4096);
    bool good = keyring_secret_read(&secret, text, "keyring.json", &error);
    if (!good)
        fail_msg("%s", buffer_text(&error));
    buffer_fini(&error);
    return secret;
}

TEST(position_of_the_new_key_gives_the_rotation_phase)
{
    struct keyring_secret secret = read_secret(object("[\"" ONE "\",\"" TWO "\"]", ""));
    assert_int_equal(secret.position, ROTATION_NONE);
    assert_int_equal(keyring_count(secret.keys), 2);
    assert_string_equal(secret.version, "17");
    keyring_secret_fini(&secret);
    const char *notes = annotations(LONG_FINGERPRINT, "1970-01-02T00:00:01Z");
    secret = read_secret(object("[\"" ONE "\",\"" TWO "\",\"" LONG "\"]", notes));
    assert_int_equal(secret.position, ROTATION_LAST);
    assert_int_equal(secret.new_key, 2);
    assert_int_equal(secret.since, 86401);
    keyring_secret_fini(&secret);
    secret = read_secret(object("[\"" LONG "\",\"" ONE "\"]", notes));
    assert_int_equal(secret.position, ROTATION_FIRST);
    assert_int_equal(secret.new_key, 0);
    keyring_secret_fini(&secret);
}

TEST(invalid_secret_is_rejected_without_leaking_a_key)
{
    const char *gone = annotations("01234567", "1970-01-02T00:00:01Z");
    assert_rejected(span_text("rubbish"), "not a Secret");
    assert_rejected(span_text("[]"), "not a Secret");
    assert_rejected(span_text("{\"metadata\":{\"resourceVersion\":\"1\\\"\"},\"data\":{}}"),
                    "not a Secret");
    assert_rejected(span_text("{\"metadata\":{\"resourceVersion\":\"1\"},\"data\":{}}"),
                    "no key keyring.json");
    assert_rejected(span_text("{\"metadata\":{\"resourceVersion\":\"1\"},"
                              "\"data\":{\"keyring.json\":\"?\"}}"),
                    "not base64");
    assert_rejected(object("[]", ""), "expected a list");
    assert_rejected(object("{\"a\":\"" ONE "\"}", ""), "expected a list");
    assert_rejected(object("[\"" ONE "\",3]", ""), "key 2 of the list");
    assert_rejected(object("[\"" ONE "\",\"AQEBAQ==\"]", ""), "key 2 of the list");
    assert_rejected(object("[\"" ONE "\",\"" LONG LONG "\"]", ""), "key 2 of the list");
    assert_rejected(object("[\"" ONE "\"]", gone), "which is not in its list");
    assert_rejected(object("[\"" ONE "\"]", annotations(ONE_FINGERPRINT, "yesterday")),
                    "rotation-since");
    assert_rejected(object("[\"" ONE "\"]", "{\"serf/rotation-key\":\"" ONE_FINGERPRINT "\"}"),
                    "rotation-since");
}

static bool read_variable(const char *keys, struct keyring_secret *secret)
{
    BUFFER(text, 4096);
    buffer_append_text(&text, "{\"metadata\":{\"resourceVersion\":\"1\"},"
                              "\"data\":{\"SERF_AGENT_ENCRYPT_KEY\":\"");
    base64_encode(span_text(keys), &text);
    buffer_append_text(&text, "\"}}");
    return keyring_secret_read(secret, buffer_span(&text), NULL, IGNORED_ERROR);
}

TEST(secret_without_a_keyring_file_has_a_key_list)
{
    struct keyring_secret secret;
    assert_true(read_variable(ONE ", " TWO "\n", &secret));
    assert_int_equal(keyring_count(secret.keys), 2);
    assert_string_equal(KEY_FINGERPRINT(keyring_key(secret.keys, 0)), ONE_FINGERPRINT);
    keyring_secret_fini(&secret);
    assert_false(read_variable("", &secret));
    assert_false(read_variable(ONE ",", &secret));
    assert_false(read_variable(ONE ",AQEBAQ==", &secret));
}

/* Moves the key LONG to `position`, and asserts the patch's decoded key list and its annotations,
 * where "" stands for null. */
static void assert_patch(enum rotation_position position, const char *list, const char *key,
                         const char *since)
{
    struct keyring_secret secret = read_secret(object("[\"" ONE "\",\"" TWO "\"]", ""));
    struct buffer patch, error, added, text;
    size_t offset;
    buffer_init(&patch, 4096);
    buffer_init(&error, 4096);
    buffer_init(&added, 64);
    buffer_init(&text, 4096);
    assert_true(base64_decode(span_text(LONG), &added, &offset));
    assert_true(
        keyring_secret_patch(&secret, buffer_span(&added), position, 86401, &patch, &error));
    json_t *root = json_loads(buffer_text(&patch), 0, NULL);
    const char *encoded, *version;
    json_t *annotated, *time;
    assert_int_equal(json_unpack(root, "{s:{s:s,s:{s:o,s:o!}!},s:{s:s!}!}", "metadata",
                                 "resourceVersion", &version, "annotations", "serf/rotation-key",
                                 &annotated, "serf/rotation-since", &time, "data", "keyring.json",
                                 &encoded),
                     0);
    assert_string_equal(version, "17");
    assert_true(base64_decode(span_text(encoded), &text, &offset));
    assert_string_equal(buffer_text(&text), list);
    assert_string_equal(json_is_null(annotated) ? "" : json_string_value(annotated), key);
    assert_string_equal(json_is_null(time) ? "" : json_string_value(time), since);
    json_decref(root);
    buffer_fini(&patch);
    buffer_fini(&error);
    buffer_fini(&added);
    buffer_fini(&text);
    keyring_secret_fini(&secret);
}

TEST(patch_moves_the_key_and_records_the_time)
{
    assert_patch(ROTATION_LAST, "[\n  \"" ONE "\",\n  \"" TWO "\",\n  \"" LONG "\"\n]",
                 LONG_FINGERPRINT, "1970-01-02T00:00:01Z");
    assert_patch(ROTATION_FIRST, "[\n  \"" LONG "\",\n  \"" ONE "\",\n  \"" TWO "\"\n]",
                 LONG_FINGERPRINT, "1970-01-02T00:00:01Z");
}

TEST(final_patch_removes_old_keys_and_annotations)
{
    assert_patch(ROTATION_NONE, "[\n  \"" LONG "\"\n]", "", "");
}

TEST(full_keyring_rejects_a_new_key)
{
    struct keyring_secret secret = {.keys = keyring_new()};
    struct buffer patch, error;
    uint8_t key[16] = {};
    buffer_init(&patch, 65536);
    buffer_init(&error, 4096);
    for (key[0] = 0; key[0] < KEYRING_KEYS_MAX; key[0]++)
        assert_int_equal(keyring_add(secret.keys, span_make(key, sizeof key)), KEYRING_OK);
    assert_false(keyring_secret_patch(&secret, span_make(key, sizeof key), ROTATION_LAST, 0, &patch,
                                      &error));
    assert_true(error.size > 0);
    buffer_fini(&patch);
    buffer_fini(&error);
    keyring_secret_fini(&secret);
}
