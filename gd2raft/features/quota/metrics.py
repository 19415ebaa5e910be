"""The metrics of quota limits, with the usage that this peer's bricks have recorded."""

from collections.abc import Iterable

import msgspec

from gd2raft.core import model
from gd2raft.core.monitoring.exposition import Families
from gd2raft.feature_context import FeatureContext
from gd2raft.features.quota import records
from gd2raft.features.quota.exceeded import on_bricks
from gd2raft.features.quota.queries import Which
from gd2raft.features.quota.usage import Used
from gd2raft.gluster.brick_status import copy_sets

LIMITS_MAX = 1000
"""The number of a volume's limits that are reported."""
HELP = {
    "limit_bytes": "Hard limit on the size of a directory.",
    "limit_objects": "Hard limit on the number of files and directories in a directory.",
    "used_bytes": "Size of the part of a limited directory that is on one subvolume.",
    "used_files": "Number of files of a limited directory that are on one subvolume.",
}


async def collect(context: FeatureContext) -> Iterable[str]:
    found = Families("gd2raft_quota_", HELP)
    for volume in context.started_volumes():
        if limits := list(records.limits(context.view(), volume.name))[:LIMITS_MAX]:
            answer = await on_bricks(context, volume, Which(gfids=tuple(x.id for x in limits)))
            by_brick = msgspec.convert(answer, dict[str, dict[str, Used]])
            for limit in {limit.path: limit for limit in limits}.values():
                used = {
                    brick: each[limit.id] for brick, each in by_brick.items() if limit.id in each
                }
                _add(found, volume, limit, used)
    return found.lines()


def _add(
    found: Families, volume: model.Volume, limit: records.QuotaLimit, used: dict[str, Used]
) -> None:
    labels = {"volume": volume.name, "path": limit.path}
    for name, bound in (("limit_bytes", limit.usage), ("limit_objects", limit.objects)):
        if bound:
            found.add(name, bound.hard, **labels)
    for number, (bricks, data) in enumerate(copy_sets(volume)):
        if known := [used[brick.id] for brick in bricks if brick.id in used]:
            labels["subvolume"] = str(number)
            found.add("used_bytes", data * max(each.bytes for each in known), **labels)
            found.add("used_files", max(each.files for each in known), **labels)
