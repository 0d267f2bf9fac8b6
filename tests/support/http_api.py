"""A client of the HTTP API on rpc_addr. It checks everything that the agent sends against docs/openapi.json, so every
test that uses it also tests that description."""

import http.client
import json
import re
import socket
import time
from dataclasses import dataclass

from agents import REPOSITORY, TIMEOUT_S

OPENAPI = json.loads((REPOSITORY / "docs/openapi.json").read_text(encoding="utf-8"))
TYPES = {"object": dict, "array": list, "string": str, "integer": int, "boolean": bool, "null": type(None)}
KEYWORDS = {"type", "enum", "oneOf", "items", "properties", "required", "additionalProperties", "description",
            "contentEncoding"}


def resolve(node):
    if "$ref" not in node:
        return node
    _, _, kind, name = node["$ref"].split("/")
    return OPENAPI["components"][kind][name]


def conforms(value, schema):
    """Validates the part of JSON Schema that the description uses. Unlike there, an undocumented field is an error."""
    schema = resolve(schema)
    assert set(schema) <= KEYWORDS, f"this validator does not know all of {list(schema)}"
    if "oneOf" in schema:
        return sum(conforms(value, choice) for choice in schema["oneOf"]) == 1
    if type(value) is not TYPES[schema["type"]] or value not in schema.get("enum", [value]):
        return False
    if isinstance(value, list):
        return all(conforms(item, schema["items"]) for item in value)
    if isinstance(value, dict):
        fields = {key: schema.get("properties", {}).get(key, schema.get("additionalProperties")) for key in value}
        return set(schema.get("required", [])) <= set(value) and all(
            field and conforms(value[key], field) for key, field in fields.items())
    return True


def documented_response(method, target, status):
    for path, operations in OPENAPI["paths"].items():
        if re.fullmatch(re.sub(r"\{\w+\}", ".+", path), target.partition("?")[0]) and method.lower() in operations:
            responses = operations[method.lower()]["responses"]
            if str(status) in responses:
                return resolve(responses[str(status)])
    assert status >= 400, f"{method} {target} has no documented status {status}"
    return OPENAPI["components"]["responses"]["Error"]


def checked(text, documented, media_type, schema="schema"):
    value = json.loads(text)
    assert conforms(value, documented["content"][media_type][schema]), f"not as documented: {value}"
    return value


class UnixConnection(http.client.HTTPConnection):
    def __init__(self, path):
        super().__init__("localhost", timeout=TIMEOUT_S)
        self.path = path

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(TIMEOUT_S)
        self.sock.connect(str(self.path))


@dataclass
class Reply:
    status: int
    headers: http.client.HTTPMessage
    body: object  # the JSON value, a list of them for a query, or None

    @property
    def error(self):
        return self.status, self.body and self.body["code"]


class Watcher:
    """An open /v1/watch or /v1/job. `last_id` is the ID with which to resume."""

    def __init__(self, response, method="GET", target="/v1/watch"):
        assert response.status == 200, response.read()
        self.response, self.last_id = response, None
        self.documented = documented_response(method, target, 200)

    def next_block(self):
        """Returns the fields of the next server-sent event. A comment has the empty name."""
        fields = {}
        while (line := self.response.readline().decode()) != "\n":
            assert line, "the stream has ended"
            name, _, fields[name] = line.rstrip("\n").partition(": ")
        self.last_id = fields.get("id", self.last_id)
        return fields

    def next(self, *events):
        """Returns the next record, or the next one of these kinds."""
        deadline = time.monotonic() + 3 * TIMEOUT_S  # heartbeats keep the socket from timing out
        while True:
            assert time.monotonic() < deadline, f"no record of the kinds {events} has come"
            if data := self.next_block().get("data"):
                record = checked(data, self.documented, self.response.headers.get_content_type())
                if not events or record["event"] in events:
                    return record

    def close(self):
        self.response.close()


class Api:
    """One persistent connection to an agent, and further ones for watchers."""

    def __init__(self, agent, token="any", path=None):
        self.agent, self.token, self.path = agent, token, path
        self.connection = self.connect()

    def connect(self):
        if self.path:
            return UnixConnection(self.path)
        return http.client.HTTPConnection(self.agent.host, self.agent.rpc_port, timeout=TIMEOUT_S)

    def start(self, method, target, body=None, headers=None, connection=None):
        """Sends a request and reads the head of its response. A header whose value is None is left out."""
        headers = {"Authorization": f"Bearer {self.token}", **(headers or {})}
        connection = connection or self.connection
        connection.request(method, target, body, {name: value for name, value in headers.items() if value is not None})
        return connection.getresponse()

    def finish(self, method, target, response):
        text, media_type = response.read(), response.headers["Content-Type"]
        documented = documented_response(method, target, response.status)
        if media_type == "application/x-ndjson":
            assert conforms(text.decode(), documented["content"][media_type]["schema"]), "the whole body is not JSON"
            body = [checked(line, documented, media_type, "x-itemSchema") for line in text.splitlines()]
        else:
            body = checked(text, documented, media_type) if "content" in documented else text or None
        return Reply(response.status, response.headers, body)

    def call(self, method, target, body=None, headers=None):
        return self.finish(method, target, self.start(method, target, body, headers))

    def ok(self, method, target, body=None, headers=None):
        reply = self.call(method, target, body, headers)
        assert reply.status < 300, reply
        return reply.body

    def watch(self, parameters="", last_id=None):
        return Watcher(self.start("GET", f"/v1/watch{parameters}", None, {"Last-Event-ID": last_id}, self.connect()))

    def stand(self, job):
        """Stands for a job, whose name may be followed by parameters. Closing the result closes its connection."""
        target = f"/v1/job/{job}"
        return Watcher(self.start("POST", target, connection=self.connect()), "POST", target)

    def start_query(self, target, body=b""):
        """Sends a query on a connection of its own. Returns a function that waits for its lines, by member."""
        response = self.start("POST", target, body, connection=self.connect())
        assert response.status == 200, response.read()
        return lambda: {line.pop("from"): line for line in self.finish("POST", target, response).body}
