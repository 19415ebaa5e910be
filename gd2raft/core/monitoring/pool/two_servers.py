"""Explains to the owner of two servers what happens when each of them fails."""

from collections.abc import Iterator, Sequence

from gd2raft.core import model
from gd2raft.core.copies.availability import usable
from gd2raft.core.findings import About, Finding
from gd2raft.core.monitoring.conditions import lost_bricks
from gd2raft.core.monitoring.pool.codes import TWO_SERVERS
from gd2raft.core.pool import server_quorum

NAMED_MAX = 3


def failures(voter: str, learner: str) -> str:
    """Describe the effect of each peer's failure on configuration changes."""
    return (
        f"If {learner} fails, configuration changes continue. If {voter} fails, they are refused "
        f"until you run `gd2 cluster recover begin` on {learner}."
    )


def notice(view: model.View, voters: Sequence[str]) -> Iterator[Finding]:
    """Yield the notice for a pool of one voter and one learner."""
    if len(voters) != 1 or len(peers := view.peers()) != 2:
        return
    voter, learner = sorted(peers, key=lambda peer: peer.id not in voters)
    if voter.id in voters:
        sentences = (failures(voter.name, learner.name), *_outages(view, (learner, voter)))
        yield Finding(TWO_SERVERS, f"the pool has two peers. {' '.join(sentences)}", About.POOL)


def _outages(view: model.View, peers: Sequence[model.Peer]) -> Iterator[str]:
    started = [volume for volume in view.volumes() if volume.state is model.VolumeState.STARTED]
    needs_both = server_quorum.needed(2, view.global_options().get(server_quorum.RATIO)) > 1
    bricks = [brick for volume in started for brick in volume.bricks()]
    suspended = {peer.id for peer in peers if peer.bricks_suspended}
    down = lost_bricks(view, bricks) | {b.id for b in bricks if b.reset or b.peer_id in suspended}
    for peer in peers if started else ():
        without = down | {brick.id for brick in bricks if brick.peer_id == peer.id}
        lost = [
            volume.name
            for volume in started
            if (needs_both and server_quorum.asks(volume)) or not usable(volume, without)
        ]
        more = f" and {len(lost) - NAMED_MAX} more" if lost[NAMED_MAX:] else ""
        yield (
            f"Without {peer.name}, clients lose access to {', '.join(lost[:NAMED_MAX])}{more}."
            if lost
            else f"Without {peer.name}, all volumes stay available."
        )
