"""`gd2 takeover run`, which moves this peer from glusterd to gd2raft.

The first peer creates the pool from its glusterd's configuration. The others join with a token.

Every step can be repeated, and `run` starts from the first step again after any interruption. Until
the guard against glusterd is installed, the peer belongs to glusterd and gd2raft's files are
rewritten on each attempt. From then on it belongs to gd2raft. If a step fails before the daemon has
started, the peer returns to glusterd.
"""

import asyncio
import secrets
import shutil
import socket
import sys
import time
import uuid
from pathlib import Path

import msgspec

from gd2raft.certificates.issuing import CannotIssue
from gd2raft.config import Config, join_address
from gd2raft.core import model
from gd2raft.core.glusterd import glusterd_versions, takeover
from gd2raft.core.pool.server_quorum import TYPE as QUORUM_TYPE
from gd2raft.durable_files import write_durably
from gd2raft.features.georep import takeover as georep
from gd2raft.features.quota import takeover as limits
from gd2raft.features.quota.quotad import QUOTAD
from gd2raft.gluster import glusterd_directory as glusterd
from gd2raft.gluster.restored_bricks import brick_list_file, stamp_file
from gd2raft.peers import identity as identities
from gd2raft.peers.identity import Identity, IdentityError, raft_folder
from gd2raft.peers.joining import takeover_arrival
from gd2raft.process import inherited
from gd2raft.recovery.recover import RecoveryRefused, stopped
from gd2raft.store.raft import offline_log
from gd2raft.store.raft.errors import StorageError
from gd2raft.takeover import (
    back,
    check,
    joining,
    look,
    quorum,
    quotad_filter,
    rebalances,
    records,
    services,
    settings,
    snapshots,
    stock,
    way_back,
    webhooks,
)
from gd2raft.takeover import journal as journals
from gd2raft.takeover.journal import Journal, JournalError, TakeoverRefused

FIRST = 1
"""The index and term at which the pool's log starts."""
TROUBLE = (
    TakeoverRefused,
    RecoveryRefused,
    glusterd.DirectoryError,
    CannotIssue,
    JournalError,
    services.ServiceError,
    IdentityError,
    StorageError,
    OSError,
)
"""The failures of a takeover that have a message for the administrator."""


class Over(msgspec.Struct, frozen=True):
    """The result. `started` is True if the daemon runs. `code` is the token for the next peers."""

    started: bool
    pool: str
    code: str


def run(config: Config, code: str) -> Over:
    """Take over this peer. `code` is the token from an earlier peer, or "" on the first.

    Raises TakeoverRefused, JournalError, DirectoryError, ServiceError or CannotIssue.
    """
    state = config.state
    journal = journals.load(state)
    if journal is not None and journal.phase == "finished":
        raise TakeoverRefused("this peer already runs gd2raft, and the takeover is finished")
    config = settings.applied(config, settings.read())
    if journal is not None and journal.is_gd2rafts():
        return _announce(config, _switch(config, journal))
    if journal is None or not journal.checked or services.glusterd_runs():
        journal = _begin(config, journal, code)
    try:
        with stopped(state):
            journal = _go_over(config, journal)
        started = _switch(config, journal)
    except TROUBLE as error:
        raise TakeoverRefused(f"{error}\n{_return_to_glusterd(config, journal)}") from error
    return _announce(config, started)


def _return_to_glusterd(config: Config, journal: Journal) -> str:
    """Start glusterd again after a failed takeover, and describe the state of the peer."""
    try:
        if (journals.load(config.state) or journal).is_gd2rafts():
            back.undo(config)
        else:
            # Nothing is written here, because a full disk may have caused the failure.
            if not services.glusterd_runs():
                services.start_glusterd(journal.command)
            if journal.quorum:
                quorum.restore(journal.quorum)
    except TROUBLE as error:
        return (
            f"Returning to glusterd failed too: {error}\nThe bricks keep running. `gd2 takeover "
            "status` shows whether a daemon runs. Run `gd2 takeover run` or `gd2 takeover undo`."
        )
    return "glusterd manages this peer again, and its bricks and clients keep running."


def _switch(config: Config, journal: Journal) -> bool:
    """Give the peer to gd2raft, and return whether its daemon runs."""
    state = config.state
    journal = back.complete_directory(state, journal)  # An `undo` may have been interrupted.
    if journal.renamed:
        journal = back.restore_names(state, journal)
    settings.save(state, settings.read())
    known = glusterd.read(Path(journal.workdir))
    inherited.begin(
        Path(config.rundir),
        [volume.name for volume in known.volumes if not known.own_bricks(volume)],
        [path for volume in known.volumes for path in known.own_bricks(volume)],
    )
    if quotad_filter.at_risk(known):
        inherited.replace(Path(config.rundir), QUOTAD.key)
    journals.save(state, msgspec.structs.replace(journal, phase="gd2raft"))
    services.give_to_gd2raft(Path(journal.workdir))
    return services.start_gd2raft() or any(back.daemons(state))


def _announce(config: Config, started: bool) -> Over:
    identity = identities.load(config.state)
    if identity is None:
        raise TakeoverRefused(
            f"{config.state / identities.FILE} is missing: restore it from a backup"
        )
    address = identity.address or join_address(socket.gethostname(), config.peer_port)
    code = joining.invite(config.state, msgspec.structs.replace(identity, address=address))
    if started:
        here = join_address(config.peer_host or "localhost", config.peer_port)
        joining.announce(code, identity.peer_id, here)
    return Over(started, identity.pool_id, code)


def _begin(config: Config, before: Journal | None, code: str) -> Journal:
    """Perform every step that can be refused, while glusterd is still running.

    `before` is the journal of an earlier takeover that was interrupted or undone.
    """
    if before is not None and not services.glusterd_runs():
        _resume_glusterd(before)
    facts = look.facts(config)
    if problems := check.problems(facts):
        listing = "".join(f"\n{p.message}\n  {p.hint}" for p in problems)
        raise TakeoverRefused(f"this peer can't be taken over yet; nothing was changed.{listing}")
    peers, known = facts.peers or (), facts.directory
    if not code and (over := [peer.name for peer in peers if peer.over]):
        raise TakeoverRefused(
            f"the takeover has already started on {', '.join(over)}: run `gd2 takeover run` "
            "there, then run the command that it prints on this peer"
        )
    own = known.own["UUID"]
    names = stock.names_of(own, peers[0].name) if peers and not code else ()
    journal = Journal(
        phase="glusterd",
        pool=str(uuid.uuid4()),
        workdir=str(settings.workdir(settings.read())),
        volfile=services.VOLFILE,
        command=services.command_of(next(services.glusterds(), 0)),
        quorum=tuple(dict.fromkeys((*(before.quorum if before else ()), *quorum.asking(known)))),
        own_names=names or tuple(records.names_in_bricks(known).get(own, [socket.gethostname()])),
        order=(own, *(peer.id for peer in peers)),
    )
    config.state.mkdir(parents=True, exist_ok=True, mode=0o700)
    if code:
        journal = _join(config, journal, known, code, before)
    return journals.save(config.state, msgspec.structs.replace(journal, checked=True))


def _resume_glusterd(journal: Journal) -> None:
    """Start glusterd after an interrupted `undo`, because only it knows the state of its peers."""
    alone = not glusterd.read(Path(journal.workdir)).peers
    services.start_glusterd(journal.command)
    deadline = time.monotonic() + quorum.CONNECT_S
    while time.monotonic() < deadline:
        peers = stock.other_peers()
        back_in = (p.over or (p.connected and p.state == check.IN_CLUSTER) for p in peers or ())
        if peers is not None and (alone or peers) and all(back_in):
            return
        time.sleep(quorum.POLL_S)


def _join(
    config: Config,
    journal: Journal,
    known: glusterd.GlusterdDirectory,
    code: str,
    before: Journal | None,
) -> Journal:
    """Fetch the pool's keys. A former member of this pool keeps its log, as it may have voted."""
    state = config.state
    found = records.records(known, journal.pool, journal.own_names, config)
    digest = takeover.digest(model.View(records.state_of(found)))
    identity, secret = joining.keys(state, code, known.own["UUID"], digest)
    journal = msgspec.structs.replace(journal, pool=identity.pool_id)
    if before is not None and before.pool == identity.pool_id:
        journal = msgspec.structs.replace(journal, renamed=before.renamed)
    with stopped(state):
        # An identity without a journal would look like that of another pool.
        journals.save(state, journal)
        identities.save_secret(state, secret)
        if (old := identities.load(state)) is None or old.pool_id != identity.pool_id:
            _forget_pool(state)
            _forget_generations(state, known)
            identities.save(state, identity)
    return msgspec.structs.replace(journal, joins=True)


def _go_over(config: Config, journal: Journal) -> Journal:
    """Stop glusterd, then convert its configuration, which can no longer change."""
    state, workdir = config.state, Path(journal.workdir)
    (state / back.DECIDED).unlink(missing_ok=True)
    if services.glusterd_runs():
        quorum.set_type(quorum.asking(glusterd.read(workdir)), "none")
        services.end_glusterd()
    known = glusterd.read(workdir)
    limits.counted(state, known)
    own = limits.records(known) | rebalances.own_parts(known) | snapshots.own_copies(known)
    own |= georep.records(workdir, known)
    georep.prepare(state, workdir, known)
    versions = way_back.versions(known, {})
    if len(model.dump(versions)) <= glusterd_versions.OWN_BYTES_MAX:
        own[glusterd_versions.KEY] = versions
    encoded = {key: model.dump(record) for key, record in own.items()}
    write_durably(state / takeover_arrival.RECORDS, msgspec.json.encode(encoded))
    if not journal.joins:
        found = records.records(known, journal.pool, journal.own_names, config)
        found |= snapshots.records(known)
        imported, warnings = webhooks.records(workdir)
        for warning in warnings:
            print(f"Warning: {warning}", file=sys.stderr)
        _forget_generations(state, known)
        _found_pool(state, journal, found | own | imported)
    return msgspec.structs.replace(journal, quotas={v.name: v.quota for v in known.volumes})


def _forget_pool(state: Path) -> None:
    (state / identities.FILE).unlink(missing_ok=True)
    shutil.rmtree(state / "raft", ignore_errors=True)


def _forget_generations(state: Path, known: glusterd.GlusterdDirectory) -> None:
    """Delete the generations of an earlier takeover, because glusterd has not kept them current."""
    stamp_file.forget_others(state, set())
    for volume in known.volumes:
        for brick in volume.bricks.values():
            if brick["uuid"] == known.own["UUID"]:
                stamp_file.remove(brick["path"])
                brick_list_file.remove(brick["path"])


def _found_pool(state: Path, journal: Journal, found: dict[str, model.Record]) -> None:
    """Create the pool with all peers of the cluster as members. They connect one at a time."""
    _forget_pool(state)
    pool, peer_id = journal.pool, journal.order[0]
    for key in map(model.volume_key, journal.quorum):
        if isinstance(volume := found.get(key), model.Volume):
            options = {**volume.options, QUORUM_TYPE: "server"}
            found[key] = msgspec.structs.replace(volume, options=options)
    own = found[model.peer_key(peer_id)]
    assert isinstance(own, model.Peer)
    frozen = records.state_of(found, journal.order).freeze()
    asyncio.run(offline_log.plant(raft_folder(state, pool), pool, peer_id, FIRST, FIRST, frozen))
    identities.load_secret(state, first_start=True)
    identities.save(
        state,
        Identity(
            peer_id=peer_id,
            pool_id=pool,
            pool_key=secrets.token_hex(32),
            role="member",
            address=own.addresses[0],
            joined_index=FIRST,
        ),
    )
    (raft_folder(state, pool) / offline_log.UNFINISHED).unlink()
