"""Imports glusterd's sessions at a takeover, and describes them to glusterd again for an undo.

A session's progress is on its bricks, and its keys stay in glusterd's directory. Only the sessions'
names, states and settings have to be converted, along with the time of marker.tstamp.
"""

import configparser
import contextlib
import fcntl
import os
import re
import signal
import uuid
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import cast, get_args

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.features.georep import monitors
from gd2raft.features.georep import records as georep
from gd2raft.features.georep.commands import settings
from gd2raft.features.georep.records import Session
from gd2raft.features.georep.stock import names
from gd2raft.gluster.glusterd_directory import GlusterdDirectory, GlusterdVolume, Values
from gd2raft.gluster.hooks import MARKER, VOLS

ENTRY_KEY = re.compile(r"(secondary|slave)\d+")
DERIVED = re.compile(r"stime-xattr-prefix|(primary|secondary)-(volume-id|bricks|\w+-count)")
"""The settings that gsyncd writes itself, and that the daemon computes."""


def entries(info: Values) -> list[str]:
    """Return the sessions in a volume's `info` file."""
    return sorted(value for key, value in info.items() if ENTRY_KEY.fullmatch(key))


def _listed(volume: GlusterdVolume) -> Iterator[Session]:
    """Yield the volume's sessions without their states and settings. Raises Refused."""
    for entry in entries(volume.info):
        origin, _, rest = entry.partition(":")
        text, _, secondary_id = rest.rpartition(":")
        url = names.parse(text)
        yield Session(
            id=str(uuid.uuid5(uuid.UUID(volume.info["volume-id"]), secondary_id)),
            volume=volume.name,
            user=url.user,
            host=url.host,
            secondary_volume=url.volume,
            secondary_id=secondary_id,
            origin=origin,
        )


def unreadable(known: GlusterdDirectory) -> Iterator[str]:
    """Yield the volumes with a session that cannot be imported, such as one from GlusterFS 3.7."""
    for volume in known.volumes:
        try:
            list(_listed(volume))
        except Refused:
            yield volume.name


def _directory(session: Session) -> str:
    return f"{monitors.DIRECTORY}/{session.volume}_{session.host}_{session.secondary_volume}"


def _configured(workdir: Path, session: Session) -> dict[str, str]:
    parser = configparser.RawConfigParser(strict=False)
    with contextlib.suppress(configparser.Error, UnicodeError):
        parser.read(workdir / _directory(session) / "gsyncd.conf")
    pairs = parser.items("vars") if parser.has_section("vars") else []
    return {name.replace("_", "-").replace("slave", "secondary"): text for name, text in pairs}


def _accepted(session: Session, configured: Mapping[str, str]) -> dict[str, str]:
    found = {}
    for name, text in configured.items():
        with contextlib.suppress(Refused):
            found[name] = settings.checked(session, settings.known_name(name), text, 0)
    return found


def _own_sessions(workdir: Path, known: GlusterdDirectory) -> Iterator[Session]:
    """Yield the sessions of the volumes with a brick here. Other peers' files may be outdated."""
    skipped = set(unreadable(known))
    for volume in (v for v in known.volumes if known.own_bricks(v) and v.name not in skipped):
        for session in _listed(volume):
            file = workdir / _directory(session) / "monitor.status"
            word = file.read_text(errors="replace").strip() if file.exists() else "Created"
            state = cast(georep.State, word if word in get_args(georep.State) else "Stopped")
            # glusterd never removes old changelogs, and other programs may depend on that.
            config = {**_accepted(session, _configured(workdir, session)), settings.KEEP_DAYS: "0"}
            check = "pending" if state in ("Started", "Paused") else ""
            yield replace(session, state=state, config=config, check=check)


def _markers(workdir: Path, known: GlusterdDirectory) -> dict[str, float]:
    files = {v.name: workdir / VOLS / v.name / MARKER for v in known.volumes if known.own_bricks(v)}
    return {name: file.stat().st_mtime for name, file in files.items() if file.exists()}


def records(workdir: Path, known: GlusterdDirectory) -> dict[str, model.Record]:
    """Return this peer's records by key. Those of a peer that is taken over later replace them.

    gsyncd uses the latest marker time among all bricks, so that of any one peer causes no resync.
    """
    marks = {georep.MARKS + v: georep.Mark(since=t) for v, t in _markers(workdir, known).items()}
    return {**marks, **{each.store_key: each for each in _own_sessions(workdir, known)}}


def prepare(state: Path, workdir: Path, known: GlusterdDirectory) -> None:
    """Copy the markers for our bricks, and end the monitors that glusterd has suspended.

    A running monitor continues until the daemon starts its own.
    """
    set_markers(state, _markers(workdir, known))
    for session in _own_sessions(workdir, known):
        if session.state != "Started":
            stem = f"gsyncd-{session.volume}-{session.host}-{session.secondary_volume}"
            _kill_monitor(monitors.GLUSTERD_RUN / f"{stem}.pid")


def set_markers(directory: Path, times: Mapping[str, float]) -> None:
    """Give the volumes' markers these times, in our state directory or in glusterd's."""
    for volume, since in times.items():
        monitors.keep_marker(directory / VOLS / volume / MARKER, True, georep.Mark(since=since))


def _kill_monitor(pid_file: Path) -> None:
    with contextlib.suppress(FileNotFoundError, ProcessLookupError), pid_file.open("r+") as file:
        try:
            fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:  # The monitor holds the lock, and leads a process group.
            os.killpg(int(file.read()), signal.SIGKILL)


def notices(workdir: Path, known: GlusterdDirectory) -> Iterator[tuple[str, str]]:
    """Yield what the administrator should know about the sessions, and what to do."""
    for session in _own_sessions(workdir, known):
        configured, name = _configured(workdir, session), f"{session.volume} {session.target}"
        if configured.get("secondary-access-mount", "").lower() != "true":
            yield (
                f"if the secondary of session {name} has rsync 3.5 or later, its files have been "
                "arriving empty. gd2raft prevents that, but does not repair those files",
                f"compare some recent files. If they are empty, run `gd2 georep start {name} resync force` "
                "after the takeover",
            )
        lost = configured.keys() - session.config.keys() - set(settings.ALWAYS_ON)
        if lost := {setting for setting in lost if not DERIVED.fullmatch(setting)}:
            yield (
                f"settings of session {name} that return to their defaults: {', '.join(sorted(lost))}",
                "keep glusterd if you depend on them",
            )


# The way back


def wanted_entries(view: model.View, volume: str) -> list[str]:
    return sorted(map(names.entry_of, georep.sessions(view, volume)))


def with_entries(info: Values, wanted: list[str]) -> Values:
    """Return the `info` file with these sessions. Their numbers change only if the sessions do."""
    if entries(info) == wanted:
        return info
    kept = {key: value for key, value in info.items() if not ENTRY_KEY.fullmatch(key)}
    return kept | {f"secondary{number}": entry for number, entry in enumerate(wanted, 1)}


def session_files(view: model.View, known: GlusterdDirectory | None) -> dict[str, bytes | None]:
    """Return the sessions' files for glusterd's directory. None removes a deleted session."""
    found: dict[str, bytes | None] = {}
    now = {_directory(session): session for session in georep.sessions(view)}
    for old in (
        session for volume in (known.volumes if known else ()) for session in _listed(volume)
    ):
        if _directory(old) not in now:
            found[_directory(old)] = None
    for directory, session in now.items():
        config = {k: v for k, v in session.config.items() if k not in settings.OF_DAEMON}
        config |= dict.fromkeys(settings.ALWAYS_ON, "true")
        lines = ["[vars]", *(f"{name} = {value}" for name, value in config.items()), ""]
        found[f"{directory}/gsyncd.conf"] = "\n".join(lines).encode()
        found[f"{directory}/monitor.status"] = session.state.encode()
    return found


def marker_times(view: model.View, peer_id: str) -> dict[str, float]:
    own = (volume.name for volume in view.volumes() if peer_id in volume.peer_ids())
    marks = ((name, georep.mark(view, name)) for name in own)
    return {name: mark.since for name, mark in marks if mark is not None}
