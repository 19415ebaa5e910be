"""A pool in memory whose leader evacuates devices, one round at a time, with the real commands."""

import asyncio
from collections import Counter
from collections.abc import Sequence
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock, Mock

import msgspec
from devices_kit import GIB, device, spaces
from pool_kit import Pool, host, peer_id, peer_record

from gd2raft.core import model
from gd2raft.core.copies import new_copies
from gd2raft.core.copies.brick_survey import BrickReport, revision_of, started_volumes
from gd2raft.core.copies.heal_sources import Marks
from gd2raft.core.guards.consent import NONE, Consent, settle
from gd2raft.core.guards.harms import Concern
from gd2raft.core.kv import Commit, Expect
from gd2raft.core.plan import Moved, Plan, delete, make_commit
from gd2raft.core.storage import devices
from gd2raft.core.transactions.simulation import view_after
from gd2raft.core.volumes.free_space import Usage
from gd2raft.daemon.admission import built_in
from gd2raft.daemon.admission.guards import Guards, all_effects
from gd2raft.daemon.admission.replica_reachability import NewCopies
from gd2raft.daemon.controllers.device_evacuation.controller import Evacuation
from gd2raft.daemon.registry import registry
from gd2raft.extension.rule import Caller
from gd2raft.gluster.evidence.zone_reports import VolumeReports
from gd2raft.queries.kind import Answered
from gd2raft.tasks import loop_time


class Fleet:
    """The leader's FeatureContext. Each peer has one device, and is in its entry of `zones`.

    `stopped` and `stale` hold brick ids. `listening` holds the peers whose bricks outlive a daemon.
    `in_use` holds the names of the volumes with an open database, `logging` of those with an open
    log, and `mounted` of those with a client. `firewalled`, `disks`, `unusable`
    and `without_snapshots` are keyed by peer id.
    """

    def __init__(self, peers: int, zones: Sequence[str] = ()) -> None:
        self.pool = Pool(peers)
        self.peer_id = peer_id(1)
        self.stopped: set[str] = set()
        self.stale: set[str] = set()
        self.listening: set[str] = set()
        self.in_use: set[str] = set()
        self.logging: set[str] = set()
        self.mounted: set[str] = set()
        self.firewalled: set[str] = set()
        self.without_snapshots: set[str] = set()
        self.disks: dict[str, Usage] = {}
        self.unusable: dict[str, str] = {}
        self.timeout_s = 0.0
        self.moved: list[str] = []
        self.queries = Counter[str]()
        self.store = SimpleNamespace(
            get=self.pool.get,
            list=self.pool.list,
            commit=self._commit,
            status=lambda: SimpleNamespace(voters=(), leader="", quorum=True),
        )
        self._reconcile = Evacuation().controller().reconcile
        for number in range(1, peers + 1):
            self.pool.store(devices.device_key(device(number).id), device(number))
        for number, zone in enumerate(zones, 1):
            self.edit_peer(number, zone=zone)

    def edit_peer(self, number: int, **fields: Any) -> None:
        peer = self.view().peer(peer_id(number)) or peer_record(number)
        self.pool.store(model.peer_key(peer.id), msgspec.structs.replace(peer, **fields))

    def create(self, name: str, peers: Sequence[int], **shape: Any) -> None:
        """Create and start a volume by size on these peers."""
        fields = {"size": GIB, "limit_peers": [host(number) for number in peers], **shape}
        assert self.pool.do("volume-create", None, name=name, **fields).outcome == "done"
        assert self.pool.do("volume-start", None, volume=name).outcome == "done"

    def volume(self, name: str = "v") -> model.Volume:
        volume = self.view().volume(name)
        assert volume is not None
        return volume

    def brick(self, number: int, name: str = "v") -> model.Brick:
        return next(b for b in self.volume(name).bricks() if b.peer_id == peer_id(number))

    def peers_of(self, name: str = "v") -> set[int]:
        return {int(identity[:8]) for identity in self.volume(name).peer_ids()}

    def fail(self, *numbers: int) -> None:
        for number in numbers:
            edit = {"peer": host(number), "device": "/disk", "state": "failed"}
            assert self.pool.do("device-edit", None, **edit).outcome == "done"

    def drain(self, *numbers: int, **fields: Any) -> None:
        peers = [host(number) for number in numbers]
        self.pool.now += 1
        assert self.pool.do("peer-drain", None, peers=peers, **fields).outcome == "done"

    def forget(self, key: str) -> None:
        """Delete a record, as a peer does once it has freed a space."""
        self.pool.commit(make_commit(self.pool.state, (), (delete(key),)))

    def switch_off(self, *numbers: int) -> None:
        self.pool.online -= {peer_id(number) for number in numbers}

    def note(self, number: int) -> str:
        found = devices.find(self.view(), device(number).id)
        assert found is not None
        return found.note

    def fill(self) -> None:
        """Let self-heal finish on all new bricks, and let them pass their comparisons."""
        self.stale.clear()
        view = self.view()
        for volume in view.volumes():
            unfilled = new_copies.unfilled(view, volume.name)
            passed = tuple(
                msgspec.structs.replace(new_copies.comparison_of(view, volume.name, b), walked=True)
                for b in volume.bricks()
                if b.index in unfilled
            )
            if passed:
                key = new_copies.COMPARISONS + volume.name
                self.pool.store(key, new_copies.Comparisons(bricks=passed))

    def kept(self) -> list[str]:
        return [space.brick for space in spaces(self.pool) if space.is_kept]

    def rounds(self, count: int = 3) -> None:
        for _ in range(count):
            asyncio.run(self._reconcile(self))  # type: ignore[arg-type]

    # The FeatureContext

    def view(self) -> model.View:
        return model.View(self.pool.state)

    def online(self) -> frozenset[str]:
        return frozenset(self.pool.online)

    async def _commit(self, commit: Commit, timeout_s: float) -> None:
        self.pool.commit(commit)

    async def examine(self, plan: Plan, consent: Consent) -> list[Concern]:
        """Return what the daemon's own rules find."""
        context: Any = self
        copies = NewCopies(Mock(), Mock(context=self), Mock())
        no_clients = Mock(reports=AsyncMock(return_value={}))
        guards = Guards(built_in.rules(copies, context, Mock(), no_clients, registry().rules))
        caller = Caller(
            later=view_after(self.view(), plan),
            consent=consent,
            began=loop_time(),
            timeout_s=self.timeout_s,
        )
        return await guards.examine(context, plan, all_effects(self.view(), plan), caller)

    async def is_alive(self, peer: model.Peer) -> bool:
        return True

    async def run_command(
        self,
        command: str,
        request: Any,
        timeout_s: float,
        consent: Consent = NONE,
        expect: Sequence[Expect] = (),
    ) -> None:
        plan = self.pool.plan(command, **msgspec.structs.asdict(request))
        settle(self.view(), await self.examine(plan, consent), consent)
        if any(self.pool.get(each.key).modified != each.modified for each in expect):
            raise Moved("the order has changed")
        before = {brick.id for brick in self.volume(request.volume).bricks()}
        assert self.pool.do(command, None, **msgspec.structs.asdict(request)).outcome == "done"
        self.stale |= {brick.id for brick in self.volume(request.volume).bricks()} - before
        self.moved.append(request.volume)

    async def query_peers(
        self, volume: model.Volume, name: str, arguments: Any, *, peers: Any, timeout_s: float
    ) -> dict[str, Answered]:
        self.queries[name] += len(peers)
        answers = dict.fromkeys(peers, Answered(error="the peer is offline", disconnected=True))
        for peer in set(peers) & self.pool.online:
            if name == "zone-copies":
                answers[peer] = Answered(value=msgspec.to_builtins(self._reports_of(peer)))
            elif name == "brick-usage":
                usage = self.disks.get(peer, Usage(disk="sda", capacity=GIB, free=GIB))
                answers[peer] = Answered(value=msgspec.to_builtins(usage))
            elif name == "brick-names":
                disk = {"point": "/", "fstype": "xfs", "is_root": False, "loses_names": False}
                answers[peer] = Answered(value=disk)
            elif name == "step-preview":
                answers[peer] = Answered(value={"problem": self.unusable.get(peer, "")})
            elif name == "snapshot-unsuitable-paths":
                paths = arguments["paths"] if peer in self.without_snapshots else ()
                answers[peer] = Answered(value=dict.fromkeys(paths, "it is on ZFS"))
            elif name == "be-reached":
                problem = "port 49152 is closed" if peer in self.firewalled else ""
                problems = dict.fromkeys(arguments["by"], problem)
                answers[peer] = Answered(value={"problems": problems})
            elif name == "brick-port":
                brick = next(b for b in volume.bricks() if b.id == arguments["brick"])
                answers[peer] = Answered(value={"listening": brick.peer_id in self.listening})
            elif name == "open-files":
                files = {"1": {"path": "/db"}} if volume.name in self.in_use else {}
                if volume.name in self.logging and not arguments["lasting"]:
                    files = {"2": {"path": "/log"}}
                is_mounted = bool(files) or volume.name in self.mounted
                found = {"files": files, "mounts": ["app1"] if is_mounted else []}
                paths = [brick.path for brick in volume.bricks() if brick.peer_id == peer]
                answers[peer] = Answered(value={"open": found, "bricks": paths})
            elif name == "brick-copies":
                own = [brick for brick in volume.bricks() if brick.peer_id == peer]
                reports = {brick.id: self._report(volume, brick) for brick in own}
                answers[peer] = Answered(value=msgspec.to_builtins(reports))
            else:
                own = [brick for brick in volume.bricks() if brick.peer_id == peer]
                marks = {brick.id: self._report(volume, brick).marks for brick in own}
                answers[peer] = Answered(value=msgspec.to_builtins(marks))
        return answers

    def _reports_of(self, peer: str) -> dict[str, VolumeReports]:
        found = {}
        for volume in started_volumes(self.view(), [peer]):
            own = {b.id: self._report(volume, b) for b in volume.bricks() if b.peer_id == peer}
            found[volume.name] = VolumeReports(revision_of(self.view(), volume), own)
        return found

    def _report(self, volume: model.Volume, brick: model.Brick) -> BrickReport:
        accused = [b.id for b in volume.subvol_of(brick).bricks if b.id in self.stale]
        marks = Marks(pending=[] if brick.id in self.stale else accused)
        return BrickReport(online=brick.id not in self.stopped, mounts=0, marks=marks)
