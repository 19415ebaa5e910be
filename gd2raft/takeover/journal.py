"""How far the takeover of this peer is: one small file in gd2raft's state folder, replaced as a whole.

Whose the peer is at a boot is decided by one rename of glusterd's volfile (services.py), not here.
"""

from __future__ import annotations

from pathlib import Path
from typing import Literal

import msgspec

from gd2raft.durable_files import write_durably
from gd2raft.takeover import services

FILE = "takeover.json"

Phase = Literal["glusterd", "gd2raft", "finished"]


class Journal(msgspec.Struct, frozen=True, kw_only=True):
    """`phase`: whose the peer is, or is to become. `pool`: that it went to.

    `workdir`, `volfile`, `command`: of the glusterd that ran here. `checked`: nothing stood against
    the takeover that is being made. `joins`: the pool is another peer's, whose keys this one has.
    `quorum`: volumes whose server quorum is off on the way (quorum.py). `own_names`: by which the
    others know this peer; `order`: their ids, as glusterd lists them. `quotas`: quota.conf by
    volume, as glusterd left it; `gluster volume quota list` has it overwritten.
    """

    phase: Phase
    pool: str
    workdir: str
    volfile: str
    command: tuple[str, ...] = ()
    checked: bool = False
    joins: bool = False
    quorum: tuple[str, ...] = ()
    own_names: tuple[str, ...] = ()
    order: tuple[str, ...] = ()
    quotas: dict[str, bytes] = {}

    def is_gd2rafts(self) -> bool:
        """Also in the moment before the rename, and when a package has put the volfile back."""
        went = self.phase != "glusterd" and not services.glusterd_runs()
        return went or services.is_gd2rafts(Path(self.volfile))


class TakeoverRefused(Exception):
    """It can't be done, or not now: says why, and what to do."""


class JournalError(Exception):
    """The journal can't be read or written: names the file."""


def load(state: Path) -> Journal | None:
    """None: nothing was begun. Raises JournalError."""
    try:
        return msgspec.json.decode((state / FILE).read_bytes(), type=Journal)
    except FileNotFoundError:
        return None
    except (OSError, msgspec.MsgspecError) as error:
        raise JournalError(
            f"{state / FILE} can't be read: {error}; restore it from a backup, or remove it: "
            "`gd2 takeover undo` can write glusterd's folder anew"
        ) from error


def save(state: Path, journal: Journal) -> Journal:
    try:
        write_durably(state / FILE, msgspec.json.format(msgspec.json.encode(journal)) + b"\n")
    except OSError as error:
        raise JournalError(f"{state / FILE} can't be written: {error.strerror}") from error
    return journal
