"""A finding for a sealed volume that clients can still change, with the command that fixes it."""

from collections.abc import Iterator

from gd2_label.option import is_sealed
from gd2raft.core import model
from gd2raft.core.findings import About, Code, Finding, Severity
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.options.option_values import truth

SEALED_WRITABLE = Code(
    "SEALED_WRITABLE",
    Severity.WARNING,
    means="Clients can change the files of a sealed volume.",
    do="Stop the programs that write to volume VOLUME, and make it read-only.",
    command="gd2 volume set {volume} features.read-only on",
)


def find_writable(view: model.View) -> Iterator[Finding]:
    for volume in view.volumes():
        if is_sealed(volume) and not truth(volume.options.get("features.read-only", "off")):
            what = f"volume {volume.name} is sealed, but clients can write to it"
            yield Finding(SEALED_WRITABLE, what, About.VOLUME, volume.name, volume=volume.name)


CHECK = HealthCheck(SEALED_WRITABLE, find_writable)
