"""The stored labels, and the health check and the sources of damage and duties that read them."""

from collections.abc import Iterator, Set

from gd2raft.core import model
from gd2raft.core.findings import About, Code, Finding, Severity, brick_name
from gd2raft.core.keyspace import KeySpace
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.pool.duties import Duty
from gd2raft.core.volumes.known_damage import Damage, DamageSource


class Label(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    volume: str
    text: str
    bricks: tuple[str, ...]  # The ids of the bricks that carry the label.
    passphrase: model.Secret = ""  # If set, it is required to change the label.


LABELS = KeySpace("features/label/", Label)


def find(view: model.View, volume: str) -> Label | None:
    return model.read(view.reader, LABELS.prefix + volume, Label)


def all_labels(view: model.View) -> list[Label]:
    return model.read_all(view.reader, LABELS.prefix, Label)


def incomplete(view: model.View) -> Iterator[Label]:
    """Yield the labels of volumes that have gained a brick since they were labelled."""
    for label in all_labels(view):
        volume = view.volume(label.volume)
        if volume and any(brick.id not in label.bricks for brick in volume.bricks()):
            yield label


LABEL_MISSING = Code(
    "LABEL_MISSING",
    Severity.INFO,
    means="A brick was added to a labelled volume and does not carry the label yet.",
    do="Bring all peers of the volume online. The leader then labels the brick.",
)


def find_unlabelled(view: model.View) -> Iterator[Finding]:
    for label in incomplete(view):
        what = f"volume {label.volume} has bricks without its label"
        yield Finding(LABEL_MISSING, what, About.VOLUME, label.volume, volume=label.volume)


UNLABELLED = HealthCheck(LABEL_MISSING, find_unlabelled)


def find_damaged(view: model.View, volume: model.Volume) -> Iterator[Damage]:
    """Yield the brick that an administrator has marked with the label `damaged=PEER:/path`."""
    label = find(view, volume.name)
    for brick in volume.bricks():
        if label and label.text == f"damaged={brick_name(view, brick)}":
            yield Damage(brick.id, "is labelled as damaged", "repair it and change the label")


MARKED_AS_DAMAGED = DamageSource(find_damaged)


def find_pinned(view: model.View, stopping: Set[str], staying: Set[str]) -> Iterator[Duty]:
    """Keep all peers of a volume with the label `pinned` in service."""
    for label in all_labels(view):
        volume = view.volume(label.volume)
        if volume and label.text == "pinned" and not stopping.isdisjoint(volume.peer_ids()):
            yield Duty(f"volume {volume.name} is pinned", "change its label", volume.name)
