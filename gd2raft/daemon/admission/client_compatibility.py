"""Finds changes that would break a client that has the volume mounted.

The bricks know every client, whichever peer served its volfile, so only the volume's own peers are
queried. If no brick answers, these rules let the change pass, because it may be part of a repair.
"""

from collections.abc import Iterable

from gd2raft.core import model
from gd2raft.core.guards.effects import BricksChanged, OptionsChanged
from gd2raft.core.guards.harms import Harm, Kind
from gd2raft.core.options import options
from gd2raft.core.plan import Refused, View
from gd2raft.core.volumes.gluster_versions import needed_of_clients, release
from gd2raft.core.wording import listed
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.evidence.mounts import mounted
from gd2volgen.tables import option_table

NAMES_SHOWN = 5
EVERY_CLIENT = 40100
"""Options up to this op-version (GlusterFS 4.1) are not checked. That covers nearly all of them."""


async def _check_options(context: FeatureContext, effect: OptionsChanged, _: Caller) -> list[str]:
    """Refuse an option that a mounted client is too old for, because that client would exit."""
    view = View(context.view().reader, options=option_table())
    newest = _newest(view, effect.names & effect.after.options.keys())
    if (volume := effect.running) is None or newest is None or newest.op_version <= EVERY_CLIENT:
        return []
    if newest.op_version <= max(
        needed_of_clients(view.options, volume.options).values(), default=0
    ):
        return []
    old = [
        f"client {host} has {release(version)}"
        for host, version in sorted(
            {(each.host, each.op_version) for each in await mounted(context, volume) or ()}
        )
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
    return []


async def _check_copies(context: FeatureContext, effect: BricksChanged, _: Caller) -> list[Harm]:
    """Find the mounts of a volume that goes from one copy to three or more.

    A client moves its open files to the new graph by gfid, which requires a quorum of copies that
    have the files. Only a lookup by name creates the missing copies.
    """
    volume = effect.volume
    copies = effect.after.set_size
    if volume is None or volume.kind != "distribute" or copies < 3:
        return []
    if volume.state is not model.VolumeState.STARTED:
        return []
    if not (hosts := sorted({client.host for client in await mounted(context, volume) or ()})):
        return []
    text = (
        f"volume {volume.name} is mounted on {listed(hosts, NAMES_SHOWN)}. Going from one copy to "
        f"{copies} in one step makes open files there fail until they are reopened"
    )
    advice = (
        "unmount the volume; to keep files open, go to replica 2 first, wait until `heal info` is "
        "empty, then raise the count again"
    )
    return [Harm(text, advice, Kind.MOUNTS, code="copies-first", subjects=tuple(hosts))]


def _newest(view: View, names: Iterable[str]) -> options.Option | None:
    found = []
    for name in names:
        if not options.is_user_option(name):
            try:
                found.append(options.find(view.options, name))
            except options.OptionRefused:
                return None
    return max((o for o in found if o.client), key=lambda o: o.op_version, default=None)


RULES = (
    Rule(
        effect=OptionsChanged,
        summary="Every mounted client is new enough for the options.",
        check=_check_options,
    ),
    Rule(
        effect=BricksChanged,
        summary="Going from one copy to three under a mount is the harm `mounts`.",
        check=_check_copies,
    ),
)
