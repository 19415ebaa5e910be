"""The health checks, which examine the stored state and what was observed of the peers.

The codes and their advice are in core/findings.py.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from collections.abc import Set as AbstractSet
from typing import NamedTuple

import msgspec

from gd2raft.core import model
from gd2raft.core.findings import BY_NAME, CODES, About, Finding, brick_name
from gd2raft.core.glusterd import takeover
from gd2raft.core.monitoring import feature_checks, redundancy, two_servers, webhooks
from gd2raft.core.monitoring.conditions import MACHINE, POOL, Condition, of_peers
from gd2raft.core.monitoring.reachability import find_brick
from gd2raft.core.pool import feature_levels
from gd2raft.core.security import exposure, volume_authority, volume_tls
from gd2raft.core.security.rest_options import plain_http
from gd2raft.core.storage import devices, disk_copies
from gd2raft.core.storage.placement import shown
from gd2raft.core.transactions.phases import Leftover, Phase, Transaction
from gd2raft.core.volumes import jobs, suspect_copies
from gd2raft.core.volumes.availability import usable
from gd2raft.core.wording import counted

_RANK = {code.name: rank for rank, code in enumerate(CODES)}
_OF_BRICKS = {
    "BRICK_FULL": "",
    "BRICK_HANGS": " hangs",
    "HEAL_PENDING": " has files that need healing",
}
"""The conditions that concern one brick, each with the text that follows the brick's name."""


class Notice(NamedTuple):
    """A problem that a peer reports about its machine, or that the leader reports about a peer.

    A newer daemon may send a `code` that is not in CODES.
    """

    code: str
    peer_id: str
    what: str


class FailingPart(NamedTuple):
    """A job whose process on one peer keeps exiting without a result and being restarted."""

    job: jobs.Job
    peer_id: str
    note: str


class Seen(msgspec.Struct, frozen=True, kw_only=True):
    """What a peer has observed about the pool, in addition to the stored state.

    disks_full: The ids of the peers whose state disk is full.
    bricks_down: Maps the id of each brick that its peer reports as down to the reason. It covers
        started volumes only, and says nothing about the bricks of offline peers.
    asked: The peers that were queried for `notices`. For the others, stored conditions are used.
    voter_ids: The voters, or nothing if the store is etcd.
    pending_heals: The number of entries in each brick's heal index, for the bricks that were asked.
    quorum_lost_at: The time in epoch seconds, or 0 if unknown.
    """

    quorum: bool
    leader: str
    voters: int
    online: AbstractSet[str]
    disks_full: AbstractSet[str] = frozenset()
    notices: Sequence[Notice] = ()
    bricks_down: Mapping[str, str] = {}
    failing: Sequence[FailingPart] = ()
    asked: AbstractSet[str] = frozenset()
    quorum_lost_at: float = 0.0
    voter_ids: Sequence[str] = ()
    pending_heals: Mapping[str, int] = {}


def findings(view: model.View, seen: Seen, unreachable: Iterable[Finding] = ()) -> list[Finding]:
    """Return all findings, most severe first. `unreachable` comes from reachability.py."""
    said = {
        (condition.code, whose, condition.name): condition
        for whose, conditions in of_peers(view).items()
        if whose == POOL or whose in seen.online  # An offline peer's conditions may be stale.
        for condition in conditions.found
    }
    down = dict(seen.bricks_down)
    down |= {c.brick: c.why for c in said.values() if c.code == "BRICK_OFFLINE"}
    failed = {c.brick: c for c in said.values() if c.code == "DISK_FAILED"}
    down = dict.fromkeys(failed, "its disk has failed") | down
    down |= dict.fromkeys(suspect_copies.held_bricks(view), "it holds a stale copy")
    sources = {c.brick for c in said.values() if c.code == "HEAL_PENDING"}
    found = [
        *_of_pool(view, seen),
        *two_servers.notice(view, seen.voter_ids),
        *_of_peers(view, seen),
        *unreachable,
        *_of_devices(view),
        *_of_jobs(view, seen.failing),
        *_of_transactions(view),
        *of_webhooks(view),
        *_of_conditions(view, said, seen),
        *_of_split_brains(said),
        *_of_security(view),
        *feature_checks.findings(view),
    ]
    for volume in view.volumes():
        if volume.state is model.VolumeState.STARTED:
            found += _of_volume(view, volume, down, failed)
            copies = redundancy.copies_of(volume, down.keys(), seen.online, sources)
            found += redundancy.degraded(view, volume, copies, seen.pending_heals)
            found += _of_volume_tls(volume)
            found += _of_unknown_bricks(volume, down, seen, said)
        found += redundancy.stale_bricks(view, volume)
    found = [finding if finding.since else _dated(finding, said) for finding in found]
    return sorted(found, key=lambda finding: _rank(finding.code))


def _rank(name: str) -> int:
    """Return the position of a code. A feature's code ranks with the first one of its severity."""
    if name in _RANK:
        return _RANK[name]
    return next(_RANK[code.name] for code in CODES if code.severity is BY_NAME[name].severity)


def reset_bricks(view: model.View) -> list[str]:
    """Return the ids of bricks stopped by reset-brick. Their conditions appear seconds later."""
    return [brick.id for volume in view.volumes() for brick in volume.bricks() if brick.reset]


def healing_volumes(view: model.View) -> list[model.Volume]:
    """Return the volumes that have a brick with pending heals."""
    conditions = (c for peer in of_peers(view).values() for c in peer.found)
    names = {condition.volume for condition in conditions if condition.code == "HEAL_PENDING"}
    return list(filter(None, map(view.volume, sorted(names))))


Said = Mapping[tuple[str, str, str], Condition]
"""The stored conditions, by code, owner (a peer's id or POOL) and name."""


def _dated(finding: Finding, said: Said) -> Finding:
    """Add the start time to a finding if a stored condition provides one."""
    path = finding.name.partition(":/")[2]
    known = said.get((finding.code, POOL, finding.peer_id)) or said.get(
        (finding.code, finding.peer_id, f"/{path}")
    )
    known = known or said.get((finding.code, finding.peer_id, MACHINE))
    if finding.code == "VOLUME_OFFLINE":  # Use the time at which the last brick went offline.
        lost = [c for c in said.values() if (c.code, c.volume) == ("BRICK_OFFLINE", finding.volume)]
        known = max(lost, key=lambda condition: condition.since, default=None)
    return finding if known is None else finding._replace(since=known.since)


def _of_conditions(view: model.View, said: Said, seen: Seen) -> Iterator[Finding]:
    """Yield findings for the problems that only the affected peer can detect."""
    told = {(notice.code, notice.peer_id) for notice in seen.notices}
    for (code, peer_id, name), condition in said.items():
        host, volume = view.host(peer_id), condition.volume
        why = f": {condition.why}" if condition.why else ""
        if name == MACHINE:
            if code in BY_NAME and peer_id not in seen.asked and (code, peer_id) not in told:
                yield Finding(code, condition.why, About.PEER, _name(view, peer_id), peer_id)
        elif code == "SERVICE_OFFLINE":
            owner, do = _owner_and_advice(view, peer_id, name)
            what = f"{owner}{name} on peer {host}{why}"
            yield Finding(code, what, About.SERVICE, name, peer_id, since=condition.since, do=do)
        elif code == "CERTIFICATE_ENDS":
            what = f"the certificate of volume {volume} on peer {host}: {condition.why}"
            yield Finding(code, what, About.VOLUME, volume, peer_id, volume, condition.since)
        elif code in _OF_BRICKS:
            found = find_brick(view, volume, condition.brick)
            brick = brick_name(view, found) if found else f"{host}:{name}"
            what = f"volume {volume}: brick {brick}{_OF_BRICKS[code]}{why}"
            yield Finding(code, what, About.BRICK, brick, peer_id, volume, condition.since)


def _owner_and_advice(view: model.View, peer_id: str, service: str) -> tuple[str, str]:
    """Describe a process that serves a disk copy. Starting the volume would not restart it."""
    copies = disk_copies.of_peer(view, peer_id) if service.startswith("/") else []
    if (copy := next((each for each in copies if each.path == service), None)) is None:
        return "", ""
    return f"{copy.owner}: brick ", (
        "Read the brick's log on that peer. The volume itself is not affected. "
        f"`gd2 snapshot activate {copy.owner.rpartition(' ')[2]} force` starts the brick."
    )


def _of_split_brains(said: Said) -> Iterator[Finding]:
    """Yield one finding per volume, because each replica reports the same files."""
    since: dict[str, float] = {}
    for found in said.values():
        if found.code == "SPLIT_BRAIN":
            since[found.volume] = min(found.since, since.get(found.volume, found.since))
    for volume, at in sorted(since.items()):
        what = f"volume {volume}: some files are in split-brain and cannot be read"
        yield Finding("SPLIT_BRAIN", what, About.VOLUME, volume, volume=volume, since=at)


def _of_pool(view: model.View, seen: Seen) -> Iterator[Finding]:
    for peer_id in sorted(seen.disks_full):
        name = _name(view, peer_id)
        what = f"the disk that holds the pool's state is read-only or full on peer {name}"
        yield Finding("DISK_FULL", what, About.PEER, name, peer_id)
    for notice in seen.notices:
        if notice.code not in BY_NAME:
            continue  # The code comes from a newer daemon.
        if not notice.peer_id:
            yield Finding(notice.code, notice.what, About.POOL)
        else:
            name = _name(view, notice.peer_id)
            yield Finding(notice.code, notice.what, About.PEER, name, notice.peer_id)
    if any(notice.code == "HISTORY_DIVERGED" for notice in seen.notices):
        return  # That finding explains why nobody leads, and the advice below would not help.
    if not seen.quorum:
        what = (
            f"most of the {seen.voters} voters can't be reached"
            if seen.voters
            else "the pool's store can't be reached, or has no quorum"
        )
        yield Finding("NO_QUORUM", what, About.POOL, since=seen.quorum_lost_at)
    elif not seen.leader:
        yield Finding("NO_LEADER", "no leader is known for the pool", About.POOL)


def _of_peers(view: model.View, seen: Seen) -> Iterator[Finding]:
    perhaps = (
        ""
        if seen.quorum
        else " is not visible; it may still be running, but that cannot be checked without a quorum"
    )
    going = takeover.of(view.reader) or takeover.Takeover()
    for peer in view.peers():
        if peer.id in seen.online:
            continue
        if peer.id in going.glusterds:
            what = f"peer {peer.name} runs glusterd: a takeover is under way"
            do = (
                "Run `gd2 takeover undo` on the remaining peers."
                if going.back
                else "Run `gd2 takeover run` on this peer. It prints the command to run on the "
                "peer that still runs glusterd."
            )
            yield Finding("PEER_OFFLINE", what, About.PEER, peer.name, peer.id, do=do)
        else:
            what = f"peer {peer.name} ({peer.id}){perhaps}"
            yield Finding("PEER_OFFLINE", what, About.PEER, peer.name, peer.id)


def _of_devices(view: model.View) -> Iterator[Finding]:
    """Report devices that are short of space, and offline or failed ones that still have bricks."""
    for device in devices.all_devices(view):
        name = f"{view.host(device.peer_id)}:{device.path}"
        if device.short:
            less = f"{shown(device.short)} of its {shown(device.size)} are missing"
            what = f"device {name}: {less}, so its bricks will fill up early"
            yield Finding("DEVICE_SHORT", what, About.DEVICE, name, device.peer_id)
        if device.state is devices.State.ONLINE:
            continue
        staying = [space for space in devices.spaces(view, device.id) if not space.leaving]
        if staying:
            volumes = ", ".join(sorted({space.volume for space in staying}))
            what = f"device {name} still has {counted(len(staying), 'brick')} (volumes: {volumes})"
            code = f"DEVICE_{device.state.value.upper()}"
            note = f": {device.note}" if device.note else ""
            yield Finding(code, what + note, About.DEVICE, name, device.peer_id)


def _of_jobs(view: model.View, failing: Iterable[FailingPart]) -> Iterator[Finding]:
    for job, peer_id, note in failing:
        name = view.host(peer_id)
        what = f"the {job.kind.value} of volume {job.volume} on peer {name}: {note}"
        yield Finding("JOB_FAILING", what, About.VOLUME, job.volume, peer_id, job.volume)


def of_webhooks(view: model.View) -> Iterator[Finding]:
    """Report failing webhooks by their position in the list, because URL paths may be secret."""
    for number, (webhook, reached) in enumerate(webhooks.hooks(view), 1):
        if reached.error:
            name = f"webhook {number} ({webhooks.without_secrets(webhook.url)})"
            what = f"{name} is not accepting events: {reached.error}"
            yield Finding("WEBHOOK_FAILING", what, About.POOL, name, since=reached.failing_since)


def _of_transactions(view: model.View) -> Iterator[Finding]:
    for record in model.read_all(view.reader, model.TRANSACTIONS, Transaction):
        if record.phase is Phase.STUCK:
            what = f"{record.command} ({record.id})"
            yield Finding(
                "TRANSACTION_STUCK", what, About.TRANSACTION, record.id, since=record.started
            )
    left: dict[tuple[str, str], float] = {}  # The earliest start time by peer and command.
    for key, item in view.reader.list(model.LEFTOVERS):
        if key.count("/") == 2:  # Skip the guard keys.
            leftover = model.load(key, item.value, Leftover)
            where = key.split("/")[1], leftover.command
            left[where] = min(left.get(where, leftover.since), leftover.since)
    for (peer_id, command), since in sorted(left.items()):
        name = view.host(peer_id)
        what = f"peer {name} still has to undo its part of the failed command {command}"
        yield Finding("UNDO_LEFT", what, About.PEER, name, peer_id, since=since)


def _of_security(view: model.View) -> Iterator[Finding]:
    for name in exposure.known_passwords(view):
        what = f"a former peer knows the password of volume {name}"
        yield Finding("VOLUME_KEYS_KNOWN", what, About.VOLUME, name, volume=name)
    if what := exposure.known_authority(view):
        renewing = (authority := volume_authority.find(view)) is not None and authority.renewing
        do = (
            "Install new files from `gd2 client certificate NAME` on each client, then run "
            "`gd2 client rekey commit`."
        )
        yield Finding("CLIENT_KEYS_OLD", what, About.POOL, do=do if renewing else "")
    if what := exposure.restored(view):
        yield Finding("KEYS_RESTORED", what, About.POOL)
    if plain_http(view) == "on" and feature_levels.enabled(view, "peer-tls"):  # 0.1.0 has no HTTPS
        yield Finding("PLAIN_HTTP", "the API accepts plain HTTP from the whole network", About.POOL)


def _of_volume_tls(volume: model.Volume) -> Iterator[Finding]:
    if what := exposure.overheard(volume):
        yield Finding("PASSWORD_IN_CLEAR", what, About.VOLUME, volume.name, volume=volume.name)
    if what := volume_tls.pending(volume):
        yield Finding("TLS_PENDING", what, About.VOLUME, volume.name, volume=volume.name)


def _of_volume(
    view: model.View, volume: model.Volume, down: Mapping[str, str], failed: Mapping[str, Condition]
) -> Iterator[Finding]:
    if not down:
        return
    for brick in volume.bricks():
        if brick.id in down:
            name = brick_name(view, brick)
            why = (
                "it is being reset, and stays offline until `volume reset-brick ... commit`"
                if brick.reset
                else down[brick.id]
            )
            cause = f": {why}" if why else ""
            what = f"volume {volume.name}: brick {name}{cause}"
            commit = shlex.join(("gd2", "volume", "reset-brick", volume.name, name, "commit"))
            do = f"When its disk is ready, run: {commit}" if brick.reset else ""
            do = redundancy.repair(view, volume, brick) or do
            if (disk := failed.get(brick.id)) is not None and not brick.reset:
                do = redundancy.replace_disk(view, volume, brick)
                text = f"volume {volume.name}: the disk of brick {name} has failed: {disk.why}"
                place = (name, brick.peer_id, volume.name)
                yield Finding("DISK_FAILED", text, About.BRICK, *place, disk.since, do)
            yield Finding(
                "BRICK_OFFLINE", what, About.BRICK, name, brick.peer_id, volume.name, do=do
            )
    if not usable(volume, down.keys()):
        what = f"volume {volume.name}: some of its files are inaccessible"
        yield Finding("VOLUME_OFFLINE", what, About.VOLUME, volume.name, volume=volume.name)


def _of_unknown_bricks(
    volume: model.Volume, down: Mapping[str, str], seen: Seen, said: Said
) -> Iterator[Finding]:
    away = {b.id: b.peer_id for b in volume.bricks() if b.peer_id not in seen.online}
    if away and usable(volume, down.keys()) and not usable(volume, down.keys() | away.keys()):
        went = [said.get(("PEER_OFFLINE", POOL, peer_id)) for peer_id in away.values()]
        since = max(condition.since if condition else seen.quorum_lost_at for condition in went)
        what = f"volume {volume.name} has {counted(len(away), 'brick')} on offline peers"
        yield Finding("VOLUME_UNKNOWN", what, About.VOLUME, volume.name, "", volume.name, since)


def _name(view: model.View, peer_id: str) -> str:
    peer = view.peer(peer_id)
    return peer.name if peer is not None else peer_id
