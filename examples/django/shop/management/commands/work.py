"""The worker, which listens on no port."""

import time

from django.core.management.base import BaseCommand  # type: ignore[import]

from shop.models import Order


class Command(BaseCommand):  # type: ignore[misc]
    def handle(self, **options: object) -> None:
        while True:
            Order.objects.filter(shipped=False).update(shipped=True)
            time.sleep(1)
