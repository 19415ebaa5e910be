"""Keeps other commands from breaking shares, and moves the addresses before maintenance."""

from __future__ import annotations

from collections.abc import Iterator, Set
from typing import Any

from msgspec.structs import replace

from gd2raft.commands import lookup
from gd2raft.commands.peer_remove import PeerRemove
from gd2raft.commands.volume_reset import VolumeReset
from gd2raft.commands.volume_set import VolumeSet
from gd2raft.commands.volume_stop import VolumeStop
from gd2raft.core import model
from gd2raft.core.amend import Amend, planned_volume, with_planned_options
from gd2raft.core.plan import Arguments, Conflict, Plan, View
from gd2raft.core.pool.duties import Duty
from gd2raft.core.volumes import shared_storage
from gd2raft.core.wording import listed
from gd2raft.features.share import records
from gd2raft.features.share.commands.shares import WRITE_BEHIND, writes_behind
from gd2raft.features.share.commands.step_kinds import HAND_OVER, LOCK, serving_peers


def _shares_of(view: model.View, volume: str) -> str:
    """Name the shares that need a volume, or return "" if there are none."""
    all_need_it = volume == shared_storage.NAME
    names = [each.name for each in records.shares(view) if all_need_it or each.volume == volume]
    return f"share{'s' * (len(names) > 1)} {listed(names, 5)}" if names else ""


def _refuse_stop(view: View, request: VolumeStop, planned: Plan) -> Plan:
    name = lookup.volume(view, request.volume).name
    if records.setup(view) is None:
        return planned
    shares, remove = _shares_of(view, name), "run `gd2 share remove NAME`"
    if name == shared_storage.NAME:
        raise Conflict(
            f"{name} holds the cluster lock of {shares or 'the SMB servers'}",
            hint=f"first {remove} for each share, and `gd2 share teardown`",
            code="shared",
        )
    if shares:
        raise Conflict(
            f"volume {name} is in use by {shares}",
            hint=f"first {remove}, which deletes no files",
            code="shared",
        )
    return planned


def _refuse_write_behind(view: View, request: VolumeSet, planned: Plan) -> Plan:
    if (volume := _with_write_behind(view, request.volume, planned)) is not None:
        raise Conflict(
            f"{WRITE_BEHIND} must stay off for {_shares_of(view, volume.name)}, because "
            "acknowledged writes could otherwise be lost",
            code="shared",
        )
    return planned


def _keep_write_behind_off(view: View, request: VolumeReset, planned: Plan) -> Plan:
    if (volume := _with_write_behind(view, request.volume, planned)) is None:
        return planned
    return with_planned_options(planned, volume.name, {**volume.options, WRITE_BEHIND: "off"})


def _with_write_behind(view: View, text: str, planned: Plan) -> model.Volume | None:
    """Return the volume as planned, if it is shared and would get write-behind."""
    name = lookup.volume(view, text).name
    if not any(change.key == model.volume_key(name) for change in planned.changes):
        return None
    volume = planned_volume(planned, name)
    is_shared = records.setup(view) and any(each.volume == name for each in records.shares(view))
    return volume if is_shared and writes_behind(volume) else None


def _refuse_detach(view: View, request: PeerRemove, planned: Plan) -> Plan:
    removed = {change.key for change in planned.changes if change.record is None}
    for peer_id in serving_peers(view):
        if model.peer_key(peer_id) in removed:
            raise Conflict(
                f"peer {view.host(peer_id)} serves SMB shares",
                hint="first repeat `gd2 share setup` with a list of peers that leaves it out",
                code="shared",
            )
    return planned


def _hand_over(view: View, request: Any, planned: Plan) -> Plan:
    """Stop serving before the commit that stops the peer's bricks.

    The step separates the plan's verdict from its commit. Every entry into maintenance therefore
    takes the same lock, so that two peers cannot both count on the other.
    """
    if not (serving := serving_peers(view)):
        return planned
    peer = lookup.peer(view, request.peer)
    if peer.id not in serving or peer.id not in view.online or request.keep_bricks:
        return replace(planned, locks=(*planned.locks, LOCK))
    return replace(
        planned,
        locks=(*planned.locks, LOCK, records.hand_over_lock(peer.id)),
        before=(*planned.before, (HAND_OVER.at(peer.id, Arguments(), must=False),)),
    )


def last_server(view: model.View, stopping: Set[str], staying: Set[str]) -> Iterator[Duty]:
    """Yield a duty for each shared volume if no other peer could take the addresses."""
    peers = {*serving_peers(view)}
    if not peers & stopping or peers & staying & {*records.status(view).serving}:
        return
    names = listed(sorted(map(view.host, peers & stopping)), 5)
    for volume in sorted({share.volume for share in records.shares(view)}):
        yield Duty(
            what=f"volume {volume}: no peer but {names} can serve {_shares_of(view, volume)}",
            do="Wait until `gd2 share status` shows another serving peer.",
            volume=volume,
            waiting_helps=bool(peers & staying),
        )


AMENDMENTS: dict[str, Amend] = {
    "volume-stop": _refuse_stop,
    "volume-set": _refuse_write_behind,
    "volume-reset": _keep_write_behind_off,
    "peer-remove": _refuse_detach,
    "peer-maintenance-enter": _hand_over,
}
