"""Refuses changes that would break a client that has the volume mounted.

The bricks know every client, whichever peer served its volfile, so only the volume's own peers are
queried.
"""

from collections.abc import Iterable

from gd2raft.commands import lookup
from gd2raft.commands.volume_expand import VolumeExpand
from gd2raft.commands.volume_set import VolumeSet
from gd2raft.core import model
from gd2raft.core.plan import Refused, View
from gd2raft.core.volumes import options
from gd2raft.core.volumes.gluster_versions import needed_of_clients, release
from gd2raft.core.volumes.volume_services import is_service
from gd2raft.daemon.admission.volume_options import option_names
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext
from gd2raft.queries.built_in import BRICK_STATUS
from gd2volgen.tables import option_table

ASK_S = 10.0
NAMES_SHOWN = 5
EVERY_CLIENT = 40100
"""Options up to this op-version (GlusterFS 4.1) are not checked. That covers nearly all of them."""


async def check_options(context: FeatureContext, request: VolumeSet) -> None:
    """Refuse an option that a mounted client is too old for, because that client would exit.

    The plan reports everything else that is wrong with the request.
    """
    view = View(context.view().reader, options=option_table())
    newest = _newest(view, option_names(context, request))
    if newest is None or not EVERY_CLIENT < newest.op_version <= lookup.op_version(view):
        return
    volume = view.volume(request.volume)
    if volume is None or volume.state is not model.VolumeState.STARTED:
        return
    if newest.op_version <= max(
        needed_of_clients(view.options, volume.options).values(), default=0
    ):
        return
    old = [
        f"client {host} has {release(version)}"
        for host, version in sorted(await _clients(context, volume))
        if 0 < version < newest.op_version
    ]
    if old:
        more = f", and {len(old) - NAMES_SHOWN} more are too old" if old[NAMES_SHOWN:] else ""
        raise Refused(
            f"option {newest.name} needs {release(newest.op_version)} on all clients of volume {volume.name}: {', '.join(old[:NAMES_SHOWN])}{more}",
            hint="unmount the volume on those clients, or upgrade GlusterFS there and remount; "
            f"`gd2 volume status {volume.name} clients` lists all clients",
            code="old-client",
        )


async def check_copies(context: FeatureContext, request: VolumeExpand) -> None:
    """Refuse to take a mounted volume from one copy to three or more, unless it is forced.

    A client moves its open files to the new graph by gfid, which requires a quorum of copies that
    have the files. Only a lookup by name creates the missing copies.
    """
    volume = context.view().volume(request.volume)
    if request.force or request.replica < 3 or volume is None or volume.kind != "distribute":
        return
    if volume.state is not model.VolumeState.STARTED:
        return
    if hosts := sorted({host for host, _ in await _clients(context, volume)}):
        more = f" and {len(hosts) - NAMES_SHOWN} more" if hosts[NAMES_SHOWN:] else ""
        raise Refused(
            f"volume {volume.name} is mounted on {', '.join(hosts[:NAMES_SHOWN])}{more}. Going "
            f"from one copy to {request.replica} in one step makes open files there fail until "
            "they are reopened",
            hint="unmount the volume, or add force; to keep files open, go to replica 2 first, "
            "wait until `heal info` is empty, then raise the count again",
            code="copies-first",
        )


def _newest(view: View, names: Iterable[str]) -> options.Option | None:
    found = []
    for name in names:
        if not options.is_user_option(name):
            try:
                found.append(options.find(view.options, name))
            except options.OptionRefused:
                return None
    return max((o for o in found if o.client), key=lambda o: o.op_version, default=None)


async def _clients(context: FeatureContext, volume: model.Volume) -> set[tuple[str, int]]:
    """Return the address and op-version of each client of the bricks that answer."""
    replies = await BRICK_STATUS.send(context, volume, {"of": "clients"}, timeout_s=ASK_S)
    return {
        (str(client.get("hostname", "")).rpartition(":")[0], int(client.get("opversion", 0)))
        for brick in replies.merged().values()
        for client in brick.get("client", ())
        if not is_service(client.get("name"), context.services)
    }


ENTRIES = (
    Admission(requests=(VolumeSet,), prepare=check_options),
    Admission(requests=(VolumeExpand,), prepare=check_copies),
)
