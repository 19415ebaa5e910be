"""Repairs one place of a volume.

The place is examined again first. Every change is made under GlusterFS's lock for the file, after a
last look that must lead to the same verdicts. GlusterFS itself then does the copying.
"""

from __future__ import annotations

import asyncio
import contextlib
import posixpath
import time
from collections.abc import Iterable, Sequence
from typing import Any

from gd2raft.core.copies.entries import DATA, DIRTY, METADATA, Look, readable
from gd2raft.core.copies.verdicts import Verdict
from gd2raft.features.check import lookups
from gd2raft.features.check.bricks import BrickSet
from gd2raft.features.check.cases import Case
from gd2raft.features.check.examiner import Examiner
from gd2raft.features.check.file_exam import FileExam, Options
from gd2raft.features.check.walk import Walk
from gd2raft.gluster.scan import requests
from gd2raft.gluster.scan.requests import CHANGED, Busy, Impossible
from gd2raft.queries.built_in import HEAL_LAUNCH, HealWanted
from gd2raft.sunrpc.brick_access import Lock

ROUNDS = 6
BUSY_PAUSE_S = 0.5
HEAL_S, HEAL_BYTES_PER_S = 60.0, 2 << 20
"""Self-heal gets this long for a file, plus the time that its size takes at this rate."""
DATA_KINDS = ("size", "contents", "fragment", "bad-file", "unreadable", "missing", "gfid")
POLL_S = (0.05, 5.0)
EC_VERSION, EC_DIRTY = "trusted.ec.version", "trusted.ec.dirty"


class Repairer:
    """`kept` names the directory on the bricks that receives whatever is replaced."""

    def __init__(self, examiner: Examiner, kept: str) -> None:
        self._examiner, self._bricks, self._kept = examiner, examiner.bricks, kept

    async def repair(
        self, place: str, stamps: Sequence[str], *, shards: bool
    ) -> tuple[list[Case], str]:
        """Return what is still wrong afterwards, and the reason if an attempt failed.

        `stamps` identify the damage that the check saw. `shards` permits removing orphaned shards.
        """
        probes = self._examiner.probes(place, Options(deep=True, kept=self._kept))
        failure, looked_up = "", False
        for attempt in range(ROUNDS + 1):
            found = [(probe, case) for probe in probes if (case := await probe())]
            healing = [case for _, case in found if case.healing]
            cases = healing or await self._examiner.confirmed(found, stamps)
            case = next((case for case in cases if case.healing or case.is_actionable), None)
            if case is None or attempt == ROUNDS:
                return cases, failure
            try:
                if case.subvol is None:
                    _require_sound_fragments(cases)
                    await self._across(case, looked_up=looked_up, shards=shards)
                    looked_up = True
                elif case.exam is None:
                    await self._remove_nameless(case, case.subvol)
                elif not await self._within(case, case.exam):
                    return await self._examiner.lasting(probes), ""
                failure = "the damage was still there afterwards"
            except Busy as error:
                failure = str(error)
                await asyncio.sleep(BUSY_PAUSE_S)
            except Impossible as error:
                return cases, str(error)
        raise AssertionError

    async def _within(self, case: Case, exam: FileExam) -> bool:
        """Repair the copies in one set, and return whether self-heal finished in time."""
        if not case.healing:
            await self._require_sound_contents(exam)
        names = [] if case.healing else await self._prepare(exam)
        if names:
            await self._look_up(exam.subvol.xlator, names)
        if not exam.subvol.has_locks:
            return True
        healed = await self._until_healed(exam)
        if healed and names and any(k.entry and k.entry.is_directory for k in exam.looks.values()):
            await self._until_filled(exam)
        return healed

    async def _require_sound_contents(self, exam: FileExam) -> None:
        """Raise Impossible if a directory would be filled from copies that disagree.

        Self-heal copies from any of them, which would give a wrong one the majority. Any heal of a
        dispersed directory also creates the files that are missing in it.
        """
        verdicts, dispersed = exam.judgement.verdicts, exam.subvol.shape.kind == "disperse"
        healed = ("rebuild", "metadata") if dispersed else ("rebuild",)
        good = [v.good[0] for v in verdicts if v.remedy in healed]
        entry = exam.looks[good[0]].entry if good else None
        if entry is None or not entry.is_directory or exam.is_chosen:
            return
        filled, unread = any(v.remedy == "rebuild" for v in verdicts), list[str]()
        walk = Walk(self._examiner, deep=filled, offsets={}, unreadable=unread.append)
        async with contextlib.aclosing(walk.files(exam.path)) as stretches:
            async for stretch in stretches:
                for case in stretch.cases:
                    inside = case.subvol is exam.subvol and case.place != exam.path
                    child = posixpath.dirname(case.place) == exam.path
                    kinds = DATA_KINDS if filled else ("missing",) * child
                    if inside and any(verdict.kind in kinds for verdict in case.verdicts):
                        raise Impossible(
                            f"the remaining copies of {readable(case.place)} disagree; repair or "
                            "restore that file first"
                        )
        if unread:
            raise Impossible(unread[0])

    async def _prepare(self, exam: FileExam) -> list[str]:
        """Apply the remedies under the lock, and return the paths that must be created again."""
        verdicts, before, contents = exam.judgement.verdicts, exam.looks, exam.contents
        async with self._bricks.locked_path(exam.subvol, exam.path, deep=True) as looks:
            same = [k.inode for k in looks.values()] == [k.inode for k in before.values()]
            if contents is not None and contents.signed:
                same = same and all(looks[at].changed_ns == before[at].changed_ns for at in looks)
            same = same and await exam.is_still_wrong()
            if not same or _essence(exam.judge(looks).verdicts) != _essence(verdicts):
                raise Busy("clients kept changing the file")
            # Without its link, a copy cannot be locked. Anything else waits for the next round.
            chosen = [verdict for verdict in verdicts if verdict.remedy == "link"] or verdicts
            names: list[str] = []
            for verdict in sorted(chosen, key=lambda each: each.remedy == "rebuild"):
                names += await self._apply(exam, verdict)
        return sorted(set(names))

    async def _apply(self, exam: FileExam, verdict: Verdict) -> list[str]:
        subvol, looks, path = exam.subvol, exam.looks, exam.path
        if verdict.remedy in ("link", "remove", "unprotect"):
            for at in verdict.bad:
                await self._change(subvol, at, verdict.remedy, path, looks[at])
            return []
        if verdict.remedy == "index":
            for at, look in looks.items():
                await self._mark(subvol, at, look, _refreshed(subvol, look))
            return []
        counter = METADATA if verdict.remedy == "metadata" else DATA
        if verdict.remedy == "rebuild" or not _can_outdate(subvol, looks, verdict, counter):
            good, names = looks[verdict.good[0]], []
            for at in _in_order(looks, verdict):
                names += await self._change(subvol, at, "make-room", path, looks[at], _gfid(good))
            return names
        for at in verdict.bad if counter == METADATA else ():
            await self._change(subvol, at, "keep-attributes", path, looks[at])
        for at, deltas in _outdating(subvol, looks, verdict, counter):
            await self._mark(subvol, at, looks[at], deltas)
        return []

    async def _change(
        self, subvol: BrickSet, at: int, action: Any, path: str, look: Look, gfid: str = ""
    ) -> list[str]:
        change = requests.Change(
            action=action,
            kept=self._kept,
            path=path,
            gfid=gfid or _gfid(look),
            inode=look.inode,
            locked=subvol.has_locks,
        )
        return await self._bricks.ask(subvol.bricks[at], change, list[str])

    async def _mark(
        self, subvol: BrickSet, at: int, look: Look, deltas: dict[str, list[int]]
    ) -> None:
        if deltas and look.entry:
            mark = requests.Mark(gfid=look.entry.gfid, deltas=deltas, locked=True)
            await self._bricks.ask(subvol.bricks[at], mark, type(None))

    async def _across(self, case: Case, *, looked_up: bool, shards: bool) -> None:
        (verdict,) = case.verdicts
        if verdict.kind == "shard" and not shards:
            raise Impossible(
                "a shard is removed only after a complete check of the whole volume, and when no "
                "other problem could hide its file"
            )
        # A client's lookup corrects any link file that clients use, so it comes first.
        if verdict.remedy == "remove" and (looked_up or verdict.kind != "link-file"):
            for subvol in (self._bricks.sets[number] for number in verdict.bad):
                async with self._bricks.locked_path(subvol, case.place, deep=False) as looks:
                    if looks != case.looks[subvol.number]:
                        raise Busy(CHANGED)
                    for at, look in looks.items():
                        await self._change(subvol, at, "remove", case.place, look)
        if verdict.kind != "shard":
            await self._look_up(f"{self._bricks.volume.name}-dht", [case.place])

    async def _remove_nameless(self, case: Case, subvol: BrickSet) -> None:
        gfid = case.place.removeprefix("<gfid:").removesuffix(">")
        async with self._bricks.locked(subvol, [Lock(subvol.xlator, gfid)]):
            for at in subvol.online:
                await self._change(subvol, at, "remove-nameless", case.place, Look(), gfid)

    async def _look_up(self, xlator: str, paths: Iterable[str]) -> None:
        await lookups.look_up(self._bricks.context, self._bricks.volume, xlator, paths)

    async def _heal(self, subvol: BrickSet, paths: Iterable[str]) -> None:
        """Start self-heal for these paths.

        A pass of the self-heal daemon would also rebuild the short fragments of every other file on
        its list, without verifying them. So dispersed files are healed one by one.
        """
        if subvol.shape.kind == "disperse":
            await self._look_up(subvol.xlator, paths)
            return
        sets = {brick.peer_id: [subvol.number] for brick in subvol.bricks}
        wanted, context = HealWanted(type="index", sets=sets), self._bricks.context
        await HEAL_LAUNCH.send(context, self._bricks.volume, wanted, peers=list(sets))

    async def _until_healed(self, exam: FileExam) -> bool:
        size = max((look.entry.size for look in exam.looks.values() if look.entry), default=0)
        deadline, pause_s = time.monotonic() + HEAL_S + size / HEAL_BYTES_PER_S, POLL_S[0]
        while time.monotonic() < deadline:
            with contextlib.suppress(Busy):
                again = FileExam(self._bricks, exam.subvol, exam.path, Options(deep=False))
                if not (await again.run()).judgement.healing:
                    return True
            await self._heal(exam.subvol, [exam.path])
            await asyncio.sleep(pause_s)
            pause_s = min(2 * pause_s, POLL_S[1])
        return False

    async def _until_filled(self, exam: FileExam) -> None:
        """Wait while self-heal makes progress with the contents of a directory."""
        walk = Walk(self._examiner, deep=False, offsets={}, unreadable=lambda text: None)
        before: set[str] = set()
        changed_at = time.monotonic()
        while time.monotonic() < changed_at + HEAL_S:
            healing: set[str] = set()
            async with contextlib.aclosing(walk.files(exam.path)) as stretches:
                async for stretch in stretches:
                    own = (case for case in stretch.cases if case.subvol is exam.subvol)
                    if places := [case.place for case in own if case.healing]:
                        healing = healing or set(places)
                        await self._heal(exam.subvol, places)
            if not healing:
                return
            if healing != before:
                before, changed_at = healing, time.monotonic()


def _require_sound_fragments(cases: Iterable[Case]) -> None:
    """Raise Impossible if a lookup could make self-heal rebuild fragments without proof."""
    if any(case.subvol and case.subvol.shape.kind == "disperse" for case in cases):
        raise Impossible("its fragments are damaged too; repair or restore the file first")


def _gfid(look: Look) -> str:
    return look.entry.gfid if look.entry else ""


def _essence(verdicts: Iterable[Verdict]) -> list[tuple[object, ...]]:
    return [(verdict.remedy, verdict.bad, verdict.good) for verdict in verdicts]


def _in_order(looks: dict[int, Look], verdict: Verdict) -> list[int]:
    """Return the bad copies, beginning with those that self-heal would take for good ones."""
    sizes = {at: look.entry and look.entry.size for at, look in looks.items()}
    return sorted(verdict.bad, key=lambda at: sizes[at] != sizes[verdict.good[0]])


def _fragment_version(look: Look, counter: int) -> int:
    return int((look.entry.version if look.entry else "")[16 * counter :][:16] or "0", 16)


def _can_outdate(subvol: BrickSet, looks: dict[int, Look], verdict: Verdict, counter: int) -> bool:
    """Return whether marks can make the bad copies stale. A fragment's version cannot go below 0."""
    if subvol.shape.kind != "disperse":
        return True
    is_directory = any(look.entry and look.entry.is_directory for look in looks.values())
    return is_directory or all(_fragment_version(looks[at], counter) for at in verdict.bad)


def _outdating(
    subvol: BrickSet, looks: dict[int, Look], verdict: Verdict, counter: int
) -> list[tuple[int, dict[str, list[int]]]]:
    """Return the changes of counters that make self-heal replace the bad copies, in a safe order.

    After any prefix of them, the good copies are still the ones that GlusterFS trusts.
    """

    def at_counter(value: int, length: int) -> list[int]:
        return [value if number == counter else 0 for number in range(length)]

    if subvol.shape.kind == "disperse":
        dirty = [(at, {EC_DIRTY: at_counter(1, 2)}) for at in verdict.good]
        versions = {at: _fragment_version(looks[at], counter) for at in _in_order(looks, verdict)}
        # The dirty marks put the file on self-heal's list, so they come last.
        return [(at, {EC_VERSION: at_counter(-v, 2)}) for at, v in versions.items() if v] + dirty
    clients = subvol.shape.clients
    accusation = {f"trusted.afr.{clients[at]}": at_counter(1, 3) for at in verdict.bad}
    changes = [(at, accusation) for at in verdict.good]
    for at, look in looks.items():  # In a split-brain, the other copies accuse the good ones.
        counts = {clients[good]: look.marks.get(clients[good], (0, 0, 0)) for good in verdict.good}
        changes.append(
            (
                at,
                {
                    f"trusted.afr.{n}": at_counter(-c[counter], 3)
                    for n, c in counts.items()
                    if c[counter]
                },
            )
        )
    return changes


def _refreshed(subvol: BrickSet, look: Look) -> dict[str, list[int]]:
    """Return a change of counters that puts a file on self-heal's list and keeps their meaning."""
    if subvol.shape.kind == "disperse":
        return {EC_DIRTY: [1, 1]}
    names = (name for name in look.marks if name == DIRTY or name in subvol.shape.clients)
    return {f"trusted.afr.{name}": [0, 0, 0] for name in names}
