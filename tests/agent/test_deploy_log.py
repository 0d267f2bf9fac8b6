"""What the agents log during a deploy."""

from release_fleet import Fleet, background, finish

FAILING = "agent: Check of service web is failing"
WARNING = r"\[(WARN|ERR)\] agent: (Script|Check|Service|Problem began \(service)"  # A busy machine can cause others.


def test_a_deploy_that_restarts_the_application_logs_no_warning(cluster):
    def warnings():
        return [agent.log_lines(WARNING) for agent in cluster.agents]
    fleet = Fleet(cluster)
    a, _ = fleet.start("ab", log_level="debug")
    before = warnings()
    a.set("pause")
    deploy = background(fleet.lb, "v2")
    a.wait_paused()
    a.installed.write_text("status-503\n")
    a.agent.wait_log(FAILING)
    a.agent.wait_log("slow, execution exceeding 1s")
    a.clear("pause")
    finish(deploy)
    assert warnings() == before


def test_a_failure_that_outlasts_the_turn_and_another_slow_handler_are_warnings(cluster):
    fleet = Fleet(cluster)
    a, = fleet.start("a")
    a.agent.reload(event_handlers=[*a.settings["event_handlers"], "query=sleep 2"])
    a.set("pause")
    a.set("fail")
    background(fleet.lb, "v2")
    a.wait_paused()
    a.installed.write_text("status-503\n")
    a.agent.wait_log(rf"\[INFO\] {FAILING}")
    a.clear("pause")
    a.agent.wait_log(rf"\[WARN\] {FAILING}")
    a.agent.wait_log(r"\[WARN\] agent: Script 'sleep 2' slow")
    assert len(a.agent.log_lines(rf"\[WARN\] {FAILING}")) == 1
