"""The quota daemon, which adds up the usage of a directory over all bricks.

A machine has one quotad, because its bricks find it through a socket path that is compiled into
GlusterFS.
"""

from collections.abc import Sequence

import gd2volgen
from gd2raft.core import model
from gd2raft.core.options.option_values import truth
from gd2raft.feature_context import FeatureContext
from gd2raft.features.quota import records as quotas
from gd2raft.gluster.desired_processes import left_by_glusterd
from gd2raft.gluster.node_services import NodeService
from gd2volgen.description import Description

ALL_VOLUMES = "all.volumes"
"""The name of an xlator in quotad's graph. A volume's name cannot contain a dot."""


def quotad_overflows(op_version: int, volumes: int) -> bool:
    """Return whether quotad would corrupt its heap with glusterd's graph.

    quotad allocates all inodes from the table of its first subvolume. Since GlusterFS 11 they have
    room only for the xlators below that subvolume, so those of other volumes write past their end.
    """
    return op_version >= 110000 and volumes > 1


def quotad_volfile(volumes: Sequence[Description]) -> str:
    """Render quotad's volfile, with an idle subvolume that spans all volumes if it would overflow.

    That subvolume is listed first and last, because the last path to an xlator determines its slot
    in an inode.
    """
    text = gd2volgen.quotad_volfile(volumes)
    if not quotad_overflows(volumes[0].op_version, len(volumes)):
        return text
    below, head, top = text.rpartition("volume quotad\n")
    names = top.partition("    subvolumes ")[2].partition("\n")[0]
    sink = f"volume {ALL_VOLUMES}\n    type debug/sink\n    subvolumes {names}\nend-volume\n\n"
    top = top.replace(f"subvolumes {names}\n", f"subvolumes {ALL_VOLUMES} {names} {ALL_VOLUMES}\n")
    return below + sink + head + top


class RemoteVolumes:
    """The volumes without a brick here that this peer's quotad serves, so `gluster` can list limits."""

    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._added: dict[str, model.Volume] = {}

    async def serve(self, volume: model.Volume, timeout_s: float) -> bool:
        """Make quotad serve the volume, and return whether that restarted it. Raises OSError."""
        context = self._context
        if any(v.id == volume.id for v in (*context.started_volumes(), *self.current())):
            return False
        self._added[volume.name] = volume
        await context.update_processes()
        if problems := await context.processes.settled([QUOTAD.key], timeout_s):
            raise OSError(str(problems[0]))
        return True

    def current(self) -> list[model.Volume]:
        """Return the volumes that were added, and those that glusterd's quotad served here.

        A volume drops out when it stops, loses quota, gets a brick here or changes certificates.
        """
        view, peer_id = self._context.view(), self._context.peer_id
        self._added = {
            name: now
            for name, before in self._added.items()
            if (now := view.volume(name)) is not None
            and (now.id, now.tls, now.state) == (before.id, before.tls, model.VolumeState.STARTED)
            and name not in view.bricks_of(peer_id).volumes
            and truth(now.options.get(quotas.ON, "off"))
        }
        inherited = {
            volume.name: volume
            for volume in left_by_glusterd(view, peer_id, self._context.processes)
            if truth(volume.options.get(quotas.ON, "off"))
        }
        return list((inherited | self._added).values())


QUOTAD = NodeService(
    name="Quota Daemon",
    process_name="quotad",
    option=quotas.ON,
    status_flag=0x2000,
    disabled="Volume {volume} does not have quota enabled",
    needed=gd2volgen.needs_quotad,
    graph=quotad_volfile,
    more_volumes=lambda context: context.instance(RemoteVolumes).current(),
)
