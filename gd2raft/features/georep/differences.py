"""Reads the output of rsync's dry run, and describes what it found. This module performs no I/O.

Paths are relative to the volume's root, which is ".".
"""

import os
import re
from collections.abc import Iterable
from typing import NamedTuple

from gd2raft.core.copies.check_results import CheckProblem
from gd2raft.features.georep.programs import kept
from gd2raft.features.georep.programs.brick_files import HEAL_DIRECTORY

TEST_FILE = ".gd2-georep-check-"
IGNORED = ("/.trashcan", "/.shard", f"/{HEAL_DIRECTORY}*", f"/{TEST_FILE}*", f"/{kept.DIRECTORY}")
FORMAT = "%i//%l//%n//%L"
"""The changes, the size, the path and the other name of a hard link. No path contains //."""
LINE = re.compile(rb"(.{11})//(\d+)//(.+?)/?//( [-=]> .*)?")
ATTRIBUTES = {5: "mode", 6: "owner", 7: "group", 9: "ACL", 10: "extended attributes"}
"""The attributes by their position in rsync's summary of the changes."""
EXTRA = "extra"
TIME = "modification time"


class Item(NamedTuple):
    """One name at either site. `kind` is "" if it does not differ."""

    path: str
    size: int = 0
    kind: str = ""
    detail: str = ""
    linked_to: str = ""


def parse(line: bytes) -> Item | None:
    """Return what one line of rsync's output says, or None if it is not about a file."""
    if (found := LINE.fullmatch(line.removesuffix(b"\n"))) is None:
        return None
    changes, other = found[1].decode(), found[4] or b""
    linked_to = _unescaped(other[4:]) if other.startswith(b" => ") else ""
    size = int(found[2]) if changes[1] == "f" else 0
    return Item(_unescaped(found[3]), size, *_classify(changes, linked_to), linked_to)


def _unescaped(name: bytes) -> str:
    return os.fsdecode(re.sub(rb"\\#([0-3][0-7]{2})", lambda code: bytes([int(code[1], 8)]), name))


def _classify(changes: str, linked_to: str) -> tuple[str, str]:
    if changes.startswith("*deleting"):
        return EXTRA, "it exists only on the secondary"
    if "+" in changes:
        return "missing", "the secondary lacks it, or has another type of file there"
    if changes[3] == "s":
        return "size", "the size differs"
    if changes[2] == "c":
        what = {"f": "contents differ", "L": "link's target differs"}
        return "contents", f"the {what.get(changes[1], 'device numbers differ')}"
    if linked_to:  # rsync names the other link only if it would have to make this one.
        return "link", "it is not a hard link to the same file"
    names = [name for at, name in ATTRIBUTES.items() if changes[at] not in ". "]
    if changes[1] == "f" and changes[4] in "tT":
        names.append(TIME)
    return ("metadata", f"different {', '.join(names)}") if names else ("", "")


def rules(paths: Iterable[str] | None) -> bytes:
    """Return rsync's rules that select these paths, or everything except GlusterFS's own files."""
    if paths is None:
        return b"".join(os.fsencode(f"- {name}\0") for name in IGNORED)
    names: set[str] = set()
    for path in paths:
        while path not in ("", ".") and path not in names:
            names.add(path)
            path = os.path.dirname(path)
    return b"".join(os.fsencode(f"+ /{_literal(name)}\0") for name in names) + b"- *\0"


def _literal(path: str) -> str:
    """Escape a path. rsync treats a backslash as an escape only in a pattern with a wildcard."""
    return re.sub(r"([*?[\\])", r"\\\1", path) if re.search(r"[*?[]", path) else path


def problem(item: Item, volume: str, action: str, not_kept: str = "") -> CheckProblem:
    """Describe a difference that a check has found, or that a repair has left.

    `not_kept` says why the secondary could not keep a copy of the file.
    """
    path = os.fsencode("/" if item.path == "." else f"/{item.path}").decode(
        errors="backslashreplace"
    )
    plan, repairable = "copy it from the primary", True
    if not_kept:
        plan = (
            f"it was left alone, because the secondary cannot keep a copy of it ({not_kept}). "
            f"Fix that, or run `gd2 georep repair {volume} --no-copies`"
        )
    elif item.kind == EXTRA:
        plan = f"`gd2 georep repair {volume}` deletes it. Copy it from the secondary first if you need it"
    elif action == "repair" and item.detail == f"different {TIME}":
        plan = (
            "its time still differs after it was sent again. The fragments of a dispersed volume "
            "can disagree about a time. Run `touch -r FILE FILE` on a mount of the primary, and "
            "then repeat this repair"
        )
        repairable = False
    elif action == "repair":
        plan = (
            f"it still differs after it was sent again. `gd2 georep status {volume}` may show why. "
            "If its bricks were changed directly, run `gd2 volume check VOLUME --deep` and "
            "`gd2 volume repair VOLUME` on the secondary, and then repeat this repair"
        )
        repairable = False
    return CheckProblem(
        kind=item.kind, path=path, detail=item.detail, plan=plan, repairable=repairable
    )
