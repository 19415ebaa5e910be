"""Op-version checks for pools whose peers run different versions of GlusterFS.

The checks decide which peers may join, and which options and op-versions every peer supports. This
module performs no I/O.
"""

from collections.abc import Sequence

import msgspec

from gd2raft.commands import lookup
from gd2raft.core import model, plan
from gd2raft.core.options.options import Option
from gd2raft.core.plan import Refused, View
from gd2raft.core.volumes.gluster_versions import NEWEST, release

WITHOUT_NFS = 110000
NAMES_SHOWN = 5
UPGRADE = "upgrade GlusterFS and gd2raft on the older peers, and restart gd2raft there"


def check_may_join(view: View, hostname: str, low: int, high: int) -> None:
    """Raise Refused if a peer that supports op-versions `low` to `high` cannot join the pool."""
    current = lookup.op_version(view)
    if low > current or (high < current and not _may_fall(view, high)):
        raise Refused(
            f"peer {hostname} supports op-versions {low} to {high} ({release(high)}), but the "
            f"pool runs at {current} ({release(current)})",
            hint=UPGRADE if high < current else f"upgrade the pool first, then: {_raising(low)}",
            code="incompatible-version",
        )


def _may_fall(view: View, op_version: int) -> bool:
    return all(peer.op_version_min <= op_version for peer in view.peers()) and not view.volumes()


def lowered_for(view: View, newcomers: Sequence[model.Peer]) -> tuple[plan.Change, ...]:
    """Return the change that lowers an empty pool's op-version to that of its oldest newcomer.

    This makes it irrelevant which peer probes the others. `check_may_join` must have passed.
    """
    lowest = min((peer.op_version_max for peer in newcomers), default=NEWEST)
    cluster = view.cluster()
    if cluster is None or lowest >= cluster.op_version:
        return ()
    return (plan.put(view, model.CLUSTER, msgspec.structs.replace(cluster, op_version=lowest)),)


def check_peers_follow(peers: Sequence[model.Peer], op_version: int) -> None:
    """Raise Refused if any peer does not support this op-version."""
    if behind := _behind(peers, op_version):
        highest = min(peer.op_version_max for peer in peers)
        raise Refused(
            f"op-version {op_version} is higher than {highest}, the highest that all peers "
            f"support: {behind}",
            hint=UPGRADE
            if op_version <= NEWEST
            else f"this version of gd2raft supports op-versions up to {NEWEST}",
            code="bad-option",
        )


def check_option(view: View, option: Option) -> None:
    """Refuse an option that needs a higher op-version, naming any peers that lack support."""
    needed, current = option.op_version, lookup.op_version(view)
    if needed <= current:
        return
    says = f"option {option.name} needs op-version {needed}, but the pool is at {current}"
    if behind := _behind(view.peers(), needed):
        raise Refused(
            f"{says}: {behind}", hint=f"{UPGRADE}; then: {_raising(needed)}", code="bad-option"
        )
    raise Refused(
        says,
        hint=f"all peers support that op-version, so raise it: {_raising(needed)}",
        code="bad-option",
    )


def meant(view: View, name: str) -> str:
    """Expand a short option name that is ambiguous only because of an nfs.* option.

    This applies from GlusterFS 11 on, which has no nfs.* options.
    """
    known = view.options.options
    if f"nfs.{name}" not in known or lookup.op_version(view) < WITHOUT_NFS:
        return name
    others = [full for full in known if full.partition(".")[2] == name and full != f"nfs.{name}"]
    return others[0] if len(others) == 1 else name


def _raising(op_version: int) -> str:
    return f"gd2 volume set all cluster.op-version {op_version}"


def _behind(peers: Sequence[model.Peer], op_version: int) -> str:
    names = [
        f"peer {peer.hostname} supports up to {peer.op_version_max} "
        f"({release(peer.op_version_max)})"
        for peer in peers
        if peer.op_version_max < op_version
    ]
    more = f", and {len(names) - NAMES_SHOWN} more are too old" if names[NAMES_SHOWN:] else ""
    return ", ".join(names[:NAMES_SHOWN]) + more
