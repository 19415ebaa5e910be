"""Compatibility checks for daemons that are older than the rest of their pool.

The checks decide whether an older daemon may join, and which commands are refused while it is a
member. This module performs no I/O.
"""

from collections.abc import Iterable, Sequence

from gd2raft import __version__
from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.core.pool import feature_levels, older_messages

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


def locks(members: Sequence[model.Peer], newcomers: Sequence[model.Peer]) -> tuple[str, ...]:
    """Return the locks that a join must hold because some of the newcomers are older."""
    lowest = min(peer.op_version_max for peer in members)
    level = feature_levels.possible_level(members)
    has_older = any(
        peer.op_version_max < lowest or feature_levels.level_of(peer.steps) < level
        for peer in newcomers
    )
    return (OP_VERSION_LOCK,) if has_older else ()


def explain_old_leader(leader: model.Peer | None, command: str, refusal: Refused) -> Refused:
    """Reword an older leader's refusal so that it names the peer to upgrade.

    An older leader reports a command or field that it does not support as an unknown command or a
    malformed request. Any other refusal is returned unchanged.
    """
    if leader is None or set(feature_levels.marks(__version__)) <= set(leader.steps):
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
