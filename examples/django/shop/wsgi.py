"""The entry point for gunicorn."""

import os

from django.core.wsgi import get_wsgi_application  # type: ignore[import]

os.environ.setdefault("DJANGO_SETTINGS_MODULE", "shop.settings")
application = get_wsgi_application()
