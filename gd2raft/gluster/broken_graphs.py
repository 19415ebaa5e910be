"""Keeps a volume whose graph cannot start from breaking a process that serves other volumes too.

One xlator that fails to start ends its whole process, and the process's log names that xlator. The
quota, bitrot and scrub daemons then run without its volume until the volume is changed. Bricks and
self-heal graphs already fail in a process of their own (process/shared_processes.py).
"""

import re
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.wording import some
from gd2raft.feature_context import FeatureContext
from gd2raft.process.specs import ProcessStatus
from gd2volgen.graph import RENAMED_IN_QUOTAD
from gd2volgen.tables import option_table

_NUMBERED = re.compile(r"(.+)-(?:client|ta|replicate|disperse|readdir-ahead|bit-rot)-\d+")
_DISTRIBUTING = ("distribute", "nufa", "switch")
"""In quotad, these xlators have the bare name of their volume."""


class _LeftOut(NamedTuple):
    volume: model.Volume
    why: str


class BrokenGraphs:
    """The volumes that each shared service leaves out, by the service's key."""

    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._sent: dict[str, Sequence[model.Volume]] = {}
        self._examined: dict[str, int] = {}
        self._left_out: dict[str, dict[str, _LeftOut]] = {}

    def note_sent(self, key: str, volumes: Sequence[model.Volume]) -> None:
        """Remember the volumes as a process has received them. They may change before it fails."""
        self._sent[key] = volumes

    def usable(self, key: str, volumes: Sequence[model.Volume]) -> list[model.Volume]:
        """Return the volumes that the service should serve, in view of its latest failure."""
        left_out = self._left_out.setdefault(key, {})
        status = self._context.processes.status(key)
        if status.failed_xlator and self._examined.get(key) != status.restarts:
            owner = _owner(status.failed_xlator, self._sent.get(key, ()))
            if owner is not None:
                left_out[owner.name] = _LeftOut(owner, _explained(owner, status))
        self._examined[key] = status.restarts
        for name in [name for name, each in left_out.items() if each.volume not in volumes]:
            del left_out[name]
        return [volume for volume in volumes if volume.name not in left_out]

    def problems(self) -> str:
        """Describe every volume that a service or one of its own processes cannot serve here."""
        found = [
            f"{key.rpartition('/')[2]} runs without volume {name}, because {each.why}"
            for key, left_out in self._left_out.items()
            for name, each in left_out.items()
        ]
        processes = self._context.processes
        for status in map(processes.status, processes.keys()):
            if not status.failed_xlator or status.key in self._left_out:
                continue
            if owner := _owner(status.failed_xlator, self._context.started_volumes()):
                found.append(
                    f"{status.key} of volume {owner.name} fails: {_explained(owner, status)}"
                )
        return some(found, 3) if found else ""


def _owner(xlator: str, volumes: Iterable[model.Volume]) -> model.Volume | None:
    """Return the volume after which the xlator is named."""
    by_name = {volume.name: volume for volume in volumes}
    if numbered := _NUMBERED.fullmatch(xlator):
        return by_name.get(numbered[1])
    prefix = xlator.removesuffix(RENAMED_IN_QUOTAD)
    fitting = (name for name in by_name if f"{prefix}-".startswith(f"{name}-"))
    return by_name.get(max(fitting, key=len, default=""))


def _explained(volume: model.Volume, status: ProcessStatus) -> str:
    suspects = blamed_options(volume, status.failed_xlator, status.last_error)
    cause = f"with the option {' or '.join(suspects)} " if suspects else ""
    return f"{cause}its xlator {status.failed_xlator} cannot start ({status.last_error})"


def blamed_options(volume: model.Volume, xlator: str, errors: str) -> list[str]:
    """Return the xlator's options that the errors mention, or else its likeliest ones."""
    suffix = xlator.removeprefix(volume.name).removesuffix(RENAMED_IN_QUOTAD)
    table = option_table().options
    mentioned = []
    of_xlator = []
    for name, value in sorted(volume.options.items()):
        for target in table[name].targets if name in table else ():
            type_, key, *_ = target.split()
            kind = type_.rpartition("/")[2]
            has_key = re.search(rf"(?<![\w-]){re.escape(key)}(?![\w-])", errors)
            has_file = value.startswith("/") and value in errors
            if has_key or has_file:
                mentioned.append(name)
            elif f"-{kind}" in suffix or (not suffix and kind in _DISTRIBUTING):
                of_xlator.append(name)
    not_switches = [name for name in of_xlator if table[name].type != "bool"]
    return list(dict.fromkeys(mentioned or not_switches or of_xlator))
