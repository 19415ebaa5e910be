"""The snapshots that a share offers as previous versions.

Each is mounted separately. GlusterFS's directory `.snaps` cannot be used, because it does not pass
ACLs to the mount, and answers one user from the look-ups of another.
"""

import re

from gd2raft.core import model

SNAPSHOT_SETTINGS = f"{model.FEATURES}snapshot/settings"
_STAMPED = re.compile(r".*_(GMT-\d{4}\.\d\d\.\d\d-\d\d\.\d\d\.\d\d)")


class _Snapshot(model.Record, frozen=True, kw_only=True):
    """The fields of a snapshot's record that shares need."""

    name: str
    active: bool = False


class _Settings(model.Record, frozen=True, kw_only=True):
    activate_on_create: bool = False


def of_volume(view: model.View, volume: str) -> dict[str, str]:
    """Return the names of a volume's activated snapshots by their timestamps."""
    stored = model.read_all(view.reader, f"{model.SNAPSHOTS}{volume}/", _Snapshot)
    return {
        m[1]: each.name for each in stored if each.active and (m := _STAMPED.fullmatch(each.name))
    }


def are_activated_on_create(view: model.View) -> bool:
    return (model.read(view.reader, SNAPSHOT_SETTINGS, _Settings) or _Settings()).activate_on_create
