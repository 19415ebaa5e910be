"""An index of one peer's bricks, which can change without reading its other claims again."""

import bisect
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

    def with_claims(self, changed: Mapping[str, BrickClaim | None]) -> BrickIndex:
        """Return a copy with new or updated claims, and without those that are None."""
        old, claims = self.bricks, _copy(self.bricks.claims)
        before = {path: claims[path] for path in changed if path in claims}
        after = {path: claim for path, claim in changed.items() if claim is not None}
        for path in before.keys() - after.keys():
            del claims[path]
        claims |= after
        by_volume = _regrouped(self.by_volume, before, after, lambda _, claim: claim.volume)
        marked = {
            p: claims[p] for p in (*old.leaving, *self.aliases.values()) if p in claims
        } | after
        return BrickIndex(
            PeerBricks(
                claims,
                old.volumes if by_volume is self.by_volume else frozenset(by_volume),
                tuple(sorted(path for path, claim in marked.items() if claim.leaving)),
            ),
            _regrouped(self.by_parent, before, after, lambda path, _: path.rpartition("/")[0]),
            by_volume,
            {claim.alias: path for path, claim in marked.items() if claim.alias},
        )


def _copy[T](mapping: Mapping[str, T]) -> dict[str, T]:
    """After any deletion, `dict()` inserts each key again, whereas `copy` clones the table."""
    return mapping.copy() if isinstance(mapping, dict) else dict(mapping)


def _regrouped(
    groups: Groups,
    before: Mapping[str, BrickClaim],
    after: Mapping[str, BrickClaim],
    group_of: Callable[[str, BrickClaim], str],
) -> Groups:
    """Return the groups with the paths of `after` in place of those of `before`, each in order."""
    old, new = ({(group_of(p, c), p) for p, c in claims.items()} for claims in (before, after))
    if old == new:
        return groups
    touched = {name: list(groups.get(name, ())) for name in sorted({n for n, _ in old ^ new})}
    for name, path in old - new:
        del touched[name][bisect.bisect_left(touched[name], path)]
    for name, path in sorted(new - old):
        bisect.insort(touched[name], path)
    result = _copy(groups)
    result |= {name: tuple(paths) for name, paths in touched.items()}
    for name in (name for name, paths in touched.items() if not paths):
        del result[name]
    return result


NO_BRICKS = BrickIndex(PeerBricks({}, frozenset(), ()), {}, {})
