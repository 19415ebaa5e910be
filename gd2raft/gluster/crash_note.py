"""The file from which a daemon learns that its machine has crashed or lost power."""

from __future__ import annotations

import contextlib
from pathlib import Path

import msgspec

from gd2raft.core import model
from gd2raft.core.volumes.brick_survey import started_volumes

FILE = "check-after-crash.json"
BOOT_ID = Path("/proc/sys/kernel/random/boot_id")
CHECK_PENDING = "CHECK_PENDING"


class Note(msgspec.Struct, frozen=True):
    """`boot` is the machine's boot while the daemon runs, and is empty after a clean stop.

    `due` has the volumes that need a check which the pool does not know of yet.
    """

    boot: str = ""
    due: tuple[str, ...] = ()


def read(state_dir: Path) -> tuple[Note, bool]:
    """Return the note for this boot, and whether the machine has crashed since it was saved."""
    boot, saved = "", Note()
    with contextlib.suppress(OSError, msgspec.MsgspecError):
        boot = BOOT_ID.read_text().strip()
        saved = msgspec.json.decode((state_dir / FILE).read_bytes(), type=Note)
    return Note(boot, saved.due), saved.boot not in ("", boot)


def unchecked(view: model.View, peer_id: str, note: Note, crashed: bool) -> tuple[str, ...]:
    """Return the names of the volumes whose copies on this peer may have lost changes."""
    volumes = started_volumes(view, [peer_id]) if crashed or note.due else ()
    redundant = (volume.name for volume in volumes if volume.kind != "distribute")
    return tuple(sorted(name for name in redundant if crashed or name in note.due))
