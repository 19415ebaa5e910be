"""Decides which bricks may share a process while cluster.brick-multiplex is on.

The rules are glusterd's. Bricks share a process if their volumes have the same options, apart from
a few that each brick applies for itself, and the shared storage volume is kept apart. In addition,
a brick leaves its process when an option changes that would also affect the other bricks there.
This module does no I/O.
"""

import functools
import hashlib
from collections.abc import Mapping
from fnmatch import fnmatchcase

from gd2raft.core import model
from gd2raft.core.options.ineffective_options import BRICKS_PER_PROCESS, MULTIPLEX
from gd2raft.core.options.option_values import truth
from gd2raft.core.options.options import default_of
from gd2raft.core.volumes.shared_storage import is_for_peers_only
from gd2raft.process import Sharing
from gd2volgen.tables import option_table

DEFAULT_LIMIT = 250
_MAY_DIFFER = (
    "*auth*",
    "*event-threads",
    "diagnostics.brick-log*",
    "diagnostics.client-log*",
    "user.*",
)
_PER_BRICK = ("auth.", "auth-path", "event-threads")
_TLS, _ONLY_WITH_TLS = "transport.socket.ssl-enabled", ("transport.socket.ssl-", "ssl-")
_OPTIONAL_XLATORS = ("type debug/", "type user/")


def bricks_per_process(global_options: Mapping[str, str]) -> int:
    """Return the most bricks that a process may serve, or 0 for any number."""
    if not truth(global_options.get(MULTIPLEX, "off")):
        return 1
    limit = global_options.get(BRICKS_PER_PROCESS, "")
    return int(limit) if limit.isdecimal() else DEFAULT_LIMIT


def sharing_of(volume: model.Volume, brick_volfile: str, bricks_max: int) -> Sharing:
    options = sorted(
        (name, value)
        for name, value in volume.options.items()
        if not any(fnmatchcase(name, pattern) for pattern in _MAY_DIFFER)
    )
    return Sharing(
        group=_digest((is_for_peers_only(volume.name), options)),
        settings=settings_of(brick_volfile),
        members_max=bricks_max,
    )


def settings_of(brick_volfile: str) -> str:
    """Return a digest of the parts of a brick's volfile that concern its whole process.

    A process has one protocol/server xlator, which takes its options (such as TLS and root-squash)
    from whichever volfile changed last. A further xlator makes the process replace its whole graph.
    Values without an effect are left out, because a brick moves whenever the digest changes.
    """
    lines = [line.strip() for line in brick_volfile.splitlines()]
    words = (line.split(maxsplit=2) for line in lines[lines.index("type protocol/server") :])
    given = {w[1]: _normal(w[2]) for w in words if len(w) == 3 and w[0] == "option"}
    ignored = _PER_BRICK if given.get(_TLS) is True else (*_PER_BRICK, *_ONLY_WITH_TLS)
    changed = [
        (name, value)
        for name, value in sorted(given.items())
        if not name.startswith(ignored) and value != _server_defaults().get(name)
    ]
    return _digest(([line for line in lines if line.startswith(_OPTIONAL_XLATORS)], changed))


@functools.cache
def _server_defaults() -> dict[str, str | bool]:
    return {
        target.split()[1]: _normal(default)
        for option in option_table().options.values()
        for target in option.targets
        if target.startswith("protocol/server ") and (default := default_of(option))
    }


def _normal(value: str) -> str | bool:
    return value if (flag := truth(value)) is None else flag


def _digest(value: object) -> str:
    return hashlib.sha256(repr(value).encode()).hexdigest()[:16]
