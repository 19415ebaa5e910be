"""Confirms a client outage by asking the bricks whether they have lost the client.

A mount sends the same "down" event when it retires an old graph as when it is cut off. Every "down"
event that was attributed to an old graph is verified here.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence

from gd2raft.core import model
from gd2raft.core.monitoring.events.gluster_events import Subject, bricks_of, is_intact
from gd2raft.core.monitoring.network import reachability
from gd2raft.core.monitoring.network.reachability import VolumeClients
from gd2raft.membership import Membership
from gd2raft.tasks import Worker

AFTER_S = (0.0, 5.0, 50.0)
"""Times of the checks: immediately, after the client has requested the bricks' ports again, and
after the bricks have dropped a silent connection.
"""
PAUSE_S = 0.5
SETS_MAX = 4
"""Maximum subvolumes per volume and check. A new volfile makes every mount report all as down."""
AskClients = Callable[[Sequence[str], model.Volume], Awaitable[Mapping[str, VolumeClients]]]
"""Returns what each of the given peers knows about the volume's clients."""


class OutageCheck(Worker):
    """Calls `confirmed` for a subject that is connected to too few bricks."""

    task_name = "client outage check"

    def __init__(
        self, membership: Membership, ask: AskClients, confirmed: Callable[[Subject], None]
    ) -> None:
        self._membership = membership
        self._ask = ask
        self._confirmed = confirmed
        self._due: dict[Subject, list[float]] = {}

    def suspect(self, subject: Subject) -> None:
        """Schedule checks. Mounts on a peer are skipped, as its services have the same address."""
        if reachability.is_outside(self._membership.view(), subject.host):
            self._due[subject] = [time.monotonic() + after_s for after_s in AFTER_S]
            self.start()

    async def _run(self) -> None:
        while self._due:
            by_volume: dict[str, list[Subject]] = {}
            for subject, times in self._due.items():
                if times[0] <= time.monotonic():
                    by_volume.setdefault(subject.volume, []).append(subject)
                    del times[0]
            self._due = {subject: times for subject, times in self._due.items() if times}
            for name, subjects in by_volume.items():
                if volume := self._membership.view().volume(name):
                    await self._check(volume, subjects)
            await asyncio.sleep(PAUSE_S)

    async def _check(self, volume: model.Volume, subjects: Sequence[Subject]) -> None:
        pool = self._membership
        sets = list(dict.fromkeys(subject.subvolume for subject in subjects))[:SETS_MAX]
        peers = {brick.peer_id for name in sets for brick in bricks_of(volume, name)}
        reports = await self._ask(list(peers & pool.online() | {pool.peer_id}), volume)
        view = pool.view()
        hosts = {subject.host for subject in subjects} & reports[pool.peer_id].mounted
        lacks = reachability.unreached_bricks(view, hosts, list(reports.values()))
        for subject in subjects:
            if lacks.get(subject.host) and not is_intact(view, subject, lacks[subject.host]):
                self._confirmed(subject)
