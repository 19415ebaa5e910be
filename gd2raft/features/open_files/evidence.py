"""Decides from looks at the bricks when an endangered file has been closed. It does no I/O.

A brick also closes a descriptor when its client disconnects or switches, and the client then opens
it again. So a descriptor's end proves a close only while the brick's connections stay the same.
Otherwise the file must stay closed on all bricks for a while.
"""

from collections.abc import Collection, Iterable
from dataclasses import dataclass, field

from gd2raft.core.unknown import Incomplete
from gd2raft.gluster.evidence.open_files import BrickUse, Survey

SETTLE_S = 1.0
"""How long after a change of connections a client may still be moving its descriptors."""
CLOSED_S = 4.0
"""How long a file must be closed on all bricks. A client reconnects within 3 seconds."""
UNSEEN_S = 600.0
"""The same if no brick saw it being closed. An idle mount opens it only at its next operation."""


@dataclass
class _Brick:
    """`settled` holds descriptors that were all open at once, under the present connections."""

    use: BrickUse
    connected_since: float
    settled: dict[str, frozenset[str]] = field(default_factory=dict)


class Evidence:
    """What this peer has seen of one volume's files."""

    def __init__(self) -> None:
        self._bricks: dict[str, _Brick] = {}
        self._vanished: set[str] = set()  # A brick that kept running no longer has them.
        self.unlisted: set[str] = set()
        """Files that were open here at the switch, and are not in the stored list."""
        self.knows_unlisted = False
        """False after a restart of the daemon, or if the look at the switch was incomplete."""
        self._absent_since: dict[str, float] = {}
        self.closed: set[str] = set()
        self.is_settled = False

    def begin(self, uses: Iterable[BrickUse], found: Collection[str], now: float) -> None:
        """Take in the look at a switch. Another peer may store its files before this one does."""
        self.see(uses, found, now)
        self.unlisted = set(found)

    def see(self, uses: Iterable[BrickUse], listed: Collection[str], now: float) -> None:
        """Take in a look at this peer's bricks."""
        self.unlisted.difference_update(listed)
        files = self.unlisted.union(listed)
        self._bricks = {use.path: self._follow(use, files, now) for use in uses}
        self._vanished = self._vanished.intersection(files) - self.held()
        self.is_settled = all(now - b.connected_since >= SETTLE_S for b in self._bricks.values())

    def _follow(self, use: BrickUse, files: Collection[str], now: float) -> _Brick:
        brick = self._bricks.get(use.path)
        if brick is None or brick.use.pid != use.pid:
            return _Brick(use, now)
        self._vanished |= brick.use.descriptors.keys() - use.descriptors.keys()
        if brick.use.connections != use.connections:
            return _Brick(use, now)
        for gfid, numbers in brick.settled.items():
            brick.settled[gfid] = numbers.intersection(use.descriptors.get(gfid, ()))
        self.closed |= {gfid for gfid, numbers in brick.settled.items() if not numbers}
        if now - brick.connected_since >= SETTLE_S:
            brick.settled = {
                g: n for g, n in (use.descriptors | brick.settled).items() if n and g in files
            }
        brick.use = use
        return brick

    def held(self) -> set[str]:
        """Return the files that are open on this peer's bricks."""
        return {gfid for brick in self._bricks.values() for gfid in brick.use.descriptors}

    @property
    def suspects_a_close(self) -> bool:
        return bool(self._vanished)

    def hear(self, survey: Survey | None, files: Collection[str], now: float) -> None:
        """Take in a survey of all bricks, or None if there was none in this round."""
        if survey is None or isinstance(survey, Incomplete):
            self._absent_since.clear()
            return
        absent = (gfid for gfid in files if gfid not in survey.files)
        self._absent_since = {gfid: self._absent_since.get(gfid, now) for gfid in absent}
        for gfid, since in self._absent_since.items():
            is_likely = gfid in self._vanished or not survey.mounts
            if now - since >= (CLOSED_S if is_likely else UNSEEN_S):
                self.closed.add(gfid)
