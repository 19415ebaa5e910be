"""An index of one peer's bricks, which can grow without reading its existing claims again."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from gd2raft.core.records import BrickClaim


class PeerBricks(NamedTuple):
    """The bricks on one peer.

    `claims` maps each brick's path to its claim. `volumes` names the volumes that own the bricks.
    `leaving` lists the paths of bricks that have already been removed from their volume.
    """

    claims: Mapping[str, BrickClaim]
    volumes: frozenset[str]
    leaving: tuple[str, ...]


class BrickIndex(NamedTuple):
    """The bricks on one peer, and their paths grouped by parent directory."""

    bricks: PeerBricks
    by_parent: Mapping[str, tuple[str, ...]]

    def with_claims(self, changed: Mapping[str, BrickClaim]) -> BrickIndex:
        """Return a copy with new or updated claims. No brick may have changed its volume."""
        old = self.bricks
        added: dict[str, list[str]] = {}
        for path in changed:
            if path not in old.claims:
                added.setdefault(path.rpartition("/")[0], []).append(path)
        grown = {at: self.by_parent.get(at, ()) + tuple(paths) for at, paths in added.items()}
        claims, volumes = {**old.claims, **changed}, {c.volume for c in changed.values()}
        bricks = PeerBricks(
            claims,
            old.volumes if volumes <= old.volumes else old.volumes | volumes,
            tuple(sorted(path for path in {*old.leaving, *changed} if claims[path].leaving)),
        )
        return BrickIndex(bricks, {**self.by_parent, **grown})


NO_BRICKS = BrickIndex(PeerBricks({}, frozenset(), ()), {})
