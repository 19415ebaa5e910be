"""Ranks a volume's clients, and recognizes background work and small files. It does no I/O."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from typing import Literal

from gd2raft.core import model
from gd2raft.core.options import multi_client
from gd2raft.core.options.option_values import truth
from gd2raft.core.volumes import jobs
from gd2raft.features.check import records as check
from gd2raft.features.diagnose.report import ClientLoad, Conclusions, Rank, Ranked, SpeedCause
from gd2raft.features.diagnose.samples import BrickSample, Sample, Traffic

MIB = 1 << 20
BUSY_LOAD, BUSY_FACTOR = 2 * MIB, 3.0
"""A busy client causes this much load, and this many times as much as a typical other one."""
BUSY_SHARE = 0.3
ACTIVE_LOAD, WORK_LOAD, WORK_SHARE = 32 << 10, 256 << 10, 0.1
NAME_CALLS_S, SMALL_BYTES = 30, 64 << 10
REQUESTS_PER_SMB = 20
"""At most this many requests of a peer's mount are attributed to one SMB request."""
LOOKUPS = ("LOOKUP", "STAT", "OPEN", "OPENDIR", "READDIR", "READDIRP", "READLINK", "ACCESS")
CHANGES = ("CREATE", "MKNOD", "MKDIR", "UNLINK", "RMDIR", "RENAME", "LINK", "SYMLINK", "SETATTR")
SERVICES = {
    "glustershd": "heal",
    "glfsheal": "heal info",
    "rebalance": "rebalance",
    "gfapi.gd2mover": "rebalance",
    "gd2raft": "check",
    "bitd": "bitrot",
    "scrub": "bitrot",
    "quotad": "quota",
}
"""The work that each process name stands for."""
THROTTLE = " `gd2 volume set {0} cluster.rebal-throttle lazy` slows it down."
"""This applies only to GlusterFS's process. The careful mover already moves one file at a time."""
WORK = {
    "heal": (
        "Self-heal",
        "Let it finish, because some files lack a copy until then. "
        "`gd2 volume heal {0} --wait` shows its progress.",
    ),
    "heal info": (
        "Listing the files to heal",
        "Run `heal info` less often while many files need healing.",
    ),
    "rebalance": ("A rebalance", "`gd2 volume rebalance {0} status` shows its progress."),
    "remove-brick": ("The removal of bricks", "Let it finish."),
    "bitrot": ("Bitrot detection", "`gd2 volume bitrot {0} scrub-throttle lazy` slows it down."),
}

Who = tuple[Literal["machine", "smb-user", "service"], str]


def judge(
    view: model.View,
    volume: model.Volume,
    samples: Mapping[str, Sample],
    bricks: Mapping[str, BrickSample],
    found: Conclusions,
) -> list[ClientLoad]:
    loads = _at_bricks(volume, bricks)
    for host, sample in samples.items():
        _split_off_users(loads, host, sample)
    loads = dict(sorted(loads.items(), key=lambda item: (-item[1].load, item[0])))
    total = max(1.0, sum(each.load for each in loads.values()))
    clients = {who: each for who, each in loads.items() if who[0] != "service"}
    found.causes += [
        *_work(view, volume, loads, total),
        *_check(view, volume, total),
        *_busy(volume, clients, total),
    ]
    if (
        sum(each.requests for each in clients.values())
        > sum(each.requests for each in loads.values()) / 2
    ):
        found.causes += _small_files(
            volume, bricks, max(clients, key=lambda who: clients[who].requests)
        )
    return [
        ClientLoad(
            name=name,
            kind=kind,
            write_bytes_s=round(each.written),
            read_bytes_s=round(each.read),
            requests_s=round(each.requests),
            share=round(each.load / total, 3),
        )
        for (kind, name), each in loads.items()
        if kind != "service" or each.load >= ACTIVE_LOAD
    ]


def _at_bricks(volume: model.Volume, bricks: Mapping[str, BrickSample]) -> dict[Who, Traffic]:
    """Add up each client's traffic. What it sends to every brick of a set is counted once."""
    loads: dict[Who, Traffic] = defaultdict(Traffic)
    for subvol in volume.subvols:
        parts: dict[Who, dict[str, Traffic]] = defaultdict(lambda: defaultdict(Traffic))
        for brick in subvol.bricks:
            for flow in bricks[brick.id].flows:
                who: Who = (
                    ("service", SERVICES[flow.name])
                    if flow.name in SERVICES
                    else ("machine", flow.machine)
                )
                parts[who][brick.id if volume.set_size > 1 else ""] += flow.traffic
        for who, part in parts.items():
            loads[who] += Traffic(
                max(each.written for each in part.values()) * subvol.data_count,
                sum(each.read for each in part.values()),
                max(each.requests for each in part.values()),
            )
    return loads


def _split_off_users(loads: dict[Who, Traffic], host: str, sample: Sample) -> None:
    """Give a peer's SMB users their parts of what its mounts have sent to the bricks."""
    if not sample.smb_users:
        return
    mounts, smb = (
        loads["machine", host],
        sum((each.traffic for each in sample.smb_users), Traffic()),
    )
    written = min(1.0, mounts.written / max(smb.written, 1.0))
    read = min(1.0, mounts.read / max(smb.read, 1.0))
    requests = min(REQUESTS_PER_SMB, mounts.requests / max(smb.requests, 0.1))
    for user in sample.smb_users:
        own = user.traffic
        part = Traffic(own.written * written, own.read * read, own.requests * requests)
        loads["smb-user", user.name] += part
        loads["machine", host] += Traffic(-part.written, -part.read, -part.requests)


def _doing(traffic: Traffic, total: float) -> str:
    return (
        f"causes {traffic.load / total:.0%} of the load. It writes {traffic.written / MIB:.1f} MiB/s "
        f"and reads {traffic.read / MIB:.1f} MiB/s, in about {traffic.requests:,.0f} requests "
        "per second."
    )


def _named(who: Who) -> str:
    return f"the {'SMB user' if who[0] == 'smb-user' else 'client'} {who[1]}"


def _background(subject: str, share: float, what: str, do: str) -> Ranked:
    cause = SpeedCause(kind="background-work", subject=subject, what=what, do=do)
    return Ranked(Rank.BACKGROUND if share >= WORK_SHARE else Rank.MINOR, share, cause)


def _work(
    view: model.View, volume: model.Volume, loads: dict[Who, Traffic], total: float
) -> Iterator[Ranked]:
    job = jobs.of_volume(view, volume)
    removes = job is not None and job.kind is jobs.Kind.REMOVE_BRICK
    for (kind, name), traffic in loads.items():
        if kind == "service" and name in WORK and traffic.load >= WORK_LOAD:
            subject = "remove-brick" if name == "rebalance" and removes else name
            title, do = WORK[subject]
            if name == "rebalance" and not (job and job.careful):
                do += THROTTLE
            yield _background(
                subject,
                traffic.load / total,
                f"{title} {_doing(traffic, total)}",
                do.format(volume.name),
            )


def _check(view: model.View, volume: model.Volume, total: float) -> Iterator[Ranked]:
    """Name a running check. It reads the disks directly, so only its limit tells its weight."""
    run = check.run_of(view, volume.name)
    if run is None or not run.is_running or run.progress.waiting:
        return
    share, reads, do = WORK_SHARE, "the files of every brick", ""
    if run.progress.deep:
        do = " A lower `--rate-limit` leaves more for the clients."
        if run.rate:
            share = min(share, run.rate * volume.set_size / total)
            reads = f"up to {run.rate / MIB:g} MiB/s from every brick"
    yield _background(
        "check",
        share,
        f"A {run.progress.action} is running. It reads {reads}.",
        f"`gd2 volume check {volume.name} status` shows its progress, and "
        f"`gd2 volume check {volume.name} stop` stops it.{do}",
    )


def _busy(volume: model.Volume, clients: dict[Who, Traffic], total: float) -> Iterator[Ranked]:
    active = [each.load for each in clients.values() if each.load >= ACTIVE_LOAD]
    typical = active[(len(active) + 1) // 2] if len(active) > 1 else 0.0
    least = max(BUSY_LOAD, BUSY_FACTOR * typical, BUSY_SHARE * total)
    for who, traffic in clients.items():
        if traffic.load >= least:
            top = f"gd2 volume top {volume.name} read"
            if traffic.written > traffic.read:
                top = f"gd2 volume top {volume.name} write"
            cause = SpeedCause(
                kind="busy-client",
                subject=who[1],
                what=f"T{_named(who)[1:]} {_doing(traffic, total)}",
                do=f"`{top}` lists the busiest files. If this work delays other clients, limit "
                "it or run it at another time.",
            )
            yield Ranked(Rank.CLIENT, traffic.load, cause)


def _small_files(
    volume: model.Volume, bricks: Mapping[str, BrickSample], busiest: Who
) -> Iterator[Ranked]:
    calls: Counter[str] = Counter()
    counted = [brick for brick in bricks.values() if brick.slices]
    for second in (second for brick in counted for second in brick.slices):
        calls.update({call: made.number for call, made in second.items()})
    seconds = max((len(brick.slices) for brick in counted), default=1)
    changes = sum(calls[call] for call in CHANGES)
    names, data = changes + sum(calls[call] for call in LOOKUPS), calls["READ"] + calls["WRITE"]
    moved = sum(brick.traffic.written + brick.traffic.read for brick in counted) * seconds
    # The first read or write of each file belongs to the cost of small files.
    first = min(data, calls["OPEN"] + calls["CREATE"])
    if names + first < max(
        data - first, moved / SMALL_BYTES, NAME_CALLS_S * seconds * volume.set_size
    ):
        return
    do = _small_files_advice(volume, are_read=changes <= names / 10)
    what = (
        f"Small files dominate. The bricks serve {names / seconds:,.0f} lookups and other calls "
        f"on names per second, against {data / seconds:,.0f} reads and writes. The most requests "
        f"come from {_named(busiest)}."
    )
    yield Ranked(
        Rank.WORKLOAD, names, SpeedCause(kind="small-files", subject=volume.name, what=what, do=do)
    )


def _small_files_advice(volume: model.Volume, are_read: bool) -> str:
    is_sharded = truth(volume.options.get("features.shard", "off"))
    if not are_read or is_sharded or volume.kind == "disperse":
        return (
            "No option group suits this. Work on several files in parallel, or store them in an "
            "archive or a disk image."
        )
    if multi_client.mount_options(volume.options):
        return (
            "The volume's option group already decides what is cached. Check that each mount has "
            f"the options that `gd2 volume info {volume.name}` shows, and read files in parallel."
        )
    return (
        f"If the same files are read again and again, run `gd2 volume set {volume.name} group "
        "read-mostly`, and mount the volume again with the options that it prints. That group is "
        "not for databases."
    )
