/* Finds the first word of a script, and looks at that file as execve would. */
#include "handler_program.h"

#include "system_error.h"
#include "words.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { SHEBANG_SIZE_MAX = 256 }; /* as in Linux */

const char windows_interpreter_fault[] =
    "it has Windows line endings, so its interpreter is not found; remove the carriage returns: "
    "sed -i 's/\\r$//' FILE";

/* Returns what follows "#!" in the first line, which is read into `line`, or an empty span. */
static struct span read_shebang(const char *path, char line[SHEBANG_SIZE_MAX])
{
    FILE *file = fopen(path, "re");
    if (!file)
        return SPAN_EMPTY; /* executable but not readable */
    bool found = fgets(line, SHEBANG_SIZE_MAX, file) && strncmp(line, "#!", 2) == 0;
    fclose(file);
    return found ? span_text(line + 2) : SPAN_EMPTY;
}

bool has_windows_interpreter(const char *path)
{
    char line[SHEBANG_SIZE_MAX];
    return span_ends_with(read_shebang(path, line), "\r\n");
}

static bool check_interpreter(const char *path, struct buffer *error)
{
    char line[SHEBANG_SIZE_MAX], interpreter[SHEBANG_SIZE_MAX];
    struct span shebang = read_shebang(path, line), word = take_word(&shebang);
    if (word.size == 0)
        return true;
    snprintf(interpreter, sizeof interpreter, "%.*s", SPAN_PRINT(word));
    if (access(interpreter, X_OK) == 0)
        return true;
    return buffer_refuse(
        error,
        "its interpreter %s is missing or not executable; install it, or correct the first line",
        interpreter);
}

static bool check_file(const char *path, struct buffer *error)
{
    struct stat status;
    if (stat(path, &status) != 0)
        return buffer_refuse(error, "%s; %s", system_error_text(errno),
                             errno == EACCES ? "let the agent's user enter its directory"
                                             : "correct the path, or install the program");
    if (!S_ISREG(status.st_mode))
        return buffer_refuse(error, "it is not a regular file; correct the path");
    if (access(path, X_OK) != 0)
        return buffer_refuse(error, "it is not executable; run chmod +x");
    if (has_windows_interpreter(path))
        return buffer_refuse(error, "%s", windows_interpreter_fault);
    return check_interpreter(path, error);
}

/* Returns the first word without its quotes, or an empty span if the shell would change it. */
static struct span plain_first_word(const char *script)
{
    script += strspn(script, " \t\n");
    bool quoted = *script == '\'' || *script == '"';
    const char *word = script + quoted;
    size_t size = strcspn(word, quoted ? "'\"$`\\" : " \t\n;&|<>'\"$`\\()*?[{~=#,");
    if (quoted && word[size] != *script)
        return SPAN_EMPTY;
    char next = word[size + quoted];
    return next == '\0' || strchr(" \t\n;&|<>", next) ? span_make(word, size) : SPAN_EMPTY;
}

bool handler_program_check(const char *script, struct buffer *error)
{
    BUFFER(path, PATH_MAX);
    size_t start = error->size;
    struct span word = plain_first_word(script);
    bool has_fallback = strstr(script, "||") != NULL;
    if (has_fallback || !span_contains(word, "/") || !buffer_append_span(&path, word))
        return true;
    if (check_file(buffer_text(&path), error))
        return true;
    return buffer_introduce(error, start, "'%s' cannot run: ", buffer_text(&path));
}
