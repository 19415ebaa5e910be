"""Writes each volume's `info`, brick files and volfiles, and links them into glusterd's `vols`.

The files are in the daemon's run directory, and vols/VOLUME is a link to them. Only root can read
them, because volfiles contain the volume's password.
"""

import contextlib
import os
import shutil
from collections.abc import Mapping
from pathlib import Path

import gd2volgen
from gd2raft.core import model
from gd2raft.core.glusterd import workdir
from gd2raft.core.security import peer_access
from gd2raft.durable_files import write_atomically
from gd2raft.gluster.volgen_input import Describer

VOLS = "vols"
OWN = "glusterd-vols"
"""The directory below rundir that holds the files."""
_NAME_BYTES_MAX = 255


def texts(view: model.View, volume: model.Volume, peer_id: str, state: Path) -> dict[str, str]:
    """Return the text of each file by its path below vols/VOLUME.

    Brick volfiles are limited to this peer's bricks, so the work does not grow with the pool.
    """
    describer, name = Describer(view, peer_id, str(state)), volume.name
    files = workdir.files(view.as_advertised(volume), view.host, peer_id)
    files |= gd2volgen.common_volfiles(describer.describe(volume))
    for brick in volume.bricks():
        if brick.peer_id == peer_id:
            described = describer.describe(peer_access.for_brick(view, volume, brick))
            stem = gd2volgen.brick_file_stem(view.brick_host(brick), brick.path)
            if len(os.fsencode(file := f"{name}.{stem}.vol")) <= _NAME_BYTES_MAX:
                files[file] = gd2volgen.brick_volfile(described, brick.index)
    return files


def write(own: Path, place: Path, files: Mapping[str, str]) -> bool:
    """Update the files in `own` and link it at `place`. Raises OSError.

    Return False if a real glusterd's directory is in that place. Files that other programs have
    added, such as quota.conf, are kept.
    """
    own.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    (own / "bricks").mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        replace(own / name, text)
    for file in (*own.glob("*.vol"), *own.glob("bricks/*")):
        if str(file.relative_to(own)) not in files:
            file.unlink()
    return _link(own, place)


def replace(file: Path, text: str) -> None:
    """Replace the file atomically if it differs. It need not survive a crash."""
    data = text.encode(errors="surrogateescape")
    with contextlib.suppress(FileNotFoundError):
        if file.read_bytes() == data:
            return
    write_atomically(file, data, 0o400)


def _link(own: Path, place: Path) -> bool:
    if place.is_symlink():
        if place.readlink() == own:
            return True
        place.unlink()
    elif (place / "info").exists():
        return False
    elif place.is_dir():  # It is left from a finished takeover, or holds only quota.conf.
        for file in place.iterdir():
            if file.suffix != ".vol" and not (own / file.name).exists():
                shutil.move(file, own / file.name)
        shutil.rmtree(place)
    place.parent.mkdir(parents=True, exist_ok=True)
    place.symlink_to(own)
    return True


def remove(own: Path, place: Path) -> None:
    if place.is_symlink():
        place.unlink()
    shutil.rmtree(own, ignore_errors=True)


def linked(workdir: Path) -> list[str]:
    """Return the names of the volumes that have a link in glusterd's working directory."""
    with contextlib.suppress(FileNotFoundError), os.scandir(workdir / VOLS) as entries:
        return [e.name for e in entries if e.is_symlink() and _is_ours(Path(os.readlink(e)))]
    return []


def _is_ours(target: Path) -> bool:
    return target.parent.name == OWN


def unlink_all(workdir: Path) -> None:
    """Remove our links, so that a returning glusterd does not write through them."""
    for name in linked(workdir):
        (workdir / VOLS / name).unlink()
