"""What the judge knows about a round, and the repair does not."""

from dataclasses import dataclass, field

from bench.integrity.volume_types import VolumeType
from bench.repair.history import Change
from bench.rig.damage.bricks import SHARDS, Brick, Image, Node, State, Tree, is_within


@dataclass
class Truth:
    """A path is a user's name. A place is a name on the bricks, which can also be a shard."""

    volume: str
    layout: VolumeType
    tree: Tree
    """What a mount must show."""
    sound: State
    """The bricks just before the faults."""
    earlier: State = field(default_factory=dict)
    """The bricks before the later changes of the history."""
    changes: list[Change] = field(default_factory=list)
    signatures_are_stale: bool = False
    is_crawled: bool = False
    """Whether a crawler of bitrot detection or quota may run. Its lookups give foreign files a gfid."""
    foreign: set[str] = field(default_factory=set)
    """The paths of `tree` that were written directly into a brick."""
    aliases: dict[str, str] = field(default_factory=dict)
    """The true path for each other name that a fault gave to a directory. Either is acceptable."""

    @property
    def sets(self) -> list[list[Brick]]:
        bricks, width = list(self.sound), self.layout.width
        return [bricks[first : first + width] for first in range(0, len(bricks), width)]

    def homes(self, place: str) -> list[list[Brick]]:
        """Return the sets that hold a place: all for a directory, and one for a file."""
        return [bricks for bricks in self.sets if self.sound[bricks[0]].entry(place)]

    def duplicates(self, state: State, place: str) -> list[Brick]:
        """Return the bricks that have a file although it belongs to another set."""
        own = {brick for home in self.homes(place) for brick in home}
        return [brick for brick in state if own and brick not in own and state[brick].entry(place)]

    def original(self, place: str) -> Node | None:
        return next(filter(None, (image.entry(place) for image in self.sound.values())), None)

    def places(self, path: str) -> list[str]:
        if (node := self.original(path)) is None:
            return []
        names = {name for image in self.sound.values() for name in image.names}
        return [path, *sorted(n for n in names if n.startswith(f"{SHARDS}/{node.gfid}."))]

    def path_of(self, place: str) -> str:
        """Return the true path for a shard, a `<gfid:GFID>` or a name below an alias."""
        if not place.startswith((f"{SHARDS}/", "<gfid:")):
            return self.canonical(place)
        gfid = place.removeprefix(f"{SHARDS}/").removeprefix("<gfid:")[:36]
        for image in self.sound.values():
            for name, node in image.names.items():
                if node.gfid == gfid and name != place:
                    return self.path_of(name)
        return place

    def names_of(self, path: str) -> list[str]:
        """Return all hard links of a true file."""
        inode = self.tree[path].inode
        return [name for name, node in self.tree.items() if node.inode == inode]

    def canonical(self, path: str) -> str:
        for _ in self.aliases:
            for alias, true in self.aliases.items():
                if is_within(path, alias):
                    path = true + path.removeprefix(alias)
        return path

    def without_aliases(self, state: State) -> State:
        """Return the bricks as if all directories had their true names."""

        def renamed(image: Image) -> Image:
            moved = {self.canonical(name): node for name, node in image.names.items()}
            stayed = {name: node for name, node in image.names.items() if name in moved}
            return image._replace(names=moved | stayed)

        return {brick: renamed(image) for brick, image in state.items()}
