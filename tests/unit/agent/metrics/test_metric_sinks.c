/* Tests of the statsd sink: address selection, and behavior during an outage. */
#include "support.h"

#include <arpa/inet.h>
#include <fcntl.h>

#include "later_clock.h"
#include "metrics.h"
#include "own_network.h"
#include "metric_sinks.h"

static struct swim_metrics swim;
static struct serf_metrics serf;
static struct node_metrics node;
static struct agent_metrics agent;
static struct loop *loop;
static struct agent_log *agent_log;
static struct log_subscriber subscriber;
static struct metric_sinks *sinks;
static int output, statsd;
static unsigned warnings, recoveries;
static uint64_t told; /* total of the counter as received by statsd */

static void on_line(void *context, enum log_level level, struct span text)
{
    (void)context;
    warnings += level >= LOG_LEVEL_WARN;
    recoveries += memmem(text.data, text.size, "is reached", 10) != NULL;
}

/* Changes a counter on every call, so that each flush sends something. */
static void on_sources(void *context, struct metric_sources *sources)
{
    (void)context;
    swim.alive++;
    *sources =
        (struct metric_sources){.swim = &swim, .serf = &serf, .node = &node, .agent = &agent};
}

static int begin(void **state)
{
    (void)state;
    warnings = recoveries = 0;
    told = swim.alive = 0;
    statsd = -1;
    output = open("/dev/null", O_WRONLY | O_CLOEXEC);
    loop = loop_new();
    agent_log = agent_log_new(output, LOG_LEVEL_INFO);
    subscriber = (struct log_subscriber){.level = LOG_LEVEL_INFO, .line = on_line};
    agent_log_subscribe(agent_log, &subscriber);
    return 0;
}

static int end(void **state)
{
    (void)state;
    metric_sinks_free(sinks);
    sinks = NULL;
    agent_log_unsubscribe(agent_log, &subscriber);
    agent_log_free(agent_log);
    loop_free(loop);
    agent_metrics_fini(&agent);
    close(output);
    if (statsd >= 0)
        close(statsd);
    return 0;
}

static bool listen_on_ipv6(void)
{
    struct sockaddr_in6 address = {
        .sin6_family = AF_INET6, .sin6_port = htons(8125), .sin6_addr = IN6ADDR_LOOPBACK_INIT};
    statsd = socket(AF_INET6, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    return statsd >= 0 && bind(statsd, (struct sockaddr *)&address, sizeof address) == 0;
}

static bool listen_on_ipv4(void)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(8125), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    statsd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    return statsd >= 0 && bind(statsd, (struct sockaddr *)&address, sizeof address) == 0;
}

/* Advances the clock by a second, and returns whether statsd received anything. */
static bool receives_in_the_next_second(void)
{
    static const char counter[] = "msg.alive:";
    char text[8192];
    bool any = false;
    clock_offset_s++;
    for (int turn = 0; turn < 5; turn++)
        loop_turn(loop, false);
    for (ssize_t size; (size = recv(statsd, text, sizeof text - 1, 0)) >= 0; any = true) {
        text[size] = '\0';
        const char *count = strstr(text, counter);
        told += count ? strtoull(count + strlen(counter), NULL, 10) : 0;
    }
    return any;
}

TEST_F(a_statsd_that_works_is_kept_when_its_name_is_looked_up_again, begin, end)
{
    struct metric_sinks_config config = {.loop = loop,
                                         .log = agent_log,
                                         .statsd_address = "statsd.localhost", /* 127.0.0.1, ::1 */
                                         .sources = on_sources};
    if (!enter_own_network() || !listen_on_ipv6())
        skip();
    sinks = metric_sinks_new(&config);
    assert_non_null(sinks);
    for (int second = 0; second < 20; second++)
        receives_in_the_next_second();
    assert_int_equal(warnings, 1); /* of the first address */
    for (int second = 0; second < 130; second++)
        assert_true(receives_in_the_next_second());
    assert_int_equal(warnings, 1);
}

TEST_F(each_outage_is_logged_once_and_loses_no_count, begin, end)
{
    struct metric_sinks_config config = {
        .loop = loop, .log = agent_log, .statsd_address = "127.0.0.1", .sources = on_sources};
    if (!enter_own_network())
        skip();
    sinks = metric_sinks_new(&config);
    assert_non_null(sinks);
    for (unsigned outage = 1; outage <= 2; outage++) {
        for (int second = 0; second < 12; second++)
            assert_false(receives_in_the_next_second());
        assert_int_equal(warnings, outage);
        assert_int_equal(recoveries, outage - 1);
        assert_true(listen_on_ipv4());
        for (int second = 0; second < 12; second++)
            receives_in_the_next_second();
        assert_int_equal(warnings, outage);
        assert_int_equal(recoveries, outage);
        assert_int_equal(told, swim.alive);
        close(statsd);
        statsd = -1;
    }
}
