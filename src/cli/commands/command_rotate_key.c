/* The program of a CronJob in Kubernetes, next to a short-lived member of its own. It may be
 * stopped at any time: the Secret has what to do next (key_rotation.h). */
#include "cluster_keys.h"
#include "plural.h"
#include "secret_store.h"

#include "duration.h"

#include <inttypes.h>
#include <stdarg.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

enum {
    KEY_SIZE = 32,           /* AES-256, as of `serf keygen` */
    REPEAT_SECONDS_MAX = 30, /* between the rounds of a wait */
    REPEATS_MIN = 5,
    PAUSE_SECONDS = 5,
    SAID_SIZE_MAX = 16 * 1024, /* of one line: it may name many members */
    ATTEMPTS = 36, /* three minutes: longer than a member that died is suspected, or an API server
                      starts */
};

static const int64_t second = INT64_C(1000000000);

static const char help[] =
    "Usage: serf rotate-key -secret=NAME [options]\n\n"
    "  Replaces the key of an encrypted cluster, and of the Kubernetes Secret that its\n"
    "  pods start from. Run it in a pod next to an agent of the cluster. If it is\n"
    "  stopped, run it again: it continues where it stopped.\n\n"
    "Options:\n\n"
    "  -secret=NAME              Name of the Secret.\n"
    "  -namespace=NAME           Namespace of the Secret. Default: that of the service account.\n"
    "  -key=keyring.json         Name of the keyring in the Secret.\n"
    "  -settle=2m                Time to install the new key on members that start, before it is\n"
    "                            used.\n"
    "  -wait=10m                 Time to use the new key on members that start, before the old\n"
    "                            ones are removed.\n"
    "  -account=DIR              Directory with the token, certificates and namespace of the\n"
    "                            service account. Default:\n"
    "                            "
    "/var/run/secrets/kubernetes.io/serviceaccount.\n" CLIENT_OPTIONS_HELP;

struct rotate_key {
    struct client_options client;
    const char *name; /* of the Secret */
    struct secret_store store;
    struct keyring_secret secret; /* while `read` */
    bool read;
    bool overwritten; /* the Secret no longer has what a rotation needs to continue */
    char new_key[KEY_FINGERPRINT_SIZE]; /* of the rotation that the Secret was last in, or "" */
    struct rotation rotation;
    int64_t clock_offset; /* seconds from loop_now to the time of day, as it was at the start */
    struct buffer error;  /* of the last step */
    struct member_list at_promotion; /* names of members when the key became first */
    bool told[ROTATION_GIVE_UP];     /* that the members have done the step, since it came there */
};

static void say(const char *format, ...) __attribute__((format(printf, 1, 2)));

static void say(const char *format, ...)
{
    char text[SAID_SIZE_MAX];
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

static void take_secret(struct rotate_key *rotate, int64_t now)
{
    enum rotation_place before = rotate->rotation.place;
    if (rotate->secret.place != ROTATION_NONE)
        key_fingerprint(new_key_of(rotate), rotate->new_key);
    rotation_secret(&rotate->rotation, rotate->secret.place, rotate->secret.since, now);
    if (rotate->secret.place != before) {
        memset(rotate->told, 0, sizeof rotate->told);
        member_list_fini(&rotate->at_promotion);
    }
}

static void tell_of_the_secret(struct rotate_key *rotate)
{
    const struct keyring_secret *secret = &rotate->secret;
    size_t count = keyring_count(secret->keys);
    if (secret->place == ROTATION_NONE)
        say("The Secret %s holds %zu %s; %s is primary", rotate->name, count,
            plural(count, "key", "keys"), KEY_FINGERPRINT(keyring_key(secret->keys, 0)));
    else
        say("The Secret %s is in a rotation to %s, which is %s of %zu %s", rotate->name,
            KEY_FINGERPRINT(new_key_of(rotate)), secret->place == ROTATION_FIRST ? "first" : "last",
            count, plural(count, "key", "keys"));
}

static void forget_secret(struct rotate_key *rotate)
{
    keyring_secret_fini(&rotate->secret);
    rotate->read = false;
}

static enum store_result fetch_secret(struct rotate_key *rotate, struct keyring_secret *secret)
{
    enum store_result result = secret_store_read(&rotate->store, secret, &rotate->error);
    rotate->overwritten = result == STORE_NEVER && rotate->store.status == 200;
    return result;
}

/* Whether the new key is missing after the rotation, since an older Secret was written back. */
static bool new_key_is_lost(const struct rotate_key *rotate)
{
    const struct keyring_secret *secret = &rotate->secret;
    if (secret->place != ROTATION_NONE || *rotate->new_key == '\0')
        return false;
    for (size_t i = 0; i < keyring_count(secret->keys); i++)
        if (strcmp(KEY_FINGERPRINT(keyring_key(secret->keys, i)), rotate->new_key) == 0)
            return false;
    return true;
}

static enum store_result read_secret(struct rotate_key *rotate, int64_t now)
{
    enum store_result result = fetch_secret(rotate, &rotate->secret);
    rotate->read = result == STORE_GOOD;
    if (!rotate->read)
        return result;
    if (new_key_is_lost(rotate)) {
        rotate->overwritten = true;
        buffer_printf(&rotate->error,
                      "the new key %s is missing in the Secret, which was replaced during the "
                      "rotation; have all members install and use the first key of the Secret",
                      rotate->new_key);
        return STORE_NEVER;
    }
    take_secret(rotate, now);
    tell_of_the_secret(rotate);
    return STORE_GOOD;
}

/* Before members use the new key or remove the others: pods that start must still get it. */
static enum store_result check_secret(struct rotate_key *rotate)
{
    struct keyring_secret found;
    enum store_result result = fetch_secret(rotate, &found);
    if (result != STORE_GOOD)
        return result;
    bool same = strcmp(found.version, rotate->secret.version) == 0;
    keyring_secret_fini(&found);
    if (same)
        return STORE_GOOD;
    forget_secret(rotate);
    buffer_append_text(&rotate->error, "the Secret was changed meanwhile, and is read again");
    return STORE_LATER;
}

static enum store_result move_key(struct rotate_key *rotate, struct span key,
                                  enum rotation_place place, const char *where, int64_t now)
{
    char name[KEY_FINGERPRINT_SIZE];
    key_fingerprint(key, name); /* the key may be one of those that the change replaces */
    enum store_result result =
        secret_store_move(&rotate->store, &rotate->secret, key, place, now, &rotate->error);
    if (result == STORE_GOOD) {
        say("The new key %s is %s in the Secret", name, where);
        take_secret(rotate, now);
    } else if (result == STORE_LATER) { /* perhaps the change was made: read it again */
        forget_secret(rotate);
    }
    return result;
}

static enum store_result add_key(struct rotate_key *rotate, int64_t now)
{
    uint8_t key[KEY_SIZE];
    if (!cluster_is_joined(&rotate->client, &rotate->error))
        return STORE_LATER;
    if (getrandom(key, sizeof key, 0) != KEY_SIZE) {
        buffer_append_text(&rotate->error, "the system gave too few random bytes");
        return STORE_NEVER;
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
    SCOPED(member_list_fini) struct member_list current = {0};
    if (cluster_fetch_members(&rotate->client, &current) &&
        cluster_count_remaining(&rotate->at_promotion, &current) <= 1) {
        say("All members have been replaced since then");
        rotate->rotation.rolled_out = true;
    }
}

/* Members that were away during a rotation have only the old keys. */
static void tell_of_the_failed(const struct rotate_key *rotate)
{
    BUFFER(failed, CLI_ERROR_SIZE_MAX);
    if (cluster_list_failed(&rotate->client, &failed))
        say("Failed, to be restarted when they return: %s", buffer_text(&failed));
}

static enum store_result tell_members(struct rotate_key *rotate, enum rotation_step step)
{
    static const struct {
        enum rpc_command command;
        const char *doing, *done;
    } acts[ROTATION_GIVE_UP] = {
        [ROTATION_INSTALL] = {RPC_INSTALL_KEY, "installing the key", "have installed it"},
        [ROTATION_USE] = {RPC_USE_KEY, "using the key", "use it"},
        [ROTATION_REMOVE] = {RPC_REMOVE_KEY, "removing other keys", "have removed all others"},
    };
    int64_t members;
    BUFFER(reason, CLI_ERROR_SIZE_MAX);
    if (!cluster_keys_step(&rotate->client, acts[step].command, new_key_of(rotate), &members,
                           &reason)) {
        buffer_printf(&rotate->error, "%s: %s", acts[step].doing, buffer_text(&reason));
        return STORE_LATER;
    }
    if (!rotate->told[step])
        say("All %" PRId64 " members %s", members, acts[step].done);
    rotate->told[step] = true;
    rotation_succeeded(&rotate->rotation, step);
    if (step == ROTATION_USE && rotate->rotation.place == ROTATION_FIRST)
        detect_rollout(rotate);
    if (step == ROTATION_REMOVE)
        tell_of_the_failed(rotate);
    return STORE_GOOD;
}

/* --- all of it --- */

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
    enum store_result result = step == ROTATION_INSTALL ? STORE_GOOD : check_secret(rotate);
    return result == STORE_GOOD ? tell_members(rotate, step) : result;
}

static void sleep_until(struct rotate_key *rotate, int64_t now)
{
    struct rotation *rotation = &rotate->rotation;
    bool last = rotation->place == ROTATION_LAST;
    if (rotation->failures == 0 && !rotate->told[ROTATION_SLEEP]) {
        int64_t end = rotation->since + (last ? rotation->times.settle : rotation->times.wait);
        say("Waiting %s for pods that started from an older Secret",
            DURATION_TEXT((end - now) * second));
        rotate->told[ROTATION_SLEEP] = true;
    }
    struct timespec rest = {.tv_sec = rotation->wake - now};
    nanosleep(&rest, NULL);
}

static int give_up(struct rotate_key *rotate)
{
    bool continues = rotate->rotation.under_way && !rotate->overwritten;
    put_text(stdout, "Error rotating the key: ", buffer_span(&rotate->error),
             continues ? "; the next run continues from here\n" : "\n");
    return 1;
}

static int64_t steady_seconds(void)
{
    return (int64_t)loop_now() / second;
}

/* The exit status. A clock that is set meanwhile changes no wait. */
static int rotate_until_done(struct rotate_key *rotate)
{
    rotate->clock_offset = time(NULL) - steady_seconds();
    for (;;) {
        int64_t now = rotate->clock_offset + steady_seconds();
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
        if (result == STORE_NEVER)
            return give_up(rotate);
        if (result == STORE_LATER)
            rotation_failed(&rotate->rotation, now);
        if (result == STORE_LATER && rotate->rotation.failures == 1)
            say("Not yet: %s", buffer_text(&rotate->error));
    }
}

/* --- options --- */

/* A Secret's key is made of these alone. */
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
    const char *space = "", *entry = "keyring.json", *folder = NULL;
    int64_t settle = 120 * second, wait = 600 * second;
    const struct flag flags[] = {
        {"secret", FLAG_STRING, &rotate.name, NULL}, {"namespace", FLAG_STRING, &space, NULL},
        {"key", FLAG_STRING, &entry, NULL},          {"settle", FLAG_DURATION, &settle, NULL},
        {"wait", FLAG_DURATION, &wait, NULL},        {"account", FLAG_STRING, &folder, NULL},
    };
    if (client_options_parse(&rotate.client, &command_rotate_key, flags,
                             sizeof flags / sizeof flags[0], argc, argv) < 0)
        return 1;
    if (*rotate.name == '\0')
        return client_usage_error(&rotate.client, &command_rotate_key,
                                  "-secret must name a Secret.");
    if (!is_entry_name(entry))
        return client_usage_error(&rotate.client, &command_rotate_key,
                                  "-key must be the name of an entry of a Secret: letters, digits, "
                                  "\"-\", \"_\" and \".\".");
    if (settle < 0 || wait < 0)
        return client_usage_error(&rotate.client, &command_rotate_key,
                                  "-settle and -wait must not be negative.");
    set_times(&rotate, settle, wait);
    buffer_init(&rotate.error, CLI_ERROR_SIZE_MAX);
    int status = secret_store_init(&rotate.store, space, rotate.name, entry, folder, &rotate.error)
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
    "rotate-key", "Replaces the key of an encrypted cluster in Kubernetes", help, run, 0};
