"""Builds the service and the volfile of a GlusterFS daemon that runs once on a peer for all volumes.

A peer runs such a daemon while it has a brick of a started volume that needs it. The volfile covers
only those volumes, whereas glusterd's covers the whole pool. Changed options reach the daemon as a
new volfile. A changed graph cannot, because the daemon would then listen or work twice. The command
line therefore contains a digest of the graph, so that a new graph replaces the process.
"""

import hashlib
from collections.abc import Callable, Sequence

import msgspec

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.broken_graphs import BrokenGraphs
from gd2raft.gluster.desired_processes import Basis, basis_of
from gd2raft.gluster.services import Service, Volfiles
from gd2raft.gluster.volgen_input import describer_of
from gd2raft.process import ServiceSpec
from gd2volgen.description import Description

_PLACED = (
    *("option remote-host ", "option remote-subvolume ", "option brick-count "),
    *("option transport.socket.ssl-enabled on", "option transport.socket.ssl-enabled true"),
)


class NodeService(msgspec.Struct, frozen=True, kw_only=True):
    """The first five fields are those of `VolumeService`."""

    name: str
    process_name: str
    option: str
    status_flag: int
    disabled: str
    needed: Callable[[Description], bool]
    graph: Callable[[Sequence[Description]], str]
    arguments: tuple[str, ...] = ()
    more_volumes: Callable[[FeatureContext], Sequence[model.Volume]] | None = None
    """Returns volumes to serve although they have no brick on this peer."""

    @property
    def key(self) -> str:
        return f"gluster/{self.process_name}"

    def service(self) -> Service:
        return Service(
            name=self.name,
            key=self.key,
            option=self.option,
            process_name=self.process_name,
            status_flag=self.status_flag,
            disabled=self.disabled,
            processes=self._processes,
        )

    def volfiles(self) -> Volfiles:
        return Volfiles(prefix=self.key, render=self._render)

    def _render(self, context: FeatureContext, key: str, is_local: bool) -> str:
        if key != self.key:
            return ""
        volumes = self._volumes(context)
        context.instance(BrokenGraphs).note_sent(key, volumes)
        return self._volfile(context, volumes)

    def _processes(self, context: FeatureContext) -> list[ServiceSpec]:
        cache, inputs = context.instance(_Specs), (basis_of(context.view()), self._volumes(context))
        if self.key not in cache or cache[self.key][0] != inputs:
            cache[self.key] = inputs, self._specs(context, inputs[1])
        return cache[self.key][1]

    def _volumes(self, context: FeatureContext) -> list[model.Volume]:
        more = self.more_volumes(context) if self.more_volumes else ()
        wanted = [v for v in (*context.started_volumes(), *more) if self.option in v.options]
        return context.instance(BrokenGraphs).usable(self.key, wanted)

    def _volfile(self, context: FeatureContext, volumes: Sequence[model.Volume]) -> str:
        needing = list(filter(self.needed, map(describer_of(context).describe, volumes)))
        return self.graph(needing) if needing else ""

    def _specs(self, context: FeatureContext, volumes: Sequence[model.Volume]) -> list[ServiceSpec]:
        if not (text := self._volfile(context, volumes)):
            return []
        text += "".join(f"# {v.name} rekeys {v.rekeys}\n" for v in volumes if v.rekeys)
        spec = ServiceSpec(
            name=self.key,
            process_name=self.process_name,
            host=context.mounts.host,
            port_of_daemon=context.mounts.port,
            log_file=f"{self.process_name}.log",
            xlator_options=(f"@graph.digest={graph_digest(text)}",),
            extra=self.arguments,
        )
        return [spec]


class _Specs(dict[str, tuple[tuple[Basis, list[model.Volume]], list[ServiceSpec]]]):
    """Caches the specs of each service with their inputs, because rendering a volfile is slow."""

    def __init__(self, context: FeatureContext) -> None:
        super().__init__()


def graph_digest(volfile: str) -> str:
    """Return a digest of the xlators, their links and their bricks, ignoring other options."""
    lines = (line.strip() for line in volfile.splitlines())
    kept = [line for line in lines if not line.startswith("option ") or line.startswith(_PLACED)]
    return hashlib.sha256("\n".join(kept).encode()).hexdigest()[:16]
