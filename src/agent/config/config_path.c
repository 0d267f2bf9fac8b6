/* Reads configuration files and directories. All files are read before any is applied, because a
 * directory may also contain the keyring or the tags file, and only a setting in another file
 * reveals that. */

#include "config_internal.h"

#include "files.h"
#include "saved_text.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

static bool append_text(struct config_texts *texts, char *path, bool listed)
{
    struct config_text *items = realloc(texts->items, (texts->count + 1) * sizeof(*items));
    if (items)
        texts->items = items;
    if (!items || !path) {
        free(path);
        return false;
    }
    struct config_text *text = &items[texts->count++];
    *text = (struct config_text){.path = path, .listed = listed};
    buffer_init(&text->contents, CONFIG_FILE_SIZE_MAX);
    buffer_init(&text->error, 4096);
    return true;
}

static void refuse(struct config_text *text, const char *reason)
{
    buffer_printf(&text->error, "Error reading '%s': %s", text->path, reason);
}

/* --- files --- */

/* Caches the contents of pipes, such as standard input, because a reload cannot read them again. */
static struct config_texts pipes;

static bool is_pipe(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 && (S_ISFIFO(status.st_mode) || S_ISSOCK(status.st_mode));
}

static bool read_pipe(const char *path, struct buffer *contents, struct buffer *reason)
{
    for (size_t i = 0; i < pipes.count; i++)
        if (strcmp(pipes.items[i].path, path) == 0)
            return buffer_append_span(contents, buffer_span(&pipes.items[i].contents));
    return file_read(path, contents, reason) && append_text(&pipes, strdup(path), false) &&
           buffer_append_span(&pipes.items[pipes.count - 1].contents, buffer_span(contents));
}

static void read_text(struct config_text *text)
{
    BUFFER(reason, 4096);
    if (!(is_pipe(text->path) ? read_pipe : file_read)(text->path, &text->contents, &reason) ||
        !saved_text_accept(&text->contents, &reason))
        refuse(text, buffer_text(&reason));
}

static bool read_file(struct config_texts *texts, char *path, bool listed)
{
    if (!append_text(texts, path, listed))
        return false;
    read_text(&texts->items[texts->count - 1]);
    return true;
}

/* --- directories --- */

/* Skips Emacs lock files (".#a.json") and macOS metadata ("._a.json"). */
static int is_wanted(const struct dirent *entry)
{
    struct span name = span_text(entry->d_name);
    return span_ends_with(name, ".json") && !span_starts_with(name, ".#") &&
           !span_starts_with(name, "._");
}

static bool refuse_directory(struct config_texts *texts, const char *path)
{
    char reason[80];
    snprintf(reason, sizeof(reason), "a directory can have at most %d .json files",
             CONFIG_FILES_MAX);
    bool good = append_text(texts, strdup(path), false);
    if (good)
        refuse(&texts->items[texts->count - 1], reason);
    return good;
}

static bool read_listed(struct config_texts *texts, const char *directory, const char *name)
{
    char *path;
    if (asprintf(&path, "%s/%s", directory, name) < 0)
        return false;
    if (!is_directory(path))
        return read_file(texts, path, true); /* takes ownership of `path` */
    free(path);
    return true;
}

static bool read_directory(struct config_texts *texts, const char *path)
{
    struct dirent **entries = NULL;
    int count = scandir(path, &entries, is_wanted, alphasort);
    if (count < 0) /* opening it as a file produces the error message */
        return read_file(texts, strdup(path), false);
    bool good = count <= CONFIG_FILES_MAX || refuse_directory(texts, path);
    for (int i = 0; i < count; i++) {
        if (good && count <= CONFIG_FILES_MAX)
            good = read_listed(texts, path, entries[i]->d_name);
        free(entries[i]);
    }
    free(entries);
    return good;
}

bool config_texts_read(struct config_texts *texts, const char *path)
{
    return is_directory(path) ? read_directory(texts, path) : read_file(texts, strdup(path), false);
}

void config_texts_fini(struct config_texts *texts)
{
    for (size_t i = 0; i < texts->count; i++) {
        buffer_wipe(&texts->items[i].contents);
        buffer_fini(&texts->items[i].error);
        free(texts->items[i].path);
    }
    free(texts->items);
    *texts = (struct config_texts){NULL, 0};
}

/* --- state files in a configuration directory --- */

void config_texts_leave_out(struct config_texts *texts, const char *path)
{
    struct span bare = saved_value(span_text(path)); /* as the setting will be parsed */
    char *copy = bare.size > 0 ? span_copy_text(bare) : NULL;
    for (size_t i = 0; copy && i < texts->count; i++)
        if (texts->items[i].listed && is_same_file(texts->items[i].path, copy))
            texts->items[i].left_out = true;
    free(copy);
}

/* --- applying --- */

static bool apply(struct agent_config *config, const struct config_text *text, struct buffer *error)
{
    size_t start = error->size;
    if (text->error.size > 0)
        return buffer_append_span(error, buffer_span(&text->error)) && false;
    config->has_read_file = true;
    config->origin = text->path;
    bool good = agent_config_decode(config, buffer_span(&text->contents), error);
    config->origin = NULL;
    return good || buffer_introduce(error, start, "Error decoding '%s': ", text->path);
}

bool config_texts_apply(struct config_texts *texts, struct agent_config *config,
                        struct buffer *error)
{
    for (size_t i = 0; i < texts->count; i++)
        agent_config_leave_out_named(buffer_span(&texts->items[i].contents), texts);
    for (size_t i = 0; i < texts->count; i++)
        if (!texts->items[i].left_out && !apply(config, &texts->items[i], error))
            return false;
    return true;
}
