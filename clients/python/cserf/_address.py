"""Reads the agent's address and token by the rules of the serf command, which takes the same variables."""

from __future__ import annotations

import contextlib
import ipaddress
import re
import socket

DEFAULT_PORT = 7373
SPACES = " \t\r\n\v\f\xa0\ufeff"


def _bare(text: str) -> str:
    """Removes the newline of a Secret, an editor's byte order mark, and the quotes that `docker run --env-file` leaves."""
    text = text.strip(SPACES)
    is_quoted = len(text) >= 2 and text[0] in "\"'" and text[-1] == text[0]
    return text[1:-1].strip(SPACES) if is_quoted else text


def parse_token(text: str) -> str:
    token = _bare(text)
    if re.search(r"[\x00-\x08\x0a-\x1f\x7f]", token):
        raise ValueError("the agent's token contains a control character, such as a newline, which HTTP cannot carry; "
                         "use a token of one line")
    return token or "none"


def _is_ipv6(text: str) -> bool:
    with contextlib.suppress(ValueError):
        return bool(ipaddress.IPv6Address(text))
    return False


def _port(text: str) -> int | None:
    if re.fullmatch(r"\+?[0-9]+", text):
        return int(text) if int(text) <= 65535 else None
    with contextlib.suppress(OSError, ValueError):
        return socket.getservbyname(text.lower())
    return None


def parse_address(text: str) -> str | tuple[str, int]:
    """Returns the path of a Unix socket, or a host and a port."""
    address = _bare(text)
    if re.fullmatch(r"unix:.*\D.*", address):
        return address.removeprefix("unix:")
    host, colon, service = address.rpartition(":")
    ends_in_port = re.fullmatch(r"\d{4,5}", service) and _is_ipv6(host)
    if not ends_in_port and _is_ipv6(address.strip("[]")):
        return address.strip("[]"), DEFAULT_PORT
    parts = re.fullmatch(r"\[?([\w.:%-]*)\]?", host)
    port = _port(service)
    if not colon or not parts or port is None:
        raise ValueError(f"invalid agent address {text!r}: expected HOST:PORT or unix:PATH")
    is_local = re.fullmatch(r"(.+\.)?localhost\.?", parts[1].lower())  # Not every C library knows all these names.
    return "localhost" if is_local else parts[1], port
