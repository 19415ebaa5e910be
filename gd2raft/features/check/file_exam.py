"""Gathers the evidence about one path within one set, including its contents if that is needed.

The bricks are first read without a lock. Whatever differs is read again under GlusterFS's lock for
the file, so a client's change is never mistaken for damage. The contents of a file with any problem
are compared in a quick check too, so that its plan is complete.
"""

import contextlib
from collections.abc import AsyncIterator, Callable, Iterable

import msgspec
from msgspec.structs import replace

from gd2raft.core.copies.entries import RANGE_BYTES, UNREADABLE, Look, Summed
from gd2raft.features.check.bricks import Bricks, BrickSet
from gd2raft.features.check.rules import comparisons, data, judge, within_set
from gd2raft.features.check.rules.contents import Contents, Piece, Vote, agree, piece_ends, vote
from gd2raft.features.check.rules.evidence import (
    Evidence,
    File,
    Identity,
    SetEvidence,
    files_of,
    gfids_to_find,
    without_stray_twins,
)
from gd2raft.features.check.rules.within_set import Outcome
from gd2raft.features.check.scan import requests
from gd2raft.features.check.scan.merge import all_of
from gd2raft.features.check.scan.requests import CHANGED, Busy

RANGES_AT_ONCE = 64
LIMITED_RANGES_AT_ONCE = 4
SHARDS_AT_ONCE = 256
SHARDS_MAX = 4096
"""The search for a file's shards runs under its lock, so a longer file needs a choice instead."""
CHOICE_SUM_BYTES_MAX = 1 << 30
"""A quick check shows the digest of a copy of up to this size if an administrator must choose.

A deep check applies the limit only to the holes of the copy.
"""


class Options(msgspec.Struct, frozen=True, kw_only=True):
    """`offset` is where to continue, and `advance` receives the end of the verified range.

    `tentative` means that the caller confirms the outcome under the lock.
    """

    deep: bool
    tentative: bool = False
    offset: int = 0
    advance: Callable[[int], None] = lambda offset: None


class FileExam:
    """`offsets` has the start of every range in which the copies of a file differ."""

    def __init__(self, bricks: Bricks, subvol: BrickSet, path: str, options: Options) -> None:
        self._bricks = bricks
        self.subvol = subvol
        self.path = path
        self._options = options
        self.found = SetEvidence(shape=subvol.shape, looks={})
        self.outcome = Outcome()
        self._judged = self.found
        self.offsets: dict[Identity, set[int]] = {}
        self._contents: dict[Identity, Contents] = {}
        self._sums: dict[Identity, dict[int, Summed]] = {}
        self._is_duplicate = False
        self._seen: dict[str, dict[int, Look]] = {}  # The latest looks by gfid, and "" by name.

    async def run(self, looks: dict[int, Look] | None = None, *, contents: bool = True) -> FileExam:
        """Examine the path. `looks` is what the bricks have just answered, if they were asked."""
        looks = looks or await self._bricks.look(self.subvol, self.path, deep=self._options.deep)
        awaited = await self._bricks.awaited(self.subvol, self.path, looks)
        site = self._bricks.earlier.get(self.path)
        members = enumerate(self.subvol.bricks)
        unfilled = self._bricks.unfilled_at(self.path)
        self.found = replace(
            self.found,
            awaited=awaited,
            signatures_hold=self._bricks.signatures_hold,
            unproven=site.unproven if site else (),
            crashed=self.subvol.on_peers(self._bricks.crashed_at(self.path)),
            unfilled=frozenset(at for at, brick in members if brick.index in unfilled),
        )
        await self._take(looks)
        # A replica accuses another one only after a failure, so that needs no second look.
        certain = self._options.tentative or (self.outcome.healing and self._is_accused())
        if (self.outcome.verdicts or self.outcome.healing) and not certain:
            async with self._lock() as looks:
                await self._take(looks)
        if contents and (self._options.deep or self.outcome.verdicts):
            for file in self.found.files:
                await self._read(file.identity)
        return self

    @contextlib.asynccontextmanager
    async def locked(self) -> AsyncIterator[None]:
        """Take the lock and look again. Raises Busy unless the bricks still have the same files."""
        before = self._inodes()
        async with self._lock() as looks:
            await self._take(looks)
            if not self.outcome.healing and self._inodes() != before:
                raise Busy(CHANGED)
            yield

    def _lock(self) -> contextlib.AbstractAsyncContextManager[dict[int, Look]]:
        return self._bricks.locked_path(self.subvol, self.path, deep=True, seen=self._seen[""])

    async def is_unchanged(self) -> bool:
        """Return whether the bricks show the same as before, including the copies' change times."""
        for gfid, old in self._seen.items():
            new = await self._bricks.look(self.subvol, self.path, deep=False, gfid=gfid)
            if any(_state(new[at]) != _state(look) for at, look in old.items()):
                return False
        return not self.found.awaited

    async def confirm(self, before: SetEvidence) -> None:
        """Raise Busy unless what was read without the lock still holds. Hold the lock."""
        for old, file in zip(before.files, self.found.files, strict=False):
            relied = self.found.signatures_hold and any(
                s.matches is False for s in file.sums.values()
            )
            changed = _change_times(old) != _change_times(file)
            if changed and (relied or self._is_duplicate or len(before.files) > 1):
                raise Busy("clients kept changing the file")
            if (contents := file.contents) and contents.ranges:
                digests = await self._digests(file, contents.compared, contents.offset, locked=True)
                found = await self._vote(file, contents.offset, digests, locked=True)
                if agree(self.subvol.shape, digests) or contents.vote | found != contents.vote:
                    raise Busy("clients kept changing the file")

    def _inodes(self) -> list[object]:
        return [
            (f.identity, [(at, k.inode) for at, k in f.copies.items()]) for f in self.found.files
        ]

    async def _take(self, looks: dict[int, Look]) -> None:
        self._seen = {"": looks}
        looks = {at: look for at, look in looks.items() if at not in self.found.awaited}
        looks = without_stray_twins(self.subvol.shape, looks)
        by_gfid = {
            gfid: await self._bricks.look(self.subvol, self.path, deep=True, gfid=gfid, only=looks)
            for gfid in gfids_to_find(looks)
        }
        self._seen |= by_gfid
        files = files_of(self.subvol.shape, looks, by_gfid)
        if len(files) > 1:
            files = tuple([replace(f, shardless=await self._is_shardless(f)) for f in files])
        self.found = replace(self.found, looks=looks, files=files)
        self._judge()

    async def _is_shardless(self, file: File) -> bool:
        bricks = self._bricks
        count = max(look.shards for look in file.copies.values())
        if not (0 < count <= SHARDS_MAX and file.gfid and bricks.is_whole):
            return False
        paths = [f"/.shard/{file.gfid}.{number + 1}" for number in range(count)]
        for start in range(0, count, SHARDS_AT_ONCE):
            request = requests.LookAt(paths=paths[start : start + SHARDS_AT_ONCE])
            answers = await all_of(bricks.ask(brick, request, list[Look]) for brick in bricks.all)
            if any(look.entry for looks in answers for look in looks):
                return False
        return True

    def _judge(self) -> None:
        files = tuple(
            replace(f, contents=self._contents.get(f.identity), sums=self._sums.get(f.identity, {}))
            for f in self.found.files
        )
        self.found = replace(self.found, files=files)
        if self.found == self._judged:
            return
        self._judged = self.found
        alone = Evidence(path=self.path, sets=(self.found,), subvolumes=(self.subvol.xlator,))
        self.outcome = within_set.judge(self.found, judge.surroundings(alone))

    def _is_accused(self) -> bool:
        marks = (name for k in self.found.looks.values() for name in (*k.marks, *k.parent_marks))
        return any(name in self.subvol.shape.clients for name in marks)

    def _file(self, identity: Identity) -> File:
        file = next((each for each in self.found.files if each.identity == identity), None)
        if file is None:
            raise Busy(CHANGED)
        return file

    async def _read(self, identity: Identity) -> None:
        """Compare a file's copies. Signatures can rule fragments out, which needs another pass."""
        if self.outcome.healing or not self._file(identity).is_regular:
            return
        await self._compare(identity, compared := data.comparable(self.found, self._file(identity)))
        if not self.outcome.healing and self._needs_sums(file := self._file(identity)):
            await self._add_sums(file)
            if (left := data.comparable(self.found, self._file(identity))) != compared:
                await self._compare(identity, left)

    async def sum_up(self) -> None:
        """Read the whole files, so that they can be compared with those of another set."""
        self._is_duplicate = True
        for file in self.found.files:
            if file.is_regular and not file.sums:
                await self._add_sums(file)

    async def _add_sums(self, file: File) -> None:
        copies = sorted(comparisons.holders(self.subvol.shape, file).keys() - file.vote.unreadable)
        sums = await all_of(self._sum(file, at) for at in copies)
        self._sums[file.identity] = dict(zip(copies, sums, strict=True))
        self._judge()

    def _needs_sums(self, file: File) -> bool:
        verdicts = self.outcome.verdicts
        looks = file.copies.values()
        if len(self.found.files) > 1:
            return True
        if all(verdict.remedy in within_set.INDEPENDENT for verdict in verdicts):
            return False
        read = max(look.allocated for look in looks) if self._options.deep else 0
        small = _size(file) - read <= CHOICE_SUM_BYTES_MAX
        signed = self.found.signatures_hold and any(look.signed for look in looks)
        return signed or (small and not all(verdict.remedy for verdict in verdicts))

    async def _compare(self, identity: Identity, copies: frozenset[int]) -> None:
        file = self._file(identity)
        self._contents[identity] = Contents(compared=copies)
        count = LIMITED_RANGES_AT_ONCE if self._bricks.is_limited else RANGES_AT_ONCE
        offset = 0 if self.outcome.verdicts else self._options.offset
        size = _size(file)
        if size <= RANGE_BYTES and self._agree_at_a_glance(file, copies):
            offset = size
        while offset < size and copies and not self.outcome.healing:
            wanted = min(count, -((offset - size) // RANGE_BYTES))
            answers = await self._ranges(file, copies, offset, wanted)
            for digests in ({at: a.values[n] for at, a in answers.items()} for n in range(wanted)):
                if not agree(self.subvol.shape, digests) and not self.outcome.healing:
                    await self._settle(file, offset, digests)
                offset += RANGE_BYTES
            shared_hole_end = min(answer.hole_end for answer in answers.values())
            offset = max(offset, shared_hole_end // RANGE_BYTES * RANGE_BYTES)
            if not self._contents[identity].ranges:
                self._options.advance(min(offset, size))
        self._judge()

    def _agree_at_a_glance(self, file: File, copies: frozenset[int]) -> bool:
        """Compare a small file by the digests that a deep look has brought along."""
        entries = {at: entry for at, entry in file.entries.items() if at in copies}
        known = all(e.digest and e.gfid and not e.fault for e in entries.values())
        digests = {at: entry.digest for at, entry in entries.items()}
        return bool(digests) and known and agree(self.subvol.shape, digests)

    async def _settle(self, file: File, offset: int, digests: dict[int, str]) -> None:
        """Find out whether a range really differs, and record what its copies say."""
        known = self._contents[file.identity]
        found = await self._vote(file, offset, digests, locked=False)
        if not known.ranges or known.vote | found != known.vote:  # Perhaps a client is writing.
            again = await self._digests(file, known.compared, offset)
            if agree(self.subvol.shape, again):
                return
            async with self.locked():
                digests = await self._digests(file, known.compared, offset, locked=True)
                if self.outcome.healing or agree(self.subvol.shape, digests):
                    return
                found = await self._vote(file, offset, digests, locked=True)
        self._contents[file.identity] = known.with_range(offset, digests, found)
        self.offsets.setdefault(file.identity, set()).add(offset)
        self._judge()

    async def _ask[T](
        self,
        file: File,
        copies: Iterable[int],
        request: requests.Digest | requests.Cut,
        type_: type[T],
    ) -> dict[int, T]:
        """Ask each brick about its copy, which may have another gfid on it."""
        bricks = self.subvol.bricks
        entries = file.entries
        copies = sorted(copies)
        request = replace(request, locked=request.locked and self.subvol.has_locks)
        asked = (
            self._bricks.ask(bricks[at], replace(request, gfid=entries[at].gfid), type_)
            for at in copies
        )
        return dict(zip(copies, await all_of(asked), strict=True))

    async def _digests(
        self, file: File, copies: Iterable[int], offset: int, *, locked: bool = False
    ) -> dict[int, str]:
        answers = await self._ranges(file, copies, offset, locked=locked)
        return {at: answer.values[0] for at, answer in answers.items()}

    async def _ranges(
        self,
        file: File,
        copies: Iterable[int],
        offset: int,
        count: int = 1,
        *,
        locked: bool = False,
    ) -> dict[int, requests.Digests]:
        request = requests.Digest(
            gfid="", path=self.path, offset=offset, count=count, locked=locked
        )
        answers = await self._ask(file, copies, request, requests.Digests)
        if not locked:
            bricks = self.subvol.bricks
            await all_of(
                self._bricks.pace(bricks[at], size=a.bytes_read) for at, a in answers.items()
            )
        return answers

    async def _vote(
        self, file: File, offset: int, digests: dict[int, str], *, locked: bool
    ) -> Vote:
        ends = piece_ends(self.subvol.shape, digests)
        request = requests.Cut(gfid="", path=self.path, offset=offset, ends=ends, locked=locked)
        readable = (at for at, digest in digests.items() if digest != UNREADABLE)
        return vote(
            self.subvol.shape, digests, await self._ask(file, readable, request, list[Piece])
        )

    async def _sum(self, file: File, at: int) -> Summed:
        brick = self.subvol.bricks[at]
        restart = True
        while True:
            request = requests.Sum(gfid=file.entries[at].gfid, path=self.path, restart=restart)
            if (summed := await self._bricks.ask(brick, request, Summed)).digest:
                return summed
            restart = False
            await self._bricks.pace(brick, size=summed.bytes_read)


def is_small(looks: Iterable[Look]) -> bool:
    """Return whether a path has only files that one request can read."""
    entries = (look.entry for look in looks if look.entry)
    return all(entry.size <= RANGE_BYTES and not entry.is_directory for entry in entries)


def _state(look: Look) -> Look:
    return replace(look, entry=look.entry and replace(look.entry, digest=""), free=None)


def _size(file: File) -> int:
    return max(entry.size for entry in file.entries.values())


def _change_times(file: File) -> list[int]:
    return [look.changed_ns for look in file.copies.values() if not file.is_directory]
