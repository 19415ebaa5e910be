"""Handles `gluster volume status`, including the details that the bricks report."""

import asyncio
from collections import Counter
from collections.abc import Mapping
from typing import Any

from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.copies.heal_blockers import SELF_HEAL_OPTIONS
from gd2raft.core.options.option_values import truth
from gd2raft.core.volumes import jobs
from gd2raft.core.volumes.volume_services import SELF_HEAL, VolumeService
from gd2raft.gluster_cli.brick_words import place
from gd2raft.gluster_cli.call import NOT_SUPPORTED, GlusterCall, Refusal
from gd2raft.gluster_cli.peers import other_peers
from gd2raft.gluster_cli.rebalance import RESET_BY, is_task, status_of
from gd2raft.gluster_cli.services import volume_services
from gd2raft.gluster_cli.wire import Values
from gd2raft.rest.schemas import BrickStatus
from gd2raft.rest.v1.diagnostics import BrickAnswer, ServiceStatus
from gd2raft.rest.v1.jobs import JobInfo

DETAIL, TASKS, CLIENT_LIST = 32, 64, 128
DETAILS_BY_FLAG = {1: "mem", 2: "clients", 4: "inode", 8: "fd", 16: "callpool"}
"""The flags for details that require a query to the brick process."""
EVERY_VOLUME, ONE_BRICK = 0x200, 0x400
NFS = 0x800
CLIENT_KINDS = ("fuse", "gfapi")
TASK_NAMES = {jobs.Kind.REBALANCE: "Rebalance", jobs.Kind.REMOVE_BRICK: "Remove brick"}


async def volume_status(call: GlusterCall) -> Values:
    """Return one volume's status, or the names of all volumes, which `gluster` requests first."""
    cmd = call.number("cmd")
    if cmd & EVERY_VOLUME:
        names = [volume.name for volume in call.view().volumes()]
        return {"vol_count": str(len(names))} | {f"vol{n}": name for n, name in enumerate(names)}
    volume = lookup.volume(call.view(), call.text("volname"))
    if volume.state is not model.VolumeState.STARTED:
        raise Refusal(f"Volume {volume.name} is not started")
    if cmd & TASKS:
        return await tasks(call, volume)
    if cmd & NFS:
        raise Refusal("NFS servers are not supported by gd2raft", NOT_SUPPORTED)
    service = next((each for each in call.api.services if cmd & each.status_flag), None)
    if service and (why := why_not(service, volume)):
        raise Refusal(why)
    plain = not cmd & (0xFF | ONE_BRICK)
    bricks: dict[int, dict[str, str]] = {}
    others: list[dict[str, str]] = []
    if service:
        others = await service_rows(call, volume, service.name)
    # Both query the same peers. Run them together so that a hung peer delays only once.
    elif plain:
        asked = brick_rows(call, volume, cmd), service_rows(call, volume, "")
        bricks, others = await asyncio.gather(*asked)
    else:
        bricks = await brick_rows(call, volume, cmd)
    listed = (
        len(bricks) if service or cmd & ONE_BRICK else sum(len(s.bricks) for s in volume.subvols)
    )
    last = listed - 1
    found = {
        "count": str(len(bricks) + len(others)),
        "other-count": str(len(others)),
        "brick-index-max": str(last),
        "hot_brick_count": "-1",
        "type": "-1",
        **numbered({**bricks, **dict(enumerate(others, last + 1))}),
    }
    if cmd & CLIENT_LIST:
        return {**found, **await client_list(call, volume)}
    return {**found, **await tasks(call, volume)} if plain and not service else found


def why_not(service: VolumeService, volume: model.Volume) -> str:
    """Return the reason why the volume does not have this service, or "" if it does."""
    if service is SELF_HEAL:
        if (option := SELF_HEAL_OPTIONS.get(volume.kind)) is None:
            return f"Volume {volume.name} is not Self-heal compatible"
        on = truth(volume.options.get(option, "on"))
        return "" if on else f"Self-heal Daemon is disabled for volume {volume.name}"
    if not service.option or truth(volume.options.get(service.option, "off")):
        return ""
    return service.disabled.format(volume=volume.name)


def numbered(rows: Mapping[int, Values]) -> Values:
    return {f"brick{n}.{key}": value for n, row in rows.items() for key, value in row.items()}


async def brick_rows(
    call: GlusterCall, volume: model.Volume, cmd: int
) -> dict[int, dict[str, str]]:
    """Return the rows of the bricks, keyed by brick number."""
    found: list[BrickStatus]
    found, reported = await asyncio.gather(
        call.get("/v1/volumes/{volume}/bricks", volume=volume.name), _reports(call, volume, cmd)
    )
    rows = {
        number: brick_row(brick, detail=bool(cmd & DETAIL))
        for number, brick in enumerate(found)
        if brick.known  # glusterd also omits the bricks that it cannot query.
    }
    if reported:
        rows = {number: {**row, **details(reported[number], row)} for number, row in rows.items()}
    if not cmd & ONE_BRICK:
        return rows
    host, path = place(call.text("brick"))
    owner = call.view().find_owner(host)
    wanted = (owner.id if owner else "", path)
    chosen = [row for row in rows.values() if (row["peerid"], row["path"]) == wanted]
    if not chosen:
        raise Refusal(f"No brick {call.text('brick')} in volume {volume.name}")
    return {0: chosen[0]}


async def _reports(call: GlusterCall, volume: model.Volume, cmd: int) -> list[BrickAnswer]:
    """Return what the brick processes report, or nothing if the command asks for no details."""
    what = next((what for flag, what in DETAILS_BY_FLAG.items() if cmd & flag), "")
    if not what:
        return []
    path = "/v1/volumes/{volume}/status/{what}"
    reported: list[BrickAnswer] = await call.get(path, volume=volume.name, what=what)
    return reported


def details(reported: BrickAnswer, row: Values) -> Values:
    """Return a brick's details, or raise Refusal if an online brick did not supply them.

    `gluster --xml` would print nothing at all in that case.
    """
    if not reported.error or row["status"] == "0":
        return flat(reported.details)
    raise Refusal(f"Commit failed on {reported.info.host}. Error: {reported.error}")


def brick_row(brick: BrickStatus, *, detail: bool) -> dict[str, str]:
    row = {
        "hostname": brick.info.host,
        "path": brick.info.path,
        "peerid": brick.info.peer_id,
        "port": str(brick.port),
        "rdma_port": "0",
        "status": "1" if brick.online else "0",
        "pid": str(brick.pid) if brick.online else "-1",
    }
    if detail:
        row |= {
            "free": str(brick.size.capacity - brick.size.used),
            "total": str(brick.size.capacity),
            "total_inodes": str(brick.inodes),
            "free_inodes": str(brick.inodes_free),
            "block_size": str(brick.block_size),
            "device": brick.device,
            "fs_name": brick.fs_type,
            "mnt_options": brick.mount_opts,
        }
    return row


def flat(details: Mapping[str, Any], above: str = "") -> dict[str, str]:
    """Flatten REST's nested objects and lists back into GlusterFS's keys.

    >>> flat({"clientcount": 1, "client": [{"name": "fuse"}], "mallinfo": {"arena": 5}})
    {'clientcount': '1', 'client0.name': 'fuse', 'mallinfo.arena': '5'}
    """
    found: dict[str, str] = {}
    for key, value in details.items():
        if isinstance(value, Mapping):
            found |= flat(value, f"{above}{key}.")
        elif isinstance(value, list):
            for number, item in enumerate(value):
                found |= flat(item, f"{above}{key}{number}.")
        else:
            found[f"{above}{key}"] = str(value)
    return found


async def service_rows(call: GlusterCall, volume: model.Volume, only: str) -> list[dict[str, str]]:
    """Return the rows of the services: this peer first, then the most recently joined peers."""
    found = await volume_services(call, volume)
    me = call.api.peer_id
    order = [me, *(peer.id for peer in reversed(other_peers(call)))]
    known = {each.name for each in call.api.services if each.status_flag}
    found = [one for one in found if one.name in known and not one.error and only in ("", one.name)]
    found = [one for one in found if one.name != SELF_HEAL.name or not why_not(SELF_HEAL, volume)]
    found.sort(key=lambda one: order.index(one.peer_id) if one.peer_id in order else len(order))
    return [service_row(one, me) for one in found]


def service_row(service: ServiceStatus, me: str) -> dict[str, str]:
    return {
        "hostname": service.name,
        "path": "localhost" if service.peer_id == me else service.host,
        "peerid": service.peer_id,
        "port": str(service.port),
        "rdma_port": "0",
        "status": "1" if service.online else "0",
        "pid": str(service.pid) if service.online else "-1",
    }


async def tasks(call: GlusterCall, volume: model.Volume) -> Values:
    """Return the volume's job as a task, unless it was stopped or committed."""
    none = {"tasks": "0"}
    if (stored := jobs.of_volume(call.view(), volume)) is None:
        return none
    job: JobInfo = await call.get("/v1/jobs/{job}", job=volume.job)
    if not is_task(job):
        return none
    found = {
        "tasks": "1",
        "task0.type": TASK_NAMES[job.kind],
        "task0.id": job.id,
        "task0.status": str(RESET_BY.get(stored.reset_by) or status_of(job.status, job.option)),
    }
    if job.kind is jobs.Kind.REMOVE_BRICK:
        found["task0.count"] = str(len(job.bricks))
        found |= {f"task0.brick{n}": brick for n, brick in enumerate(job.bricks, 1)}
    return found


async def client_list(call: GlusterCall, volume: model.Volume) -> Values:
    """List each client once, although it is connected to several bricks."""
    path = "/v1/volumes/{volume}/status/clients"
    reported: list[BrickAnswer] = await call.get(path, volume=volume.name)
    most: Counter[str] = Counter()
    for answer in reported:
        most |= Counter(str(client.get("name")) for client in answer.details.get("client", []))
    names = list(most.elements())
    # `gluster` adds up "gfapi.qemu" and "gfapi.smbd" in one row, and likewise for fuse.
    counts = Counter(next(filter(name.startswith, CLIENT_KINDS), name) for name in names)
    return {
        "client-count": str(len(names)),
        **{f"client{n}.name": name for n, name in enumerate(names)},
        **{f"{name}-count": str(count) for name, count in counts.items()},
    }
