from django.http import HttpResponse, JsonResponse
from django.urls import path

from shop.caches import get_page
from shop.models import Page


def page(request, name):
    if request.method == "GET":
        return JsonResponse(get_page(name))
    Page(name, request.body.decode()).save()
    return HttpResponse("saved")


urlpatterns = [path("pages/<name>", page)]
