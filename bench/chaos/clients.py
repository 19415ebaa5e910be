"""Chaos clients that write, compare-and-set and read registers over REST, and record the results.

A register is the metadata of a volume. A write carries an Idempotency-Key. While its outcome is
unknown, it is retried with the same key on another peer. An outcome that stays unknown is recorded
as such in the history. This file must not know which faults are injected.
"""

import contextlib
import http.client
import json
import random
import threading
import time
import uuid
from collections import Counter
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from bench.chaos.pool import Daemon, Pool
from bench.common.linearizability import Operation, Recorder
from bench.rig.rest import RestResponse
from bench.rig.rest_client import RestClient

GENERATION_S = 60.0
REGISTERS = 3
"""Registers in each generation. New ones every minute keep each history short enough to check."""
COMMAND_S = 3
GIVE_UP_S = 8.0
"""The pool remembers the answers of its last 1000 commands: a key must not be used again after
that.
"""
PAUSE_S = 0.2

REFUSED = (503, 409)
"""By the contract, these mean that nothing was done: no quorum, no leader or a held lock."""


class LocalRead(NamedTuple):
    """A read that a peer served from its own state.

    `revision` labels the response, and `etag` is the register's revision. `asked` and `answered`
    are times on one clock.
    """

    peer: str
    life: int
    register: str
    value: str | None
    revision: int
    etag: int
    asked: float = 0.0
    answered: float = 0.0


class Results:
    """The observations of all clients. It is thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._recorder = Recorder()
        self.local: list[LocalRead] = []
        self.written: dict[tuple[str, int], str | None] = {}
        self.refused: set[str] = set()
        self.counts: Counter[str] = Counter()
        self.odd: Counter[str] = Counter()

    def invoke(self, *what: Any) -> int:
        with self._lock:
            return self._recorder.invoke(*what)

    def done(self, number: int, outcome: Any = "done", value: bytes | None = None) -> None:
        with self._lock:
            self._recorder.done(number, outcome, value)

    def forget(self, number: int) -> None:
        with self._lock:
            self._recorder.forget(number)

    def note(self, what: str) -> None:
        with self._lock:
            self.counts[what] += 1

    def strange(self, answer: RestResponse) -> None:
        with self._lock:
            self.odd[kind_of(answer)] += 1

    def saw(self, read: LocalRead) -> None:
        with self._lock:
            self.local.append(read)

    def refuse(self, value: str) -> None:
        with self._lock:
            self.refused.add(value)

    def history(self) -> list[Operation]:
        with self._lock:
            return self._recorder.history()


def kind_of(answer: RestResponse) -> str:
    """Return the status and code, which group responses that differ only in names or ids.

    A 5xx response includes its message, which says what broke.

    >>> kind_of(RestResponse(404, {}, {"errors": [{"message": "volume r1 does not exist", "fields": {"code": "volume-not-found"}}]}))
    '404 volume-not-found'
    """
    try:
        (error,) = answer.body["errors"]
        code, message = str(error["fields"]["code"]), str(error["message"])
    except TypeError, KeyError, ValueError:
        code, message = "", json.dumps(answer.body)
    return f"{answer.status} {code}".strip() + (
        f": {message[:200]}" if answer.status >= 500 or not code else ""
    )


def register_name(generation: int, number: int) -> str:
    return f"r{generation:04d}-{number}"


class Sent(NamedTuple):
    """The outcome of a change: done, refused, unknown, or a status that the caller expects."""

    outcome: str
    answer: RestResponse | None = None


def insist(
    rest_client: RestClient,
    choose: Callable[[], Daemon],
    method: str,
    path: str,
    body: Any = None,
    headers: Mapping[str, str] | None = None,
    *,
    final: tuple[int, ...] = (),
) -> Sent:
    """Retry with one Idempotency-Key until there is a response or the time is up.

    `final` lists the statuses that settle the outcome.
    """
    deadline = time.monotonic() + GIVE_UP_S
    sent = {"Idempotency-Key": str(uuid.uuid4()), **(headers or {})}
    maybe = False
    while True:
        with contextlib.suppress(OSError, http.client.HTTPException):
            answer = rest_client.ask(choose(), method, f"{path}?timeout={COMMAND_S}s", body, sent)
            if answer.status < 300:
                return Sent("done", answer)
            if answer.status in final:
                return Sent("final", answer)
            if answer.status in REFUSED and not maybe:
                return Sent("refused", answer)
            if answer.status not in (*REFUSED, 504):
                return Sent("odd", answer)
        maybe = True
        if time.monotonic() > deadline:
            return Sent("unknown")
        time.sleep(PAUSE_S)


class Client:
    """One thread that works on registers: mostly through one peer, sometimes through another."""

    def __init__(
        self,
        name: str,
        pool: Pool,
        results: Results,
        home: int,
        seed: str,
        per_s: float,
        began: float,
    ) -> None:
        self._name = name
        self._pool = pool
        self._results = results
        self._home = home
        self._per_s = per_s
        self._began = began
        self._dice = random.Random(seed)
        self._rest = RestClient(pool.daemons)
        self._number = 0
        self._known: dict[str, tuple[str | None, int]] = {}

    def run(self, stop: threading.Event) -> None:
        while not stop.is_set():
            began = time.monotonic()
            self._turn()
            stop.wait(
                max(0.0, self._dice.uniform(0.5, 1.5) / self._per_s - (time.monotonic() - began))
            )
        self._rest.close()

    def _turn(self) -> None:
        generation = int((time.monotonic() - self._began) / GENERATION_S)
        register = register_name(generation, self._dice.randrange(REGISTERS))
        kind = self._dice.random()
        if kind < 0.35:
            self._write(register)
        elif kind < 0.55:
            self._compare_and_set(register)
        elif kind < 0.8:
            self._read(register)
        else:
            self._read_local(register)

    def _choose(self) -> Daemon:
        number = self._home if self._dice.random() < 0.7 else self._dice.randrange(self._pool.size)
        return self._pool.daemons[number]

    def _value(self) -> str:
        self._number += 1
        return f"{self._name}.{self._number}"

    def _write(self, register: str) -> None:
        value = self._value()
        number = self._results.invoke(self._name, "write", register, value.encode())
        self._end(
            "write",
            number,
            register,
            value,
            insist(self._rest, self._choose, "POST", f"/v1/volumes/{register}/edit", _body(value)),
        )

    def _compare_and_set(self, register: str) -> None:
        """Set the register if nobody has changed it since this client read it."""
        if self._dice.random() < 0.7 or register not in self._known:
            self._read(register)
        if register not in self._known:
            return
        seen, etag = self._known[register]
        value = self._value()
        expected = None if seen is None else seen.encode()
        number = self._results.invoke(self._name, "cas", register, value.encode(), expected)
        path, headers = f"/v1/volumes/{register}/edit", {"If-Match": f'"{etag}"'}
        sent = insist(self._rest, self._choose, "POST", path, _body(value), headers, final=(412,))
        if sent.outcome == "final":
            self._results.done(number, "conflict")
            self._results.note("cas conflict")
            return
        self._end("cas", number, register, value, sent)

    def _end(self, kind: str, number: int, register: str, value: str, sent: Sent) -> None:
        self._results.note(f"{kind} {sent.outcome}")
        if sent.outcome == "done":
            self._results.done(number)
        elif sent.outcome == "refused":
            self._results.forget(number)
            self._results.refuse(value)
        elif sent.outcome == "odd" and sent.answer is not None:
            self._results.strange(sent.answer)

    def _read(self, register: str) -> None:
        number = self._results.invoke(self._name, "read", register)
        try:
            answer = self._rest.ask(
                self._choose(), "GET", f"/v1/volumes/{register}?consistency=linearizable"
            )
        except OSError, http.client.HTTPException:
            answer = None
        if answer is None or answer.status != 200:
            self._results.forget(number)
            self._results.note("read unanswered")
            # 404: a peer that was detached
            if answer is not None and answer.status not in (404, 503, 504):
                self._results.strange(answer)
            return
        value = _value_of(answer)
        self._results.done(number, value=None if value is None else value.encode())
        self._results.note("read done")
        self._known[register] = (value, answer.etag)

    def _read_local(self, register: str) -> None:
        daemon = self._choose()
        life, asked = daemon.life, time.monotonic()
        try:
            answer = self._rest.ask(daemon, "GET", f"/v1/volumes/{register}")
        except OSError, http.client.HTTPException:
            self._results.note("local read unanswered")
            return
        if answer.status != 200:
            # 404: it has just been started or detached, and does not know it
            if answer.status not in (404, 503, 504):
                self._results.strange(answer)
            self._results.note(f"local read {answer.status}")
            return
        self._results.note("local read done")
        revision = int(answer.headers["X-Gluster-Revision"])
        self._results.saw(
            LocalRead(
                daemon.host.name,
                life,
                register,
                _value_of(answer),
                revision,
                answer.etag,
                asked,
                time.monotonic(),
            )
        )


def _body(value: str) -> dict[str, Any]:
    return {"metadata": {"v": value}}


def _value_of(answer: RestResponse) -> str | None:
    value = (answer.body.get("metadata") or {}).get("v")
    return None if value is None else str(value)


def create_registers(pool: Pool, generations: int) -> None:
    """Create volumes of one brick on the first three peers. Only their records are used."""
    for generation in range(generations):
        for number in range(REGISTERS):
            daemon, name = (
                pool.daemons[(generation + number) % min(3, pool.size)],
                register_name(generation, number),
            )
            brick = {"peerid": daemon.id, "path": str(daemon.host.directory / "bricks" / name)}
            subvolume = {"type": "distribute", "bricks": [brick]}
            pool.daemons[0].call(
                "POST", "/v1/volumes", {"name": name, "subvols": [subvolume], "force": True}
            )
