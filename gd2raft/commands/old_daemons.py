"""Daemons that are older than others of their pool: what keeps them out of it, and what they keep
it from. PURE.

Clones: their bricks have noted things of each other by the source's names (model.Volume.origin). A
daemon from before there were clones would give them, and clients, volfiles with other names: a
replica would not find what the others note of it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

from gd2raft.commands.step_kinds import COPY_STORAGE
from gd2raft.core import model
from gd2raft.core.plan import Conflict, Refused, View
from gd2raft.core.pool import feature_levels
from gd2raft.core.transactions.phases import Transaction

CLONE = "volume-clone"
CLONES_LOCK = "clones"
"""Held while a daemon joins that doesn't know clones: none is begun meanwhile."""
OP_VERSION_LOCK = "op-version"
"""Held while the pool's op-version rises, and while a daemon joins that keeps it, or the feature
level, from rising.
"""
HINT = "upgrade its daemon first"


def check_feature_level(cluster: model.Cluster, hostname: str, steps: Sequence[str]) -> None:
    """Raises Refused when a daemon with these steps doesn't know what the pool uses already."""
    if (level := feature_levels.level_of(steps)) < cluster.feature_level:
        raise Refused(
            f"peer {hostname} runs gd2raft {feature_levels.version_of(steps)}, which goes to feature level {level}; the pool is at {cluster.feature_level}",
            hint=HINT,
            code="incompatible-version",
        )


def check_can_do(hostname: str, steps: Sequence[str], wanted: Iterable[str]) -> None:
    """Raises Refused when a daemon with these steps lacks one. With none, nothing is known of it."""
    if steps and (missing := [kind for kind in wanted if kind not in steps]):
        raise Refused(
            f"peer {hostname} can't do {min(missing)} yet",
            hint="upgrade its daemon, or install there what brings it (a package of your own), and start it again",
            code="old-peer",
        )


def knows_clones(steps: Sequence[str]) -> bool:
    """Whether a daemon with these steps does. With none, nothing is known of it, and it may."""
    return not steps or COPY_STORAGE.name in steps


def check_knows_clones(view: View, hostname: str, steps: Sequence[str]) -> None:
    """Raises Refused when a daemon that wants to join doesn't know clones, and the pool has one, or
    is about to.
    """
    if knows_clones(steps):
        return
    says = f"peer {hostname} runs a daemon that doesn't know clones, and"
    if clones := [volume.name for volume in view.volumes() if volume.origin]:
        more = f" (one of {len(clones)})" if clones[1:] else ""
        raise Refused(
            f"{says} volume {clones[0]} of this pool is one{more}", hint=HINT, code="old-peer"
        )
    for peer in view.glance.peers():
        # a guard key: a clone that begins before the join does touches one
        view.reader.get(model.brick_prefix(peer.id).rstrip("/"))
    unfinished = model.read_all(view.glance.reader, model.TRANSACTIONS, Transaction)
    if any(transaction.command == CLONE for transaction in unfinished):
        raise Conflict(f"{says} a volume of this pool is being cloned", hint=HINT, code="old-peer")


def check_peers_know_clones(view: View) -> None:
    """Raises Refused when one doesn't, also one without a brick of the clone: any peer may give
    clients its volfile.
    """
    if view.lock(CLONES_LOCK) is not None:
        raise Conflict(
            "a peer is joining whose daemon doesn't know clones",
            hint=f"{HINT}; `gd2 peer list` shows it soon",
            code="old-peer",
        )
    old = [peer for peer in view.glance.peers() if not knows_clones(peer.steps)]
    if old:
        raise Refused(
            f"peer {old[0].hostname} runs a daemon that doesn't know clones"
            + (f", and so do {len(old) - 1} more" if old[1:] else ""),
            hint="upgrade all daemons of the pool first",
            code="old-peer",
        )


def locks(members: Sequence[model.Peer], newcomers: Sequence[model.Peer]) -> tuple[str, ...]:
    """What the joining of these holds because of their age."""
    held = []
    if not all(knows_clones(peer.steps) for peer in newcomers):
        held.append(CLONES_LOCK)
    lowest = min(peer.op_version_max for peer in members)
    level = feature_levels.possible_level(members)
    if any(
        peer.op_version_max < lowest or feature_levels.level_of(peer.steps) < level
        for peer in newcomers
    ):
        held.append(OP_VERSION_LOCK)
    return tuple(held)


def told_by_old_leader(leader: model.Peer | None, command: str, refusal: Refused) -> Refused:
    """A daemon that leads and is older than this one calls what it doesn't know an unknown command
    or a malformed request: the same refusal, or one that says which peer to upgrade.
    """
    if leader is None or feature_levels.level_of(leader.steps) >= feature_levels.FEATURE_LEVEL:
        return refusal
    field = re.search(r" is malformed: .*unknown field `([^`]+)`", refusal.message)
    if refusal.code != "unknown-command" and not field:
        return refusal
    what = f"{field[1]} of {command}" if field else command
    return Refused(
        f"peer {leader.hostname} leads the pool and runs gd2raft {feature_levels.version_of(leader.steps)}, which doesn't know {what}",
        hint=f"upgrade the daemon of peer {leader.hostname}; gd2 cluster status shows which others are as old",
        code="old-peer",
    )
