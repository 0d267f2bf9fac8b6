"""Prints what an application observes on three members, in memory or beside real agents. members.mjs prints the same."""

import json
import os
import signal
import sys
import time

import cserf
from cserf.testing import MemoryCluster

MEMBERS, AGENTS = map(json.loads, sys.argv[1:])
jobs, steps, seen = {}, [], {}


def eventually(find):
    while not (found := find()):
        time.sleep(0.01)
    return found


class RealCluster:
    """The methods of MemoryCluster, for agents that are running already."""

    def connect(self, name, **_):
        return cserf.connect(AGENTS[name]["address"])

    def runner(self, job, timeout):
        return eventually(lambda: [member for (name, member), each in jobs.items() if name == job and each.running])[0]

    def stop(self, name, timeout):
        os.kill(AGENTS[name]["pid"], signal.SIGINT)
        eventually(lambda: not clusters[name].connected)


def outcome(call):
    try:
        call()
        return "ok"
    except cserf.CserfError as error:
        return error.code


def ask(name, payload="", **options):
    return {response.member: response.error or response.text for response in first.ask(name, payload, timeout=60, **options)}


def add_job(name, member, **options):
    def work(stopping):
        stopping.wait()
        time.sleep(0.2)
        steps.append(f"{name} returns on {member}")

    jobs[name, member] = clusters[member].job(name, work, delay=0.1, stop_timeout=2, **options,
                                              on_start=lambda job: steps.append(f"{job.name} starts on {member}"),
                                              on_stop=lambda job: steps.append(f"{job.name} stops on {member}"))
    return jobs[name, member]


def caches():
    pages = [cluster.cache("pages", {}) for cluster in (first, second, worker)]
    for step, key in ("key", "home"), ("long key", "x" * 600):
        for cache in pages:
            for page in "home", "about", "about":
                cache.get(page, lambda: f"before the {step}")
        count = pages[0].invalidations + 1
        pages[0].invalidate(key)
        eventually(lambda: all(cache.invalidations == count for cache in pages))
        seen[step] = [[cache.get(page, lambda: "after") for page in ("home", "about")] for cache in pages]
    seen["counters"] = [[cache.hits, cache.misses, cache.invalidations] for cache in pages]


def messages():
    events = []
    for cluster in clusters.values():
        cluster.subscribe("news", lambda event, member=cluster.name: events.append(f"{member}: {event.text}"))
        cluster.answer("name", lambda query, member=cluster.name: f"{member} to {query.sender}")
    first.send("news", "hello")
    seen["event"] = eventually(lambda: len(events) == 3 and sorted(events))
    seen["query"] = [ask("name"), ask("name", service="shop"), ask("name", tags={"zone": "ea"}),
                     ask("name", tags={"zone": "ea.*"}), ask("name", nodes=["web-3", "web-9"])]
    second.answer("broken", lambda query: 1 / 0)
    seen["no answer"] = ask("broken")
    first.answer("size", lambda query: "x" * int(query.text))
    seen["limits"] = [*(outcome(lambda: first.send(name, "x" * size))
                        for name, size in (("n", 481), ("n", 482), ("n" * 40, 440), ("n" * 40, 441))),
                      *(outcome(lambda: ask("name", "x" * size, nodes=["web-1"])) for size in (892, 902)),
                      len(ask("size", "978", nodes=["web-1"])["web-1"]),
                      first.ask("size", "984", nodes=["web-1"], timeout=0.2)[0].error is not None]


def peers():
    seen["peers"] = [[[peer.name, peer.ports] for peer in first.peers(**selection).available]
                     for selection in ({"service": "shop"}, {"tags": {"zone": "east|west"}})]
    seen["owners"] = [first.peers().owner(key).name for key in "abcd"]


def refusals():
    filters = ["(", "(?!canary).*", "(?=e).*", ".*(?<!t)", r"\\(?<=.)", r"\(?!", "[](?!]", "(?:east)"]
    seen["filters"] = [outcome(lambda: first.peers(tags={"zone": expression})) for expression in filters]
    options = [{"tags": {"zone": "(?!canary).*"}}, {"stop_timeout": 3601}, {"stop_timeout": 3600}]
    candidates = [first.job(f"export {'abc'[number]}", lambda stopping: stopping.wait(), service="shop", **each)
                  for number, each in enumerate(options)]
    eventually(lambda: all(job.error or job.reason == "unselected" for job in candidates))
    seen["refused jobs"] = [job.error.code if job.error else job.reason for job in candidates]


def moves():
    add_job("consumer", "web-3")
    seen["runners"] = [members.runner("consumer", 60)]
    standbys = [add_job("consumer", "web-1"), add_job("picky", "web-1", service="shop"), add_job("quorum", "web-1", alive=4)]
    eventually(lambda: [job.reason for job in standbys] == ["other-member", "unselected", "no-quorum"])
    pages = third.cache("others", {})
    members.stop("web-3", 60)
    seen["runners"].append(members.runner("consumer", 60))
    seen["steps"] = eventually(lambda: len(steps) == 4 and list(steps))
    eventually(lambda: len(first.peers().all) == 2)
    seen["stopped"] = [third.connected, pages.active, ask("name", nodes=["web-3"])]


members = RealCluster() if AGENTS else MemoryCluster()
clusters = {name: members.connect(name, **options) for name, options in MEMBERS.items()}
first, second, third = clusters.values()
worker = members.connect("web-2")
for scenario in caches, messages, peers, refusals, moves:
    print(scenario.__name__, file=sys.stderr)
    scenario()
print(json.dumps(seen))
