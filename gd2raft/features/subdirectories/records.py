"""The mounted subdirectories of sharded volumes, and the finding about them."""

from collections.abc import Iterator

from msgspec.structs import replace

from gd2raft.commands.volume_delete import VolumeDelete
from gd2raft.core import model, plan
from gd2raft.core.findings import About, Code, Finding, Severity
from gd2raft.core.keyspace import KeySpace
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.volumes.stored_format import format_of
from gd2raft.core.wording import listed

SHARDED = f"{model.FEATURES}subdirectories/sharded/"
"""The volume's name follows."""
CODE = Code(
    "SHARD_SUBDIRECTORY_MOUNTED",
    Severity.WARNING,
    "A client has mounted a subdirectory of a sharded volume. Such a mount creates a second "
    "directory `.shard`, after which any large file of the volume "
    "[can read as zeros](../operate/known-issues.md#a-subdirectory-mount-breaks-a-sharded-volume).",
    "Unmount the subdirectory now. Mount the whole volume instead, and give the application a bind "
    "mount. The finding clears within a minute, unless the second directory already exists. After "
    "`gd2 volume upgrade VOLUME`, the bricks refuse such mounts.",
    "gd2 volume status {volume} clients",
    remark="subdirectory mounted",
)
TOO_LATE = (
    "Stop all writers, unmount the subdirectory, and stop and start the volume. Then copy the data "
    "to a new volume and verify it. Restore the large files that were written through the "
    "subdirectory from a backup. The finding remains until this volume is deleted."
)


class Mounted(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """With `has_shards`, these subdirectories have their own `.shard`, which no unmount undoes."""

    paths: tuple[str, ...] = ()
    has_shards: bool = False


def _find(view: model.View) -> Iterator[Finding]:
    for key, item in view.reader.list(SHARDED):
        name, mounted = key.removeprefix(SHARDED), model.load(key, item.value, Mounted)
        volume = view.volume(name)
        if volume is None or not format_of(volume).sharded:
            continue
        if mounted.has_shards or volume.state is model.VolumeState.STARTED:
            state = "has created a second .shard in" if mounted.has_shards else "has mounted"
            what = (
                f"large files of the sharded volume {name} can return wrong bytes, because a "
                f"client {state} the subdirectory {listed(mounted.paths, 3)}"
            )
            do = TOO_LATE if mounted.has_shards else ""
            yield Finding(CODE, what, About.VOLUME, name, volume=name, do=do)


def delete_volume(view: plan.View, request: VolumeDelete, made: plan.Plan) -> plan.Plan:
    if not view.reader.get(key := SHARDED + request.volume):
        return made
    return replace(made, changes=(*made.changes, plan.delete(key)))


KEY_SPACES = (KeySpace(SHARDED, Mounted),)
CHECKS = (HealthCheck(CODE, _find),)
