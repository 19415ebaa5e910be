"""Builds the event that records what a command changed."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from gd2raft.core import model
from gd2raft.core.events import VALUE_CHARS_MAX, Event, Severity
from gd2raft.core.monitoring.events.webhooks import WEBHOOKS, without_secrets
from gd2raft.core.monitoring.report.mutes import MUTES
from gd2raft.core.plan import Change, Plan
from gd2raft.core.security.secret_options import shown_value
from gd2raft.core.transactions.phases import Remembered, Transaction
from gd2raft.core.transactions.previous_values import PREVIOUS
from gd2raft.core.users import USERS
from gd2raft.core.wording import listed

BRICKS_NAMED = 20
Place = tuple[str, str, str]
"""A brick's peer id, the host name that it was created with, and its path."""
LABELS: Mapping[str, str] = {"volume": "of-volume", "peerid": "peer"}
"""Request fields that events show under another name.

In event data, `volume` is reserved for the changed volume, whose users may see the event.
"""


def about(
    view: model.View, plan: Plan, audited: Sequence[str] = (), request: object = None
) -> dict[str, str]:
    """Describe what the plan will change, as data for its event. Secrets are never included.

    `audited` lists the fields of the request to include.
    """
    found: dict[str, str] = {}
    for change in (*plan.changes, *plan.last):
        if change.key.startswith(model.VOLUMES):
            found |= _of_volume(view, change)
        elif change.key.startswith(model.PEERS) and "host" not in found:
            found |= _of_peer(view, change)
        elif change.key.startswith(WEBHOOKS):
            found["url"] = without_secrets(change.key.removeprefix(WEBHOOKS))
        elif change.key.startswith(MUTES):
            found["code"] = change.key.removeprefix(MUTES)
        elif change.key.startswith(USERS):
            found["account"] = change.key.removeprefix(USERS)
            found["role"] = str((change.record or {}).get("role", ""))
        elif change.key == model.GLOBAL_OPTIONS:
            found["options"] = _options(view.global_options(), _dict(change.record, "options"))
    found |= _of_newcomers(view, plan)
    found |= _arguments(view, audited, request) | plan.event
    found.pop(PREVIOUS, None)
    for lock in plan.locks:
        if lock.startswith("volume/"):
            found.setdefault("volume", lock.removeprefix("volume/"))
    return {key: value for key, value in found.items() if value}


def event_of(
    record: Transaction,
    ended: Remembered,
    *,
    undone: bool,
    now: float,
    name: str = "",
    failed_name: str = "",
) -> Event:
    """Build the event for a finished command. `undone` means that it was rolled back.

    `name` and `failed_name` are the command's `event` and `failed_event`.
    """
    name = name or record.command.upper().replace("-", "_")
    error = str((ended.error or {}).get("message", ""))
    return Event(
        name=(failed_name or f"{name}_FAILED") if undone else name,
        at=now,
        peer_id=record.initiator,
        data=record.about | ({"error": error} if error else {}),
        volume=record.about.get("volume", ""),
        user=record.user,
        request_id=record.request_id,
        address=record.address,
        previous="" if undone else record.previous,
        severity=Severity.WARNING if error else Severity.INFO,
    )


def _arguments(view: model.View, audited: Sequence[str], request: object) -> dict[str, str]:
    found = {}
    for field in audited:
        label, value = LABELS.get(field, field.replace("_", "-")), getattr(request, field, None)
        if not value or value == -1:  # -1 stands for "use the default".
            continue
        if label == "peer" and view.peer(value) is not None:
            value = view.host(value)
        elif isinstance(value, list | tuple | dict):  # Only the keys of tags and metadata appear.
            value = _listed([str(each) for each in value])
        found[label] = "yes" if value is True else str(getattr(value, "value", value))
    return found


def _of_volume(view: model.View, change: Change) -> dict[str, str]:
    name = change.key.removeprefix(model.VOLUMES)
    old, new = view.volume(name), change.record
    found = {"volume": name}
    if new is None:
        return found
    if old is not None:
        found["options"] = _options(old.options, _dict(new, "options"))
        found["step"] = _tls_step(view, old, new)
    before = {b.id: (b.peer_id, b.host, b.path) for b in old.bricks()} if old is not None else {}
    after = dict(_bricks(new))
    added = [place for brick, place in after.items() if brick not in before]
    removed = [place for brick, place in before.items() if brick not in after]
    return found | {"bricks": _places(view, added), "removed-bricks": _places(view, removed)}


def _tls_step(view: model.View, old: model.Volume, new: Mapping[str, Any]) -> str:
    """Name the bricks whose TLS setting changes.

    A started volume switches TLS on or off with one command for each brick of a subvolume.
    """
    after = {b["id"]: b.get("tls") for subvol in new.get("subvols", ()) for b in subvol["bricks"]}
    changed = [
        (b.peer_id, b.host, b.path) for b in old.bricks() if (after.get(b.id) or b.tls) != b.tls
    ]
    return f"for {_places(view, changed)}" if changed else ""


def _bricks(volume: Mapping[str, Any]) -> Iterator[tuple[str, Place]]:
    for subvol in volume.get("subvols", ()):
        for brick in subvol["bricks"]:
            yield brick["id"], (brick["peer_id"], brick.get("host", ""), brick["path"])


def _places(view: model.View, bricks: list[Place]) -> str:
    """Format the first few bricks as `volume info` does, and count the rest."""
    names = [f"{view.advertised_host(peer, host)}:{path}" for peer, host, path in bricks]
    return listed(names, BRICKS_NAMED, " ")


def _of_peer(view: model.View, change: Change) -> dict[str, str]:
    peer_id = change.key.removeprefix(model.PEERS)
    host = str(change.record["hostname"]) if change.record is not None else view.host(peer_id)
    return {"host": host, "uuid": peer_id}


def _of_newcomers(view: model.View, plan: Plan) -> dict[str, str]:
    """Describe the new peers if several join at once."""
    peers = [c for c in plan.changes if c.key.startswith(model.PEERS) and c.record is not None]
    new = [_of_peer(view, change) for change in peers if view.reader.get(change.key) is None]
    if len(new) < 2:
        return {}
    named = {key: _listed([peer[key] for peer in new]) for key in ("host", "uuid")}
    return named | {"count": str(len(new))}


def _listed(names: list[str]) -> str:
    """Join as many names as fit into an event value and count the rest."""
    if len(text := ", ".join(names)) <= VALUE_CHARS_MAX:
        return text
    fitting = text[: VALUE_CHARS_MAX - 20].split(", ")[:-1]
    return f"{', '.join(fitting)} and {len(names) - len(fitting)} more"


def _dict(record: Mapping[str, Any] | None, name: str) -> dict[str, str]:
    return dict((record or {}).get(name) or {})


def _options(old: Mapping[str, str], new: Mapping[str, str]) -> str:
    """Describe which options were set and which were reset.

    >>> _options({"a": "1", "b": "1"}, {"a": "2", "c": "3"})
    'a=2 c=3 b reset'
    """
    given = [f"{name}={shown_value(name, v)}" for name, v in new.items() if old.get(name) != v]
    return " ".join([*given, *(f"{name} reset" for name in old if name not in new)])
