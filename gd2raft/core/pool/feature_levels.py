"""What only newer daemons understand, and from when on a pool uses it. PURE.

A pool is upgraded one peer at a time, so for a while old and new daemons are in it together. The
pool's record has a feature level (model.Cluster.feature_level): the leader raises it once every
peer has a daemon that goes so far, and it never falls. It is a number of our own, beside the
op-version, which is GlusterFS's and says what clients and bricks understand.

To hold a feature back until all peers understand it:

1. Give it a name and the level of the release that brings it, in `Feature` and `FEATURES`.
2. Ask where it would begin to matter, before anything is stored or sent that an old daemon can't
   read. In a command's plan this also makes the commit rely on the answer:

       require(view, "my-feature", "...")

   or ask `enabled`, and go on as before when the old way still does.
3. Reading it needs no question: what is stored is there because the level allowed it.

A new field that old daemons may pass over needs none of this: they keep the keys that they don't
know (model.dump). Each release has one new level at most: `LEVELS`.

A daemon says how far it goes among the names of its steps (`marks`), because every daemon writes
that list anew when it starts, also one of before there were levels: so a peer that goes back to an
older daemon is known as such.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence, Set
from typing import Any, Literal, get_args

from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.core.wording import counted

LEVELS: Mapping[int, str] = {1: "0.1.0", 2: "0.2.0", 3: "0.3.0", 4: "0.6.0"}
"""The first release of each level."""

FEATURE_LEVEL = max(LEVELS)
"""How far this daemon goes."""

Feature = Literal[
    "log-names-level",
    "peer-tls",
    "chosen-hosts",
    "users",
    "join-tokens",
    "secret-changes",
    "volume-tls",
    "user-keys",
    "seed-keys",
    "replace-tokens",
    "live-keys",
]
FEATURES: Mapping[Feature, int] = {
    # The log's file says which level it takes to read it: an older daemon leaves it alone.
    "log-names-level": 2,
    # Peers refuse each other's clear text: an older daemon knows nothing else.
    "peer-tls": 2,
    # Clients are told the host that a volume was made with, and a peer gets a name in place of its
    # address: an older daemon gives them another volfile, and its bricks none.
    "chosen-hosts": 2,
    # An older daemon knows the pool's secret only, and refuses everybody else.
    "users": 2,
    # A new machine asks any peer with its token: an older daemon would not know it.
    "join-tokens": 2,
    # The secret for REST changes after a detach: an older daemon would go on with the old one.
    "secret-changes": 2,
    # An older daemon would give bricks and clients volfiles that don't fit each other.
    "volume-tls": 2,
    # A user is known by a public key: an older daemon would expect another secret.
    "user-keys": 3,
    # A newcomer keeps the keys of its first peers in peer.json, which an older daemon then refuses.
    "seed-keys": 3,
    # A token names the peer whose place is taken: an older daemon would just let the machine join.
    "replace-tokens": 3,
    # Keys and TLS options of started volumes change: an older daemon would cut their processes off.
    "live-keys": 3,
}
assert set(FEATURES) == set(get_args(Feature)) and set(FEATURES.values()) <= set(LEVELS)

RAISE_AFTER_S = 60.0
"""So long all peers have followed before the level rises by itself: time to hold it, or go back."""

NAMES_SHOWN = 5
_LEVEL, _VERSION = "feature-level=", "version="


def enabled(view: model.View, feature: Feature) -> bool:
    """Whether all peers understand it, now and for good."""
    cluster = view.cluster()
    return cluster is not None and cluster.feature_level >= FEATURES[feature]


def require(view: model.View, feature: Feature, refusal: str) -> None:
    """Raises Refused with this message unless it is enabled."""
    if not enabled(view, feature):
        raise Refused(refusal, hint="gd2 cluster upgrade shows what is waited for", code="old-peer")


def marks(version: str) -> tuple[str, str]:
    """What this daemon adds to the names of its steps.

    >>> marks("0.6.0")
    ('feature-level=4', 'version=0.6.0')
    """
    return f"{_LEVEL}{FEATURE_LEVEL}", f"{_VERSION}{version}"


def level_of(steps: Iterable[str]) -> int:
    """How far a daemon with these steps goes.

    >>> level_of(["brick.check", "feature-level=2"]), level_of(["brick.check"])
    (2, 1)
    """
    return int(_marked(steps, _LEVEL) or model.FIRST_FEATURE_LEVEL)


def version_of(steps: Iterable[str]) -> str:
    """
    >>> version_of(["version=0.2.0"]), version_of(["brick.check"])
    ('0.2.0', '0.1.0')
    """
    return _marked(steps, _VERSION) or LEVELS[model.FIRST_FEATURE_LEVEL]


def _marked(steps: Iterable[str], mark: str) -> str:
    return next((step[len(mark) :] for step in steps if step.startswith(mark)), "")


def possible_level(peers: Iterable[model.Peer]) -> int:
    """How far all of them go."""
    return min(map(level_of, {peer.steps for peer in peers}), default=FEATURE_LEVEL)


def waiting_for(cluster: model.Cluster, peers: Sequence[model.Peer], online: Set[str]) -> list[str]:
    """Why the pool doesn't have the newest level that one of its peers knows; empty when it has."""
    newest = max((level_of(steps) for steps in {peer.steps for peer in peers}), default=0)
    if cluster.feature_level >= newest:
        return []
    behind = [peer for peer in peers if level_of(peer.steps) < newest]
    away = [peer for peer in peers if peer.id not in online and peer not in behind]
    found = _some([f"peer {peer.name} runs {version_of(peer.steps)}" for peer in behind])
    found += _some([f"peer {peer.name} is offline" for peer in away])
    if cluster.upgrade == "hold":
        found.append("it is held: gd2 cluster upgrade finish")
    at = "in a moment" if cluster.upgrade == "finish" else f"within {RAISE_AFTER_S:.0f} s"
    return found or [f"all peers have the new version, the level rises {at}"]


def upgrade_status(view: model.View, online: Set[str]) -> dict[str, Any]:
    """Whether the pool uses all that its newest daemon can, and what that waits for."""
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
