"""Warns about size limits that cannot work because the volume is sharded.

GlusterFS stores every shard of a file but the first in /.shard, so only the root counts them.
"""

from collections.abc import Iterator

from gd2raft.commands.volume_set import VolumeSet
from gd2raft.core import model
from gd2raft.core.findings import About, Code, Finding, Severity
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.volumes.option_effects import SHARD
from gd2raft.core.volumes.option_values import truth
from gd2raft.core.wording import some
from gd2raft.extension.admission import Admission
from gd2raft.features.quota import records
from gd2raft.features.quota.commands.common import check_path
from gd2raft.features.quota.commands.limit import QuotaSetLimit

CODE = Code(
    "QUOTA_NOT_ENFORCED",
    Severity.WARNING,
    "A sharded volume has a size limit on a directory other than its root. GlusterFS counts only "
    "the first shard of each file there, so large files can exceed the limit many times over.",
    "Remove the limit. Limit `/` instead, or move the directory to a volume of its own. Do not turn "
    "sharding off, because large files would then appear truncated.",
    "gd2 volume quota {volume} list",
)


def _problem(view: model.View, name: str, only: str = "") -> str:
    """Describe the volume's ineffective limits, or that of the directory `only`. It may be ""."""
    volume = view.volume(name)
    if volume is None or not (records.is_on(volume) and truth(volume.options.get(SHARD, "off"))):
        return ""
    limited = (limit.path for limit in records.limits(view, volume.name) if limit.usage)
    if not (paths := [path for path in limited if path != "/" and only in ("", path)]):
        return ""
    return (
        f"volume {volume.name} is sharded, so the size limit on {some(paths)} counts only the "
        "first shard of each file; only a limit on / counts all data"
    )


def _find(view: model.View) -> Iterator[Finding]:
    for name in sorted({key.split("/")[1] for key, _ in view.reader.list(model.QUOTAS)}):
        if what := _problem(view, name):
            yield Finding(CODE.name, what, About.VOLUME, name, volume=name)


def _after_limit(view: model.View, request: QuotaSetLimit) -> list[str]:
    return [_problem(view, request.volume, check_path(request.path))]


def _after_options(view: model.View, request: VolumeSet) -> list[str]:
    may_shard = request.group or any(name in (SHARD, "shard") for name in request.options)
    return [_problem(view, request.volume)] if may_shard else []


CHECK = HealthCheck(CODE, _find)
WARNINGS = (
    Admission(requests=(QuotaSetLimit,), cautions=_after_limit),
    Admission(requests=(VolumeSet,), cautions=_after_options),
)
