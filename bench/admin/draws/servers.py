"""Adds, maintains, drains and detaches peers, and manages their devices."""

from bench.admin.draws.dice import Dice, Draws, Unfit
from bench.admin.events import Event, gd2, server_index
from bench.admin.placeholders import TOKEN
from bench.admin.servers import DEVICE, FIRST_PEERS
from bench.admin.state import type_of
from gd2raft.core.storage import devices

DRAWS = Draws()


def device_add(peer: str) -> Event:
    return gd2("device add", peer, DEVICE, "provisioner loop size 24GiB")


@DRAWS.add("peer probe", "peer invite", "peer join", weight=1.5)
def add_peer(dice: Dice) -> list[Event]:
    name = dice.spare_server()
    if dice.chance(0.6):
        return [gd2("peer probe", name)]
    join = gd2("peer join", TOKEN, at=server_index(name))
    with_old_token = [join] if dice.chance(0.5) else []
    return [*with_old_token, gd2("peer invite", name), join]


@DRAWS.add("peer detach", weight=1.5)
def detach(dice: Dice) -> list[Event]:
    if len(peers := dice.state.peers()) <= FIRST_PEERS:
        raise Unfit
    empty = [peer.name for peer in peers if not dice.state.view.brick_claims(peer.id)]
    return [gd2("peer detach", dice.choose(empty) if empty else dice.peer())]


@DRAWS.add("peer drain", weight=1.5)
def drain(dice: Dice) -> list[Event]:
    if drained := [peer.name for peer in dice.state.peers() if peer.drain]:
        return [gd2("peer drain", dice.choose(drained), "cancel")]
    old = dice.peer()
    new = dice.choose(peer.name for peer in dice.state.peers() if peer.name != old)
    return [gd2("peer drain", old, dice.maybe(f"to {new}"))]


@DRAWS.add("peer maintenance", weight=2)
def maintain(dice: Dice) -> list[Event]:
    if away := [peer.name for peer in dice.state.peers() if peer.in_maintenance]:
        return [gd2("peer maintenance", dice.choose(away), "exit", dice.maybe("--wait"))]
    lone = [volume.name for volume in dice.state.started() if not type_of(volume).redundant]
    accept = f"accept {','.join(lone)}" if lone else ""
    return [gd2("peer maintenance", dice.peer(), "enter", accept)]


@DRAWS.add("peer edit", weight=0.5)
def set_zone(dice: Dice) -> list[Event]:
    return [gd2("peer edit", dice.peer(), "zone", dice.one_of("east", "west", "north"))]


@DRAWS.add("device add", weight=2)
def add_device(dice: Dice) -> list[Event]:
    equipped = {device.peer_id for device in dice.state.devices().values()}
    return [device_add(dice.choose(p.name for p in dice.state.peers() if p.id not in equipped))]


@DRAWS.add("device set", weight=1.5)
def set_device(dice: Dice) -> list[Event]:
    found = dice.state.devices()
    if unused := [name for name, d in found.items() if d.state is not devices.State.ONLINE]:
        return [gd2("device set", dice.choose(unused), "online")]
    return [gd2("device set", dice.choose(found), dice.one_of("offline", "failed", "failed"))]


@DRAWS.add("device remove", "device resync", "device tags")
def change_device(dice: Dice) -> list[Event]:
    device = dice.choose(dice.state.devices())
    event = dice.one_of(
        gd2("device remove", device),
        gd2("device resync", device),
        gd2("device tags", device, "update tier=gold"),
    )
    return [event]
