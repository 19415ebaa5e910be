"""Makes the bricks of a sharded volume refuse the mount of a subdirectory.

Such a mount creates a second `.shard`, after which any large file can read as zeros. A brick
compares the mounted directory only with auth.allow, so that list is confined to the root. A mount
on a peer would pass by the password, and therefore does not get it (gluster/subdirectory_mounts.py).
"""

import re

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.options import client_addresses, protections
from gd2raft.core.options.client_addresses import ALLOW, SSL_ALLOW
from gd2raft.core.security.client_lists import NOBODY


def are_required(volume: model.Volume) -> bool:
    return protections.has(volume, protections.WHOLE_MOUNTS)


def are_bypassed(volume: model.Volume) -> bool:
    """Return whether the bricks admit a subdirectory nevertheless, by the name in a certificate."""
    return are_required(volume) and SSL_ALLOW in volume.options


def for_brick(volume: model.Volume) -> model.Volume:
    """Return the volume with an auth.allow that admits the same clients, but only to the root."""
    if not are_required(volume):
        return volume
    # The exceptions of a network are added to auth.reject, whose form must not change.
    options = client_addresses.as_glusterfs_reads(volume.options)
    return replace(volume, options={**options, ALLOW: _for_root(options.get(ALLOW, "*"))})


def _for_root(allow: str) -> str:
    """
    >>> _for_root("*"), _for_root("a,b"), _for_root("/(a|b),/dir(c),/(d)"), _for_root("/dir(c)")
    ('/(*)', '/(a|b)', '/(a|b|d)', '/(0.0.0.0)')
    """
    lists = re.findall(r"(?:^|,)/\((.*?)\)", allow) if "(" in allow else [allow]
    return f"/({'|'.join(lists).replace(',', '|') or NOBODY})"
