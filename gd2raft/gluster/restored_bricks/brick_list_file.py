"""Stores the list of a volume's bricks on each of them (core/restored_bricks/brick_lists.py).

It is not part of the stamp, because it changes rarely and can be large. All functions block.
"""

import contextlib
from pathlib import Path

import msgspec

from gd2raft.core.restored_bricks.brick_lists import BrickList, Places, places
from gd2raft.core.volumes.brick_layout import BRICK_LIST
from gd2raft.durable_files import write_durably


def read(brick_path: str) -> BrickList | None:
    """Return None if the brick has no intact list. Raises OSError."""
    try:
        return msgspec.json.decode(Path(brick_path, BRICK_LIST).read_bytes(), type=BrickList)
    except FileNotFoundError, msgspec.MsgspecError:
        return None


def update(brick_path: str, new: BrickList) -> None:
    """Store the list durably, unless the brick has an equal one. Raises OSError."""
    old = read(brick_path)
    if old is None or _essence(old) != _essence(new):
        write_durably(Path(brick_path, BRICK_LIST), msgspec.json.encode(new))


def _essence(found: BrickList) -> tuple[str, str, bool, Places]:
    return found.volume, found.pool, found.left, places(found.subvols)


def remove(brick_path: str) -> None:
    with contextlib.suppress(OSError):
        Path(brick_path, BRICK_LIST).unlink()
