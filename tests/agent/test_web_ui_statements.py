"""What the web UI states is true of the member that it names, and is stated where the reader is looking."""

import re
import time
from pathlib import Path
from typing import Any

from agents import OURS, Cluster, wait_until
from web_page import CONNECTION, LEVEL, NOW, ROWS, finding, member
from web_page import chromium_fixture, start_fixture  # noqa: F401

NOTICES_IN_VIEW = """[...document.querySelectorAll('#notices p')].filter(notice => {
  const {left, top, width, height} = notice.getBoundingClientRect();
  return notice.contains(document.elementFromPoint(left + width / 2, top + height / 2));
}).map(notice => notice.textContent.replace(/ at [0-9:]+ \\S+,/, ''))"""
TITLE = "document.querySelector('h1').textContent"


def check(path: Path, status: int) -> dict[str, str]:
    """A check that fails with `status` while the file exists."""
    return {"command": f"test ! -e {path} || exit {status}", "interval": "100ms"}


def test_failures_at_different_times_get_both_times(cluster: Cluster, start: Any) -> None:
    first, _, page = start()
    peers = [cluster.grow(OURS, name, join=[first], profile="local") for name in "abcd"]
    for peer in peers[:2]:
        peer.kill()
        wait_until(lambda: f"{peer.name} failed" in first.cli("history"), "the failure is recorded")
    times = re.findall(r"([0-9:]{8})  [ab] failed", first.cli("history"))
    page.wait(f"{TITLE}.replace(/(?<=:\\d\\d) \\S+/g, '')", "2 members failed between {} and {}".format(*times))
    assert "2 members failed between {} and {}\n".format(*times) in first.cli("status")


def test_a_repaired_instance_takes_its_time_and_its_reason_along(cluster: Cluster, start: Any, tmp_path: Path) -> None:
    def config(status: int) -> Any:
        return {"services": {"web": {"port": 80, "check": check(tmp_path / str(status), status)}}}
    first, _, page = start(config=config(50))
    cluster.grow(OURS, "second", join=[first], profile="local", config=config(52))
    page.wait_texts("#service-list .card > :nth-child(2)", ["2 of 2 healthy"])
    (tmp_path / "50").touch()
    page.wait_texts("#service-list .reason", ["first: exit status 50"])
    time.sleep(1)
    later = time.strftime("%H:%M:%S")
    (tmp_path / "52").touch()
    page.wait_texts("#service-list .reason", ["first: exit status 50", "second: exit status 52"])
    page.wait("document.querySelector('#changes').innerText.includes('first, second (first: exit status 50)')", True)
    (tmp_path / "50").unlink()
    page.wait(f"{TITLE}.startsWith('Service web is failing on second')", True)
    since = re.search(r"since ([0-9:]+)", page.browser.evaluate(TITLE))
    assert since and since[1] >= later


def test_a_card_names_the_check_that_fails_unless_it_is_the_services_only_one(start: Any, tmp_path: Path) -> None:
    machine, disk = tmp_path / "machine", tmp_path / "disk"
    _, _, page = start(config={"checks": {"health": check(machine, 1)},
                               "services": {"web": {"port": 80, "checks": {"disk": check(disk, 2), "other": "true"}}}})
    disk.touch()
    page.wait_texts("#service-list .reason", ['first: check "disk": exit status 2'])
    disk.rename(machine)
    page.wait_texts("#service-list .reason", ['first: machine check "health": exit status 1'])


def test_a_changed_maintenance_note_is_shown_by_the_next_few_polls(cluster: Cluster, start: Any) -> None:
    first, _, page = start()
    drained = cluster.grow(OURS, "drained", "-tag=svc:web=80:passing", join=[first], profile="local")
    page.browser.evaluate("""{const real = fetch; window.polls = 0;
      fetch = (url, options) => (polls += url.pathname === '/v1/findings', real(url, options))}""")
    for scope in ["-service=web"], []:
        for note in "new disk", "new cable":
            drained.cli("maint", "-enable", *scope, f"-reason={note}")
            page.browser.evaluate("polls = 0")
            page.wait_texts("#service-list .reason", [f"drained in maintenance: {note}"])
        assert page.browser.evaluate("polls") <= 8
        drained.cli("maint", "-disable", *scope)
        page.wait_texts("#service-list .reason", [])


def test_old_data_is_marked_in_the_row_and_in_the_window_of_a_phone(start: Any) -> None:
    _, _, page = start()
    page.browser.set_screen(375, 667)
    page.show([member(f"web-{number}") for number in range(40)])
    page.browser.evaluate("document.querySelector('#rows [data-member=web-20]').scrollIntoView()")
    page.wait(NOTICES_IN_VIEW, [])
    page.browser.evaluate("fetch = () => Promise.reject(new TypeError())")
    page.wait(LEVEL, "lost")
    page.wait(NOTICES_IN_VIEW, ["The agent does not answer. This is the state and may be out of date."])
    page.wait_texts("#rows [data-member=web-20] .state", ["last known: alive"])


def test_a_link_with_a_filter_or_an_unknown_member_says_so_on_the_first_screen(start: Any) -> None:
    _, _, page = start()
    for fragment, notice in (("filter=db", 'Filtered by "db": 0 of 1 member. Show all'),
                             ("status=failed&member=first", 'Filtered by "failed": 0 of 1 member. Show all'),
                             ("member=<b>gone", 'This agent knows no member named "<b>gone". Dismiss')):
        page.browser.open("about:blank")
        page.browser.set_screen(375, 667)
        page.browser.open(f"{page.url}#{fragment}")
        page.wait(NOTICES_IN_VIEW, [notice])
        page.click("#notices button")
        page.wait(f"[{NOTICES_IN_VIEW}, {ROWS}]", [[], ["first"]])


def test_times_have_the_zone_of_the_browser(start: Any) -> None:
    _, _, page = start()
    page.wait(CONNECTION, "Live")
    page.browser.set_time_zone("Asia/Kolkata")
    try:
        page.browser.reload()
        for since, words in (NOW, "at 17:30:00 GMT+5:30"), ("2026-06-01T12:00:00Z", "on Jun 1, 17:30 GMT+5:30"):
            page.show([member("a")], [{**finding("failed", "a failed"), "since": since}])
            page.wait_texts("h1, #timeline-zone", [f"a failed {words}", "GMT+5:30"])
    finally:
        page.browser.set_time_zone("")


def test_addresses_are_shown_at_every_width(start: Any) -> None:
    _, _, page = start()
    page.show([{**member("web-1", note="x" * 100), "addr": "[2001:db8:1234:5678:9abc:def0:1234:5678]:7946", "failures": 3}])
    for width in 375, 641, 800, 1000, 1280:
        page.browser.set_screen(width, 900)
        page.wait("[document.querySelector('#rows').innerText.includes('2001:db8'), "
                  "document.documentElement.scrollWidth <= document.documentElement.clientWidth]", [True, True])


def test_the_filter_ignores_accents(start: Any) -> None:
    _, _, page = start()
    page.show([member("a", city="São Paulo"), member("b", city="Łódź"), member("c", city="Sao Paulo"), member("münchen-1")])
    for text, rows in (("sao", ["a", "c"]), ("SÃO", ["a", "c"]), ("city=lodz", ["b"]), ("munchen-*", ["münchen-1"]),
                       ("city=São Paulo", ["a"])):
        page.search(text)
        page.wait(ROWS, rows)
