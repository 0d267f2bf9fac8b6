"""Answers a query from the database of a Django project. wsgi.py or asgi.py registers it."""

import cserf
from django.db import close_old_connections  # type: ignore[import]
from shop.models import Page  # type: ignore[import]


def count_pages(query: cserf.Query) -> str:
    """Django opens a connection for each thread, and by itself closes or replaces it only around a request."""
    close_old_connections()
    try:
        return str(Page.objects.count())
    finally:
        close_old_connections()
