"""After any sequence of events, each desired brick runs exactly once and nothing else runs."""

import asyncio
import contextlib
import os
import random
import signal
from pathlib import Path

import pytest
from bricks_kit import can_connect, play, status
from process_kit import Rig
from searches import LONG
from waiting import until

from gd2raft.process import BrickSpec, Timing

pytestmark = pytest.mark.real

BRICKS, MOVES = 4, 60


@pytest.mark.parametrize("seed", [1, 2, 3] if LONG else [1])
def test_each_desired_brick_runs_once_after_kills_daemon_restarts_and_state_changes(
    tmp_path: Path, seed: int
) -> None:
    chance = random.Random(seed)

    async def test(r: Rig) -> None:
        bricks = [r.brick("v", f"b{i}") for i in range(BRICKS)]
        wanted: list[BrickSpec] = []
        for _ in range(MOVES):
            move = chance.choices(
                ["want", "kill", "end", "restart", "out", "retry"], [6, 4, 2, 1, 1, 1]
            )[0]
            if move == "want":
                wanted = [brick for brick in bricks if chance.random() < 0.6]
                await r.manager.follow(wanted, [])
            elif move in ("kill", "end") and (pids := r.processes()):
                with contextlib.suppress(ProcessLookupError):
                    os.kill(
                        chance.choice(pids), signal.SIGKILL if move == "kill" else signal.SIGTERM
                    )
            elif move == "restart":
                await r.restart_manager()
                await r.manager.follow(wanted, [])
            elif move == "out":
                r.manager.signed_out(chance.choice(bricks).brick_path)
            else:
                r.manager.resume()
                r.manager.retry([brick.brick_path for brick in bricks])
            await asyncio.sleep(chance.choice([0, 0.001, 0.01, 0.03, 0.1]))
        await r.manager.settled(r.manager.keys(), 60)  # may report a start that the last kill hit

        def as_wanted() -> bool:
            r.manager.resume()
            running = sorted(r.processes()) == sorted(status(r, b).pid for b in wanted)
            return running and all(
                can_connect(r.host, r.manager.port_of(b.brick_path)) for b in wanted
            )

        # the last SIGTERM may take effect after all have settled
        await until(as_wanted, "only the desired bricks run and serve")
        assert r.manager.keys() == sorted(brick.brick_path for brick in wanted)

    play(tmp_path, test, Timing(backoff_max_s=0.4, leave_s=0.5))
