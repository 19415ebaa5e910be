"""The progress of this peer's takeover, kept in one small file in the state directory.

The file is always replaced as a whole. It does not decide which daemon starts at boot. The guard
against glusterd decides that (see services.py).
"""

from pathlib import Path
from typing import Literal

import msgspec

from gd2raft.core.glusterd import takeover
from gd2raft.durable_files import write_durably
from gd2raft.gluster import glusterd_guard
from gd2raft.takeover import services

FILE = takeover.JOURNAL

Phase = Literal["glusterd", "gd2raft", "finished"]


class Renaming(msgspec.Struct, frozen=True):
    """A logical volume, with the names that it has under gd2raft and under glusterd."""

    uuid: str
    ours: str
    theirs: str


class Journal(msgspec.Struct, frozen=True, kw_only=True):
    """The recorded state of a takeover.

    phase      the daemon that manages this peer or is about to, or "finished"
    pool       the id of the pool that this peer moved to
    workdir    the working directory of the glusterd that ran here
    volfile    the path of that glusterd's volfile
    command    that glusterd's command line
    checked    True if the checks passed for the current takeover
    joins      True if another peer created the pool and this peer has fetched its keys
    quorum     the volumes whose server quorum is temporarily off (see quorum.py)
    own_names  the names by which the other peers know this peer
    order      the ids of the peers, in the order in which glusterd lists them
    quotas     each volume's quota.conf as glusterd left it, because `gluster volume quota list`
               causes that file to be overwritten
    renamed    the logical volumes that an undo has renamed, which the pool knows by their old names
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
    renamed: tuple[Renaming, ...] = ()

    def is_gd2rafts(self) -> bool:
        """Return whether gd2raft manages this peer.

        This is also true just before the guard is installed, and if someone has deleted it.
        """
        went = self.phase != "glusterd" and not services.glusterd_runs()
        return went or glusterd_guard.is_marked(Path(self.workdir))


class TakeoverRefused(Exception):
    """The command cannot run, at least not now. The message says why and what to do."""


class JournalError(Exception):
    """The journal cannot be read or written. The message names the file."""


def load(state: Path) -> Journal | None:
    """Return the journal, or None if no takeover was started. Raises JournalError."""
    try:
        return msgspec.json.decode((state / FILE).read_bytes(), type=Journal)
    except FileNotFoundError:
        return None
    except (OSError, msgspec.MsgspecError) as error:
        raise JournalError(
            f"{state / FILE} can't be read: {error}; restore it from a backup, or remove it, "
            "because `gd2 takeover undo` can recreate glusterd's working directory without it"
        ) from error


def save(state: Path, journal: Journal) -> Journal:
    try:
        write_durably(state / FILE, msgspec.json.format(msgspec.json.encode(journal)) + b"\n")
    except OSError as error:
        raise JournalError(
            f"{state / FILE} can't be written: {error.strerror}; make sure that its disk is "
            "writable and has free space, and repeat this command"
        ) from error
    return journal
