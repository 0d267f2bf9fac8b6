"""The entry point of a Django project: gunicorn --workers=3 --graceful-timeout=120 --timeout=120 shop.wsgi

The job and the answer belong here, because only the web server imports this module. In AppConfig.ready(), they would
also run in `manage.py migrate` and `manage.py shell`."""

import os

from django.core.wsgi import get_wsgi_application  # type: ignore[import]

os.environ.setdefault("DJANGO_SETTINGS_MODULE", "shop.settings")
application = get_wsgi_application()

# These modules need the models, which Django has only just loaded.
from shop.answers import count_pages  # type: ignore[import]  # noqa: E402
from shop.caches import cluster  # type: ignore[import]  # noqa: E402
from shop.jobs import consume  # type: ignore[import]  # noqa: E402

cluster.job("consumer", consume)
cluster.answer("page-count", count_pages)
