"""Imports the quota limits of glusterd's volumes.

quota.conf lists the directories that have a limit. The limits themselves are extended attributes on
the bricks.
"""

import os
import struct
import uuid
from pathlib import Path

from gd2raft.core import model
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.core.volumes.volume_paths import escaped
from gd2raft.features.quota import conf_file as quota_conf
from gd2raft.features.quota import records as quotas
from gd2raft.features.quota.commands.common import OBJECTS, PREFIX, USAGE
from gd2raft.features.quota.crawl import DIRECTORY as CRAWLS
from gd2raft.features.quota.crawl import Note, write_note
from gd2raft.features.quota.records import Bound, QuotaLimit
from gd2raft.gluster.glusterd_directory import GlusterdDirectory, GlusterdVolume


def records(directory: GlusterdDirectory) -> dict[str, model.Record]:
    """Return the records of all limits by key, omitting directories that no longer exist."""
    found: dict[str, model.Record] = {}
    for volume in directory.volumes:
        buckets: dict[str, tuple[QuotaLimit, ...]] = {}
        for limit in of(volume, [Path(path) for path in directory.own_bricks(volume)]):
            key = quotas.bucket_key(volume.name, limit.id)
            buckets[key] = (*buckets.get(key, ()), limit)
        found |= {key: quotas.QuotaLimits(limits=limits) for key, limits in buckets.items()}
    return found


def of(volume: GlusterdVolume, bricks: list[Path]) -> list[QuotaLimit]:
    gfids = sorted({str(uuid.UUID(bytes=entry[:16])) for entry in quota_conf.parse(volume.quota)})
    version = volume.info.get("quota-version", "0")
    found = (_limit(bricks, gfid, version) for gfid in gfids)
    return [limit for limit in found if limit is not None]


def counted(state: Path, directory: GlusterdDirectory) -> None:
    """Record that glusterd has crawled this peer's bricks, so that gd2raft does not repeat it."""
    for volume in directory.volumes:
        if volume.info.get(quotas.ON) == "on":
            version = int(volume.info.get("quota-version", "0"))
            for path in directory.own_bricks(volume):
                write_note(state / CRAWLS, Note(volume.info["volume-id"], path, version, done=True))


def _limit(bricks: list[Path], gfid: str, version: str) -> QuotaLimit | None:
    for brick in bricks:
        directory = brick / handle_of(gfid)
        if directory.is_dir():
            usage = _bound(directory, f"{PREFIX}{USAGE}.{version}")
            objects = _bound(directory, f"{PREFIX}{OBJECTS}.{version}")
            path = "/" + os.path.relpath(os.path.realpath(directory), os.path.realpath(brick))
            return QuotaLimit(
                id=gfid, path="/" if path == "/." else escaped(path), usage=usage, objects=objects
            )
    return None


def _bound(directory: Path, name: str) -> Bound | None:
    try:
        hard, soft = struct.unpack_from(">qq", os.getxattr(directory, name))
    except OSError, struct.error:
        return None
    return Bound(hard=hard, soft=soft) if hard > 0 else None
