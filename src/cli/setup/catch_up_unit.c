/* Sets up the unit that catches up at boot, and is its command (see catch_up_unit.h). */
#include "catch_up_unit.h"

#include "command_deploy.h"
#include "declared_service.h"
#include "duration.h"
#include "release_version.h"
#include "rollout_flags.h"
#include "stop_signals.h"

#include <unistd.h>

#define UNIT(name) FORMATTED(CATCH_UP_UNIT_FORMAT ".service", name)

/* What a turn needs besides the drain, the script and the recovery, such as flushing the disks. */
#define TURN_MARGIN_NS (30 * NANOSECONDS_PER_S)

enum { FIRST_PAUSE_S = 10, LONGEST_PAUSE_S = 5 * 60 };

/* --- setup --- */

static uint64_t at_most_the_longest_turn(uint64_t duration)
{
    return duration < ROLLING_TIMEOUT_MAX_NS ? duration : ROLLING_TIMEOUT_MAX_NS;
}

/* No operator is there to raise the deploy's -timeout for a slow script. */
static uint64_t turn_timeout(const struct setup_options *options)
{
    uint64_t needed = at_most_the_longest_turn((uint64_t)options->drain) +
                      at_most_the_longest_turn((uint64_t)options->timeout) +
                      at_most_the_longest_turn((uint64_t)options->wait) + TURN_MARGIN_NS;
    return needed < ROLLING_TIMEOUT_DEFAULT_NS ? ROLLING_TIMEOUT_DEFAULT_NS
                                               : at_most_the_longest_turn(needed);
}

bool catch_up_unit_plan(struct setup *setup, bool wanted)
{
    const char *options =
        FORMATTED("-timeout=%s", DURATION_TEXT((int64_t)turn_timeout(setup->options)));
    return unit_options_plan(setup, FORMATTED(CATCH_UP_OPTIONS_FORMAT, setup->options->name),
                             wanted ? options : NULL);
}

static bool is_between_attempts(const char *unit)
{
    BUFFER(state, SYSTEM_OUTPUT_SIZE_MAX);
    return system_succeeds(FORMATTED("systemctl is-enabled %s", unit)) &&
           system_unit_property(unit, "ActiveState", &state) &&
           span_equal_text(buffer_span(&state), "activating");
}

static bool is_unfinished(const char *unit)
{
    BUFFER(value, SYSTEM_OUTPUT_SIZE_MAX);
    if (!system_unit_property(unit, "SubState", &value))
        return false;
    const struct span state = buffer_span(&value);
    return state.size > 0 && !span_equal_text(state, "exited") && !span_equal_text(state, "dead") &&
           !span_equal_text(state, "failed");
}

bool catch_up_unit_start(struct setup *setup)
{
    const char *unit = UNIT(setup->options->name);
    bool has_changed = change_has_effects(&setup->change);
    if (!has_changed && is_between_attempts(unit))
        return true;
    return change_start_unit(&setup->change, unit, has_changed);
}

bool catch_up_units_restart(struct setup *setup)
{
    return change_run(&setup->change, FORMATTED("systemctl try-restart '%s'", UNIT("*")), NULL);
}

bool catch_up_unit_interrupt(struct setup *setup)
{
    const char *unit = UNIT(setup->options->name);
    if (!is_unfinished(unit))
        return true;
    return change_run(&setup->change, FORMATTED("systemctl stop %s", unit),
                      FORMATTED("systemctl restart %s", unit));
}

bool catch_up_unit_disable(struct setup *setup)
{
    const char *unit = UNIT(setup->options->name);
    /* Otherwise an undo would restart a unit that has finished, and so install a release. */
    if (!change_run(&setup->change, FORMATTED("systemctl stop %s", unit), NULL))
        return false;
    return change_disable_unit(&setup->change, unit);
}

/* --- the unit's command --- */

/* The member's name need not be the host's, and changes when an image is cloned. */
static bool append_node_option(struct buffer *option, struct buffer *error)
{
    const struct client_options options = {.address = AGENT_ADDRESS, .auth_key = ""};
    SCOPED(client_close) struct rpc_client *client = client_options_connect(&options);
    SCOPED(pair_list_fini) struct pair_list agent = {};
    if (!client || !client_read_section(client, "agent", &agent, error))
        return false;
    const struct span name = section_find(&agent, "name");
    return buffer_printf(option, "-node=%.*s", SPAN_PRINT(name)) ||
           buffer_refuse(error, "out of memory");
}

static enum deploy_result attempt(const struct setup_options *options, struct buffer *error)
{
    BUFFER(node, RPC_REQUEST_SIZE_MAX);
    if (!append_node_option(&node, error))
        return DEPLOY_NOT_STARTED;
    const char *address = "-rpc-addr=" AGENT_ADDRESS;
    const char *timeout = FORMATTED("-timeout=%s", DURATION_TEXT(options->timeout));
    const char *words[] = {"deploy", "-catch-up",        "-no-skip",    address,
                           timeout,  buffer_text(&node), options->name, NULL};
    return deploy_run(sizeof words / sizeof *words - 1, (char **)words);
}

unsigned catch_up_next_pause_s(unsigned previous_s)
{
    if (previous_s == 0)
        return FIRST_PAUSE_S;
    return 2 * previous_s < LONGEST_PAUSE_S ? 2 * previous_s : LONGEST_PAUSE_S;
}

/* A turn can download a release and restart the application, so the pause after a failed one grows.
 * So it does if the instance is the only healthy one, because each refusal is in the history. Any
 * other attempt costs nothing, and is only waiting for something such as the end of maintenance.
 * It ends the process, and systemd repeats it at a constant, short interval. */
bool catch_up_unit_run(const struct setup_options *options, struct buffer *error)
{
    enum deploy_result result;
    unsigned pause_s = 0;
    setvbuf(stdout, NULL, _IOLBF, 0); /* for the journal */
    while ((result = attempt(options, error)) == DEPLOY_STOPPED) {
        stop_signals_release();
        if (stop_signal)
            return false;
        pause_s = catch_up_next_pause_s(pause_s);
        printf("Trying again in %s; to try now, run: sudo systemctl restart " CATCH_UP_UNIT_FORMAT
               "\n",
               DURATION_TEXT((int64_t)(pause_s * NANOSECONDS_PER_S)), options->name);
        sleep(pause_s);
    }
    return result == DEPLOY_SUCCEEDED;
}
