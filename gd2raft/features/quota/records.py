"""The records of which directories of a volume have quota limits.

The enforced limits are on the bricks, in an extended attribute of each directory that the quota
xlator reads. The records exist so that the requested limits can be listed. They identify a directory
by gfid, because it can be renamed. They are grouped into up to 256 buckets by the first two digits
of the gfid. This keeps each value small and lets one plan delete them all.

Keys:
    quota/VOLUME/XX     QuotaLimits;    guard key: quota
"""

from collections.abc import Iterable

from gd2raft.core import model, plan
from gd2raft.core.model import Record
from gd2raft.core.volumes import volume_paths

BUCKET_MAX = 64
"""The most limits in one bucket. With random gfids, a volume can have about 10,000 limits."""
PATH_BYTES_MAX = volume_paths.PATH_BYTES_MAX
HARD_MAX = (1 << 63) - 1
SOFT_DEFAULT = -1
"""A soft limit that stands for the volume's features.default-soft-limit."""

ON = "features.quota"
INODES_ON = "features.inode-quota"
DEEM_STATFS = "features.quota-deem-statfs"
SOFT_LIMIT = "features.default-soft-limit"
SOFT_LIMIT_DEFAULT = "80%"
SETTINGS = (SOFT_LIMIT, "features.soft-timeout", "features.hard-timeout", "features.alert-time")


class Bound(Record, frozen=True, kw_only=True, omit_defaults=True):
    """A hard and a soft limit.

    `hard` is in bytes, or a number of files and directories. `soft` is the percentage of `hard` above
    which usage is logged and checked more often.
    """

    hard: int
    soft: int = SOFT_DEFAULT


class QuotaLimit(Record, frozen=True, kw_only=True, omit_defaults=True):
    """The limits of one directory. `id` is its gfid, and `path` its path when they were set."""

    id: str
    path: str
    usage: Bound | None = None
    objects: Bound | None = None


class QuotaLimits(Record, frozen=True, kw_only=True, omit_defaults=True):
    limits: tuple[QuotaLimit, ...] = ()


def bucket_key(volume: str, gfid: str) -> str:
    """
    >>> bucket_key("v1", "8f1274b3-fe82-4b68-abd1-f5ce10f68c2b")
    'quota/v1/8f'
    """
    return f"{model.QUOTAS}{volume}/{gfid[:2]}"


def bucket(view: model.View, volume: str, gfid: str) -> tuple[QuotaLimit, ...]:
    found = model.read(view.reader, bucket_key(volume, gfid), QuotaLimits)
    return found.limits if found else ()


def limits(view: model.View, volume: str) -> list[QuotaLimit]:
    """Return all limits of a volume, sorted by path."""
    buckets = model.read_all(view.reader, f"{model.QUOTAS}{volume}/", QuotaLimits)
    return sorted(
        (limit for each in buckets for limit in each.limits), key=lambda limit: limit.path
    )


def find(view: model.View, volume: str, gfid: str) -> QuotaLimit | None:
    return next((limit for limit in bucket(view, volume, gfid) if limit.id == gfid), None)


def changed(view: model.View, volume: str, limit: QuotaLimit) -> plan.Change:
    """Return the change that replaces a directory's limits, or removes them if `limit` has none."""
    others = tuple(each for each in bucket(view, volume, limit.id) if each.id != limit.id)
    kept = (*others, limit) if limit.usage or limit.objects else others
    key = bucket_key(volume, limit.id)
    return plan.put(view, key, QuotaLimits(limits=kept)) if kept else plan.delete(key)


def forgotten(view: model.View, volume: str) -> Iterable[plan.Change]:
    """Return the changes that delete all limit records of a volume."""
    return tuple(plan.delete(key) for key, _ in view.reader.list(f"{model.QUOTAS}{volume}/"))


def is_on(volume: model.Volume) -> bool:
    return volume.options.get(ON) == "on"
