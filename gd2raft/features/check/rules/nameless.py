"""Judges a file that has no name on any brick of its set, but still has links in .glusterfs.

A client's deletion removes the link from a majority of the bricks. So the links of a minority are a
remnant, whereas those of a majority mean that somebody has removed the name on the bricks.
"""

from collections.abc import Collection, Iterable, Iterator

from msgspec.structs import replace

from gd2raft.core.copies.entries import SetShape
from gd2raft.features.check.rules.gate.clearance import clear_nameless
from gd2raft.features.check.rules.sites import Option
from gd2raft.features.check.rules.verdicts import CHOSEN, Choice, Verdict, verdict

STUCK = "the file has no name on any brick, so it can be neither healed nor deleted"
UNNAMED = "the file's name was removed from the bricks, but its data is still there"


def judge(
    shape: SetShape, gfid: str, holders: Collection[int], *, is_file: bool, free_name: str
) -> Verdict:
    """`is_file` means that it is no directory, no link file, and no other set has it.

    `free_name` is its recorded path, if that is free.
    """
    if len(holders) < shape.quorum() or not is_file:
        proposed = verdict("orphan", STUCK, holders, "remove", gfid=gfid, loss="remnant")
    elif free_name:
        proposed = verdict("orphan", UNNAMED, holders, "name", gfid=gfid, target=free_name)
    else:
        proposed = verdict("orphan", UNNAMED, holders, gfid=gfid, question="names")
    return clear_nameless(shape, proposed, is_file=is_file)


def options(shape: SetShape, problem: Verdict, bricks: Iterable[int]) -> Iterator[Option]:
    """Yield the choices for a file whose name is taken. `bricks` are those of its set."""
    chosen = replace(problem, chosen=True, proof=CHOSEN)
    kept = replace(chosen, remedy="name", target=f"/found-{problem.gfid}")
    given_up = replace(chosen, remedy="remove", loss="file")
    for brick in bricks:
        action = clear_nameless(shape, kept if brick in problem.bad else given_up, is_file=True)
        yield Option(Choice(frozenset({brick})), (action,))
