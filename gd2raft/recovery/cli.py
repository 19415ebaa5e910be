"""Implements `gd2raft offline ...`, the commands for a peer whose daemon is stopped.

`gd2 cluster recover` and related commands delegate to it.
"""

import argparse
import asyncio
import json
import os
import shutil
import sys
import time
from pathlib import Path

from gd2raft import config as configuration
from gd2raft.core.security import export_secrets, volume_authority
from gd2raft.core.wording import counted
from gd2raft.peers import identity as identities
from gd2raft.peers.identity import IdentityError
from gd2raft.recovery import recover
from gd2raft.recovery.recover import RecoveryRefused
from gd2raft.store.raft import offline_log
from gd2raft.store.raft.disk import DiskFull
from gd2raft.store.raft.errors import SnapshotCorrupt, StorageError
from gd2raft.store.raft.offline_log import Salvaged

WARNING = """\
This peer will continue ALONE, as a new pool, with the contents of its log ({summary}).
Any later changes that the lost peers acknowledged will be PERMANENTLY LOST. Before you continue:
 * Run `gd2 cluster recover show` on EVERY surviving peer. Begin only on the peer with the highest
   term, then the highest index.
 * The other peers rejoin on their own when they can reach this one, unless they have changes
   that it lacks.
 * If a majority of the voters still exists anywhere, do NOT continue. Bring those voters back.
"""


def main(arguments: list[str]) -> int:
    """Run a command. Return 0 on success, 1 if it is refused or fails, and 2 for wrong usage."""
    options = parser().parse_args(arguments)
    state = Path()
    try:
        config = configuration.of_daemon(options.config)
        state = config.state
        try:
            lines, data = _WORK[options.work](state, options)
        except recover.DaemonRuns:
            if options.work in ("show", "begin"):
                ask_daemon(config, options)
            raise
    except configuration.ConfigError as error:
        print(f"gd2raft: {error}", file=sys.stderr)
        return 2
    except (RecoveryRefused, IdentityError, StorageError, DiskFull, OSError) as error:
        print(f"gd2raft: {options.work}: {reason_of(error, state)}", file=sys.stderr)
        return 1
    print(json.dumps(data) if options.json else "\n".join(lines))
    return 0


def ask_daemon(config: configuration.Config, options: argparse.Namespace) -> None:
    """Replace this process with the online form of the command. Return if there is no `gd2`."""
    beside = Path(sys.argv[0]).absolute().with_name("gd2")
    if (program := str(beside) if beside.exists() else shutil.which("gd2")) is None:
        return
    host = "127.0.0.1" if config.client_host in ("", "0.0.0.0") else config.client_host
    address = configuration.join_address("::1" if host == "::" else host, config.client_port)
    line = ["gd2", "--endpoints", address, "--secret-file", str(config.state / identities.AUTH)]
    line += [*(["--json"] if options.json else []), *(["-y"] if options.yes else [])]
    os.execv(program, [*line, "cluster", "recover", options.work, "online"])


def reason_of(error: Exception, state: Path) -> str:
    """Describe the error, adding the state directory if a write error names no file."""
    trouble = recover.disk_trouble(error)
    return (
        str(error)
        if trouble is None or trouble.filename or isinstance(error, IdentityError)
        else f"{state}: {trouble.strerror}"
    )


def parser() -> argparse.ArgumentParser:
    made = argparse.ArgumentParser(prog="gd2raft offline", allow_abbrev=False)
    made.add_argument("work", choices=sorted(_WORK))
    made.add_argument("file", nargs="?", type=Path)
    made.add_argument("--as", dest="peer", default="")
    made.add_argument("--config", default="")
    made.add_argument("--json", action="store_true")
    made.add_argument("--yes", action="store_true")
    made.add_argument("--revoke", action="store_true")
    return made


Outcome = tuple[list[str], dict[str, object]]


def described(found: Salvaged) -> dict[str, object]:
    return {
        "pool": found.pool,
        "term": found.term,
        "index": found.index,
        "committed": found.committed,
        "revision": found.frozen.revision,
        "voters": list(found.voters),
        "peers": [
            {"id": p.id, "name": p.name, "address": p.address}
            for p in recover.peers_of(found.frozen)
        ],
        "volumes": recover.volumes_of(found.frozen),
    }


def missing(found: Salvaged) -> int:
    """Return how many committed entries are missing at the end of the log.

    The daemon refuses to start if any are missing.
    """
    return max(0, found.committed - found.index)


def lines_of(found: Salvaged) -> list[str]:
    peers, volumes = recover.peers_of(found.frozen), recover.volumes_of(found.frozen)
    return [
        f"Pool:      {found.pool}",
        f"Term:      {found.term} (the number of the last leader election that this peer knows)",
        (
            f"Index:     {found.index} (the last log entry; entries up to {found.committed} are "
            "known to be committed)"
        ),
        *(
            [f"DAMAGED:   {lost} committed entries after {found.index} are missing here"]
            if (lost := missing(found))
            else []
        ),
        f"Revision:  {found.frozen.revision}",
        f"Peers:     {len(peers)} ({', '.join(p.name for p in peers[:10])})",
        f"Volumes:   {len(volumes)}" + (f" ({', '.join(volumes[:10])})" if volumes else ""),
    ]


def show(state: Path, options: argparse.Namespace) -> Outcome:
    with recover.stopped(state):
        identity, found = recover.look(state)
    lines = [
        f"Peer:      {identity.peer_id}",
        *lines_of(found),
        "The peer with the highest term, then the highest index, has the most recent state.",
    ]
    return lines, {"peer": identity.peer_id, **described(found)}


def begin(state: Path, options: argparse.Namespace) -> Outcome:
    with recover.stopped(state):
        identity, found = recover.look(state)
        if (invitation := recover.begun(state, identity, found)) is not None:
            return went_on(state, invitation, begun_at(state))
        recover.check_not_recovered(state, identity.pool_id)
        summary = f"term {found.term}, index {found.index}, {counted(len(recover.volumes_of(found.frozen)), 'volume')}"
        print(WARNING.format(summary=summary), file=sys.stderr)
        if lost := missing(found):
            print(
                f"This log is DAMAGED: {lost} committed entries after {found.index} are missing. "
                "Recover from another peer if there is one.",
                file=sys.stderr,
            )
        if lost and options.yes:
            raise RecoveryRefused(
                "committed changes are missing from this log; to continue anyway, run the "
                "command without -y and confirm"
            )
        if not options.yes:
            print("Type RECOVER to continue: ", end="", file=sys.stderr, flush=True)
            if sys.stdin.readline().strip() != "RECOVER":
                raise RecoveryRefused("the recovery was not confirmed, so nothing was done")
        invitation = asyncio.run(recover.begin(state))
    return went_on(state, invitation)


def restore(state: Path, options: argparse.Namespace) -> Outcome:
    if not options.peer:
        raise RecoveryRefused(
            "specify which peer of the exported pool this machine becomes: add `as PEER` (an id, "
            "name or address)"
        )
    found = export_in(needed(options))
    state.mkdir(parents=True, exist_ok=True, mode=0o700)
    with recover.stopped(state):
        restoring = recover.restore(state, needed(options), options.peer, revoke=options.revoke)
        invitation, revived = asyncio.run(restoring)
    lines, data = went_on(state, invitation)
    if revived:
        lines.append(
            f"Warning: {revived}. To restore without them, move {state} away and repeat the "
            "command with `revoke`."
        )
    if volume_authority.KEY in found.frozen.items:
        which = "" if options.revoke else " that got their certificate after the export"
        lines.append(
            f"Client machines{which} need new certificates: run `gd2 client certificate NAME`."
        )
    return [*lines, *caveats(found)], data


def caveats(found: Salvaged) -> list[str]:
    lacks = export_secrets.lacks_secrets(found.frozen)
    return [f"Warning: {export_secrets.WARNING}."] if lacks else []


def begun_at(state: Path) -> str:
    return time.strftime(
        "%Y-%m-%d %H:%M:%S %z", time.localtime((state / identities.FILE).stat().st_mtime)
    )


def went_on(state: Path, invitation: recover.PoolInvitation, since: str = "") -> Outcome:
    """Return the next steps. `since` is when an earlier command began the recovery, if one did."""
    file = state / recover.INVITATION
    following = (
        "run `gd2 cluster recover follow FILE`"
        if invitation.former
        else "move its state directory away, run `gd2 cluster recover follow FILE as PEER` (PEER "
        "is its name in the export)"
    )
    lines = [
        *(
            [
                f"This recovery was already begun at {since}, and the daemon has not been started "
                "since. Nothing was changed. Continue as follows:"
            ]
            if since
            else []
        ),
        f"This peer now forms a single-peer pool ({invitation.pool_id}). Start its daemon. "
        "No file on a brick is changed.",
        "A volume whose bricks have changed since this state was stored stays offline. "
        "`gd2 health` then shows the command that gives it its real bricks.",
        *(["The other peers rejoin on their own when they return."] if invitation.former else []),
        f"On {'a peer that cannot rejoin' if invitation.former else 'every other peer'}: copy "
        f"{file} there (keep it secret), stop the daemon, {following}, and start the daemon.",
        "For each permanently lost peer, replace its bricks and then run `gd2 peer detach PEER "
        "force`.",
    ]
    return lines, {
        "pool": invitation.pool_id,
        "invitation": str(file),
        **({"begun-at": since} if since else {}),
    }


def follow(state: Path, options: argparse.Namespace) -> Outcome:
    if options.peer:
        state.mkdir(parents=True, exist_ok=True, mode=0o700)
    with recover.stopped(state):
        given_up = own_log(state)
        peer = recover.follow(state, needed(options), options.peer)
    return [
        f"Peer {peer} follows the recovered pool. Start its daemon and delete the invitation file.",
        *given_up,
    ], {"peer": peer}


def own_log(state: Path) -> list[str]:
    """Describe this peer's log of the old pool, so that the user knows what is given up."""
    try:
        _, found = recover.look(state)
    except RecoveryRefused, StorageError, IdentityError:
        return []
    return [
        f"Its old log (term {found.term}, index {found.index}, revision {found.frozen.revision}) "
        f"is kept in {state / identities.ARCHIVE}. Any changes in it that the recovered pool lacks "
        "are given up."
    ]


def verify(state: Path, options: argparse.Namespace) -> Outcome:
    found = export_in(needed(options))
    return ["The file is intact.", *lines_of(found), *caveats(found)], described(found)


def export_in(file: Path) -> Salvaged:
    """Read an export. Raises RecoveryRefused, with advice for exports instead of log snapshots."""
    try:
        return offline_log.read_file(file)
    except SnapshotCorrupt as error:
        way_out = (
            "upgrade gd2raft on this machine"
            if error.fault == "newer"
            else "it is not a complete export. Use another copy, or make a new one on a running "
            "peer: gd2 cluster export FILE"
        )
        raise RecoveryRefused(f"{file} {error.trouble}: {way_out}") from error
    except OSError as error:
        raise RecoveryRefused(
            f"cannot read {file}: {error.strerror}; check the path and its permissions"
        ) from error


def needed(options: argparse.Namespace) -> Path:
    if options.file is None:
        raise RecoveryRefused(
            "this command needs a FILE argument; see `gd2 cluster recover --help`"
        )
    path: Path = options.file
    return path


_WORK = {"show": show, "begin": begin, "follow": follow, "restore": restore, "verify": verify}
