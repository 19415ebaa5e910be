"""Adds, removes and replaces bricks, and moves files between them."""

from bench.admin import placeholders
from bench.admin.draws.dice import Dice, Draws, disk_of
from bench.admin.events import Event, gd2
from bench.admin.state import type_of
from gd2raft.core import model

DRAWS = Draws()
BRICKS_MAX = 6


def _count(volume: model.Volume) -> int:
    return len(list(volume.bricks()))


def _has_sets(volume: model.Volume) -> bool:
    return type_of(volume).sets > 1


def _is_redundant(volume: model.Volume) -> bool:
    return type_of(volume).redundant


def _free_peer(dice: Dice, members: tuple[model.Brick, ...]) -> str:
    used = {brick.peer_id for brick in members}
    return dice.choose(peer.name for peer in dice.state.peers() if peer.id not in used)


@DRAWS.add("volume add-brick", "volume rebalance", weight=5)
def add_set(dice: Dice) -> list[Event]:
    volume = dice.volume(
        lambda each: _count(each) + each.set_size <= min(BRICKS_MAX, 3 * each.set_size)
    )
    if volume.capacity:
        added = [f"size {2 if volume.kind == 'disperse' else 1}GiB"]
    else:
        added = dice.new_set(volume.set_size, disk_of(volume))
    moves = [gd2("volume rebalance", volume.name, "start")] if dice.chance(0.3) else []
    return [gd2("volume add-brick", volume.name, *added), *moves]


@DRAWS.add("volume resize", weight=2)
def resize(dice: Dice) -> list[Event]:
    volume = dice.volume(lambda each: each.capacity)
    return [gd2("volume resize", volume.name, f"{(volume.capacity >> 20) + 256}MiB")]


@DRAWS.add("volume move")
def move(dice: Dice) -> list[Event]:
    name = dice.started(lambda each: each.capacity and _is_redundant(each)).name
    # Any device suits the volume again afterwards, as the other draws expect.
    return [
        gd2("volume move", name, "tags tier=gold --wait"),
        gd2("volume move", name, "tags none"),
    ]


@DRAWS.add("volume add-brick", weight=3)
def add_replica(dice: Dice) -> list[Event]:
    volume = dice.volume(lambda each: each.replicas == 2 or _count(each) == 1)
    added = [dice.new_brick(_free_peer(dice, s.bricks), disk_of(volume)) for s in volume.subvols]
    arbiter = dice.maybe("arbiter 1") if volume.replicas == 2 else ""
    return [gd2("volume add-brick", volume.name, "replica", volume.set_size + 1, arbiter, *added)]


@DRAWS.add("volume remove-brick", weight=1.5)
def remove_replica(dice: Dice) -> list[Event]:
    volume = dice.volume(lambda each: each.replicas == 3)
    offset = 2 if type_of(volume).arbiter else dice.random.randrange(3)
    leaving = [placeholders.brick(volume.name, at) for at in range(offset, _count(volume), 3)]
    return [gd2("volume remove-brick", volume.name, "replica 2", *leaving, "force")]


@DRAWS.add("volume remove-brick", weight=4)
def remove_set(dice: Dice) -> list[Event]:
    volume = dice.started(_has_sets)
    first = dice.random.randrange(0, _count(volume), volume.set_size)
    leaving = [placeholders.brick(volume.name, first + at) for at in range(volume.set_size)]
    command = ("volume remove-brick", volume.name, *leaving)
    if dice.chance(0.5):
        return [gd2(*command, "start --wait"), gd2(*command, "commit")]
    return [gd2(*command, "start")]


@DRAWS.add("volume remove-brick", weight=6)
def end_removal(dice: Dice) -> list[Event]:
    volume = dice.volume(lambda each: any(brick.decommissioned for brick in each.bricks()))
    positions = (at for at, brick in enumerate(volume.bricks()) if brick.decommissioned)
    leaving = [placeholders.brick(volume.name, at) for at in positions]
    return [
        gd2("volume remove-brick", volume.name, *leaving, dice.one_of("commit", "commit", "stop"))
    ]


@DRAWS.add("volume rebalance", weight=4)
def rebalance(dice: Dice) -> list[Event]:
    volume = dice.started(_has_sets)
    if dice.state.running_job(volume) and dice.chance(0.7):
        return [gd2("volume rebalance", volume.name, "stop")]
    how = dice.one_of("start", "start", "start force", "fix-layout start")
    return [gd2("volume rebalance", volume.name, how, dice.maybe("--wait", 0.2))]


@DRAWS.add("volume replace-brick", weight=4)
def replace_brick(dice: Dice) -> list[Event]:
    volume = dice.started(_is_redundant)
    position = dice.position(volume)
    old = list(volume.bricks())[position]
    server = dice.state.peer_name(old.peer_id)
    if volume.set_size < 6 and dice.chance(0.6):
        server = _free_peer(dice, volume.subvol_of(old).bricks)
    new = dice.new_brick(server, disk_of(volume))
    force = "force" if volume.set_size == 6 else ""
    source = placeholders.brick(volume.name, position)
    return [gd2("volume replace-brick", volume.name, source, new, "commit", force)]


@DRAWS.add("volume reset-brick", weight=2.5)
def reset_brick(dice: Dice) -> list[Event]:
    volume = dice.started(_is_redundant)
    brick = dice.brick(volume)
    command = ("volume reset-brick", volume.name, brick)
    if dice.chance(0.4):
        return [gd2(*command, "refill")]
    # Without the commit, health has to advise it.
    commit = [gd2(*command, brick, "commit force")] if dice.chance(0.5) else []
    return [gd2(*command, "start"), *commit]


@DRAWS.add("volume isolate-brick", weight=0.7)
def isolate_brick(dice: Dice) -> list[Event]:
    volume = dice.started(_is_redundant)
    return [gd2("volume isolate-brick", volume.name, dice.brick(volume))]


@DRAWS.add("volume heal", weight=1.5)
def heal(dice: Dice) -> list[Event]:
    name = dice.started(_is_redundant).name
    if dice.chance(0.25):
        return [gd2("volume heal", name, "disable"), gd2("volume heal", name, "enable")]
    return [gd2("volume heal", name, dice.one_of("", "full", "--wait"))]
