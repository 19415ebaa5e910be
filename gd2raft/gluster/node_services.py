"""Decides which per-peer services (quotad, bitd and scrub) run, and generates their volfiles.

A peer runs a service while it has a brick of a started volume that uses the feature. The volfile
contains those volumes. glusterd's contains all such volumes of the pool, which is the same if every
peer has bricks.

Option changes reach these services through new volfiles, as they reach clients. A running service
cannot switch graphs, however: quotad would listen twice and bitd would sign twice. The command line
therefore contains a digest of the graph, and the process is replaced when the digest changes. This
module must not depend on how processes are supervised.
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
"""There is one quotad per machine, because bricks find it at a compiled-in socket path."""
ALL_VOLUMES = "all.volumes"
"""The name of an extra xlator in quotad. It cannot clash, as volume names contain no dots."""
_PLACED = (
    *("option remote-host ", "option remote-subvolume ", "option brick-count "),
    *("option transport.socket.ssl-enabled on", "option transport.socket.ssl-enabled true"),
)

Describe = Callable[[model.Volume], Description]


class Service(msgspec.Struct, frozen=True):
    """A per-peer service.

    `option` is present on any volume that has ever used the feature. `needed` returns whether a
    volume uses it now.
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
    """Return whether quotad would corrupt its heap with glusterd's graph.

    quotad allocates all inodes from the table of its first subvolume. Since GlusterFS 11, those
    inodes only have room for the xlators below that subvolume, so the other volumes' xlators write
    past their end.
    """
    return op_version >= 110000 and volumes > 1


def quotad_volfile(volumes: Sequence[Description]) -> str:
    """Return quotad's volfile, with a workaround if it would overflow.

    The workaround is an idle first subvolume that spans all volumes. It is listed last as well,
    because an xlator's slot in an inode is determined by the last path to it.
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
"""bitd signs files, and scrub verifies them against their signatures."""


def wanted(
    volumes: Iterable[model.Volume],
    describe: Describe,
    host: str,
    port: int,
    listed: Sequence[model.Volume] = (),
) -> list[ServiceSpec]:
    """Return the services that should run.

    `volumes` are the started volumes with local bricks. `listed` are additional ones for quotad.
    """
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
    """Return the service's volfile, or "" if no volume needs the service."""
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
    """Answer a GETSPEC for a key that starts with PREFIX."""
    for service in SERVICES:
        if service.name == key and (text := volfile_of(service, volumes, describe, listed)):
            return GetspecReply(text, {}, key)
    return None


def names_for(volume: model.Volume) -> list[str]:
    """Return the services that depend on this volume's options, whether enabled or not."""
    return [service.name for service in SERVICES if service.option in volume.options]


def graph_digest(volfile: str) -> str:
    """Return a digest of the xlators, their links and their bricks, ignoring other options."""
    lines = (line.strip() for line in volfile.splitlines())
    kept = [line for line in lines if not line.startswith("option ") or line.startswith(_PLACED)]
    return hashlib.sha256("\n".join(kept).encode()).hexdigest()[:16]
