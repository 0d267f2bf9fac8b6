/* `serf setup service`: declares a service, and with -deploy makes it deployable. */
#include "address_text.h"
#include "declared_service.h"
#include "duration.h"
#include "loop.h"
#include "release_script.h"
#include "service_instance.h"

#include <unistd.h>

#define SERVICE_FILE(name) FORMATTED(CONFIG_DIRECTORY "/service-%s.json", name)
#define OPTIONS_FILE(name) FORMATTED(CONFIG_DIRECTORY "/deploy-%s.conf", name)
#define SCRIPT_UNIT(name)  FORMATTED("serf-deploy@%s.service", name)
#define SOCKET_UNIT(name)  FORMATTED("serf-deploy@%s.socket", name)

/* As in the setting `services`, a URL alone also gives the port, and a port alone has no check. */
static json_t *define_service(const struct setup_options *options)
{
    const char *check = options->argument;
    uint16_t port;
    if (options->port > 0)
        return json_pack("{s:i s:s}", "port", (int)options->port, "check", check);
    if (port_from_number(span_text(check), &port) == PORT_GOOD)
        return json_integer(port);
    bool is_url = span_contains(span_make(check, strcspn(check, " ")), "://");
    return is_url ? json_string(check) : json_pack("{s:s}", "check", check);
}

static void report_service(struct setup *setup, struct buffer *problem)
{
    const char *name = setup->options->name;
    struct buffer *out = &setup->report;
    struct service service = {0};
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
    if (problem->size == 0 && service.port) {
        int connection = rpc_dial(place, loop_now() + 2 * NANOSECONDS_PER_S,
                                  &(struct rpc_open_failure){0}, IGNORED_ERROR);
        if (connection < 0)
            buffer_append_text(out, "Warning: it accepts no TCP connection there. If it listens "
                                    "only on 127.0.0.1, other machines cannot reach it.\n");
        else
            close(connection);
    }
    if (setup->options->script)
        buffer_printf(out, "To deploy it, run \"sudo serf deploy %s VERSION\" on any member.\n",
                      name);
}

static bool plan_no_deploys(struct setup *setup, const char *name)
{
    if (system_succeeds(FORMATTED("systemctl is-active %s", SCRIPT_UNIT(name))))
        return buffer_refuse(setup->error,
                             "the release script of %s is running; try again when it has finished",
                             name);
    return unit_options_plan(setup, OPTIONS_FILE(name), NULL);
}

static bool disable_deploys(struct setup *setup, const char *name)
{
    system_succeeds(FORMATTED("systemctl reset-failed %s", SCRIPT_UNIT(name)));
    return change_disable_unit(&setup->change, SOCKET_UNIT(name));
}

static bool add_service(struct setup *setup)
{
    const struct setup_options *options = setup->options;
    const char *name = options->name, *script = options->script;
    const char *handler =
        FORMATTED("exec serf setup handle-deploy -wait=%s %s", DURATION_TEXT(options->wait), name);
    BUFFER(problem, CLI_ERROR_SIZE_MAX);
    if ((script && !release_script_check(script, setup->error)) ||
        !declared_service_plan(setup, SERVICE_FILE(name), name, define_service(options),
                               script ? handler : NULL) ||
        !(script ? unit_options_plan(
                       setup, OPTIONS_FILE(name),
                       FORMATTED("-deploy=%s -timeout=%s", script, DURATION_TEXT(options->timeout)))
                 : plan_no_deploys(setup, name)))
        return false;
    if (!change_apply(&setup->change) ||
        !(script ? change_start_unit(&setup->change, SOCKET_UNIT(name), false)
                 : disable_deploys(setup, name)) ||
        !declared_service_load(setup, SERVICE_FILE(name), name, &problem))
        return false;
    report_service(setup, &problem);
    return true;
}

static bool remove_service(struct setup *setup)
{
    const char *name = setup->options->name;
    return plan_no_deploys(setup, name) &&
           declared_service_remove(setup, SERVICE_FILE(name), name) && disable_deploys(setup, name);
}

bool setup_service(const struct setup_options *options, struct buffer *error)
{
    return setup_perform(options->remove ? remove_service : add_service, options, error);
}
