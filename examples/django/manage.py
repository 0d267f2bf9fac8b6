"""A small Django project (see README.md): a site that takes orders, a worker that ships them, and a report."""

import os

from django.core.management import execute_from_command_line  # type: ignore[import]

os.environ.setdefault("DJANGO_SETTINGS_MODULE", "shop.settings")
execute_from_command_line()
