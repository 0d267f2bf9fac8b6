"""The nightly job."""

from django.core.management.base import BaseCommand  # type: ignore[import]

from shop.models import Order


class Command(BaseCommand):  # type: ignore[misc]
    def handle(self, **options: object) -> str:
        return f"Orders shipped: {Order.objects.filter(shipped=True).count()}"
