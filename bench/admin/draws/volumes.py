"""Creates, starts, stops, renames and deletes volumes, and changes their options."""

from typing import NamedTuple

from bench.admin import placeholders
from bench.admin.draws.dice import Dice, Draws, Unfit
from bench.admin.events import Event, gd2
from bench.admin.servers import BTRFS_BRICKS
from bench.admin.state import is_started, type_of
from bench.integrity.disks import BRICKS
from gd2raft.core import model

DRAWS = Draws()
SHARDS = "features.shard on features.shard-block-size 4MB"
OPTIONS = {
    "performance.cache-size": ("16MB", "64MB"),
    "performance.quick-read": ("on", "off"),
    "performance.io-cache": ("on", "off"),
    "performance.readdir-ahead": ("on", "off"),
    "performance.stat-prefetch": ("on", "off"),
    "performance.write-behind": ("on", "off"),
    "cluster.lookup-optimize": ("on", "off"),
    "cluster.min-free-disk": ("5%", "15%"),
    "cluster.server-quorum-type": ("server", "none"),
    "features.uss": ("on", "off"),
    "user.careful-migration": ("on", "off"),
    "user.detect-overwrites": ("on", "off"),
    "user.protect-open-files": ("on", "off"),
}
"""Options that add an xlator, start a service or change what the daemon does. `bench options` tries
all the others."""


class Shape(NamedTuple):
    arguments: str
    width: int
    size: str = "1GiB"


SHAPES = (
    Shape("", 1),
    Shape("replica 2 accept-split-brain", 2),
    Shape("replica 3", 3),
    Shape("replica 3", 3),
    Shape("replica 3", 3),
    Shape("replica 3 arbiter 1", 3),
    Shape("disperse 3 redundancy 1", 3, "2GiB"),
    Shape("disperse 3 redundancy 1", 3, "2GiB"),
    Shape("disperse 6 redundancy 2", 6, ""),
)


@DRAWS.add("volume create", "volume set", "volume start", weight=5)
def create(dice: Dice) -> list[Event]:
    name = dice.new_volume()
    shape = dice.choose(SHAPES)
    if shape.size and dice.chance(0.4):
        places = [f"size {shape.size}", shape.arguments]
    else:
        disk = dice.one_of(BRICKS, BTRFS_BRICKS)
        sets = dice.one_of(1, 1, 2) if shape.width < 6 else 1
        bricks = [brick for _ in range(sets) for brick in dice.new_set(shape.width, disk)]
        places = [shape.arguments, *bricks, "force" if shape.width == 6 else ""]
    shards = [gd2("volume set", name, SHARDS)] if dice.chance(0.2) else []
    return [gd2("volume create", name, *places), *shards, gd2("volume start", name)]


@DRAWS.add("volume start", weight=10)
def start(dice: Dice) -> list[Event]:
    return [gd2("volume start", dice.volume(lambda volume: not is_started(volume)).name)]


@DRAWS.add("volume start", "volume stop", weight=2)
def restart(dice: Dice) -> list[Event]:
    name = dice.started().name
    if dice.chance(0.25):
        return [gd2("volume start", name, "force")]
    again = [gd2("volume start", name)] if dice.chance(0.6) else []
    return [gd2("volume stop", name), *again]


@DRAWS.add("snapshot delete", "volume stop", "volume delete", weight=2.5)
def delete(dice: Dice) -> list[Event]:
    if len(dice.state.volumes()) < 3:
        raise Unfit
    volume = dice.volume()
    events = []
    if dice.state.view.snapshot_names(volume.name) and dice.chance(0.8):
        events.append(gd2("snapshot delete volume", volume.name))
    if is_started(volume):
        events.append(gd2("volume stop", volume.name))
    return [*events, gd2("volume delete", volume.name)]


@DRAWS.add("volume heal", "volume stop", "volume delete", "volume create", "volume start")
def rename(dice: Dice) -> list[Event]:
    def keeps_its_files(volume: model.Volume) -> bool:
        is_in_directories = not volume.origin and not any(b.device for b in volume.bricks())
        return is_in_directories and not dice.state.view.snapshot_names(volume.name)

    volume = dice.started(keeps_its_files)
    kind = type_of(volume)
    if kind.data_bricks:
        shape = f"disperse {kind.width} redundancy {kind.width - kind.data_bricks}"
    elif kind.redundant:
        shape = f"replica {kind.width} {'arbiter 1' if kind.arbiter else ''}"
    else:
        shape = ""
    shape += " accept-split-brain" if kind.width == 2 else ""
    name = dice.new_volume()
    return [
        *([gd2("volume heal", volume.name, "--wait")] if kind.redundant else []),
        gd2("volume stop", volume.name),
        gd2("volume delete", volume.name),
        gd2("volume create", name, shape, *dice.state.bricks_of(volume), "--reuse-bricks force"),
        gd2("volume start", name),
    ]


@DRAWS.add("volume set", weight=4)
def set_option(dice: Dice) -> list[Event]:
    option = dice.choose(OPTIONS)
    return [gd2("volume set", dice.volume().name, option, dice.choose(OPTIONS[option]))]


@DRAWS.add("volume reset", weight=1.5)
def reset_option(dice: Dice) -> list[Event]:
    volume = dice.volume()
    return [
        gd2(
            "volume reset", volume.name, dice.choose(["", *sorted(OPTIONS.keys() & volume.options)])
        )
    ]


@DRAWS.add("volume group", "volume set", weight=0.7)
def use_group(dice: Dice) -> list[Event]:
    if not (groups := dice.state.names_below(model.OPTION_GROUPS)):
        return [gd2(f"volume group create g{dice.number()} performance.cache-size 48MB")]
    if dice.chance(0.3):
        return [gd2("volume group delete", dice.choose(groups))]
    return [gd2("volume set", dice.volume().name, "group", dice.one_of(*groups, "db-workload"))]


@DRAWS.add("volume upgrade", weight=0.4)
def upgrade(dice: Dice) -> list[Event]:
    """All volumes of a run have the safe defaults, so this must succeed and change nothing."""
    return [gd2("volume upgrade", dice.one_of("all", dice.volume().name))]


@DRAWS.add("apply")
def apply(dice: Dice) -> list[Event]:
    size = dice.one_of("24MB", "40MB")
    return [
        gd2("apply -f", placeholders.pool_file(dice.volume().name, "performance.cache-size", size))
    ]
