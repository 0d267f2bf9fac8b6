"""The entry point of a Django project under ASGI: uvicorn --workers=3 shop.asgi:application

uvicorn skips Python's exit handlers, so only the lifespan protocol can stop the job. Django does not
implement that protocol, and this wrapper adds it. Daphne never starts a lifespan, so with that server,
register the job at import, as wsgi.py does."""

import os
from collections.abc import Awaitable, Callable
from typing import Any

from django.core.asgi import get_asgi_application  # type: ignore[import]

os.environ.setdefault("DJANGO_SETTINGS_MODULE", "shop.settings")
django_application = get_asgi_application()

# These modules need the models, which Django has only just loaded.
from shop.answers import count_pages  # type: ignore[import]  # noqa: E402
from shop.caches import cluster  # type: ignore[import]  # noqa: E402
from shop.jobs import consume  # type: ignore[import]  # noqa: E402

Message = dict[str, Any]


async def application(scope: Message, receive: Callable[[], Awaitable[Message]],
                      send: Callable[[Message], Awaitable[None]]) -> None:
    if scope["type"] != "lifespan":
        await django_application(scope, receive, send)
        return
    await receive()  # lifespan.startup
    async with cluster:
        cluster.job("consumer", consume)
        cluster.answer("page-count", count_pages)
        await send({"type": "lifespan.startup.complete"})
        await receive()  # lifespan.shutdown
    await send({"type": "lifespan.shutdown.complete"})
