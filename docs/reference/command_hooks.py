"""Finds the files that attach a check or a change to each effect and command, for command-hooks.md."""

import functools
import inspect
from collections.abc import Iterator
from pathlib import Path
from typing import Any, get_args
from unittest.mock import Mock

import gd2raft
from gd2raft.core import amend
from gd2raft.core.guards.effects import Effect
from gd2raft.daemon.admission import built_in
from gd2raft.daemon.admission.peer_lookup import PeerLookup
from gd2raft.daemon.admission.replica_reachability import NewCopies
from gd2raft.daemon.registry import registry
from gd2raft.extension.admission import Admission

PACKAGE = Path(gd2raft.__file__).parent
BEFORE = "before the plan"
PLAN = "the plan"
AMENDS = "amends the plan"
FOLLOWS = "adds commands"
AFTER = "after the command"
STAGES = (BEFORE, PLAN, AMENDS, FOLLOWS, AFTER)
STAGE_OF_HOOK = {
    "prepare": BEFORE,
    "preview": BEFORE,
    "wait": BEFORE,
    "host_names": BEFORE,
    "failed": AFTER,
    "finish": AFTER,
    "warnings": AFTER,
}


def files_by_command() -> dict[str, dict[str, list[str]]]:
    """Return the files of each command by stage, as paths below gd2raft/."""
    entries = [*_built_in_entries(), *registry().admission]
    found = {}
    for name, command in sorted(registry().commands.items()):
        hooks: dict[str, list[Any]] = {stage: [] for stage in STAGES}
        hooks[PLAN].append(command.plan)
        for feature in registry().features.values():
            hooks[AMENDS].append(feature.amend.get(name))
            hooks[FOLLOWS].append(feature.follow_ups.get(name))
        for entry in entries:
            if not issubclass(command.request, entry.requests):
                continue
            for field in entry.__struct_fields__:
                if field != "requests":
                    hooks[STAGE_OF_HOOK[field]].append(getattr(entry, field))
        found[name] = {stage: list(dict.fromkeys(_files(each))) for stage, each in hooks.items()}
    return found


def _built_in_entries() -> list[Admission]:
    """No hook is called, so the parts of a running daemon are not needed."""
    unused = Mock()
    peer_lookup = PeerLookup(unused, unused, unused, unused, unused, "")
    return built_in.entries(unused, peer_lookup, unused)


def rules_by_effect() -> dict[type, list[tuple[str, str]]]:
    """Return the summary and the file of each rule."""
    unused = Mock()
    rules = built_in.rules(
        NewCopies(unused, unused, unused), unused, unused, unused, registry().rules
    )
    return {
        effect: [(r.summary, next(_files([r.amend, r.check]))) for r in rules if r.effect is effect]
        for effect in get_args(Effect)
    }


def _files(hook: Any) -> Iterator[str]:
    """Yield where a hook is defined. Look through the helpers that only combine other hooks."""
    if isinstance(hook, list | tuple):
        for each in hook:
            yield from _files(each)
    elif isinstance(hook, functools.partial):
        yield from _files(hook.args if hook.func.__module__ == amend.__name__ else hook.func)
    elif hook is not None:
        yield str(Path(inspect.getfile(inspect.unwrap(hook))).relative_to(PACKAGE))
