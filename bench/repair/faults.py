"""The catalogue of faults, and the choice of one to three of them for a round."""

import random
from collections.abc import Callable
from typing import NamedTuple

from bench.integrity.volume_types import VolumeType
from bench.repair import damage
from bench.repair.truth import Truth
from bench.rig.damage.bricks import SHARDS, Brick, Node, is_within

Targets = Callable[[Truth], list[str]]
AIMED = 0.8
"""The share of further faults that hit the first one's file, or a directory above or a file below."""


def _places(wanted: Callable[[Node], object]) -> Targets:
    def targets(truth: Truth) -> list[str]:
        places = (place for path in truth.tree for place in truth.places(path))
        return [place for place in places if wanted(truth.original(place) or Node(0))]

    return targets


entries = _places(lambda node: True)
files = _places(lambda node: node.is_file)
data = _places(lambda node: node.is_file and node.content.chunks)
small_data = _places(lambda node: node.is_file and 0 < node.sizes[0] >= node.sizes[1])
directories = _places(lambda node: node.is_directory)
not_symlinks = _places(lambda node: node.is_file or node.is_directory)
sharded_files = _places(lambda node: node.sizes[1] > (node.sizes[2] or node.sizes[0]))


def user_data(truth: Truth) -> list[str]:
    return [place for place in small_data(truth) if place in truth.tree]


def linked(truth: Truth) -> list[str]:
    nodes = (item for image in truth.sound.values() for item in image.names.items())
    return sorted({place for place, node in nodes if node.is_pointer and truth.original(place)})


def parents(truth: Truth) -> list[str]:
    return ["/", *directories(truth)]


def shards(truth: Truth) -> list[str]:
    return [place for place in files(truth) if is_within(place, SHARDS)]


def rewritten(truth: Truth) -> list[str]:
    def has_changed(place: str) -> bool:
        brick = truth.homes(place)[0][0]
        old, new = truth.earlier[brick].entry(place), truth.sound[brick].names[place]
        return old is not None and old.gfid == new.gfid and bool(old.differences(new))

    return [place for place in files(truth) if has_changed(place)]


def changed_names(truth: Truth) -> list[str]:
    return [change.paths[change.kind.startswith("rename")] for change in truth.changes]


def any_layout(layout: VolumeType) -> bool:
    return True


def replicated(layout: VolumeType) -> bool:
    return layout.redundant and not layout.data_bricks


def dispersed(layout: VolumeType) -> bool:
    return bool(layout.data_bricks)


def not_dispersed(layout: VolumeType) -> bool:
    return not layout.data_bricks


def distributed(layout: VolumeType) -> bool:
    return layout.sets > 1


ONE, SOME, OFTEN_ALL, ALL = (1, 0, 0), (16, 3, 1), (5, 1, 4), (0, 0, 1)
"""The odds that a fault hits one brick, two bricks or the whole set."""


class Fault(NamedTuple):
    apply: Callable[[damage.Hit], None]
    targets: Targets
    spread: tuple[int, int, int] = SOME
    fits: Callable[[VolumeType], bool] = any_layout
    needs_data: bool = False
    """Whether it spares arbiters."""
    weight: int = 1
    stage: int = 0
    """Faults of later stages follow the others, which could erase or miss their files."""
    label: str = ""

    @property
    def name(self) -> str:
        return self.label or self.apply.__name__.replace("_", "-")


CATALOGUE = (
    Fault(damage.flip, data, needs_data=True, weight=4),
    Fault(damage.truncate, data, needs_data=True, weight=2),
    Fault(damage.zero, data, needs_data=True, weight=2),
    Fault(damage.extend, files, needs_data=True),
    Fault(damage.lose_write, rewritten, needs_data=True, weight=3),
    Fault(damage.restore_version, rewritten, weight=2),
    Fault(damage.save_with_editor, user_data, ONE, needs_data=True),
    Fault(damage.chmod, not_symlinks),
    Fault(damage.chown, entries),
    Fault(damage.change_xattr, not_symlinks),
    Fault(damage.remove, entries, weight=3),
    Fault(damage.remove_name, entries, OFTEN_ALL, weight=2),
    Fault(damage.remove_handle, entries),
    Fault(damage.separate_handle, files),
    Fault(damage.stale_name, rewritten, needs_data=True),
    Fault(damage.stale_handle, rewritten, ONE, needs_data=True),
    Fault(damage.change_gfid, entries),
    Fault(damage.change_gfid_and_handle, entries),
    Fault(damage.lose_gfid, entries),
    Fault(damage.lose_change, changed_names, weight=4),
    Fault(damage.remove, directories, OFTEN_ALL, label="remove-directory"),
    Fault(damage.change_gfid_and_handle, directories, OFTEN_ALL, label="recreate-directory"),
    Fault(damage.rename_directory, directories, OFTEN_ALL, weight=2, stage=2),
    Fault(damage.forge_mark, not_symlinks, fits=replicated, weight=3),
    Fault(damage.forge_listed_mark, not_symlinks, ONE, replicated),
    Fault(damage.split_brain, data, ALL, replicated),
    Fault(damage.mark_dirty, files, fits=lambda layout: layout.redundant),
    Fault(damage.change_version, files, ONE, dispersed),
    Fault(damage.mark_bad, files, needs_data=True),
    Fault(damage.rot, data, needs_data=True),
    Fault(damage.remove, shards, weight=2, label="remove-shard"),
    Fault(damage.truncate, shards, needs_data=True, weight=2, label="truncate-shard"),
    Fault(damage.lose_sharded_size, sharded_files, (2, 2, 0), weight=2),
    Fault(damage.lose_append, sharded_files, (2, 2, 0), weight=2),
    Fault(damage.orphan_shard, shards, OFTEN_ALL, weight=2),
    Fault(damage.lose_layout, directories, OFTEN_ALL, distributed),
    Fault(damage.overlap_layout, directories, OFTEN_ALL, distributed),
    Fault(damage.stale_link_file, directories, OFTEN_ALL, distributed),
    Fault(damage.remove_link_file, linked, (2, 2, 1), distributed, weight=6),
    Fault(damage.mismatched_link_file, user_data, OFTEN_ALL, distributed),
    Fault(damage.data_in_link_file, user_data, OFTEN_ALL, distributed, weight=2),
    Fault(damage.duplicate, user_data, OFTEN_ALL, distributed),
    Fault(damage.write_file, parents, (8, 1, 1), weight=2, stage=1),
    Fault(damage.write_tree, parents, ONE, stage=1),
    Fault(damage.copy_file, user_data, ONE, not_dispersed, needs_data=True, stage=1),
    Fault(damage.copy_directory, directories, ONE, stage=1),
    Fault(damage.copy_without_hard_links, lambda truth: ["/"], stage=3),
    Fault(damage.copy_without_xattrs, directories, ONE),
)
NAMES = [fault.name for fault in CATALOGUE]


class Blow(NamedTuple):
    fault: Fault
    place: str
    bricks: list[Brick]
    seed: float

    def strike(self, truth: Truth) -> str:
        """Apply the fault and describe it. An earlier fault may have removed its target."""
        done = []
        for brick in self.bricks:
            try:
                self.fault.apply(damage.Hit(truth, brick, self.place, random.Random(self.seed)))
                done.append(str(brick))
            except FileNotFoundError, FileExistsError:
                done.append(f"{brick} (in part or not at all)")
        path = truth.path_of(self.place)
        target = self.place if path == self.place else f"{self.place} of {path}"
        return f"{self.fault.name} {target} on {', '.join(done)}"


def choose(truth: Truth, draw: random.Random, names: list[str]) -> list[Blow]:
    fitting = [f for f in CATALOGUE if f.name in names and f.fits(truth.layout)]
    found = {targets: targets(truth) for targets in {fault.targets for fault in fitting}}
    paths = {place: truth.path_of(place) for places in found.values() for place in places}
    blows: list[Blow] = []
    for _ in range(draw.choice((1, 2, 2, 3, 3))):
        focus = paths[blows[0].place] if blows and draw.random() < AIMED else "/"
        near = {p for p, path in paths.items() if is_within(path, focus) or is_within(focus, path)}
        options = [
            (f, places) for f in fitting if (places := [p for p in found[f.targets] if p in near])
        ]
        if options:
            ((fault, places),) = draw.choices(options, [fault.weight for fault, _ in options])
            place = draw.choice([p for p in places if paths[p] == focus] * 3 + places)
            blows.append(Blow(fault, place, _victims(truth, draw, fault, place), draw.random()))
    return sorted(blows, key=lambda blow: blow.fault.stage)


def _victims(truth: Truth, draw: random.Random, fault: Fault, place: str) -> list[Brick]:
    home = draw.choice(truth.homes(place) or truth.sets)
    bricks = [brick for brick in home if not (fault.needs_data and brick.arbiter)]
    (count,) = draw.choices((1, 2, len(bricks)), fault.spread)
    return sorted(draw.sample(bricks, min(count, len(bricks))), key=lambda brick: brick.number)
