"""Services travel as tags, so HashiCorp Serf agents see them and can offer their own."""

from agents import OURS, SERF, wait_until


def test_serf_agents_see_services_and_offer_their_own(mixed_cluster):
    ours = mixed_cluster.agent(OURS, "ours", config={"services": {"web": {"port": 80, "weight": 2, "check": "true"}}})
    theirs = mixed_cluster.agent(SERF, "theirs", "-tag=svc:web=8080:passing", join=[ours])
    ours.cli("wait", "-service=web", "-alive=2", "-timeout=30s")
    ours.cli("maint", "-enable", "-service=web")
    wait_until(lambda: theirs.members()["ours"]["tags"] == {"svc:web": "80:maint:2"}, "Serf shows the maintenance")
    assert list(ours.members("-service=web", program=OURS)) == ["theirs"]
    refused = theirs.run("maint", "-enable", program=OURS)
    assert refused.returncode == 1 and "requires a cserf agent" in refused.stdout
