"""Feature levels, which hold a feature back until every daemon in the pool supports it.

A pool is upgraded one peer at a time, so old and new daemons run together for a while. The pool
stores its level in model.Cluster.feature_level. The leader raises the level once every peer
supports the new one, and the level never decreases. It is independent of the op-version, which
belongs to GlusterFS and describes what clients and bricks support.

To gate a feature:

1. Add its name and the level of its release to `Feature` and `FEATURES`.
2. Check the level before you store or send anything that an old daemon cannot read. In a command's
   plan, the check also makes the commit depend on the level:

       require(view, "my-feature", "...")

   If the old behaviour is an acceptable fallback, call `enabled` instead.
3. Reading needs no check, because the data is only stored once the level allows it.

A new field that old daemons can ignore needs no gate, because they preserve unknown fields
(model.dump). Each release adds at most one level to `LEVELS`.

A daemon reports its level in its list of step names (`marks`). Every daemon rewrites that list at
startup, even one that predates feature levels, so a downgraded peer is detected.
"""

from collections.abc import Iterable, Mapping, Sequence, Set
from typing import Any, Literal, get_args

from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.core.wording import counted

LEVELS: Mapping[int, str] = {
    1: "0.1.0",
    2: "0.2.0",
    3: "0.3.0",
    4: "0.6.0",
    5: "0.7.0",
    6: "0.9.0",
    7: "1.0.0",
    8: "1.1.0",
    9: "1.2.0",
    10: "1.3.0",
    11: "1.4.0",
}
"""The first release of each level."""

FEATURE_LEVEL = max(LEVELS)
"""The highest level that this daemon supports."""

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
    "maintenance",
    "copy-comparison",
    "second-copy",
    "online-recovery",
    "api-tokens",
    "undoable-start",
    "disk-copies",
    "snapshots",
    "geo-replication",
    "brick-generations",
    "drained-snapshots",
    "volume-check",
    "site-check",
    "directory-claims",
    "refusal-kinds",
    "brick-aliases",
    "secondary-flush",
    "open-files",
    "tcp-timeouts",
    "automatic-checks",
    "default-checks",
    "disk-health",
    "alerts",
    "ended-sessions",
    "brick-isolation",
    "wide-plans",
    "repair-plans",
    "brick-walks",
    "first-heals",
    "check-batches",
    "pending-checks",
    "kept-copies",
    "shares",
    "share-groups",
    "speed-watch",
    "paused-shares",
    "held-fragments",
    "recent-contents",
    "evacuation-limit",
    "drains",
    "lazy-open",
    "kept-formats",
    "prepared-moves",
    "fragment-holes",
    "handed-over-jobs",
    "widened-shrinks",
    "maintenance-links",
    "snapd-logins",
    "overlapping-moves",
    "sharded-subdirectories",
    "former-bricks",
    "compared-bricks",
    "reverted-bricks",
    "heard-clients",
    "spread-tops",
    "unsigned-bricks",
    "upgrade-checks",
    "adopted-bricks",
    "listed-addresses",
    "directory-drains",
]
FEATURES: Mapping[Feature, int] = {
    # The log file records the level needed to read it, so that an older daemon leaves it alone.
    "log-names-level": 2,
    # Peers refuse unencrypted connections from each other. An older daemon has no TLS.
    "peer-tls": 2,
    # Clients get the host name that a volume was created with, and a peer can get a name instead of
    # its address. An older daemon would give clients a different volfile, and its bricks none.
    "chosen-hosts": 2,
    # An older daemon knows only the pool's secret and rejects all other users.
    "users": 2,
    # A new machine can present its token to any peer. An older daemon would not recognize it.
    "join-tokens": 2,
    # The REST secret is rotated after a detach. An older daemon would keep using the old secret.
    "secret-changes": 2,
    # An older daemon would give bricks and clients incompatible volfiles.
    "volume-tls": 2,
    # A user is identified by a public key. An older daemon would expect a different secret.
    "user-keys": 3,
    # A new peer stores the keys of its first peers in peer.json, which an older daemon rejects.
    "seed-keys": 3,
    # A token names the peer to replace. An older daemon would simply let the machine join.
    "replace-tokens": 3,
    # Keys and TLS options of started volumes can change. An older daemon would cut off the volumes'
    # processes.
    "live-keys": 3,
    # A brick that enters a set with its files is compared first. An older daemon lacks the step.
    "copy-comparison": 4,
    # An older daemon would keep the bricks of a peer in maintenance running, and replace its vote.
    "maintenance": 4,
    # In a pool of two, the leader waits until the learner has stored a change.
    "second-copy": 4,
    # A survivor takes over while its daemon runs, and the other peers rejoin automatically.
    "online-recovery": 4,
    # An older daemon would reject the tokens, and would keep them when it removes their user.
    "api-tokens": 5,
    # Bricks start before their volume is marked as started. An older daemon lacks the step.
    "undoable-start": 5,
    # An older daemon would neither mount nor delete the copies of bricks on its disks.
    "disk-copies": 5,
    # An older daemon would not serve the bricks of a volume snapshot.
    "snapshots": 5,
    # An older daemon would not replicate its bricks, and would not protect the changelog options.
    "geo-replication": 5,
    # An older daemon would start a brick that was rolled back, and would not remember generations.
    "brick-generations": 6,
    # An older daemon would copy a dispersed brick while writes are in flight.
    "drained-snapshots": 6,
    # An older daemon would not examine its bricks.
    "volume-check": 6,
    # An older daemon would not compare the two sites of a geo-replication session.
    "site-check": 6,
    # A volume's directories are marked before it gets a second set. An older daemon lacks the step.
    "directory-claims": 6,
    # A probe carries a symbol for the refusal. An older leader would reject the unknown field.
    "refusal-kinds": 6,
    # A replacement keeps the old brick's name. An older daemon would give clients its path.
    "brick-aliases": 7,
    # A secondary flushes its bricks after each batch of changes. An older daemon lacks the query.
    "secondary-flush": 7,
    # An older daemon would not follow the files that were open when clients got a new graph.
    "open-files": 7,
    # New volumes get short timeouts. An older daemon would not exempt those that `gluster` creates.
    "tcp-timeouts": 7,
    # An older daemon would take the repair after a crash for one that an administrator has ordered.
    "automatic-checks": 7,
    # New volumes get a check schedule. An older daemon would report a stopped volume's as missed.
    "default-checks": 7,
    # An older daemon would take the stored SMART data for a change of the pool's history.
    "disk-health": 7,
    # An older daemon would send no alerts while it leads.
    "alerts": 7,
    # An older daemon would keep the record of a deleted session when it deletes the volume.
    "ended-sessions": 7,
    # An older daemon lacks the command and its step.
    "brick-isolation": 7,
    # An older leader could not unpack the plan of a command with a thousand bricks.
    "wide-plans": 7,
    # A repair follows a stored plan. An older daemon would decide again, by rules that can lose data.
    "repair-plans": 7,
    # An older leader could not read a transaction that waits for a walk without its locks.
    "brick-walks": 8,
    # An older daemon would trust a brick that is still being filled, and remove names unasked.
    "first-heals": 8,
    # An older daemon answers one request of a check at a time.
    "check-batches": 8,
    # An older daemon would check the whole volume instead of the files that were pending.
    "pending-checks": 8,
    # An older daemon would not carry out the restore of a kept copy.
    "kept-copies": 7,
    # An older daemon would neither serve shares nor protect their volumes.
    "shares": 7,
    # An older daemon ignores groups, readers, writers and streams, so it would admit other users.
    "share-groups": 8,
    # An older daemon cannot measure its bricks, and would not clear a finding about a slow one.
    "speed-watch": 8,
    # An older daemon would keep a stopped volume mounted, and let it be deleted under its shares.
    "paused-shares": 8,
    # An older daemon would neither release its holds nor tell other peers when to release theirs.
    "held-fragments": 8,
    # An older daemon would not compare the contents of the files that changed before a crash.
    "recent-contents": 8,
    # An older leader would move bricks although the moves are paused.
    "evacuation-limit": 10,
    # An older leader would move no brick off a drained peer.
    "drains": 10,
    # An older daemon turns lazy-open off, and would miss the files that it hides.
    "lazy-open": 9,
    # An older leader would turn sharding off when it resets all options.
    "kept-formats": 9,
    # An older daemon would start GlusterFS's process at once, also beside our own mover.
    "prepared-moves": 9,
    # A job changes to the careful mover for a file whose fragments have different holes. An older
    # daemon's careful mover would corrupt that file, as GlusterFS's process does.
    "fragment-holes": 10,
    # An older daemon would report a job as finished, and never start GlusterFS's process for it.
    "handed-over-jobs": 10,
    # An older daemon's mover would leave the remaining sets' files to GlusterFS's process.
    "widened-shrinks": 11,
    # An older leader would reject a request for maintenance that names faults of links.
    "maintenance-links": 11,
    # The snapshot bricks of an older daemon would refuse snapd's own login.
    "snapd-logins": 11,
    # After a downgrade, an older daemon would find the journal of only one interrupted move.
    "overlapping-moves": 11,
    # An older leader would keep the record of these mounts when it deletes the volume.
    "sharded-subdirectories": 9,
    # An older daemon would neither watch for a replaced server nor report its bricks' clients.
    "former-bricks": 10,
    # An older daemon would never compare its new brick with the others.
    "compared-bricks": 11,
    # An older daemon cannot read files for a comparison, and lacks the step that purges old files.
    "reverted-bricks": 11,
    # An older daemon cannot say when it last heard from the clients of its bricks.
    "heard-clients": 11,
    # An older daemon would not create the top directories on the new sets of a grown volume.
    "spread-tops": 11,
    # An older leader would keep the record of a brick that signs nothing when it deletes the volume.
    "unsigned-bricks": 11,
    # An older daemon cannot read the cause of the check after an upgrade.
    "upgrade-checks": 11,
    # An older daemon would start a brick from the directory of another one, and lacks the steps.
    "adopted-bricks": 10,
    # An older leader would refuse the field with which `gluster peer probe` lists an address.
    "listed-addresses": 10,
    # A drain moves bricks in directories. An older leader would leave them where they are.
    "directory-drains": 11,
}
assert set(FEATURES) == set(get_args(Feature)) and set(FEATURES.values()) <= set(LEVELS)

RAISE_AFTER_S = 60.0
"""The delay between the last peer's upgrade and the level's rise, to allow a hold or a downgrade.
"""

NAMES_SHOWN = 5
_LEVEL, _VERSION = "feature-level=", "version="


def enabled(view: model.View, feature: Feature) -> bool:
    """Return whether the pool has enabled the feature. An enabled feature stays enabled."""
    cluster = view.cluster()
    return cluster is not None and cluster.feature_level >= FEATURES[feature]


def require(view: model.View, feature: Feature, refusal: str) -> None:
    """Raise Refused with the message `refusal` unless the feature is enabled."""
    if not enabled(view, feature):
        raise Refused(
            refusal,
            hint="run `gd2 cluster upgrade` to see what the upgrade is waiting for",
            code="old-peer",
        )


def marks(version: str) -> tuple[str, str]:
    """Return the entries that this daemon adds to its step names to report its level and version.

    >>> marks("1.2.0")
    ('feature-level=11', 'version=1.2.0')
    """
    return f"{_LEVEL}{FEATURE_LEVEL}", f"{_VERSION}{version}"


def level_of(steps: Iterable[str]) -> int:
    """Return the highest level that a daemon with these step names supports.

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
