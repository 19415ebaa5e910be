"""A job starts when all bricks of its volume are reachable, or after a timeout."""

from __future__ import annotations

import asyncio

import pytest
from waiting import until

from gd2raft.gluster import brick_readiness
from gd2raft.gluster.brick_readiness import BrickReadiness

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
        made = BrickReadiness(begun.append)
        assert not made.complete("v", "job", BRICKS)
        await until(lambda: made.missing("v") == [("two", "/b")])
        assert not made.complete("v", "job", BRICKS) and not begun
        ports["two"] = 49153
        await until(lambda: begun == ["v"])
        assert made.complete("v", "job", BRICKS) and made.missing("v") == []
        assert not made.complete("v", "another job", BRICKS), "its bricks are queried again"
        await until(lambda: begun == ["v", "v"])
        await made.close()

    asyncio.run(main())


def test_the_wait_for_an_offline_brick_times_out(
    ports: dict[str, int], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(brick_readiness, "WAIT_S", 0.05)

    async def main() -> None:
        begun: list[str] = []
        made = BrickReadiness(begun.append)
        assert not made.complete("v", "job", BRICKS)
        await until(lambda: begun == ["v"])
        assert made.complete("v", "job", BRICKS)
        made.forget("v")
        assert not made.complete("v", "job", BRICKS)
        await made.close()
        assert begun == ["v"], "a closed one tells nothing"

    asyncio.run(main())


def test_a_volume_without_bricks_does_not_wait() -> None:
    assert BrickReadiness(lambda volume: None).complete("v", "job", [])
