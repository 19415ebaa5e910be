"""Starts a quick check of this peer's volumes after its machine has crashed or lost power.

Bricks do not flush directories. The last renames and deletions can therefore survive on some
copies only, without any mark for self-heal.
"""

from __future__ import annotations

import asyncio
import contextlib
from pathlib import Path

import msgspec
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.monitoring import conditions
from gd2raft.core.plan import CommandError
from gd2raft.durable_files import write_durably
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.check import commands, records

FILE = "check-after-crash.json"
BOOT_ID = Path("/proc/sys/kernel/random/boot_id")
SETTLE_S, COMMAND_S = 30.0, 60.0


class Note(msgspec.Struct, frozen=True):
    """`boot` is the machine's boot while the daemon runs, and `due` the volumes to check."""

    boot: str = ""
    due: tuple[str, ...] = ()


class AfterCrash:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._path = context.state_dir / FILE
        self._note: Note | None = None

    async def reconcile(self) -> float | None:
        if self._note is None:
            return await self._begin()
        due = [name for name in self._note.due if not await self._start_check(name)]
        await self._save(replace(self._note, due=tuple(due)))
        return SETTLE_S if due else None

    async def stop(self) -> None:
        if self._note is not None:
            await self._save(replace(self._note, boot=""))
            self._note = None

    async def _begin(self) -> float | None:
        view = self._context.view()
        if not (own := view.bricks_of(self._context.peer_id).volumes):
            return None
        boot, before = await asyncio.to_thread(self._read)
        due = set(before.due)
        if before.boot not in ("", boot):
            volumes = filter(None, map(view.volume, own))
            due |= {v.name for v in volumes if _is_started(v) and v.kind != "distribute"}
        await self._save(Note(boot, tuple(sorted(due))))
        return SETTLE_S if due else None

    async def _start_check(self, name: str) -> bool:
        """Return False if the check has to wait, because it would be incomplete now."""
        view = self._context.view()
        if (volume := view.volume(name)) is None or not _is_started(volume):
            return True
        found = (c for peer in volume.peer_ids() for c in conditions.stored(view, peer).found)
        healing = any(c.code == "HEAL_PENDING" and c.volume == name for c in found)
        if healing or conditions.lost_bricks(view, volume.bricks()):
            return False
        if (run := records.run_of(view, name)) is not None and run.is_running:
            return not run.paths  # Another peer that lost power may have started it.
        try:
            request = commands.VolumeCheck(volume=name)
            await self._context.run_command(commands.CHECK.name, request, COMMAND_S)
        except CommandError:
            return False
        return True

    def _read(self) -> tuple[str, Note]:
        boot, note = "", Note()
        with contextlib.suppress(OSError, msgspec.MsgspecError):
            boot = BOOT_ID.read_text().strip()
            note = msgspec.json.decode(self._path.read_bytes(), type=Note)
        return boot, note

    async def _save(self, note: Note) -> None:
        if note != self._note:
            self._note = note
            with contextlib.suppress(OSError):  # Health reports a full state disk.
                await asyncio.to_thread(write_durably, self._path, msgspec.json.encode(note))


def _is_started(volume: model.Volume) -> bool:
    return volume.state is model.VolumeState.STARTED


CONTROLLER = Controller(
    name="check after a crash",
    reconcile=lambda context: context.instance(AfterCrash).reconcile(),
    watches_own_volumes=True,
    stop=lambda context: context.instance(AfterCrash).stop(),
)
