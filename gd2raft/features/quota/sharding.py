"""Warns about size limits that cannot work because the volume is sharded.

GlusterFS stores every shard of a file but the first in /.shard, so only the root counts them.
"""

from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.core.findings import About, Code, Finding, Severity
from gd2raft.core.guards.effects import OptionsChanged
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.options.ineffective_options import SHARD
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.features.quota import records
from gd2raft.features.quota.commands import common

CODE = Code(
    "QUOTA_NOT_ENFORCED",
    Severity.WARNING,
    "A sharded volume has a size limit on a directory other than its root. GlusterFS counts only "
    "the first shard of each file there, so large files can exceed the limit many times over.",
    "Remove the limit. Limit `/` instead, or move the directory to a volume of its own. Do not turn "
    "sharding off, because large files would then appear truncated.",
    "gd2 volume quota {volume} list",
)


def _problem(view: model.View, name: str) -> str:
    if (volume := view.volume(name)) is None:
        return ""
    return common.defeated_by_sharding(
        volume, (limit.path for limit in records.limits(view, name) if limit.usage)
    )


def _find(view: model.View) -> Iterator[Finding]:
    for name in sorted({key.split("/")[1] for key, _ in view.reader.list(model.QUOTAS)}):
        if what := _problem(view, name):
            yield Finding(CODE, what, About.VOLUME, name, volume=name)


async def _remark(context: FeatureContext, effect: OptionsChanged, caller: Caller) -> list[str]:
    return [_problem(caller.later, effect.after.name)] if SHARD in effect.names else []


CHECK = HealthCheck(CODE, _find)
RULE = Rule(
    effect=OptionsChanged, summary="Size limits that sharding defeats are named.", check=_remark
)
