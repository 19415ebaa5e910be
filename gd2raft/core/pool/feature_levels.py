"""Feature levels, which hold a feature back until every daemon in the pool supports it.

A pool is upgraded one peer at a time, so old and new daemons run together for a while. The pool
stores its level in model.Cluster.feature_level. The leader raises the level once every peer
supports the new one, and the level never decreases. It is independent of the op-version, which
belongs to GlusterFS and describes what clients and bricks support.

To hold a feature back:

1. Add its name and the level of its release to `FEATURES`.
2. Check the level before you store or send anything that an old daemon cannot read. In a command's
   plan, the check also makes the commit depend on the level:

       require(view, "my-feature", "...")

   If the old behaviour is an acceptable fallback, call `enabled` instead.
3. Reading needs no check, because the data is only stored once the level allows it.

A new field that old daemons can ignore needs no level, because they preserve unknown fields
(model.dump). Each release adds at most one level, and deletes the checks of the previous release.

A daemon reports its level in its list of step names (`marks`). Every daemon rewrites that list at
startup, even one that predates feature levels, so a downgraded peer is detected.
"""

from collections.abc import Iterable, Mapping, Sequence, Set
from typing import Any

from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.core.wording import counted

OLDEST_LEVEL = 11
"""The level of the previous release, 1.4. It is the oldest that can share a pool with this one."""

FEATURES: Mapping[str, int] = {
    # It would ignore the pool's list of clients, and let its bricks admit every machine.
    "client-lists": 12,
    # It would serve the graph of a volume without redundancy without its replicate xlators.
    "client-locks": 12,
    # It can neither report the attributes of a brick's root nor give them to a new brick.
    "root-attributes": 12,
    # It would serve the old graph after a job has changed layouts, and forget that one is owed.
    "graph-after-layouts": 12,
    # It would not sign its replies on the client port, and so not count towards server quorum.
    "signed-link-tests": 12,
    # It would ignore Volume.safe_defaults, and serve other volfiles than the rest of the pool.
    "safe-defaults": 12,
    # As the leader, it would not move the bricks of a volume whose tags have changed.
    "volume-move": 12,
    # It would still accept a dashboard session after its logout.
    "logouts": 12,
    # It would take the archiving of old events for a change that an administrator has made.
    "audit-trail": 12,
}
"""The features that wait for a level, each with the level `OLDEST_LEVEL + 1`.

A comment above each entry says what a daemon of the previous release would do wrong.
"""

FEATURE_LEVEL = max(FEATURES.values(), default=OLDEST_LEVEL)
"""The highest level that this daemon supports."""

RAISE_AFTER_S = 60.0
"""The delay between the last peer's upgrade and the level's rise, to allow a hold or a downgrade.
"""

FIRST_VERSION = "0.1.0"
"""The version of a daemon that does not report one."""

NAMES_SHOWN = 5
_LEVEL, _VERSION = "feature-level=", "version="


def enabled(view: model.View, feature: str) -> bool:
    """Return whether the pool has enabled the feature. An enabled feature stays enabled."""
    cluster = view.cluster()
    return cluster is not None and cluster.feature_level >= FEATURES[feature]


def require(view: model.View, feature: str, refusal: str) -> None:
    """Raise Refused with the message `refusal` unless the feature is enabled."""
    if not enabled(view, feature):
        raise Refused(
            refusal,
            hint="run `gd2 cluster upgrade` to see what the upgrade is waiting for",
            code="old-peer",
        )


def needs_conversion(view: model.View) -> bool:
    """Return whether the pool is below the oldest supported level (see peers/old_pool.py)."""
    cluster = view.cluster()
    return cluster is not None and cluster.feature_level < OLDEST_LEVEL


def marks(version: str) -> tuple[str, str]:
    """Return the entries that this daemon adds to its step names to report its level and version.

    >>> level_of(marks("2.0.0")) == FEATURE_LEVEL, version_of(marks("2.0.0"))
    (True, '2.0.0')
    """
    return f"{_LEVEL}{FEATURE_LEVEL}", f"{_VERSION}{version}"


def level_of(steps: Iterable[str]) -> int:
    """Return the highest level that a daemon with these step names supports.

    >>> level_of(["brick.check", "feature-level=12"]), level_of(["brick.check"])
    (12, 1)
    """
    return int(_marked(steps, _LEVEL) or model.FIRST_FEATURE_LEVEL)


def version_of(steps: Iterable[str]) -> str:
    """
    >>> version_of(["version=0.2.0"]), version_of(["brick.check"])
    ('0.2.0', '0.1.0')
    """
    return _marked(steps, _VERSION) or FIRST_VERSION


def _marked(steps: Iterable[str], mark: str) -> str:
    return next((step[len(mark) :] for step in steps if step.startswith(mark)), "")


def possible_level(peers: Iterable[model.Peer]) -> int:
    """Return the highest level that all of the peers support."""
    return min(map(level_of, {peer.steps for peer in peers}), default=FEATURE_LEVEL)


def waiting_for(cluster: model.Cluster, peers: Sequence[model.Peer], online: Set[str]) -> list[str]:
    """List the reasons why the pool is below its newest peer's level, if it is."""
    newest = max((level_of(steps) for steps in {peer.steps for peer in peers}), default=0)
    if cluster.feature_level >= newest:
        return []
    behind = [peer for peer in peers if level_of(peer.steps) < newest]
    away = [peer for peer in peers if peer.id not in online and peer not in behind]
    found = _some([f"peer {peer.name} runs {version_of(peer.steps)}" for peer in behind])
    found += _some([f"peer {peer.name} is offline" for peer in away])
    if cluster.upgrade == "hold":
        found.append("the upgrade is held until you run: gd2 cluster upgrade finish")
    at = "in a moment" if cluster.upgrade == "finish" else f"within {RAISE_AFTER_S:.0f} s"
    return found or [f"all peers have the new version, and its features will be enabled {at}"]


def upgrade_status(view: model.View, online: Set[str]) -> dict[str, Any]:
    """Report the pool's level, the newest level of any peer, and what the upgrade waits for."""
    cluster, peers = view.cluster(), view.peers()
    if cluster is None:
        return {}
    return {
        "feature-level": cluster.feature_level,
        "newest": max(map(level_of, {peer.steps for peer in peers}), default=0),
        "mode": cluster.upgrade,
        "waiting-for": waiting_for(cluster, peers, online),
    }


def _some(texts: list[str]) -> list[str]:
    more = len(texts) - NAMES_SHOWN
    return texts[:NAMES_SHOWN] + ([counted(more, "more peer")] if more > 0 else [])
