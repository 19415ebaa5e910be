"""A volume of real brick directories, which a check's own workers read and repair in this process.

Only GlusterFS is replaced. Its bricks grant every lock, and its self-heal copies marked files.
"""

import asyncio
import itertools
import os
import struct
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace
from pool_kit import Pool

from gd2raft.brick import heal_index, marks
from gd2raft.brick.tree import Tree, attribute, gfid_of
from gd2raft.core.copies.check_results import CheckProgress
from gd2raft.core.volumes.brick_layout import DIRTY_INDEX, KEPT, handle_of
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.features.check import examiner, healer, lookups, repairer
from gd2raft.features.check.bricks import Bricks
from gd2raft.features.check.cases import Finding
from gd2raft.features.check.examiner import Examiner
from gd2raft.features.check.healer import Healer
from gd2raft.features.check.ledger import Ledger
from gd2raft.features.check.records import Earlier, Run
from gd2raft.features.check.repair_stage import RepairStage
from gd2raft.features.check.repairer import DEEP, Repairer
from gd2raft.features.check.rules.plan import Step
from gd2raft.features.check.scan import links, worker
from gd2raft.features.check.scan.requests import Change, Mark, Reply, Setup
from gd2raft.features.check.stages import Stages
from gd2raft.queries.kind import Answered


class BrickProcess:
    """Stands in for a worker's connection to its brick. Like a real one can, it lists no file."""

    def __init__(self, path: Path) -> None:
        self.path, self.brick = str(path), self
        self.lock = self.look_up = lambda *_: None
        self.try_locks = lambda locks: [0] * len(locks)
        self.wait = lambda result: result

    def add_to_counters(self, gfid: str, deltas: dict[str, list[int]], *, wide: bool) -> None:
        file = heal_index.file_of(self.path, gfid)
        for name, delta in deltas.items():
            counts = struct.unpack(">iii", attribute(file, name) or bytes(12))
            os.setxattr(
                file, name, struct.pack(">iii", *map(int.__add__, counts, delta, strict=False))
            )


class Volume:
    """A replica 3 volume, whose bricks are named by digits.

    `before` is called with each request, and may answer it. `changes` has those that write.
    """

    def __init__(self, root: Path, sets: int = 1, **layout: int) -> None:
        pool = Pool(3)
        places = (f"node{number % 3 + 1}:/{number}" for number in range(3 * sets))
        self.record, self.view = pool.volume("v", *places, replica=3, **layout), pool.view
        self.root, self.workers, self.changes = root, {}, []
        self.before: Callable[[Any], Reply | None] = lambda request: None
        self.findings: list[Finding] = []
        self.looked_up: list[str] = []
        self.heals = True
        self.run = Run(volume="v", id="run", peer_id="", layout="", progress=CheckProgress())
        for brick in self.record.bricks():
            path = root / str(brick.index)
            (path / handle_of(ROOT_GFID)).parent.mkdir(parents=True)
            (path / handle_of(ROOT_GFID)).symlink_to("../../..")
            links.set_gfid(bytes(path), ROOT_GFID)
            self.workers[brick.id] = worker.Worker(Setup(path=str(path), pid=os.getpid()))
            self.workers[brick.id].session.connection = lambda path=path: BrickProcess(path)

    def put(self, bricks: str, name: str, data: bytes | None = b"data", identity: str = "") -> str:
        """Create a file as a client would, or a directory if `data` is None. Return its gfid."""
        gfid = str(uuid.uuid5(uuid.NAMESPACE_URL, identity or name))
        for brick in bricks:
            tree, path = Tree(str(self.root / brick)), self.root / brick / name
            parent = gfid_of(bytes(path.parent))
            if data is None:
                path.mkdir()
                links.point_handle(tree, gfid, parent, bytes(path))
            else:
                path.write_bytes(data)
                os.link(path, links.free_handle(tree, gfid))
                links.record_name(bytes(path), parent, bytes(path))
            links.set_gfid(bytes(path), gfid)
            tree.close()
        return gfid

    def copies(self, name: str) -> list[bytes | None]:
        files = (self.root / str(brick.index) / name for brick in self.record.bricks())
        return [file.read_bytes() if file.exists() else None for file in files]

    def kept(self, brick: str) -> set[bytes]:
        files = filter(Path.is_file, (self.root / brick / KEPT).rglob("*"))
        return {file.read_bytes() for file in files if file.name != "index"}

    def after_crash_of(self, bricks: str) -> None:
        """Make the run an automatic one."""
        peers = tuple(b.peer_id for b in self.record.bricks() if str(b.index) in bricks)
        self.run = replace(self.run, cause="crash", crashed=peers)

    def plan(self, place: str, source: int | None = None) -> Step:
        """Check a place, and return the step that repairs it, optionally from a chosen brick."""

        async def check(examiner: Examiner) -> list[Finding]:
            return await examiner.describe(await examiner.examine(place, DEEP))

        self.findings += (found := self._with_examiner(check))
        site = found[0].site
        if source is None:
            return Step(site, site.actions)
        (option,) = (each for each in site.options if each.choice.bricks == {source})
        return Step(site, option.actions, option.choice)

    def repair(self, step: Step) -> str:
        async def carry_out(examiner: Examiner) -> str:
            self.ledger = Ledger(self.run, [], self.findings)
            self.repairer = Repairer(examiner, Healer(examiner, ()), self.ledger)
            return await self.repairer.carry_out(step)

        return self._with_examiner(carry_out)

    def repair_all(self, **request: Any) -> list[Finding]:
        """Repair everything that was planned, and return the problems that are left."""
        earlier = Earlier(id="check", peer_id="", progress=CheckProgress(), whole=True)
        self.ledger = Ledger(replace(self.run, earlier=earlier, **request), [], self.findings)
        self._with_examiner(lambda examiner: RepairStage(self.ledger, examiner).proceed())
        return self.ledger.findings

    def check_earlier_problems(self) -> list[Finding]:
        """Run the last stage of a check whose walk has found nothing."""
        stages = Stages(replace(self.run, stage="earlier"), [], self.findings)
        self._with_examiner(lambda examiner: stages.proceed(examiner.bricks))
        return stages.findings

    def recount(self, *steps: Step) -> None:
        async def recount(examiner: Examiner) -> None:
            examiner.bricks.has_quota, self.ledger = True, Ledger(self.run, [], [])
            await Repairer(examiner, Healer(examiner, ()), self.ledger).recount(steps)

        self._with_examiner(recount)

    def _with_examiner(self, work: Callable[[Examiner], Any]) -> Any:
        return asyncio.run(work(Examiner(Bricks(self, self.record, self.run), print)))

    async def query_peers(self, volume, query, question, *, peers, timeout_s):
        request = worker.DECODER.decode(question["request"])
        reply = self.before(request) or self.workers[question["brick"]].reply(request)
        if isinstance(request, Change | Mark) and not reply.error:
            self.changes.append(request)
        return {peers[0]: Answered(value={"reply": msgspec.json.encode(reply).decode()})}

    async def look_up(self, _volume: object, _xlator: str, paths: list[str]) -> None:
        self.looked_up += paths

    def _guess_dirty_files(self) -> None:
        """Copy the last replica of each dirty file in which no copy is accused."""
        for entry in (self.root / "0" / DIRTY_INDEX).glob("*"):
            copies = [self.root / brick / handle_of(entry.name) for brick in "012"]
            is_guessed = all(marks.read(bytes(copy)).keys() == {"dirty"} for copy in copies)
            for copy in copies:
                if is_guessed:
                    copy.write_bytes(copies[-1].read_bytes())
                os.removexattr(copy, marks.against("dirty"))
            entry.unlink()

    async def self_heal(self, *_: object) -> None:
        self._guess_dirty_files()
        for brick in self.root.iterdir() if self.heals else ():
            for gfid in heal_index.listed(str(brick)):
                if (source := brick / handle_of(gfid)).is_file():
                    for client in marks.read(bytes(source)):
                        (self.root / client[-1] / handle_of(gfid)).write_bytes(source.read_bytes())
                        os.removexattr(source, marks.against(client))

    def close(self) -> None:
        for each in self.workers.values():
            each.close()


def served(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, **layout: int) -> Iterator[Volume]:
    """Yield a volume to a fixture, with a self-heal that needs no time."""
    monkeypatch.chdir(tmp_path)  # A worker changes its directory, and this restores ours.
    monkeypatch.setattr(healer, "hurry", Volume.self_heal)
    monkeypatch.setattr(lookups, "look_up", Volume.look_up)
    monkeypatch.setattr(healer, "POLL_S", (0, 0))
    monkeypatch.setattr(healer, "time", SimpleNamespace(monotonic=itertools.count(0, 25).__next__))
    monkeypatch.setattr(examiner, "SETTLE_S", (0,))
    monkeypatch.setattr(repairer, "BUSY_PAUSE_S", 0)
    yield (volume := Volume(tmp_path, **layout))
    volume.close()
