"""A verdict names one kind of damage at a path, and the action that would repair it."""

from collections.abc import Iterable
from typing import Any, Literal

import msgspec
from msgspec.structs import replace

Remedy = Literal[
    "",
    "unprotect",  # Clear the flags that keep self-heal from writing.
    "move",  # Rename a directory to `target`.
    "remove",  # Set the name aside, with its file unless that has another name.
    "merge",  # Give a directory the gfid of the others with its name.
    "adopt",  # Give a gfid to something that was put into the brick directly.
    "label",  # Give a copy its right gfid again.
    "link",  # Restore the link in .glusterfs.
    "relink",  # Make the name a hard link to the file in .glusterfs again.
    "name",  # Give the name to a copy that the brick has under another name or none.
    "import",  # Copy a file into the volume through a mount, and set the original aside.
    "promote",  # Turn a link file that holds data into the file itself.
    "align",  # Give fragments that fit each other the same version.
    "attributes",  # Copy the owner, the mode and the extended attributes.
    "data",  # Keep the differing ranges, and mark the copy for self-heal.
    "unmark",  # Clear the mark of bitrot detection.
    "rebuild",  # Set the copy aside, and create it again.
    "create",  # Create a copy, and let self-heal fill it.
    "index",  # Put existing marks on self-heal's list.
    "spread",  # Let the distribute layer create directories, hash ranges and link files.
    "recount",  # Correct quota's counts.
]
"""The actions, in the order in which they are carried out at one path."""
ADDITIVE = ("", "adopt", "label", "link", "name", "import", "create", "spread", "recount")
"""These replace nothing."""

Question = Literal["", "names", "data", "attributes", "sets"]
"""What an administrator's choice would settle."""
Loss = Literal["", "remnant", "name", "version", "file"]
"""What leaves the volume and exists nowhere else. No client can reach a remnant."""
Clearance = Literal["", "asked", "unasked"]
"""Whether an action may run in a repair that somebody has asked for, or also in an automatic one."""

CHOSEN = "you chose it"
UNVERIFIED = (
    "The data could not be verified, because only as many fragments are left as a read needs."
)


class Verdict(msgspec.Struct, frozen=True, omit_defaults=True):
    """`bad` are the copies to change, or without a `remedy` all that disagree.

    doubt: What the proof lacks, whether or not that prevents the repair.
    chosen: Whether the action rests on a choice instead of a proof.
    basis: Identifies what is given up, so that a choice never applies to anything newer. A
        deeper look only appends to it.
    target: See `paths`.
    cleared: Only the gate sets this.
    """

    kind: str
    detail: str
    bad: tuple[int, ...]
    remedy: Remedy = ""
    good: tuple[int, ...] = ()
    proof: str = ""
    doubt: str = ""
    question: Question = ""
    chosen: bool = False
    loss: Loss = ""
    basis: str = ""
    gfid: str = ""
    directory: bool = False
    target: str = ""
    cleared: Clearance = ""

    def within_set(self, width: int) -> Verdict:
        """Number the bricks by their positions in their set."""
        bad = tuple(brick % width for brick in self.bad)
        good = tuple(brick % width for brick in self.good)
        return replace(self, bad=bad, good=good)

    @property
    def paths(self) -> list[str]:
        """The name that the action gives, after the former name of a directory that it moves."""
        return self.target.split("\0") if self.target else []

    @property
    def is_proven(self) -> bool:
        """Whether the action needs nobody's judgement, so that a schedule may carry it out."""
        judged = self.remedy in ("move", "merge", "adopt", "import") or self.kind == "orphan"
        return not (judged or self.chosen or self.loss or self.doubt)


class Choice(msgspec.Struct, frozen=True):
    """The bricks whose copies an administrator trusts. `overrides` prefers them even to a proof."""

    bricks: frozenset[int] = frozenset()
    overrides: bool = False


def verdict(
    kind: str,
    detail: str,
    bad: Iterable[int],
    remedy: Remedy = "",
    good: Iterable[int] = (),
    **more: Any,
) -> Verdict:
    more.setdefault("chosen", more.get("proof") == CHOSEN)
    return Verdict(kind, detail, tuple(sorted(bad)), remedy, tuple(sorted(good)), **more)


def withheld(action: Verdict) -> Verdict:
    return replace(action, remedy="", loss="", basis="")
