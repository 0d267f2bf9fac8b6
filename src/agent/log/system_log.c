/* A log subscriber that writes to the syslog socket. It does not use syslog(3), which can block.
 *
 * When the syslog daemon restarts, the old socket fails, so every line reconnects if necessary. */
#include "system_log.h"

#include "plural.h"
#include "unix_socket.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum {
    TIME_SIZE = sizeof("2026/11/22 13:44:42 ") - 1, /* the timestamp that starts a line */
    FRAME_SIZE_MAX = LOG_LINE_SIZE_MAX + 128,
};

const char *const system_log_paths[] = {"/dev/log", "/var/run/syslog", "/var/run/log", NULL};

struct system_log {
    struct log_subscriber subscriber;
    struct agent_log *log;
    const char *const *paths;
    int facility;
    int descriptor; /* -1: not connected */
    uint64_t lost;  /* lines dropped since the last successful send */
    struct buffer frame;
};

const char *const system_log_facilities[] = {
    "KERN",   "USER",     "MAIL",   "DAEMON", "AUTH",   "SYSLOG", "LPR", "NEWS",   "UUCP",
    "CRON",   "AUTHPRIV", "FTP",    " ",      " ",      " ",      " ",   "LOCAL0", "LOCAL1",
    "LOCAL2", "LOCAL3",   "LOCAL4", "LOCAL5", "LOCAL6", "LOCAL7", NULL,
};

/* Maps levels to the syslog severities that HashiCorp Serf uses: DEBUG is sent as "info", and INFO
 * as "notice". */
static int severity(enum log_level level)
{
    static const int severities[] = {
        [LOG_LEVEL_TRACE] = 7, [LOG_LEVEL_DEBUG] = 6, [LOG_LEVEL_INFO] = 5,
        [LOG_LEVEL_WARN] = 4,  [LOG_LEVEL_ERR] = 3,
    };
    return severities[level];
}

/* --- the socket --- */

static bool connect_any(struct system_log *system_log)
{
    static const int types[] = {SOCK_DGRAM, SOCK_STREAM};
    for (size_t t = 0; t < 2; t++)
        for (const char *const *path = system_log->paths; *path; path++) {
            system_log->descriptor = unix_socket_connect(*path, types[t]);
            if (system_log->descriptor >= 0)
                return true;
        }
    return false;
}

static void disconnect(struct system_log *system_log)
{
    if (system_log->descriptor >= 0)
        close(system_log->descriptor);
    system_log->descriptor = -1;
}

/* Returns true if the whole frame was sent. Any failure except a full queue disconnects. */
static bool send_once(struct system_log *system_log, struct span frame)
{
    ssize_t sent;
    do
        sent = send(system_log->descriptor, frame.data, frame.size, MSG_NOSIGNAL);
    while (sent < 0 && errno == EINTR);
    if (sent == (ssize_t)frame.size)
        return true;
    if (sent >= 0 || (errno != EAGAIN && errno != ENOBUFS && errno != EMSGSIZE))
        disconnect(system_log);
    return false;
}

static bool send_frame(struct system_log *system_log, struct span frame)
{
    bool fresh = system_log->descriptor < 0;
    if (fresh && !connect_any(system_log))
        return false;
    if (send_once(system_log, frame))
        return true;
    return !fresh && system_log->descriptor < 0 && connect_any(system_log) &&
           send_once(system_log, frame);
}

/* --- lines --- */

static void compose(struct system_log *system_log, enum log_level level, struct span text)
{
    time_t now = time(NULL);
    struct tm local;
    char stamp[32] = "";
    if (localtime_r(&now, &local))
        strftime(stamp, sizeof(stamp), "%b %e %H:%M:%S", &local);
    buffer_reset(&system_log->frame);
    buffer_printf(&system_log->frame,
                  "<%d>%s serf[%d]: ", system_log->facility * 8 + severity(level), stamp,
                  (int)getpid());
    buffer_append_span(&system_log->frame, text);
    buffer_append_u8(&system_log->frame, '\n');
}

static bool write_line(struct system_log *system_log, enum log_level level, struct span text)
{
    compose(system_log, level, text);
    return send_frame(system_log, buffer_span(&system_log->frame));
}

static bool report_lost(struct system_log *system_log)
{
    if (system_log->lost == 0)
        return true;
    BUFFER(text, 128);
    buffer_printf(&text, "agent: %llu %s dropped here: syslog did not accept %s",
                  (unsigned long long)system_log->lost,
                  plural(system_log->lost, "line was", "lines were"),
                  plural(system_log->lost, "it", "them"));
    bool sent = write_line(system_log, LOG_LEVEL_WARN, buffer_span(&text));
    if (sent)
        system_log->lost = 0;
    return sent;
}

static void on_line(void *context, enum log_level level, struct span text)
{
    struct system_log *system_log = context;
    struct span rest = span_from(text, TIME_SIZE + strlen("[] ") + strlen(log_level_name(level)));
    if (!report_lost(system_log) || !write_line(system_log, level, rest))
        system_log->lost++;
}

static void refuse(const char *const *paths, struct buffer *error)
{
    buffer_append_text(error, "Unix syslog delivery error; no syslog daemon is listening on");
    for (const char *const *path = paths; *path; path++)
        buffer_printf(error, "%s %s", path == paths ? "" : ",", *path);
}

bool system_log_check(const char *const *paths, struct buffer *error)
{
    struct system_log system_log = {.paths = paths, .descriptor = -1};
    bool there = connect_any(&system_log);
    if (!there)
        refuse(paths, error);
    disconnect(&system_log);
    return there;
}

struct system_log *system_log_new(struct agent_log *log, int facility, const char *const *paths,
                                  struct buffer *error)
{
    struct system_log *system_log = allocate_or_refuse(sizeof *system_log, error);
    if (!system_log)
        return NULL;
    *system_log = (struct system_log){
        .subscriber = {.level = LOG_LEVEL_OF_OUTPUT, .line = on_line, .context = system_log},
        .log = log,
        .paths = paths,
        .facility = facility,
        .descriptor = -1,
    };
    if (!connect_any(system_log)) {
        refuse(paths, error);
        free(system_log);
        return NULL;
    }
    buffer_init(&system_log->frame, FRAME_SIZE_MAX);
    agent_log_subscribe(log, &system_log->subscriber);
    return system_log;
}

void system_log_free(struct system_log *system_log)
{
    if (!system_log)
        return;
    agent_log_unsubscribe(system_log->log, &system_log->subscriber);
    disconnect(system_log);
    buffer_fini(&system_log->frame);
    free(system_log);
}
