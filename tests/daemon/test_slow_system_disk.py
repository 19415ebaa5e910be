"""A peer reports a system disk that hangs or cannot be checked, but not one that is only slow."""

import asyncio
import threading
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from pool_kit import Pool, peer_id

from gd2raft.config import Config
from gd2raft.core.monitoring.machine.codes import CONNECTIONS_REFUSED
from gd2raft.daemon.monitoring import machine
from gd2raft.gluster import machine_notices

pytestmark = pytest.mark.fast


@pytest.fixture
def answers(monkeypatch: pytest.MonkeyPatch) -> Iterator[threading.Event]:
    """Return an event that blocks the disks while it is clear."""
    event = threading.Event()
    monkeypatch.setattr(machine_notices, "unwritable", lambda path: event.wait() and "")
    monkeypatch.setattr(machine, "LOOK_S", 0.01)
    yield event
    event.set()


def peer_in(directory: Path) -> machine.Machine:
    config = Config(localstatedir=str(directory), hooksdir=str(directory))
    nothing: Any = SimpleNamespace(keys=list, status=None, problem=str, problems=list)
    pool: Any = SimpleNamespace(view=Pool().view, peer_id=peer_id(1))
    return machine.Machine(config, pool, nothing, nothing, nothing)


async def is_silent(peer: machine.Machine, *, patient: bool = False) -> bool:
    return any("does not answer" in each.what for each in await peer.notices(patient=patient))


@pytest.mark.parametrize("patient", [False, True])
def test_a_disk_counts_as_hung_only_after_a_while_and_until_it_answers(
    tmp_path: Path, answers: threading.Event, monkeypatch: pytest.MonkeyPatch, patient: bool
) -> None:
    async def main() -> None:
        peer = peer_in(tmp_path)
        try:
            monkeypatch.setattr(machine, "HANG_S", 3600)
            answers.set()
            assert not await is_silent(peer, patient=True)
            answers.clear()
            assert not await is_silent(peer)
            monkeypatch.setattr(machine, "HANG_S", 0.001)
            assert await is_silent(peer, patient=patient)
            monkeypatch.setattr(machine, "HANG_S", 3600)
            answers.set()
            assert not await is_silent(peer, patient=True)
        finally:
            answers.set()

    asyncio.run(main())


def test_a_disk_that_has_never_answered_is_reported_at_once(
    tmp_path: Path, answers: threading.Event
) -> None:
    async def main() -> None:
        try:
            assert await is_silent(peer_in(tmp_path))
        finally:
            answers.set()

    asyncio.run(main())


def test_a_look_at_the_disks_that_raises_hides_no_other_notice(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(machine_notices, "unwritable", lambda path: {}[path])
    peer = peer_in(tmp_path)
    peer.report(CONNECTIONS_REFUSED, lambda: "too many")
    notices = asyncio.run(peer.notices(patient=True))
    assert [each.code for each in notices] == ["HEALTH_CHECK_FAILED", "CONNECTIONS_REFUSED"]
