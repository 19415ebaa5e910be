"""Refuses or warns about sessions that cannot copy a sharded volume faithfully."""

from __future__ import annotations

from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.features.georep import records

ADVICE = "do not rely on this copy, and back up the volume's files in another way"


def damage(privileged: bool) -> str:
    """Describe what happens to the files of a sharded volume in a session."""
    if privileged:
        return "a large file can lose a shard without an error on the secondary"
    return "every file arrives empty on the secondary"


def refuse_unprivileged(volume: model.Volume, user: str = "") -> None:
    if records.is_on(volume, records.SHARD) and user != "root":
        raise Refused(
            f"this geo-replication session cannot copy volume {volume.name} with {records.SHARD} "
            f"on, because {damage(False)}",
            hint="replicate a volume without sharding, or back up this one in another way",
            code="geo-replication",
        )


def warnings(view: model.View, name: str) -> list[str]:
    volume = view.volume(name)
    return [
        f"volume {name} is sharded, so {damage(session.user == 'root')} {session.target}; {ADVICE}"
        for session in records.sessions(view, name)
        if volume and records.is_on(volume, records.SHARD)
    ]
