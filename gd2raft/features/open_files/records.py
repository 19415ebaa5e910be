"""The stored list of a volume's endangered files, and the health finding that shows it."""

from collections.abc import Iterator

from msgspec.structs import replace

from gd2raft.commands.volume_delete import VolumeDelete
from gd2raft.core import model, plan
from gd2raft.core.findings import About, Code, Finding, Severity
from gd2raft.core.keyspace import KeySpace
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.volumes.open_files import ENDANGERED, OpenFiles

PREFIX = ENDANGERED

CODE = Code(
    "OPEN_FILES_AT_RISK",
    Severity.WARNING,
    "Files were open when the volume's mounts got a new graph, and have not been closed since. "
    "Programs that open them again can overwrite each other's changes, which corrupts a database. "
    "A virtual machine can lose its disk until it is restarted. "
    "See [databases](../operate/guarantees.md#databases).",
    "Stop the programs that use these files, and start them again when this finding has gone. On a "
    "client, `lsof MOUNTPOINT` lists them. If a file is a database, run its integrity check "
    "afterwards. A program that only appends to a log is not harmed, and neither is a virtual "
    "machine with cache=none that can still write to its disk. Those can keep running.",
    remark="open files at risk",
)


class Endangered(model.Record, frozen=True, kw_only=True):
    """`since` is the time of the first switch, in epoch seconds."""

    volume: str
    since: float
    open: OpenFiles


def stored(view: model.View) -> list[Endangered]:
    return model.read_all(view.reader, PREFIX, Endangered)


def delete_volume(view: plan.View, request: VolumeDelete, made: plan.Plan) -> plan.Plan:
    key = PREFIX + request.volume
    return (
        replace(made, changes=(*made.changes, plan.delete(key))) if view.reader.get(key) else made
    )


def _find(view: model.View) -> Iterator[Finding]:
    for found in stored(view):
        volume = view.volume(found.volume)
        if volume is not None and volume.state is model.VolumeState.STARTED:
            what = (
                f"the mounts of volume {volume.name} got a new graph while files were open, and "
                f"these can lose changes until they are closed: {found.open.describe()}"
            )
            yield Finding(
                CODE, what, About.VOLUME, volume.name, volume=volume.name, since=found.since
            )


KEY_SPACE = KeySpace(PREFIX, Endangered)
CHECK = HealthCheck(CODE, _find)
