"""The metric of the event loop's longest stall."""

import asyncio
import time

import pytest

from gd2raft.daemon.monitoring.loop_stalls import VOTER_TICK_S, WINDOW_S, LoopStalls

pytestmark = pytest.mark.fast


def test_a_stall_is_reported_until_it_has_left_the_window(monkeypatch: pytest.MonkeyPatch) -> None:
    now = time.monotonic()

    async def main() -> None:
        monkeypatch.setattr(asyncio.get_running_loop(), "time", lambda: now)
        stalls = LoopStalls(lambda: True)
        stalls.start()

        async def stall(seconds: float) -> float:
            nonlocal now
            await asyncio.sleep(0)
            now += VOTER_TICK_S + seconds
            for _ in range(5):
                await asyncio.sleep(0)
            return round(stalls.longest_s(), 2)

        assert await stall(0.01) == 0.01
        assert await stall(0.8) == 0.8
        assert await stall(0.3) == 0.8
        seen = [await stall(0.2) for _ in range(int(WINDOW_S / (0.2 + VOTER_TICK_S)) + 1)]
        assert list(dict.fromkeys(seen)) == [0.8, 0.3, 0.2]
        await stalls.close()

    asyncio.run(main())
