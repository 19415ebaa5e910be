"""The newest versions that the glusterds had of volumes and global options. PURE.

Glusterds that are left during a takeover go on counting, also for a change that is taken back. One
that meets a higher version of a volume restarts its bricks, so on the way back all peers continue
from the same numbers. Without this record each continues from its own.

Keys:
    takeover-versions    Versions
"""

from __future__ import annotations

import msgspec

from gd2raft.core import model
from gd2raft.core.kv import VALUE_BYTES_MAX

KEY = "takeover-versions"
OWN_BYTES_MAX = VALUE_BYTES_MAX // 2
"""Of what one peer adds, about 900 volumes: merged with the pool's it has to fit into one value."""


class Version(msgspec.Struct, frozen=True, array_like=True):
    """`digest`: of what had this number."""

    number: int = 0
    digest: str = ""


class VolumeVersion(msgspec.Struct, frozen=True, array_like=True):
    """`op_versions`: lines of the file `info` that count for its checksum, and follow from options.

    `unusual`: its other lines that gd2raft has no use for, where they differ from those of a new
    volume (None for a line that it lacks). None when an older daemon wrote the record.
    """

    info: Version
    quota: Version
    op_versions: dict[str, str]
    unusual: dict[str, str | None] | None = None

    @property
    def numbers(self) -> tuple[int, int]:
        return self.info.number, self.quota.number


class Versions(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """`volumes`: by id."""

    options: Version = Version()
    volumes: dict[str, VolumeVersion] = {}


def newest(reader: model.Reader, own: Versions) -> Versions:
    """Of the pool's and those of one peer's glusterd."""
    pool = model.read(reader, KEY, Versions) or own
    volumes = {
        key: max(pool.volumes.get(key, volume), volume, key=lambda v: v.numbers)
        for key, volume in own.volumes.items()
    }
    options = max(pool.options, own.options, key=lambda v: v.number)
    return Versions(options=options, volumes=pool.volumes | volumes)
