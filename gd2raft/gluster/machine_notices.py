"""What a peer has to say of its own machine in `gd2 health`: folders that can't be written, and TLS
that can't be talked.

Blocks (it looks at files): runs in a thread.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.option_values import truth
from gd2raft.gluster import tls_files

FOLDER_UNWRITABLE = "FOLDER_UNWRITABLE"
TLS_UNUSABLE = "TLS_UNUSABLE"
FREE_BYTES_MIN = 16 * 1024


class MachineNotice(NamedTuple):
    """`code`: of `gd2 health`."""

    code: str
    what: str


def look(
    view: model.View, peer: model.Peer | None, folders: Mapping[str, str]
) -> list[MachineNotice]:
    """One of each code at most. `folders`: path by what they are for."""
    name = peer.name if peer else "this one"
    full = [
        f"the disk of its {purpose}, {path}, {trouble}"
        for purpose, path in folders.items()
        if (trouble := unwritable(path))
    ]
    found = (
        [MachineNotice(FOLDER_UNWRITABLE, f"peer {name}: {', and '.join(full)}")] if full else []
    )
    if tls := list(_tls(view, peer)):
        found.append(MachineNotice(TLS_UNUSABLE, f"peer {name}: {'; '.join(tls)}"))
    return found


def unwritable(path: str) -> str:
    """Why nothing can be written there, as the end of a sentence; "" when it can."""
    while not os.path.lexists(path) and path != "/":
        path = os.path.dirname(path)
    try:
        disk = os.statvfs(path)
    except OSError as error:
        return f"can't be read: {error.strerror}"
    if disk.f_flag & os.ST_RDONLY:
        return "is read-only"
    if disk.f_blocks and disk.f_bfree * disk.f_frsize < FREE_BYTES_MIN:
        return "is full"
    return "has no inodes left" if disk.f_files and not disk.f_ffree else ""


def _tls(view: model.View, peer: model.Peer | None) -> Iterator[str]:
    if trouble := tls_files.secure_access_trouble():
        yield trouble
    for volume in view.volumes():
        if volume.state is not model.VolumeState.STARTED or peer is None:
            continue
        if peer.id not in volume.peer_ids():
            continue
        bricks, clients = (
            truth(volume.options.get(option, "")) is True
            for option in (tls_files.SERVER, tls_files.CLIENT)
        )
        if bricks != clients:
            those, others = ("bricks", "clients") if bricks else ("clients", "bricks")
            yield f"the {those} of volume {volume.name} talk TLS and its {others} don't: set {tls_files.SERVER} and {tls_files.CLIENT} alike"
        elif not volume.tls and (trouble := tls_files.trouble(volume.options)):
            yield f"it can't talk TLS, which volume {volume.name} wants: {trouble}"
