"""Handles `gluster get-state`, which writes this peer's state to a file that exporters read.

As with glusterd, the file has details only for this peer's own bricks. A hung peer therefore cannot
delay a scrape.
"""

import asyncio
import contextlib
import itertools
import os
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import msgspec

from gd2raft.beside_loop import beside_loop
from gd2raft.core import model
from gd2raft.core.options.option_values import truth
from gd2raft.core.plan import CommandError
from gd2raft.core.pool import server_quorum
from gd2raft.core.volumes import jobs
from gd2raft.core.volumes.volume_services import VolumeService
from gd2raft.gluster_cli.call import GlusterCall, Refusal
from gd2raft.gluster_cli.options import all_options, numbered
from gd2raft.gluster_cli.peers import names_of, other_peers
from gd2raft.gluster_cli.rebalance import is_task, status_of
from gd2raft.gluster_cli.services import own_services
from gd2raft.gluster_cli.wire import Values
from gd2raft.queries.built_in import BRICK_STATUS
from gd2raft.rest.schemas import BrickStatus, VolumeInfo, brick_status, hosts_of_volume, volume_info
from gd2raft.rest.v1.diagnostics import ServiceStatus
from gd2raft.rest.v1.jobs import JobInfo

DEFAULT_DIRECTORY = "/var/run/gluster"
DETAIL, VOLUME_OPTIONS = 1, 2
VOLUMES_AT_ONCE = 16
NO_JOB = "00000000-0000-0000-0000-000000000000"
REBALANCED = (
    "not_started",
    "started",
    "stopped",
    "completed",
    "failed",
    "layout_fix_started",
    "layout_fix_stopped",
    "layout_fix_complete",
    "layout_fix_failed",
)


class VolumeState(msgspec.Struct, frozen=True, kw_only=True):
    """The data that is collected for one volume.

    `services` lists this peer's services. `clients` is keyed by brick id and is filled in only for
    `get-state detail`.
    """

    info: VolumeInfo
    bricks: list[BrickStatus]
    services: list[ServiceStatus]
    clients: Mapping[str, Mapping[str, Any]]
    job: JobInfo | None
    quorum: str


async def get_state(call: GlusterCall) -> Values:
    directory = Path(call.values.get("odir") or DEFAULT_DIRECTORY)
    if directory == Path(DEFAULT_DIRECTORY):
        directory.mkdir(parents=True, exist_ok=True)
    if directory.is_file():
        raise Refusal(f"Output directory does not exist. {directory} points to a file.", 0)
    if not directory.is_dir():
        raise Refusal(f"Output directory {directory} does not exist.", 0)
    name = call.values.get("filename") or time.strftime("glusterd_state_%Y%m%d_%H%M%S")
    path, what = directory / Path(name).name, call.number("getstate-cmd")
    if what == VOLUME_OPTIONS:
        lines = await option_lines(call)
    else:
        known: list[VolumeState] = []
        for some in itertools.batched(call.view().volumes(), VOLUMES_AT_ONCE, strict=False):
            known += await asyncio.gather(*(ask(call, v, detail=what == DETAIL) for v in some))
        lines = list(pool_lines(call))
        rest = state_lines(call.api.peer_id, call.api.services, known)
        await beside_loop(lines.extend, rest)
    try:
        await asyncio.to_thread(write, path, lines)
    except OSError as error:
        raise Refusal(
            f"{path} can't be written: {error.strerror}; choose another output directory", 0
        ) from error
    return {"daemon": call.values.get("daemon", "glusterd"), "ofilepath": str(path)}


async def option_lines(call: GlusterCall) -> list[str]:
    lines = ["[Volume Options]"]
    for number, volume in enumerate(call.view().volumes(), 1):
        (_, count), *pairs = numbered(await all_options(call, volume.name)).items()
        lines.append(f"Volume{number}.name: {volume.name}")
        lines += prefixed(f"Volume{number}.options.", {"count": count, **dict(reversed(pairs))})
        await asyncio.sleep(0)  # Let the daemon work between the volumes of a large pool.
    return lines


def quorum_status(call: GlusterCall, volume: model.Volume) -> str:
    if not server_quorum.asks(volume) or volume.state is not model.VolumeState.STARTED:
        return "not_applicable"
    view = call.view()
    least = server_quorum.needed(len(view.peers()), view.global_options().get(server_quorum.RATIO))
    return "meets" if len(call.api.online()) >= least else "does_not_meet"


async def ask(call: GlusterCall, volume: model.Volume, *, detail: bool) -> VolumeState:
    api, view = call.api, call.view()
    hosts, facts = hosts_of_volume(view, volume), await api.brick_facts(volume, own_only=True)
    clients: Mapping[str, Mapping[str, Any]] = {}
    if detail and any(brick.online for brick in facts.values()):
        me = api.peer_id
        replies = await BRICK_STATUS.send(call, volume, {"of": "clients"}, peers=[me])
        clients = replies.merged()
    job: JobInfo | None = None
    if jobs.of_volume(call.view(), volume) is not None:
        with contextlib.suppress(CommandError):  # Another job may have replaced it.
            job = await call.get("/v1/jobs/{job}", job=volume.job)
    return VolumeState(
        info=volume_info(view, volume),
        bricks=[brick_status(volume, b, hosts, facts.get(b.id)) for b in volume.bricks()],
        services=await own_services(call, volume),
        clients=clients,
        job=job if job and is_task(job) else None,
        quorum=quorum_status(call, volume),
    )


def write(path: Path, lines: Iterable[str]) -> None:
    """Write the file without following a symlink that someone may have planted, as in /tmp."""
    flags = os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_NOFOLLOW | os.O_CLOEXEC
    with open(os.open(path, flags, 0o644), "w") as file:
        file.writelines(f"{line}\n" for line in lines)


def pool_lines(call: GlusterCall) -> Iterator[str]:
    view, me = call.view(), call.api.peer_id
    cluster = view.cluster()
    yield from ("[Global]", f"MYUUID: {me}")
    yield from (f"op-version: {cluster.op_version if cluster else ''}", "", "[Global options]")
    yield from (f"{name}: {value}" for name, value in view.global_options().items())
    yield from ("", "[Peers]")
    online = call.api.online()
    for number, peer in enumerate(other_peers(call), 1):
        yield from prefixed(f"Peer{number}.", peer_lines(peer, online=peer.id in online))


def state_lines(
    me: str, services: Sequence[VolumeService], volumes: list[VolumeState]
) -> Iterator[str]:
    yield from ("", "[Volumes]")
    for number, volume in enumerate(volumes, 1):
        yield from prefixed(f"Volume{number}.", volume_lines(volume, me))
        yield ""
    yield from ("", "[Services]")
    shared = (each for each in services if each.is_shared and each.status_flag)
    for number, service in enumerate(shared, 1):
        found = [one for volume in volumes for one in volume.services]
        yield f"svc{number}.name: {service.process_name}"
        yield f"svc{number}.online_status: {online_status(found, service.name)}"
        yield ""
    yield from ("", "[Misc]", "Base port: 49152")


def prefixed(prefix: str, values: Mapping[str, object]) -> Iterator[str]:
    return (f"{prefix}{name}: {value}" for name, value in values.items())


def peer_lines(peer: model.Peer, *, online: bool) -> Mapping[str, object]:
    return {
        "primary_hostname": peer.hostname,
        "uuid": peer.id,
        "state": "Peer in Cluster",
        "connected": "Connected" if online else "Disconnected",
        "othernames": ",".join(names_of(peer)[1:]),
    }


def volume_lines(volume: VolumeState, me: str) -> Mapping[str, object]:
    info = volume.info
    started = info.state is model.VolumeState.STARTED
    heals = started and info.subvols[0].type != "Distribute"
    bricks: dict[str, object] = {}
    for number, brick in enumerate(volume.bricks, 1):
        brick_clients = volume.clients.get(brick.info.id)
        found = brick_lines(brick, brick_clients, me)
        bricks |= {f"Brick{number}.{name}": value for name, value in found.items()}
    return {
        "name": info.name,
        "id": info.id,
        "type": info.type.replace("Dist-", "Distributed-"),
        "transport_type": info.transport,
        "status": info.state.value,
        "profile_enabled": int(truth(info.options.get(LATENCY, "off")) is True),
        "brickcount": len(volume.bricks),
        **bricks,
        "snap_count": len(info.snap_list),
        "stripe_count": 1,
        "replica_count": max(1, info.replica_count),
        "subvol_count": info.distribute_count,
        "arbiter_count": info.arbiter_count,
        "disperse_count": info.disperse_count,
        "redundancy_count": info.disperse_redundancy_count,
        "quorum_status": volume.quorum,
        "snapd_svc.online_status": online_status(volume.services, "Snapshot Daemon"),
        "snapd_svc.inited": started,
        **job_lines(volume.job, me),
        "shd_svc.online_status": online_status(volume.services, "Self-heal Daemon"),
        "shd_svc.inited": heals,
        "gsync_count": 0,
        **{f"options.{name}": value for name, value in info.options.items()},
    }


LATENCY = "diagnostics.latency-measurement"


def brick_lines(
    brick: BrickStatus, brick_clients: Mapping[str, Any] | None, me: str
) -> Mapping[str, object]:
    """Return a brick's entries. For another peer's brick, they give only its location."""
    found: dict[str, object] = {
        "path": f"{brick.info.host}:{brick.info.path}",
        "hostname": brick.info.host,
    }
    if brick.info.type is model.BrickType.ARBITER:
        found["is_arbiter"] = 1
    if brick.info.peer_id == me:
        found |= {
            "port": brick.port,
            "rdma_port": 0,
            "port_registered": int(brick.online),
            "status": "Started" if brick.online else "Stopped",
            "spacefree": f"{brick.size.capacity - brick.size.used}Bytes",
            "spacetotal": f"{brick.size.capacity}Bytes",
        }
        if brick_clients is not None and brick.online and (clients := brick_clients.get("client")):
            found["client_count"] = len(clients)
            for number, client in enumerate(clients, 1):
                names = ("hostname", "bytesread", "byteswrite", "opversion")
                found |= {f"Client{number}.{name}": client.get(name, "") for name in names}
    return found


def job_lines(job: JobInfo | None, me: str) -> Mapping[str, object]:
    """Return only this peer's part of the job, because exporters sum the parts of all peers."""
    part = next((part for part in job.parts if part.peer_id == me), None) if job else None
    return {
        "rebalance.id": job.id if job else NO_JOB,
        "rebalance.status": REBALANCED[status_of(part.status, job.option) if job and part else 0],
        "rebalance.failures": part.failures if part else 0,
        "rebalance.skipped": part.skipped if part else 0,
        "rebalance.lookedup": part.lookups if part else 0,
        "rebalance.files": part.files if part else 0,
        "rebalance.data": size_text(part.size if part else 0),
        "time_left": part.time_left_s if part else 0,
    }


def size_text(size: int) -> str:
    """
    >>> size_text(1023), size_text(800_000)
    ('1023Bytes', '781.2KB')
    """
    power = min((size.bit_length() - 1) // 10, 5)
    return f"{size / 1024**power:.1f}{'KMGTP'[power - 1]}B" if power > 0 else f"{size}Bytes"


def online_status(services: Iterable[ServiceStatus], name: str) -> str:
    return "Online" if any(one.online for one in services if one.name == name) else "Offline"
