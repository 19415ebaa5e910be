"""Writes the volfiles of the services that run once per peer, such as bitd/bitd-server.vol."""

from collections.abc import Mapping
from pathlib import Path

from gd2raft.gluster import glusterd_directory
from gd2raft.gluster.glusterd_files.volume_files import replace

FILES = {
    "gluster/bitd": "bitd/bitd-server.vol",
    "gluster/scrub": "scrub/scrub-server.vol",
    "gluster/quotad": "quotad/quotad.vol",
}
"""glusterd's path for each service's volfile, by the service's key."""


def write(workdir: Path, texts: Mapping[str, str]) -> None:
    """Write the volfiles in `texts`, by key, and remove the others. Raises OSError.

    A directory that a real glusterd may need again is left alone.
    """
    if glusterd_directory.is_in_use(workdir):
        return
    for key, name in FILES.items():
        if key in texts:
            (workdir / name).parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            replace(workdir / name, texts[key])
        else:
            (workdir / name).unlink(missing_ok=True)
