"""Recognizes the volumes that are set up for programs which share files under locks.

The option group `multi-client-locking` turns off the caches in GlusterFS's client. A volfile cannot
turn off those of the kernel, so every mount of such a volume also needs MOUNT_OPTIONS.
"""

from collections.abc import Mapping

from gd2raft.core.options import read_mostly
from gd2raft.core.options.option_values import truth

MOUNT_OPTIONS = {"direct-io-mode": "enable", "attribute-timeout": "0", "entry-timeout": "0"}
STRICT_LOCKS = "client.strict-locks"
CACHES = {
    "performance.write-behind": "write-behind",
    "performance.stat-prefetch": "md-cache",
    "performance.quick-read": "quick-read",
    "performance.open-behind": "open-behind",
}
"""The caching xlators that a client has by default, by the option that removes each one."""


def in_use(options: Mapping[str, str]) -> bool:
    has_cache = any(truth(options.get(name, "on")) for name in CACHES)
    return bool(truth(options.get(STRICT_LOCKS, "off"))) and not has_cache


def mount_options(options: Mapping[str, str]) -> dict[str, str]:
    """Return the mount options that a volume needs for this group or for `read-mostly`."""
    if read_mostly.in_use(options):
        return dict(read_mostly.MOUNT_OPTIONS)
    return dict(MOUNT_OPTIONS) if in_use(options) else {}
