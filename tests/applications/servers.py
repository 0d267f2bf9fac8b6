"""Sets up the application of examples/servers for each server.

A function here writes the application, and returns its command. The application gets a callback that fails at every
invalidation."""

import importlib.util
import shutil
import subprocess
import sys

import pytest

from agents import REPOSITORY, environment
from deployment import GUNICORN, UVICORN, replaced
from node_packages import NODE_MODULES, link_node_packages, require_node_packages

EXAMPLES = REPOSITORY / "examples/servers"
BAD_CALLBACK = 'cluster.subscribe("invalidate:pages", async () => { throw new Error("a bad callback"); });\n'
DJANGO_ADMIN = (sys.executable, "-m", "django")


def example(name):
    return (EXAMPLES / name).read_text("utf-8")


def require_modules(*names):
    if missing := [name for name in names if name not in sys.modules and not importlib.util.find_spec(name)]:
        pytest.skip(f"the Python module {missing[0]} is not installed: tools/install-packages test slow-test")


def require_program(name):
    if not shutil.which(name):
        pytest.skip(f"{name} is not installed: tools/install-packages test slow-test")


def with_bad_callback(source):
    return replaced(source, "cluster.job(", 'cluster.subscribe("invalidate:pages", lambda event: 1 / 0); cluster.job(')


def gunicorn(deployment):
    # With --preload, the master caches this page, and no worker may inherit it.
    deployment.write("app.py", with_bad_callback(example("flask_app.py")) + 'get_page("home")\n')
    return GUNICORN


def gunicorn_preload(deployment):
    return *gunicorn(deployment), "--preload"


def gunicorn_gevent(deployment):
    require_modules("gevent")
    return *gunicorn(deployment), "--worker-class=gevent"


def uwsgi(deployment, module="app:app"):
    require_program("uwsgi")
    gunicorn(deployment)
    deployment.write("uwsgi.ini", replaced(replaced(example("uwsgi.ini"), ":8080", "127.0.0.1:$(PORT)"), "flask_app:app",
                                           module))
    return "uwsgi", "--plugin=python3", "--disable-logging", "uwsgi.ini"


def uvicorn(deployment):
    deployment.write("asgi.py", replaced(with_bad_callback(example("fastapi_app.py")), "from shop", "from async_shop"))
    return UVICORN


def django(deployment):
    require_modules("django")
    directory = deployment.directory
    (directory / "shop.py").rename(directory / "plain_shop.py")
    (directory / "django_shop").rename(directory / "shop")
    for module in "answers.py", "caches.py", "jobs.py":
        deployment.write(f"shop/{module}", example(f"django_site/{module}"))
    for entry_point in "wsgi.py", "asgi.py":
        deployment.write(f"shop/{entry_point}", with_bad_callback(example(f"django_site/{entry_point}")))
    deployment.variables["DJANGO_SETTINGS_MODULE"] = "shop.settings"
    first_page = "from shop.models import Page; Page.objects.bulk_create([Page('home', 'first')])"
    variables = environment(SHOP=str(directory), PYTHONPATH=str(REPOSITORY / "clients/python"), **deployment.variables)
    for command in ["migrate", "--run-syncdb"], ["shell", "-c", first_page]:
        subprocess.run([*DJANGO_ADMIN, *command], cwd=directory, env=variables, check=True)
    return *GUNICORN[:-1], "shop.wsgi"


def django_uwsgi(deployment):
    django(deployment)
    return uwsgi(deployment, "shop.wsgi")


def django_uvicorn(deployment):
    django(deployment)
    return *UVICORN[:-1], "shop.asgi:application"


def express(deployment):
    link_node_packages(deployment.directory, "express", "lru-cache")
    deployment.write("express_app.mjs", example("express_app.mjs") + BAD_CALLBACK)
    return "node", "express_app.mjs"


def fastify(deployment):
    link_node_packages(deployment.directory, "fastify", "lru-cache")
    deployment.write("fastify_app.mjs", example("fastify_app.mjs") + BAD_CALLBACK)
    deployment.variables["HOST"] = "127.0.0.1"
    return "node", "fastify_app.mjs"


def node_cluster(deployment):
    express(deployment)
    deployment.write("primary.mjs", example("primary.mjs"))
    return "node", "primary.mjs"


def nestjs_pm2(deployment):
    """Compiles the example with strict types, as `nest build` would."""
    directory, pm2 = deployment.directory, require_node_packages("servers") / "pm2/bin/pm2-runtime"
    link_node_packages(directory, "@nestjs", large_set="servers")
    link_node_packages(directory, "lru-cache", "@types")
    deployment.write("main.ts", replaced(example("nestjs/main.ts"), "this.job = ", f"this.{BAD_CALLBACK}this.job = "))
    deployment.write("ecosystem.config.cjs", example("nestjs/ecosystem.config.cjs"))
    subprocess.run([NODE_MODULES / ".bin/tsc", "--strict", "--skipLibCheck", "--module", "nodenext", "--target", "es2025",
                    "--types", "node", "--experimentalDecorators", "--emitDecoratorMetadata", "--outDir", "dist", "main.ts"],
                   cwd=directory, check=True)
    deployment.variables.update(PM2_DISCRETE_MODE="true", PM2_DISABLE_VERSION_CHECK="true")
    # Each replica has a PM2 of its own, whose sockets need a short path.
    return "env", f"PM2_HOME={directory.parent}/{{port}}", "node", str(pm2), "start", "--no-auto-exit", "ecosystem.config.cjs"
