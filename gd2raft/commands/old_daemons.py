"""Compatibility checks for daemons that are older than the rest of their pool.

The checks decide whether an older daemon may join, and which commands are refused while it is a
member. This module performs no I/O.

Clones need their own checks. The bricks of a clone record pending heals under the name of the
source volume (model.Volume.origin). A daemon that predates clones would generate volfiles with
different names, and a replica would then miss the heals that are pending for it.
"""

from collections.abc import Iterable, Sequence

from gd2raft.commands.step_kinds import COPY_STORAGE
from gd2raft.core import model
from gd2raft.core.plan import Conflict, Refused, View
from gd2raft.core.pool import feature_levels, older_messages
from gd2raft.core.transactions.phases import Transaction

CLONE = "volume-clone"
CLONES_LOCK = "clones"
"""Lock held while a daemon without clone support joins, so that no clone starts meanwhile."""
OP_VERSION_LOCK = "op-version"
"""Lock held while the pool's op-version is raised.

It is also held while a daemon joins that would limit the op-version or the feature level.
"""
HINT = "upgrade its daemon first"


def check_feature_level(cluster: model.Cluster, hostname: str, steps: Sequence[str]) -> None:
    """Raise Refused if a daemon with these steps does not support the pool's feature level."""
    if (level := feature_levels.level_of(steps)) < cluster.feature_level:
        raise Refused(
            f"peer {hostname} runs gd2raft {feature_levels.version_of(steps)}, which is too old "
            f"for this pool: it supports feature level {level}, but the pool is at level "
            f"{cluster.feature_level}",
            hint=HINT,
            code="incompatible-version",
        )


def check_can_do(hostname: str, steps: Sequence[str], wanted: Iterable[str]) -> None:
    """Raise Refused if a daemon lacks a wanted step. A daemon with unknown steps is accepted."""
    if steps and (missing := [kind for kind in wanted if kind not in steps]):
        raise Refused(
            f"peer {hostname} does not support step {min(missing)}, an operation that this pool "
            "needs",
            hint="upgrade its daemon or install the extension package that provides the step, "
            "then restart the daemon",
            code="old-peer",
        )


def knows_clones(steps: Sequence[str]) -> bool:
    """Return whether a daemon with these steps supports clones, assuming so if they are unknown."""
    return not steps or COPY_STORAGE.name in steps


def check_knows_clones(view: View, hostname: str, steps: Sequence[str]) -> None:
    """Refuse a joining daemon without clone support if the pool has a clone or is creating one."""
    if knows_clones(steps):
        return
    says = f"peer {hostname} runs a daemon that does not support clones, and"
    if clones := [volume.name for volume in view.volumes() if volume.origin]:
        more = f" (one of {len(clones)})" if clones[1:] else ""
        raise Refused(
            f"{says} volume {clones[0]} of this pool is a clone{more}", hint=HINT, code="old-peer"
        )
    for peer in view.glance.peers():
        # Read a guard key, which any clone that starts before this join will modify.
        view.reader.get(model.brick_prefix(peer.id).rstrip("/"))
    unfinished = model.read_all(view.glance.reader, model.TRANSACTIONS, Transaction)
    if any(transaction.command == CLONE for transaction in unfinished):
        raise Conflict(f"{says} a volume of this pool is being cloned", hint=HINT, code="old-peer")


def check_peers_know_clones(view: View) -> None:
    """Raise Refused if any peer lacks clone support.

    This includes peers without a brick of the clone, because any peer can serve its volfile.
    """
    if view.lock(CLONES_LOCK) is not None:
        raise Conflict(
            "a peer whose daemon does not support clones is joining the pool",
            hint=f"{HINT}; the peer will appear in `gd2 peer list` shortly",
            code="old-peer",
        )
    old = [peer for peer in view.glance.peers() if not knows_clones(peer.steps)]
    if old:
        raise Refused(
            f"peer {old[0].hostname} runs a daemon that does not support clones"
            + (f", and so do {len(old) - 1} more" if old[1:] else ""),
            hint="upgrade all daemons of the pool first",
            code="old-peer",
        )


def locks(members: Sequence[model.Peer], newcomers: Sequence[model.Peer]) -> tuple[str, ...]:
    """Return the locks that a join must hold because some of the newcomers are older."""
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


def explain_old_leader(leader: model.Peer | None, command: str, refusal: Refused) -> Refused:
    """Reword an older leader's refusal so that it names the peer to upgrade.

    An older leader reports a command or field that it does not support as an unknown command or a
    malformed request. Any other refusal is returned unchanged.
    """
    if leader is None or feature_levels.level_of(leader.steps) >= feature_levels.FEATURE_LEVEL:
        return refusal
    field = older_messages.unknown_field(refusal)
    if refusal.code != "unknown-command" and not field:
        return refusal
    what = f"{field} of {command}" if field else command
    return Refused(
        f"peer {leader.hostname} leads the pool and runs gd2raft "
        f"{feature_levels.version_of(leader.steps)}, which does not support {what}",
        hint=f"upgrade the daemon on peer {leader.hostname}; `gd2 cluster status` shows which "
        "other peers need an upgrade",
        code="old-peer",
    )
