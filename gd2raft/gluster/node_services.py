"""The services that a peer has once, for all its volumes: quotad, bitd and scrub. Which are wanted,
and their volfiles.

A peer runs them while it has a brick of a started volume with the feature; their volfiles have
those volumes (glusterd's have all of the pool, on every peer: the same, when every peer has
bricks). Other options reach them as new volfiles, as they reach clients. Another graph does not:
none of them can take one up while it runs (quotad would listen twice, bitd sign twice). So a digest
of the graph stands in the command line, and the process is replaced when it is another one. It must
not know how processes are kept.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Sequence

import msgspec

import gd2volgen
from gd2raft.core import model
from gd2raft.process import ServiceSpec
from gd2raft.sunrpc.backend import GetspecReply
from gd2volgen.description import Description

PREFIX = "gluster/"
BITD, SCRUB = "gluster/bitd", "gluster/scrub"
QUOTAD = "gluster/quotad"
"""A machine has one: its bricks find it by a socket whose path is compiled into GlusterFS."""
ALL_VOLUMES = "all.volumes"
"""An xlator of quotad; no volume has a dot in its name."""
_PLACED = (
    *("option remote-host ", "option remote-subvolume ", "option brick-count "),
    *("option transport.socket.ssl-enabled on", "option transport.socket.ssl-enabled true"),
)

Describe = Callable[[model.Volume], Description]


class Service(msgspec.Struct, frozen=True):
    """`option`: of a volume that has had the feature at some time.

    `needed`: whether a volume has it now.
    """

    name: str
    option: str
    needed: Callable[[Description], bool]
    volfile: Callable[[Sequence[Description]], str]
    extra: tuple[str, ...] = ()

    @property
    def short(self) -> str:
        return self.name.removeprefix(PREFIX)


def quotad_overflows(op_version: int, volumes: int) -> bool:
    """Whether quotad would corrupt its heap with glusterd's graph.

    It makes all inodes from the table of its first subvolume. Since GlusterFS 11 they have room only
    for the xlators below that one, so those of the other volumes write beyond their end.
    """
    return op_version >= 110000 and volumes > 1


def quotad_volfile(volumes: Sequence[Description]) -> str:
    """Where it would overflow, its first subvolume is one that spans all volumes and does nothing.

    That is the last one too: an xlator's place in an inode follows from the last path to it.
    """
    text = gd2volgen.quotad_volfile(volumes)
    if not quotad_overflows(volumes[0].op_version, len(volumes)):
        return text
    below, head, top = text.rpartition("volume quotad\n")
    names = " ".join(sorted(volume.name for volume in volumes))
    sink = f"volume {ALL_VOLUMES}\n    type debug/sink\n    subvolumes {names}\nend-volume\n\n"
    top = top.replace(f"subvolumes {names}\n", f"subvolumes {ALL_VOLUMES} {names} {ALL_VOLUMES}\n")
    return below + sink + head + top


TIMER = ("--global-timer-wheel",)
SERVICES = (
    Service(QUOTAD, "features.quota", gd2volgen.needs_quotad, quotad_volfile),
    Service(BITD, "features.bitrot", gd2volgen.needs_bitd, gd2volgen.bitd_volfile, TIMER),
    Service(SCRUB, "features.bitrot", gd2volgen.needs_bitd, gd2volgen.scrub_volfile, TIMER),
)
"""(bitd signs files, scrub compares them with their signatures.)"""


def wanted(
    volumes: Iterable[model.Volume],
    describe: Describe,
    host: str,
    port: int,
    listed: Sequence[model.Volume] = (),
) -> list[ServiceSpec]:
    """`volumes`: the started ones with bricks on this peer. `listed`: more, for quotad only."""
    volumes = list(volumes)
    specs = []
    for service in SERVICES:
        if text := volfile_of(service, volumes, describe, listed):
            rekeyed = (v for v in (*volumes, *listed) if v.rekeys and service.option in v.options)
            text += "".join(f"# {v.name} rekeys {v.rekeys}\n" for v in rekeyed)
            specs.append(
                ServiceSpec(
                    name=service.name,
                    process_name=service.short,
                    host=host,
                    port_of_daemon=port,
                    log_file=f"{service.short}.log",
                    xlator_options=(f"@graph.digest={graph_digest(text)}",),
                    extra=service.extra,
                )
            )
    return specs


def volfile_of(
    service: Service,
    volumes: Iterable[model.Volume],
    describe: Describe,
    listed: Sequence[model.Volume],
) -> str:
    """ "" when no volume needs it."""
    if service.name == QUOTAD:
        volumes = [*volumes, *listed]
    needing = [
        d
        for d in map(describe, (v for v in volumes if service.option in v.options))
        if service.needed(d)
    ]
    return service.volfile(needing) if needing else ""


def reply(
    key: str, volumes: Iterable[model.Volume], describe: Describe, listed: Sequence[model.Volume]
) -> GetspecReply | None:
    """To GETSPEC of a key that begins with PREFIX."""
    for service in SERVICES:
        if service.name == key and (text := volfile_of(service, volumes, describe, listed)):
            return GetspecReply(text, {}, key)
    return None


def names_for(volume: model.Volume) -> list[str]:
    """Services that follow from this volume's options, wanted or not."""
    return [service.name for service in SERVICES if service.option in volume.options]


def graph_digest(volfile: str) -> str:
    """Of the xlators, how they hang together, and which bricks they are about; other options left
    out.
    """
    lines = (line.strip() for line in volfile.splitlines())
    kept = [line for line in lines if not line.startswith("option ") or line.startswith(_PLACED)]
    return hashlib.sha256("\n".join(kept).encode()).hexdigest()[:16]
