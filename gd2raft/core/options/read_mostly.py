"""The option group `read-mostly`, which leaves all caching to the client's kernel.

The kernel's caches expire after a fixed time, whatever happens to the bricks. Each of GlusterFS's own
caches can hide some change for far longer (`./dev bench caches`), so the group turns them off.
md-cache stays in the graph with a timeout of 0, because it drops the kernel's pages when only the
ctime of a file changes. A volfile cannot set the kernel's timeouts, so mounts need MOUNT_OPTIONS.
"""

from collections.abc import Mapping

from gd2raft.core.options.option_values import truth

GROUP = "read-mostly"
MOUNT_OPTIONS = {
    "attribute-timeout": "2",
    "entry-timeout": "2",
    "negative-timeout": "2",
    # The kernel drops old pages before a read. Despite the client's help, this is off by default.
    "auto-invalidation": "yes",
}
SETTINGS = {
    "performance.lazy-open": ("open-behind", True),
    "performance.md-cache-timeout": ("md-cache", False),
    "performance.global-cache-invalidation": ("md-cache", True),
}
"""The explicit options by which the group is recognized, each with its xlator and its truth."""
_XLATORS = {
    "performance.open-behind": True,
    "performance.stat-prefetch": True,
    "performance.quick-read": False,
}


def in_use(options: Mapping[str, str]) -> bool:
    is_set = all(truth(options.get(name, "")) is on for name, (_, on) in SETTINGS.items())
    return is_set and all(truth(options.get(name, "on")) is on for name, on in _XLATORS.items())


def price(volume_name: str) -> str:
    return (
        f"group {GROUP} is not for databases, disk images or files that several clients write: a "
        f"mount of volume {volume_name} can take 3 seconds to show a change, and gd2raft cannot "
        "see its idle open files. Only mounts with the options that "
        f"`gd2 volume info {volume_name}` shows become faster"
    )
