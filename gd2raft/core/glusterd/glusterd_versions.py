"""Records the highest version numbers that any glusterd had for the volumes and global options.

During a takeover, the remaining glusterds keep incrementing these numbers, even for a change that
is later reverted. A glusterd that sees a higher version of a volume restarts its bricks. When the
pool returns to glusterd, all peers must therefore continue from the same numbers. Without this
record, each peer continues from its own.

Keys:
    takeover-versions    Versions
"""

import msgspec

from gd2raft.core import model
from gd2raft.core.kv import VALUE_BYTES_MAX

KEY = "takeover-versions"
OWN_BYTES_MAX = VALUE_BYTES_MAX // 2
"""The most that one peer may add (about 900 volumes), so that the merged record fits in a value."""


class Version(msgspec.Struct, frozen=True, array_like=True):
    """A version number, and the digest of the contents that had this number."""

    number: int = 0
    digest: str = ""


class VolumeVersion(msgspec.Struct, frozen=True, array_like=True):
    """glusterd's versions of one volume.

    `op_versions` holds the lines of the `info` file that are derived from options and included in
    its checksum. `unusual` holds other lines that gd2raft does not use, if they differ from those
    of a new volume, with None for a missing line. It is None itself if an older daemon wrote the
    record.
    """

    info: Version
    quota: Version
    op_versions: dict[str, str]
    unusual: dict[str, str | None] | None = None

    @property
    def numbers(self) -> tuple[int, int]:
        return self.info.number, self.quota.number


class Versions(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The versions of the global options and of each volume, by volume id."""

    options: Version = Version()
    volumes: dict[str, VolumeVersion] = {}


def newest(reader: model.Reader, own: Versions) -> Versions:
    """Merge the pool's versions with those of one peer's glusterd, keeping the higher ones."""
    pool = model.read(reader, KEY, Versions) or own
    volumes = {
        key: max(pool.volumes.get(key, volume), volume, key=lambda v: v.numbers)
        for key, volume in own.volumes.items()
    }
    options = max(pool.options, own.options, key=lambda v: v.number)
    return Versions(options=options, volumes=pool.volumes | volumes)
