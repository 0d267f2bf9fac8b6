/* Finds the first word of a script, and looks at that file as execve would. */
#include "handler_program.h"

#include "background.h"
#include "system_error.h"
#include "words.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { SHEBANG_SIZE_MAX = 256 }; /* as in Linux */
enum { FAULT_SIZE_MAX = 2 * PATH_MAX };

const char windows_interpreter_fault[] =
    "it has Windows line endings, so its interpreter is not found; remove the carriage returns: "
    "sed -i 's/\\r$//' FILE";

/* Returns what follows "#!" in the first line, which is read into `line`, or an empty span. It
 * avoids stdio, because exit would wait for the lock of a stream that a stuck thread is reading. */
static struct span read_shebang(const char *path, char line[SHEBANG_SIZE_MAX])
{
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return SPAN_EMPTY; /* executable but not readable */
    ssize_t size = read(file, line, SHEBANG_SIZE_MAX - 1);
    close(file);
    line[size > 0 ? size : 0] = '\0';
    char *newline = strchr(line, '\n');
    if (newline)
        newline[1] = '\0';
    return strncmp(line, "#!", 2) == 0 ? span_text(line + 2) : SPAN_EMPTY;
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

static bool check_script(const char *script, struct buffer *error)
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

/* The thread may outlive its caller, so it uses only what the job owns. */
struct program_job {
    struct text_list scripts, faults;
};

static void check_scripts(void *context)
{
    struct program_job *job = context;
    for (size_t i = 0; i < job->scripts.count; i++) {
        BUFFER(fault, FAULT_SIZE_MAX);
        check_script(job->scripts.values[i], &fault);
        if (!text_list_append(&job->faults, span_text(buffer_text(&fault))))
            return;
    }
}

static void job_free(void *context)
{
    struct program_job *job = context;
    text_list_fini(&job->scripts);
    text_list_fini(&job->faults);
    free(job);
}

/* Returns NULL if memory runs out. */
static struct program_job *job_new(const struct text_list *scripts)
{
    struct program_job *job = calloc(1, sizeof *job);
    for (size_t i = 0; job && i < scripts->count; i++)
        if (!text_list_append(&job->scripts, span_text(scripts->values[i]))) {
            job_free(job);
            return NULL;
        }
    return job;
}

static void run_job(struct loop *loop, const struct text_list *scripts, uint64_t timeout,
                    struct text_list *faults)
{
    struct program_job *job = job_new(scripts);
    if (!job)
        return;
    struct background *worker = background_new(loop, check_scripts, NULL, job);
    if (worker)
        background_run(worker);
    if (worker && background_wait(worker, loop_now() + timeout)) {
        *faults = job->faults;
        job->faults = (struct text_list){};
    }
    if (background_free(worker, job_free))
        job_free(job);
}

void handler_programs_check(const struct text_list *scripts, uint64_t timeout,
                            struct text_list *faults)
{
    /* A worker needs a loop, and at startup the agent has none yet. This one never runs. */
    struct loop *loop = scripts->count > 0 ? loop_new() : NULL;
    if (!loop)
        return;
    run_job(loop, scripts, timeout, faults);
    loop_free(loop);
}
