"""Peers with different versions of GlusterFS in one pool: who may join, and which options and
op-versions all of them can follow. PURE.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from gd2raft.commands import lookup
from gd2raft.core import model, plan
from gd2raft.core.plan import Refused, View
from gd2raft.core.volumes.gluster_versions import NEWEST, release
from gd2raft.core.volumes.options import Option

WITHOUT_NFS = 110000
NAMES_SHOWN = 5
UPGRADE = "upgrade GlusterFS and gd2raft there, and restart gd2raft"


def check_may_join(view: View, hostname: str, low: int, high: int) -> None:
    """Raises Refused when a peer that supports these op-versions can't be in the pool."""
    current = lookup.op_version(view)
    if low > current or (high < current and not _may_fall(view, high)):
        raise Refused(
            f"peer {hostname} supports op-versions {low} to {high} ({release(high)}), the pool runs at {current} ({release(current)})",
            hint=UPGRADE if high < current else f"upgrade the pool first, then: {_raising(low)}",
            code="incompatible-version",
        )


def _may_fall(view: View, op_version: int) -> bool:
    return all(peer.op_version_min <= op_version for peer in view.peers()) and not view.volumes()


def lowered_for(view: View, newcomers: Sequence[model.Peer]) -> tuple[plan.Change, ...]:
    """A pool without volumes takes the op-version of its oldest peer, so that it doesn't matter
    which peer probes the others. `check_may_join` has passed.
    """
    lowest = min((peer.op_version_max for peer in newcomers), default=NEWEST)
    cluster = view.cluster()
    if cluster is None or lowest >= cluster.op_version:
        return ()
    return (plan.put(view, model.CLUSTER, msgspec.structs.replace(cluster, op_version=lowest)),)


def check_peers_follow(peers: Sequence[model.Peer], op_version: int) -> None:
    """Raises Refused when a peer can't go to this op-version."""
    if behind := _behind(peers, op_version):
        highest = min(peer.op_version_max for peer in peers)
        raise Refused(
            f"op-version {op_version} is more than every peer can follow, {highest}: {behind}",
            hint=UPGRADE
            if op_version <= NEWEST
            else f"this gd2raft knows op-versions up to {NEWEST}",
            code="bad-option",
        )


def check_option(view: View, option: Option) -> None:
    """Raises Refused, with the peers that can't read it, for an option that is newer than the pool."""
    needed, current = option.op_version, lookup.op_version(view)
    if needed <= current:
        return
    says = f"option {option.name} needs op-version {needed}, the pool has {current}"
    if behind := _behind(view.peers(), needed):
        raise Refused(
            f"{says}: {behind}", hint=f"{UPGRADE}; then: {_raising(needed)}", code="bad-option"
        )
    raise Refused(says, hint=f"all peers can follow: {_raising(needed)}", code="bad-option")


def meant(view: View, name: str) -> str:
    """GlusterFS 11 has no nfs.* options, so there they don't make a short name ambiguous."""
    known = view.options.options
    if f"nfs.{name}" not in known or lookup.op_version(view) < WITHOUT_NFS:
        return name
    others = [full for full in known if full.partition(".")[2] == name and full != f"nfs.{name}"]
    return others[0] if len(others) == 1 else name


def _raising(op_version: int) -> str:
    return f"gd2 volume set all cluster.op-version {op_version}"


def _behind(peers: Sequence[model.Peer], op_version: int) -> str:
    names = [
        f"peer {peer.hostname} goes to {peer.op_version_max} ({release(peer.op_version_max)})"
        for peer in peers
        if peer.op_version_max < op_version
    ]
    more = f", and {len(names) - NAMES_SHOWN} more are too old" if names[NAMES_SHOWN:] else ""
    return ", ".join(names[:NAMES_SHOWN]) + more
