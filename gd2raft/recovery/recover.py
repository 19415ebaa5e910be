"""Disaster recovery on a peer whose daemon is stopped.

The peer can continue alone with its own state, follow a pool that was recovered elsewhere, or
restore an export.

A recovered pool has a new id and key, so no peer of the old pool can vote in it or count towards
its quorum. The peers keep their ids, names and bricks, and rejoin with the invitation file that is
written here. As when joining, a single write of peer.json commits the change. A failure before that
leaves the state directory unchanged.
"""

import contextlib
import fcntl
import hashlib
import os
import secrets
import shutil
import uuid
from collections.abc import Iterator
from pathlib import Path

import msgspec

from gd2raft.core import model
from gd2raft.core.addresses import PeerIndex, hosts_of
from gd2raft.core.kv import Commit, Frozen, Items, KeyValueState, Operation, Put
from gd2raft.core.pool import recovered_pools
from gd2raft.core.security import exposure, restored_access
from gd2raft.durable_files import write_durably
from gd2raft.peers import identity as identities
from gd2raft.peers.history import recovery_notice
from gd2raft.peers.identity import Former, Identity, IdentityError, raft_folder
from gd2raft.store.raft import history, offline_log
from gd2raft.store.raft.disk import FULL, DiskFull
from gd2raft.store.raft.errors import StorageError
from gd2raft.store.raft.offline_log import Salvaged

INVITATION, IN_ETCD = "recovered-pool.json", "in-etcd"
FORMER_MAX = 16
FOLLOW_AS = "gd2 cluster recover follow FILE as PEER"


class RecoveryRefused(Exception):
    """The directory or file does not allow the operation. The message says why and what to do."""


class DaemonRuns(RecoveryRefused):
    """A daemon is using the state directory."""


class Known(msgspec.Struct, frozen=True, kw_only=True):
    """A peer of the recovered pool."""

    id: str
    name: str
    address: str
    hosts: tuple[str, ...] = ()


class PoolInvitation(msgspec.Struct, frozen=True, kw_only=True):
    """Everything that a peer needs to follow the recovered pool. It must be kept secret."""

    pool_id: str
    pool_key: str
    secret: str
    seeds: tuple[str, ...]
    former: tuple[Former, ...]  # The pools that this pool was recovered from.
    peers: tuple[Known, ...]
    checksum: str = ""


@contextlib.contextmanager
def stopped(state: Path) -> Iterator[None]:
    """Lock the state directory against daemons. Raises RecoveryRefused if one is running."""
    if not state.is_dir():
        raise RecoveryRefused(
            f"{state} is not a directory. Specify the daemon's configuration with `config FILE`. "
            f"If the directory was lost or moved away, follow a recovered pool: {FOLLOW_AS}"
        )
    descriptor = os.open(state / "lock", os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield
    except BlockingIOError:
        raise DaemonRuns(
            f"a daemon uses {state}: stop it first (its bricks keep running)"
        ) from None
    finally:
        os.close(descriptor)


def look(state: Path) -> tuple[Identity, Salvaged]:
    """Return this peer's identity and the contents of its log.

    Raises RecoveryRefused, IdentityError or StorageError.
    """
    identity = identities.load(state)
    if identity is None:
        raise RecoveryRefused(
            f"{state} holds no peer: there is no {identities.FILE}. Specify the daemon's "
            "configuration with `config FILE`"
        )
    directory = raft_folder(state, identity.pool_id)
    if (directory / IN_ETCD).exists():
        raise RecoveryRefused(
            "this pool keeps its state in etcd; recover etcd instead (etcdctl snapshot restore)"
        )
    return identity, offline_log.read_folder(directory, identity.peer_id)


async def begin(state: Path) -> PoolInvitation:
    """Form a single-peer pool from everything in this peer's log. Raises the same as look()."""
    identity, found = look(state)
    check_not_recovered(state, identity.pool_id)
    secret = identities.load_secret(state, first_start=False)
    former = (
        Former(pool_id=identity.pool_id, pool_key=identity.pool_key),
        *(identity.former or ()),
    )[:FORMER_MAX]
    revision = found.frozen.revision
    return await _go_on(state, found, identity.peer_id, identity.address, secret, former, revision)


def begun(state: Path, identity: Identity, found: Salvaged) -> PoolInvitation | None:
    """Return the invitation of a recovery begun here, if the daemon has written nothing since.

    A lost invitation file is recreated.
    """
    if found.voters != (identity.peer_id,) or found.index != identity.joined_index:
        return None
    with contextlib.suppress(RecoveryRefused):
        invitation = read_invitation(state / INVITATION)
        if invitation.pool_id == identity.pool_id:
            return invitation
    if not identity.former:
        return None
    secret = identities.load_secret(state, first_start=False)
    return _invite(state, identity, secret, peers_of(found.frozen))


def check_not_recovered(state: Path, pool_id: str) -> None:
    """Raise RecoveryRefused if this peer was notified that its pool was recovered elsewhere.

    A second recovery would fork the pool's history.
    """
    way_out = (
        "To abandon that pool and recover from this peer's state instead, remove "
        f"{state / recovery_notice.NOTICE_FILE} first"
    )
    try:
        news = recovery_notice.remembered(state, pool_id)
    except (OSError, msgspec.MsgspecError) as error:
        raise RecoveryRefused(
            f"{state / recovery_notice.NOTICE_FILE} shows that this pool was recovered elsewhere, but "
            f"the file cannot be read ({error}). {way_out}"
        ) from error
    if news is not None:
        raise RecoveryRefused(
            f"this peer's pool was already recovered by peer {news.by} and continues as "
            f"{news.pool}. Follow that pool: run `gd2 cluster recover follow` with {INVITATION} "
            f"from that peer's state directory. {way_out}"
        )


async def restore(
    state: Path, file: Path, text: str, *, revoke: bool
) -> tuple[PoolInvitation, str]:
    """Form a single-peer pool from an export, in an empty state directory.

    `text` is the id, name or address of the peer that this machine becomes. `revoke` drops the
    export's users and client certificates. Return the invitation and a description of who regains
    access, which is "" if nobody does.
    """
    if not (state / identities.FILE).exists():
        _sweep(state)
    if (state / identities.FILE).exists() or any((state / "raft").glob("*/*")):
        raise RecoveryRefused(
            f"{state} already holds a peer, and nothing was overwritten. Move the directory away, "
            "or configure another localstatedir"
        )
    found = offline_log.read_file(file)
    peer = _named(peers_of(found.frozen), text)
    view = model.View(Items(found.frozen.items))
    commit = restored_access.changes(view, uuid.uuid4().hex, secrets.token_hex(32), revoke=revoke)
    exported_at = found.frozen.revision  # Each change below leaps to a much later revision.
    frozen = offline_log.changed(found.frozen, lambda _: Operation(commit=commit))
    found = found._replace(frozen=frozen)
    invitation = await _go_on(state, found, peer.id, peer.address, "", (), exported_at)
    return invitation, exposure.restored(model.View(Items(frozen.items)))


def _sweep(state: Path) -> None:
    """Remove the remains of an interrupted restore."""
    for mark in (state / "raft").glob(f"*/{offline_log.UNFINISHED}"):
        shutil.rmtree(mark.parent)


async def _go_on(
    state: Path,
    found: Salvaged,
    peer_id: str,
    address: str,
    secret: str,
    former: tuple[Former, ...],
    restored_at: int,
) -> PoolInvitation:
    """Create the recovered pool from `found`. An empty `secret` generates a new one.

    `restored_at` is the last revision of the former pool that the state includes.
    """
    known = peers_of(found.frozen)
    if all(peer.id != peer_id for peer in known):
        raise RecoveryRefused(
            f"the recovered state does not contain peer {peer_id}, so this peer cannot use it. "
            "Run the recovery on another peer"
        )
    pool_id, key = str(uuid.uuid4()), secrets.token_hex(32)
    frozen = offline_log.changed(
        found.frozen, lambda old: _renamed(old, pool_id, found if former else None, restored_at)
    )
    member = Identity(
        peer_id=peer_id,
        pool_id=pool_id,
        pool_key=key,
        role="member",
        address=address,
        joined_index=max(1, found.index),
        former=former or msgspec.UNSET,
    )
    directory = raft_folder(state, pool_id)
    with _all_or_nothing(state, pool_id) as made:
        made.append(directory)
        await offline_log.plant(directory, pool_id, peer_id, found.index, found.term, frozen)
        invitation = _invite(state, member, secret or identities.new_secret(state), known)
        for one in former:
            identities.archive_log(state, one.pool_id, made)
        (directory / offline_log.UNFINISHED).unlink()
        identities.save(state, member)
    return invitation


def _invite(state: Path, member: Identity, secret: str, known: tuple[Known, ...]) -> PoolInvitation:
    """Write the invitation to the pool in which `member` is the only peer. Raises OSError."""
    invitation = PoolInvitation(
        pool_id=member.pool_id,
        pool_key=member.pool_key,
        secret=secret,
        seeds=tuple(peer.address for peer in known if peer.id == member.peer_id),
        former=member.former or (),
        peers=known,
    )
    write_durably(
        state / INVITATION,
        msgspec.json.format(msgspec.json.encode(_sealed(invitation)), indent=1) + b"\n",
    )
    return invitation


@contextlib.contextmanager
def _all_or_nothing(state: Path, pool_id: str) -> Iterator[list[Path]]:
    """Roll back if the block fails before peer.json names the new pool.

    The secret and the invitation are restored, and the directories that were added to the yielded
    list are removed. Disk errors are raised as StorageError.
    """
    files = (state / INVITATION, state / identities.AUTH)
    before = {file: _second_name(file) for file in files}
    made: list[Path] = []
    try:
        yield made
    except BaseException as error:
        if not _gone_over(state, pool_id):
            _take_back(state, before, made)
        if (trouble := disk_trouble(error)) is not None:
            raise StorageError(describe_error(trouble, state)) from error
        raise
    for kept in before.values():
        if kept is not None:
            kept.unlink()


def _second_name(file: Path) -> Path | None:
    """Back up a file as a hard link, which needs no space. Return None if it does not exist."""
    kept = file.with_name(f".{file.name}.before")
    kept.unlink(missing_ok=True)
    try:
        os.link(file, kept)
    except FileNotFoundError:
        return None
    return kept


def _gone_over(state: Path, pool_id: str) -> bool:
    try:
        identity = identities.load(state)
    except IdentityError:
        return True  # The identity is unreadable, so keep anything that it might refer to.
    return identity is not None and identity.pool_id == pool_id


def _take_back(state: Path, before: dict[Path, Path | None], made: list[Path]) -> None:
    for directory in made:
        shutil.rmtree(directory, ignore_errors=True)
    for parent in ("raft", identities.ARCHIVE):
        with contextlib.suppress(OSError):
            (state / parent).rmdir()
    for file, kept in before.items():
        with contextlib.suppress(OSError):
            if kept is None:
                file.unlink()
            else:
                kept.replace(file)
                # rename() does nothing if both names link to one file.
                kept.unlink(missing_ok=True)


def disk_trouble(error: BaseException) -> OSError | None:
    """Return the OSError behind the error, if there is one."""
    cause = error.__cause__ if isinstance(error, DiskFull | IdentityError) else error
    return cause if isinstance(cause, OSError) else None


def describe_error(trouble: OSError, state: Path) -> str:
    if trouble.errno in FULL:
        return (
            f"{state} has no space left ({trouble.strerror}). Nothing was changed. Free some "
            "space there and repeat the command"
        )
    return (
        f"cannot write {trouble.filename or state}: {trouble.strerror}. Nothing was changed. "
        "Check that disk and repeat the command"
    )


def follow(state: Path, file: Path, text: str = "") -> str:
    """Join the recovered pool under an existing peer id, and return that id.

    The id is this peer's own or, in an empty directory, that of the peer named by `text`.
    """
    invitation = read_invitation(file)
    identity = identities.load(state)
    if identity is None and not text:
        raise RecoveryRefused(
            f"{state} holds no peer: specify which peer this machine becomes (as PEER)"
        )
    if identity is not None:
        _check_follows(state, identity, invitation, text)
    peer = _named(invitation.peers, identity.peer_id if identity is not None else text)
    joined = Identity(
        peer_id=peer.id,
        pool_id=invitation.pool_id,
        pool_key=invitation.pool_key,
        role="invited",
        seeds=invitation.seeds,
        address=peer.address,
        former=invitation.former or msgspec.UNSET,
    )
    with _all_or_nothing(state, invitation.pool_id) as made:
        identities.save_secret(state, invitation.secret)
        if identity is not None:
            identities.archive_log(state, identity.pool_id, made)
        identities.save(state, joined)
    (state / recovery_notice.NOTICE_FILE).unlink(missing_ok=True)
    return peer.id


def _check_follows(state: Path, identity: Identity, invitation: PoolInvitation, text: str) -> None:
    """Raise RecoveryRefused unless the peer in this directory can follow the recovered pool.

    Starting a daemon on an empty directory creates a new peer, which cannot.
    """
    way_out = f"To give up the directory's contents, move it away and run: {FOLLOW_AS}"
    if text and identity.peer_id != _named(invitation.peers, text).id:
        raise RecoveryRefused(
            f"{state} holds peer {identity.peer_id}, which cannot become a different peer. "
            f"{way_out}"
        )
    if identity.pool_id == invitation.pool_id:
        raise RecoveryRefused("this peer is already in that pool; start its daemon")
    if all(identity.pool_id != pool.pool_id for pool in invitation.former):
        raise RecoveryRefused(
            f"the peer in {state} belongs to pool {identity.pool_id}, which is not the pool that "
            f"was recovered. Nothing was changed. {way_out}"
        )
    if all(identity.peer_id != peer.id for peer in invitation.peers):
        raise RecoveryRefused(
            f"the recovered pool does not know peer {identity.peer_id}, which joined too late. To "
            f"give up this peer's state, move {state} away, start the daemon, and probe it from "
            "the recovered pool"
        )


def read_invitation(file: Path) -> PoolInvitation:
    try:
        invitation = msgspec.json.decode(file.read_bytes(), type=PoolInvitation)
    except OSError as error:
        raise RecoveryRefused(
            f"cannot read {file}: {error.strerror}; check the path and its permissions"
        ) from error
    except msgspec.MsgspecError as error:
        raise RecoveryRefused(
            f"{file} is not the invitation of a recovered pool ({error}); copy {INVITATION} from "
            "the recovered peer's state directory"
        ) from error
    if _sealed(invitation).checksum != invitation.checksum:
        raise RecoveryRefused(f"{file} is damaged: its checksum is wrong. Copy {INVITATION} again")
    return invitation


def peers_of(frozen: Frozen) -> tuple[Known, ...]:
    return tuple(
        Known(id=p.id, name=p.name, address=p.addresses[0], hosts=tuple(dict.fromkeys(hosts_of(p))))
        for p in model.View(Items(frozen.items)).peers()
    )


def volumes_of(frozen: Frozen) -> list[str]:
    return [volume.name for volume in model.View(Items(frozen.items)).volumes()]


def _named(peers: tuple[Known, ...], text: str) -> Known:
    records = [
        model.Peer(
            id=p.id,
            name=p.name,
            hostname=p.name,
            addresses=(p.address,),
            client_addresses=(),
            own_names=p.hosts,
        )
        for p in peers
    ]
    meant = {text, *(peer.id for peer in PeerIndex(records).find(text))}
    found = [p for p in peers if p.id in meant]
    if len(found) != 1:
        names = ", ".join(p.name for p in peers[:10])
        noun = "peer" if len(found) == 1 else "peers"
        raise RecoveryRefused(
            f"{text!r} matches {len(found) or 'no'} {noun} of the pool; its peers are: {names}"
        )
    return found[0]


def _renamed(
    state: KeyValueState, pool_id: str, old: Salvaged | None, restored_at: int
) -> Operation:
    """Return the operation that gives the pool its new id and clears the peers' keys.

    The peers rejoin with the new pool key, possibly from other machines. The first public key that
    each one presents is recorded as its own. The `old` pool is recorded too, so that its peers can
    rejoin on their own.
    """
    item = state.get(model.CLUSTER)
    if item is None:
        raise RecoveryRefused(
            "the recovered state contains no pool record; use another peer or another export file"
        )
    cluster = msgspec.structs.replace(
        model.load(model.CLUSTER, item.value, model.Cluster), id=pool_id, restored_at=restored_at
    )
    renamed = Put(model.CLUSTER, model.dump(cluster, item.value))
    peers = [(key, found.value) for key, found in state.list(model.PEERS)]
    unknown = [
        Put(key, model.dump(msgspec.structs.replace(peer, tls_key=""), value))
        for key, value in peers
        if (peer := model.load(key, value, model.Peer)).tls_key
    ]
    puts = [renamed, *unknown]
    if old is not None:
        record = recovered_pools.record(model.View(state), history.encode(old.summary))
        puts.append(Put(recovered_pools.RECOVERED_FROM + old.pool, model.dump(record)))
    return Operation(commit=Commit(put=tuple(puts)))


def _sealed(invitation: PoolInvitation) -> PoolInvitation:
    text = msgspec.json.encode(
        msgspec.structs.replace(invitation, checksum=""), order="deterministic"
    )
    return msgspec.structs.replace(invitation, checksum=hashlib.sha256(text).hexdigest()[:16])
