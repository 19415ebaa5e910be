"""Describes the hook scripts that run around a command, and builds their arguments.

The behaviour matches that observed with glusterd 10.3:

    HOOKSDIR/1/OPERATION/pre/S*    run first, and the command waits for them
    HOOKSDIR/1/OPERATION/post/S*   run in the background after the command has succeeded

A plan names its operation in Plan.hook, and commands/hooked.py finds the peers that have scripts
for it. Each of those peers builds the arguments from its own state. This module does not run
scripts.
"""

from collections.abc import Collection
from typing import Literal

import msgspec

When = Literal["pre", "post"]
VERSION = "1"
"""glusterd's version number for the hook directories and arguments."""
ALL = "all"
"""Replaces the volume name for options of the whole pool."""

_PLAIN = ("create", "delete", "remove-brick")
_VERSIONED = ("add-brick", "reset")
OPERATIONS = (*_PLAIN, *_VERSIONED, "start", "stop", "set")
"""The glusterd operations that correspond to our commands.

glusterd also has `copy-file` and `gsync-create`, for geo-replication.
"""


class Hook(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The hook operation of one command.

    `peers` lists the peers that run the post scripts. For `set`, `options` holds KEY=VALUE pairs
    with the names as the user gave them.
    """

    operation: str
    volume: str
    peers: tuple[str, ...] = ()
    options: tuple[str, ...] = ()

    def name(self, when: When) -> str:
        """Return the name under which a peer advertises these scripts.

        >>> Hook(operation="start", volume="v1").name("pre")
        'start/pre'
        """
        return f"{self.operation}/{when}"


COUNTED = ("start", "stop")
"""The operations whose scripts learn whether this is the first or last started volume."""


def words(hook: Hook, when: When, started: Collection[str], workdir: str) -> list[str]:
    """Return a script's arguments. `started` names the volumes that are started when it runs.

    >>> words(Hook(operation="start", volume="v1"), "pre", [], "/w")
    ['--volname=v1', '--first=yes', '--version=1', '--volume-op=start', '--gd-workdir=/w']
    >>> words(Hook(operation="set", volume="v1", options=("a.b=1", "c.d=2")), "post", ["v1"], "/w")
    ['--volname=v1', '-o', 'a.b=1', 'c.d=2', '--gd-workdir=/w']
    """
    volume = f"--volname={hook.volume}"
    versioned = (f"--version={VERSION}", f"--volume-op={hook.operation}", f"--gd-workdir={workdir}")
    if hook.operation == "set":
        return [volume, "-o", *hook.options, f"--gd-workdir={workdir}"]
    # Count as glusterd does. With force, "first" can differ between the pre and post scripts.
    if hook.operation == "start":
        return [volume, f"--first={_yes(len(started) == (0 if when == 'pre' else 1))}", *versioned]
    if hook.operation == "stop":
        return [volume, f"--last={_yes(len(started) == (1 if when == 'pre' else 0))}"]
    return [volume, *versioned] if hook.operation in _VERSIONED else [volume]


def _yes(value: bool) -> str:
    return "yes" if value else "no"
