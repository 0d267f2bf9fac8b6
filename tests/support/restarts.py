"""Restarts agents and watches in a given order, without waiting for one restart to finish before the next begins.

A restart is a generator: it signals a process, yields until that can be started again, and starts it. Threads would
not do, because an agent dies with the thread that has started it.

A `machine` has `agent`, `watches` by key, `start_agent()` and `start_watch(key)`."""

import signal
import time

from agents import POLL_INTERVAL, timeout_after, wait_until

LEASE_SECONDS = 20 + 7.5  # with -stop-timeout=20s; a new watch may have to wait for the lease of the old one


def restart_agent(machine, number):
    agent = machine.agent
    agent.killed, agent.left = number == signal.SIGKILL, number == signal.SIGINT
    agent.process.send_signal(number)
    while agent.running:
        yield
    agent.wait_exit()
    machine.start_agent()


def restart_watch(machine, key, number):
    """Like a service manager, tries again if the new watch finds no agent. It prints that error on standard output."""
    old = machine.watches[key]
    old.process.send_signal(number)
    while (watch := machine.watches[key]) is old or not {"first", "not-first"} & set(watch.lines()):
        if watch.process.poll() is not None:
            machine.start_watch(key)
        yield


def one_after_another(*restarts):
    for restart in restarts:
        yield from restart


def restart_in_order(restarts, pause):
    """Begins a restart every `pause` seconds, and returns when all have finished."""
    unfinished = []

    def advance():
        unfinished[:] = [restart for restart in unfinished if next(restart, "finished") is None]
        return not unfinished

    for restart in restarts:
        unfinished.append(restart)
        until = time.monotonic() + pause
        advance()
        while time.monotonic() < until:
            time.sleep(POLL_INTERVAL)
            advance()
    wait_until(advance, "all restarts have finished", timeout_after(LEASE_SECONDS))
