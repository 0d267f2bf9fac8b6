/* The main function of build/sim-engine, which runs simulations for build/serf-sim. Each input line
 * is a JSON request (scenario.py). Each output line is a result, or a progress report during a long
 * run. */
#include "scenario.h"

#include <stdlib.h>
#include <time.h>

/* Writes the object as one line and releases it. Exits if the reader is gone. */
static void write_line(json_t *object)
{
    if (!object || json_dumpf(object, stdout, JSON_COMPACT) != 0 || putchar('\n') == EOF ||
        fflush(stdout) != 0)
        exit(2);
    json_decref(object);
}

/* Reports progress, at most once a second. */
static void write_progress(const struct simulation *simulation)
{
    static time_t last;
    const struct view_table *views = &simulation->checker->views;
    double pairs = (double)views->running * views->running;
    if (last == time(NULL))
        return;
    last = time(NULL);
    write_line(json_pack("{s:{s:f, s:i, s:f, s:I}}", "progress", "virtual_seconds",
                         (double)simulation->now / (double)NANOSECONDS_PER_S, "running",
                         views->running, "right",
                         pairs > 0 ? (double)views->current_sum / pairs : 1, "steps",
                         (json_int_t)simulation->counts.steps));
}

int main(void)
{
    char *line = NULL;
    size_t capacity = 0;
    while (getline(&line, &capacity, stdin) > 0) {
        json_t *request = json_loads(line, JSON_ALLOW_NUL, NULL);
        const json_t *descriptor = json_object_get(request, "trace");
        FILE *trace = descriptor ? fdopen((int)json_integer_value(descriptor), "w") : NULL;
        json_t *result = run_request(request, trace, write_progress);
        if (trace && (ferror(trace) | fclose(trace)))
            json_object_set_new(result, "trace_failed", json_true());
        write_line(result);
        json_decref(request);
    }
    free(line);
    return 0;
}
