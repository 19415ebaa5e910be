"""Reads the refusals for a harm, and tries the ways out that they print.

The administrator really accepts only harms that cannot touch the writers' files. For the others, a
dry run shows whether the consent would work. A loss is not accepted even in a dry run.
"""

import json
import re
import shlex
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from bench.admin.events import Event
from bench.admin.state import State
from bench.rig.pool import Done
from gd2cli.problems import USAGE
from gd2raft.core.guards.consent import POOL_OPTION, VOLUME_OPTION
from gd2raft.core.guards.harms import Kind as Harm

HARMLESS = {"volume create": {Harm.SPLIT_BRAIN}, "webhook add": {Harm.EXPOSURE}}
"""The harms that the administrator accepts, by command."""
_ACCEPT = "accept-"
_ONCE = re.compile(r"to accept it: gd2 (.*)")
_STANDING = re.compile(
    rf"`gd2 (volume set \S+ {re.escape(VOLUME_OPTION)} \S+|cluster set {POOL_OPTION} \S+)`"
)
_OPTIONS = re.compile(r"-y|--json|--dry-run|--timeout=.*")

Run = Callable[[Sequence[str]], Done]
"""Runs `gd2` with these arguments."""


class Refusal(NamedTuple):
    """`once` is the printed command that accepts the harms. `standing` stores consents for them."""

    harms: frozenset[Harm]
    once: tuple[str, ...]
    standing: list[list[str]]


def read(done: Done) -> Refusal | None:
    """Return the refusal for a harm that a command has printed as text or as JSON."""
    text = "\n".join(map(_as_text, done.stderr.splitlines()))
    if not done.returncode or not (found := _ONCE.search(text)):
        return None
    once = tuple(word for word in shlex.split(found[1]) if not _OPTIONS.fullmatch(word))
    harms = frozenset(harm for harm in Harm if f"{_ACCEPT}{harm}" in once)
    return Refusal(harms, once, [command.split() for command in _STANDING.findall(text)])


def _as_text(line: str) -> str:
    if not line.startswith('{"error"'):
        return line
    error = json.loads(line)["error"]
    return "\n".join([error["message"], error["hint"], *error["details"]])


def is_for(done: Done, harm: Harm) -> bool:
    """A step that finds files on a brick prints only the word, and not the whole command."""
    if refusal := read(done):
        return harm in refusal.harms
    return harm is Harm.LOSS and bool(done.returncode) and f"{_ACCEPT}{harm}" in done.stderr


def way_out(event: Event, done: Done) -> Event | None:
    """Return the printed command if the administrator accepts all that the refusal names."""
    refusal = read(done)
    if refusal is None or refusal.harms <= _accepted_by(event):
        return None
    if not refusal.harms <= HARMLESS.get(event.command, set()):
        return None
    return event._replace(words=refusal.once, overlap_s=None)


def _accepted_by(event: Event) -> set[Harm]:
    return {harm for harm in Harm if f"{_ACCEPT}{harm}" in event.words}


def faults(event: Event, refusal: Refusal, state: State, run: Run) -> Iterator[str]:
    """Yield what is wrong with the refusal's ways out. Nothing else may change the pool meanwhile."""
    if Harm.LOSS in refusal.harms:
        if refusal.standing:
            yield "its refusal offers a standing consent to a loss"
        return
    named = refusal.harms - _accepted_by(event)
    if not named:
        yield "it is refused for a harm that it accepts"
    elif text := _still_refused(run(["--dry-run", *refusal.once]), named):
        yield f"the command that its refusal prints does not work: {text}"
    elif refusal.standing:
        yield from _faults_of_standing(event, named, refusal.standing, state, run)


def _still_refused(dry_run: Done, harms: frozenset[Harm]) -> str:
    """Return the error, unless it is only the next obstacle that the command meets."""
    refusal = read(dry_run)
    # The printed command repeats the words that were given, so each harm that is named again
    # appears once more.
    words = refusal.once if refusal else ()
    is_named_again = any(words.count(f"{_ACCEPT}{harm}") > 1 for harm in harms)
    return _error(dry_run) if is_named_again or dry_run.returncode == USAGE else ""


def _faults_of_standing(
    event: Event, harms: frozenset[Harm], commands: list[list[str]], state: State, run: Run
) -> list[str]:
    """Store the consents for the time of one dry run."""
    found = []
    stored = []
    for command in commands:
        if (done := run(command)).returncode:
            found.append(f"the standing consent that it prints is refused: {_error(done)}")
        else:
            stored.append(command)
    if not found:
        dry_run = run(["--dry-run", *event.words])
        if any(is_for(dry_run, harm) for harm in harms):
            found.append(f"the standing consent that it prints has no effect: {_error(dry_run)}")
    for command in stored:
        if (done := run(_withdrawal(command, state))).returncode:
            found.append(f"a standing consent cannot be withdrawn: {_error(done)}")
    return found


def _withdrawal(command: list[str], state: State) -> list[str]:
    """Return the command that restores the setting as it is in this state."""
    volume = state.view.volume(command[2]) if command[0] == "volume" else None
    options = volume.options if volume else state.view.global_options()
    option = command[-2]
    if option in options:
        return [*command[:-1], options[option]]
    return ["volume", "reset", volume.name if volume else "all", option]


def _error(done: Done) -> str:
    return " ".join(done.stderr.split())[:300]
