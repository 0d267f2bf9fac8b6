"""Installs examples/django on the walkthrough's machines, with real Django and PostgreSQL, and then has the CI user
deploy good and bad releases. Each test leaves the site healthy."""

import contextlib
import re
import shlex
import shutil
import ssl

import pytest

from agents import REPOSITORY, timeout_after, wait_until
from machine import booted, on_each
from manual import sections
from setup_steps import KEYRING, refusal, set_up, unchanged
from steady_requests import HttpClient, SteadyRequests
from walkthrough import ADDRESSES, Site, copy_example, passage

pytestmark = [pytest.mark.artifact("packages"), pytest.mark.unsharded, pytest.mark.slow]

PASSWORD = "p$HOME&(it's)\\ \"#!`id`"
STOPPED_AT_ONE = "Failed: web-1\nUntouched: web-2\n"
NEW_COLUMN = "echo '    note = models.TextField(null=True)' >>shop/models.py; sed -i s/Orders:/Noted:/ shop/urls.py"

USES_THE_CLIENT = """
import threading, cserf
from shop.models import Order
cluster, counted = cserf.connect(), threading.Event()

def count(stopping):
    print("Orders:", Order.objects.count())
    counted.set()
    stopping.wait()

cluster.job("counter", count)
assert counted.wait(30)
cluster.send("news", "hello")
print("Peers:", len(cluster.peers(service="web").available))
cluster.close()
"""


def migration(operation):
    return f"""cat >shop/migrations/0002_{operation.partition("(")[0].lower()}.py <<'EOF'
from django.db import migrations, models
class Migration(migrations.Migration):
    dependencies = [("shop", "0001_initial")]
    operations = [migrations.{operation}]
EOF"""


class Shop(Site):
    def type(self, machine, session):
        """Without a terminal, createuser reads the password and its confirmation from standard input."""
        answers = f"printf '%s\\n' {shlex.join([PASSWORD] * 2)} | setsid --wait "
        super().type(machine, session.replace("sudo -iu postgres createuser", answers + "sudo -iu postgres createuser"))

    def publish(self, version, *changes):
        for web in self.webs:
            web.must("\n".join([f"set -e; cp -r /usr/share/doc/cserf/examples/django {version}; cd {version}", *changes,
                                f"sudo tar czf /srv/downloads/web-{version}.tar.gz ."]))

    def deploy(self, version, status=0):
        done = self.lb.run(f"sudo -u ci sudo deploy-shop {version} 2>&1")
        print(done.stdout)
        assert done.returncode == status
        return done.stdout

    def sql(self, query):
        return self.lb.must("sudo -iu postgres psql -At shop", query).strip()

    def releases(self, service):
        return [web.must(f"basename $(readlink /srv/{service}/current)").strip() for web in self.webs]

    def wait_healthy(self):
        self.lb.wait("sudo serf status -all -check", timeout_after(60))


@contextlib.contextmanager
def no_visitor_fails():
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    with contextlib.closing(HttpClient(ADDRESSES["lb-1"], 443, tls=tls)) as client, SteadyRequests(client, 3) as requests:
        yield requests
    print(f"{len(requests.results)} requests")
    assert requests.results and not requests.errors()


@pytest.fixture(scope="module")
def shop(tmp_path_factory, private_network):
    with booted(ADDRESSES, tmp_path_factory.mktemp("machines")) as machines:
        shop = Shop(machines)
        shop.follow(passage("production.md", "Form an encrypted cluster"))
        for machine in machines:
            copy_example(machine, "django")
        for text in sections("../examples/django/README.md").values():
            shop.follow(text.replace("change-me", PASSWORD))
        shop.wait_healthy()
        yield shop


def test_the_worker_ships_the_order_and_the_nightly_job_reports_it_once(shop):
    wait_until(lambda: shop.sql("SELECT bool_and(shipped) FROM shop_order") == "t", "every order is shipped")
    on_each(shop.webs, lambda web: web.must("sudo systemctl start report"))
    reports = ""
    for web in shop.webs:
        assert "03:00:00" in web.must("systemctl list-timers report.timer")
        assert web.must("ps -o user= -p $(systemctl show -P MainPID web worker) | uniq") == "shop\n"
        reports += web.must("sudo journalctl --sync && sudo journalctl --identifier=as-shop")
    assert reports.count(f"Orders shipped: {shop.sql('SELECT count(*) FROM shop_order')}\n") == 1


def test_the_application_uses_the_client_without_a_setting_and_controls_nothing(shop):
    web = shop.webs[0]
    shutil.copytree(REPOSITORY / "clients/python/cserf", web.root / "usr/lib/python3/dist-packages/cserf")
    printed = web.must("cd /srv/web/current; sudo DJANGO_SETTINGS_MODULE=shop.settings as-shop python3 -",
                       f"import django; django.setup(){USES_THE_CLIENT}")
    assert f"Orders: {shop.sql('SELECT count(*) FROM shop_order')}\nPeers: 2\n" == printed
    before = web.must("sudo journalctl --sync; sudo journalctl -u serf-deploy@web")
    for command in ("serf keys -list", "serf monitor", "serf leave", "serf join 10.0.0.1", "serf force-leave web-2",
                    "serf maint -service=web -enable", "serf tags -set svc:other=80:passing", "serf deploy web v9",
                    "serf deploy -catch-up web", "serf query deploy-web v9", "serf query -rolling -service=web deploy-web v9",
                    "serf setup request-deploy web v9", f"cat {KEYRING}", "ls /var/lib/serf"):
        done = web.run(f"sudo as-shop {command} 2>&1")
        assert done.returncode != 0 and "permission denied" in done.stdout.lower(), done
    assert web.must("sudo journalctl --sync; sudo journalctl -u serf-deploy@web") == before
    assert web.run("serf members").returncode == 1, "other users still have no access"


def test_access_can_be_repeated_and_taken_back_without_a_restart_and_outlasts_one(shop):
    web, process = shop.webs[0], "systemctl show -P MainPID serf"
    before = web.must(process)
    with unchanged(web):
        assert "Nothing has changed" in set_up(web, "access shop")
    set_up(web, "access www-data")
    assert "Warning" not in set_up(web, "access -remove shop")
    assert [web.run(f"sudo -u {user} serf members").returncode for user in ("shop", "www-data")] == [1, 0]
    assert "Nothing has changed" in set_up(web, "access -remove shop")
    set_up(web, "access -remove www-data")
    set_up(web, "access shop")
    assert web.must(process) == before
    web.must("sudo systemctl restart serf && sudo -u shop serf members")
    shop.wait_healthy()


def test_access_is_refused_if_it_would_not_limit_the_user_and_undone_if_it_does_not_work(shop):
    web = shop.webs[0]
    web.must("sudo useradd --groups _cserf operator2")
    for user, reason in (("root", "already controls"), ("_cserf", "already controls"), ("operator2", "gpasswd -d"),
                         ("missing", "has no user")):
        assert reason in refusal(web, f"access {user}")
    web.must("sudo chgrp _cserf /var/lib && sudo chmod o-x /var/lib")
    assert "cannot reach the agent" in refusal(web, "access www-data", undone=True)
    web.must("sudo chmod o+x /var/lib && sudo chgrp root /var/lib")


def test_the_ci_user_can_do_nothing_but_deploy_a_version(shop):
    for command in ("serf members", "sudo -n serf members"):
        assert shop.lb.run(f"sudo -u ci {command}").returncode == 1
    assert shop.deploy("-help", status=1) == "expected a version\n"


def test_setup_warns_about_the_redirect_of_django_and_strict_refuses_it(shop):
    web = shop.webs[0]
    command = "sudo serf setup service probe http://127.0.0.1:8000/health"
    assert "HTTP 400" in web.must(command)
    command += " -header='Host: web.example'"
    printed = web.must(command)
    assert "probe is healthy" in printed and "redirect (HTTP 301)" in printed
    done = web.run(command + " -strict")
    assert done.returncode == 1 and "301" in done.stderr, done
    printed = web.must(command + " -strict -header='X-Forwarded-Proto: https'")
    assert "probe is healthy, and published at 10.0.0.2:8000" in printed and "Warning" not in printed
    web.must("sudo serf setup service -remove probe")


def test_a_migration_that_fails_says_where_its_error_is_and_changes_no_instance(shop):
    shop.publish("typo", migration('RunSQL("DROP TABLE shop_odrer")'))
    before = shop.releases("web")
    with no_visitor_fails():
        printed = shop.deploy("typo", status=1)
    assert STOPPED_AT_ONE in printed and "shop_odrer" not in printed
    member, command = re.search(r"run this on (\S+): (.*)", printed).groups()
    web = next(each for each in shop.webs if each.name == member)
    assert 'table "shop_odrer" does not exist' in web.must(f"sudo journalctl --sync; {command}")
    assert shop.releases("web") == before


def test_a_migration_runs_once_and_fails_no_request(shop):
    shop.publish("v2", NEW_COLUMN, migration('AddField("Order", "note", models.TextField(null=True))'))
    with no_visitor_fails() as requests:
        shop.deploy("v2")
    assert {result.body.split()[0] for result in requests.results[-10:]} == {"Noted:"}
    assert "".join(web.must("sudo journalctl -u serf-deploy@web") for web in shop.webs).count("shop.0002_addfield... OK") == 1
    assert shop.releases("worker") == ["v2", "v2"]


def test_a_release_whose_pages_all_fail_stops_at_one_instance_and_reaches_no_visitor(shop):
    shop.publish("broken", "sed -i 's/return HttpResponse/return Response/' shop/urls.py")
    with no_visitor_fails():
        printed = shop.deploy("broken", status=1)
        assert STOPPED_AT_ONE in printed and "the application did not start" in printed and "HTTP 500" in printed
        shop.lb.must("sudo serf deploy -settle=1s web v1")
    assert shop.releases("web") == ["v1", "v1"]


def test_a_worker_that_dies_after_each_start_stops_at_one_instance(shop):
    shop.publish("crash", "sed -i 's/while True/for _ in range(4)/; $a\\        raise SystemExit(1)' shop/*/commands/work.py")
    done = shop.lb.run("sudo serf deploy worker crash 2>&1")
    assert done.returncode == 1 and STOPPED_AT_ONE in done.stdout, done
    assert [web.must("systemctl show -P NRestarts worker") != "0\n" for web in shop.webs] == [True, False]
    shop.lb.must("sudo serf deploy -settle=1s worker v1")


def test_everything_returns_after_a_power_cut_even_if_the_database_boots_last(shop):
    for machine in shop.machines:
        machine.power_off(graceful=False)
    for machine in shop.machines[::-1]:
        machine.boot()
    shop.lb.wait("curl -fk -H 'Host: web.example' -d order=1 https://10.0.0.1/")
    wait_until(lambda: shop.sql("SELECT bool_and(shipped) FROM shop_order") == "t", "every order is shipped")
    shop.wait_healthy()
