"""Runs the brick processes of activated snapshots on this peer, and reports on them."""

import asyncio
from collections.abc import Iterator, Mapping

import msgspec

from gd2raft.core import model
from gd2raft.core.storage.disk_copies import DiskCopy
from gd2raft.core.volumes.brick_facts import BrickFacts
from gd2raft.devices.run_command import DeviceAway, ProvisionFailed
from gd2raft.devices.snapshots import backends
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.snapshot import records
from gd2raft.features.snapshot.commands.common import FOLLOW, FollowSnapshot
from gd2raft.features.snapshot.records import Snapshot
from gd2raft.features.snapshot.volfiles import served
from gd2raft.gluster.brick_status import brick_facts
from gd2raft.gluster.diagnostics.query import Query, QueryFailed
from gd2raft.gluster.services import Service
from gd2raft.mount_table import mount_points
from gd2raft.process import BrickSpec
from gd2raft.queries.kind import Sender
from gd2raft.steps.step import Facts, StepCode, StepContext, StepFailed

MOUNT_POLL_S = 2.0


class _Activated:
    """The activated snapshots with a brick here. They are cached, because every change of a volume
    needs them.
    """

    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._guard: object = None
        self._snapshots: list[Snapshot] = []

    def snapshots(self) -> list[Snapshot]:
        view, here = self._context.view(), self._context.peer_id
        if (guard := view.reader.get(records.PREFIX.rstrip("/"))) is not self._guard:
            every = records.all_snapshots(view)
            self._snapshots = [s for s in every if s.active and here in s.source.peer_ids()]
            self._guard = guard
        return self._snapshots

    def without_process(self) -> list[DiskCopy]:
        """Return the local copies for which no process has been requested yet."""
        view, known = self._context.view(), set(self._context.processes.keys())
        copies = (c for s in self.snapshots() for c in records.copies_of(view, s).values())
        return [c for c in copies if c.peer_id == self._context.peer_id and c.path not in known]


def _unmounted(copies: list[DiskCopy]) -> set[str]:
    """Return the brick paths of the copies that the core has yet to mount."""
    points = [f"{point}/" for point in mount_points()] if copies else []
    return {c.path for c in copies if not any(p.startswith(f"{c.mount}/") for p in points)}


def _specs(context: FeatureContext) -> Iterator[BrickSpec]:
    activated = context.instance(_Activated)
    if not activated.snapshots():
        return
    unmounted = _unmounted(activated.without_process())
    for snapshot in activated.snapshots():
        found = served(context.view(), snapshot)
        for brick in context.bricks(found.volume):
            if brick.id in snapshot.copies and brick.path not in unmounted:
                volfile_id, *before = found.brick_ids(context, brick)
                yield BrickSpec(
                    volume=found.volume.name,
                    brick_path=brick.path,
                    volfile_id=volfile_id,
                    volfile_ids_before=tuple(before),
                    host=context.mounts.host,
                    port_of_daemon=context.mounts.port,
                    bind_address=context.bind_address,
                    peer_id=context.peer_id,
                )


async def _start_when_mounted(context: FeatureContext) -> float | None:
    """Start the bricks whose copies are mounted late, for example because a disk was missing."""
    waiting = [copy for copy in context.instance(_Activated).without_process() if copy.mounted]
    unmounted = _unmounted(waiting)
    if len(unmounted) < len(waiting):
        await context.update_processes()
    return MOUNT_POLL_S if unmounted else None


CONTROLLER = Controller(
    name="snapshot bricks",
    reconcile=_start_when_mounted,
    watches=(records.SNAPSHOTS,),
    needs_current_state=False,
)
SERVICE = Service(
    "Snapshot Brick", "snaps/{volume}", processes=_specs, watches=(records.SNAPSHOTS,)
)


async def _follow(context: StepContext, arguments: FollowSnapshot) -> Facts:
    processes = context.features.processes
    await context.features.update_processes()
    processes.resume(arguments.paths.__contains__)
    processes.retry(arguments.paths)
    if problems := await processes.settled(arguments.paths, FOLLOW.timeout_s - 5):
        raise StepFailed(
            "; ".join(map(str, problems[:5])),
            hint=f"the daemon keeps trying; `gd2 snapshot status {arguments.snapshot}` shows "
            "which bricks are running",
        )
    return {}


STEP = StepCode(FOLLOW, _follow)


class Named(msgspec.Struct, frozen=True):
    snapshot: str


class BrickReport(msgspec.Struct, frozen=True):
    """The process of a snapshot's brick, and the space of its copy. `size` is in bytes."""

    facts: BrickFacts = BrickFacts()
    device: str = ""
    group: str = ""
    size: int = 0
    data_percent: float | None = None
    lost: bool = False  # The copy or its disk is not there.


async def _report(
    context: FeatureContext, volume: model.Volume, named: Named
) -> dict[str, BrickReport]:
    """Return a BrickReport for each copy on this peer, by brick id."""
    view = context.view()
    if (snapshot := records.find(view, named.snapshot)) is None:
        raise QueryFailed(f"this peer does not know snapshot {named.snapshot}; try again")
    facts: dict[str, BrickFacts] = {}
    if snapshot.active:
        facts |= await brick_facts(
            served(view, snapshot).volume, context.peer_id, context.processes
        )
    own = {
        b: c for b, c in records.copies_of(view, snapshot).items() if c.peer_id == context.peer_id
    }
    found = await asyncio.gather(*(_of_copy(c, facts.get(b, BrickFacts())) for b, c in own.items()))
    return dict(zip(own, found, strict=True))


async def _of_copy(copy: DiskCopy, facts: BrickFacts) -> BrickReport:
    try:
        location = backends.location_of(copy)
        if not await backends.of(location).exists(location):
            raise DeviceAway(
                f"its copy {location.name} is no longer on the disk; restore the disk, or delete "
                "the snapshot"
            )
        usage = await backends.usage(copy)
    except ProvisionFailed as error:
        return BrickReport(
            msgspec.structs.replace(facts, error=str(error)), lost=isinstance(error, DeviceAway)
        )
    return BrickReport(facts, usage.device, usage.group, usage.size, usage.data_percent)


REPORT = Query("snapshot-bricks", _report, Named)


async def reports(sender: Sender, snapshot: Snapshot) -> dict[str, BrickReport]:
    """Return the reports by brick id, except those of peers that do not answer."""
    peers = sorted({b.peer_id for b in snapshot.source.bricks() if b.id in snapshot.copies})
    replies = await REPORT.send(sender, snapshot.source, Named(snapshot.name), peers=peers)
    return replies.merged()


def lost_in(found: Mapping[str, BrickReport]) -> tuple[str, ...]:
    return tuple(sorted(brick for brick, report in found.items() if report.lost))
