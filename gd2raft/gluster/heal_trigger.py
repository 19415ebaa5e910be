"""Retriggers self-heal after a brick was replaced, reset or added, until the local indices are
empty.

A self-heal daemon scans the index when a brick connects and then every ten minutes
(cluster.heal-timeout). Filling an empty brick creates new work as it proceeds, and the daemons of a
subvolume take work from each other, so one may stop early and leave entries in the index (observed
with 10.3). This module triggers it again, frequently at first and less often while there is no
progress. If gd2raft restarts, the ten-minute interval applies again.
"""

from __future__ import annotations

import asyncio
import signal

import structlog

from gd2raft.brick import heal_index
from gd2raft.core import model
from gd2raft.membership import Membership
from gd2raft.process import ProcessManager
from gd2raft.sunrpc.brickop import BrickOpClient, BrickOpFailed, HealOp
from gd2raft.tasks import cancel_tasks, loop_time, start_supervised

FIRST_S, MOST_S = 2.0, 60.0
EMPTY_ROUNDS = 3
GIVE_UP_S = 3600.0
HANGS_S = 20.0

log = structlog.get_logger("healing")


class HealTrigger:
    def __init__(self, membership: Membership, processes: ProcessManager) -> None:
        self._membership = membership
        self._processes = processes
        self._tasks: dict[str, asyncio.Task[None]] = {}

    def begin(self, name: str) -> None:
        """Start retriggering the volume's self-heal, or restart if that is already under way."""
        if (task := self._tasks.pop(name, None)) is not None:
            task.cancel()
        self._tasks[name] = start_supervised("self-heal of new bricks", lambda: self._keep(name))

    async def close(self) -> None:
        await cancel_tasks(*self._tasks.values())

    async def _keep(self, name: str) -> None:
        deadline, wait_s, before, empty = loop_time() + GIVE_UP_S, FIRST_S, -1, 0
        while loop_time() < deadline and empty < EMPTY_ROUNDS:
            await asyncio.sleep(wait_s)
            volume = self._membership.view().volume(name)
            if volume is None or volume.state is not model.VolumeState.STARTED:
                return
            left = await asyncio.to_thread(self._left, volume)
            empty = empty + 1 if left == 0 else 0
            wait_s = FIRST_S if left != before else min(MOST_S, wait_s * 2)
            before = left
            if left:
                await self._tell(volume)
        log.info(
            "self-heal is complete" if empty else "self-heal still has pending entries",
            volume=name,
            entries=max(0, before),
        )

    def _left(self, volume: model.Volume) -> int:
        """Return the number of entries in the indices of this peer's bricks."""
        total = 0
        for brick in volume.bricks():
            if brick.peer_id == self._membership.peer_id:
                try:
                    total += heal_index.count(volume, brick)
                except OSError:
                    continue  # A lost disk has nothing to heal from.
        return total

    async def heal(self, volume: model.Volume, timeout_s: float = 5.0) -> None:
        """Trigger one index heal on this peer's self-heal daemon. Raises BrickOpFailed."""
        socket = self._processes.socket_of(f"shd/{volume.name}")
        sets = [f"{volume.name}-{s.type.value}-{i}" for i, s in enumerate(volume.subvols)]
        await BrickOpClient(socket, timeout_s=timeout_s).heal(HealOp.INDEX, sets)

    async def _tell(self, volume: model.Volume) -> None:
        """Trigger a heal, and kill a self-heal daemon that hangs, so that it is restarted.

        The daemon can deadlock if it drops the graph of a dispersed volume that it is healing
        (observed with 10.3). It then heals no volume, and keeps its locks.
        """
        key = f"shd/{volume.name}"
        pid = self._processes.status(key).pid
        try:
            await self.heal(volume, HANGS_S)
        except BrickOpFailed as error:
            log.debug("could not trigger the self-heal daemon", volume=volume.name, why=str(error))
            if isinstance(error.__cause__, TimeoutError) and self._processes.status(key).pid == pid:
                log.warning("the self-heal daemon does not answer, so it is restarted", pid=pid)
                self._processes.signal(key, signal.SIGKILL)
