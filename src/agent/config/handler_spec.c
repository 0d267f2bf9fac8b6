/* Parses event handler strings and directories.
 *
 * The first "=" ends the list of events, so a script that contains "=" normally needs the prefix
 * "*=". If the text before the "=" cannot be a list of events, as in "/usr/bin/notify --to=ops",
 * the whole string is the script. A word that could be a misspelled event is an error, because
 * otherwise the handler would silently run for every event, or for none. */
#include "handler_spec.h"

#include "handler_program.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { TEXT_SIZE_MAX = 64 * 1024 };

/* --- one handler --- */

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t';
}

/* Returns whether the text before the first "=" is clearly part of a command rather than a
 * misspelled list of events. */
static bool is_command(struct span front)
{
    struct event_key filter;
    size_t end = 0;
    while (end < front.size && !is_blank(front.data[end]) && front.data[end] != ',')
        end++;
    struct span word = span_make(front.data, end);
    bool path = end > 0 && memchr(front.data, '/', end);
    bool arguments = end > 0 && end < front.size && is_blank(front.data[end]);
    return (path || arguments) && !event_filter_read(&filter, word) &&
           !span_starts_with(word, "member-") && !span_starts_with(word, "user") &&
           !span_starts_with(word, "query");
}

static bool refuse_event(const struct handler_spec *spec, struct span word, struct buffer *error)
{
    struct event_key filter;
    struct span bare = span_trim(word, " \t");
    buffer_printf(error, "Event '%.*s' invoking '%s'; ", SPAN_PRINT(word), spec->script);
    if (bare.size < word.size && event_filter_read(&filter, bare))
        return buffer_refuse(error,
                             "remove the space: write '%.*s', with only a comma between events",
                             SPAN_PRINT(bare));
    return buffer_refuse(
        error, "the text before the first \"=\" must list events such as member-join, user:NAME, "
               "query:NAME or *; if the script itself contains \"=\", write '*=SCRIPT'");
}

static bool parse(struct handler_spec *spec, struct buffer *error)
{
    const char *equals = strchr(spec->text, '=');
    struct span list = span_make(spec->text, equals ? (size_t)(equals - spec->text) : 0);
    spec->script = equals ? equals + 1 : spec->text;
    if (is_command(list)) {
        spec->script = spec->text;
        list = SPAN_EMPTY;
    }
    struct span unknown;
    switch (event_filters_read(&spec->filters, list, HANDLER_FILTERS_MAX, &unknown)) {
    case EVENT_FILTERS_OK:
        return true;
    case EVENT_FILTERS_UNKNOWN:
        return refuse_event(spec, unknown, error);
    case EVENT_FILTERS_TOO_MANY:
        buffer_printf(error, "%zu events invoking '%s'; the limit for one handler is %d",
                      spec->filters.count, spec->script, HANDLER_FILTERS_MAX);
        break;
    case EVENT_FILTERS_NO_MEMORY:
        buffer_append_text(error, "out of memory");
        break;
    }
    return false;
}

bool handler_spec_parse(struct handler_spec *spec, const char *text, struct buffer *error)
{
    *spec = (struct handler_spec){.text = strdup(text)};
    if (!spec->text)
        buffer_append_text(error, "out of memory");
    if (spec->text && parse(spec, error))
        return true;
    handler_spec_fini(spec);
    return false;
}

/* Finds the second script in "/a.sh,/b.sh" or "/a.sh, /b.sh". Command names do not contain
 * commas. */
static const char *after_comma(const char *script)
{
    size_t size = strcspn(script, " \t\n;&|()<>\"'`$=");
    const char *comma = memchr(script, ',', size);
    const char *next = comma ? comma + 1 + strspn(comma + 1, ", \t") : "";
    return *next ? next : NULL;
}

const char *handler_spec_next(const struct handler_spec *spec)
{
    for (const char *p = spec->script; (p = strpbrk(p, ",; \t\n"));) {
        bool blank = is_blank((uint8_t)*p);
        p += strspn(p, ",; \t\n");
        struct event_key filter;
        struct span word = span_make(p, strcspn(p, ",;= \t\n"));
        bool plain = span_equal_text(word, "user") || span_equal_text(word, "query");
        if (p[word.size] == '=' && event_filter_read(&filter, word) && !(blank && plain))
            return p;
    }
    return after_comma(spec->script);
}

void handler_spec_fini(struct handler_spec *spec)
{
    free(spec->filters.items);
    free(spec->text);
    *spec = (struct handler_spec){};
}

/* --- a directory of handlers --- */

/* An unrecognized file is an error, since otherwise no one would notice that it never runs.
 * Symbolic links are followed and hidden names are ignored, because Kubernetes mounts a ConfigMap
 * as links into a hidden directory. */

static bool is_backup(const char *name)
{
    static const char *const ends[] = {"~",    ".bak",       ".orig",     ".old",      ".save",
                                       ".swp", ".dpkg-dist", ".dpkg-new", ".dpkg-old", ".rej",
                                       ".swo", ".rpmnew",    ".rpmsave",  ".tmp"};
    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++)
        if (span_ends_with(span_text(name), ends[i]))
            return true;
    return name[0] == '#';
}

/* Converts a file name to an event filter: "user-deploy" becomes "user:deploy". It does not check
 * that the event exists. */
static void append_event(struct buffer *out, const char *name)
{
    static const char *const kinds[] = {"user-", "query-"};
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        size_t size = strlen(kinds[i]);
        if (strncmp(name, kinds[i], size) != 0 || !name[size])
            continue;
        buffer_append(out, name, size - 1);
        buffer_printf(out, ":%s", name + size);
        return;
    }
    buffer_append_text(out, strcmp(name, "all") == 0 ? "*" : name);
}

/* Appends the path as a shell word, in single quotes if it contains special characters. */
static void append_script(struct buffer *out, const char *path)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                "/._-+:@%";
    if (path[strspn(path, plain)] == '\0') {
        buffer_append_text(out, path);
        return;
    }
    buffer_append_u8(out, '\'');
    for (; *path; path++)
        if (*path == '\'')
            buffer_append_text(out, "'\\''");
        else
            buffer_append_u8(out, (uint8_t)*path);
    buffer_append_u8(out, '\'');
}

static bool names_event(const char *name)
{
    struct handler_spec spec;
    BUFFER(text, TEXT_SIZE_MAX);
    append_event(&text, name);
    buffer_append_text(&text, "=x");
    bool good =
        !strpbrk(name, ",=*:") && handler_spec_parse(&spec, buffer_text(&text), IGNORED_ERROR);
    if (good)
        handler_spec_fini(&spec);
    return good;
}

/* Returns NULL if the file is a usable handler, otherwise the problem and its fix. */
static const char *find_fault(const char *path, const char *name)
{
    struct stat status;
    if (!names_event(name))
        return "it is not named after an event; rename it to member-join, member-leave, "
               "member-failed, "
               "member-update, member-reap, user, user-NAME, query, query-NAME or all, or remove "
               "it from the directory";
    if (stat(path, &status) != 0)
        return errno == ENOENT ? "it is a broken symbolic link; correct or remove it"
                               : strerror(errno);
    if (!S_ISREG(status.st_mode))
        return "it is not a regular file; remove it from the directory";
    if (access(path, X_OK) != 0)
        return "it is not executable; run chmod +x, or remove it from the directory";
    if (has_windows_interpreter(path))
        return windows_interpreter_fault;
    return NULL;
}

static bool refuse_file(const char *path, const char *fault, struct buffer *error)
{
    buffer_append_text(error, "Invalid handler_dir: ");
    buffer_append_quoted(error, span_text(path));
    return buffer_refuse(error, ": %s", fault);
}

static bool append_handler(struct text_list *handlers, const char *path, const char *name)
{
    BUFFER(text, TEXT_SIZE_MAX);
    append_event(&text, name);
    buffer_append_u8(&text, '=');
    append_script(&text, path);
    return !text.failed && text_list_append(handlers, buffer_span(&text));
}

static bool take_file(const char *directory, const char *name, struct text_list *handlers,
                      config_notice *notice, void *context, struct buffer *error)
{
    BUFFER(path, TEXT_SIZE_MAX);
    BUFFER(line, TEXT_SIZE_MAX);
    buffer_printf(&path, "%s/%s", directory, name);
    bool backup = is_backup(name), good = true;
    const char *fault = backup || name[0] == '.' ? NULL : find_fault(buffer_text(&path), name);
    if (backup && notice) {
        buffer_append_text(&line, "Warning: handler_dir: ");
        buffer_append_quoted(&line, buffer_span(&path));
        buffer_append_text(&line, " is ignored: it is a backup or temporary file");
        notice(context, buffer_text(&line));
    } else if (fault) {
        good = refuse_file(buffer_text(&path), fault, error);
    } else if (!backup && name[0] != '.' && !append_handler(handlers, buffer_text(&path), name)) {
        good = refuse_file(buffer_text(&path), "out of memory", error);
    }
    return good;
}

bool handler_dir_read(const char *path, struct text_list *handlers, config_notice *notice,
                      void *context, struct buffer *error)
{
    struct dirent **entries = NULL;
    size_t before = handlers->count;
    int count = scandir(path, &entries, NULL, alphasort);
    if (count < 0)
        return refuse_file(path, strerror(errno), error);
    bool good = true;
    for (int i = 0; i < count; i++) {
        if (good && handlers->count - before >= HANDLER_DIR_SCRIPTS_MAX)
            good = refuse_file(path, "it has more than 1,024 scripts", error);
        good = good && take_file(path, entries[i]->d_name, handlers, notice, context, error);
        free(entries[i]);
    }
    free(entries);
    while (!good && handlers->count > before)
        free(handlers->values[--handlers->count]);
    return good;
}
