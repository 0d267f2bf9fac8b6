"""The alert rules and the dashboard's queries, evaluated by promtool over synthetic time series.

tests/faults/test_prometheus_alerts.py runs the rules in Prometheus, against real agents."""

import json
import re

import pytest
import yaml

from alert_rules import RULES, complaint_of_promtool
from manifests import DIRECTORY

PLAIN_RULES = DIRECTORY.parent / "packaging/serf.rules.yml"
OPTIONAL_RULES = DIRECTORY.parent / "examples/prometheus/optional.rules.yml"
PODS = ("serf-0", "serf-1", "serf-2")
FAMILIES = ("10.0.0", "[fd00::1]")


def series(name, value, pod, family, /, **labels):
    """One sample a minute from one target. `value` is constant for half an hour, or in promtool's notation."""
    labels = {"namespace": "default", "job": "serf", "pod": pod,
              "instance": f"{family}.{pod}:7374", **labels}
    text = ", ".join(f"{key}={json.dumps(text)}" for key, text in labels.items())
    return {"series": f"{name}{{{text}}}", "values": value if isinstance(value, str) else f"{value}x30"}


def alerts_at_the_end(tmp_path, inputs, name, expected, rules=RULES):
    """Returns promtool's error if the firing alerts do not have the expected labels, and nothing otherwise."""
    return complaint_of_promtool(tmp_path, inputs, [rules],
                                 alert_rule_test=[{"eval_time": "25m", "alertname": name, "exp_alerts": expected}])


def check_query(tmp_path, inputs, query, expected, rules=(), minute=25):
    """`expected` is {the labels of a sample, without braces: its value}."""
    samples = [{"labels": f"{{{labels}}}", "value": value} for labels, value in expected.items()]
    complaint = complaint_of_promtool(
        tmp_path, inputs, rules, promql_expr_test=[{"expr": query, "eval_time": f"{minute}m", "exp_samples": samples}])
    assert not complaint, complaint


def check_alerts(tmp_path, inputs, expected, minute=25, during="25m", rules=RULES):
    """Checks which alerts fired in the period before `minute`, by their names and subjects."""
    query = f'group by (alertname, kind, service, name) (last_over_time(ALERTS{{alertstate="firing"}}[{during}]))'
    check_query(tmp_path, inputs, query, dict.fromkeys(expected, 1), [rules], minute)


def on_all_pods(name, value, /, **labels):
    return [series(name, value, pod, FAMILIES[0], **labels) for pod in PODS]


def cluster(seen, families=FAMILIES):
    """Each pod's count of live members. Prometheus discovers a pod once per address family."""
    return [sample for pod, alive in zip(PODS, seen) for family in families
            for sample in (series("serf_build_info", 1, pod, family, version="1"),
                           series("serf_members", alive, pod, family, status="alive"))]


@pytest.mark.parametrize("families", [FAMILIES[:1], FAMILIES], ids=["one family", "both families"])
def test_one_cluster_raises_no_partition_alert(tmp_path, families):
    assert not alerts_at_the_end(tmp_path, cluster((3, 3, 3), families), "SerfClusterSplit", [])


@pytest.mark.parametrize("families", [FAMILIES[:1], FAMILIES], ids=["one family", "both families"])
def test_two_clusters_raise_the_partition_alert(tmp_path, families):
    complaint = alerts_at_the_end(tmp_path, cluster((1, 2, 2), families), "SerfClusterSplit", [])
    assert "alertname=\"SerfClusterSplit\"" in complaint and "sees 1 alive" in complaint


def test_a_dual_stack_pod_raises_an_alert_once(tmp_path):
    inputs = [series("serf_memberlist_health_score", 5, "serf-0", family) for family in FAMILIES]
    complaint = alerts_at_the_end(tmp_path, inputs, "SerfMemberSlow", [])
    assert complaint.count("alertname=\"SerfMemberSlow\"") == 1, complaint


def test_a_finding_that_no_other_alert_reports_raises_one_for_its_kind(tmp_path):
    reported = ("name-taken", "alone", "service-failing", "check-failing", "of-a-later-release")
    inputs = [sample for kind in (*reported, "failed", "service-down", "maintenance")
              for sample in on_all_pods("serf_findings", 1, kind=kind)]
    check_alerts(tmp_path, inputs, [f'alertname="SerfFinding", kind="{kind}"' for kind in reported])


@pytest.mark.parametrize("labels", [{"service": "db"}, {"service": "serf-http", "exported_service": "db"}],
                         ids=["plain", "through a ServiceMonitor"])
def test_a_service_without_a_healthy_instance_raises_an_alert_with_its_name(tmp_path, labels):
    other = {name: value.replace("db", "web") for name, value in labels.items()}
    inputs = [*on_all_pods("serf_service_instances", 2, **labels), *on_all_pods("serf_service_instances", 2, **other),
              *on_all_pods("serf_service_healthy_instances", "2x23 0x5", **labels),
              *on_all_pods("serf_service_healthy_instances", 1, **other)]
    check_alerts(tmp_path, inputs, ['alertname="SerfServiceDown", service="db"'])


@pytest.mark.parametrize("rules", [RULES, PLAIN_RULES], ids=["Kubernetes", "machines"])
def test_an_agent_that_vanished_while_prometheus_restarted_does_not_hide_an_outage(tmp_path, rules):
    """Its series end without a staleness marker, so queries return their last samples for five more minutes."""
    inputs = []
    for pod, up, instances, healthy in (PODS[0], 1, 2, "2x9 0x20"), (PODS[1], "1x9 0x20", "2x9", "2x9"):
        inputs += [series("up", up, pod, FAMILIES[0]), series("serf_build_info", 1, pod, FAMILIES[0]),
                   series("serf_service_instances", instances, pod, FAMILIES[0], service="db"),
                   series("serf_service_healthy_instances", healthy, pod, FAMILIES[0], service="db")]
    check_alerts(tmp_path, inputs, ['alertname="SerfServiceDown", service="db"'], minute=11, rules=rules)


@pytest.mark.parametrize("instances, healthy", [(0, [0, 0, 0]), (1, ["1x9 0 1x20"] * 3), (2, [0, 2, 2])],
                         ids=["in maintenance", "restarted", "one isolated observer"])
def test_a_service_that_is_not_down_raises_no_alert(tmp_path, instances, healthy):
    inputs = [series("serf_service_healthy_instances", value, pod, FAMILIES[0], service="db")
              for pod, value in zip(PODS, healthy)]
    check_alerts(tmp_path, inputs + on_all_pods("serf_service_instances", instances, service="db"), [])


@pytest.mark.parametrize("outages, fires", [
    ("0+3x30", True), (" ".join(str(minute // 2) for minute in range(30)), True), ("0x9 1x20", False),
    ("0x9 3+3x3 12x20", False), ("0x4 1x4 2x4 3x4 4x4 5x4", False), ("145x9 0x20", False),
], ids=["every 20 s", "every 2 minutes", "once", "a burst", "every 5 minutes", "the agent restarts"])
def test_only_a_lasting_crash_loop_raises_an_alert(tmp_path, outages, fires):
    inputs = on_all_pods("serf_check_outages_total", outages, service="serf-http", exported_service="web", check="default")
    check_alerts(tmp_path, inputs, ['alertname="SerfCheckFlapping", service="web"'] * fires)


@pytest.mark.parametrize("outdated, fires", [
    (1, True), ("0x9 1x5 0x20", True), ("4 0 " * 15, True), ("4 4 0 0 " * 8, True),
    ("0x9 1x2 0x20", False), ("0x9 4 3 2 1 0x20", False), ("0x9 1 0 0 1 0x20", False), (0, False),
], ids=["lasting", "five minutes", "swapping", "swapping slowly", "caught up", "caught up in turn", "two new machines", "never"])
def test_an_instance_that_stays_outdated_raises_an_alert(tmp_path, outdated, fires):
    inputs = on_all_pods("serf_service_outdated_instances", outdated, service="serf-http", exported_service="web")
    check_alerts(tmp_path, inputs, ['alertname="SerfInstanceOutdated", service="web"'] * fires)


def test_a_job_that_keeps_failing_raises_an_alert(tmp_path):
    inputs = [series("serf_job_failing", value, "serf-0", FAMILIES[0], name=name)
              for name, value in (("backup", "0x19 1 1 0 1 1 0"), ("recovered", "0x9 1 0x20"), ("report", 0))]
    check_alerts(tmp_path, inputs, ['alertname="SerfJobFailing", name="backup"'])


def test_a_cron_job_whose_last_run_failed_raises_an_alert(tmp_path):
    inputs = [series("serf_cron_job_failed", value, "serf-0", FAMILIES[0], name=name)
              for name, value in (("backup", "0x19 1x10"), ("retried", "0x9 1 0x20"), ("report", 0))]
    check_alerts(tmp_path, inputs, ['alertname="SerfCronJobFailed", name="backup"'])


@pytest.mark.parametrize("rules", [RULES, PLAIN_RULES], ids=["Kubernetes", "machines"])
def test_gaps_are_bridged_if_scrapes_fall_between_evaluations(tmp_path, rules):
    """As in a real server, a window of N minutes then holds only N samples, with any version of promtool."""
    def scraped(metric, values, **labels):
        return series(metric, " ".join(f"_ {value}" for value in values), PODS[0], FAMILIES[0], **labels)
    inputs = [scraped("serf_job_failing", [1, 1, 0] * 10, name="retrying"),
              scraped("serf_job_failing", [1, 0] * 15, name="unlucky"),
              scraped("serf_job_failing", [0, 1, 1] + [0] * 27, name="recovered"),
              scraped("serf_service_outdated_instances", [4, 4, 0, 0] * 8, service="swapping"),
              scraped("serf_check_outages_total", [minute // 2 for minute in range(30)], service="crashing")]
    expected = ('name="retrying"', 'name="unlucky"', 'service="swapping"', 'service="crashing"')
    complaint = complaint_of_promtool(tmp_path, inputs, [rules], interval="30s", promql_expr_test=[
        {"expr": 'group by (name, service) (last_over_time(ALERTS{alertstate="firing"}[30m]))', "eval_time": "30m",
         "exp_samples": [{"labels": f"{{{labels}}}", "value": 1} for labels in expected]}])
    assert not complaint, complaint


@pytest.mark.parametrize("kind", ["events-missed", "events-dropped", "handler-interrupted"])
def test_lost_events_raise_an_alert_before_their_finding_clears(tmp_path, kind):
    inputs = [series("serf_findings", "0x5 1x9 0x15", "serf-0", FAMILIES[0], kind=kind)]
    check_alerts(tmp_path, inputs, [f'alertname="SerfEventsMissed", kind="{kind}"'])


@pytest.mark.parametrize("flapping, expected", [(0, []), ("0x9 1x20", ['alertname="SerfMembersFlap"'])],
                         ids=["one partition", "one member, repeatedly"])
def test_flapping_takes_repeated_failures_of_one_member(tmp_path, flapping, expected):
    inputs = on_all_pods("serf_member_flaps_total", "0x9 5x20") + on_all_pods("serf_findings", flapping, kind="flapping")
    check_alerts(tmp_path, inputs, expected)


@pytest.mark.parametrize("job, up, agent, minute, fires", [
    ("shop", "1x9 0x90", "1x9 stale", 20, True),
    ("shop", "1x9 0x90", "1x9 stale", 90, True),
    ("shop", "1x9 stale", "1x9 stale", 20, False),
    ("shop", "1x16 0 0 0 1x9", "1x16 stale _ _ 1x9", 19, False),
    ("serf", "0x90", "_", 20, True),
    ("nginx", "0x90", "_", 20, False),
], ids=["down", "still down", "targets gone", "restarted", "never up", "another program"])
def test_a_cluster_without_any_agent_raises_an_alert(tmp_path, job, up, agent, minute, fires):
    inputs = on_all_pods("up", up, job=job) + on_all_pods("serf_build_info", agent, job=job, version="1")
    check_alerts(tmp_path, inputs, ['alertname="SerfAgentsDown"'] * fires, minute, "30s")


@pytest.mark.parametrize("alive, failed, fires", [
    ("3x10 2x5 3x15", "0x10 1x20", False),
    ("6x10 4x5 5x15", "0x10 2x20", True),
    ("3x10 2x20", "0x10 1x20", True),
    ("9x5 3x4 2x5 3x15", "0x10 1x20", False),
    ("2x30", "1x30", True),
], ids=["replaced", "partly replaced", "not replaced", "replaced after a scale-down", "no history"])
def test_failed_members_raise_an_alert_unless_they_were_replaced(tmp_path, alive, failed, fires):
    inputs = [series("serf_members", values, "serf-0", FAMILIES[0], status=status)
              for status, values in (("alive", alive), ("failed", failed))]
    complaint = alerts_at_the_end(tmp_path, inputs, "SerfMembersFailed", [])
    assert 'alertname="SerfMembersFailed"' in complaint if fires else not complaint, complaint


@pytest.mark.parametrize("seen, fires", [((3, 3, 3), False), ((1, 2, 2), True)], ids=["whole", "partitioned"])
def test_the_rules_for_plain_prometheus_need_only_job_and_instance(tmp_path, seen, fires):
    inputs = [{"series": f'{name}{{job="serf", instance="web-{number}:7374"{labels}}}', "values": f"{value}x30"}
              for number, alive in enumerate(seen)
              for name, labels, value in (("serf_build_info", "", 1), ("serf_members", ', status="alive"', alive))]
    complaint = alerts_at_the_end(tmp_path, inputs, "SerfClusterSplit", [], PLAIN_RULES)
    assert "A member of serf sees 1 alive" in complaint if fires else not complaint, complaint


def test_the_dashboard_counts_each_pod_once(tmp_path):
    panels = json.loads(RULES.with_name("dashboard.json").read_text("utf-8"))["panels"]
    queries = {panel["title"]: panel["targets"][0]["expr"].replace("$namespace", "default").replace("$job", "serf")
               for panel in panels}
    check_query(tmp_path, cluster((3, 3, 3)), queries["Agents scraped"], {"": 3})
    check_query(tmp_path, cluster((3, 3, 3)), queries["Live members seen by each agent"],
                {f'agent="{pod}"': 3 for pod in PODS})


# --- routine operations ---


def rollout(lives, finding=None, starting=0):
    """The samples of a healthy cluster, where `lives` is {pod: [(the minute it joins, the minute it leaves)]}. Each
    pod is scraped at its own second of the minute. It has `finding` for its first `starting` minutes."""
    def alive(moment):
        return sum(start <= moment < end for spans in lives.values() for start, end in spans)

    def is_starting(pod, moment):
        return any(0 < start <= moment < min(start + starting, end) for start, end in lives[pod])

    inputs = []
    for number, (pod, spans) in enumerate(lives.items()):
        moments = [minute - number * 0.37 % 1 for minute in range(91)]
        running = [any(start <= moment < end for start, end in spans) for moment in moments]

        def add(name, value, *, pod=pod, moments=moments, running=running, **labels):
            values = [str(int(value(moment))) if up else "stale" for moment, up in zip(moments, running)]
            inputs.append(series(name, " ".join(values), pod, FAMILIES[0], **labels))
        add("serf_build_info", lambda _: 1, version="1")
        add("serf_members", alive, status="alive")
        add("serf_members", lambda _: 0, status="failed")
        if finding:
            add("serf_findings", lambda moment, pod=pod: is_starting(pod, moment), kind=finding)
            add("serf_findings", lambda moment: any(is_starting(other, moment) for other in lives), kind="service-failing")
        if len(spans) > 1:  # It stays a target while it restarts.
            inputs.append(series("up", " ".join(str(int(up)) for up in running), pod, FAMILIES[0]))
    return inputs


def replaced(count, minutes, overlap):
    """A new pod starts every `minutes`, and an old one leaves `overlap` minutes after it."""
    starts = [5 + number * minutes for number in range(count)]
    return {**{f"old-{number}": [(-1, start + overlap)] for number, start in enumerate(starts)},
            **{f"new-{number}": [(start, 99)] for number, start in enumerate(starts)}}


ROUTINE = {
    "rolling update": lambda: rollout(replaced(50, 0.7, 0.4)),
    "rolling restart": lambda: rollout({f"serf-{n}": [(-1, 5 + n * 0.7), (5.6 + n * 0.7, 99)] for n in range(50)}),
    "slow starts in turn": lambda: rollout(replaced(10, 4, 4), "check-failing", 4),
    "overlapping slow starts": lambda: rollout(replaced(10, 5, 12), "check-failing", 12),
    "scale-down": lambda: rollout({f"serf-{n}": [(-1, 5 + n * 0.7 if n else 99)] for n in range(50)}),
    "scale-up": lambda: rollout({f"serf-{n}": [(5 + n * 0.3 if n else -1, 99)] for n in range(50)}),
    "protocol upgrade": lambda: on_all_pods("serf_findings", "1x90", kind="versions-mixed"),
    "maintenance": lambda: on_all_pods("serf_findings", "1x90", kind="maintenance"),
    "removal": lambda: on_all_pods("up", "1x10 stale") + on_all_pods("serf_build_info", "1x10 stale", version="1"),
    "scale-down after a replaced failure": lambda: (on_all_pods("serf_members", "9x10 8x3 9x20 5x60", status="alive")
                                                    + on_all_pods("serf_members", "0x10 1x80", status="failed")),
    "reused address": lambda: on_all_pods("serf_labels_refused_total", "0x5 8+8x15 128x70"),
}


@pytest.mark.slow
@pytest.mark.parametrize("operation", ROUTINE)
def test_a_routine_operation_raises_no_alert(tmp_path, operation):
    check_alerts(tmp_path, ROUTINE[operation](), [], 90, "90m")


def test_a_partition_raises_its_alert_within_ten_minutes_during_a_rollout(tmp_path):
    isolated = [series("serf_build_info", "1x90", "isolated", FAMILIES[0], version="1"),
                series("serf_members", "51x9 1x80", "isolated", FAMILIES[0], status="alive")]
    check_alerts(tmp_path, rollout(replaced(50, 0.7, 0.4)) + isolated, ['alertname="SerfClusterSplit"'], 20, "30s")


def test_views_that_have_settled_on_different_numbers_raise_an_alert(tmp_path):
    check_alerts(tmp_path, cluster((3, 3, "3x9 4x20")), ['alertname="SerfViewsDiffer"'], 20, "30s")


def test_an_instance_that_keeps_failing_raises_an_alert_during_a_rollout(tmp_path):
    broken = series("serf_findings", "0x5 1x85", "broken", FAMILIES[0], kind="check-failing")
    check_alerts(tmp_path, [*rollout(replaced(10, 4, 4), "check-failing", 4), broken],
                 [f'alertname="SerfFinding", kind="{kind}"' for kind in ("check-failing", "service-failing")], 40, "30s")


def each_minute(value):
    return " ".join(str(int(value(minute))) for minute in range(121))


def check_firing(tmp_path, inputs, labels, rules, minutes):
    """Checks that the alert fires without a break during `minutes`, a range."""
    query = f'sum(count_over_time(ALERTS{{alertstate="firing", {labels}}}[{len(minutes) * 60 - 30}s]))'
    check_query(tmp_path, inputs, query, {"": len(minutes)}, [rules], minutes[-1])


@pytest.mark.parametrize("rules", [RULES, PLAIN_RULES], ids=["Kubernetes", "machines"])
@pytest.mark.parametrize("checks, wait", [
    ({}, 15),
    ({"a": lambda minute: minute % 10 == 0}, 75),
    ({f"a-{turn}": lambda minute, turn=turn: minute // 4 % 3 == turn for turn in range(3)}, 75),
    ({f"a-{turn}": lambda minute, turn=turn: minute // 5 == turn for turn in range(25)}, 75),
], ids=["no failing check", "a flapping check", "checks that fail in turn", "a rollout that never ends"])
def test_recovering_checks_delay_the_alert_for_a_shortage_by_an_hour_at_most(tmp_path, rules, checks, wait):
    inputs = [series("serf_findings", each_minute(fails), pod, FAMILIES[0], kind="check-failing")
              for pod, fails in checks.items()]
    inputs += on_all_pods("serf_findings", "0x9 1x110", kind="service-failing")
    check_firing(tmp_path, inputs, 'kind="service-failing"', rules, range(10 + wait, 121))


@pytest.mark.parametrize("rules", [RULES, PLAIN_RULES], ids=["Kubernetes", "machines"])
def test_churn_delays_the_alert_for_different_views_by_an_hour_at_most(tmp_path, rules):
    views = [each_minute(lambda minute, size=size: size + minute // 5 % 2) for size in (9, 9, 8)]
    check_firing(tmp_path, cluster(views), 'alertname="SerfViewsDiffer"', rules, range(70, 121))


def test_rollouts_with_pauses_between_them_raise_no_alert(tmp_path):
    inputs = [series("serf_findings", each_minute(lambda minute, turn=turn: minute % 60 // 5 == turn), f"a-{turn}",
                     FAMILIES[0], kind="check-failing") for turn in range(11)]
    check_alerts(tmp_path, inputs, [], 120, "2h")


@pytest.mark.parametrize("alive, failed", [("9x10 8x80", "0x10 1x80"), ("9x10 8x3 9x20 8x60", "0x10 1x24 2x60"),
                                           (f"9x10 8x30 {'_ ' * 8}8x50", f"0x10 1x30 {'_ ' * 8}1x50")],
                         ids=["one failure", "after a replaced one", "after a gap in the samples"])
def test_a_failed_member_raises_an_alert_until_it_is_replaced(tmp_path, alive, failed):
    inputs = on_all_pods("serf_members", alive, status="alive") + on_all_pods("serf_members", failed, status="failed")
    check_alerts(tmp_path, inputs, ['alertname="SerfMembersFailed"'], 80, "30s")


@pytest.mark.parametrize("rules", [RULES, PLAIN_RULES], ids=["Kubernetes", "machines"])
@pytest.mark.parametrize("alive, failed, fires", [
    ("9x20 8 8 9 9 5x40", "0x20 1x14 0x30", False),
    ("9x20 9 5x40", "0x20 1x14 0x30", False),
    ("9x20 8x7 9 5x40", "0x20 1x45", False),
    ("9x20 8 7 8 9 8 7 6x40", "0x20 1 2x13 1 0x30", False),
    ("9x20 8 8 5x40", "0x20 1x14 0x30", True),
    ("9x20 7 8 5x40", "0x20 2x14 0x30", True),
    ("9x20 8 9 5 4x40", "0x20 1x2 2x11 1x2 0x30", True),
    ("9x20 8 9x15 8x30", "0x20 1x14 0 0 1x14 0x10", True),
], ids=["replaced", "replaced at once", "replaced late", "both replaced", "not replaced", "one of two replaced",
        "another fails after the scale-down", "another fails after the first is reaped"])
@pytest.mark.slow
def test_around_a_scale_down_only_a_member_that_was_not_replaced_raises_an_alert(tmp_path, rules, alive, failed, fires):
    inputs = on_all_pods("serf_members", alive, status="alive") + on_all_pods("serf_members", failed, status="failed")
    check_alerts(tmp_path, inputs, ['alertname="SerfMembersFailed"'] * fires, 60, "1h", rules)


def test_an_agent_that_reports_a_failure_late_does_not_make_the_member_count_as_replaced(tmp_path):
    inputs = [series("serf_members", values, pod, FAMILIES[0], status=status) for pod, minute in zip(PODS, (10, 11, 13))
              for status, values in (("alive", f"4x{minute} 3x30"), ("failed", f"0x{minute} 1x30"))]
    check_alerts(tmp_path, inputs, ['alertname="SerfMembersFailed"'])


def test_gossip_from_another_cluster_raises_an_alert_if_it_goes_on(tmp_path):
    check_alerts(tmp_path, on_all_pods("serf_labels_refused_total", "0x5 2+2x40"), ['alertname="SerfStrangers"'], 35, "30s")


def test_every_alert_waits_longer_than_its_window():
    """Otherwise a single event fires it, after the event is over. last_over_time only looks up an earlier state."""
    def minutes(duration):
        return int(duration[:-1]) * {"s": 1 / 60, "m": 1, "h": 60, "d": 1440}[duration[-1]]
    windows = [(rule["alert"], window, rule.get("for", "0s"))
               for rule in yaml.safe_load(RULES.read_text("utf-8"))["groups"][0]["rules"]
               for function, window in re.findall(r"(\w+)\([^()]*\[(\w+)\]", rule["expr"]) if function != "last_over_time"]
    assert windows and not [alert for alert, window, wait in windows if minutes(wait) <= minutes(window)]


@pytest.mark.parametrize("up, expected", [("1x30", []), ("1x9 stale", ['alertname="SerfClusterMissing"'])],
                         ids=["running", "removed"])
def test_the_optional_rule_reports_a_cluster_that_must_exist(tmp_path, up, expected):
    check_alerts(tmp_path, on_all_pods("up", up), expected, rules=OPTIONAL_RULES)


@pytest.mark.parametrize("maintenance, expected", [("0x10 1x290", ['alertname="SerfMaintenanceForgotten"']),
                                                   ("0x10 1x200 0x90", []), ("_x280 1x20", [])],
                         ids=["forgotten", "ended", "new member"])
def test_the_optional_rule_reports_only_a_long_maintenance(tmp_path, maintenance, expected):
    inputs = on_all_pods("up", "1x300") + on_all_pods("serf_maintenance", maintenance)
    check_alerts(tmp_path, inputs, expected, minute=300, during="5h", rules=OPTIONAL_RULES)


@pytest.mark.parametrize("kind", ["proxy-failing", "proxy-blocked", "proxy-empty", "proxy-stale", "certificate-expired"])
def test_a_problem_of_a_proxy_raises_one_alert_at_once(tmp_path, kind):
    inputs = [series("serf_findings", 1, PODS[0], FAMILIES[0], kind=kind)]
    for minute in (2, 25):
        check_alerts(tmp_path, inputs, [f'alertname="SerfProxyFailing", kind="{kind}"'], minute=minute)


@pytest.mark.parametrize("rules", [RULES, PLAIN_RULES], ids=["Kubernetes", "machines"])
def test_a_stale_keyring_source_raises_one_alert_for_the_cluster_at_once(tmp_path, rules):
    inputs = on_all_pods("serf_findings", 1, kind="stale-keyring-source")
    for minute in (2, 25):
        check_alerts(tmp_path, inputs, ['alertname="SerfKeyringSourceStale"'], minute=minute, rules=rules)
