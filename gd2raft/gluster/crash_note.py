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
WRITEBACK_S = 600.0
"""Older writes are assumed to be on the disk. Linux begins to store them after 30 seconds."""


class Note(msgspec.Struct, frozen=True):
    """`boot` is the machine's boot while the daemon runs, and is empty after a clean stop.

    `due` has the volumes that need a check which the pool does not know of yet.
    `changed_since` is the time from which their bricks may have lost writes, by this peer's clock.
    It follows from the file's time, which the daemon renews while it runs.
    """

    boot: str = ""
    due: tuple[str, ...] = ()
    changed_since: float = 0.0


def read(state_dir: Path) -> tuple[Note, bool]:
    """Return the note for this boot, and whether the machine has crashed since it was saved."""
    boot, saved, alive_at = "", Note(), 0.0
    with contextlib.suppress(OSError, msgspec.MsgspecError):
        boot = BOOT_ID.read_text().strip()
        alive_at = (state_dir / FILE).stat().st_mtime
        saved = msgspec.json.decode((state_dir / FILE).read_bytes(), type=Note)
    since = (saved.changed_since if saved.due else 0.0) or alive_at - WRITEBACK_S
    return Note(boot, saved.due, since), saved.boot not in ("", boot)


def unchecked(view: model.View, peer_id: str, note: Note, crashed: bool) -> tuple[str, ...]:
    """Return the names of the volumes whose copies on this peer may have lost changes."""
    volumes = started_volumes(view, [peer_id]) if crashed or note.due else ()
    redundant = (volume.name for volume in volumes if volume.kind != "distribute")
    return tuple(sorted(name for name in redundant if crashed or name in note.due))
