"""The route that lists the disks under a peer's bricks, with their last readings."""

from collections.abc import Iterator
from datetime import datetime
from typing import Literal

from gd2raft.commands import lookup
from gd2raft.feature_context import FeatureContext
from gd2raft.features.smart.smartctl import Reading
from gd2raft.features.smart.watch import Watch
from gd2raft.gluster.diagnostics.query import PeerQuery
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import READ, Parameter, Routes
from gd2raft.rest.schemas import Shape
from gd2raft.rest.v1.health import moment

ROUTES = Routes()
QUERY_S = 5.0
NOT_YET = "it has not been examined yet, so look again in a minute"
PEER = Parameter("peer", "Return only this peer.")


class DiskReading(Shape, frozen=True, kw_only=True):
    """One disk under the brick at `path`, or under the state directory if `volume` is empty.

    `device` is empty if no disk was found. `summary` describes the last reading, which was taken
    at `read-at`. `error` says why the latest attempt gave no reading.
    """

    path: str
    volume: str
    state: Literal["good", "failing", "unknown"] = "unknown"
    device: str = ""
    model: str = ""
    serial: str = ""
    read_at: datetime | None = None
    summary: str = ""
    error: str = ""


class PeerDisks(Shape, frozen=True, kw_only=True):
    """`error` says why the peer did not report."""

    id: str
    name: str
    disks: list[DiskReading] = []
    error: str = ""


def _summary(reading: Reading) -> str:
    counts = [f"{kind} sectors: {count}" for kind, count in sorted(reading.sectors.items())]
    wear = [f"wear: {reading.wear_percent}%"] if reading.wear_percent else []
    errors = [f"uncorrected errors: {reading.errors}"] if reading.errors is not None else []
    return ", ".join([*wear, *counts, *errors]) or "it passed its own assessment"


def _of_disk(watch: Watch, key: str, path: str, volume: str) -> DiskReading:
    attempt, disk = watch.attempts.get(key), watch.judged(key)
    reading, error = (attempt.reading, attempt.error) if attempt else (None, NOT_YET)
    return DiskReading(
        path=path,
        volume=volume,
        state="failing" if disk and disk.problems else "unknown" if error else "good",
        device=watch.layout.disks[key].device,
        model=disk.model if disk else "",
        serial=disk.serial if disk else "",
        read_at=moment(attempt.read_at) if attempt else None,
        summary="; ".join(disk.problems if disk else ()) or (_summary(reading) if reading else ""),
        error=error,
    )


def readings(watch: Watch) -> Iterator[DiskReading]:
    """Yield at least one entry for each directory, without touching any disk."""
    for path, volume in watch.directories().items():
        keys = [key for key, disk in watch.layout.disks.items() if path in disk.paths]
        yield from (_of_disk(watch, key, path, volume) for key in keys)
        if why := watch.layout.unwatched.get(path, "" if keys else NOT_YET):
            yield DiskReading(path=path, volume=volume, error=why)


async def _answer(context: FeatureContext, _: object) -> PeerDisks:
    name, disks = context.view().host(context.peer_id), readings(context.instance(Watch))
    return PeerDisks(id=context.peer_id, name=name, disks=list(disks))


QUERY = PeerQuery("disk-readings", _answer, relayed=True)


@ROUTES.read("GET /v1/disks", "disk-list", list[PeerDisks], parameters=(*READ, PEER), errors=(404,))
async def list_disks(call: Call) -> Reply:
    """List the disks under each brick, with the last SMART reading or the reason for its absence."""
    view = call.view()
    peers = [lookup.peer(view, call.query["peer"])] if "peer" in call.query else view.peers()
    found = await QUERY.send(call, None, {}, peers=[peer.id for peer in peers], timeout_s=QUERY_S)
    silent = (PeerDisks(id=p, name=view.host(p), error=why) for p, why in found.errors.items())
    return Reply(body=sorted((*found.values.values(), *silent), key=lambda each: each.name))
