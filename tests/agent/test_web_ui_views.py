"""How an operator finds things in the web UI: the address, the filter, sorting, the focus, and how text reads."""

import shutil
import subprocess
import urllib.error
import urllib.request

import pytest

from agents import OURS, REPOSITORY, listening, next_host, next_port, wait_until
from nginx import without_privileges
from web_page import CONNECTION, FOCUS, ROWS, VIEW, entry, member
from web_page import chromium_fixture, start_fixture  # noqa: F401

OPEN = "document.querySelector('#details-title')?.textContent ?? ''"
FILTER = "document.querySelector('#filter')?.value"
SORTED = "[...document.querySelectorAll('[aria-sort]')].map(cell => cell.textContent + ' ' + cell.ariaSort)"


def place(name, milliseconds, axis=0):
    return {"name": name, "height": 1e-5, "adjustment": 0, "vector": [milliseconds / 1000 * (each == axis) for each in range(8)]}


# --- the address ---


def test_the_address_holds_the_view_and_back_returns_to_the_previous_one(cluster, start):
    first, _, page = start("-tag=zone=a&b #1", "-tag=role=lb")
    for name, zone in ("web-1", "a&b #1"), ("web-2", "c"):
        cluster.agent(OURS, name, f"-tag=zone={zone}", "-tag=role=web", join=[first], profile="local")
    page.wait(ROWS, ["first", "web-1", "web-2"])
    for key in "/web-":
        page.browser.press(key)
    page.click("[data-sort=name]")
    page.click("[data-sort=name]")
    page.click("[data-status=alive]")
    page.browser.evaluate("view.value = '=role'; view.dispatchEvent(new Event('change'))")
    page.click("#rows [data-member=web-1]")
    whole = f"[{FILTER}, {ROWS}, {VIEW}, {OPEN}, document.querySelector('[data-status=alive]')?.ariaPressed]"
    page.wait(whole, chosen := ["web-", ["web-2", "web-1"], "by role", "web-1", "true"])
    address = page.browser.evaluate("location.href")

    page.browser.evaluate("history.back()")
    page.wait(whole, ["web-", ["web-2", "web-1"], "by role", "", "true"])
    page.browser.evaluate("history.go(-5)")  # the four keystrokes are one step
    page.wait(whole, ["", ["first", "web-1", "web-2"], "by zone", "", "false"])
    page.click("#tags [data-filter*='a&b']")
    page.browser.reload()
    page.wait(ROWS, ["first", "web-1"])

    page.browser.open("about:blank")
    page.browser.open(address)
    page.wait(whole, chosen)
    assert page.browser.complaints == []


def test_an_address_that_makes_no_sense_shows_the_usual_page(start):
    _, _, page = start()
    page.browser.open("about:blank")
    page.browser.open(page.url + "#sort=constructor&group=%3Dgone&member=__proto__&other=%ff%&filter=" + "*" * 500)
    page.wait(ROWS, ["first"])
    page.wait(VIEW, "ungrouped")
    assert page.browser.complaints == []


def test_it_works_behind_nginx_under_a_path(cluster, start, tmp_path):
    if not shutil.which("nginx"):
        pytest.skip("nginx is not installed")
    agent, port, page = start("-tag=svc:web=80:passing")
    host, proxy_port = next_host(), next_port()
    (tmp_path / "serf.htpasswd").write_text("ops:{PLAIN}secret\n")
    location = (REPOSITORY / "examples/web-ui.nginx.conf").read_text("utf-8")
    location = location.replace("127.0.0.1:7374", f"{agent.host}:{port}").replace("/etc/nginx", str(tmp_path))
    config = (f"daemon off; master_process off; pid {tmp_path}/pid; error_log {tmp_path}/error.log; events {{}} "
              f"http {{ access_log {tmp_path}/access.log; server {{ listen {host}:{proxy_port}; {location} }} }}")
    (tmp_path / "nginx.conf").write_text(without_privileges(config, tmp_path).replace("access_log off;", ""))
    with subprocess.Popen(["nginx", "-e", "stderr", "-c", tmp_path / "nginx.conf"]) as nginx:
        try:
            wait_until(lambda: listening(host, proxy_port), "nginx listens")
            with pytest.raises(urllib.error.HTTPError, match="401"):
                urllib.request.urlopen(f"http://{host}:{proxy_port}/serf/v1/members")
            page.browser.open(f"http://ops:secret@{host}:{proxy_port}/serf/#filter=second")
            page.wait(f"location.pathname + {CONNECTION}", "/serf/Live")
            second = cluster.agent(OURS, "second", "-tag=svc:web=80:passing", join=[agent], profile="local")
            second.cli("maint", "-enable", "-service=web", "-reason=new disk")
            page.wait_texts("#service-list .reason", ["second in maintenance: new disk"])
            page.click("#rows tr")
            page.browser.reload()
            page.wait(f"[location.pathname, {ROWS}, {OPEN}]", ["/serf/", ["second"], "second"])
        finally:
            nginx.terminate()
    assert " 404 " not in (tmp_path / "access.log").read_text()


# --- the filter, sorting and the focus ---


def test_the_filter_takes_values_with_spaces_and_patterns(start):
    _, _, page = start()
    page.show([member("db-1", zone="São Paulo", peer="web-1"), member("old-web-1", zone="São"), member("web-1", zone="São Paulo"),
               member("web-2", zone="New York City", note="a*b"), member("web.3", zone="Sa\u0303o Paulo")])
    for text, rows in [("zone=São Paulo", ["db-1", "web-1"]), ("ZONE=são  paulo", ["db-1", "web-1", "web.3"]),
                       ("zone=São Paulo db", ["db-1"]), ("zone=São old", ["old-web-1"]), ('zone="São Paulo" db', ["db-1"]),
                       ("zone=New York City", ["web-2"]), ("zone=New Y*", ["web-2"]), ("zone=New York", []),
                       ("web-*", ["web-1", "web-2"]), ("*-1", ["db-1", "old-web-1", "web-1"]), ("web.*", ["web.3"]),
                       ("w*-* zone=*paulo", ["web-1"]), ("new*", ["web-2"]), ('"note=*"', []), ('"note=a*b"', ["web-2"])]:
        page.search(text)
        page.wait(f"[{FILTER}, {ROWS}]", [text, rows])


@pytest.mark.parametrize("width", [1280, 700, 390])
def test_each_column_sorts_in_the_direction_of_its_arrow(start, width):
    _, _, page = start()
    page.browser.set_screen(width, 800)
    page.show([member("first") | {"since": "2026-06-15T11:00:00Z", "failures": 1},
               member("far") | {"since": "2026-06-15T11:58:00Z"},
               member("near") | {"since": "2026-06-15T09:00:00Z", "failures": 2}],
              coordinates=[place("first", 0), place("far", 50), place("near", 2)])
    for column, order, rows in [("rtt", "Round trip ascending", ["near", "far", "first"]),
                                ("rtt", "Round trip descending", ["far", "near", "first"]),
                                ("since", "Since ascending", ["far", "first", "near"]),
                                ("-failures", "Failures descending", ["near", "first", "far"]),
                                ("-failures", "Failures ascending", ["far", "first", "near"])]:
        assert page.browser.evaluate(f"document.querySelector('[data-sort=\"{column}\"]').checkVisibility()")
        page.click(f"[data-sort='{column}']")
        page.wait(f"[{SORTED}, {ROWS}]", [[order], rows])
    labels = "'Round trip:', 'Since:', 'Failures:'" if width <= 1000 else "'', '', ''"
    page.wait(f"""[...document.querySelectorAll('[data-member=near] :is(.rtt, .since, .failures)')].every((cell, i) =>
      cell.checkVisibility()
      && getComputedStyle(cell, '::before').content.replace(/none|"/g, '').trim() === [{labels}][i])""", True)
    page.wait("document.documentElement.scrollWidth <= innerWidth && innerWidth", width)


@pytest.mark.parametrize("tag, good, bad", [("svc:web", "80:passing", "80:failing"),
                                            ("job:web", "running:5", "running:5:failing")])
def test_a_card_keeps_the_focus_when_its_state_and_its_place_change(start, tag, good, bad):
    agent, _, page = start(f"-tag={tag}={good}", f"-tag={tag[:4]}api={good}")
    page.wait_texts(".card[data-filter] b", ["api", "web"])
    page.browser.evaluate(f"document.querySelector('[data-filter=\"{tag}=*\"]').focus()")
    agent.cli("tags", f"-set={tag}={bad}")
    page.wait_texts(".card[data-filter] b", ["web", "api"])
    page.wait(f"{FOCUS}.startsWith('web') && document.activeElement.dataset.card", "failed")


# --- text ---


def test_values_read_normally_and_look_alike_names_do_not(start):
    _, _, page = start()
    ordinary = ["👩\u200d💻", "🏳\ufe0f\u200d🌈", "می\u200cخواهم", "iPhone\u200cها", "क्\u200dष",
                "🏴\U000e0067\U000e0062\U000e0073\U000e0063\U000e0074\U000e007f"]
    hiding = {"we\u200db": r"we\u200db", "سلام\u202etxt": r"سلام\u202etxt", "a\U000e0041": r"a\u{e0041}"}
    page.show([member("a", **{f"t{number}": value for number, value in enumerate([*ordinary, *hiding])})])
    page.wait_texts("#rows .tag bdi", [*ordinary, *hiding.values()])
    names = ["web", "we\u200db", r"we\u200db", "web\ufe0f", "web ", "web\u00a0", "web\u3164", "میخواهم", "می\u200cخواهم"]
    page.show([member(name) for name in names])
    shown = page.browser.evaluate(ROWS)
    assert len(set(shown)) == len(names) and all(name.isascii() and " " not in name for name in shown if name.startswith("we"))
    assert r"می\u200cخواهم" in shown


def test_the_history_names_every_failed_member_and_its_verbs_agree(start):
    _, _, page = start()
    text = "now has web v2, changed its tags: note a -> b, now has"
    updates = [entry("member-update", name, text=text) for name in ("web-2", "web-3")]
    page.show([member("a")], history=[*(entry("member-failed", f"db-{number}") for number in range(1, 9)), *updates,
                                      entry("member-update", "web-4", text="now has web v3")])
    page.wait_texts("#changes li > div", ["web-4 now has web v3",
                                          "web-2, web-3 now have web v2, changed their tags: note a -> b, now has",
                                          "db-1, db-2, db-3, db-4, db-5, db-6, db-7, db-8 failed"])


def test_a_row_has_the_version_of_a_deploy_but_not_its_bookkeeping(start):
    first, _, page = start("-tag=svc:web=80:passing", "-event-handler=query:deploy-web=true")
    first.cli("deploy", "-min-healthy=0", "-settle=0", "web", "v2")
    assert "serf:stamp:web" in first.cli("members")
    page.wait_texts("#rows .tag", ["web version v2"])
    page.click("#rows tr")
    page.wait_texts("#details-tags dt", ["serf:version:web"])


def test_a_drained_candidate_is_not_on_standby(cluster, start):
    first, _, page = start("-tag=job:backup=running:5")
    for name, value in ("b", "standby:5"), ("c", "drained:5"):
        cluster.agent(OURS, name, f"-tag=job:backup={value}", join=[first], profile="local")
    page.wait_texts("#job-list span", ["backup", "running on first", "1 on standby, 1 in maintenance"])


@pytest.mark.parametrize("count", [9, 60])
def test_the_map_names_the_failed_members(start, count):
    _, _, page = start()
    page.show([*(member(f"m{n}", "failed" if n in (1, 4, 5) else "alive") for n in range(count)), member("unplaced", "failed")],
              coordinates=[place(f"m{n}", 80, axis=n % 3) for n in range(count)])
    page.wait("document.querySelector('#canvas').ariaLabel", f"{count} members in 3 groups; m1, m4 failed; m5 failed")
    page.wait("document.querySelector('#map-note').textContent.endsWith('of which unplaced failed.')", True)
