"""The health findings of drains and moves. All drained peers share one, because a zone has many."""

from collections.abc import Iterator, Sequence

from gd2raft.core import model
from gd2raft.core.findings import About, Code, Finding, Severity
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.storage import drains, evacuation, volume_moves
from gd2raft.core.storage.drains import Reason
from gd2raft.core.wording import counted, listed
from gd2raft.features.drain import advice, move_status
from gd2raft.features.drain.progress import progress

NAMED_MAX = 4
SUBJECT = "drain"
HELD = (Reason.OPEN_FILES, Reason.WARNING, Reason.MOUNT_POINT, Reason.REFUSED)
"""A rule holds these moves up, so they are reported while other bricks still move."""

PEER_DRAINING = Code(
    "PEER_DRAINING",
    Severity.INFO,
    "Peers are being drained, or are empty and have not been detached. They get no new bricks. "
    "The refills of a drain raise no alert. See [retiring servers](../operate/drain.md).",
    "Follow the drain with the command below. When it is done, detach the peers.",
    "gd2 peer drain status",
)
DRAIN_BLOCKED = Code(
    "DRAIN_BLOCKED",
    Severity.WARNING,
    "A rule holds up the move of a brick, or a drain has moved all that it can but bricks or "
    "snapshot copies are left on an online peer. It is an error while open files hold up the move "
    "of a dead brick.",
    "`gd2 peer drain status` shows a command for each of them. To keep the peer instead, cancel "
    "its drain.",
    "gd2 peer drain status",
)
MOVE_BLOCKED = Code(
    "MOVE_BLOCKED",
    Severity.WARNING,
    "A volume was ordered to [move to other devices](../operate/devices.md#moving-a-volume-to-other-"
    "devices), and one of its bricks stays until you act. The volume keeps working.",
    "`gd2 volume move VOLUME status` shows a command for each such brick. To leave the bricks where "
    "they are, run `gd2 volume move VOLUME cancel`.",
    "gd2 volume move {volume} status",
)


def _names(peers: Sequence[model.Peer]) -> str:
    noun = "peer" if len(peers) == 1 else "peers"
    return f"{noun} {listed(sorted(peer.name for peer in peers), NAMED_MAX)}"


def _find_drains(view: model.View) -> Iterator[Finding]:
    if not (peers := drains.drained_peers(view)):
        return
    left = sum(1 for _ in drains.bricks_on(view, {peer.id for peer in peers}))
    filling = sum(len(drains.refills_of(view, peer)) for peer in peers)
    what = f"the drain of {_names(peers)} has moved all bricks"
    if left or filling:
        what = f"the drain of {_names(peers)} has {counted(left, 'brick')} to move and {filling} to fill"
    since = min(peer.drain.since for peer in peers if peer.drain)
    yield Finding(PEER_DRAINING, what, About.POOL, SUBJECT, since=since)


def _find_blocked(view: model.View) -> Iterator[Finding]:
    if not (peers := drains.drained_peers(view)):
        return
    online = conditions.recorded_online(view)
    found = progress(view, peers, online)
    # PEER_OFFLINE already shows how to empty an offline peer, but not what holds a move up.
    held = [stay for stay in found.stays if stay.reason in HELD]
    others = [s for s in found.stays if s.reason not in HELD and s.brick.peer_id in online]
    staying = held if found.state == "moving" else [*held, *others]
    if not staying:
        return
    urgent = [
        stay
        for stay in held
        if stay.reason is Reason.OPEN_FILES and evacuation.is_dead(view, stay.brick, online)
    ]
    first = (urgent or staying)[0]
    blocked = {stay.brick.peer_id for stay in staying}
    names = _names([peer for peer in peers if peer.id in blocked])
    what = f"the drain of {names} needs you: {advice.describe(view, first)}"
    if evacuation.is_dead(view, first.brick, online):
        what += "; that brick is offline, so its set lacks a copy until it has moved"
    if len(staying) > 1:
        what += f" (and {len(staying) - 1} more)"
    do = advice.Adviser(view, blocked, online).advise(first)
    finding = Finding(DRAIN_BLOCKED, what, About.POOL, SUBJECT, do=do, run=DRAIN_BLOCKED.command)
    yield finding._replace(raised_to=Severity.ERROR) if urgent else finding


def _find_blocked_moves(view: model.View) -> Iterator[Finding]:
    for volume in volume_moves.moving_volumes(view):
        if stays := move_status.status_of(view, volume, conditions.recorded_online(view)).stays:
            what = f"the move of volume {volume.name} needs you: {stays[0].what}"
            if len(stays) > 1:
                what += f" (and {len(stays) - 1} more)"
            found = Finding(MOVE_BLOCKED, what, About.VOLUME, volume.name, volume=volume.name)
            yield found._replace(do=stays[0].do, run=found.command)


CHECKS = (
    HealthCheck(PEER_DRAINING, _find_drains),
    HealthCheck(DRAIN_BLOCKED, _find_blocked),
    HealthCheck(MOVE_BLOCKED, _find_blocked_moves),
)
