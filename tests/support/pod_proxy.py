"""The HAProxy configuration of examples/pod-proxy, and the control that it is compared with."""

import re

from agents import REPOSITORY
from manual import code_block

EXAMPLE = REPOSITORY / "examples/pod-proxy"
CONFIG = (EXAMPLE / "haproxy.cfg").read_text("utf-8")


def control_config() -> str:
    """Returns the same proxy without cserf, as the manual describes it. It follows the headless Service `web-pods`."""
    return re.sub(r"server-template .*\n", code_block("../examples/pod-proxy/README.md", "web-pods"), CONFIG)
