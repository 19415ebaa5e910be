"""`gd2raft takeover check|run|status|undo|finish`, which `gd2 takeover` executes."""

import argparse
import contextlib
import json
import shlex
import sys
from pathlib import Path

import msgspec
import structlog

from gd2raft import config as configuration
from gd2raft.config import Config
from gd2raft.core.wording import counted
from gd2raft.gluster.glusterd_directory import DirectoryError
from gd2raft.takeover import back as going_back
from gd2raft.takeover import check as checks
from gd2raft.takeover import journal as journals
from gd2raft.takeover import logical_volumes, look, quotad_filter, settings
from gd2raft.takeover import run as running
from gd2raft.takeover import status as states

Outcome = tuple[int, list[str], dict[str, object]]
"""The exit status, the lines to print, and the same result as data for --json."""


def main(arguments: list[str]) -> int:
    """Run a takeover command. Return 0 for success, 1 for a refusal or failure, 2 for misuse."""
    options = parser().parse_args(arguments)
    # Keep stdout for the result.
    structlog.configure(logger_factory=structlog.ReturnLoggerFactory())
    try:
        config = configuration.of_daemon(options.config)
        status, lines, data = _WORK[options.work](config, options)
    except configuration.ConfigError as error:
        print(f"gd2raft: {error}", file=sys.stderr)
        return 2
    except running.TROUBLE as error:
        print(f"gd2raft: takeover {options.work}: {error}", file=sys.stderr)
        return 1
    print(json.dumps(data) if options.json else "\n".join(lines))
    return status


def parser() -> argparse.ArgumentParser:
    made = argparse.ArgumentParser(prog="gd2raft takeover", allow_abbrev=False)
    made.add_argument("work", choices=sorted(_WORK))
    made.add_argument("code", nargs="?", default="")
    made.add_argument("--config", default="")
    made.add_argument("--json", action="store_true")
    made.add_argument("--yes", action="store_true")  # gd2 has already asked for confirmation.
    return made


def check(config: Config, options: argparse.Namespace) -> Outcome:
    if (journal := journals.load(config.state)) is not None and journal.is_gd2rafts():
        over = checks.Problem("taken-over", "this peer already runs gd2raft", "gd2 takeover status")
        report = {
            "ready": False,
            "peers": [],
            "volumes": [],
            "problems": [msgspec.to_builtins(over)],
        }
        return 1, [f"{over.message}: {over.hint}"], report
    facts, volfile = look.facts(config), settings.read()
    problems, notices = checks.problems(facts), [*checks.notices(facts), checks.FILES]
    volumes = [volume.name for volume in facts.directory.volumes]
    peers = [peer.name for peer in facts.peers or ()]
    before = next((peer.name for peer in facts.peers or () if peer.over), "")
    advice = (
        f"gd2 takeover run TOKEN (`gd2 takeover run` on {before} prints the exact command)"
        if before
        else "gd2 takeover run"
    )
    lines = [
        f"Peers:    {len(peers) + 1} (this one{''.join(f', {name}' for name in peers[:20])})",
        f"Volumes:  {len(volumes)}" + (f" ({', '.join(volumes[:20])})" if volumes else ""),
        *(f"Setting:  {line}" for line in settings.lines(volfile)),
        *(f"\nNote: {n.message}\n  {n.hint}" for n in notices),
        *(f"\n{p.message}\n  {p.hint}" for p in problems),
        f"\n{counted(len(problems), 'problem')}: this peer can't be taken over yet."
        if problems
        else f"\nThis peer can be taken over: {advice}",
    ]
    data = {
        "ready": not problems,
        "peers": peers,
        "volumes": volumes,
        "problems": msgspec.to_builtins(problems),
        "notices": msgspec.to_builtins(notices),
        "settings": settings.keys(volfile),
    }
    return int(bool(problems)), lines, data


def run(config: Config, options: argparse.Namespace) -> Outcome:
    over = running.run(config, options.code)
    lines = ["This peer is now managed by gd2raft. Its bricks and clients keep running."]
    lines.append(f"Note: {checks.FILES.message}\n  {checks.FILES.hint}")
    if not over.started:
        flags = ["--config", str(Path(config.config).absolute())] if config.config else []
        command = shlex.join(["gd2raft", *flags])
        lines.append(f"Start its daemon now, in the way this machine starts services: {command}")
    if any(peer.owner != "gd2raft" for peer in states.owners(config)):
        lines += [
            "Run this on each other peer, one at a time (the token is valid for an hour):",
            f"  gd2 takeover run {over.code}",
        ]
    return 0, lines, msgspec.structs.asdict(over)


def undo(config: Config, options: argparse.Namespace) -> Outcome:
    journal = going_back.undo(config)
    lines = ["This peer is managed by glusterd again. Its bricks and clients keep running."]
    last = False
    with contextlib.suppress(DirectoryError):  # glusterd may be writing to its directory.
        last = all(peer.owner == "glusterd" for peer in states.owners(config))
    lines.append(
        "All peers are managed by glusterd."
        if last
        else "Do the same on each other peer that runs gd2raft: gd2 takeover undo"
    )
    lines += [
        f"Note: keep {place}: without that file, the quota daemon of GlusterFS 11 crashes."
        for place in quotad_filter.places()
        if place.exists()
    ]
    if journal.renamed:
        lines += [
            f"Note: glusterd cannot take a snapshot of volume {name} until this peer has rebooted, "
            "because its brick is mounted under the earlier name of its logical volume."
            for name in logical_volumes.mounted_under_old_names(Path(journal.workdir))
        ]
    if journal.quorum:
        lines.append(
            f"The server quorum of {', '.join(journal.quorum)} is still off, because a peer is "
            "offline. Repeat this command when `gluster peer status` shows all peers connected."
        )
    return 0, lines, {"workdir": journal.workdir}


def status(config: Config, options: argparse.Namespace) -> Outcome:
    peers = states.owners(config)
    owners = {peer.owner for peer in peers}
    width = max(len(peer.name) for peer in peers)
    lines = [f"{peer.name:{width}}  {peer.owner}" for peer in peers]
    is_running = states.is_running(config, peers[0].owner)
    if not is_running:
        lines[0] += " (not running)"
    if owners >= {"gd2raft", "glusterd"}:
        lines.append(
            "\ngd2raft refuses configuration changes until all peers are taken over (gd2 "
            "takeover run on each) or returned (gd2 takeover undo). glusterd still accepts "
            "changes, so do not make any there. I/O, healing and mounting are not affected."
        )
    return 0, lines, {"peers": msgspec.to_builtins(peers), "running": is_running}


def finish(config: Config, options: argparse.Namespace) -> Outcome:
    archive = states.finish(config)
    line = (
        "The takeover of this peer is final. glusterd's working directory is archived in "
        f"{archive}. A backup of that directory no longer contains the pool's configuration, so "
        "back it up with: gd2 cluster export FILE"
    )
    return 0, [line], {"archive": str(archive)}


_WORK = {"check": check, "run": run, "status": status, "undo": undo, "finish": finish}
