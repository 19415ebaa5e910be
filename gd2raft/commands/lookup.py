"""Look up the objects that a request names, and refuse clearly if they do not exist.

This module performs no I/O.
"""

from collections.abc import Iterator

import msgspec

from gd2raft.core import model
from gd2raft.core.model import Peer, View, Volume, VolumeState
from gd2raft.core.plan import NotFound, Refused, Request
from gd2raft.core.storage import devices
from gd2raft.core.transactions.phases import Transaction

KEY_MAX = 1000
"""Length limit for keys built from user input. No stored key is longer."""


def volume(view: View, name: str) -> Volume:
    """Return the volume with this name or id, or raise NotFound."""
    if (found := view.volume(name)) is not None:
        return found
    if len(name) == 36 and name.count("-") == 4:
        for candidate in view.volumes():
            if candidate.id == name:
                return candidate
    raise NotFound(
        f"volume {name[:300]} does not exist",
        hint="`gd2 volume list` shows the volumes",
        code="volume-not-found",
    )


def op_version(view: View) -> int:
    """Return the pool's op-version, or this daemon's if the pool has not recorded one yet."""
    cluster = view.cluster()
    return cluster.op_version if cluster else model.OP_VERSION


def started_volume(view: View, name: str) -> Volume:
    found = volume(view, name)
    if found.state is not VolumeState.STARTED:
        raise Refused(
            f"volume {found.name} is not started",
            hint=f"gd2 volume start {found.name}",
            code="not-started",
        )
    return found


def peer(view: View, text: str) -> Peer:
    found = view.find_peers(text)
    if len(found) == 1:
        return found[0]
    if found:
        raise ambiguous(text, found)
    raise NotFound(
        f"peer {text[:300]} is not in the pool",
        hint="`gd2 peer list` shows the peers",
        code="peer-not-found",
    )


def zone(view: View, name: str) -> list[Peer]:
    """Return the peers of a named zone, ordered by name, or raise NotFound.

    A plan that calls this is made again if a peer joins or leaves the zone before the commit.
    """
    found = [each for each in view.peers() if each.named_zone == name]
    if not name or not found:
        raise NotFound(
            f"no peer is in zone {name[:300]}",
            hint="`gd2 zone list` shows the zones",
            code="zone-not-found",
        )
    return sorted(found, key=lambda each: each.name)


HOST_FIELDS = frozenset(
    {
        "peer",
        "peers",
        "peerid",
        "src-peerid",
        "dst-peerid",
        "limit-peers",
        "exclude-peers",
        "hostname",
    }
)


def hosts_in(request: Request) -> list[str]:
    """Return the hosts of the peers and bricks that a request names."""
    return list(dict.fromkeys(model.host_of(text) for text in _hosts(msgspec.to_builtins(request))))


def _hosts(value: object, field: str = "") -> Iterator[str]:
    if isinstance(value, dict):
        for key, each in value.items():
            if key not in ("found", "trades"):  # The daemon has just contacted these hosts.
                yield from _hosts(each, key)
    elif isinstance(value, list | tuple):
        for each in value:
            yield from _hosts(each, field)
    elif isinstance(value, str) and value:
        if field in HOST_FIELDS:
            yield value
        elif field == "bricks" and ":/" in value:
            yield value.partition(":/")[0]


def device(view: View, peer_text: str, text: str) -> devices.Device:
    """Return a peer's device by id or path, or raise NotFound."""
    owner = peer(view, peer_text)
    clean = text.rstrip("/") or text
    for found in devices.of_peer(view, owner.id):
        if clean in (found.id, found.path):
            return found
    raise NotFound(
        f"peer {owner.hostname} has no device {text[:300]}",
        hint="`gd2 device list` shows the devices",
        code="device-not-found",
    )


def ambiguous(text: str, found: list[Peer]) -> Refused:
    return Refused(
        f"{text[:300]} matches {len(found)} peers: "
        f"{', '.join(f'{p.name} ({p.id})' for p in found[:5])}",
        hint="specify the peer by its id, or by a name or address that no other peer has",
        code="peer-ambiguous",
    )


def transaction(view: View, identity: str) -> Transaction:
    """Return the unfinished transaction with this id, or raise NotFound."""
    key = model.TRANSACTIONS + identity
    if len(key) < KEY_MAX and (item := view.reader.get(key)) is not None:
        return model.load(key, item.value, Transaction)
    raise NotFound(
        f"there is no unfinished transaction {identity[:100]}",
        hint="`gd2 transaction list` shows the unfinished transactions",
        code="transaction-not-found",
    )


def leftover_keys(view: View, transaction: str) -> list[str]:
    """Return the keys of the undo work that a finished transaction left for peers."""
    keys = [model.leftovers_prefix(peer.id) + transaction for peer in view.peers()]
    return [key for key in keys if len(key) < KEY_MAX and view.reader.get(key) is not None]
