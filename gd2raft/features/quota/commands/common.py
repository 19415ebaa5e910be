"""Helpers shared by the quota commands.

They look up the volume, parse paths and sizes, and encode limits for the quota xlator. This module
performs no I/O.
"""

import re
import struct
from collections.abc import Iterable

from gd2raft.commands import lookup
from gd2raft.core import model, plan
from gd2raft.core.options.ineffective_options import SHARD
from gd2raft.core.options.option_values import SIZE_UNITS, ValueRefused, size_bytes, truth
from gd2raft.core.plan import Refused, View
from gd2raft.core.storage.placement import shown
from gd2raft.core.transactions.previous_values import PREVIOUS
from gd2raft.core.volumes.volume_paths import ROOT_GFID as ROOT_GFID
from gd2raft.core.volumes.volume_paths import check_path as check_path
from gd2raft.core.wording import some
from gd2raft.features.quota import records as quotas
from gd2raft.features.quota.commands.step_kinds import LIMIT_ROOT, LimitRoot
from gd2raft.features.quota.records import Bound, QuotaLimit

PREFIX = "trusted.glusterfs.quota."
USAGE, OBJECTS = "limit-set", "limit-objects"


def quota_volume(view: View, name: str) -> model.Volume:
    """Return the named volume, refusing unless it is started and has quota enabled."""
    volume = lookup.started_volume(view, name)
    if not quotas.is_on(volume):
        raise Refused(
            f"quota is disabled on volume {volume.name}",
            hint=f"gd2 volume quota {volume.name} enable",
            code="quota-disabled",
        )
    return volume


def bytes_of(text: str) -> int:
    """Parse a size of at least 1 byte, or raise Refused. Fractions are truncated, as in glusterd.

    >>> bytes_of("1.5MB"), bytes_of("1G"), bytes_of("2KiB")
    (1572864, 1073741824, 2048)
    """
    try:
        # As everywhere in gd2, G and GiB mean the same as GlusterFS's GB.
        size = size_bytes(re.sub(r"(?i)(?<=[kmgtp])(ib?)?$", "b", text))
    except ValueRefused:
        raise Refused(
            f"invalid size {text[:60]!r}",
            hint="use a number with an optional unit: "
            f"{', '.join(u.upper() for u in SIZE_UNITS if u)}",
            code="bad-size",
        ) from None
    if not 1 <= size <= quotas.HARD_MAX:
        raise Refused(
            f"size {text[:60]!r} is out of range",
            hint="use a size of at least 1 byte and less than 8 EB",
            code="bad-size",
        )
    return int(size)


def bound(hard: int, soft: int) -> Bound:
    """Return a validated limit, or raise Refused. `soft` is a percentage of `hard`."""
    if not 1 <= hard <= quotas.HARD_MAX:
        raise Refused(
            f"quota limit {hard} is out of range",
            hint="use a number of at least 1, with at most 15 digits",
            code="bad-size",
        )
    if not quotas.SOFT_DEFAULT <= soft <= 100:
        raise Refused(
            f"{soft}% is not a valid soft limit",
            hint="use 0 to 100 percent of the hard limit",
            code="bad-soft-limit",
        )
    return Bound(hard=hard, soft=soft)


def encoded(value: Bound) -> str:
    """Encode a limit as the value of its extended attribute, two 64-bit numbers in hex.

    >>> encoded(Bound(hard=1 << 30))
    '0000000040000000ffffffffffffffff'
    """
    return struct.pack(">qq", value.hard, value.soft).hex()


def replacing(old: QuotaLimit | None, *, objects: bool) -> dict[str, str]:
    """Describe the limit that a command replaces, for the audit trail."""
    limit = None if old is None else old.objects if objects else old.usage
    if limit is None:
        return {PREVIOUS: "no limit"}
    return {PREVIOUS: f"{limit.hard} objects" if objects else shown(limit.hard)}


def limit_roots(
    view: View, volume: model.Volume, bricks: list[model.Brick]
) -> tuple[plan.Barrier, ...]:
    """Return the steps that apply the limits of the volume's root to new bricks.

    DHT copies a directory's limits when it creates the directory on a new brick. The root already
    exists, so its limits were observed not to be copied.
    """
    root = quotas.find(view, volume.name, ROOT_GFID) if quotas.is_on(volume) else None
    if root is None:
        return ()
    bounds = {USAGE: root.usage, OBJECTS: root.objects}
    attributes = {
        f"{PREFIX}{name}.{volume.quota_version}": encoded(value)
        for name, value in bounds.items()
        if value
    }
    return (
        tuple(
            LIMIT_ROOT.at(
                b.peer_id, LimitRoot(volume=volume.name, path=b.path, attributes=attributes)
            )
            for b in bricks
        ),
    )


def default_soft_limit(volume: model.Volume) -> float:
    """Return the volume's default soft limit as a percentage."""
    text = volume.options.get(quotas.SOFT_LIMIT, quotas.SOFT_LIMIT_DEFAULT)
    return float(text.strip().removesuffix("%"))


def without_settings(stored: dict[str, str]) -> dict[str, str]:
    return {
        name: value
        for name, value in stored.items()
        if name not in (*quotas.SETTINGS, quotas.DEEM_STATFS)
    }


def defeated_by_sharding(volume: model.Volume, limited: Iterable[str]) -> str:
    """Describe the ineffective ones among the size limits on these directories, or return ""."""
    if not (quotas.is_on(volume) and truth(volume.options.get(SHARD, "off"))):
        return ""
    if not (paths := [path for path in limited if path != "/"]):
        return ""
    return (
        f"volume {volume.name} is sharded, so the size limit on {some(paths)} counts only the "
        "first shard of each file; only a limit on / counts all data"
    )
