"""A job starts when all bricks of its volume are reachable."""

import asyncio
import time

import pytest
from waiting import until

from gd2raft.gluster.rebalance import brick_readiness
from gd2raft.gluster.rebalance.brick_readiness import BrickReadiness

pytestmark = pytest.mark.fast

BRICKS = [("one", "/b"), ("two", "/b")]


@pytest.fixture
def ports(monkeypatch: pytest.MonkeyPatch) -> dict[str, int]:
    """The ports of the bricks, by host."""
    found = {"one": 49152}

    async def port_of_brick(host: str, path: str, timeout_s: float) -> int:
        return found.get(host, 0)

    monkeypatch.setattr(brick_readiness, "port_of_brick", port_of_brick)
    monkeypatch.setattr(brick_readiness, "AGAIN_S", 0.01)
    return found


def test_a_job_starts_when_the_last_brick_is_found(ports: dict[str, int]) -> None:
    async def main() -> None:
        begun: list[str] = []
        made = BrickReadiness(begun.append, 0.0)
        assert not made.complete("v", "job", BRICKS)
        await until(lambda: made.missing("v") == [("two", "/b")])
        assert not made.complete("v", "job", BRICKS) and not begun
        ports["two"] = 49153
        await until(lambda: begun == ["v"])
        assert made.complete("v", "job", BRICKS) and not made.missing("v")
        assert not made.complete("v", "another job", BRICKS), "its bricks are queried again"
        await until(lambda: begun == ["v", "v"])
        await made.close()

    asyncio.run(main())


def test_all_bricks_must_answer_at_once_however_long_that_takes(ports, monkeypatch) -> None:
    monkeypatch.setattr(brick_readiness, "WARN_S", 0.0)

    async def main() -> None:
        begun: list[str] = []
        made = BrickReadiness(begun.append, 0.0)
        assert not made.complete("v", "job", BRICKS)
        await until(lambda: made.missing("v") == [("two", "/b")])
        ports.update(one=0, two=49153)
        await until(lambda: made.missing("v") == [("one", "/b")])
        assert not made.complete("v", "job", BRICKS) and not begun
        made.forget("v")
        await until(lambda: len(asyncio.all_tasks()) == 1)

    asyncio.run(main())


def test_a_waiting_job_follows_a_new_address(ports) -> None:
    async def main() -> None:
        made = BrickReadiness(lambda volume: None, 0.0)
        assert not made.complete("v", "job", [("two", "/b")])
        await until(lambda: made.complete("v", "job", [("one", "/b")]))

    asyncio.run(main())


def test_a_volume_without_bricks_does_not_wait() -> None:
    assert BrickReadiness(lambda volume: None, 0.0).complete("v", "job", [])


def test_clients_get_time_to_reconnect_only_if_a_brick_was_missing(ports) -> None:
    async def main() -> None:
        made = BrickReadiness(lambda volume: None, 0.3)
        assert not made.complete("v", "job", BRICKS)
        await until(lambda: made.missing("v"))
        ports["two"], returned_at = 49153, time.monotonic()
        await until(lambda: made.complete("v", "job", BRICKS))
        assert time.monotonic() - returned_at >= 0.3
        patient = BrickReadiness(lambda volume: None, 3600.0)
        await until(lambda: patient.complete("v", "job", BRICKS))

    asyncio.run(main())


def test_many_volumes_do_not_keep_a_slow_daemon_from_answering(monkeypatch) -> None:
    asked = []

    async def port_of_brick(host, path, timeout_s):
        asked.append(path)
        await asyncio.sleep(0)
        is_late = len(asked) > len(BRICKS)
        await asyncio.sleep(0)
        asked.pop()
        return 0 if is_late else 49152

    monkeypatch.setattr(brick_readiness, "port_of_brick", port_of_brick)

    async def main() -> None:
        begun: list[str] = []
        made = BrickReadiness(begun.append, 3600.0)
        for volume in "abcdefgh":
            made.complete(volume, "job", BRICKS)
        await until(lambda: len(begun) == 8)

    asyncio.run(main())
