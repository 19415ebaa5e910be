"""The `peers` section, with each peer's zone and devices."""

from collections.abc import Iterator
from typing import Annotated, Literal

from gd2raft.commands import lookup
from gd2raft.commands.peer_add import PeerAdd
from gd2raft.commands.peer_edit import PeerEdit
from gd2raft.commands.peer_remove import PeerRemove
from gd2raft.core import model
from gd2raft.core.plan import View
from gd2raft.core.pool_file import Action, Entry, Invalid, Location, PoolSection, described, located
from gd2raft.pool_file import devices
from gd2raft.pool_file.devices import Devices, Inventory

DEFAULT_PORT = ":24008"


class PeerEntry(Entry, frozen=True, kw_only=True):
    zone: Annotated[str | None, described("The failure zone, such as a rack.")] = None
    devices: Annotated[
        Devices | None, described("Disks or directories for volumes that are created by size.")
    ] = None
    state: Annotated[Literal["present", "absent"], described("absent detaches the peer.")] = (
        "present"
    )


Peers = list[str] | dict[str, PeerEntry]


def _entries(wanted: Peers) -> list[tuple[Location, str, PeerEntry]]:
    if isinstance(wanted, list):
        return [((index,), name, PeerEntry()) for index, name in enumerate(wanted)]
    return [((name,), name, entry) for name, entry in wanted.items()]


def _find(view: View, name: str) -> model.Peer | None:
    if len(found := view.find_peers(name)) > 1:
        raise lookup.ambiguous(name, found)
    return found[0] if found else None


def _actions(view: View, wanted: Peers) -> Iterator[Action]:
    entries, known = _entries(wanted), Inventory(view)
    # Members come first, because the first probe changes the record of the probing peer.
    entries.sort(key=lambda each: not view.find_peers(each[1]))
    seen: dict[str, str] = {}
    for at, name, entry in entries:
        with located(*at):
            if entry.state == "present" and _find(view, name) is None:
                yield Action(PeerAdd(addresses=[name]), ("peer", "probe", name), at)
            if (peer := _find(view, name)) is None:
                continue
            if peer.id in seen:
                message = f"{seen[peer.id]} and {name} are the same peer"
                raise Invalid(message, hint="remove one of the two")
            seen[peer.id] = name
            if entry.state == "present":
                yield from _settings(known, at, name, peer, entry)


def _settings(
    known: Inventory, at: Location, name: str, peer: model.Peer, entry: PeerEntry
) -> Iterator[Action]:
    if entry.zone and entry.zone != (peer.zone or peer.id):
        arguments = ("peer", "edit", name, "zone", entry.zone)
        yield Action(PeerEdit(peer=peer.id, zone=entry.zone), arguments, (*at, "zone"))
    with located("devices"):
        yield from devices.actions(known, (*at, "devices"), name, peer, entry.devices or {})


def _removals(view: View, wanted: Peers) -> Iterator[Action]:
    known = Inventory(view)
    for at, name, entry in _entries(wanted):
        if (peer := _find(view, name)) is None:
            continue
        yield from devices.removals(known, (*at, "devices"), name, peer, entry.devices or {})
        if entry.state == "absent":
            request, what = PeerRemove(peer=peer.id), f"detaches peer {name}"
            yield Action(request, ("peer", "detach", name), (*at, "state"), destructive=what)


def _name(view: View, peer: model.Peer) -> str:
    """Return a name that identifies the peer, and by which it could be probed again."""
    port = ":" + peer.addresses[0].rpartition(":")[2]
    host = f"[{peer.hostname}]" if ":" in peer.hostname else peer.hostname
    names = (peer.hostname if port == DEFAULT_PORT else host + port, peer.addresses[0])
    return next((name for name in names if view.find_peer(name) == peer), peer.id)


def _export(view: View) -> Peers:
    known = Inventory(view)
    found = {
        _name(view, peer): PeerEntry(
            zone=peer.zone if peer.zone not in ("", peer.id) else None,
            devices=devices.export(known, peer) or None,
        )
        for peer in sorted(view.peers(), key=lambda peer: peer.hostname)
    }
    return found if any(entry != PeerEntry() for entry in found.values()) else list(found)


SECTION = PoolSection(
    key="peers",
    type=Peers,
    summary="The peers as HOST or HOST:PORT, either in a list or as keys with their settings.",
    export=_export,
    actions=_actions,
    last_actions=_removals,
)
