"""Compares the stamps of this peer's bricks with those of their witnesses.

One query carries stamps in both directions, and both peers apply the same rules to what they
receive. Each peer judges only its own bricks.
"""

import contextlib
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from typing import Any

import msgspec
from msgspec.structs import replace

from gd2raft.core.restored_bricks import generations
from gd2raft.core.restored_bricks.generations import Stamp
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import PeerAction
from gd2raft.gluster.restored_bricks.local_brick import LocalBrick, LocalBricks
from gd2raft.queries.kind import Answered

QUERY_S = 3.0

AskPeer = Callable[[str, str, str, Mapping[str, Any], float], Awaitable[Answered]]
"""Sends a query to a peer even if it does not count as online, as none does just after a boot."""


class Report(msgspec.Struct, frozen=True):
    """`unchanged` means that the brick has just been found to have its latest fingerprint."""

    volume: str
    stamp: Stamp
    running: bool
    unchanged: bool = False


class Reports(msgspec.Struct, frozen=True):
    """With `from_disk`, the receiver also answers for witnesses that are not running.

    With `confirm`, it finds out whether they are `unchanged`, which can take a while.
    """

    reports: list[Report] = []
    from_disk: bool = False
    confirm: bool = False


class Exchange:
    def __init__(self, bricks: LocalBricks, ask_peer: AskPeer) -> None:
        self._bricks = bricks
        self.ask_peer = ask_peer
        self.query = PeerAction("brick-generations", self._answer, Reports)

    async def with_peer(
        self, peer_id: str, own: Sequence[tuple[LocalBrick, Stamp]], *, from_disk: bool = False
    ) -> list[Report] | None:
        """Exchange stamps with a peer. Return its reports, or None if it did not answer."""
        sent = Reports([_report(local, stamp) for local, stamp in own], from_disk)
        if (reports := await self.ask(peer_id, sent)) is None:
            return None
        by_brick = {report.stamp.brick: report for report in reports}
        for local, stamp in own:
            for witness in local.witnesses:
                if witness.peer_id == peer_id:
                    local.reported[witness.id] = stamp.own
                    if report := by_brick.get(witness.id):
                        # The witness may already know a generation that followed the one sent.
                        _compare(local, local.stamp or stamp, report)
        return reports

    async def ask(self, peer_id: str, sent: Reports) -> list[Report] | None:
        """Return the reports of a peer's witnesses of these bricks, or None if it is silent."""
        answer = await self.ask_peer(
            peer_id, "", self.query.name, msgspec.to_builtins(sent), QUERY_S
        )
        reply = self.query.decode({peer_id: answer}).values.get(peer_id)
        return None if reply is None else reply.reports

    async def _answer(self, context: FeatureContext, received: Reports) -> Reports:
        answers = {}
        for report in received.reports:
            for local in self._witnesses_of(context, report):
                if (stamp := await _stamp_of(local, received.from_disk)) is not None:
                    _compare(local, stamp, report)
                    answer = _report(local, stamp)
                    unchanged = received.confirm and await local.is_unchanged(stamp)
                    answers[local.brick.id] = replace(answer, unchanged=unchanged)
                    self._bricks.news.set()
        return Reports(list(answers.values()))

    def _witnesses_of(self, context: FeatureContext, report: Report) -> Iterator[LocalBrick]:
        if (volume := context.view().volume(report.volume)) is None:
            return
        volume = volume.with_joining()
        for brick in (b for b in volume.bricks() if b.id == report.stamp.brick):
            for witness in generations.witnesses(volume, brick):
                if witness.peer_id == context.peer_id:
                    yield self._bricks.of(volume, witness)


async def _stamp_of(local: LocalBrick, from_disk: bool) -> Stamp | None:
    if local.stamp is not None and local.running:
        return local.stamp
    if from_disk or local.running:
        with contextlib.suppress(OSError):
            found = await local.read()
            return local.stamp if local.stamp is not None and local.running else found
    return None


def _report(local: LocalBrick, stamp: Stamp) -> Report:
    seen = {**stamp.seen, **local.seen} if stamp is local.stamp else stamp.seen
    return Report(local.volume.name, replace(stamp, seen=seen), local.running)


def _compare(local: LocalBrick, stamp: Stamp, other: Report) -> None:
    """Learn from a witness whether the local brick was rolled back, and remember the witness."""
    witness = other.stamp.brick
    local.accuse(stamp, other.stamp.seen.get(local.brick.id), witness)
    known = local.seen.get(witness) or stamp.seen.get(witness)
    both_run = other.running and local.running and stamp is local.stamp and not local.held
    # A repetition must not bring back a fingerprint that a later change has outdated.
    is_news = known is None or replace(other.stamp.own, files=known.files) != known
    # A witness that was rolled back must not erase the proof.
    if both_run and other.stamp.runs and is_news and other.stamp.includes(known):
        local.seen[witness] = other.stamp.own
