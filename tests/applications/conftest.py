"""Fixtures of the application tests."""

import pytest

from deployment import Deployment


@pytest.fixture
def deployment(cluster, tmp_path):
    return Deployment(cluster, tmp_path / "application")
