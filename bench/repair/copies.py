"""Compares the copies of one place in one set with what they were before the faults."""

from collections import Counter
from collections.abc import Callable, Hashable, Iterator

from bench.repair.truth import Truth
from bench.rig.damage.bricks import BAD_FILE, EC_VERSION, SIGNATURE, Brick, Node, State


class Copies:
    def __init__(self, truth: Truth, state: State, place: str, bricks: list[Brick]) -> None:
        self._truth, self._state = truth, state
        self.bricks = bricks
        self.data_bricks = [brick for brick in bricks if not brick.arbiter]
        self.true = {brick: truth.sound[brick].names[place] for brick in bricks}
        self.named = {brick: node for brick in bricks if (node := state[brick].entry(place))}
        self.original = self.true[bricks[0]]

    @classmethod
    def of(cls, truth: Truth, state: State, path: str) -> list[Copies]:
        """Return the copies of a true file and its shards, or of a directory in each set."""
        places = truth.places(path)
        return [cls(truth, state, place, home) for place in places for home in truth.homes(place)]

    def inodes(self, brick: Brick) -> list[Node]:
        """Return what the brick has under the name and under the true gfid, which can differ."""
        found = (self.named.get(brick), self._state[brick].handles.get(self.original.gfid))
        return list({node.inode: node for node in found if node}.values())

    def having(self, *aspects: str) -> list[Brick]:
        """Return the bricks that have the name, and on which these aspects are right."""
        return [
            brick
            for brick in self.named
            if not any(
                set(aspects).intersection(node.differences(self.true[brick]))
                for node in self.inodes(brick)
            )
        ]

    def right(self) -> list[Brick]:
        if self.original.is_directory:  # Any gfid is as good as another.
            return self.having("attributes")
        return self.having("gfid", "attributes", "data")

    def wrong_inodes(self) -> Iterator[tuple[Brick, Node]]:
        for brick in self.bricks:
            true = self.true[brick]
            yield from ((brick, node) for node in self.inodes(brick) if node.data != true.data)

    def accused(self) -> set[Brick]:
        """Return the bricks that a pending mark, a bad-file mark or an odd version speaks against."""
        nodes = [(brick, node) for brick in self.bricks for node in self.inodes(brick)]
        found = {brick for brick, node in nodes if BAD_FILE in node.xattrs}
        for brick in self.bricks:
            mark = f"trusted.afr.{self._truth.volume}-client-{brick.number}"
            if any(any(node.xattrs.get(mark, b"")) for _, node in nodes):
                found.add(brick)
        versions = {brick: node.xattrs.get(EC_VERSION, b"") for brick, node in nodes}
        return found | {b for b, version in versions.items() if version < max(versions.values())}

    def has_misleading_signature(self) -> bool:
        return any(
            SIGNATURE in node.xattrs
            and (
                self._truth.signatures_are_stale
                or node.xattrs[SIGNATURE] != self.true[brick].xattrs.get(SIGNATURE)
            )
            for brick, node in self.wrong_inodes()
        )

    def is_outvoted(
        self,
        voters: list[Brick],
        value: Callable[[Node], Hashable],
        is_loss: Callable[[Node], bool] = lambda node: False,
    ) -> bool:
        """Return whether more copies agree on a wrong value than have the true one.

        A value that `is_loss` of data is evidence in itself, and so is another gfid. Marks count
        against true copies only if those are no majority. A name that is separate from its link has
        no vote, because it falls behind in the same way whenever clients write through the link.
        """
        true = value(self.original)
        right = {b for b in voters if any(value(node) == true for node in self.inodes(b)[-1:])}
        wrong = Counter(
            value(node)
            for brick in voters
            if brick not in right
            for node in self.inodes(brick)[-1:]
            if node.gfid in (self.original.gfid, "") or node.is_directory
            if not is_loss(node)
        )
        trusted = right if 2 * len(right) > len(voters) else right - self.accused()
        return not right or max(wrong.values(), default=0) > len(trusted)
