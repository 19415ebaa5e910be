"""Describes the values that a plan replaces, for the audit trail. Secrets are never included."""

from collections.abc import Iterator, Mapping
from typing import Any

from gd2raft.core import model, users
from gd2raft.core.events import VALUE_CHARS_MAX
from gd2raft.core.plan import Plan
from gd2raft.core.security.secret_options import shown_value
from gd2raft.core.storage import devices
from gd2raft.core.storage.placement import shown

PREVIOUS = "previous"
"""The entry of `Plan.event` in which a feature describes the old values of its own records."""
UNSET = "(not set)"


def replaced_by(view: model.View, plan: Plan) -> str:
    """Return NAME=VALUE for each setting that the plan changes in an existing record."""
    found = [plan.event.get(PREVIOUS, "")]
    for change in (*plan.changes, *plan.last):
        if change.record is not None:
            found += (f"{name}={old}" for name, old in _replaced(view, change.key, change.record))
    return " ".join(filter(None, dict.fromkeys(found)))[: VALUE_CHARS_MAX + 1]


def _replaced(view: model.View, key: str, new: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    if key == model.GLOBAL_OPTIONS:
        yield from _options(view.global_options(), new.get("options") or {})
    elif key.startswith(model.VOLUMES) and (volume := view.record(key, model.Volume)):
        yield from _of_volume(volume, new)
    elif key.startswith(model.DEVICES) and (device := view.record(key, devices.Device)):
        if device.state.value != new.get("state", devices.State.ONLINE.value):
            yield "state", device.state.value
        if device.tags != new.get("tags", {}):
            yield "tags", _tags(device.tags)
    elif key.startswith(users.USERS) and (user := view.record(key, users.User)):
        if user.role != new.get("role"):
            yield "role", user.role
        if user.volume != new.get("volume", ""):
            own = users.volume_of(view, user.volume)
            yield "volume", own.name if own else user.volume or UNSET
    elif key == model.CLUSTER and (cluster := view.cluster()):
        clients = tuple(new.get("clients", ()))
        if cluster.clients != clients:
            yield "clients", ",".join(cluster.clients) or UNSET


def _of_volume(old: model.Volume, new: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    yield from _options(old.options, new.get("options") or {})
    if old.capacity != new.get("capacity", 0):
        yield "size", shown(old.capacity)
    if old.sizing and old.sizing.device_tags != (new.get("sizing") or {}).get("device_tags", {}):
        yield "tags", _tags(old.sizing.device_tags)


def _options(old: Mapping[str, str], new: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    """
    >>> list(_options({"a": "1", "b": "1", "c": "1"}, {"a": "2", "c": "1", "d": "3"}))
    [('a', '1'), ('b', '1'), ('d', '(not set)')]
    """
    for name in {**old, **new}:
        if old.get(name) != new.get(name):
            yield name, shown_value(name, old[name]) if name in old else UNSET


def _tags(tags: Mapping[str, str]) -> str:
    return ",".join(f"{name}={value}" for name, value in tags.items()) or UNSET
