"""Reads option groups from files on this machine, in glusterd's format.

/var/lib/glusterd/groups/NAME has one KEY=VALUE line per option. These functions block and run in a
thread.
"""

import re
from pathlib import Path

from gd2raft.core.plan import Refused
from gd2raft.core.text_file import NotText, decoded

DIRECTORY = "groups"
"""The name of the groups directory, which is next to the hooks directory."""
BYTES_MAX = 64 * 1024
_COMMENT = re.compile(r"\s+#\s.*")
_QUOTED = re.compile(r"""^(["'])(.*)\1$""")
_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,254}")


def names(hooks_directory: str) -> list[str]:
    directory = Path(hooks_directory).parent / DIRECTORY
    try:
        return sorted(
            f.name for f in directory.iterdir() if _NAME.fullmatch(f.name) and f.is_file()
        )
    except OSError:
        return []


def read(hooks_directory: str, name: str) -> dict[str, str] | None:
    """Return the group's options as written, or None if it has no file. Raises Refused."""
    path = Path(hooks_directory).parent / DIRECTORY / name
    if not _NAME.fullmatch(name) or not path.is_file():
        return None
    try:
        with path.open("rb") as file:
            text = decoded(file.read(BYTES_MAX))
    except OSError as error:
        raise _unread(path, f"cannot be read: {error.strerror}") from error
    except NotText as error:
        raise _unread(path, str(error)) from error
    found = {}
    for number, line in enumerate(text.splitlines(), 1):
        if not line.strip() or line.lstrip().startswith("#"):
            continue
        key, equals, value = (part.strip() for part in _COMMENT.sub("", line).partition("="))
        if not (key and equals and value):
            raise _unread(path, f"line {number}, {line.strip()[:80]!r}, is not KEY=VALUE")
        found[key] = _QUOTED.sub(r"\2", value)
    if not found:
        raise _unread(path, "contains no options")
    return found


def _unread(path: Path, why: str) -> Refused:
    return Refused(
        f"option group {path} {why}",
        hint="write one option per line, for example performance.cache-size=256MB",
        code="bad-group",
    )
