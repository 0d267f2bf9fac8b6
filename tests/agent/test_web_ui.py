"""The web UI in a real browser: its content, live updates, and escaping of names."""

import http.client
import json
import re
import signal
from pathlib import Path

import pytest

import protocol
from agents import AGREE_SECONDS, OURS, next_host, next_port, wait_until
from web_page import CONNECTION, FOCUS, HEADLINE, JUST_STARTED, LEVEL, ROWS, VIEW, entry, finding, member
from web_page import chromium_fixture, start_fixture  # noqa: F401

MARKUP = "<img src=x onerror=document.title=1>"
DIMMED = "getComputedStyle(document.querySelector('#data')).opacity < 1"
TIMELINE = "document.querySelector('#strip')?.ariaLabel"

# The UI's next request gets no response.
FAIL_ONCE = """(() => {
  const real = fetch;
  fetch = () => {
    fetch = real;
    return Promise.reject(new Error("closed"));
  };
})()"""


def test_it_follows_the_cluster(cluster, start):
    agent, _, page = start()
    page.wait(HEADLINE, JUST_STARTED)
    web = cluster.agent(OURS, "web", "-tag=role=web", join=[agent], profile="local")
    cluster.agent(OURS, MARKUP, f"-tag={MARKUP[:4]}={MARKUP}", join=[agent], profile="local")
    page.wait(HEADLINE, "All 3 members are alive")
    page.wait(ROWS, [MARKUP, "first", "web"])
    page.wait("document.images.length", 0)
    agent.cli("event", "deploy")
    page.wait("document.querySelector('#changes li')?.textContent.replace(/^[0-9:]*/, '')",
              "event deploy")
    web.kill()
    page.wait(HEADLINE, "web failed")
    page.wait(ROWS, ["web", MARKUP, "first"])  # failed ones come first
    assert page.browser.complaints == []


def test_a_dead_agent_is_not_shown_as_current_and_its_restart_is_noticed(start):
    agent, _, page = start("-tag=run=1")
    page.wait(HEADLINE, JUST_STARTED)
    page.wait(DIMMED, False)
    agent.kill()
    page.wait(HEADLINE, "The agent on first does not answer")
    page.wait(DIMMED, True)
    page.wait("document.title.startsWith('Status unknown')", True)
    agent.extra.append("-tag=run=2")
    agent.start()
    page.wait_texts(".tag", ["run 2"])
    page.wait(DIMMED, False)


def test_a_hung_agent_is_not_shown_as_current(start):
    agent, _, page = start()
    page.wait(HEADLINE, JUST_STARTED)
    agent.process.send_signal(signal.SIGSTOP)
    try:
        page.wait(DIMMED, True)
        page.wait(HEADLINE, "The agent on first does not answer")
    finally:
        agent.process.send_signal(signal.SIGCONT)
    page.wait(DIMMED, False)


def test_a_failing_service_is_the_headline_and_its_reason_is_shown(cluster, start):
    config = cluster.new_path("services", ".json")
    with open(config, "w") as file:
        json.dump({"services": {"db": {"port": 5432, "check": f"tcp://{next_host()}:{next_port()}"}}}, file)
    _, _, page = start(f"-config-file={config}")
    page.wait(LEVEL, "bad")
    page.wait(f"/db is failing/.test({HEADLINE})", True)
    page.wait("/connection refused/i.test(document.querySelector('main').innerText)", True)
    page.wait_texts("#service-list span:not(.reason)", ["db", "0 of 1 healthy", "1 unhealthy"])


def test_the_headline_has_the_severity_of_the_worst_finding(start):
    _, _, page = start()
    members = [member("a"), member("b")]
    slow, flapping = finding("slow", "Slow"), finding("flapping", "b flaps")
    for findings, level, texts in [
            ([], "ok", ["Healthy", "Summary"]),
            ([flapping, slow], "warn", ["2 warnings", "b flaps", "Slow"]),
            ([finding("failed", "c failed", True), slow], "bad", ["1 urgent problem, 1 warning", "c failed", "Slow"])]:
        page.show(members, findings)
        page.wait(LEVEL, level)
        page.wait_texts("#severity, h1, #advice b", texts)


def test_the_time_of_a_finding_is_that_of_an_incident_or_the_start_of_a_condition(start):
    _, _, page = start()
    for kind, words in (("handler-interrupted", " on "), ("flapping", ", last at "), ("handler-hangs", " (since ")):
        page.show([member("a")], [{**finding(kind, kind, True), "since": "2020-06-15T12:00:00Z"}])
        page.wait(f"{HEADLINE}.startsWith({kind + words!r})", True)


def test_services_are_counted_by_the_rules_of_their_tags(cluster, start):
    first, _, page = start()

    def join(name, *tags):
        return cluster.agent(OURS, name, *(f"-tag={tag}" for tag in tags), join=[first], profile="local")

    web = "svc:web=80:passing"
    join("other", "svc:web2=0:passing", "svc:web=99999:passing", "svc:x=80")
    join("weighted", "svc:WEB=80:passing:5:later")
    join("replica", "svc:web=80:standby")
    join("drained", web, "serf:maint=on")
    sick, dead, gone = join("sick", web), join("dead", web), join("gone", web, "svc:db=5432:passing")
    page.wait("document.querySelector('#service-list')?.innerText.includes('4 of 5 healthy')", True)
    sick.cli("tags", "-set=health=failing")
    dead.kill()
    gone.leave()
    page.wait_texts("#service-list span", ["db", "0 of 1 healthy", "1 left the cluster",
                                           "web", "1 of 4 healthy", "1 down, 1 unhealthy, 1 on standby, 1 in maintenance",
                                           "web2", "1 of 1 healthy", ""])
    page.wait_texts("#service-list [data-card=alive] b", ["web2"])
    page.click("#service-list [data-filter='svc:web2=*']")
    page.wait(ROWS, ["other"])
    page.wait("""new Set([...document.querySelectorAll('#counts .mark')].map(mark => {
      const style = getComputedStyle(mark, '::before');
      return style.clipPath + style.borderWidth;
    })).size""", 5)  # alive, failed, unhealthy, maintenance and left differ in shape


def test_recent_changes_are_in_words_and_have_each_check_result_once(cluster, start):
    first, _, page = start()
    changes = """[...document.querySelectorAll('#changes li > div')].map(item => item.textContent)
      .filter(text => /db-1/.test(text) && !/joined$/.test(text))"""
    other = cluster.agent(OURS, "db-1", "-tag=job:backup=standby:5", "-tag=svc:db=1:passing", join=[first], profile="local")
    page.wait("/db-1.* joined/.test(document.querySelector('#changes')?.textContent)", True)
    other.cli("tags", "-set=svc:db=1:failing")
    first.wait_log("Received event: member-update")
    page.wait(LEVEL, "bad")
    other.cli("tags", "-set=job:backup=running:5")
    page.wait(f"{changes}.sort()", ["Began: Service db is failing on db-1; 0 of 1 instance is healthy", "db-1 took over backup"])


def test_the_timeline_counts_failures_of_services_and_jobs(cluster, start):
    first, _, page = start("-tag=svc:db=1:passing")
    other = cluster.agent(OURS, "db-1", "-tag=svc:db=1:passing", join=[first], profile="local")
    for agent, tag, count in ((other, "svc:db=1:failing", "1 failure"), (first, "svc:db=1:failing", "2 failures"),
                              (first, "job:backup=running:5:failing", "3 failures")):
        agent.cli("tags", f"-set={tag}")
        page.wait(TIMELINE, f"In the last hour: {count}, 0 events")


def test_the_timeline_counts_a_failed_member_once_and_no_maintenance_or_recovery(start):
    _, _, page = start()
    entries = [("member-failed", "db-1"), ("finding-start", "failed"), ("finding-start", "maintenance"),
               ("finding-update", "service-failing"), ("finding-end", "service-failing"), ("user", "job-failing")]
    page.show([member("a")], history=[entry(*each) for each in entries])
    page.wait(TIMELINE, "In the last hour: 1 failure, 1 event")


def test_a_rollout_is_in_the_timeline_and_its_drain_needs_no_action(start):
    first, _, page = start("-tag=svc:web=80:passing", "-event-handler=query:<b>=true")
    first.cli("query", "-service=web", "-rolling", "-min-healthy=0", "-settle=0", "<b>")
    page.wait(TIMELINE, "In the last hour: 0 failures, 2 events")
    page.wait("document.querySelector('#changes').textContent.includes('rollout <b> succeeded for service web')", True)
    first.cli("maint", "-enable", "-service=web", "-reason=terminating")
    page.wait("document.body.textContent.includes('ends by itself')", True)


def test_a_service_shows_its_versions_and_a_running_deploy(cluster, start):
    first, _, page = start("-tag=svc:web=80:passing", "-event-handler=query:deploy-web=true")
    other = cluster.agent(OURS, "<b>", "-tag=svc:web=80:passing", profile="local", join=[first])
    cluster.wait_all_alive()
    lines = "[...document.querySelectorAll('#service-list .version')].map(line => line.textContent)"
    versions = f"unknown on 1 instance (<b>), v2 on 1 instance ({first.name})"
    with other.background("deploy", f"-node={first.name}", "-settle=1h", "web", "v2"):
        page.wait(lines, [versions, "Deploying v2, started on <b>"])
    page.wait(lines, [f"Mixed versions: {versions}"])


def test_a_service_names_its_outdated_instances_and_the_repair(cluster, start, tmp_path):
    first, _, page = start("-tag=svc:web=80:passing", "-event-handler=query:deploy-web=true")
    first.cli("deploy", "-min-healthy=0", "-settle=0", "web", "v2")
    cluster.agent(OURS, "<b>", "-tag=svc:web=80:passing", f"-snapshot={tmp_path}/snapshot", profile="local", join=[first])
    page.wait_texts("#service-list .outdated", ["Outdated: <b> missed a deploy; run: serf deploy -catch-up web"])


def test_a_service_names_the_instances_that_serve_an_old_release(cluster, start, tmp_path):
    flags = "-tag=svc:web=80:passing", "-event-handler=query:deploy-web=true"
    first, _, page = start(*flags)
    old = cluster.agent(OURS, "<b>", *flags, f"-snapshot={tmp_path}/snapshot", profile="local", join=[first])
    first.cli("wait", "-service=web", "-alive=2")
    first.cli("deploy", "-min-healthy=0", "-settle=0", "web", "v1")
    old.cli("maint", "-enable")
    wait_until(lambda: "<b>" not in first.cli("members", "-service=web"), "the drain is known")
    first.cli("deploy", "-min-healthy=0", "-settle=0", "web", "v2")
    old.cli("maint", "-disable")
    warnings = "[...document.querySelectorAll('#service-list .version')].slice(1).map(line => line.textContent)"
    page.wait(warnings, ["Outdated: <b> missed a deploy; run: serf deploy -catch-up web"])
    first.cli("maint", "-enable")
    page.wait(warnings, ["Serving an old release: <b> missed a deploy, and no current instance is healthy; "
                         "bring one back, or deploy again"])


def test_a_service_names_the_version_of_a_catch_up_that_no_instance_runs(start):
    first, _, page = start("-tag=svc:web=80:passing", "-event-handler=query:deploy-web=grep -v v3")
    first.cli("deploy", "-min-healthy=0", "-settle=0", "web", "v1")
    deploy = first.background("deploy", "-min-healthy=0", "-settle=10m", "web", "v2")
    wait_until(lambda: "serf:version:web=v2" in first.cli("members"), "v2 is installed")
    deploy.terminate()
    warning = "Warning: a catch-up would install v1, which no healthy instance is known to run; if new machines should get"
    page.wait_texts("#service-list .mixed", [f"{warning} v2, run: serf deploy -min-healthy=0 web v2"])
    assert first.run("deploy", "-min-healthy=0", "web", "v3").returncode == 1
    page.wait_texts("#service-list .version", [f"{warning} another version, run: serf deploy -min-healthy=0 web VERSION"])


def test_each_job_is_shown_with_its_runner(cluster, start):
    first, _, page = start()
    page.wait("document.querySelector('#jobs')?.hidden", True)
    for name, *tags in [("db-1", "job:backup=running:5", "job:<b>=stopped"), ("db-2", "job:backup=failing:5")]:
        cluster.agent(OURS, name, *(f"-tag={tag}" for tag in tags), join=[first], profile="local")
    page.wait_texts("#job-list span", ["<b>", "no runner", "1 candidate is waiting",
                                       "backup", "running on db-1", "failing on db-2"])
    page.click("#job-list [data-filter='job:backup=*']")
    page.wait(ROWS, ["db-1", "db-2"])


def test_a_members_jobs_are_shown_in_words(start):
    _, _, page = start()
    values = ["standby:5", "running:5", "running:5:failing", "running:5:waiting", "drained:5", "stopped", "stopped:waiting",
              "stopped early"]
    bookkeeping = {"serf:watch:#386866ab": "on"}
    page.show([member("a", **bookkeeping, **{f"job:{number}": value for number, value in enumerate(values)})])
    page.wait_texts("#rows td:last-child > span", [
        "job 0 on standby", "job 1 running", "job 2 failing", "job 3 waiting", "job 4 in maintenance", "job 5 stopped",
        "job 6 waiting", "job:7 stopped early"])


def test_an_expected_service_is_shown_although_no_member_declares_it(cluster, start):
    config = cluster.new_path("expect", ".json")
    config.write_text(json.dumps({"expect_services": {"db": 2}}), "utf-8")
    _, _, page = start(f"-config-file={config}")
    page.wait_texts("#service-list span", ["db", "0 of 2 healthy", "2 missing"])


def test_tags_match_exactly_and_a_dead_rack_stays_visible(start):
    _, _, page = start()
    page.show([member("a", rack="iad-1"), member("b", rack="iad-10"), member("c", rack="IAD-1"),
               member("d", "failed", rack='the "old" one'), member("e", subrack="iad-1")], level="urgent")
    page.click("#tags [data-filter='rack=iad-1']")
    page.wait(ROWS, ["a"])
    page.click("#tags button:has(em)")
    page.wait(ROWS, ["d"])
    page.wait_texts("#groups [data-card=failed] button > *", ['the "old" one', "0 of 1 alive", "1 down"])
    page.browser.press("Escape")
    page.browser.press("/")
    page.browser.type("rack=iad*")
    page.wait(ROWS, ["a", "b", "c"])


def test_the_map_is_the_default_only_if_distances_carry_information(start):
    _, _, page = start()
    members = [member(f"m{n}", rack=f"r{n % 3}", role=f"role{n % 2}") for n in range(8)]

    def coordinates(noise, offset):
        return [{"name": f"m{n}", "height": 1e-5, "adjustment": 0,
                 "vector": [noise * (axis == n) + offset(n) * (axis == 0) for axis in range(8)]} for n in range(8)]
    for noise, offset, view in [(.0002, lambda n: 0, "by rack"), (.01, lambda n: 0, "by rack"),
                                (.0002, lambda n: .05 * (n == 3), "by rack"),  # one slow machine
                                (1e-6, lambda n: .05 * (n % 2), "by network distance")]:
        page.show(members, coordinates=coordinates(noise, offset))
        page.wait(VIEW, view)
    page.wait("document.querySelector('#canvas').ariaLabel", "8 members in 2 groups")
    page.browser.evaluate("document.querySelector('#view').focus()")
    page.browser.press("ArrowUp")
    page.wait_texts("#groups b", ["role0", "role1"])
    assert page.browser.complaints == []


def test_the_keyboard_opens_details_below_the_row_and_a_tag_cannot_replace_the_status(start):
    _, _, page = start()
    others = [member("a"), member("c")]
    page.show([*others, member("b", Status="fine")])
    for key in ("/", "ArrowDown", "ArrowDown", "Enter"):
        page.browser.press(key)
    above = "document.querySelector('#details')?.previousSibling.cells[1].textContent"
    page.wait(above, "b")
    page.show([*others, member("b", "failed", Status="fine")])  # the row moves to the top
    page.wait(ROWS, ["b", "a", "c"])
    page.wait(above, "b")
    page.wait(FOCUS, "b")
    page.wait_texts("#details-facts > :first-child > *, #details-tags div > *", ["Status", "failed", "Status", "fine"])
    page.wait_texts("#details code", ["serf force-leave -prune b"])
    page.show([*others, member("b", "failed")], [finding("cut-off", "Isolated", True)])
    page.wait_texts("#details code", [])
    page.browser.press("Escape")
    page.wait(above, None)
    page.wait(FOCUS, "b")
    assert page.browser.complaints == []


def test_markup_in_tags_and_findings_stays_text(start):
    _, _, page = start()
    page.show([member(MARKUP, **{MARKUP: MARKUP}), member("b", **{MARKUP: MARKUP}), member("c", **{MARKUP: "c"})],
              [finding("failed", MARKUP, True), finding("slow", MARKUP)])
    page.click("#groups [data-member]")
    page.wait_texts("h1, #advice b, #groups > :first-child b, #details-title, #details-tags dt", [MARKUP] * 5)
    page.wait(VIEW, f"by {MARKUP}")
    page.wait("document.images.length", 0)


def test_the_tag_of_a_failing_check_is_highlighted(start):
    _, _, page = start("-tag=health=failing", "-tag=disk=passing", "-tag=leader=failing")
    page.wait("[...document.querySelectorAll('.tag.bad')].map(tag => tag.textContent)", ["health failing"])
    page.wait_texts(".tag.failing:not(.bad)", ["leader failing"])


def test_the_keyboard_finds_a_member(cluster, start):
    agent, _, page = start("-tag=dc=east")
    cluster.agent(OURS, "second", "-tag=dc=west", join=[agent], profile="local")
    page.wait(ROWS, ["first", "second"])
    page.browser.press("/")
    page.browser.type("dc=west sec")
    page.wait(ROWS, ["second"])
    page.browser.press("Escape")
    page.wait(ROWS, ["first", "second"])


def test_a_thousand_members_fit_also_on_a_phone(start):
    agent, _, page = start("-disable-compression")
    protocol.exchange(agent, protocol.push_pull(
        [protocol.node_state(f"told-{number:04}-{'x' * 90}", "127.9.9.9") for number in range(999)]))
    page.wait("document.querySelectorAll('#rows tr').length", 50)
    page.wait("document.querySelector('#more')?.textContent", "Show 500 more of 1,000")
    page.browser.set_screen(390, 844, dark=True)
    page.wait("document.documentElement.scrollWidth", 390)
    assert page.browser.complaints == []


def test_the_members_of_a_finding_have_the_same_label_as_in_the_status(start):
    table = (Path(__file__).parents[2] / "src/model/finding_kinds.c").read_text("utf-8")
    labels = dict(re.findall(r'\.name = "([\w-]+)"[^}]*\.members_label = "(.*)"', table))
    assert labels["service-failing"] == "failing"
    _, _, page = start()
    for kind, start_of_list in [("failed", ""), *((kind, f"{label}: ") for kind, label in labels.items())]:
        page.show([member(kind)], [finding(kind, "A problem", urgent=True) | {"members": ["a", "b"], "count": 2}])
        page.wait_texts("#remedy .name", [start_of_list + "a, b"])


@pytest.mark.parametrize("width", [320, 390])
def test_on_a_phone_tags_stay_on_one_line_and_buttons_can_be_tapped(start, width):
    _, _, page = start()
    page.browser.set_screen(width, 800)
    page.show([member(f"m{n}", role=f"customer-portal-{n % 3}", **{"topology.kubernetes.io/zone": f"eu-central-1{n % 3}"})
               for n in range(6)])
    page.wait("document.querySelectorAll('#tags button').length", 6)
    page.click("#rows tr")
    page.wait("""[...document.querySelectorAll('#tags dt, #tags bdi')].filter(element => {
      const range = new Range();
      range.selectNodeContents(element);
      return range.getClientRects().length > 1;
    }).map(element => element.textContent)""", [])
    page.wait("""[...document.querySelectorAll('button, select')].filter(element => element.offsetParent
      && Math.min(element.offsetWidth, element.offsetHeight) < 24).map(element => element.outerHTML)""", [])
    page.wait("document.documentElement.scrollWidth", width)


def test_it_retries_after_an_unanswered_request(cluster, start):
    agent, _, page = start()
    page.wait(CONNECTION, "Live")
    page.browser.evaluate(FAIL_ONCE)
    cluster.agent(OURS, "second", join=[agent], profile="local")
    page.wait(ROWS, ["first", "second"])
    page.wait(CONNECTION, "Live")


def test_a_hidden_tab_stops_polling_and_resumes_when_shown(cluster, start):
    agent, _, page = start()
    page.wait(CONNECTION, "Live")
    show = """Object.defineProperty(document, 'hidden', {value: %s, configurable: true});
              document.dispatchEvent(new Event('visibilitychange'))"""
    page.browser.evaluate(show % "true")
    page.wait("document.title.startsWith('Paused')", True)
    cluster.agent(OURS, "second", join=[agent], profile="local")
    agent.wait_log("EventMemberJoin: second")
    two_polls = "new Promise(resume => setTimeout(resume, 4000))"
    assert page.browser.evaluate(f"{two_polls}.then(() => {ROWS})") == ["first"]
    page.browser.evaluate(show % "false")
    page.wait(ROWS, ["first", "second"])


def test_old_failures_stay_in_the_list_however_many_events_come(start):
    _, _, page = start()
    page.show([member("a")], history=[entry("member-failed", "db"), *(entry("user", str(number)) for number in range(1000))])
    page.wait_texts("#changes li:first-child b, #changes li:last-child b", ["999", "db"])


def test_a_mass_join_becomes_one_line(start):
    _, _, page = start()
    page.show([member("a")], history=[entry("member-join", f"web-{number % 1000}") for number in range(2000)])
    page.wait_texts("#changes li > div", [", ".join(f"web-{number}" for number in range(10)) + " and 990 more joined"])
    page.click("#changes button")
    page.wait("document.querySelectorAll('#changes b').length", 1000)


def test_it_loads_nothing_from_elsewhere(cluster):
    port = next_port()
    agent = cluster.prepare(OURS, None, profile="local")
    agent.extra.append(f"-http-addr={agent.host}:{port}")
    agent.start()
    connection = http.client.HTTPConnection(agent.host, port, timeout=AGREE_SECONDS)
    connection.request("GET", "/")
    answer = connection.getresponse()
    policy, text = answer.headers["Content-Security-Policy"], answer.read().decode()
    connection.close()
    assert answer.status == 200 and answer.headers["Content-Type"] == "text/html; charset=utf-8"
    assert policy.startswith("default-src 'none'; ") and "unsafe" not in policy
    assert set(re.findall(r"\w+://[^'\" ]+", text)) == {"http://www.w3.org/2000/svg"}
    assert len(text) < 80_000


def test_an_unreachable_member_is_not_shown_as_healthy(start):
    _, _, page = start()
    lost = {"unreachable": True, "healthy": False, "services": {"web": {"port": 80, "state": "passing"}}}
    page.show([member("first"), member("lost") | lost], level="warning")
    page.wait(LEVEL, "warn")
    page.wait_texts("#rows [data-state=unreachable]", ["alive, unreachable", "web unreachable"])
