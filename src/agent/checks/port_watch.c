/* Polls, because the kernel has no notification for a new listener, and holding a connection open
 * to notice a crash would disturb the service.
 *
 * A lookup needs an address. A check with an IP address in its URL provides one. For any other
 * port, the likely addresses are tried in order until one has a listener, so a running service
 * usually costs one lookup per poll. */
#include "port_watch.h"

#include "hosts_file.h"
#include "listener_lookup.h"
#include "socket_address.h"
#include "system_error.h"
#include "time_units.h"

#include <stdlib.h>
#include <unistd.h>

/* Waking up costs far more than a lookup, so the number of polls is what matters. Once no port has
 * had a listener for a while, as when they are all on other hosts or behind NAT, the polls slow down:
 * nothing is left that could crash. */
#define POLL_INTERVAL_NS (200 * NANOSECONDS_PER_MS)
#define FAST_INTERVAL_NS (100 * NANOSECONDS_PER_MS)
#define IDLE_INTERVAL_NS NANOSECONDS_PER_S
#define IDLE_AFTER_NS    NANOSECONDS_PER_MINUTE

constexpr uint64_t SETTLE_NS =
    100 * NANOSECONDS_PER_MS; /* for a one-shot listener to close after a run */
constexpr uint64_t GAP_MAX_NS = 10 * NANOSECONDS_PER_S; /* for it to listen again */

/* Where a port's listener was found, in the order of the search. Remembering the place keeps an
 * unrelated listener at a later one from hiding a change. */
enum place { AT_CHECK_HOST, AT_ADVERTISED, AT_BOUND, AT_LOOPBACK_V4, AT_LOOPBACK_V6, NOWHERE };

/* A listener that outlasts a run is lasting. One that does not moves one step toward one-shot, so a
 * server that happens to crash during a run is still reported at once. */
enum listener_kind { LISTENER_UNKNOWN, LISTENER_LASTING, LISTENER_ONE_SHOT };

/* What the runs of checks have shown about a port. Times are those of loop_now, or 0. */
struct listener_habit {
    enum listener_kind kind;
    uint64_t tested_id; /* listener_lookup_id at the start of a run that has no verdict yet, or 0 */
    uint64_t verdict_at;  /* set when that run ends */
    uint64_t gap_ends_at; /* a one-shot listener has closed, and that has not been reported */
};

struct watched_port {
    const char *service; /* in the catalog */
    uint16_t number;
    struct endpoint check_host; /* unset if it is unknown; has no port */
    bool exact;                 /* no other address is tried */
    bool is_requested;          /* a network check connects to it */
    bool polled;
    enum place place;
    struct endpoint address; /* of the listener at that place */
    struct listener_habit habit;
};

struct port_watch {
    struct port_watch_config config;
    struct loop_timer timer;
    int descriptor; /* -1 until the first poll */
    bool warned;
    uint64_t idle_at; /* unless a listener is found before then */
    size_t count;
    struct watched_port ports[];
};

/* --- polling --- */

/* Returns 0 or an errno. */
static int find_listener(int descriptor, struct watched_port *port,
                         const struct member_addresses *member, enum place *found)
{
    struct endpoint addresses[NOWHERE] = {
        [AT_CHECK_HOST] = port->check_host,
        [AT_ADVERTISED] = member->advertised,
        [AT_BOUND] = member->bound,
        [AT_LOOPBACK_V4] = {.address = {127, 0, 0, 1}, .address_size = 4},
        [AT_LOOPBACK_V6] = {.address = {[15] = 1}, .address_size = 16}};
    enum place last = port->exact ? AT_CHECK_HOST : AT_LOOPBACK_V6;
    for (*found = AT_CHECK_HOST; *found <= last; (*found)++) {
        struct endpoint *address = &addresses[*found];
        if (endpoint_is_any(address) ||
            (*found == AT_BOUND && endpoint_address_equal(address, &member->advertised)))
            continue;
        bool listening;
        address->port = port->number;
        int error = listener_lookup(descriptor, address, &listening);
        if (listening)
            port->address = *address;
        if (error != 0 || listening)
            return error;
    }
    *found = NOWHERE;
    return 0;
}

static void give_verdict(struct listener_habit *habit, bool has_lasted)
{
    if (has_lasted)
        habit->kind = LISTENER_LASTING;
    else
        habit->kind = habit->kind == LISTENER_LASTING ? LISTENER_UNKNOWN : LISTENER_ONE_SHOT;
    habit->tested_id = habit->verdict_at = 0;
}

/* A loop without a pause has its next listener before any poll, so this compares the sockets. */
static void judge_listener(struct watched_port *port, bool has_closed)
{
    struct listener_habit *habit = &port->habit;
    if (habit->tested_id != 0 && has_closed)
        give_verdict(habit, false);
    else if (habit->verdict_at != 0 && loop_now() >= habit->verdict_at)
        give_verdict(habit, listener_lookup_id(&port->address) == habit->tested_id);
}

static void report(struct port_watch *watch, const struct watched_port *port, bool appeared)
{
    agent_log_printf(watch->config.log, LOG_LEVEL_DEBUG,
                     "agent: Service %s %s listening on port %u", port->service,
                     appeared ? "started" : "stopped", port->number);
    watch->config.changed(watch->config.context, port->service, appeared);
}

static void record(struct port_watch *watch, struct watched_port *port, enum place place)
{
    struct listener_habit *habit = &port->habit;
    bool appeared = port->polled && place < port->place;
    bool closed = port->polled && place > port->place;
    port->polled = true;
    port->place = place;
    if (place != NOWHERE)
        watch->idle_at = loop_now() + IDLE_AFTER_NS;
    judge_listener(port, closed);
    if (closed && habit->kind == LISTENER_ONE_SHOT) {
        habit->gap_ends_at = loop_now() + GAP_MAX_NS;
    } else if (appeared && habit->gap_ends_at != 0) {
        habit->gap_ends_at = 0;
    } else if (appeared || closed) {
        report(watch, port, appeared);
    } else if (habit->gap_ends_at != 0 && loop_now() >= habit->gap_ends_at) {
        *habit = (struct listener_habit){};
        report(watch, port, false);
    }
}

/* Returns 0 or an errno. */
static int look_up_ports(struct port_watch *watch)
{
    const struct member_addresses member = watch->config.addresses(watch->config.context);
    int error = watch->descriptor < 0 ? listener_lookup_open(&watch->descriptor) : 0;
    for (size_t i = 0; error == 0 && i < watch->count; i++) {
        enum place place;
        error = find_listener(watch->descriptor, &watch->ports[i], &member, &place);
        if (error == 0)
            record(watch, &watch->ports[i], place);
    }
    return error;
}

static uint64_t next_poll_at(const struct port_watch *watch)
{
    uint64_t now = loop_now();
    if (now >= watch->idle_at)
        return now + IDLE_INTERVAL_NS;
    return now + (watch->config.is_fast ? FAST_INTERVAL_NS : POLL_INTERVAL_NS);
}

static void poll_ports(void *context)
{
    struct port_watch *watch = context;
    if (watch->count == 0)
        return;
    int error = look_up_ports(watch);
    bool refused = listener_lookup_is_refusal(error);
    loop_timer_set(&watch->timer, refused ? TIMER_NEVER : next_poll_at(watch));
    if (refused && !watch->warned)
        agent_log_printf(watch->config.log, LOG_LEVEL_WARN,
                         "agent: watch_ports has no effect, because the kernel refuses to look up "
                         "listeners: %s. Checks still run at their intervals. Allow the agent to "
                         "use AF_NETLINK sockets, and load the module tcp_diag",
                         system_error_text(error));
    watch->warned |= refused;
}

/* --- the runs of checks --- */

/* A command may connect to any port, but says nothing about one that has a check of its own. */
static bool is_tested_by(const struct watched_port *port, const char *service, uint16_t number)
{
    return strcmp(port->service, service) == 0 &&
           (number != 0 ? port->number == number : !port->is_requested);
}

void port_watch_begin_run(struct port_watch *watch, const char *service, uint16_t number)
{
    if (watch->descriptor < 0 && !watch->warned) /* The first run may precede the first poll. */
        poll_ports(watch);
    for (struct watched_port *port = watch->ports; port < watch->ports + watch->count; port++)
        if (is_tested_by(port, service, number) && port->place != NOWHERE &&
            port->habit.tested_id == 0)
            port->habit.tested_id = listener_lookup_id(&port->address);
}

void port_watch_end_run(struct port_watch *watch, const char *service, uint16_t number)
{
    for (struct watched_port *port = watch->ports; port < watch->ports + watch->count; port++)
        if (is_tested_by(port, service, number) && port->habit.tested_id != 0 &&
            port->habit.verdict_at == 0) {
            port->habit.verdict_at = loop_now() + SETTLE_NS;
            if (timer_armed(&watch->timer.timer) &&
                watch->timer.timer.deadline > port->habit.verdict_at)
                loop_timer_set(&watch->timer, port->habit.verdict_at);
        }
}

/* --- choosing the ports --- */

/* Skips a port that the service already has, unless this is another address of it. */
static void add_port(struct port_watch *watch, struct watched_port port)
{
    for (size_t i = 0; i < watch->count; i++) {
        const struct watched_port *other = &watch->ports[i];
        if (other->number == port.number && strcmp(other->service, port.service) == 0 &&
            (endpoint_is_any(&port.check_host) ||
             endpoint_address_equal(&other->check_host, &port.check_host)))
            return;
    }
    port.place = NOWHERE;
    watch->ports[watch->count++] = port;
}

static void keep_first_address(void *context, const struct endpoint *address)
{
    struct endpoint *first = context;
    if (first->address_size == 0)
        *first = *address;
}

static void add_checked_port(struct port_watch *watch, const struct declared_check *check)
{
    struct watched_port port = {
        .service = check->service, .number = check->spec.port, .is_requested = true};
    if (endpoint_from_text(&port.check_host, check->spec.host, 0))
        port.exact = !endpoint_is_any(&port.check_host);
    else
        hosts_file_find(HOSTS_FILE, span_text(check->spec.host), keep_first_address,
                        &port.check_host);
    add_port(watch, port);
}

/* The checks that every service gets would not notice a crash, so they are no reason to poll. */
static void add_ports(struct port_watch *watch, const struct service_catalog *catalog)
{
    for (size_t i = 0; i < catalog->check_count; i++) {
        const struct declared_check *check = &catalog->checks[i];
        if (check->service && check_tests_the_service(&check->spec) &&
            check->spec.kind != CHECK_COMMAND)
            add_checked_port(watch, check);
    }
    for (size_t i = 0; i < catalog->check_count; i++) {
        const struct declared_check *check = &catalog->checks[i];
        if (!check->service || !check_tests_the_service(&check->spec))
            continue;
        uint16_t published = service_catalog_find(catalog, span_text(check->service))->port;
        if (published != 0)
            add_port(watch, (struct watched_port){.service = check->service, .number = published});
    }
}

/* --- the watch --- */

struct port_watch *port_watch_new(const struct port_watch_config *config,
                                  const struct service_catalog *catalog)
{
    size_t capacity = catalog->check_count + catalog->service_count;
    struct port_watch *watch = calloc(1, sizeof *watch + capacity * sizeof watch->ports[0]);
    if (!watch || !loop_timer_init(&watch->timer, config->loop, poll_ports, watch)) {
        free(watch);
        return NULL;
    }
    watch->config = *config;
    watch->descriptor = -1;
    watch->idle_at = loop_now() + IDLE_AFTER_NS;
    add_ports(watch, catalog);
    loop_timer_set(&watch->timer, loop_now());
    return watch;
}

void port_watch_free(struct port_watch *watch)
{
    if (!watch)
        return;
    loop_timer_fini(&watch->timer);
    if (watch->descriptor >= 0)
        close(watch->descriptor);
    free(watch);
}

void port_watch_take_over(struct port_watch *fresh, struct port_watch *old)
{
    /* In this order, a change between the two polls is reported twice instead of never. */
    fresh->warned = old->warned;
    poll_ports(fresh);
    if (old->descriptor >= 0)
        look_up_ports(old);
    for (struct watched_port *port = fresh->ports; port < fresh->ports + fresh->count; port++)
        for (size_t i = 0; i < old->count; i++)
            if (is_tested_by(&old->ports[i], port->service, port->number))
                port->habit = old->ports[i].habit;
}

bool port_watch_is_listening(const struct port_watch *watch, const char *service)
{
    for (size_t i = 0; i < watch->count; i++)
        if (watch->ports[i].place != NOWHERE && strcmp(watch->ports[i].service, service) == 0)
            return true;
    return false;
}
