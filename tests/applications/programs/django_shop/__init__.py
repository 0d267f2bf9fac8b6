"""The rest of the project in examples/servers/django_site. The test installs it as `shop`, and shop.py as `plain_shop`."""
