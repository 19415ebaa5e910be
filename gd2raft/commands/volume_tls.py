"""volume tls: bricks and clients of a volume talk TLS, or don't any more, with certificates that the
pool makes.

A started volume with copies changes over while clients write: each request takes one brick of each
set, and the next one is refused until what it missed is healed; the last one makes it the volume's
options. Whoever asks goes on asking (`gd2 volume tls`), and may begin again anywhere. Others are
stopped first: a client either talks TLS to a brick or doesn't.
"""

from __future__ import annotations

from typing import Annotated

import msgspec

from gd2raft.commands import brick_change, lookup, shrink
from gd2raft.commands.step_kinds import BRICK_ONLINE, BrickOnline
from gd2raft.commands.volume_change import follow_on_peers
from gd2raft.core import model, plan
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.pool import feature_levels
from gd2raft.core.security import volume_authority
from gd2raft.core.security.volume_authority import KEY, Authority
from gd2raft.core.security.volume_tls import OPTIONS, Spoken, spoken
from gd2raft.core.transactions.requests import ADDED
from gd2raft.core.volumes.option_values import truth


class VolumeTls(Request, frozen=True, kw_only=True):
    """`force`: also when a mount has lost its daemon, and won't hear of the change."""

    volume: str
    tls: Spoken
    force: Annotated[bool, ADDED] = False


def has_own_certificates(volume: model.Volume) -> bool:
    """server.ssl was switched on by `volume set`: in effect, or for the next start."""
    both = (volume.options, volume.running_tls)
    return not volume.tls and any(truth(options.get("server.ssl", "")) for options in both)


def next_bricks(volume: model.Volume, wanted: Spoken) -> list[model.Brick]:
    """One of each set that doesn't speak it yet."""
    waiting = ([b for b in s.bricks if spoken(volume, b) != wanted] for s in volume.subvols)
    return [bricks[0] for bricks in waiting if bricks]


def plan_tls(view: View, request: VolumeTls, ids: Ids) -> Plan:
    volume = lookup.volume(view, request.volume)
    check(view, volume, request.tls)
    name, *secret = (ids.uuid().replace("-", "") for _ in range(3))
    authority = volume_authority.find(view) or volume_authority.new(view, name, "".join(secret))
    if request.tls == "on" and not has_own_certificates(volume):
        volume = msgspec.structs.replace(volume, tls=volume.tls or authority.name)
    known = authority_change(view, volume, request.tls, authority)
    bricks = next_bricks(volume, request.tls)
    started = volume.state is model.VolumeState.STARTED
    if not (started and bricks):
        done = finished(volume, request)
        return Plan(
            locks=(f"volume/{volume.name}",),
            before=(online(volume, healed=()),) if started else (),
            changes=(plan.put(view, model.volume_key(volume.name), done), *known),
            after=(follow_on_peers(volume),),
            result={"volume": volume.name},
        )
    check_can_change_over(view, volume, bricks)
    # while the processes of these bricks are away, and once they are back
    away = changed(volume, bricks, tls=request.tls, reset=True)
    back = changed(volume, bricks, tls=request.tls)
    key = model.volume_key(volume.name)
    return Plan(
        locks=(f"volume/{volume.name}",),
        before=(online(volume, healed=[brick.id for brick in bricks]),),
        changes=(plan.put(view, key, away), *(known if request.tls == "on" else ())),
        after=(follow_on_peers(volume),),
        last=(plan.put(view, key, back),),
        result={"volume": volume.name},
    )


def authority_change(
    view: View, volume: model.Volume, wanted: Spoken, authority: Authority
) -> tuple[plan.Change, ...]:
    """The record of the authority comes with the first volume, and goes with the last."""
    if wanted == "on":
        first = volume.tls and volume_authority.find(view) is None
        return (plan.put(view, KEY, authority),) if first else ()
    others = any(v.tls for v in view.glance.volumes() if v.id != volume.id)
    return (plan.delete(KEY),) if volume.tls and not others else ()


def check(view: View, volume: model.Volume, wanted: Spoken) -> None:
    """Raises Refused."""
    feature_levels.require(view, "volume-tls", "not all peers have a daemon that can do this")
    settled = not (volume.running_tls or any(brick.tls for brick in volume.bricks()))
    if wanted == "on" and settled and has_own_certificates(volume):
        raise Refused(
            f"volume {volume.name} talks TLS already, with certificates of your own",
            hint=f"to have the pool's: gd2 volume tls {volume.name} off, then on",
            code="own-certificates",
        )
    if any(subvol.thin_arbiter for subvol in volume.subvols):
        raise Refused("a thin arbiter talks no TLS", code="not-possible")


def check_can_change_over(view: View, volume: model.Volume, bricks: list[model.Brick]) -> None:
    """Raises Refused."""
    if volume.kind == "distribute":
        raise Refused(
            f"volume {volume.name} has no copies that would serve meanwhile",
            hint=f"stop it first (gd2 volume stop {volume.name}), repeat this command, then start it again",
            code="not-redundant",
        )
    for brick in bricks:
        shrink.check_not_migrating(view, volume, brick)
    if away := [b for b in volume.bricks() if b.reset]:
        raise Refused(
            f"brick {away[0].path} is reset",
            hint=f"commit that first: {brick_change.reset_commit(view, volume, away[0])}",
            code="not-redundant",
        )


def online(volume: model.Volume, healed: list[str] | tuple[str, ...]) -> plan.Barrier:
    """All bricks serve, and no copy lacks what only these (ids) have."""
    return tuple(
        BRICK_ONLINE.at(
            b.peer_id, BrickOnline(volume=volume.name, path=b.path, healed=b.id in healed)
        )
        for b in volume.bricks()
    )


def changed(volume: model.Volume, bricks: list[model.Brick], **fields: object) -> model.Volume:
    return volume.with_bricks(lambda b: msgspec.structs.replace(b, **fields) if b in bricks else b)


def finished(volume: model.Volume, request: VolumeTls) -> model.Volume:
    """What the bricks spoke each for itself is the volume's from now on."""
    options = {name: value for name, value in volume.options.items() if name not in OPTIONS}
    on = request.tls == "on"
    return msgspec.structs.replace(
        volume.with_bricks(lambda brick: msgspec.structs.replace(brick, tls="")),
        options=options | (dict.fromkeys(OPTIONS, "on") if on else {}),
        tls=volume.tls if on else "",
        running_tls={},
    )


COMMAND = Command(
    name="volume-tls",
    request=VolumeTls,
    role="operator",
    plan=plan_tls,
    route=Route("POST", "/v1/volumes/{volume}/tls", 200, "volume"),
    summary="Bring the next brick of each set to TLS, or back; the last time, the volume itself.",
)
