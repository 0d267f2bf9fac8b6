/* Polls the file, because a kubelet updates it by replacing a link to its directory, which inotify
 * on the file would miss. A thread reads it, because an agent that waits for a hung disk answers no
 * probes. */
#include "keyring_source_watch.h"

#include "keyring_comparison.h"
#include "keyring_file.h"
#include "state_file.h"
#include "system_error.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The thread may outlive the watch, so it uses only what the reading owns. */
struct source_reading {
    struct keyring_source_watch *watch; /* for the loop only */
    char *path;
    struct keyring *keys; /* NULL unless the file was loaded */
    struct buffer error;  /* empty if the file was loaded, or could not be judged */
};

/* --- judging --- */

/* Returns NULL if memory runs out. */
static struct keyring *copy_keys(const struct keyring *keys)
{
    struct keyring *copy = keyring_new();
    for (size_t i = 0; copy && i < keyring_count(keys); i++) {
        if (keyring_add(copy, keyring_key(keys, i)) != KEYRING_OK) {
            keyring_free(copy);
            return NULL;
        }
    }
    return copy;
}

/* This compares keys instead of counting key queries, so that a script that keeps installing the
 * same key cannot postpone the report forever. */
static void notice_key_change(struct keyring_source_watch *watch, uint64_t now)
{
    if (watch->previous_keys &&
        keyring_compare(watch->previous_keys, watch->in_use) == KEYRINGS_EQUAL)
        return;
    keyring_free(watch->previous_keys);
    watch->previous_keys = copy_keys(watch->in_use);
    watch->lag_ends = now + KEYRING_SOURCE_LAG_NS;
}

/* Appends nothing if a member with the keys of `source` could join. */
static void describe_mismatch(const struct keyring *source, const struct keyring *in_use,
                              struct buffer *out)
{
    enum keyring_relation relation = keyring_compare(source, in_use);
    if (relation == KEYRING_LACKS_PRIMARY)
        buffer_printf(out, "it lacks the primary key in use (%s)",
                      KEY_FINGERPRINT(keyring_key(in_use, 0)));
    else if (relation == KEYRING_FOREIGN_PRIMARY)
        buffer_printf(out, "its first key (%s) is not installed",
                      KEY_FINGERPRINT(keyring_key(source, 0)));
}

void keyring_source_watch_judge(struct keyring_source_watch *watch, uint64_t now,
                                const struct keyring *source, const char *error)
{
    BUFFER(problem, KEYRING_SOURCE_PROBLEM_SIZE);
    notice_key_change(watch, now);
    /* A report stands until the source is usable, even if the keys change again. */
    bool may_lag = now < watch->lag_ends && !keyring_source_watch_problem(watch);
    if (!source)
        buffer_append_text(&problem, error);
    else if (!may_lag)
        describe_mismatch(source, watch->in_use, &problem);
    /* It takes two readings, because one may have caught an editor halfway through its write. */
    snprintf(watch->problem, sizeof watch->problem, "%s",
             watch->is_suspect ? buffer_text(&problem) : "");
    watch->is_suspect = problem.size > 0;
}

const char *keyring_source_watch_problem(const struct keyring_source_watch *watch)
{
    return watch->problem[0] ? watch->problem : NULL;
}

/* --- reading --- */

static void discard_keys(struct source_reading *reading)
{
    keyring_free(reading->keys);
    reading->keys = NULL;
}

/* The parser's message can quote the file, as it does for {"KEY"}, and every member gets to see a
 * finding. So this gives only the reason that the system has. */
static void describe_failure(const char *path, struct buffer *out)
{
    int descriptor = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (descriptor < 0) {
        buffer_printf(out, "it cannot be opened: %s", system_error_text(errno));
        return;
    }
    close(descriptor);
    buffer_append_text(out, "it is not a JSON list of valid keys");
}

/* Runs on the thread. */
static void read_source(void *context)
{
    struct source_reading *reading = context;
    buffer_reset(&reading->error);
    if (!state_file_can_be_reread(reading->path))
        return;
    reading->keys = keyring_new();
    if (!reading->keys || keyring_file_load(reading->path, reading->keys, IGNORED_ERROR))
        return;
    discard_keys(reading);
    describe_failure(reading->path, &reading->error);
}

static void on_source_read(void *context)
{
    struct source_reading *reading = context;
    uint64_t now = loop_now();
    if (reading->keys || reading->error.size > 0)
        keyring_source_watch_judge(reading->watch, now, reading->keys,
                                   buffer_text(&reading->error));
    discard_keys(reading);
    loop_timer_set(&reading->watch->timer, now + KEYRING_SOURCE_INTERVAL_NS);
}

static void on_reading_due(void *context)
{
    struct keyring_source_watch *watch = context;
    background_run(watch->reader);
}

/* --- lifetime --- */

static void reading_free(void *context)
{
    struct source_reading *reading = context;
    discard_keys(reading);
    buffer_fini(&reading->error);
    free(reading->path);
    free(reading);
}

bool keyring_source_watch_start(struct keyring_source_watch *watch, struct loop *loop,
                                const char *path, const struct keyring *in_use)
{
    watch->in_use = in_use;
    watch->previous_keys = copy_keys(in_use);
    watch->reading = malloc(sizeof *watch->reading);
    if (!watch->reading)
        return false;
    *watch->reading = (struct source_reading){
        .watch = watch, .path = strdup(path), .error.maximum = KEYRING_SOURCE_PROBLEM_SIZE};
    if (!watch->previous_keys || !watch->reading->path)
        return false;
    watch->reader = background_new(loop, read_source, on_source_read, watch->reading);
    if (!watch->reader || !loop_timer_init(&watch->timer, loop, on_reading_due, watch))
        return false;
    loop_timer_set(&watch->timer, loop_now() + KEYRING_SOURCE_INTERVAL_NS);
    return true;
}

void keyring_source_watch_stop(struct keyring_source_watch *watch)
{
    loop_timer_fini(&watch->timer);
    if (background_free(watch->reader, reading_free) && watch->reading)
        reading_free(watch->reading);
    keyring_free(watch->previous_keys);
    *watch = (struct keyring_source_watch){};
}
