/* `serf setup proxy`: runs HAProxy in front of a service.
 *
 * serf-proxy@NAME.service is HAProxy, and serf-proxy-render@NAME.service keeps its configuration up to
 * date. They are separate so that HAProxy serves on whatever happens to cserf. The proxy is itself the
 * service NAME-proxy, which is how every member learns that it is down. */
#include "declared_service.h"
#include "files.h"
#include "haproxy_answers.h"
#include "loop.h"
#include "member_template.h"
#include "proxy_configuration.h"
#include "proxy_health.h"
#include "proxy_paths.h"
#include "proxy_ports.h"
#include "proxy_template.h"
#include "readable_text.h"
#include "rpc_address.h"
#include "running_haproxy.h"
#include "service_instance.h"
#include "sockets.h"
#include "template_mistakes.h"

#include <errno.h>
#include <time.h>
#include <unistd.h>

#define SERVICE_NAME(name) FORMATTED("%s-proxy", name)
#define REMOVE_STATE(name)                                                                         \
    FORMATTED("rm -f %s %s %s %s %s %s", PROXY_CONFIG_FILE(name), PROXY_RELOAD_MARK(name),         \
              PROXY_CONFIG_COPY(name), PROXY_RELOAD_MARK_COPY(name),                               \
              PROXY_PROBES_FILE(STATE_DIRECTORY, name),                                            \
              PROXY_PROBES_FILE(AGENT_RUNTIME_DIRECTORY, name))

#define LISTEN_TEXT(listen)                                                                        \
    ((listen)->address_size ? ENDPOINT_TEXT(listen) : FORMATTED(":%u", (listen)->port))

#define RENDER_TIMEOUT_NS (60 * NANOSECONDS_PER_S)
#define FIRST_CHECKS_NS   (10 * NANOSECONDS_PER_S) /* HAProxy needs up to four seconds */
#define PROBE_TIMEOUT_NS  (2 * NANOSECONDS_PER_S)  /* allows for a lost packet */

/* --- validation --- */

/* The version matters only after a rejection, because a user's template may suit an older HAProxy. */
static bool explain_rejection(const struct proxy_spec *spec, struct span complaint,
                              struct buffer *error)
{
    BUFFER(banner, SYSTEM_OUTPUT_SIZE_MAX);
    system_capture("haproxy -v", SPAN_EMPTY, &banner);
    struct span old_version = haproxy_unsupported_version(buffer_span(&banner));
    if (old_version.size > 0) {
        buffer_printf(error,
                      "this machine has HAProxy %.*s, but the proxy needs " HAPROXY_VERSION_MIN
                      " or later; install a newer one, or run the proxy on another machine",
                      SPAN_PRINT(old_version));
        if (!spec->own_template)
            return false;
        buffer_append_text(error, ".\n");
    }
    buffer_append_text(error, "HAProxy rejects the configuration");
    if (spec->certificate && span_contains(complaint, spec->certificate))
        buffer_append_text(error, "; -cert needs a PEM certificate, with its private key in the "
                                  "same file or in FILE.key");
    return buffer_refuse(error, ":\n%.*s", SPAN_PRINT(complaint));
}

static bool check_configuration(const struct proxy_spec *spec, struct span template,
                                struct buffer *error)
{
    BUFFER(rendered, RENDERED_SIZE_MAX);
    BUFFER(output, SYSTEM_OUTPUT_SIZE_MAX);
    if (!system_succeeds("command -v haproxy"))
        return buffer_refuse(error, "haproxy is not installed; install version " HAPROXY_VERSION_MIN
                                    " or later, for example with \"sudo apt install haproxy\" on "
                                    "Debian or \"sudo dnf install haproxy\" on Fedora");
    if (spec->certificate && access(spec->certificate, R_OK) != 0)
        return buffer_refuse(error, "cannot read the certificate %s: %s", spec->certificate,
                             strerror(errno));
    if (!member_template_render_empty(template, &rendered, error))
        return buffer_introduce(error, 0, "invalid template: ");
    if (spec->own_template && !template_check_mistakes(template, error))
        return buffer_introduce(error, 0, "cannot use the template %s: ", spec->own_template);
    if (system_capture("haproxy -c -f /dev/stdin", buffer_span(&rendered), &output))
        return true;
    return explain_rejection(spec, buffer_span(&output), error);
}

static bool check_port_is_free(const struct endpoint *listen, struct buffer *error)
{
    int listener = bound_socket_open(SOCK_STREAM, listen, &(int){}, error);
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
    const char *found = file_read(PROXY_OPTIONS_FILE(name), &text, IGNORED_ERROR)
                            ? strstr(buffer_text(&text), ending)
                            : NULL;
    return found && strchr(" \"\r\n", found[strlen(ending)]) && is_directory(PROXY_DIRECTORY(name));
}

static bool check_address(struct setup *setup)
{
    const struct proxy_spec *spec = &setup->options->proxy;
    bool has_port = runs_with(spec->service, FORMATTED(":%u", spec->listen.port));
    if (has_port ? !bound_socket_check(&spec->listen, setup->error)
                 : !check_port_is_free(&spec->listen, setup->error))
        return false;
    return proxy_ports_admit_proxy(setup, has_port);
}

/* --- setting it up --- */

static bool plan_options(struct setup *setup)
{
    const struct proxy_spec *spec = &setup->options->proxy;
    BUFFER(options, CHANGE_FILE_SIZE_MAX);
    buffer_printf(&options, "-listen=%s", LISTEN_TEXT(&spec->listen));
    if (spec->tcp)
        buffer_append_text(&options, " -tcp");
    if (spec->certificate)
        buffer_printf(&options, " -cert=%s", spec->certificate);
    if (spec->own_template)
        buffer_printf(&options, " -template=%s", PROXY_OWN_TEMPLATE_FILE(spec->service));
    if (spec->sticky)
        buffer_append_text(&options, " -sticky");
    if (spec->trust.count > 0) {
        buffer_append_text(&options, " -trust=");
        proxy_spec_write_trust(spec, &options);
    }
    if (options.failed)
        return buffer_refuse(setup->error, "out of memory");
    return unit_options_plan(setup, PROXY_OPTIONS_FILE(spec->service), buffer_text(&options));
}

/* The renderer gets a copy of the user's template, so an edit cannot freeze discovery: it takes effect
 * only through this command, which undoes it if HAProxy does not load it. NULL removes the copy. */
static bool plan_own_template(struct setup *setup, const char *template)
{
    const char *path = PROXY_OWN_TEMPLATE_FILE(setup->options->name);
    if (!template && !change_has_copy(path))
        return true;
    return change_plan(&setup->change, path, template, S_IFREG | 0600, 0);
}

static bool plan_proxy(struct setup *setup, const char *template)
{
    const struct proxy_spec *spec = &setup->options->proxy;
    const char *name = spec->service, *listen = LISTEN_TEXT(&spec->listen);
    if (spec->own_template && is_same_file(spec->own_template, PROXY_OWN_TEMPLATE_FILE(name)))
        return buffer_refuse(setup->error,
                             "serf setup keeps its own copy of the template in %s; move yours to "
                             "another path",
                             PROXY_OWN_TEMPLATE_FILE(name));
    json_t *definition =
        json_pack("{s:s}", "check", FORMATTED(PROXY_CHECK_PREFIX "'-listen=%s' %s", listen, name));
    if (endpoint_is_any(&spec->listen)) /* otherwise it may not be at the member's address */
        json_object_set_new(definition, "port", json_integer(spec->listen.port));
    if (!declared_service_plan(setup, PROXY_SERVICE_FILE(name), SERVICE_NAME(name), definition,
                               NULL))
        return false;
    if (!plan_own_template(setup, spec->own_template ? template : NULL))
        return false;
    return plan_options(setup);
}

static bool needs_restart(const struct proxy_spec *spec, struct span template)
{
    BUFFER(configuration, RENDERED_SIZE_MAX);
    if (!runs_with(spec->service, FORMATTED("=%s", LISTEN_TEXT(&spec->listen))))
        return true;
    return file_read(PROXY_CURRENT_CONFIGURATION(spec->service), &configuration, IGNORED_ERROR) &&
           template_needs_restart(template, buffer_span(&configuration));
}

/* If the change fails, HAProxy is resumed once the old configuration has been rendered again. */
static bool stop_for_restart(struct machine_change *change, const char *name)
{
    const char *resume =
        FORMATTED("timeout 60 sh -c 'until [ -e %s ]; do sleep 0.1; done'; systemctl start %s",
                  RENDER_STATUS_FILE(name), PROXY_UNIT(name));
    return change_run(change, FORMATTED("systemctl stop %s", PROXY_UNIT(name)), resume);
}

static bool check_listening(struct setup *setup)
{
    const struct proxy_spec *spec = &setup->options->proxy;
    if (proxy_check_listening(spec->service, &spec->listen, setup->error))
        return true;
    if (spec->own_template)
        buffer_printf(setup->error,
                      "\nIf your template does not bind %s, pass its address as -listen.",
                      LISTEN_TEXT(&spec->listen));
    return false;
}

/* The renderer reloads a running HAProxy. */
static bool start_proxy(struct setup *setup, bool restarts)
{
    struct machine_change *change = &setup->change;
    const char *name = setup->options->name;
    bool is_new = access(PROXY_OPTIONS_FILE(name), F_OK) != 0;
    bool changed = change_is_planned(change, PROXY_OPTIONS_FILE(name)) ||
                   change_is_planned(change, PROXY_OWN_TEMPLATE_FILE(name));
    bool must_stop = changed && restarts && is_directory(PROXY_DIRECTORY(name));
    if (is_new && !change_run(change, NULL, REMOVE_STATE(name)))
        return false;
    if (must_stop && !stop_for_restart(change, name))
        return false;
    if (!change_apply(change))
        return false;
    if (!change_start_unit(change, RENDER_UNIT(name), changed || !haproxy_can_be_asked(name)))
        return false;
    if (!proxy_check_rendering(name, loop_now() + RENDER_TIMEOUT_NS, setup->error))
        return false;
    if (!change_start_unit(change, PROXY_UNIT(name), false))
        return false;
    return !changed || check_listening(setup);
}

/* --- the report --- */

/* Waits until HAProxy has checked each of its servers once. Pending servers come last. */
static bool inspect_proxy(struct setup *setup, struct proxy_report *report)
{
    uint64_t deadline = loop_now() + FIRST_CHECKS_NS;
    do {
        if (!proxy_inspect(setup->options->name, PROBE_TIMEOUT_NS, report, setup->error))
            return false;
    } while (report->server_count > 0 && report->servers[report->server_count - 1].is_pending &&
             change_pause(deadline));
    return true;
}

static void report_blocked_server(struct setup *setup, const struct endpoint *server)
{
    buffer_append_text(&setup->report, "Warning: HAProxy cannot connect to ");
    for (size_t i = 0; i < setup->members.count; i++) {
        const struct rpc_member *member = &setup->members.members[i];
        const struct endpoint address = gossip_address(member);
        if (member_is_alive(member) && endpoint_address_equal(&address, server)) {
            buffer_append_readable(&setup->report, member->name);
            buffer_append_text(&setup->report, " at ");
            break;
        }
    }
    buffer_printf(&setup->report,
                  "%s. Let this machine through its firewall, and make the service listen on that "
                  "address.\n",
                  ENDPOINT_TEXT(server));
}

static void report_certificate(struct setup *setup, const struct proxy_certificate *certificate)
{
    char date[sizeof "2006-01-02 15:04 UTC"] = "";
    struct tm parts;
    if (gmtime_r(&(time_t){certificate->ends}, &parts))
        strftime(date, sizeof date, "%Y-%m-%d %H:%M UTC", &parts);
    buffer_printf(&setup->report,
                  "Warning: the certificate %s %s on %s. Renew it, and run \"sudo systemctl reload "
                  "%s\".\n",
                  certificate->file,
                  certificate_has_expired(certificate, time(NULL)) ? "expired" : "expires", date,
                  PROXY_UNIT(setup->options->name));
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

static void report_proxy(struct setup *setup, const struct proxy_report *report)
{
    const struct proxy_spec *spec = &setup->options->proxy;
    const char *listen = LISTEN_TEXT(&spec->listen);
    const char *protocol = spec->tcp ? "TCP" : spec->certificate ? "HTTPS" : "HTTP";
    if (!runs_with(spec->service, FORMATTED("=%s", listen)))
        buffer_append_text(&setup->report, "HAProxy is running with your edited options");
    else if (spec->own_template)
        buffer_printf(&setup->report, "HAProxy is listening on %s with your template", listen);
    else
        buffer_printf(&setup->report, "HAProxy is listening for %s on %s", protocol, listen);
    report_instances(setup, spec->service);
    for (size_t i = 0; i < report->server_count; i++)
        if (!report->servers[i].is_pending)
            report_blocked_server(setup, &report->servers[i].address);
    for (size_t i = 0; i < report->certificate_count; i++)
        report_certificate(setup, &report->certificates[i]);
    if (report->is_stale)
        buffer_append_text(
            &setup->report,
            "Warning: its list of servers is stale, because the disk does not answer.\n");
    if (*report->unsaved_reason)
        buffer_printf(&setup->report, "Warning: its configuration is only in memory: %s.\n",
                      report->unsaved_reason);
}

/* --- the subcommand --- */

static bool add_proxy(struct setup *setup)
{
    const struct proxy_spec *spec = &setup->options->proxy;
    const char *name = spec->service;
    struct proxy_report report;
    BUFFER(template, TEMPLATE_SIZE_MAX);
    BUFFER(problem, CLI_ERROR_SIZE_MAX);
    if (!proxy_template_write(spec, &template, setup->error))
        return false;
    if (!check_configuration(spec, buffer_span(&template), setup->error))
        return false;
    if (!plan_proxy(setup, buffer_text(&template)))
        return false;
    if (!check_address(setup))
        return false;
    if (!start_proxy(setup, needs_restart(spec, buffer_span(&template))))
        return false;
    if (!inspect_proxy(setup, &report))
        return false;
    bool works = proxy_check_listening(name, &spec->listen, IGNORED_ERROR);
    if (!declared_service_load(setup, PROXY_SERVICE_FILE(name), SERVICE_NAME(name), works,
                               &problem))
        return false;
    report_proxy(setup, &report);
    if (!template_follows_discovery(buffer_span(&template)))
        buffer_append_text(
            &setup->report,
            "Warning: the template has no {{each}} block, so HAProxy follows neither "
            "drains nor new instances.\n");
    if (problem.size > 0)
        buffer_printf(&setup->report, "Warning: the agent does not list the proxy as healthy: %s\n",
                      buffer_text(&problem));
    return true;
}

static bool remove_proxy(struct setup *setup)
{
    const char *name = setup->options->name;
    if (!unit_options_plan(setup, PROXY_OPTIONS_FILE(name), NULL))
        return false;
    if (!plan_own_template(setup, NULL))
        return false;
    if (!declared_service_remove(setup, PROXY_SERVICE_FILE(name), SERVICE_NAME(name)))
        return false;
    if (!change_disable_unit(&setup->change, RENDER_UNIT(name)))
        return false;
    if (!change_disable_unit(&setup->change, PROXY_UNIT(name)))
        return false;
    return change_run(&setup->change, REMOVE_STATE(name), NULL);
}

bool setup_proxy(const struct setup_options *options, struct buffer *error)
{
    BUFFER(text, TEMPLATE_SIZE_MAX);
    if (!options->print)
        return setup_perform(options->remove ? remove_proxy : add_proxy, options, error);
    if (!proxy_template_write(&options->proxy, &text, error))
        return false;
    put_buffer(stdout, &text);
    return true;
}
