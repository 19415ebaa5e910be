"""An index of one peer's bricks, which can grow without reading its existing claims again."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from gd2raft.core.records import BrickClaim


class PeerBricks(NamedTuple):
    """The bricks on one peer.

    `claims` maps each brick's path to its claim. `volumes` names the volumes that own the bricks.
    `leaving` lists the paths of bricks that have already been removed from their volume.
    `by_parent` groups the paths by their parent directory.
    """

    claims: Mapping[str, BrickClaim]
    volumes: frozenset[str]
    leaving: tuple[str, ...]
    by_parent: Mapping[str, tuple[str, ...]] = {}

    def with_claims(self, changed: Mapping[str, BrickClaim]) -> PeerBricks:
        """Return a copy with new or updated claims. No brick may have changed its volume."""
        added: dict[str, list[str]] = {}
        for path in changed:
            if path not in self.claims:
                added.setdefault(path.rpartition("/")[0], []).append(path)
        grown = {at: self.by_parent.get(at, ()) + tuple(paths) for at, paths in added.items()}
        claims, volumes = {**self.claims, **changed}, {c.volume for c in changed.values()}
        return PeerBricks(
            claims,
            self.volumes if volumes <= self.volumes else self.volumes | volumes,
            tuple(sorted(path for path in {*self.leaving, *changed} if claims[path].leaving)),
            {**self.by_parent, **grown},
        )


NO_BRICKS = PeerBricks({}, frozenset(), ())
