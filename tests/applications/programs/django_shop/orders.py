import plain_shop
from shop.models import Page


def consume_one():
    Page.objects.count()
    plain_shop.consume_one()
