"""Describe what is lost when one state of a pool is replaced with another. Pure."""

from collections.abc import Iterator, Mapping

import msgspec

from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.kv import Items, Versioned
from gd2raft.core.pool.housekeeping import HOUSEKEEPING
from gd2raft.core.security.secret_options import shown_value

_DESCRIBED = (model.VOLUMES, model.BRICKS, model.PEERS, model.GLOBAL_OPTIONS)
_GUARD = b"1"
_PEER_SETTINGS = {
    "name": "name",
    "hostname": "host name",
    "addresses": "peer address",
    "client_addresses": "client address",
    "zone": "zone",
    "state": "state of its devices",
}


def discarded(lost: Mapping[str, Versioned], kept: Mapping[str, Versioned]) -> list[str]:
    """Return one sentence for each difference, as seen from the state that is given up.

    Records other than volumes, peers and options are only named, because they may hold secrets.
    """
    old, new = model.View(Items(dict(lost))), model.View(Items(dict(kept)))
    return [
        *_of_peers(old, new),
        *_of_volumes(old, new),
        *_of_options("the pool", _pool_options(old), _pool_options(new)),
        *_of_other_records(lost, kept),
    ]


def _of_peers(old: model.View, new: model.View) -> Iterator[str]:
    for peer in old.peers():
        if (other := new.peer(peer.id)) is None:
            yield f"peer {peer.name} is no longer a member"
        elif other != peer:
            yield from _of_peer(peer, other)
    for peer in new.peers():
        if old.peer(peer.id) is None:
            yield f"peer {peer.name} becomes a member"


def _of_peer(before: model.Peer, after: model.Peer) -> Iterator[str]:
    what = f"peer {before.name}"
    if after.in_maintenance and not before.in_maintenance:
        stop = ", and its bricks stop" if after.bricks_suspended else ""
        yield f"{what} returns to maintenance{stop}"
    elif before.in_maintenance and not after.in_maintenance:
        start = ", and its bricks start" if before.bricks_suspended else ""
        yield f"{what} leaves maintenance{start}"
    elif before.bricks_suspended != after.bricks_suspended:
        verb = "stop" if after.bricks_suspended else "start"
        yield f"{what} stays in maintenance, but its bricks {verb}"
    elif before.maintenance != after.maintenance:
        yield f"{what}: the record of its last maintenance changes, which stops no brick"
    for field, label in _PEER_SETTINGS.items():
        if (old := getattr(before, field)) != (new := getattr(after, field)):
            yield f"{what}: the {label} changes from {_shown(old)} to {_shown(new)}"
    if (before.tags, before.metadata) != (after.tags, after.metadata):
        yield f"{what}: its tags or metadata change"
    fields = (*_PEER_SETTINGS, "maintenance", "tags", "metadata")
    described = {field: getattr(before, field) for field in fields}
    if msgspec.structs.replace(after, **described) != before:
        yield f"{what}: what is recorded about its version, key, aliases or hooks changes"


def _shown(value: str | tuple[str, ...]) -> str:
    return (value if isinstance(value, str) else ", ".join(value)) or "none"


def _of_volumes(old: model.View, new: model.View) -> Iterator[str]:
    for volume in old.volumes():
        other = new.volume(volume.name)
        if other is None or other.id != volume.id:
            bricks = ", ".join(_bricks(old, volume))
            yield f"volume {volume.name} is removed (its files stay in {bricks})"
        elif other != volume:
            changes = list(_of_volume(old, volume, new, other))
            yield from changes or [f"the record of volume {volume.name} is replaced"]
    for volume in new.volumes():
        if (other := old.volume(volume.name)) is None or other.id != volume.id:
            yield f"volume {volume.name} is added"


def _of_volume(
    old: model.View, before: model.Volume, new: model.View, after: model.Volume
) -> Iterator[str]:
    what = f"volume {before.name}"
    if before.state != after.state:
        yield f"{what}: the state changes from {before.state.value} to {after.state.value}"
    had, has = _bricks(old, before), _bricks(new, after)
    yield from (f"{what}: brick {brick} is removed" for brick in had if brick not in has)
    yield from (f"{what}: brick {brick} is added" for brick in has if brick not in had)
    yield from _of_options(what, before.options, after.options)


def _bricks(view: model.View, volume: model.Volume) -> list[str]:
    return [brick_name(view, brick) for brick in volume.bricks()]


def _pool_options(view: model.View) -> Mapping[str, str]:
    found = model.read(view.reader, model.GLOBAL_OPTIONS, model.GlobalOptions)
    return found.options if found else {}


def _of_options(what: str, before: Mapping[str, str], after: Mapping[str, str]) -> Iterator[str]:
    for name in sorted({*before, *after}):
        old, new = (shown_value(name, o.get(name, "")) or "its default" for o in (before, after))
        if before.get(name) != after.get(name):
            yield f"{what}: option {name} changes from {old} to {new}"


def _of_other_records(
    lost: Mapping[str, Versioned], kept: Mapping[str, Versioned]
) -> Iterator[str]:
    for key in sorted({*lost, *kept}):
        old, new = (state[key].value if key in state else None for state in (lost, kept))
        if old == new or _GUARD in (old, new) or key.startswith((*HOUSEKEEPING, *_DESCRIBED)):
            continue
        yield f"record {key} is {'added' if old is None else 'removed' if new is None else 'replaced'}"
