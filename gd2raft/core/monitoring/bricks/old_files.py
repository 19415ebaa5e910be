"""Findings about the files that refills have set aside."""

from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.core.findings import About, Finding, brick_name
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.bricks.codes import (
    BRICK_FULL,
    OLD_FILES,
    OLD_FILES_ADVICE,
    OLD_FILES_FILL_BRICK,
)
from gd2raft.core.restored_bricks import restored_copies
from gd2raft.core.restored_bricks.restored_copies import OldFiles
from gd2raft.core.storage.placement import shown
from gd2raft.core.volumes.brick_layout import SET_ASIDE_DIRECTORY
from gd2raft.core.wording import counted


def find(view: model.View) -> Iterator[Finding]:
    for volume, brick, old in restored_copies.old_files(view):
        name = brick_name(view, brick)
        is_full = any(each.code == BRICK_FULL.name for each in conditions.of_brick(view, brick))
        code = OLD_FILES_FILL_BRICK if is_full else OLD_FILES
        what = (
            f"volume {volume.name}: {'the full ' if is_full else ''}brick {name} keeps "
            f"{counted(old.files, 'old file')} ({shown(old.size)}) in {SET_ASIDE_DIRECTORY}"
            + _examples(old)
        )
        purge = restored_copies.command(view, volume, brick, "purge")
        place = name, brick.peer_id, volume.name
        yield Finding(code, what, About.BRICK, *place, do=f"{OLD_FILES_ADVICE}: {purge}", run=purge)


def _examples(old: OldFiles) -> str:
    names = ", ".join(map(repr, old.examples))
    if not names:
        return ""
    return f": {names}" if old.files == len(old.examples) else f", such as {names}"
