"""--dry-run, which works for every command without any code in that command.

The client marks the command's first write as a dry run, and ends the command with the answer. A
command that would change this machine instead, by writing a file or running a program, is stopped
before it does so.
"""

import functools
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

from gd2cli.problems import USAGE, Problem, clean
from gd2cli.transport.client import Previewed
lazy from gd2cli.session import Session

WRITING = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC
LOCAL_CHANGES = frozenset(
    {"os.exec", "os.posix_spawn", "os.system", "subprocess.Popen", "os.kill", "os.truncate"}
    | {"os.mkdir", "os.rmdir", "os.remove", "os.rename", "os.link", "os.symlink"}
    | {"os.chmod", "os.chown", "os.setxattr", "os.removexattr"}
)
"""Python's audit events for actions that change this machine, apart from opening a file."""

_active: ContextVar[bool] = ContextVar("dry run", default=False)


@contextmanager
def previewing(session: Session) -> Iterator[None]:
    """Run a command as a dry run, and show the preview of its first write."""
    _install_guard()
    sys.dont_write_bytecode = True
    token = _active.set(True)
    try:
        yield
    except Previewed as previewed:
        session.warn(previewed.answer.warnings)
        session.show(previewed.answer, functools.partial(preview_text, session.what))
    finally:
        _active.reset(token)


@functools.cache
def _install_guard() -> None:
    sys.addaudithook(_guard)


def _guard(event: str, arguments: tuple[Any, ...]) -> None:
    writes = event == "open" and not isinstance(arguments[0], int) and arguments[2] & WRITING
    if (writes or event in LOCAL_CHANGES) and _active.get():
        raise Problem(
            "this command writes files or runs a program on this machine, which --dry-run cannot "
            "preview, so nothing was done",
            hint="run it without --dry-run; its --help describes what it changes",
            exit_code=USAGE,
        )


def preview_text(what: str, preview: dict[str, Any]) -> str:
    if not preview["checked"]:
        return (
            f"dry run: {what} is permitted; nothing was changed\n"
            "  This command has no plan, so its other checks run only when it is executed."
        )
    records = (f"{change['action']}s the record {change['key']}" for change in preview["changes"])
    lines = (f"  {clean(text)}" for text in preview["effects"] or records)
    return "\n".join([f"dry run: {what} passed its checks; nothing was changed", *lines])
