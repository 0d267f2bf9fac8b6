"""An HTTP client that follows cserf's DNS, for Requests.

A long-lived Session would stay on a drained instance, so each request gets a new one. Requests has
neither a timeout nor retries by default."""

from typing import Any

import requests  # type: ignore[import]
from urllib3.util import Retry  # type: ignore[import]


class SteadyRetry(Retry):  # type: ignore[misc]
    def get_backoff_time(self) -> float:
        return 0.05


# Retry only a failure to connect, because the server has then received nothing.
RETRY = SteadyRetry(total=30, read=False, other=0, respect_retry_after_header=False)


def request(method: str, url: str, **options: Any) -> requests.Response:
    with requests.Session() as session:
        session.mount("http://", requests.adapters.HTTPAdapter(max_retries=RETRY))
        return session.request(method, url, timeout=(0.25, 10), **options)
