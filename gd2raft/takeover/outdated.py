"""Handles volumes that were changed on other glusterds while this peer ran gd2raft.

A glusterd that fetches a newer copy of a started volume restarts its bricks. If its own copy is
marked as stopped, it has no bricks to stop and adopts the running ones by their pid files. Such a
volume is therefore handed back as stopped, with a version lower than any other.
"""

from collections.abc import Iterable, Mapping
from pathlib import Path

from gd2raft.gluster import glusterd_directory
from gd2raft.gluster.glusterd_directory import GlusterdDirectory, GlusterdVolume
from gd2raft.takeover import stock
from gd2raft.takeover.check import NOT_COMPARED
from gd2raft.takeover.records import is_option, volume_of
from gd2raft.takeover.way_back import Files

STARTED, STOPPED = "1", "2"

Copies = Mapping[str, frozenset[str]]
"""Maps a volume name to its description, as `stock.volumes` returns it."""


def of_another_glusterd(workdir: Path) -> Copies:
    """Return the volumes of another running glusterd, or {} if there is none or it is unknown."""
    try:
        peers = glusterd_directory.read(workdir).peers.values()
    except glusterd_directory.DirectoryError:
        return {}
    for peer in peers:
        if stock.owner(peer["uuid"], peer["hostname1"]) == "glusterd":
            return stock.volumes(peer["hostname1"]) or {}
    return {}


def files(known: GlusterdDirectory, theirs: Copies) -> Files:
    found: Files = {}
    for volume in known.volumes:
        if known.own_bricks(volume) and _differs(
            known, volume, theirs.get(volume.name, frozenset())
        ):
            values = {**volume.info, "status": STOPPED, "version": "0"}
            found[f"vols/{volume.name}/info"] = glusterd_directory.text_of(values).encode()
    return found


def _differs(known: GlusterdDirectory, volume: GlusterdVolume, theirs: frozenset[str]) -> bool:
    """Return whether the volume is started on both sides and their definitions differ."""
    same = {f"id {volume.info['volume-id']}", "Started"}
    if volume.info["status"] != STARTED or not same <= theirs:
        return False
    own = volume_of(volume)
    lines = [f"brick {n} {b.host}:{b.path}" for n, b in enumerate(own.bricks(), 1)]
    lines += [f"{key} {value}" for key, value in {**own.options, **known.options}.items()]
    return _compared(lines) != _compared(theirs)


def _compared(lines: Iterable[str]) -> set[str]:
    wanted = (line for line in lines if line.startswith("brick ") or is_option(line.split(" ")[0]))
    return {line for line in wanted if not line.startswith(NOT_COMPARED)}
