/* `serf setup proxy`: runs HAProxy in front of a service, and checks its health.
 *
 * serf-proxy@NAME.service is HAProxy, and serf-proxy-render@NAME.service keeps its configuration up to
 * date. They are separate so that HAProxy serves on whatever happens to cserf. The proxy is itself the
 * service NAME-proxy, which is how every member learns that it is down. */
#include "declared_service.h"
#include "files.h"
#include "listener_lookup.h"
#include "loop.h"
#include "member_template.h"
#include "service_instance.h"
#include "sockets.h"

#include <time.h>
#include <unistd.h>

#define SERVICE_NAME(name) FORMATTED("%s-proxy", name)
#define SERVICE_FILE(name) FORMATTED(CONFIG_DIRECTORY "/proxy-%s.json", name)
#define OPTIONS_FILE(name) FORMATTED(CONFIG_DIRECTORY "/proxy-%s.conf", name)
#define PROXY_UNIT(name)   FORMATTED("serf-proxy@%s.service", name)
#define RENDER_UNIT(name)  FORMATTED("serf-proxy-render@%s.service", name)
#define REMOVE_RENDERED(name)                                                                      \
    FORMATTED("cd /var/lib/serf-proxy && rm -f %s.cfg .%s.cfg.serf-run || true", name, name)
/* systemd removes these two when their units stop. */
#define PROXY_DIRECTORY(name) FORMATTED("/run/serf-proxy/%s", name)
#define STATUS_FILE(name)     FORMATTED("/run/serf-proxy-render/%s/status", name)

#define LISTEN_TEXT(listen)                                                                        \
    ((listen)->address_size ? ENDPOINT_TEXT(listen) : FORMATTED(":%u", (listen)->port))

#define BOOT_GRACE_NS     (5 * NANOSECONDS_PER_S) /* the renderer starts after the agent */
#define RENDER_TIMEOUT_NS (60 * NANOSECONDS_PER_S)
enum { STATUS_AGE_MAX_S = 150 }; /* serf render writes it once a minute */

/* --- the health check --- */

/* Gives a renderer that has only just started until `deadline` for its first update. */
static bool check_rendering(const char *name, uint64_t deadline, struct buffer *error)
{
    struct stat status;
    while (access(STATUS_FILE(name), F_OK) != 0 && change_pause(deadline))
        continue;
    if (stat(STATUS_FILE(name), &status) != 0)
        buffer_append_text(error, "it is not running");
    else if (status.st_size > 0)
        file_read(STATUS_FILE(name), error, error);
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

bool proxy_check(const struct setup_options *options, struct buffer *error)
{
    if (!is_directory(PROXY_DIRECTORY(options->name)) || has_no_listener(options->proxy.listen))
        return buffer_refuse(error, "HAProxy is down; see systemctl status %s",
                             PROXY_UNIT(options->name));
    return check_rendering(options->name, loop_now() + BOOT_GRACE_NS, error);
}

/* --- validation --- */

static bool check_configuration(const struct proxy_spec *spec, struct buffer *error)
{
    BUFFER(text, TEMPLATE_SIZE_MAX);
    BUFFER(rendered, RENDERED_SIZE_MAX);
    BUFFER(output, SYSTEM_OUTPUT_SIZE_MAX);
    if (!system_succeeds("command -v haproxy"))
        return buffer_refuse(
            error, "haproxy is not installed; on Debian, run \"sudo apt install haproxy\"");
    if (spec->certificate && access(spec->certificate, R_OK) != 0)
        return buffer_refuse(error, "cannot read the certificate %s: %s", spec->certificate,
                             strerror(errno));
    proxy_template_write(spec, &text);
    struct member_template *template = member_template_new(buffer_span(&text), NULL, error);
    if (!template)
        return false;
    member_template_render(template, &(struct member_list){0}, ESCAPE_WORD, &rendered, NULL);
    member_template_free(template);
    return system_capture("haproxy -c -f /dev/stdin", buffer_span(&rendered), &output) ||
           buffer_refuse(error, "HAProxy rejects the configuration%s:\n%s",
                         spec->certificate ? "; -cert needs a PEM certificate, with its private "
                                             "key in the same file or in FILE.key"
                                           : "",
                         buffer_text(&output));
}

static bool check_port_is_free(const struct endpoint *listen, struct buffer *error)
{
    int listener = bound_socket_open(SOCK_STREAM, listen, &(int){0}, error);
    if (listener < 0)
        return buffer_refuse(error, "; %schoose another address or port with -listen",
                             error->code == ERROR_ADDRESS_IN_USE
                                 ? "stop the program that \"ss -ltnp\" shows there (with -remove, "
                                   "if it is another proxy of serf setup), or "
                                 : "");
    close(listener);
    return true;
}

/* Returns whether the proxy is running with an option that ends like this. */
static bool runs_with(const char *name, const char *ending)
{
    BUFFER(text, CHANGE_FILE_SIZE_MAX);
    const char *found = file_read(OPTIONS_FILE(name), &text, IGNORED_ERROR)
                            ? strstr(buffer_text(&text), ending)
                            : NULL;
    return found && strchr(" \"\r\n", found[strlen(ending)]) && is_directory(PROXY_DIRECTORY(name));
}

/* --- setting it up --- */

static bool plan_proxy(struct setup *setup)
{
    const struct proxy_spec *spec = &setup->options->proxy;
    const char *name = spec->service, *listen = LISTEN_TEXT(&spec->listen);
    json_t *definition = json_pack(
        "{s:s}", "check", FORMATTED("serf setup check-proxy '-listen=%s' %s", listen, name));
    if (endpoint_is_any(&spec->listen)) /* otherwise it may not be at the member's address */
        json_object_set_new(definition, "port", json_integer(spec->listen.port));
    return declared_service_plan(setup, SERVICE_FILE(name), SERVICE_NAME(name), definition, NULL) &&
           unit_options_plan(setup, OPTIONS_FILE(name),
                             FORMATTED("-listen=%s%s%s", listen,
                                       spec->tcp           ? " -tcp"
                                       : spec->certificate ? " -cert="
                                                           : "",
                                       text_or_empty(spec->certificate)));
}

/* The renderer reloads a running HAProxy. One that moves to another address is stopped first, and if
 * the move fails, resumed once the old configuration has been rendered again. */
static bool start_proxy(struct setup *setup, bool moves)
{
    struct machine_change *change = &setup->change;
    const char *name = setup->options->name;
    bool changed = change_is_planned(change, OPTIONS_FILE(name));
    if (changed && access(OPTIONS_FILE(name), F_OK) != 0 &&
        !change_run(change, NULL, REMOVE_RENDERED(name)))
        return false;
    const char *resume =
        FORMATTED("timeout 60 sh -c 'until [ -e %s ]; do sleep 0.1; done'; systemctl start %s",
                  STATUS_FILE(name), PROXY_UNIT(name));
    if (changed && moves && is_directory(PROXY_DIRECTORY(name)) &&
        !change_run(change, FORMATTED("systemctl stop %s", PROXY_UNIT(name)), resume))
        return false;
    if (!change_apply(change) || !change_start_unit(change, RENDER_UNIT(name), changed))
        return false;
    return check_rendering(name, loop_now() + RENDER_TIMEOUT_NS, setup->error) &&
           change_start_unit(change, PROXY_UNIT(name), false) &&
           (!changed || proxy_check(setup->options, setup->error));
}

/* A proxy can only use the instances that have a port. */
static void report_instances(struct setup *setup, const char *name)
{
    size_t healthy = 0, without_port = 0;
    for (size_t i = 0; i < setup->members.count; i++) {
        struct service instance;
        if (instance_find(&setup->members.members[i], name, &instance) &&
            fit_for_traffic(instance.fitness))
            ++*(instance.port ? &healthy : &without_port);
    }
    buffer_printf(&setup->report, ", in front of %zu healthy instance%s of %s.\n", healthy,
                  healthy == 1 ? "" : "s", name);
    if (without_port > 0) {
        buffer_printf(&setup->report,
                      "Warning: it cannot use the instances without a port (%zu); repeat \"serf "
                      "setup service\" there with -port.\n",
                      without_port);
    } else if (healthy == 0) {
        buffer_append_text(&setup->report, "Warning: ");
        instances_explain_outage(&setup->members, name, &setup->report);
        buffer_printf(&setup->report,
                      "\nIf the name is wrong, run \"sudo serf setup proxy -remove %s\".\n", name);
    }
}

static bool add_proxy(struct setup *setup)
{
    const struct proxy_spec *spec = &setup->options->proxy;
    const char *name = spec->service, *listen = LISTEN_TEXT(&spec->listen);
    const char *protocol = spec->tcp ? "TCP" : spec->certificate ? "HTTPS" : "HTTP";
    bool keeps_port = runs_with(name, FORMATTED(":%u", spec->listen.port));
    BUFFER(problem, CLI_ERROR_SIZE_MAX);
    if (!check_configuration(spec, setup->error) || !plan_proxy(setup) ||
        !(keeps_port ? bound_socket_check : check_port_is_free)(&spec->listen, setup->error) ||
        !start_proxy(setup, !runs_with(name, FORMATTED("=%s", listen))) ||
        !declared_service_load(setup, SERVICE_FILE(name), SERVICE_NAME(name), &problem))
        return false;
    if (runs_with(name, FORMATTED("=%s", listen)))
        buffer_printf(&setup->report, "HAProxy is listening for %s on %s", protocol, listen);
    else
        buffer_append_text(&setup->report, "HAProxy is running with your edited options");
    report_instances(setup, name);
    if (problem.size > 0)
        buffer_printf(&setup->report, "Warning: the agent does not list the proxy as healthy: %s\n",
                      buffer_text(&problem));
    return true;
}

static bool remove_proxy(struct setup *setup)
{
    const char *name = setup->options->name;
    return unit_options_plan(setup, OPTIONS_FILE(name), NULL) &&
           declared_service_remove(setup, SERVICE_FILE(name), SERVICE_NAME(name)) &&
           change_disable_unit(&setup->change, RENDER_UNIT(name)) &&
           change_disable_unit(&setup->change, PROXY_UNIT(name)) &&
           change_run(&setup->change, REMOVE_RENDERED(name), NULL);
}

bool setup_proxy(const struct setup_options *options, struct buffer *error)
{
    BUFFER(text, TEMPLATE_SIZE_MAX);
    if (!options->print)
        return setup_perform(options->remove ? remove_proxy : add_proxy, options, error);
    proxy_template_write(&options->proxy, &text);
    put_buffer(stdout, &text);
    return true;
}
