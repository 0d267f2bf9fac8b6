#include "state_file.h"

#include "files.h"
#include "readable_text.h"

#include <stdlib.h>

enum { ERROR_SIZE_MAX = 16 * 1024 };

struct state_file {
    struct state_file_config config;
    struct persistent_file *file;
    struct loop_timer patience;  /* until the first change must be answered */
    struct file_change *changes; /* owned, oldest first */
    bool incomplete;             /* the log says that the file lacks something */
    bool ending;
};

/* --- answers --- */

static void set_patience(struct state_file *keeper)
{
    uint64_t first = TIMER_NEVER;
    for (const struct file_change *change = keeper->changes; change; change = change->next)
        if (!change->answered && change->answer_by < first)
            first = change->answer_by;
    loop_timer_set(&keeper->patience, first);
}

static void on_impatience(void *context)
{
    struct state_file *keeper = context;
    const struct file_words *words = keeper->config.words;
    BUFFER(error, ERROR_SIZE_MAX);
    buffer_printf(&error, "Failed to write %s file: write %s: the disk is too slow; %s",
                  words->name, keeper->config.path, words->slow);
    for (struct file_change *change = keeper->changes; change; change = change->next)
        if (!change->answered && change->answer_by <= loop_now()) {
            keeper->config.answer(keeper->config.context, change, buffer_text(&error));
            change->answered = true;
        }
    set_patience(keeper);
}

static void finish_first(struct state_file *keeper, const char *error)
{
    struct file_change *change = keeper->changes;
    keeper->changes = change->next;
    if (!keeper->ending)
        keeper->config.answer(keeper->config.context, change, error);
    text_map_fini(&change->tags);
    free(change);
}

/* --- writing --- */

static bool write_contents(void *context, struct buffer *out)
{
    struct state_file *keeper = context;
    for (struct file_change *change = keeper->changes; change; change = change->next)
        change->being_written = true;
    return keeper->config.contents(keeper->config.context, out);
}

static void log_outcome(struct state_file *keeper, const char *problem)
{
    const struct file_words *words = keeper->config.words;
    if (problem && !keeper->incomplete)
        agent_log_printf(keeper->config.log, LOG_LEVEL_ERR,
                         "agent: The %s file lacks %s: %s. Correct this, and the agent saves them "
                         "within %d s. Do not restart it before: it %s",
                         words->name, words->latest, problem,
                         (int)(PERSISTENT_FILE_RETRY_DELAY_NS / NANOSECONDS_PER_S), words->risk);
    else if (!problem && keeper->incomplete)
        agent_log_printf(keeper->config.log, LOG_LEVEL_INFO,
                         "agent: The %s file is complete again: %s", words->name,
                         keeper->config.path);
    keeper->incomplete = problem != NULL;
}

/* Later changes of tags are based on the one that failed, and are refused with it. */
static void on_written(void *context, const char *problem, bool news)
{
    struct state_file *keeper = context;
    const struct file_words *words = keeper->config.words;
    bool refused = problem && words->refused && keeper->changes;
    (void)news;
    if (keeper->ending && problem)
        return; /* the end tries once more, and says what is lost */
    BUFFER(error, ERROR_SIZE_MAX);
    buffer_printf(&error, "Failed to write %s file: %s%s", words->name, problem ? problem : "",
                  refused ? words->refused : "");
    while (keeper->changes && (refused || keeper->changes->being_written))
        finish_first(keeper, problem ? buffer_text(&error) : NULL);
    set_patience(keeper);
    if (refused) {
        agent_log_printf(keeper->config.log, LOG_LEVEL_ERR, "agent: %s", buffer_text(&error));
        persistent_file_save(keeper->file);
    } else {
        log_outcome(keeper, problem);
    }
}

void state_file_change(struct state_file *keeper, const struct file_change *change)
{
    struct file_change *copy = malloc(sizeof *copy), **end = &keeper->changes;
    struct file_change lost = *change;
    while (*end)
        end = &(*end)->next;
    persistent_file_save(keeper->file);
    if (copy) {
        *copy = *change;
        *end = copy;
        set_patience(keeper);
        return;
    }
    keeper->config.answer(keeper->config.context, &lost, "out of memory");
    text_map_fini(&lost.tags);
}

struct file_change *state_file_changes(const struct state_file *keeper)
{
    return keeper ? keeper->changes : NULL;
}

const char *state_file_problem(struct state_file *keeper)
{
    return keeper ? persistent_file_problem(keeper->file) : NULL;
}

struct state_file *state_file_new(const struct state_file_config *config)
{
    struct state_file *keeper = calloc(1, sizeof *keeper);
    if (!keeper)
        return NULL;
    keeper->config = *config;
    keeper->file = persistent_file_new(
        &(struct persistent_file_config){.loop = config->loop,
                                         .path = config->path,
                                         .mode = SAVED_JSON_MODE,
                                         .size_max = SAVED_JSON_SIZE_MAX,
                                         .retry_delay = PERSISTENT_FILE_RETRY_DELAY_NS,
                                         .context = keeper,
                                         .contents = write_contents,
                                         .written = on_written});
    if (keeper->file && loop_timer_init(&keeper->patience, config->loop, on_impatience, keeper))
        return keeper;
    persistent_file_free(keeper->file);
    free(keeper);
    return NULL;
}

void state_file_free(struct state_file *keeper, uint64_t deadline)
{
    if (!keeper)
        return;
    keeper->ending = true;
    BUFFER(reason, ERROR_SIZE_MAX);
    if (!persistent_file_finish(keeper->file, deadline, &reason))
        agent_log_printf(keeper->config.log, LOG_LEVEL_ERR, keeper->config.words->lost,
                         buffer_text(&reason), keeper->config.path);
    while (keeper->changes)
        finish_first(keeper, NULL);
    persistent_file_free(keeper->file);
    loop_timer_fini(&keeper->patience);
    free(keeper);
}

/* --- reading --- */

static bool hides_all(struct span name)
{
    (void)name;
    return true;
}

static bool decode(struct json_document *document, struct buffer *text, const char *path,
                   const char *expected, bool secret, struct buffer *error)
{
    bool decoded = saved_text_decode(text);
    bool blank = decoded && span_trim(buffer_span(text), " \t\r\n").size == 0;
    if (decoded && !blank &&
        json_read(document, buffer_span(text), secret ? hides_all : NULL, error))
        return true;
    if (!decoded)
        buffer_append_text(error, "as UTF-8 it is larger than the limit");
    else if (blank)
        buffer_append_text(error, "unexpected end of JSON input: the file is empty");
    return buffer_refuse(error, "; %s; from: %s", expected, path);
}

bool saved_json_read(struct json_document *document, const char *path,
                     const struct file_words *words, const char *expected, bool secret,
                     struct buffer *error)
{
    size_t start = error->size;
    SECRET_BUFFER(text, SAVED_JSON_SIZE_MAX);
    bool read = file_read(path, &text, error);
    bool good = read && decode(document, &text, path, expected, secret, error);
    if (!good &&
        (read || !secret)) /* Serf's words for a keyring file that can't be read are bare */
        buffer_introduce(error, start, "Failed to %s %s file: ", read ? "decode" : "read",
                         words->name);
    return good;
}
