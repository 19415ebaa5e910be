"""An index of one peer's bricks, which can grow without reading its existing claims again."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import NamedTuple

from gd2raft.core.records import BrickClaim

Groups = Mapping[str, tuple[str, ...]]


class PeerBricks(NamedTuple):
    """The bricks on one peer.

    `claims` maps each brick's path to its claim. `volumes` names the volumes that own the bricks.
    `leaving` lists the paths of bricks that have already been removed from their volume.
    """

    claims: Mapping[str, BrickClaim]
    volumes: frozenset[str]
    leaving: tuple[str, ...]


class BrickIndex(NamedTuple):
    """The bricks on one peer, and their paths grouped by parent directory and by volume."""

    bricks: PeerBricks
    by_parent: Groups
    by_volume: Groups
    aliases: Mapping[str, str] = {}
    """Maps each alias to the path of its brick."""

    def with_claims(self, changed: Mapping[str, BrickClaim]) -> BrickIndex:
        """Return a copy with new or updated claims. No brick may have changed its volume."""
        old = self.bricks
        added = [path for path in changed if path not in old.claims]
        claims, volumes = {**old.claims, **changed}, {c.volume for c in changed.values()}
        bricks = PeerBricks(
            claims,
            old.volumes if volumes <= old.volumes else old.volumes | volumes,
            tuple(sorted(path for path in {*old.leaving, *changed} if claims[path].leaving)),
        )
        return BrickIndex(
            bricks,
            _grown(self.by_parent, added, lambda path: path.rpartition("/")[0]),
            _grown(self.by_volume, added, lambda path: claims[path].volume),
            {claims[p].alias: p for p in (*self.aliases.values(), *changed) if claims[p].alias},
        )


def _grown(groups: Groups, paths: list[str], group_of: Callable[[str], str]) -> Groups:
    added: dict[str, list[str]] = {}
    for path in paths:
        added.setdefault(group_of(path), []).append(path)
    grown = {name: groups.get(name, ()) + tuple(new) for name, new in added.items()}
    return {**groups, **grown} if grown else groups


NO_BRICKS = BrickIndex(PeerBricks({}, frozenset(), ()), {}, {})
