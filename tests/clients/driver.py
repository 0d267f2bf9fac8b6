"""An application with the Python client, which client_apps.py controls. driver.mjs has the same commands."""

import asyncio
import dataclasses
import json
import os
import sys
import threading
import time
from pathlib import Path

import cserf

NAME, DIRECTORY, OPTIONS = sys.argv[1], Path(sys.argv[2]), json.loads(sys.argv[3])
cluster = cserf.connect(**OPTIONS)
store = {}
pages = cluster.cache("pages", store)
notes, jobs, cancels, loads = {}, {}, {}, []
gate = threading.Event()


def note(kind, value):
    notes.setdefault(kind, []).append(value)


def record(job, what):
    with open(DIRECTORY / "runs", "a") as runs:
        runs.write(json.dumps([job, NAME, what]) + "\n")


def read_database(key):
    return json.loads((DIRECTORY / "database").read_text()).get(key, 0)


def fail(_):
    raise RuntimeError("broken callback")


class Commands:
    def status():
        return {"name": cluster.name, "connected": cluster.connected, "active": pages.active, "cached": sorted(store),
                "jobs": {name: job.error.code if job.error else job.running for name, job in jobs.items()}}

    def counters():
        return {"queued": cluster.queued, "reconnects": cluster.reconnects, "hits": pages.hits, "misses": pages.misses}

    def notes(kind):
        return notes.get(kind, [])

    def get(keys):
        return [pages.get(key, lambda: read_database(key)) for key in keys]

    def get_failing(key):
        pages.get(key, lambda: fail(key))

    def begin_load(key):
        def load():
            value = read_database(key)
            note("loading", key)
            gate.wait()
            return value
        loads.append(threading.Thread(target=pages.get, args=(key, load), daemon=True))
        loads[-1].start()

    def open_gate():
        gate.set()
        for load in loads:
            load.join()

    def invalidate(keys):
        for key in keys:
            pages.invalidate(key)

    def send(name, payloads):
        for payload in payloads:
            cluster.send(name, payload if isinstance(payload, str) else bytes(payload))

    def send_together(name, payloads):
        async def send():
            await asyncio.gather(*(cluster.asend(name, payload) for payload in payloads))
        asyncio.run(send())

    def flush_and_invalidate(key):
        with cserf._threads.lock:  # The flush releases it once it waits.
            threading.Thread(target=pages.invalidate, args=[key]).start()
            return cluster.flush()

    def close_and_invalidate(key):
        with cserf._threads.lock:
            threading.Thread(target=pages.invalidate, args=[key]).start()
            cluster.close()

    def subscribe(name):
        cancels[name] = cluster.subscribe(name, lambda event: note(name, event.payload.decode("latin1")))

    def invalidate_tags_on(name):
        tags = cluster.cache("tags", {})
        cluster.subscribe(name, lambda event: tags.invalidate(event.text))

    def cancel(name):
        cancels[name]()

    def add_broken_callbacks(name):
        cluster.subscribe(name, fail)
        cluster.answer(name, fail)
        cluster.peers().on_change(fail)

    def answer(name):
        cluster.answer(name, lambda query: f"{query.text} from {query.sender}")

    def hang(name):
        cluster.answer(name, lambda query: gate.wait() and None)

    def ask(name, payload, options):
        return {response.member: response.error or response.text for response in cluster.ask(name, payload, **options)}

    def aask(name, payload, options):
        asyncio.run(cluster.aask(name, payload, **options))

    def peers(options, keys=()):
        peers = cluster.peers(**options)
        return {"state": peers.state, "trusted": peers.trusted, "all": [dataclasses.asdict(peer) for peer in peers.all],
                "available": [peer.name for peer in peers.available], "owns": [key for key in keys if peers.owns(key)],
                "owners": [getattr(peers.owner(key), "name", None) for key in keys]}

    def watch_peers(options):
        cluster.peers(**options).on_change(lambda peers: note("peers", [peer.name for peer in peers.all]))

    def job(name, behavior, options):
        def fail_once(step):
            if behavior == f"{step} fails once" and "failed" not in notes:
                note("failed", step)
                raise RuntimeError(f"broken {step}")

        def start():
            record(name, "start")
            fail_once("start")

        def stop():
            note("stopping", name)
            fail_once("stop")
            if behavior == "stops at the gate":
                gate.wait()
            time.sleep(0.3)
            record(name, "stop")

        def run(stopping):
            start()
            try:
                fail_once("run")
                stopping.wait()
            finally:
                stop()

        work = {"run": run} if behavior.startswith("run") else {"start": start, "stop": stop}
        if behavior == "returns":
            work = {"run": lambda stopping: start()}
        jobs[name] = cluster.job(name, **work, **options)

    def reason(name):
        return jobs[name].reason

    def close_job(name):
        threading.Thread(target=jobs[name].close).start()

    def close_and_die_in_background():
        threading.Thread(target=lambda: (asyncio.run(cluster.aclose()), os._exit(0))).start()

    def invalidate_close_and_die(keys):
        Commands.invalidate(keys)
        cluster.close()
        os._exit(0)

    owner, clear, flush, close, exit = cserf.owner, pages.clear, cluster.flush, cluster.close, sys.exit


cluster.on_reset(lambda reason: note("reset", reason))
for line in sys.stdin:
    command, *arguments = json.loads(line)
    try:
        reply = {"result": getattr(Commands, command)(*arguments)}
    except Exception as error:
        reply = {"error": f"{type(error).__name__} {getattr(error, 'code', '')}: {error}"}
    print(json.dumps(reply), flush=True)
