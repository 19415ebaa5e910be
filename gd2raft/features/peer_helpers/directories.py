"""Creates the directories that GlusterFS's tools expect to exist.

glusterd creates most of them when it starts. Debian's package omits the one for glusterfind's keys.
"""

import asyncio
from pathlib import Path

from gd2raft.core.glusterd.workdir import WORKDIR
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext

DIRECTORIES = (
    f"{WORKDIR}/geo-replication",
    f"{WORKDIR}/glusterfind/.keys",
    "/var/log/glusterfs/geo-replication",
    "/var/log/glusterfs/geo-replication-secondaries/mbr",
)


async def _reconcile(context: FeatureContext) -> None:
    if context.has_glusterd_socket:
        await asyncio.to_thread(_create)


def _create() -> None:
    for directory in DIRECTORIES:
        Path(directory).mkdir(parents=True, exist_ok=True)


CONTROLLER = Controller(name="directories of GlusterFS's tools", reconcile=_reconcile)
