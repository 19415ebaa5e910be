"""What a simulated peer with working bricks answers to the queries of the real daemons."""

from collections import defaultdict
from typing import Any

import msgspec

from bench.fleet.state import BRICK_BYTES, Fleet
from gd2raft.core import model
from gd2raft.core.copies.brick_survey import BrickReport
from gd2raft.core.copies.heal_sources import Marks
from gd2raft.core.volumes.brick_facts import BrickFacts, SizeInfo
from gd2raft.features.capacity import disks
from gd2raft.gluster.evidence import open_files
from gd2raft.gluster.evidence.zone_reports import ZONE_COPIES, VolumeReports
from gd2raft.peers.relayed_queries import RELAY, Question, Relayed
from gd2raft.queries.built_in import HEAL_COUNT
from gd2raft.queries.kind import Answered
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.dispatch import Handlers

USED_BYTES = BRICK_BYTES // 4
WORKING = BrickFacts(
    online=True,
    pid=1,
    port=49152,
    fs_type="xfs",
    size=SizeInfo(capacity=BRICK_BYTES, used=USED_BYTES, free=BRICK_BYTES - USED_BYTES),
)


class Answers:
    """`pending` is the number of entries in the heal index of each brick.

    `revisions` has the revision of each volume's record, which a real peer would know.
    """

    def __init__(self, fleet: Fleet) -> None:
        self.pending = 0
        self.revisions: dict[str, int] = {}
        self._bricks: dict[str, list[tuple[str, model.Brick]]] = defaultdict(list)
        for volume in fleet.volumes:
            for brick in volume.bricks():
                self._bricks[brick.peer_id].append((volume.name, brick))

    def handlers(self, peer_id: str) -> Handlers:
        """Return the peer's RPC handlers. It refuses all other methods."""

        def status(_: Connection, query: methods.VolumeQuery) -> methods.Answer:
            return methods.Answer(
                msgspec.json.encode(self._for_bricks(peer_id, query.volume, WORKING))
            )

        def reach(_: Connection, query: methods.ReachQuery) -> methods.ReachAnswer:
            return methods.ReachAnswer([""] * len(query.checks))

        return {
            methods.VOLUME_ASK: lambda _, query: self.ask(peer_id, query),
            methods.BRICKS_STATUS: status,
            methods.PEER_REACH: reach,
            methods.PEER_STATE: lambda _, __: methods.PeerState("learner", 0, 0, 0),
        }

    def ask(self, peer_id: str, query: methods.VolumeAsk) -> methods.VolumeAnswer:
        if query.ask == RELAY:  # The peers below a follower are simulated too.
            question = msgspec.json.decode(query.arguments, type=Question)
            below = {p: self._answer(p, question.volume, question.ask) for p in question.peers}
            return methods.VolumeAnswer(msgspec.json.encode(Relayed(below)), "")
        answer = self._answer(peer_id, query.volume, query.ask)
        return methods.VolumeAnswer(msgspec.json.encode(answer.value), answer.error)

    def _answer(self, peer_id: str, volume: str, ask: str) -> Answered:
        if ask == disks.QUERY.name:
            return Answered(value={"bricks": {b.id: WORKING for _, b in self._bricks[peer_id]}})
        if ask == open_files.QUERY.name:
            paths = [brick.path for name, brick in self._bricks[peer_id] if name == volume]
            return Answered(value={"open": {}, "bricks": paths})
        if ask == HEAL_COUNT.name:
            return Answered(value=self._for_bricks(peer_id, volume, {"entries": self.pending}))
        if ask == ZONE_COPIES.name:
            return Answered(value=self._copies(peer_id))
        return Answered(error="a simulated peer does not answer this query")

    def _copies(self, peer_id: str) -> dict[str, Any]:
        """Report all bricks of the peer, although a real one omits the sets outside the zone."""
        marks = Marks(online=True, more=False)
        report = BrickReport(
            online=True, running=True, online_s=900.0, mounts=1, hosts=1, marks=marks
        )
        return {
            name: VolumeReports(self.revisions.get(name, 0), {brick.id: report})
            for name, brick in self._bricks[peer_id]
        }

    def _for_bricks(self, peer_id: str, volume: str, value: Any) -> dict[str, Any]:
        own = [brick.id for name, brick in self._bricks[peer_id] if name == volume]
        return dict.fromkeys(own, value)
