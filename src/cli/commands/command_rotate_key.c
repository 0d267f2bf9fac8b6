/* `serf rotate-key`: replaces the encryption key of a cluster in Kubernetes.
 *
 * It runs as a CronJob, next to a short-lived agent of its own. This file performs the steps that
 * key_rotation.h decides on. The job can be killed at any time, because all progress is stored in
 * the Secret. */
#include "cluster_keys.h"
#include "plural.h"
#include "secret_store.h"

#include "duration.h"
#include "time_units.h"

#include <inttypes.h>
#include <stdarg.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

enum {
    KEY_SIZE = 32,           /* AES-256, like `serf keygen` */
    REPEAT_SECONDS_MAX = 30, /* the longest interval between the rounds of a wait */
    REPEATS_MIN = 5,
    PAUSE_SECONDS = 5,
    LINE_SIZE_MAX = 16 * 1024, /* of one output line, which may name many members */
    /* With the pause, this is three minutes: longer than it takes to declare a crashed member
     * failed, or to restart an API server. */
    ATTEMPTS = 36,
};

static const int64_t second = NANOSECONDS_PER_S;

static const char help[] =
    "Usage: serf rotate-key -secret=NAME [options]\n"
    "\n"
    "  Rotates the encryption key of a cluster and updates the Kubernetes Secret that\n"
    "  its pods start from. Run it in a pod next to one of the cluster's agents. If\n"
    "  it is interrupted, run it again to resume.\n"
    "\n"
    "Options:\n"
    "\n"
    "  -secret=NAME              Name of the Secret.\n"
    "  -namespace=NAME           Namespace of the Secret. Default: the service\n"
    "                            account's namespace.\n"
    "  -key=NAME                 Entry of the Secret that holds the keys. Default:\n"
    "                            keyring.json, or else SERF_AGENT_ENCRYPT_KEY.\n"
    "  -settle=2m                How long to keep installing the new key on starting\n"
    "                            members before making it primary.\n"
    "  -wait=10m                 How long to keep switching starting members to the\n"
    "                            new key before removing the old keys.\n"
    "  -account=DIR              Directory with the service account's token, CA\n"
    "                            certificate and namespace. Default:\n"
    "                            "
    "/var/run/secrets/kubernetes.io/serviceaccount.\n" CLIENT_OPTIONS_HELP;

struct rotate_key {
    struct client_options client;
    const char *name; /* of the Secret */
    struct secret_store store;
    struct keyring_secret secret; /* valid if `read` is set */
    bool read;
    bool overwritten; /* the Secret has lost the state needed to resume the rotation */
    char new_key[KEY_FINGERPRINT_SIZE]; /* fingerprint from the last rotation seen, or "" */
    struct rotation rotation;
    int64_t clock_offset;            /* Unix time minus monotonic time at startup, in seconds */
    struct buffer error;             /* of the last step */
    struct member_list at_promotion; /* the members when the new key became primary */
    bool logged[ROTATION_GIVE_UP];   /* steps already logged at the current position */
};

static void print_progress(const char *format, ...) __attribute__((format(printf, 1, 2)));

static void print_progress(const char *format, ...)
{
    char text[LINE_SIZE_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    put_text(stdout, "==> ", span_text(text), "\n");
    fflush(stdout);
}

static struct span new_key_of(const struct rotate_key *rotate)
{
    return keyring_key(rotate->secret.keys, rotate->secret.new_key);
}

/* --- the Secret --- */

static void apply_secret(struct rotate_key *rotate, int64_t now)
{
    enum rotation_position before = rotate->rotation.position;
    if (rotate->secret.position != ROTATION_NONE)
        key_fingerprint(new_key_of(rotate), rotate->new_key);
    rotation_secret(&rotate->rotation, rotate->secret.position, rotate->secret.since, now);
    if (rotate->secret.position != before) {
        memset(rotate->logged, 0, sizeof rotate->logged);
        member_list_fini(&rotate->at_promotion);
    }
}

static void print_secret(struct rotate_key *rotate)
{
    const struct keyring_secret *secret = &rotate->secret;
    size_t count = keyring_count(secret->keys);
    if (secret->position == ROTATION_NONE)
        print_progress("The Secret %s holds %zu %s; %s is primary", rotate->name, count,
                       plural(count, "key", "keys"), KEY_FINGERPRINT(keyring_key(secret->keys, 0)));
    else
        print_progress("The Secret %s is in a rotation to %s, which is %s of %zu %s", rotate->name,
                       KEY_FINGERPRINT(new_key_of(rotate)),
                       secret->position == ROTATION_FIRST ? "first" : "last", count,
                       plural(count, "key", "keys"));
}

static void forget_secret(struct rotate_key *rotate)
{
    keyring_secret_fini(&rotate->secret);
    rotate->read = false;
}

static enum store_result fetch_secret(struct rotate_key *rotate, struct keyring_secret *secret)
{
    enum store_result result = secret_store_read(&rotate->store, secret, &rotate->error);
    rotate->overwritten = result == STORE_FATAL && rotate->store.status == 200;
    return result;
}

/* Returns true if the annotations are gone and so is the new key. That means that an older version
 * of the Secret was written back, not that the rotation has finished. */
static bool new_key_is_lost(const struct rotate_key *rotate)
{
    const struct keyring_secret *secret = &rotate->secret;
    if (secret->position != ROTATION_NONE || *rotate->new_key == '\0')
        return false;
    for (size_t i = 0; i < keyring_count(secret->keys); i++)
        if (strcmp(KEY_FINGERPRINT(keyring_key(secret->keys, i)), rotate->new_key) == 0)
            return false;
    return true;
}

static enum store_result read_secret(struct rotate_key *rotate, int64_t now)
{
    enum store_result result = fetch_secret(rotate, &rotate->secret);
    rotate->read = result == STORE_OK;
    if (!rotate->read)
        return result;
    if (new_key_is_lost(rotate)) {
        rotate->overwritten = true;
        buffer_printf(&rotate->error,
                      "the new key %s is missing in the Secret, which was replaced during the "
                      "rotation; have all members install and use the first key of the Secret",
                      rotate->new_key);
        return STORE_FATAL;
    }
    apply_secret(rotate, now);
    print_secret(rotate);
    return STORE_OK;
}

/* Verifies that the Secret is unchanged. This precedes using the new key and removing the others,
 * because pods that start afterward must still receive the new key. */
static enum store_result check_secret(struct rotate_key *rotate)
{
    struct keyring_secret found;
    enum store_result result = fetch_secret(rotate, &found);
    if (result != STORE_OK)
        return result;
    bool same = strcmp(found.version, rotate->secret.version) == 0;
    keyring_secret_fini(&found);
    if (same)
        return STORE_OK;
    forget_secret(rotate);
    buffer_append_text(&rotate->error, "the Secret was modified concurrently; reading it again");
    return STORE_RETRY;
}

static enum store_result move_key(struct rotate_key *rotate, struct span key,
                                  enum rotation_position position, const char *where, int64_t now)
{
    char name[KEY_FINGERPRINT_SIZE];
    key_fingerprint(key, name); /* now, because the update frees the keyring that `key` may be in */
    enum store_result result =
        secret_store_move(&rotate->store, &rotate->secret, key, position, now, &rotate->error);
    if (result == STORE_OK) {
        print_progress("The new key %s is %s in the Secret", name, where);
        apply_secret(rotate, now);
    } else if (result == STORE_RETRY) { /* the patch may have been applied anyway, so read again */
        forget_secret(rotate);
    }
    return result;
}

static enum store_result add_key(struct rotate_key *rotate, int64_t now)
{
    uint8_t key[KEY_SIZE];
    if (!cluster_is_joined(&rotate->client, &rotate->error))
        return STORE_RETRY;
    if (getrandom(key, sizeof key, 0) != KEY_SIZE) {
        buffer_append_text(&rotate->error, "the system returned too few random bytes");
        return STORE_FATAL;
    }
    enum store_result result =
        move_key(rotate, span_make(key, sizeof key), ROTATION_LAST, "last", now);
    explicit_bzero(key, sizeof key);
    return result;
}

/* --- the members --- */

/* A rolling update makes the second wait unnecessary: once every member from the time of the
 * promotion is gone, all pods have started with the new primary key. This command's own agent is
 * the one member that remains. */
static void detect_rollout(struct rotate_key *rotate)
{
    if (rotate->at_promotion.count == 0) {
        member_list_fini(&rotate->at_promotion);
        cluster_fetch_members(&rotate->client, &rotate->at_promotion);
        return;
    }
    SCOPED(member_list_fini) struct member_list current = {};
    if (cluster_fetch_members(&rotate->client, &current) &&
        cluster_count_remaining(&rotate->at_promotion, &current) <= 1) {
        print_progress("All members have been replaced since then");
        rotate->rotation.rolled_out = true;
    }
}

/* Members that were down during the rotation have only the old keys, and need a restart. */
static void print_failed_members(const struct rotate_key *rotate)
{
    BUFFER(failed, CLI_ERROR_SIZE_MAX);
    if (cluster_list_members(&rotate->client, "failed", &failed))
        print_progress("Failed members, to be restarted when they return: %s",
                       buffer_text(&failed));
}

static enum store_result run_on_members(struct rotate_key *rotate, enum rotation_step step)
{
    static const struct {
        enum rpc_command command;
        const char *doing, *all_done, *one_done;
    } actions[ROTATION_GIVE_UP] = {
        [ROTATION_INSTALL] = {RPC_INSTALL_KEY, "installing the key", "have installed it",
                              "has installed it"},
        [ROTATION_USE] = {RPC_USE_KEY, "using the key", "use it", "uses it"},
        [ROTATION_REMOVE] = {RPC_REMOVE_KEY, "removing other keys", "have removed the old keys",
                             "has removed the old keys"},
    };
    int64_t members;
    BUFFER(reason, CLI_ERROR_SIZE_MAX);
    if (!cluster_keys_step(&rotate->client, actions[step].command, new_key_of(rotate), &members,
                           &reason)) {
        buffer_printf(&rotate->error, "%s: %s", actions[step].doing, buffer_text(&reason));
        return STORE_RETRY;
    }
    if (!rotate->logged[step] && members == 1)
        print_progress("The member %s", actions[step].one_done);
    else if (!rotate->logged[step])
        print_progress("All %" PRId64 " members %s", members, actions[step].all_done);
    rotate->logged[step] = true;
    rotation_succeeded(&rotate->rotation, step);
    if (step == ROTATION_USE && rotate->rotation.position == ROTATION_FIRST)
        detect_rollout(rotate);
    if (step == ROTATION_REMOVE)
        print_failed_members(rotate);
    return STORE_OK;
}

/* --- the main loop --- */

static enum store_result perform(struct rotate_key *rotate, enum rotation_step step, int64_t now)
{
    if (!rotate->read)
        return read_secret(rotate, now);
    if (step == ROTATION_BEGIN)
        return add_key(rotate, now);
    if (step == ROTATION_PROMOTE)
        return move_key(rotate, new_key_of(rotate), ROTATION_FIRST, "first", now);
    if (step == ROTATION_FINISH)
        return move_key(rotate, new_key_of(rotate), ROTATION_NONE, "alone", now);
    enum store_result result = step == ROTATION_INSTALL ? STORE_OK : check_secret(rotate);
    return result == STORE_OK ? run_on_members(rotate, step) : result;
}

static void sleep_until(struct rotate_key *rotate, int64_t now)
{
    struct rotation *rotation = &rotate->rotation;
    bool last = rotation->position == ROTATION_LAST;
    if (rotation->failures == 0 && !rotate->logged[ROTATION_SLEEP]) {
        int64_t end = rotation->since + (last ? rotation->times.settle : rotation->times.wait);
        print_progress("Waiting %s for pods that started from an older Secret",
                       DURATION_TEXT((end - now) * second));
        rotate->logged[ROTATION_SLEEP] = true;
    }
    struct timespec rest = {.tv_sec = rotation->wake - now};
    nanosleep(&rest, NULL);
}

static int give_up(struct rotate_key *rotate)
{
    bool continues = rotate->rotation.in_progress && !rotate->overwritten;
    put_text(stdout, "Error rotating the key: ", buffer_span(&rotate->error),
             continues ? "; the next run continues from here\n" : "\n");
    return 1;
}

static int64_t monotonic_seconds(void)
{
    return (int64_t)loop_now() / second;
}

/* Returns the exit status. Time is derived from the monotonic clock, so that a step of the system
 * clock does not shorten or extend a wait. */
static int rotate_until_done(struct rotate_key *rotate)
{
    rotate->clock_offset = time(NULL) - monotonic_seconds();
    for (;;) {
        int64_t now = rotate->clock_offset + monotonic_seconds();
        enum rotation_step step = rotation_next(&rotate->rotation, now);
        if (step == ROTATION_DONE)
            return 0;
        if (step == ROTATION_GIVE_UP)
            return give_up(rotate);
        if (step == ROTATION_SLEEP) {
            sleep_until(rotate, now);
            continue;
        }
        buffer_reset(&rotate->error);
        enum store_result result = perform(rotate, step, now);
        if (result == STORE_FATAL)
            return give_up(rotate);
        if (result == STORE_RETRY)
            rotation_failed(&rotate->rotation, now);
        if (result == STORE_RETRY && rotate->rotation.failures == 1)
            print_progress("Not yet: %s", buffer_text(&rotate->error));
    }
}

/* --- options --- */

/* Kubernetes allows only these characters in the name of a Secret's entry. */
static bool is_entry_name(const char *text)
{
    return *text != '\0' && strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                                         "0123456789-_.") == strlen(text);
}

static void set_times(struct rotate_key *rotate, int64_t settle, int64_t wait)
{
    int64_t shorter = (settle < wait ? settle : wait) / second / REPEATS_MIN;
    int64_t repeat = shorter < 1 ? 1 : shorter;
    rotate->rotation.times = (struct rotation_times){
        .settle = settle / second,
        .wait = wait / second,
        .repeat = repeat < REPEAT_SECONDS_MAX ? repeat : REPEAT_SECONDS_MAX,
        .pause = PAUSE_SECONDS,
        .attempts = ATTEMPTS,
    };
}

static int run(int argc, char **argv)
{
    struct rotate_key rotate = {.name = ""};
    const char *space = "", *entry = NULL, *directory = NULL;
    int64_t settle = 120 * second, wait = 600 * second;
    const struct flag flags[] = {
        {"secret", FLAG_STRING, &rotate.name, NULL}, {"namespace", FLAG_STRING, &space, NULL},
        {"key", FLAG_STRING, &entry, NULL},          {"settle", FLAG_DURATION, &settle, NULL},
        {"wait", FLAG_DURATION, &wait, NULL},        {"account", FLAG_STRING, &directory, NULL},
    };
    if (client_options_parse(&rotate.client, &command_rotate_key, flags,
                             sizeof flags / sizeof flags[0], argc, argv) < 0)
        return 1;
    if (*rotate.name == '\0')
        return client_usage_error(&rotate.client, &command_rotate_key,
                                  "-secret must name a Secret.");
    if (entry && !is_entry_name(entry))
        return client_usage_error(&rotate.client, &command_rotate_key,
                                  "-key must be the name of an entry of a Secret: letters, digits, "
                                  "\"-\", \"_\" and \".\".");
    if (settle < 0 || wait < 0)
        return client_usage_error(&rotate.client, &command_rotate_key,
                                  "-settle and -wait must not be negative.");
    set_times(&rotate, settle, wait);
    buffer_init(&rotate.error, CLI_ERROR_SIZE_MAX);
    int status =
        secret_store_init(&rotate.store, space, rotate.name, entry, directory, &rotate.error)
            ? rotate_until_done(&rotate)
            : give_up(&rotate);
    if (rotate.read)
        keyring_secret_fini(&rotate.secret);
    secret_store_fini(&rotate.store);
    buffer_fini(&rotate.error);
    member_list_fini(&rotate.at_promotion);
    return status;
}

const struct command command_rotate_key = {
    "rotate-key", "Rotates the encryption key of a cluster in Kubernetes", help, run, 0};
