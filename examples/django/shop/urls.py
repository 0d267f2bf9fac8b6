"""The site's two pages."""

from django.http import HttpRequest, HttpResponse  # type: ignore[import]
from django.urls import path  # type: ignore[import]

from shop.models import Order


def orders(request: HttpRequest) -> HttpResponse:
    if request.POST.get("order"):
        Order.objects.create()
    return HttpResponse(f"Orders: {Order.objects.count()}\n")


def health(request: HttpRequest) -> HttpResponse:
    """Leaves out the database, whose outage would take every instance out of discovery at once."""
    return HttpResponse("ok\n")


urlpatterns = [path("", orders), path("health", health)]
