"""Every list and map that the API describes is sent at its limit and beyond it."""

import re
import resource
from collections.abc import Iterator
from typing import Any, NamedTuple

import pytest
from kit.peer import Peer
from kit.pool import MakePool

from gd2raft.core.list_limits import ITEMS_MAX, SECTION_ITEMS_MAX

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(600)]

Json = dict[str, Any]
MEMORY_BYTES = 1 << 30
STALL_S = 0.25
# This measures the loop's own CPU time between two turns, which other tests do not change.
WATCH_THE_LOOP = """
import asyncio, pathlib, threading, time
from gd2raft.rest.server import RestServer
threading.stack_size(256 << 10)  # The cap on memory also counts the unused part of each stack.
usual = RestServer.start
def turn(last):
    if (now := time.thread_time()) - last > {limit_s}:
        pathlib.Path({report!r}).write_text(str(now - last))
    asyncio.get_running_loop().call_later(0.005, turn, now)
async def start(self, *arguments, **more):
    turn(time.thread_time())
    return await usual(self, *arguments, **more)
RestServer.start = start
"""


class Place(NamedTuple):
    """A list or a map in a body. `keys` leads to it through objects and first items."""

    keys: tuple[str | int, ...]
    limit: int


class Bodies:
    """Builds the smallest plausible body in which one list or map has a given length."""

    def __init__(self, schemas: Json, peer: Peer) -> None:
        self._schemas, self._peer = schemas, peer

    def _resolved(self, schema: Json) -> Json:
        if "$ref" in schema:
            return self._resolved(self._schemas[schema["$ref"].rpartition("/")[2]])
        choices = [each for each in schema.get("anyOf", ()) if each.get("type") != "null"]
        return self._resolved(choices[0]) if choices else schema

    def places(self, schema: Json, keys: tuple[str | int, ...] = ()) -> Iterator[Place]:
        schema = self._resolved(schema)
        if schema.get("type") == "array":
            yield Place(keys, schema["maxItems"])
            yield from self.places(schema.get("items") or {}, (*keys, 0))
        elif schema.get("type") == "object" and "properties" not in schema:
            yield Place(keys, schema["maxProperties"])
        for name, field in schema.get("properties", {}).items():
            yield from self.places(field, (*keys, name))

    def make(self, schema: Json, keys: Any, length: int, name: str = "", number: int = 0) -> Any:
        """`keys` is None outside the way to the long list."""
        schema = self._resolved(schema)
        count = length if keys == () else 1
        below = keys[1:] if keys else None
        if "enum" in schema:
            return schema["enum"][0]
        if schema.get("type") == "array":
            item = schema.get("items") or {}
            return [self.make(item, below, length, name, number + n) for n in range(count)]
        if "properties" in schema:
            body = {}
            for key, field in schema["properties"].items():
                is_on_the_way = bool(keys) and keys[0] == key
                if is_on_the_way or key in schema.get("required", ()):
                    way = below if is_on_the_way else None
                    body[key] = self.make(field, way, length, key, number)
            return body
        if schema.get("type") == "object":
            value = self.make(schema.get("additionalProperties") or {}, None, 0)
            prefix = "user." if name == "options" else ""
            return {f"{prefix}key{n}": value for n in range(count)}
        scalars = {"integer": 1, "number": 1, "boolean": True}
        return scalars.get(schema.get("type", "")) or self._text(name, number)

    def _text(self, name: str, number: int) -> str:
        if name == "bricks":
            return f"{self._peer.address}:/missing/parent/{number}"
        if name in ("addresses", "networks", "host"):
            return f"127.9.{number // 250}.{number % 250 + 1}"
        return f"/n{number}" if name in ("paths", "path") else f"n{number}"


def test_no_list_stalls_a_voter_at_its_limit_and_a_longer_one_is_refused(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1, "namespaces")
    peer, report = pool[0], pool[0].directory / "stall"
    peer.altered(WATCH_THE_LOOP.format(limit_s=STALL_S, report=str(report)), after_imports=True)
    pool.start().made("v", peers=(0, 0, 0), replica=3)
    document = peer.get("/openapi.json")
    peer.must("POST", "/v1/pool-file/plan", {"file": {}})
    resource.prlimit(peer.pid, resource.RLIMIT_DATA, (MEMORY_BYTES, MEMORY_BYTES))
    bodies = Bodies(document["components"]["schemas"], peer)
    report.unlink(missing_ok=True)
    problems, sent = [], 0

    def send(method: str, path: str, body: object, what: object) -> Any:
        print(method, path, what)
        answer = peer.call(method, path, body, timeout="5")
        peer.get("/v1/peers")  # The loop has had another turn by now.
        if report.exists():
            problems.append(f"{method} {path} {what} stalled for {report.read_text()} s")
            report.unlink()
        if answer.status >= 400 and answer.code == "internal":
            problems.append(f"{method} {path} {what}: {answer.message}")
        return answer

    fields = {"volume": "v", "peer": peer.id, "code": "PEER_OFFLINE"}
    for template, operations in document["paths"].items():
        path = re.sub(r"{(\w+)}", lambda field: fields.get(field[1], "x"), template)
        for method, operation in operations.items():
            content = operation.get("requestBody", {}).get("content", {})
            schema = content.get("application/json", {}).get("schema", {})
            for keys, limit in bodies.places(schema):
                sent += 1
                full = send(method.upper(), path, bodies.make(schema, keys, limit), keys)
                if full.status >= 400 and "is too long: it has" in full.message:
                    problems.append(f"{method} {path} {keys} at the limit: {full.message}")
                beyond = send(method.upper(), path, bodies.make(schema, keys, limit + 1), keys)
                if beyond.status != 400 or f"the limit is {limit:,}" not in beyond.message:
                    problems.append(f"{method} {path} {keys} beyond the limit: {beyond.body}")

    def misspelt(count: int) -> Json:
        return {f"performance.io-cach{n}": "on" for n in range(count)}

    def pool_files(more: int) -> Iterator[Json]:
        yield {"volumes": {"v": {"options": misspelt(ITEMS_MAX + more)}}}
        yield {"volumes": {"v": {"options": {f"user.n{n}": "1" for n in range(ITEMS_MAX + more)}}}}
        yield {"volumes": {f"v{n}": {"state": "absent"} for n in range(SECTION_ITEMS_MAX + more)}}

    for file, longer in zip(pool_files(0), pool_files(1), strict=True):
        send("POST", "/v1/pool-file/plan", {"file": file}, "at the limit")
        assert "the limit is" in send("POST", "/v1/pool-file/plan", {"file": longer}, "").message
    wrong = send("POST", "/v1/volumes/v/options", {"options": misspelt(ITEMS_MAX)}, "misspelt")
    assert "did you mean" in wrong.message
    assert not problems and sent > 50 and peer.alive, "\n".join(problems)
