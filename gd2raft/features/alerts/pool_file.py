"""The `alerts` and `heartbeat` sections of the pool file."""

from collections.abc import Iterator
from typing import Annotated, Literal

from gd2raft.core.plan import View
from gd2raft.core.pool_file import Action, Entry, Invalid, PoolSection, described, located
from gd2raft.core.security.secret_options import HIDDEN
from gd2raft.features.alerts import commands, records

State = Annotated[Literal["present", "absent"], described("absent removes it.")]
Url = Annotated[str | None, described("Use !file or !env. If omitted, the stored URL is kept.")]


class AlertEntry(Entry, frozen=True, kw_only=True):
    url: Url = None
    severity: Annotated[records.Level | None, described("The lowest severity to send.")] = None
    state: State = "present"


class HeartbeatEntry(Entry, frozen=True, kw_only=True):
    url: Url = None
    state: State = "present"


def _new_url(wanted: str | None, old: records.Receiver | records.Heartbeat | None) -> str | None:
    """Return the URL to store, or None to keep the stored one."""
    if wanted not in (None, HIDDEN):
        return None if old and old.url == wanted else wanted
    if old is None:
        raise Invalid("the URL is missing or hidden", hint="give `url`, with !file or !env")
    return None


def _of_receiver(view: View, name: str, entry: AlertEntry) -> Iterator[Action]:
    commands.check_name(name)
    old = records.receiver(view, name)
    if entry.state == "absent":
        if old:
            removal = commands.AlertRemove(name=name)
            yield Action(removal, ("alert", "remove", name), (name,), f"removes receiver {name}")
        return
    url, severity = _new_url(entry.url, old), entry.severity or (old.severity if old else "warning")
    if url is not None or (old and old.severity != severity):
        request = commands.AlertAdd(
            url=HIDDEN if url is None else url, name=name, severity=severity
        )
        request.check_body()
        arguments = ("alert", "add", "-" if url else HIDDEN, "name", name, "severity", severity)
        yield Action(
            request, arguments, (name,), f"replaces the URL of {name}" if old and url else ""
        )


def _of_receivers(view: View, wanted: dict[str, AlertEntry]) -> Iterator[Action]:
    # Removals come first, so that a receiver can be renamed.
    for name in sorted(wanted, key=lambda name: wanted[name].state != "absent"):
        with located(name):
            yield from _of_receiver(view, name, wanted[name])


def _of_heartbeat(view: View, wanted: HeartbeatEntry) -> Iterator[Action]:
    old, arguments = records.heartbeat(view), ("alert", "heartbeat")
    if wanted.state == "absent":
        if old:
            yield Action(commands.HeartbeatRemove(), (*arguments, "off"), (), "stops the heartbeat")
    elif (url := _new_url(wanted.url, old)) is not None:
        replaces = "replaces the heartbeat URL" if old else ""
        yield Action(commands.HeartbeatSet(url=url), (*arguments, "-"), (), replaces)


def _export_receivers(view: View) -> dict[str, AlertEntry]:
    return {r.name: AlertEntry(url=HIDDEN, severity=r.severity) for r in records.receivers(view)}


SECTIONS = (
    PoolSection(
        key="alerts",
        type=dict[str, AlertEntry],
        summary="The receivers of alerts, by name.",
        export=_export_receivers,
        actions=_of_receivers,
        role="admin",
    ),
    PoolSection(
        key="heartbeat",
        type=HeartbeatEntry,
        summary="The URL that is requested while the pool is healthy.",
        export=lambda view: HeartbeatEntry(url=HIDDEN) if records.heartbeat(view) else None,
        actions=_of_heartbeat,
        role="admin",
    ),
)
