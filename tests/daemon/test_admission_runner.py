"""The runner calls the hooks of `Admission` entries in the documented order."""

import asyncio
from collections.abc import Sequence
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, call

import msgspec
import pytest
from memory_store import MemoryStore

import gd2raft.daemon
from bench.simulation.memberships import KnownPool
from gd2raft.commands.volume_set import VolumeSet
from gd2raft.core.plan import Failed, Refused, Request
from gd2raft.daemon.admission.runner import AdmissionRunner, Resolved
from gd2raft.extension import read_only
from gd2raft.extension.admission import Admission
from gd2raft.transaction.messages import Done

pytestmark = pytest.mark.fast


class Paint(Request, frozen=True):
    peer: str = ""
    layers: tuple[str, ...] = ()


class Other(Request, frozen=True):
    pass


class Initiator:
    """Runs requests through some entries, and records what reaches the command."""

    def __init__(self, *entries: Admission, error: Exception | None = None) -> None:
        context: Any = KnownPool("p1", MemoryStore())
        self.runner = AdmissionRunner(context, self.resolve, entries)
        self.error = error
        self.executed: list[tuple[Request, Resolved]] = []

    async def resolve(self, hosts: Sequence[str]) -> Resolved:
        return dict.fromkeys(hosts, ("192.0.2.1",))

    async def execute(self, request: Request, resolved: Resolved) -> Done:
        self.executed.append((request, resolved))
        if self.error:
            raise self.error
        return Done(1, {}, warnings=("from the plan",))

    def run(self, request: Request, *, shows_warnings: bool = True) -> Done:
        return asyncio.run(
            self.runner.run(request, self.execute, timeout_s=9.0, shows_warnings=shows_warnings)
        )


def layer(name: str) -> Admission:
    async def prepare(_: object, request: Paint) -> Paint:
        return msgspec.structs.replace(request, layers=(*request.layers, name))

    async def wait(_: object, request: Paint, timeout_s: float) -> list[str]:
        return [f"{name} waited {timeout_s:g} s for {len(request.layers)} layers"]

    async def warnings(_: object, request: Paint) -> list[str]:
        return ["", f"{name} is wet"]

    return Admission(requests=(Paint,), prepare=prepare, wait=wait, warnings=warnings)


async def refuse(*_: object) -> None:
    raise Refused("no paint")


async def crash(*_: object) -> Any:
    raise KeyError("bug")


def test_each_hook_runs_for_all_entries_before_the_next_hook() -> None:
    initiator = Initiator(layer("red"), Admission(requests=(Other,), prepare=refuse), layer("blue"))
    assert initiator.run(Paint()).warnings == (
        "from the plan",
        "red waited 9 s for 2 layers",
        "blue waited 9 s for 2 layers",
        "red is wet",
        "blue is wet",
    )
    assert initiator.executed == [(Paint(layers=("red", "blue")), {})]


def test_a_refusal_stops_the_command() -> None:
    initiator = Initiator(Admission(requests=(Paint,), prepare=refuse))
    with pytest.raises(Refused, match="no paint"):
        initiator.run(Paint())
    assert initiator.executed == []


@pytest.mark.parametrize("error", [Refused("no such option"), Failed("a step failed")])
def test_a_command_that_does_not_succeed_releases_the_writers_that_it_has_held_up(
    error: Exception, monkeypatch: pytest.MonkeyPatch
) -> None:
    holds = AsyncMock(**{"begin.return_value": []})
    initiator = Initiator(read_only.holding_writers((VolumeSet,)), error=error)
    monkeypatch.setattr(initiator.runner.context, "instance", lambda _: holds, raising=False)
    with pytest.raises(type(error)):
        initiator.run(VolumeSet(volume="v", options={}))
    assert holds.mock_calls == [call.begin("v"), call.end("v")]


def test_a_client_without_warnings_waits_for_finish_but_not_for_warnings() -> None:
    called = []

    async def note(name: str) -> Any:
        called.append(name)

    entry = Admission(
        requests=(Paint,), finish=lambda *_: note("finish"), warnings=lambda *_: note("warnings")
    )
    Initiator(entry).run(Paint(), shows_warnings=False)
    assert called == ["finish"]


def test_a_hook_that_crashes_after_the_command_does_not_hide_its_outcome() -> None:
    entry = Admission(requests=(Paint,), failed=crash, warnings=crash)
    assert "a check after it failed" in Initiator(entry).run(Paint()).warnings[-1]
    with pytest.raises(Failed, match="the step failed"):
        Initiator(entry, error=Failed("the step failed")).run(Paint())


def test_a_failure_is_explained() -> None:
    async def explain(_: object, request: Paint, error: Failed) -> None:
        error.hint = "open the tin"

    with pytest.raises(Failed) as raised:
        Initiator(Admission(requests=(Paint,), failed=explain), error=Failed("dry")).run(Paint())
    assert raised.value.hint == "open the tin"


@pytest.mark.parametrize(("chosen", "resolved"), [(None, ["a"]), (["b"], ["b"]), ([], [])])
def test_an_entry_can_choose_the_host_names_to_resolve(
    chosen: list[str] | None, resolved: list[str]
) -> None:
    initiator = Initiator(Admission(requests=(Paint,), host_names=lambda *_: chosen))
    initiator.run(Paint(peer="a"))
    assert list(initiator.executed[0][1]) == resolved


def test_the_daemon_does_not_branch_on_the_type_of_a_request() -> None:
    files = Path(gd2raft.daemon.__file__).parent.rglob("*.py")
    assert [file.name for file in files if "isinstance(request" in file.read_text()] == []
