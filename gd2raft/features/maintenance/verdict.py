"""Decides whether peers can be stopped now. This module performs no I/O."""

from collections.abc import Iterator, Sequence
from collections.abc import Set as AbstractSet
from typing import NamedTuple

import msgspec

from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.copies import availability
from gd2raft.core.copies.brick_survey import Survey, started_volumes
from gd2raft.core.copies.stored_evidence import codes_around
from gd2raft.core.findings import brick_name
from gd2raft.core.pool import duties, server_quorum
from gd2raft.core.pool.links import Faults as LinkFaults
from gd2raft.core.pool.liveness import STEADY_S
from gd2raft.core.pool.membership import voters_wanted
from gd2raft.core.volumes import jobs
from gd2raft.core.wording import some
from gd2raft.features.maintenance import obstacles
from gd2raft.features.maintenance.obstacles import Obstacle

NO_QUORUM = Obstacle(
    reason="unknown",
    what="this peer sees no quorum of voters, so it cannot know the state of the pool",
    do="Bring the offline voters back. `gd2 cluster status` lists them.",
)


class Verdict(msgspec.Struct, frozen=True, kw_only=True, rename="kebab"):
    """Whether the peers or bricks can be stopped now.

    `ok` is true if there are no `obstacles`. `waiting-helps` is true if there are obstacles and all
    of them are expected to go away. `warnings` do not affect the answer. They include the obstacles
    of accepted volumes.
    """

    ok: bool
    waiting_helps: bool
    obstacles: list[Obstacle]
    warnings: list[Obstacle]


def verdict_of(found: Sequence[Obstacle], warnings: Sequence[Obstacle] = ()) -> Verdict:
    helps = bool(found) and all(obstacle.waiting_helps for obstacle in found)
    return Verdict(ok=not found, waiting_helps=helps, obstacles=[*found], warnings=[*warnings])


class Stop(NamedTuple):
    """The question: can the peers with these ids stop, given the peers that are online?

    With `keep_bricks`, only their daemons stop. `accept` names the volumes that may go offline.
    `spared` names the volumes whose copies have just been judged, and need not be rated again.
    `links` has the faults of the links between the voters, and the peers whose link flaps.
    """

    peers: AbstractSet[str]
    online: AbstractSet[str]
    keep_bricks: bool = False
    accept: Sequence[str] = ()
    spared: AbstractSet[str] = frozenset()
    links: LinkFaults = LinkFaults()


def judge(view: model.View, survey: Survey, stop: Stop) -> Verdict:
    """Run all checks. Raises NotFound if an accepted volume does not exist."""
    accepted = {lookup.volume(view, name).name for name in stop.accept}
    staying = {p.id for p in view.peers() if p.id in stop.online and not p.in_maintenance}
    staying -= stop.peers
    volumes = [] if stop.keep_bricks else started_volumes(view, stop.peers)
    found = [
        *(() if stop.keep_bricks else _of_volumes(view, volumes, survey, stop, staying)),
        *(() if stop.keep_bricks else _of_duties(view, stop, staying)),
        *_of_server_quorum(view, stop, staying),
        *_of_voters(view, survey.voters, stop, staying),
        *_of_flapping(view, survey.voters, stop, staying),
    ]
    waived = [o for o in found if o.acceptable and o.volume in accepted]
    damage = list(_of_damage(view, volumes, stop, found))
    found = [_with_accept(o) for o in found if not (o.acceptable and o.volume in accepted)]
    return verdict_of(found, [*waived, *damage, *_sole_voter(view, survey.voters, stop, staying)])


def has_one_voter(view: model.View) -> bool:
    """Return whether the pool is meant to have one voter, whose vote can be handed over."""
    cluster = view.cluster()
    return voters_wanted(len(view.peers()), cluster.voters if cluster else 0) == 1


def _with_accept(obstacle: Obstacle) -> Obstacle:
    if not obstacle.acceptable:
        return obstacle
    return msgspec.structs.replace(obstacle, do=obstacle.do + accept_advice([obstacle.volume]))


def accept_advice(volumes: Sequence[str]) -> str:
    """Return the sentence that ends the advice for an acceptable obstacle."""
    return f" To accept the outage, add `accept {','.join(dict.fromkeys(volumes))}`."


def _of_volumes(
    view: model.View,
    volumes: Sequence[model.Volume],
    survey: Survey,
    stop: Stop,
    staying: AbstractSet[str],
) -> Iterator[Obstacle]:
    codes = codes_around(view, (volume for volume in volumes if volume.name not in stop.spared))
    for volume in volumes:
        own = [brick for brick in volume.bricks() if brick.peer_id in stop.peers]
        if volume.name not in stop.spared:
            faults = survey.faults_of(view, volume, codes)
            yield from obstacles.of_bricks(view, volume, faults, {brick.id for brick in own})
        yield from _of_work(view, volume, own)
    for volume in view.volumes():
        if volume.state is model.VolumeState.STARTED:
            yield from _of_thin_arbiters(view, volume, stop, staying)


def _of_duties(view: model.View, stop: Stop, staying: AbstractSet[str]) -> Iterator[Obstacle]:
    for duty in duties.of_peers(view, stop.peers, staying):
        yield Obstacle(reason="duty", acceptable=True, **duty._asdict())


def _of_damage(
    view: model.View, volumes: Sequence[model.Volume], stop: Stop, given: Sequence[Obstacle]
) -> Iterator[Obstacle]:
    given = [obstacle for obstacle in given if obstacle.reason == obstacles.DAMAGED]
    for volume in volumes:
        if volume.name not in stop.spared:
            own = {brick.id for brick in volume.bricks() if brick.peer_id in stop.peers}
            yield from obstacles.damage_warnings(view, volume, own, given)


def _of_work(
    view: model.View, volume: model.Volume, own: Sequence[model.Brick]
) -> Iterator[Obstacle]:
    if (job := jobs.under_way(view, volume)) is not None:
        what, do = f"a running {job.kind.value}", f"See `gd2 job show {job.id}`."
    elif (lock := view.lock(f"volume/{volume.name}")) is not None:
        what, do = f"the running command {lock.command}", "See `gd2 transaction list`."
    else:
        return
    brick = brick_name(view, own[0]) if own else ""
    yield Obstacle(
        reason="job",
        what=f"volume {volume.name}: brick {brick} is needed by {what}",
        do=f"Wait until it has finished. {do}",
        volume=volume.name,
        brick=brick,
        waiting_helps=True,
    )


def _of_thin_arbiters(
    view: model.View, volume: model.Volume, stop: Stop, staying: AbstractSet[str]
) -> Iterator[Obstacle]:
    """Check that no replica set loses a brick and its thin arbiter at the same time."""
    for subvol in volume.subvols:
        thin = subvol.thin_arbiter
        if thin is None or not thin.peer_id or thin.peer_id in staying:
            continue
        away = [b for b in subvol.bricks if b.reset or b.peer_id not in staying]
        if away and stop.peers & {thin.peer_id, *(brick.peer_id for brick in away)}:
            name = brick_name(view, away[0])
            yield Obstacle(
                reason=availability.Reason.CLIENT_QUORUM.value,
                what=f"volume {volume.name}: clients need either brick {name} or the thin arbiter "
                f"on {thin.host}",
                do="Keep either the brick or the thin arbiter online.",
                volume=volume.name,
                brick=name,
                acceptable={thin.peer_id, away[0].peer_id} <= stop.peers,
            )


def _of_server_quorum(
    view: model.View, stop: Stop, staying: AbstractSet[str]
) -> Iterator[Obstacle]:
    count = len(view.peers())
    needed = server_quorum.needed(count, view.global_options().get(server_quorum.RATIO))
    if len(staying) >= needed:
        return
    structural = count - len(stop.peers) < needed
    for volume in view.volumes():
        running = [b for b in volume.bricks() if b.peer_id in staying]
        if volume.state is model.VolumeState.STARTED and server_quorum.asks(volume) and running:
            name = brick_name(view, running[0])
            yield Obstacle(
                reason="server-quorum",
                what=f"volume {volume.name}: brick {name} would be stopped, because server quorum "
                f"needs {needed} of {count} peers and {len(staying)} would remain"
                + _absent(view, stop, staying),
                do="Add a peer to the pool, or disable server quorum for the volume."
                if structural
                else "Bring the other peers back first.",
                volume=volume.name,
                brick=name,
                waiting_helps=not structural and len(_expected(view, stop)) >= needed,
                acceptable=structural,
            )


def _of_voters(
    view: model.View, voters: Sequence[str], stop: Stop, staying: AbstractSet[str]
) -> Iterator[Obstacle]:
    if not voters or len(view.peers()) == 1:
        return
    if has_one_voter(view):
        if not staying:
            yield Obstacle(
                reason="voters",
                what="no other peer could take over as the pool's voter"
                + _absent(view, stop, staying),
                do="Keep one peer in service.",
                waiting_helps=bool(_expected(view, stop)),
            )
        return
    needed, left = len(voters) // 2 + 1, len(staying & {*voters})
    if stop.peers & {*voters} and left < needed:
        yield Obstacle(
            reason="voters",
            what=f"the pool needs {needed} of its {len(voters)} voters, and {left} would remain"
            + _absent(view, stop, staying),
            do="Stop fewer voters at a time."
            if len({*voters} - stop.peers) < needed
            else "Stop the peer when the other voters are back in service.",
            waiting_helps=len(_expected(view, stop) & {*voters}) >= needed,
        )
    elif stop.peers & {*voters} and len(stop.links.largest_group(staying & {*voters})) < needed:
        yield Obstacle(
            reason="voters",
            what=f"the pool needs {needed} of its {len(voters)} voters, but those that would "
            "remain do not all reach each other or keep up with the configuration changes",
            do="Repair the link or the peer that `gd2 health` names first.",
            waiting_helps=not stop.links.broken,
        )


def _of_flapping(
    view: model.View, voters: Sequence[str], stop: Stop, staying: AbstractSet[str]
) -> Iterator[Obstacle]:
    """Check that no peer has to stand in for the stopping ones while its own link keeps failing."""
    flapping = set(stop.links.flapping) & staying
    if not flapping:
        return
    needed: set[str] = set()
    if any(_of_voters(view, voters, stop, staying - flapping)):
        needed.update(voters)
    if any(_of_server_quorum(view, stop, staying - flapping)):
        needed.update(flapping)
    for volume in () if stop.keep_bricks else started_volumes(view, stop.peers):
        for subvol in volume.subvols:
            owners = {brick.peer_id for brick in subvol.bricks}
            if owners & stop.peers:
                needed.update(owners)
    for peer_id in sorted(flapping & needed):
        yield Obstacle(
            reason="unknown",
            what=f"peer {view.host(peer_id)} would be needed, but it has dropped out of the pool "
            "several times in the last minutes",
            do=f"Check its network link. It counts again once it has stayed online for {STEADY_S:.0f} s.",
            waiting_helps=True,
        )


def _sole_voter(
    view: model.View, voters: Sequence[str], stop: Stop, staying: AbstractSet[str]
) -> Iterator[Obstacle]:
    if staying and has_one_voter(view):
        for peer in filter(None, map(view.peer, sorted(stop.peers & {*voters}))):
            yield Obstacle(
                reason="voters",
                what=f"peer {peer.name} is the pool's only voter, so configuration changes would "
                "be refused while it is down",
                do=f"`gd2 peer maintenance {peer.name} enter` first makes another peer the voter.",
            )


def _expected(view: model.View, stop: Stop) -> set[str]:
    """Return the peers that would remain once all current maintenance is over."""
    return {p.id for p in view.peers() if p.id in stop.online or p.maintenance} - stop.peers


def _absent(view: model.View, stop: Stop, staying: AbstractSet[str]) -> str:
    absent = [
        f"{peer.name} is {'in maintenance' if peer.in_maintenance else 'offline'}"
        for peer in view.peers()
        if peer.id not in staying and peer.id not in stop.peers
    ]
    return f" ({some(absent, 5)})" if absent else ""
