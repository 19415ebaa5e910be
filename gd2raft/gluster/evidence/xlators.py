"""Checks that this peer has the xlators for options that are about to be set."""

import msgspec

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import user_xlators
from gd2raft.gluster.diagnostics.query import Query
from gd2raft.process.disk_calls import DISKS


class Options(msgspec.Struct, frozen=True):
    options: list[str] = []


class Missing(msgspec.Struct, frozen=True):
    """`trouble` describes a missing xlator, or is empty."""

    trouble: str


async def _missing(context: FeatureContext, volume: model.Volume, wanted: Options) -> Missing:
    return Missing(await DISKS.run("/usr", user_xlators.trouble, wanted.options))


MISSING = Query("missing-xlators", _missing, Options, members_only=True)
