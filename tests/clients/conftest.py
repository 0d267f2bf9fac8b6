"""Fixtures of the client scenarios. A test that takes `language` runs once for each client."""

import sys
from pathlib import Path

import pytest

from agents import OURS
from client_apps import DRIVERS, Apps, require_language

sys.path.append(str(Path(__file__).resolve().parents[1] / "faults"))  # its network and agents


@pytest.fixture(params=DRIVERS)
def language(request):
    require_language(request.param)
    return request.param


@pytest.fixture
def agent(cluster):
    return cluster.agent(OURS, "web-1")


@pytest.fixture
def neighbor(cluster, agent):
    return cluster.grow(OURS, "web-2", join=[agent])


@pytest.fixture
def apps(cluster, tmp_path):
    made = Apps(tmp_path)
    yield made
    for app in made.running():
        app.kill()
