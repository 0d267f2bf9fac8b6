/* `serf setup check-proxy`, the health check of the service NAME-proxy.
 *
 * It fails only if the proxy itself is broken. A server that HAProxy cannot reach, an expired
 * certificate or a faulty disk must not take the proxy out of discovery, so those go into the report
 * that the check prints for the agent (proxy_report.h). */
#include "proxy_health.h"

#include "array.h"
#include "files.h"
#include "listener_lookup.h"
#include "loop.h"
#include "proxy_configuration.h"
#include "proxy_paths.h"
#include "running_haproxy.h"
#include "server_probes.h"
#include "sockets.h"
#include "words.h"

#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define BOOT_GRACE_NS (5 * NANOSECONDS_PER_S) /* the renderer starts after the agent */
enum {
    STATUS_AGE_MAX_S = 150, /* serf render writes it once a minute */
    RELOAD_GRACE_S = 15,    /* for HAProxy to load a new file, even on a busy machine */
};

bool proxy_check_rendering(const char *name, uint64_t deadline, struct buffer *error)
{
    struct stat status;
    while (access(RENDER_STATUS_FILE(name), F_OK) != 0 && change_pause(deadline))
        continue;
    if (stat(RENDER_STATUS_FILE(name), &status) != 0)
        buffer_printf(error, "it is not running, or cannot use %s", PROXY_OPTIONS_FILE(name));
    else if (status.st_size > 0)
        file_read(RENDER_STATUS_FILE(name), error, error);
    else if (time(NULL) - status.st_mtime > STATUS_AGE_MAX_S)
        buffer_append_text(error, "it is stuck");
    else
        return true;
    return buffer_introduce(
        error, 0, "%s is not updating the configuration (see its journal): ", RENDER_UNIT(name));
}

/* Asks the kernel, because a connection would show up in the logs, and with -tcp in the server's too. */
static bool has_no_listener(struct endpoint address)
{
    int kernel;
    bool listening = true;
    if (endpoint_is_any(&address))
        endpoint_from_text(&address, address.address_size == 16 ? "::1" : "127.0.0.1",
                           address.port);
    if (listener_lookup_open(&kernel) != 0)
        return false;
    bool is_known = listener_lookup(kernel, &address, &listening) == 0;
    close(kernel);
    return is_known && !listening;
}

bool proxy_check_listening(const char *name, const struct endpoint *listen, struct buffer *error)
{
    if (is_directory(PROXY_DIRECTORY(name)) && !has_no_listener(*listen))
        return true;
    return buffer_refuse(error, "HAProxy is down; see systemctl status %s", PROXY_UNIT(name));
}

/* --- asking HAProxy --- */

static bool may_be_reloading(const char *name)
{
    struct stat file;
    return stat(PROXY_CURRENT_CONFIGURATION(name), &file) == 0 &&
           llabs(time(NULL) - file.st_mtime) <= RELOAD_GRACE_S;
}

static bool inspect_servers(const char *name, uint64_t probe_timeout, struct proxy_report *report,
                            struct buffer *error)
{
    BUFFER(answer, HAPROXY_ANSWER_SIZE_MAX);
    struct haproxy_server *servers = NULL, server;
    size_t count = 0;
    if (!haproxy_ask(name, "show stat", &answer, error))
        return false;
    struct span rows = buffer_span(&answer), header = take_field(&rows, "\n");
    if (haproxy_relay_is_unreachable(header, rows, name))
        return buffer_refuse(error,
                             "HAProxy cannot connect to its own relay, so POST requests fail; "
                             "look for chroot or a changed user in the template");
    bool good = true;
    while (good && haproxy_next_server(header, &rows, &server))
        good = array_append(&servers, &count, &server, sizeof server);
    report->is_empty = count == 0;
    server_probes_run(name, servers, count, probe_timeout);
    /* The report has a limit, so the servers that are down come first. */
    for (enum server_state state = SERVER_DOWN; state <= SERVER_PENDING; state++)
        for (size_t i = 0; i < count; i++)
            if (servers[i].state == state)
                proxy_report_add_server(report, &servers[i].address, state == SERVER_PENDING);
    free(servers);
    return good || buffer_refuse(error, "out of memory");
}

static bool inspect_certificate(const char *name, struct span file, struct proxy_report *report,
                                struct buffer *error)
{
    BUFFER(command, PATH_MAX);
    BUFFER(answer, HAPROXY_ANSWER_SIZE_MAX);
    int64_t begins, ends;
    buffer_append_text(&command, "show ssl cert ");
    for (size_t i = 0; i < file.size; i++) /* -cert can name a directory with any files */
        buffer_printf(&command, "%s%c", byte_is_one_of(file.data[i], " \t;\\") ? "\\" : "",
                      file.data[i]);
    if (!haproxy_ask(name, buffer_text(&command), &answer, error))
        return false;
    if (haproxy_time(haproxy_field(buffer_span(&answer), "notBefore"), &begins) &&
        haproxy_time(haproxy_field(buffer_span(&answer), "notAfter"), &ends) &&
        certificate_is_near_its_end(begins, ends, time(NULL)))
        proxy_report_add_certificate(report, file, ends);
    return true;
}

/* These are the certificates in HAProxy's memory, so a renewal without a reload does not count. */
static bool inspect_certificates(const char *name, struct proxy_report *report,
                                 struct buffer *error)
{
    BUFFER(list, HAPROXY_ANSWER_SIZE_MAX);
    if (!haproxy_ask(name, "show ssl cert", &list, error))
        return false;
    for (struct span rest = buffer_span(&list), file; take_line(&rest, &file);)
        if (span_starts_with(file, "/") && !inspect_certificate(name, file, report, error))
            return false;
    return true;
}

static void inspect_disk(const char *name, struct proxy_report *report)
{
    const struct disk_fallback fallback = proxy_fallback(name);
    BUFFER(reason, CLI_ERROR_SIZE_MAX);
    report->is_stale = disk_fallback_wait(&fallback) == DISK_STALLED;
    if (report->is_stale || !disk_fallback_is_in_use(&fallback, PROXY_CONFIG_FILE(name)))
        return;
    disk_fallback_explain(&fallback, &reason);
    proxy_report_set_unsaved(report, buffer_span(&reason));
}

static bool check_worker(const char *name, struct buffer *error)
{
    struct haproxy_worker worker;
    if (!haproxy_find_worker(name, &worker, error))
        return false;
    if (!worker.is_current && !may_be_reloading(name))
        return buffer_refuse(
            error, "HAProxy has not loaded the current configuration; see journalctl -u %s",
            PROXY_UNIT(name));
    return true;
}

/* With a file that 0.9.0 has stored, it takes an update and a reload until there is a socket. */
static bool awaits_stats_socket(const char *name)
{
    return !haproxy_can_be_asked(name) ||
           (access(PROXY_STATS_SOCKET(name), F_OK) != 0 && may_be_reloading(name));
}

bool proxy_inspect(const char *name, uint64_t probe_timeout, struct proxy_report *report,
                   struct buffer *error)
{
    *report = (struct proxy_report){};
    inspect_disk(name, report);
    if (!report->is_stale) { /* these read the configuration, which could block too */
        if (awaits_stats_socket(name))
            return true;
        if (!check_worker(name, error))
            return false;
    }
    return inspect_servers(name, probe_timeout, report, error) &&
           inspect_certificates(name, report, error);
}

/* While the renderer waits for the disk, its status grows old, or has yet to be written. */
static bool is_only_waiting_for_disk(const char *name)
{
    const struct disk_fallback fallback = proxy_fallback(name);
    struct stat status;
    bool has_failed = stat(RENDER_STATUS_FILE(name), &status) == 0 && status.st_size > 0;
    return !has_failed && disk_fallback_wait(&fallback) != DISK_IDLE;
}

/* A broken HAProxy also makes the renderer fail, so it is reported first. */
bool proxy_check(const struct setup_options *options, struct buffer *error)
{
    const char *name = options->name;
    struct proxy_report report;
    BUFFER(text, CLI_ERROR_SIZE_MAX);
    bool is_rendering = is_only_waiting_for_disk(name) ||
                        proxy_check_rendering(name, loop_now() + BOOT_GRACE_NS, &text);
    if (!proxy_check_listening(name, &options->proxy.listen, error) ||
        !proxy_inspect(name, HAPROXY_CONNECT_TIMEOUT_MS * NANOSECONDS_PER_MS, &report, error))
        return false;
    if (!is_rendering)
        return buffer_refuse(error, "%s", buffer_text(&text));
    proxy_report_write(&report, &text);
    put_buffer(stdout, &text);
    return true;
}
