"""Reads the options in glusterd's configuration file, glusterd.vol."""

from pathlib import Path

VOLFILE = "/etc/glusterfs/glusterd.vol"
AWAY = ".taken-over-by-gd2raft"
"""The suffix that a takeover added to the file's name up to release 1.2.0."""


def read(volfile: Path = Path(VOLFILE)) -> dict[str, str]:
    """Return the options in glusterd's volfile, even if the file has been renamed."""
    found = next(filter(Path.exists, (volfile, volfile.with_name(volfile.name + AWAY))), None)
    lines = found.read_text(errors="replace").splitlines() if found else []
    words = [line.partition("#")[0].split(maxsplit=2) for line in lines]
    return {w[1]: w[2].strip().strip('"') for w in words if len(w) == 3 and w[0] == "option"}
