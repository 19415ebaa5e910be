"""What a rule or a plan can find, short of a refusal.

A plain string is a remark, which holds nobody up. A `Harm` stops every caller until it is accepted
(consent.py). It needs evidence about this pool at this moment. A risk that every use of a command
has is only a remark, and so is whatever the command is meant to do.
"""

import enum
from typing import NamedTuple


class Kind(enum.StrEnum):
    """The names by which harms are accepted. They are stable."""

    LOSS = "loss"
    OPEN_FILES = "open-files"
    MOUNTS = "mounts"
    SPLIT_BRAIN = "split-brain"
    POWER_CUT = "power-cut"
    EXPOSURE = "exposure"

    @property
    def can_stand(self) -> bool:
        """Whether a setting may accept it for all future commands."""
        return self is not Kind.LOSS


MEANINGS = {
    Kind.LOSS: "The command would give up the only copy of some data, copy known damage over good "
    "data, or start a copy that cannot fit.",
    Kind.OPEN_FILES: "Mounts would get a new graph while a program keeps a file open for reading "
    "and writing. A database or a disk image can then lose changes.",
    Kind.MOUNTS: "A running mount would be closed, or would lose bricks that it needs.",
    Kind.SPLIT_BRAIN: "The copies of a set could diverge, because it has no quorum. Either a new "
    "volume has only two copies, or some clients would write to only a part of the set.",
    Kind.POWER_CUT: "A new brick would be on a file system where a power cut can undo synced "
    "renames and deletions, and with them saved files and the commits of a database.",
    Kind.EXPOSURE: "A secret would be sent unencrypted, or clients could write outside their "
    "volume.",
}
"""The rows of the table in docs/reference/harms.md."""


class Harm(NamedTuple):
    """The command would lose or corrupt data, expose a secret or end a running mount.

    `advice` says how to avoid that. `code` is the error code of the refusal, and lets a word with a
    narrower meaning, such as a command's `force`, accept this harm and no other of its kind.
    `subjects` identifies what is harmed, if the text can change while the harm stays the same.
    `volume` is filled in from the effect. `can_wait` means that the daemon repeats the command until
    the harm has gone. Nobody is held up then, so no standing consent applies.
    """

    text: str
    advice: str = ""
    kind: Kind = Kind.LOSS
    code: str = "needs-consent"
    subjects: tuple[str, ...] = ()
    volume: str = ""
    can_wait: bool = False


Concern = str | Harm
