"""No request fails in a rollout, with any proxy recipe of the manual.

Each proxy must follow a drain within its five seconds, which it cannot do on a machine that has run out of CPU."""

import pytest

from proxy_site import recipes_site

pytestmark = [pytest.mark.unsanitized, pytest.mark.slow, pytest.mark.alone]


@pytest.fixture(name="site", params=["nginx", "haproxy", "traefik"])
def _site(request, cluster):
    with recipes_site(cluster, request.param) as site:
        yield site


def test_no_request_fails_in_a_rollout(site):
    site.start(2)
    with site.no_request_fails():
        site.agent.cli("query", "-service=web", "-rolling", "-no-skip", "deploy", "v2")
        site.wait_balanced(site.machines)
