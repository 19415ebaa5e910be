"""Examines one path within one set, including its contents if that is wanted.

The bricks are first read without a lock. Whatever differs is read again under GlusterFS's lock for
the file, so a client's change is never mistaken for damage.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

import msgspec
from msgspec.structs import replace

from gd2raft.core.copies import sources, verdicts
from gd2raft.core.copies.contents import Contents, Piece, Vote, agree, piece_ends, vote
from gd2raft.core.copies.entries import RANGE_BYTES, UNREADABLE, Look
from gd2raft.core.copies.verdicts import Judgement
from gd2raft.features.check.bricks import Bricks, BrickSet
from gd2raft.gluster.scan import requests
from gd2raft.gluster.scan.merge import all_of
from gd2raft.gluster.scan.requests import CHANGED, Busy, Summed

RANGES_AT_ONCE, LIMITED_RANGES_AT_ONCE = 64, 4
QUICK_SUM_BYTES_MAX = 1 << 30
"""A quick check reads a file of up to this size if an administrator must choose between copies."""


class Options(msgspec.Struct, frozen=True, kw_only=True):
    """`source` is the id of the chosen brick. With `kept`, wrong ranges are saved under that name.

    `offset` is where to continue, and `advance` receives the end of the verified range.
    """

    deep: bool
    source: str = ""
    kept: str = ""
    offset: int = 0
    advance: Callable[[int], None] = lambda offset: None


class FileExam:
    def __init__(self, bricks: Bricks, subvol: BrickSet, path: str, options: Options) -> None:
        self._bricks, self.subvol, self.path, self._options = bricks, subvol, path, options
        chosen = (at for at, brick in enumerate(subvol.bricks) if brick.id == options.source)
        self.source = next(chosen, None)
        self.looks: dict[int, Look] = {}
        self.contents: Contents | None = None
        self.sums: dict[int, Summed] = {}
        self.judgement = Judgement()
        self._copies: list[int] = []
        self._gfid = ""

    async def run(self) -> FileExam:
        deep = self._options.deep
        self.judge(await self._bricks.look(self.subvol, self.path, deep=deep))
        # A replica accuses another one only after a failure, so that needs no second look.
        certain = self.judgement.healing and self._is_accused()
        if (self.judgement.verdicts or self.judgement.healing) and not certain:
            async with self._bricks.locked_path(self.subvol, self.path, deep=deep) as looks:
                self.judge(looks)
        self._copies = self.judgement.comparable
        entries = [entry for at in self._copies if (entry := self.looks[at].entry)]
        size, self._gfid = (
            max((e.size for e in entries), default=0),
            entries[0].gfid if entries else "",
        )
        if entries and (deep or (self._needs_choice() and size <= QUICK_SUM_BYTES_MAX)):
            await self._compare(size)
            if self._needs_choice() or self._has_signatures_to_verify():
                await self._consult_signatures(size)
        return self

    def judge(self, looks: dict[int, Look]) -> Judgement:
        self.looks = looks
        self.judgement = verdicts.judge(self.subvol.shape, looks, self.contents, self.source)
        return self.judgement

    async def is_still_wrong(self) -> bool:
        """Return whether the first wrong range is still wrong on the same bricks. Hold the lock."""
        if (contents := self.contents) is None or not contents.digests:
            return True
        (digests,) = await self._digests(contents.offset, locked=True)
        signed = contents.wrong if contents.signed else frozenset()
        wrong = (await self._vote(contents.offset, digests, signed, locked=True)).wrong
        return bool(wrong and wrong <= contents.wrong)

    def _is_accused(self) -> bool:
        marks = (name for look in self.looks.values() for name in (*look.marks, *look.parent_marks))
        return any(name in self.subvol.shape.clients for name in marks)

    def _needs_choice(self) -> bool:
        return any(not verdict.remedy for verdict in self.judgement.verdicts)

    def _has_signatures_to_verify(self) -> bool:
        replaces = any(verdict.remedy != "link" for verdict in self.judgement.verdicts)
        return replaces and any(self.looks[at].signed for at in self._copies)

    @property
    def is_chosen(self) -> bool:
        """Whether an administrator has declared one of the replicas to be good."""
        return self.source is not None and self.subvol.shape.kind == "replicate"

    async def _compare(self, size: int, signed: frozenset[int] = frozenset()) -> None:
        """Compare all ranges. `signed` names the copies that contradict their signatures."""
        self.contents = Contents(signed=bool(signed))
        count = LIMITED_RANGES_AT_ONCE if self._bricks.is_limited else RANGES_AT_ONCE
        offset = 0 if self.judgement.verdicts else self._options.offset
        while offset < size and not self.contents.undecided and not self.judgement.healing:
            wanted = min(count, -((offset - size) // RANGE_BYTES))
            for digests in await self._digests(offset, wanted):
                if not self._agree(digests):
                    await self._settle(offset, digests, signed)
                offset += RANGE_BYTES
                if self.contents.undecided or self.judgement.healing:
                    break
            if self.contents == Contents():
                self._options.advance(min(offset, size))
        self.judge(self.looks)

    async def _digests(
        self, offset: int, count: int = 1, *, locked: bool = False
    ) -> list[dict[int, str]]:
        request = requests.Digest(
            gfid=self._gfid,
            path=self.path,
            offset=offset,
            count=count,
            locked=locked and self.subvol.has_locks,
        )
        answers = await self._bricks.ask_set(self.subvol, request, requests.Digests, self._copies)
        if not locked:
            bricks = self.subvol.bricks
            await all_of(
                self._bricks.pace(bricks[at], size=a.bytes_read) for at, a in answers.items()
            )
        return [{at: answer.values[n] for at, answer in answers.items()} for n in range(count)]

    def _agree(self, digests: Mapping[int, str]) -> bool:
        return UNREADABLE not in digests.values() and agree(self.subvol.shape, digests)

    async def _vote(
        self, offset: int, digests: Mapping[int, str], signed: frozenset[int], *, locked: bool
    ) -> Vote:
        shape = self.subvol.shape
        read = {at: digest for at, digest in digests.items() if digest != UNREADABLE}
        if agree(shape, read):
            return Vote(unverified=shape.kind == "disperse" and len(read) <= shape.fragments)
        if self.is_chosen and self.source in read:
            return Vote(frozenset(at for at in read if read[at] != read[self.source]))
        if signed:
            trusted = {at: digest for at, digest in read.items() if at not in signed}
            return Vote(signed if agree(shape, trusted) else None)
        request = requests.Cut(
            gfid=self._gfid,
            path=self.path,
            offset=offset,
            ends=piece_ends(shape, read),
            locked=locked and self.subvol.has_locks,
        )
        pieces = await self._bricks.ask_set(self.subvol, request, list[Piece], list(read))
        entries = {at: entry for at in self._copies if (entry := self.looks[at].entry)}
        size_proven = shape.kind == "disperse" and bool(sources.vote_on_sizes(shape, entries).wrong)
        return vote(shape, read, pieces, size_proven=size_proven, chosen=self.source)

    async def _settle(self, offset: int, digests: dict[int, str], signed: frozenset[int]) -> None:
        """Find out whether a range really differs, and record which copies are wrong."""
        known = self.contents
        assert known is not None
        found = await self._vote(offset, digests, signed, locked=False)
        unreadable = {at for at, digest in digests.items() if digest == UNREADABLE}
        # Without a wrong copy, either a client has written meanwhile or the disk has failed.
        if not found.wrong or found.wrong - known.wrong or unreadable - known.unreadable:
            if not unreadable and self._agree((await self._digests(offset))[0]):
                return
            async with self._bricks.locked_path(self.subvol, self.path, deep=False) as looks:
                fresh = verdicts.judge(self.subvol.shape, looks, None, self.source)
                if not fresh.healing and fresh.comparable != self._copies:
                    raise Busy(CHANGED)
                self.looks = looks
                (digests,) = await self._digests(offset, locked=True)
                found = await self._vote(offset, digests, signed, locked=True)
            unreadable = {at for at, digest in digests.items() if digest == UNREADABLE}
            if not known.digests and found.wrong != frozenset():
                known = replace(known, offset=offset, digests=digests)
        self.contents = replace(
            known,
            wrong=known.wrong | (found.wrong or frozenset()),
            unreadable=known.unreadable | unreadable,
            undecided=found.wrong is None,
            unverified=known.unverified or found.unverified,
            doubt=found.doubt,
        )
        self.judge(self.looks)
        if self._options.kept and found.wrong:
            await all_of(self._keep(at, offset) for at in found.wrong)

    async def _keep(self, at: int, offset: int) -> None:
        change = requests.Change(
            action="keep-range",
            kept=self._options.kept,
            path=self.path,
            gfid=self._gfid,
            inode=self.looks[at].inode,
            offset=offset,
        )
        await self._bricks.ask(self.subvol.bricks[at], change, list[str])

    async def _consult_signatures(self, size: int) -> None:
        """Read the whole copies for their digests, and let valid bitrot signatures decide."""
        before = {at: self.looks[at].changed_ns for at in self._copies}
        copies = [at for at in self._copies if at not in (self.contents or Contents()).unreadable]
        self.sums = dict(zip(copies, await all_of(map(self._sum, copies)), strict=True))
        wrong = frozenset(at for at, summed in self.sums.items() if summed.matches is False)
        right = {at: summed.digest for at, summed in self.sums.items() if summed.matches}
        decided = wrong and len(wrong) + len(right) == len(copies)
        if self.subvol.shape.kind == "replicate" and len(set(right.values())) != 1:
            decided = False
        if self.contents is None or self.is_chosen:
            return
        if decided and (self.contents.undecided or wrong - self.contents.wrong):
            await self._compare(size, wrong)
            if before != {at: self.looks[at].changed_ns for at in self._copies}:
                raise Busy("a client changed the file while its signatures were being verified")
        undecided = self.contents.undecided or bool(wrong - self.contents.wrong)
        self.contents = replace(self.contents, matching=frozenset(right), undecided=undecided)
        self.judge(self.looks)

    async def _sum(self, at: int) -> Summed:
        brick, restart = self.subvol.bricks[at], True
        while True:
            request = requests.Sum(gfid=self._gfid, path=self.path, restart=restart)
            if (summed := await self._bricks.ask(brick, request, Summed)).digest:
                return summed
            restart = False
            await self._bricks.pace(brick, size=summed.bytes_read)
