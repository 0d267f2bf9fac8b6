/* `serf setup service`: declares a service, and with -deploy makes it deployable. */
#include "address_text.h"
#include "catch_up_unit.h"
#include "declared_service.h"
#include "duration.h"
#include "local_services.h"
#include "loop.h"
#include "proxy_ports.h"
#include "query_output.h"
#include "release_script.h"
#include "release_version.h"
#include "service_definition.h"
#include "service_instance.h"

#include <unistd.h>

#define SERVICE_FILE(name) FORMATTED(CONFIG_DIRECTORY "/service-%s.json", name)
#define OPTIONS_FILE(name) FORMATTED(DEPLOY_OPTIONS_FORMAT, name)
#define SCRIPT_UNIT(name)  FORMATTED("serf-deploy@%s.service", name)
#define SOCKET_UNIT(name)  FORMATTED("serf-deploy@%s.socket", name)

/* --- the report --- */

static void warn_about_listener(struct setup *setup, const char *address)
{
    int connection = rpc_dial(address, loop_now() + 2 * NANOSECONDS_PER_S,
                              &(struct rpc_open_failure){}, IGNORED_ERROR);
    if (connection >= 0)
        close(connection);
    else
        buffer_append_text(&setup->report,
                           "Warning: it accepts no TCP connection there. If it listens only on "
                           "127.0.0.1, other machines cannot reach it.\n");
}

static void warn_about_redirects(struct setup *setup)
{
    SCOPED(json_decrefp) json_t *report = local_services_fetch(setup->client, IGNORED_ERROR);
    const json_t *check;
    size_t i;
    json_array_foreach (json_object_get(report, "checks"), i, check) {
        int status = (int)json_integer_value(json_object_get(check, "redirect"));
        if (status != 0 && strcmp(local_services_text(check, "service"), setup->options->name) == 0)
            buffer_printf(&setup->report,
                          "Warning: its check only gets a redirect (HTTP %d), so a broken release "
                          "would pass too. Use the final URL, or send the Host and "
                          "X-Forwarded-Proto that the application expects with -header.\n",
                          status);
    }
}

/* This may be intended, as for virtual hosts or while a service is being renamed. */
static void mention_shared_port(struct setup *setup, const struct service *declared)
{
    struct member_health health = member_health_of(setup->self);
    for (struct service other; member_health_next_service(&health, &other);)
        if (other.port == declared->port && !service_name_equal(other.name, declared->name))
            buffer_printf(&setup->report,
                          "Notice: the service %.*s also has port %u on this machine, so the "
                          "clients of both reach the same application. If that is a mistake, "
                          "repeat this command with the right port.\n",
                          SPAN_PRINT(other.name), other.port);
}

static void report_service(struct setup *setup, struct buffer *problem)
{
    const char *name = setup->options->name;
    struct buffer *out = &setup->report;
    struct service service = {};
    struct endpoint address = gossip_address(setup->self);
    instance_find(setup->self, name, &service);
    address.port = service.port;
    const char *place = service.port
                            ? ENDPOINT_TEXT(&address)
                            : FORMATTED("%s without a port (see -port)", ADDRESS_TEXT(&address));
    if (problem->size > 0)
        buffer_printf(
            out, "%s is declared, but not healthy: %s\nOnce it is, it will be published at %s.\n",
            name, buffer_text(problem), place);
    else
        buffer_printf(out, "%s is healthy, and published at %s.\n", name, place);
    if (service.port)
        mention_shared_port(setup, &service);
    if (problem->size == 0 && service.port)
        warn_about_listener(setup, place);
    if (problem->size == 0)
        warn_about_redirects(setup);
    if (setup->options->catch_up)
        buffer_printf(
            out,
            "It installs the current release by itself; \"sudo journalctl -u " CATCH_UP_UNIT_FORMAT
            "\" shows the progress.\n",
            name);
    if (setup->options->script)
        buffer_printf(out, "To deploy it, run \"sudo serf deploy %s VERSION\" on any member.\n",
                      name);
}

/* --- the changes --- */

static bool is_script_running(const char *name)
{
    return system_succeeds(FORMATTED("systemctl is-active %s", SCRIPT_UNIT(name)));
}

/* The unit is also busy while systemd stops the processes that the script has left behind. */
static bool is_script_unit_busy(const char *name)
{
    BUFFER(value, SYSTEM_OUTPUT_SIZE_MAX);
    if (!system_unit_property(SCRIPT_UNIT(name), "ActiveState", &value))
        return false;
    const struct span state = buffer_span(&value);
    return span_equal_text(state, "active") || span_equal_text(state, "activating") ||
           span_equal_text(state, "deactivating");
}

static bool plan_no_deploys(struct setup *setup, const char *name)
{
    if (is_script_running(name))
        return buffer_refuse(setup->error,
                             "the release script of %s is running; try again when it has finished",
                             name);
    return unit_options_plan(setup, OPTIONS_FILE(name), NULL);
}

static bool disable_deploys(struct setup *setup, const char *name)
{
    if (!change_disable_unit(&setup->change, SOCKET_UNIT(name)))
        return false;
    /* A script may have started since the plan was made. It has a time limit of its own. A signal
     * does not end the wait, because systemd refuses to start the socket again until then. */
    if (is_script_unit_busy(name))
        printf("Waiting for the release script of %s\n", name);
    while (is_script_unit_busy(name))
        change_pause(UINT64_MAX);
    system_succeeds(FORMATTED("systemctl reset-failed %s", SCRIPT_UNIT(name)));
    return true;
}

static bool plan_deploys(struct setup *setup, const struct setup_options *options)
{
    if (!options->script)
        return plan_no_deploys(setup, options->name);
    return unit_options_plan(
        setup, OPTIONS_FILE(options->name),
        FORMATTED("-deploy=%s -timeout=%s", options->script, DURATION_TEXT(options->timeout)));
}

static bool update_deploy_socket(struct setup *setup, const struct setup_options *options)
{
    if (!options->script)
        return disable_deploys(setup, options->name);
    return change_start_unit(&setup->change, SOCKET_UNIT(options->name), false);
}

/* The default -drain is left out, as in stored files, which a repeated setup must not change. */
static bool plan_service(struct setup *setup, const struct setup_options *options)
{
    const char *name = options->name;
    const char *drain = options->drain == DEPLOY_DRAIN_DEFAULT_NS
                            ? ""
                            : FORMATTED(" -drain=%s", DURATION_TEXT(options->drain));
    const char *handler =
        FORMATTED(SETUP_HANDLER_PREFIX "%s -wait=%s %s", drain, DURATION_TEXT(options->wait), name);
    return declared_service_plan(setup, SERVICE_FILE(name), name, service_definition_make(options),
                                 options->script ? handler : NULL);
}

static bool add_service(struct setup *setup)
{
    const struct setup_options *options = setup->options;
    BUFFER(problem, CLI_ERROR_SIZE_MAX);
    if (options->script && !release_script_check(options->script, setup->error))
        return false;
    if (!plan_service(setup, options))
        return false;
    if (!proxy_ports_admit_service(setup, service_definition_port(setup->options)))
        return false;
    if (!plan_deploys(setup, options))
        return false;
    if (!catch_up_unit_plan(setup, options->catch_up))
        return false;
    if (!options->catch_up && !catch_up_unit_interrupt(setup))
        return false;
    if (!change_apply(&setup->change))
        return false;
    if (!update_deploy_socket(setup, options))
        return false;
    if (!declared_service_load(setup, SERVICE_FILE(options->name), options->name, false, &problem))
        return false;
    report_service(setup, &problem);
    if (!options->catch_up)
        return catch_up_unit_disable(setup);
    return catch_up_unit_start(setup);
}

static bool remove_service(struct setup *setup)
{
    const char *name = setup->options->name;
    if (!plan_no_deploys(setup, name))
        return false;
    if (!catch_up_unit_plan(setup, false))
        return false;
    if (!declared_service_plan_removal(setup, SERVICE_FILE(name), name))
        return false;
    if (!catch_up_unit_interrupt(setup))
        return false;
    /* A handler that is already in its drain must not get to start the script. */
    if (!disable_deploys(setup, name))
        return false;
    if (!declared_service_apply_removal(setup, SERVICE_FILE(name), name))
        return false;
    return catch_up_unit_disable(setup);
}

bool setup_service(const struct setup_options *options, struct buffer *error)
{
    if (options->remove)
        return setup_perform(remove_service, options, error);
    if (!service_definition_check_headers(options, error))
        return false;
    return setup_perform(add_service, options, error);
}
