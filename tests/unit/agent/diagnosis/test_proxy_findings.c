/* Tests the findings about the proxy on "lb", in front of one instance on "a", against a fake core. */
#include "support.h"

#include "proxy_findings.h"
#include "proxy_report.h"

#define WEB(state) "\xa7svc:web\xaa" state /* a tag whose value has ten characters */
#define HEALTHY    "\xff\x81" WEB("80:passing")
#define BLOCKED    "web-proxy on lb cannot connect to a at 10.0.0.2:80"
#define EMPTY      "!web-proxy on lb has no servers: no live member declares web"

static struct member_view instance;
static struct service_instance proxy;
static struct check_status check;
static uint32_t healthy_instances;

bool serf_next_member(const struct serf *serf, uint32_t *position, struct member_view *member)
{
    (void)serf;
    *member = instance;
    return (*position)++ == 0;
}

int64_t unix_time_of(uint64_t time)
{
    return (int64_t)(time / NANOSECONDS_PER_S);
}

static void start(enum member_status status, const char *meta)
{
    instance = (struct member_view){.name = span_text("a"),
                                    .endpoint = {{10, 0, 0, 2}, 4, 7946},
                                    .status = status,
                                    .meta = span_text(meta)};
    proxy = (struct service_instance){.member = span_text("lb"), .state = INSTANCE_HEALTHY};
    check =
        (struct check_status){.service = "web-proxy", .passing = true, .reason = "", .output = ""};
    healthy_instances = 1;
}

/* The check has printed `output` for so many seconds. Urgent findings begin with "!". */
static void expect(const char *output, uint64_t seconds, const char *expected)
{
    struct service_count services[] = {
        {.name = span_text("web"), .counts[INSTANCE_HEALTHY] = healthy_instances},
        {.name = span_text("web-proxy"), .instances = &proxy, .instance_count = 1}};
    const struct service_census census = {.services = services, .service_count = 2};
    struct proxy_report report = {};
    struct check_status status = check;
    SCOPED(findings_fini) struct findings findings = {};
    BUFFER(text, 4096);
    proxy_report_update(&report, span_text(output), 0);
    proxy_report_update(&report, span_text(output), seconds * NANOSECONDS_PER_S);
    status.proxy = &report;
    find_proxy_problems(
        &(struct diagnose_input){.census = &census,
                                 .node_name = span_text("lb"),
                                 .now = 1000,
                                 .local.services = {.checks = &status, .check_count = 1}},
        &findings);
    for (size_t i = 0; i < findings.count; i++)
        buffer_printf(&text, "%s%s", findings.items[i].urgent ? "!" : "", findings.items[i].what);
    assert_string_equal(buffer_text(&text), expected);
}

TEST(a_blocked_instance_is_urgent_if_it_is_the_last)
{
    start(STATUS_ALIVE, HEALTHY);
    expect("down 10.0.0.2:80", 10, "");
    expect("down 10.0.0.2:81\ndown 10.0.0.3:80", 20, "");
    expect("down 10.0.0.2:80", 20, "!" BLOCKED);
    healthy_instances = 2;
    expect("down 10.0.0.2:80", 20, BLOCKED);
}

TEST(an_instance_that_is_not_healthy_is_not_blocked)
{
    start(STATUS_ALIVE, "\xff\x81" WEB("80:failing"));
    expect("down 10.0.0.2:80", 20, "");
    start(STATUS_FAILED, HEALTHY);
    expect("down 10.0.0.2:80", 20, "");
    start(STATUS_ALIVE, HEALTHY);
    instance.unreachable = true;
    expect("down 10.0.0.2:80", 20, "");
    start(STATUS_ALIVE, HEALTHY);
    instance.is_suspect = true;
    expect("down 10.0.0.2:80", 20, "");
}

TEST(a_proxy_without_servers_is_reported_unless_another_finding_or_maintenance_explains_it)
{
    start(STATUS_ALIVE, "");
    expect("empty", 10, "");
    expect("empty", 20, EMPTY);
    start(STATUS_ALIVE, "\xff\x81" WEB("00:passing"));
    expect("empty", 20, EMPTY " with a port");
    start(STATUS_LEFT, "\xff\x82" WEB("80:passing") "\xaaserf:maint\xabterminating");
    expect("empty", 20, EMPTY);
    start(STATUS_LEFT, "\xff\x82" WEB("80:passing") "\xaaserf:maint\xa2on");
    expect("empty", 20, "");
    start(STATUS_ALIVE, "\xff\x81" WEB("80:failing"));
    expect("empty", 20, "");
}

TEST(only_an_expired_certificate_is_a_finding)
{
    start(STATUS_ALIVE, HEALTHY);
    expect("certificate 1000 /new\ncertificate 999 /old", 0,
           "!web-proxy on lb serves the expired certificate /old");
}

TEST(a_failing_proxy_gives_its_reason_unless_it_is_starting_or_in_maintenance)
{
    start(STATUS_ALIVE, HEALTHY);
    check = (struct check_status){
        .service = "web-proxy", .reason = "exit status 1", .output = "Error: HAProxy is down"};
    proxy.state = INSTANCE_UNHEALTHY;
    expect("down 10.0.0.2:80", 20, "web-proxy on lb: HAProxy is down");
    proxy.state = INSTANCE_STARTING;
    expect("", 20, "");
    proxy.state = INSTANCE_MAINTENANCE;
    expect("", 20, "");
}

TEST(a_healthy_proxy_reports_its_disk)
{
    start(STATUS_ALIVE, HEALTHY);
    expect("unsaved write \x1b: no space", 0,
           "!web-proxy on lb cannot save its list of servers to disk: write \\x1b: no space");
    expect("stale", 0,
           "!web-proxy on lb has a stale list of servers, because its disk does not answer");
}
