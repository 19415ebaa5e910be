"""`gluster volume geo-replication [VOLUME [SECONDARY]] status [detail]`."""

import asyncio
import time
from collections.abc import Callable

from gd2raft.commands import lookup
from gd2raft.features.georep import records
from gd2raft.features.georep.commands import settings
from gd2raft.features.georep.records import Session
from gd2raft.features.georep.status import BrickStatus, gather
from gd2raft.features.georep.stock import names
from gd2raft.gluster_cli.call import GlusterCall
from gd2raft.gluster_cli.wire import Values

NONE = "N/A"
FIELD_BYTES, PATH_BYTES, PATH_FIELD = 255, 4096, 2
STATES = {"Initializing": "Initializing...", "Stalled": "Faulty", "Unknown": "Offline"}
"""The states that GlusterFS's tools know under another name."""


async def status(call: GlusterCall) -> Values:
    view, volume = call.view(), call.values.get("volname", "")
    sessions = records.sessions(view, lookup.volume(view, volume).name if volume else "")
    if text := call.values.get("secondary"):
        url = names.parse(text)
        sessions = [s for s in sessions if (s.host, s.secondary_volume) == (url.host, url.volume)]
    found = await asyncio.gather(*(gather(call.context, view, s) for s in sessions))
    rows = [
        _packed(_row(each.session, number, brick))
        for number, each in enumerate(found, 1)
        for brick in each.bricks
    ]
    values = {f"status_value{number}": row for number, row in enumerate(rows)}
    return {"gsync-count": str(len(rows)), **values} if rows else {}


def _row(session: Session, number: int, brick: BrickStatus) -> list[str]:
    """Return the fields in the order of GlusterFS's gf_gsync_status_t."""
    report = brick.report
    active = report.status == "Active"
    checkpoint = settings.number(session, settings.CHECKPOINT) if active else 0
    counts = (report.entry, report.data, report.meta, report.failures)
    completed = "Yes" if report.complete_until >= checkpoint else "No"
    return [
        brick.name.removesuffix(f":{brick.brick.path}"),
        session.volume,
        brick.brick.path,
        session.user,
        session.secondary,
        report.secondary_host or NONE,
        STATES.get(report.status, report.status),
        report.crawl or NONE,
        *_times(report.synced if active else 0),
        *(str(count) if active else NONE for count in counts),
        *_times(checkpoint),
        completed if checkpoint else NONE,
        *_times(0),  # The moment at which a checkpoint was completed is not recorded.
        brick.brick.peer_id,
        f"secondary{number:05}",  # `gluster` sorts and groups the rows by this key.
        names.entry_of(session),
    ]


def _times(seconds: int) -> list[str]:
    """Return a time in this peer's zone and in UTC."""
    zones: tuple[Callable[[float], time.struct_time], ...] = (time.localtime, time.gmtime)
    return [
        time.strftime("%Y-%m-%d %H:%M:%S", zone(seconds)) if seconds else NONE for zone in zones
    ]


def _packed(fields: list[str]) -> str:
    """Lay the fields out as the C arrays that `gluster` reads directly from the reply."""
    sizes = (PATH_BYTES if index == PATH_FIELD else FIELD_BYTES for index in range(len(fields)))
    arrays = (
        f.encode()[: size - 1].ljust(size, b"\0") for f, size in zip(fields, sizes, strict=True)
    )
    return b"".join(arrays).decode(errors="surrogateescape")
