"""Lists the options that are accepted but have no effect, or none yet, and words the warnings.

Existing scripts set these options, so they are not refused. A test checks that every option that
is not listed here reaches a volfile or is read by the daemon.
"""

import fnmatch
from collections.abc import Iterable, Iterator, Mapping

from gd2raft.core.options.option_values import truth
from gd2raft.core.options.options import Option, OptionTable, default_of, full_name

NO_EFFECT: Mapping[str, tuple[str, ...]] = {
    "gd2raft starts no NFS server; export the volume with NFS-Ganesha (Debian: "
    "nfs-ganesha-gluster)": ("nfs.*", "performance.nfs.*"),
    "gd2raft does not run the gfproxy daemon; mount the volume without --thin-client": (
        "config.gfproxyd",
        "features.failover-hosts",
        "features.timeout",
    ),
    "GlusterFS no longer uses it": (
        "cluster.data-change-log",
        "cluster.entry-change-log",
        "cluster.metadata-change-log",
        "cluster.self-heal-readdir-size",
        "cluster.strict-readdir",
        "cluster.use-compound-fops",
        "config.memory-accounting",
    ),
    "GlusterFS reads it only on macOS": ("storage.xattr-user-namespace-mode",),
    "it tunes how glusterd copies volumes between peers": ("glusterd.vol_count_per_thread",),
    "gd2raft itself decides how a brick is stopped": ("cluster.brick-graceful-cleanup",),
}
"""Maps each reason to the patterns of the option names that it applies to."""

GLOBAL_THREADING, LOCALTIME = "config.global-threading", "cluster.localtime-logging"
MULTIPLEX, BRICKS_PER_PROCESS = "cluster.brick-multiplex", "cluster.max-bricks-per-process"
AT_BRICK_START = (GLOBAL_THREADING, LOCALTIME, MULTIPLEX, BRICKS_PER_PROCESS)
"""The options that decide a brick's command line, or which process it joins."""
SHARD = "features.shard"
UNSHARDED = (
    "sharded files appear cut off after their first shard, and writing to them corrupts them"
)


def why_no_effect(name: str) -> str:
    """Return the reason why the option with this full name has no effect, or "" if it has one."""
    for reason, patterns in NO_EFFECT.items():
        if any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns):
            return reason
    return ""


def without_effect(
    table: OptionTable, given: Iterable[str], stored: Mapping[str, str]
) -> list[str]:
    """Return warnings about the `given` options that have no effect.

    `stored` holds the options after the change. A default value causes no warning, because it
    asks for nothing.
    """
    by_reason: dict[str, list[str]] = {}
    for option in _known(table, given):
        value, reason = stored.get(option.name), why_no_effect(option.name)
        if reason and value is not None and not _is_default(option, value):
            by_reason.setdefault(reason, []).append(option.name)
    return [
        f"{', '.join(names)}: stored without effect, because {reason}"
        for reason, names in by_reason.items()
    ]


def awaiting_restart(table: OptionTable, given: Iterable[str]) -> list[str]:
    """Return warnings about the `given` options that running bricks do not apply."""
    return [
        f"{option.name}: running bricks apply the change when they next start"
        for option in _known(table, given)
        if option.name in AT_BRICK_START
    ]


def moving_bricks(table: OptionTable, given: Iterable[str]) -> list[str]:
    """Return warnings about the `given` options that apply to a whole brick process."""
    return [
        f"{option.name} applies to a whole process, so bricks that share a process with another "
        "volume now move to a new one; clients can get errors until they have reconnected"
        for option in _known(table, given)
        if any(target.startswith("protocol/server ") for target in option.targets)
        and not option.name.startswith(("auth.", "server.ssl"))  # TLS waits for a restart.
        and not option.name.endswith("event-threads")
    ]


def _known(table: OptionTable, names: Iterable[str]) -> Iterator[Option]:
    for name in names:
        if (known := full_name(table, name)) is not None:  # Not so for a user.* option.
            yield table.options[known]


def _is_default(option: Option, value: str) -> bool:
    default = default_of(option)
    return value == default or (truth(value) is not None and truth(value) == truth(default))
