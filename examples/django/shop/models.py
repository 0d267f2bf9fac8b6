"""The table of orders, which is also the worker's queue."""

from django.db import models  # type: ignore[import]


class Order(models.Model):  # type: ignore[misc]
    shipped = models.BooleanField(default=False)
