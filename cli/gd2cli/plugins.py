"""Load `gd2` commands from extension packages.

An extension declares an entry point named BRANCH.WORD in the group `gd2cli.commands`, which refers
to a Spec. Discovery is slow and built-in commands take precedence, so entry points are searched
only for help or for a command that is not built in.
"""

import os
import sys
from collections.abc import Callable
from inspect import iscoroutinefunction
from traceback import walk_tb
from typing import Any
lazy from importlib.metadata import EntryPoint, entry_points

import click

from gd2cli.problems import BadShape, Problem, Unwritable
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, WordError
lazy from gd2cli.session import Session

GROUP = "gd2cli.commands"


def mentioned() -> bool:
    """Return whether any installed package mentions the entry point group.

    This avoids the slow import of importlib.metadata in the common case of no extensions.
    """
    for directory in sys.path:
        try:
            with os.scandir(directory or ".") as entries:
                names = [e.path for e in entries if e.name.endswith((".dist-info", ".egg-info"))]
        except OSError:
            continue
        for name in names:
            try:
                with open(os.path.join(name, "entry_points.txt"), "rb") as file:
                    if GROUP.encode() in file.read(1 << 20):
                        return True
            except OSError:
                continue
    return False


def found() -> dict[str, dict[str, EntryPoint]]:
    """Return the entry points by branch and word, skipping names that are not BRANCH.WORD."""
    if not mentioned():
        return {}
    branches: dict[str, dict[str, EntryPoint]] = {}
    for entry in sorted(entry_points(group=GROUP), key=lambda e: e.name):
        branch, dot, word = entry.name.partition(".")
        if branch and dot and word:
            branches.setdefault(branch, {})[word] = entry
    return branches


def load(entry: EntryPoint) -> Spec:
    """Load an extension's command, or raise Problem if its package is broken.

    If the command raises an exception later, it is reported as that package's error, without a
    traceback.
    """
    try:
        spec = entry.load()
    except (Exception, SystemExit) as error:
        raise _broken(entry, f"{type(error).__name__}: {error}") from error
    if wrong := _wrong(spec):
        raise _broken(entry, wrong)
    return Spec(spec.grammar, spec.help, _guarded(entry, spec.run))


def short(entry: EntryPoint) -> str:
    """Return the summary for the command list, which a broken package must not make fail."""
    try:
        return load(entry).help.partition(". ")[0].rstrip(".") + "."
    except Problem as problem:
        return f"(broken: {problem.message[:60]})"


def _broken(entry: EntryPoint, why: str) -> Problem:
    return Problem(
        f"package {_package(entry)}, which provides {entry.name!r}, is broken: {why}",
        hint=f"fix {entry.value}, or uninstall the package",
    )


def _package(entry: EntryPoint) -> str:
    return entry.dist.name if entry.dist is not None else entry.module


def _wrong(spec: Any) -> str:
    """Describe a common mistake in a Spec that would cause a traceback, or return ""."""
    if not isinstance(spec, Spec):
        return f"the entry point must be a gd2cli.spec.Spec, not {type(spec).__name__}"
    if not isinstance(spec.grammar, Grammar):
        return f"Spec.grammar must be a Grammar, not {type(spec.grammar).__name__}"
    for name in ("names", "optional", "words"):
        if not isinstance(value := getattr(spec.grammar, name), tuple):
            return f"Grammar.{name} must be a tuple, not {type(value).__name__}"
    if not isinstance(spec.help, str):
        return f"Spec.help must be a str, not {type(spec.help).__name__}"
    if not callable(spec.run):
        return f"Spec.run must be a function, not {type(spec.run).__name__}"
    return (
        "Spec.run must be a plain function, not an async one"
        if iscoroutinefunction(spec.run)
        else ""
    )


def _guarded(
    entry: EntryPoint, run: Callable[[Session, Parsed], None]
) -> Callable[[Session, Parsed], None]:
    def guarded(session: Session, words: Parsed) -> None:
        try:
            run(session, words)
        except BadShape as problem:
            problem.lines = (
                ("package", _package(entry)),
                ("where", _where(entry, problem.__cause__ or problem)),
            )
            raise
        except (
            Problem,
            WordError,
            click.ClickException,
            click.Abort,
            click.exceptions.Exit,
            BrokenPipeError,
            Unwritable,
        ):
            raise  # These are intentional, or concern our own output.
        except Exception as error:
            raise Problem(
                f"package {_package(entry)} failed: {type(error).__name__}: {error}",
                lines=[("where", _where(entry, error))],
                hint="report this to the package's authors; requests that it sent before the "
                "failure may have been executed",
            ) from error

    return guarded


def _where(entry: EntryPoint, error: BaseException) -> str:
    """Return the innermost traceback line in the package itself, since callees are rarely at
    fault.
    """
    frames = list(walk_tb(error.__traceback__))
    own = [
        f
        for f in frames
        if str(f[0].f_globals.get("__name__")).partition(".")[0] == entry.module.partition(".")[0]
    ]
    frame, line = (own or frames)[-1]
    return f"{frame.f_code.co_filename}, line {line}"
