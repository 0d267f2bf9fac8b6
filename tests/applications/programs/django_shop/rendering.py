import uuid

from plain_shop import worker
from shop.models import Page


def render(name):
    return {"text": Page.objects.get(name=name).text, "worker": worker(), "load": uuid.uuid4().hex}
