"""Compares what the agents of a site reported with what was true."""

from collections import namedtuple

from observe import now

UP, AWAY, DOWN, GONE, LEFT = "up", "away", "down", "gone", "left"
# The statuses that peers may list for each true state. Any status is right for an unreachable machine (AWAY) and for
# one whose agent is about to restart (DOWN). A new member need not list those that are gone.
RIGHT = {UP: {"alive"}, GONE: {"failed", "missing"}, LEFT: {"left", "leaving", "missing"}}
# An outage of this length is a failure that others should report. A shorter one is a restart.
OUTAGE_SECONDS = 10
REPORTED_SECONDS = 4.5  # agents run handlers up to 3 s after an event or a failure
JOINED_SECONDS = 2  # from the start of an agent until it receives events
SILENT_SECONDS = 3  # an agent that returns no list for this long is not running

Result = namedtuple("Result", "lost extra failures wrong agree kilobytes agreed notes")


def truth(site, cluster):
    """{name: [(time, state, address)]} of the machines that a cluster should list."""
    histories = {}
    for machine in site.everyone():
        if machine.cluster == cluster and not machine.is_clone:
            histories.setdefault(machine.name, []).extend(machine.happened)
    return {name: sorted(history) for name, history in histories.items()}


def at(history, time):
    """(state, address) at that time, or None before the first one."""
    found = None
    for since, state, address in history:
        if since <= time:
            found = state, address
    return found


def errors(listed, histories, time):
    """{name: what is wrong} in a member list of that time."""
    wrong = {name: f"lists {name}, a member of another cluster" for name in listed if name not in histories}
    for name, history in histories.items():
        state, address = at(history, time) or (AWAY, None)
        status, listed_address = listed.get(name, ("missing", address))
        if state in RIGHT and (status not in RIGHT[state] or state == UP and listed_address != address):
            wrong[name] = f"lists {name} as {status} at {listed_address}, which is {state} at {address}"
    return wrong


def is_right(site):
    """Whether every running agent has listed the truth since the last change."""
    for machine in site.machines.values():
        if machine.state == UP and not machine.is_clone:
            since = max(machine.happened[-1][0], site.last_change or 0)
            seen = machine.observer.lists[-1:]
            if not seen or seen[0][0] < since or errors(seen[0][1], truth(site, machine.cluster), seen[0][0]):
                return False
    return True


def wrong_times(site):
    """Returns [(begin, end, machine, text)]: each period in which an agent's list was wrong."""
    found = []
    for machine in site.everyone():
        histories, open_since = truth(site, machine.cluster), {}
        lists = [entry for entry in machine.observer.lists if entry[0] >= site.begun]
        for time, listed in [*lists, (site.end, None)]:
            if listed is None or (at(machine.happened, time) or (DOWN,))[0] != UP or machine.is_clone:
                wrong = {}
            else:
                wrong = errors(listed, histories, time)
            for name in [name for name in open_since if name not in wrong]:
                begin, text = open_since.pop(name)
                found.append((begin, time, machine, text))
            for name, text in wrong.items():
                open_since.setdefault(name, (time, text))
        last = machine.observer.lists[-1][0] if machine.observer.lists else machine.happened[0][0]
        if machine.state == UP and not machine.is_clone and last < site.end - SILENT_SECONDS:
            found.append((last, site.end, machine, "answers no client"))
    return found


def outages(history, end):
    """Returns [(begin, end)] for each outage of the machine that is long enough to count as a failure."""
    found, begin = [], None
    for time, state, _ in [*history, (end, UP, None)]:
        if state in (AWAY, DOWN, GONE):
            begin = begin or time
        elif begin:
            if state == UP and (time - begin >= OUTAGE_SECONDS or time == end):
                found.append((begin, time + REPORTED_SECONDS))
            begin = None
    return found


def false_failures(site):
    """Returns [(time, machine, text)] for each member-failed event about a member that had not failed."""
    found = []
    for machine in site.everyone():
        histories = truth(site, machine.cluster)
        own = outages(machine.happened, site.end)
        for event in machine.observer.events():
            excuses = own + outages(histories.get(event.subject, []), site.end)
            if event.kind == "member-failed" and not any(begin <= event.time <= end for begin, end in excuses):
                found.append((event.time, machine, f"reports that {event.subject} has failed"))
    return found


def is_due(machine, sent):
    """Whether the machine's handler should run for a user event sent at that time: its agent has joined, and either
    keeps running or comes back with a snapshot."""
    joined, handled = sent - JOINED_SECONDS, sent + REPORTED_SECONDS
    before = at(machine.happened, joined)
    ends = [(time, state) for time, state, _ in machine.happened if time > joined and state in (DOWN, GONE, LEFT)]
    if before is None or before[0] == LEFT or machine.is_clone:
        return False
    if machine.snapshots and not any(state in (GONE, LEFT) for _, state in ends):
        return True
    return before[0] in (UP, AWAY) and not any(time < handled for time, _ in ends)


def all_received(site):
    """Whether no event is missing, after the time that agents may take to call handlers."""
    last = max((sent for sent, _, _ in site.deploys), default=0)
    return now() > last + REPORTED_SECONDS and not deliveries(site)[0]


def deliveries(site):
    """(lost, extra) user events, each as [(time, machine, text)]."""
    lost, extra = [], []
    for machine in site.everyone():
        times = {}
        for event in machine.observer.events():
            if event.kind == "user":
                times.setdefault(event.subject, []).append(event.time)
        for sent, event, cluster in site.deploys:
            got = times.get(event, [])
            wanted = machine.cluster == cluster and at(machine.happened, sent + JOINED_SECONDS) is not None
            if not got and wanted and is_due(machine, sent):
                lost.append((sent, machine, f"never receives {event}"))
            text = f"receives {event} again" if wanted else f"receives {event}, which is not for it"
            extra += [(time, machine, text) for time in got[int(wanted):] if not machine.is_clone]
    return lost, extra


def measure(site):
    """Returns the site's row for the table, and the details behind it."""
    wrong = wrong_times(site)
    failures = false_failures(site)
    lost, extra = deliveries(site)
    agreed_at = max([site.last_change, *(end for _, end, _, _ in wrong)])
    notes = [(begin, f"{machine.name} {text} for {end - begin:.1f} s") for begin, end, machine, text in wrong]
    notes += [(time, f"{machine.name} {text}") for time, machine, text in (*failures, *lost, *extra)]
    notes += [(time, f"--- {machine.name} is {state}") for machine in site.everyone()
              for time, state, _ in machine.happened]
    return Result(lost=len(lost), extra=len(extra), failures=len(failures),
                  wrong=max((end - begin for begin, end, _, _ in wrong), default=0),
                  agree=agreed_at - site.last_change, agreed=agreed_at < site.end,
                  kilobytes=(site.network.bytes_sent() - site.bytes_before) / 1000,
                  notes=[f"{time - site.last_change:8.1f} {text}" for time, text in sorted(notes)])
