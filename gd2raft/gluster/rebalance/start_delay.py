"""Delays a job's process or worker until clients know the volume's state and all bricks answer."""

import asyncio
import time
from collections.abc import Callable

from gd2raft.core import model
from gd2raft.core.volumes import careful_migration, compressed_migration, jobs
from gd2raft.core.volumes.jobs import Job, Kind
from gd2raft.core.wording import some
from gd2raft.gluster.rebalance.brick_readiness import BrickReadiness
from gd2raft.membership import Membership

NEVER_SEEN: tuple[tuple[str, ...], float] = ((), float("-inf"))


class StartDelay:
    """Clients get `learn_s` for each change. `changed(volume)` is called when a wait has ended."""

    def __init__(
        self, membership: Membership, changed: Callable[[str], None], learn_s: float
    ) -> None:
        self._membership = membership
        self._changed = changed
        self._learn_s = learn_s
        # By volume: the layout that clients must know, and when it last changed.
        self._announced: dict[str, tuple[tuple[str, ...], float]] = {}
        # By volume: a timer that fires once clients know that layout.
        self._timers: dict[str, asyncio.TimerHandle] = {}
        self._bricks = BrickReadiness(changed, learn_s)

    async def close(self) -> None:
        for timer in self._timers.values():
            timer.cancel()
        await self._bricks.close()

    def observe(self, volume: model.Volume, job: Job | None) -> None:
        emptied = job.bricks if job is not None and job.kind is Kind.REMOVE_BRICK else ()
        bricks = tuple(brick.id for brick in volume.bricks() if brick.id not in emptied)
        news = (*bricks, volume.job, "locks" if volume.client_locks else "")
        if self._announced.get(volume.name, NEVER_SEEN)[0] != news:
            self._announced[volume.name] = news, time.monotonic()

    def is_open(self, volume: model.Volume, job: Job, *, has_failed: bool) -> bool:
        if compressed_migration.would_destroy_files(volume, job.how):
            return False  # An older release has started this job.
        if not job.preparing and careful_migration.awaits_client_locks(volume, job):
            return False
        if volume.client_locks:  # The reconciler may not have seen their arrival yet.
            self.observe(volume, job)
        if (left_s := self._left_s(volume.name)) > 0:
            if (timer := self._timers.get(volume.name)) is not None:
                timer.cancel()
            loop = asyncio.get_running_loop()
            self._timers[volume.name] = loop.call_later(left_s, self._changed, volume.name)
            return False
        view = self._membership.view()
        places = [(view.brick_host(brick), brick.served_as) for brick in volume.bricks()]
        phase = f"{job.id}/{job.preparing}"  # A preparation can take hours, so ask again after it.
        return self._bricks.complete(volume.name, phase, places, has_failed=has_failed)

    def obstacle(self, job: Job) -> str:
        """Say what the job waits for on this peer, if anything."""
        volume = self._membership.view().volume(job.volume)
        if volume and compressed_migration.would_destroy_files(volume, job.how):
            return f"{compressed_migration.DANGER}; stop this job, {compressed_migration.remedy(volume)}, and start the job again"
        if volume and not job.preparing and careful_migration.awaits_client_locks(volume, job):
            why = f", which is withheld: {job.graph_withheld}" if job.graph_withheld else ""
            return f"no file can move safely until the mounts have their new graph{why}"
        if self._left_s(job.volume) > 0:
            return (
                f"it starts {self._learn_s:.0f} s after the volume changed, so that clients can "
                "load the change first"
            )
        if missing := self._bricks.missing(job.volume):
            return (
                "it waits for bricks whose daemons this peer cannot reach on port 24007, or that "
                f"answer too slowly: {some([f'{host}:{path}' for host, path in missing], 3)}"
            )
        if preparer := jobs.preparer(view := self._membership.view(), job):
            return f"it starts when {view.host(preparer)} has prepared the directories"
        return ""

    def ask_bricks_again(self, volume: str) -> None:
        self._bricks.forget(volume)

    def forget(self, volume: str) -> None:
        self._announced.pop(volume, None)
        self._bricks.forget(volume)

    def _left_s(self, volume: str) -> float:
        _, since = self._announced.get(volume, NEVER_SEEN)
        return since + self._learn_s - time.monotonic()
