"""The file from which a daemon learns that its machine has crashed or lost power."""

import contextlib
from pathlib import Path

import msgspec

from gd2raft.core import model
from gd2raft.core.copies.brick_survey import started_volumes
from gd2raft.core.restored_bricks.generations import Ended

FILE = "check-after-crash.json"
BOOT_ID = Path("/proc/sys/kernel/random/boot_id")
CHECK_PENDING = "CHECK_PENDING"
BOOTS_KEPT = 16
WRITEBACK_S = 600.0
"""Older writes are assumed to be on the disk. Linux begins to store them after 30 seconds."""


class Note(msgspec.Struct, frozen=True):
    """`boot` is the machine's boot while the daemon runs, and is empty after a clean stop.

    `due` has the volumes that need a check which the pool does not know of yet.
    `changed_since` is the time from which their bricks may have lost writes, by this peer's clock.
    It follows from the file's time, which the daemon renews while it runs.
    `earlier` has that file time for each boot that crashed, and None for one that ended cleanly.
    `unproven` means that the checks are due because a note could not be read.
    """

    boot: str = ""
    due: tuple[str, ...] = ()
    changed_since: float = 0.0
    earlier: dict[str, float | None] = {}
    unproven: bool = False

    def stopped(self) -> Note:
        return msgspec.structs.replace(self, boot="", earlier={**self.earlier, self.boot: None})


def boot_id() -> str:
    with contextlib.suppress(OSError):
        return BOOT_ID.read_text().strip()
    return ""


def read(state_dir: Path) -> tuple[Note, bool]:
    """Return the note for this boot, and whether the machine may have crashed since it was saved."""
    boot, saved, alive_at = boot_id(), Note(), 0.0
    try:
        alive_at = (state_dir / FILE).stat().st_mtime
        saved = msgspec.json.decode((state_dir / FILE).read_bytes(), type=Note)
    except FileNotFoundError:
        pass
    except OSError, UnicodeError, msgspec.MsgspecError:
        return Note(boot, changed_since=alive_at - WRITEBACK_S, unproven=True), True
    since = (saved.changed_since if saved.due else 0.0) or alive_at - WRITEBACK_S
    boots = {**saved.earlier, saved.boot: alive_at}
    earlier = [each for each in boots.items() if each[0] not in ("", boot)][-BOOTS_KEPT:]
    unproven = saved.unproven and bool(saved.due)
    return Note(boot, saved.due, since, dict(earlier), unproven), saved.boot not in ("", boot)


def lost_since(note: Note, run: Ended) -> float | None:
    """Return the time from which a run in an earlier boot may have lost writes, if it may have."""
    if (alive_at := note.earlier.get(run.boot, 0.0)) is None:
        return None
    booted_at = run.booted_at if run.booted_at <= run.at + 1 else 0.0  # The clock was set back.
    return max(max(run.at, alive_at) - WRITEBACK_S, booted_at)


def unchecked(view: model.View, peer_id: str, note: Note, crashed: bool) -> tuple[str, ...]:
    """Return the names of the volumes whose copies on this peer may have lost changes."""
    volumes = started_volumes(view, [peer_id]) if crashed or note.due else ()
    redundant = (volume.name for volume in volumes if volume.kind != "distribute")
    return tuple(sorted(name for name in redundant if crashed or name in note.due))
