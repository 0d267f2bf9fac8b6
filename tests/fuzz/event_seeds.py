"""The seeds of fuzz_events.c, which defines their encoding."""

GOSSIP, SEND, WAIT, REQUEST, REPLY, BREAK, JOIN, LEAVE = range(8)
PARTIAL, JOINING, MORE, NO_SUMMARY = 1, 2, 4, 8
CLOCK, FLOOR, FAR_AHEAD, POWER_OF_TWO = 1, 2, 3, 192  # the bases of a number
NOBODY, FRIEND, OTHER = range(3)


def number(offset=0, base=0):
    return bytes([base, 128 + offset])


ZERO, NOW = number(), number(base=CLOCK)
SMALL, LARGE = bytes([0x43, 1]) + number(1), bytes([0x43, 255]) + number(1)  # coalescible events


def step(operation, options=0, rest=b""):
    return bytes([operation, options]) + rest


def state(operation, options=0, *, clock=NOW, cluster=9, name=FRIEND, source=NOBODY, floor=ZERO, cursor=ZERO, ids=b"", times=()):
    spans = b"".join(bytes([len(span), 0]) + span for span in (b"sums", b"sums", b"\0\7", ids))
    summary = bytes([cluster, name, source]) + floor + ZERO * 2 + cursor + ZERO * 2 + number(base=POWER_OF_TWO + 11)
    events = bytes([len(times)]) + b"".join(time + SMALL for time in times)
    return step(operation, options, clock + summary + spans + b"\1\0\0" + events)


JOINED = step(JOIN) + state(REPLY)
PAST = step(GOSSIP, 20, NOW + LARGE)  # more than an ordinary push/pull carries
EVICTED = step(GOSSIP, 5, NOW + SMALL) + step(GOSSIP, 2, number(base=FAR_AHEAD) + SMALL)
OFFER = state(REPLY, MORE, clock=number(base=FAR_AHEAD))
SLICE = state(REPLY, PARTIAL | MORE, cursor=number(2, FLOOR), times=[number(0, FLOOR), number(1, FLOOR)])
LAST_SLICE = state(REPLY, PARTIAL)
EVENTS = {title: b"\1" + steps for title, steps in {
    "fetch": step(JOIN) + OFFER + SLICE * 2 + step(WAIT, 20) + LAST_SLICE * 2,
    "replay": step(JOIN, 1) + OFFER + SLICE + LAST_SLICE * 2 + step(WAIT, 80),
    "broken": step(JOIN) + OFFER + (step(BREAK, PARTIAL) + step(WAIT, 40)) * 5,
    "stop-while-fetching": step(JOIN) + OFFER + step(LEAVE),
    "referral": JOINED + state(REQUEST, MORE, clock=number(base=FAR_AHEAD), name=OTHER, source=FRIEND) + SLICE + state(REQUEST),
    "serve": JOINED + PAST + state(REQUEST, JOINING) + state(REQUEST, PARTIAL) + step(LEAVE) +
    state(REQUEST, PARTIAL, cursor=NOW),
    "follow-up": JOINED + PAST + JOINED + state(REPLY) * 2,
    "ids": JOINED + EVICTED + state(REQUEST, floor=number(base=FLOOR), ids=b"\1\2\3\0\4\0\x09\1\1") + step(WAIT, 255),
    "unsent": step(SEND, 3, SMALL) + step(JOIN) + state(REPLY, clock=number(9), times=[number(8)]),
    "legacy": JOINED + EVICTED + state(REQUEST, NO_SUMMARY, times=[NOW]) + step(JOIN) + state(REPLY, name=NOBODY),
    "foreign": JOINED + state(REQUEST, cluster=7, clock=number(base=FAR_AHEAD)),
}.items()}
