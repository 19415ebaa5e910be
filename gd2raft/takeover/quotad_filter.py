"""Keeps the quota daemon of glusterd 11 from crashing after a return to glusterd.

With several volumes, that daemon corrupts its memory (features/quota/quotad.py explains why), and
glusterd does not restart it. glusterd runs the programs in its `filter` directory on every volfile
that it writes. This module installs one that gives quotad the same graph as gd2raft does. The
filter does not depend on gd2raft, which may be uninstalled.
"""

from pathlib import Path

from gd2raft.core import model
from gd2raft.core.options.option_values import truth
from gd2raft.durable_files import write_durably
from gd2raft.features.quota import records as quotas
from gd2raft.features.quota.quotad import ALL_VOLUMES, quotad_overflows, quotad_volfile
from gd2raft.gluster.glusterd_directory import GlusterdDirectory
from gd2raft.gluster.volgen_input import Describer
from gd2raft.process import installed
from gd2raft.takeover.journal import TakeoverRefused
from gd2raft.takeover.records import STATES

NAME = "quotad-all-volumes"
LIBRARIES = ("lib*", "lib/*", "local/lib*")
SCRIPT = rf"""#!/bin/sh
# Written by `gd2 takeover undo`. The quota daemon of GlusterFS 11 sizes its inodes for its first
# subvolume, and crashes on the others. This makes the first one span them all.
grep -q '^ *type features/quotad$' "$1" || exit 0
volumes=$(sed -n 's/^ *subvolumes //p' "$1" | tail -n 1)
all={ALL_VOLUMES}
case $volumes in
"$all "*) ;;
*" "*) sed -i "/^volume quotad$/,$ {{
    s/subvolumes $volumes$/subvolumes $all $volumes $all/
    s|^volume quotad$|volume $all\n    type debug/sink\n    subvolumes $volumes\nend-volume\n\n&|
}}" "$1" ;;
esac
"""


def at_risk(directory: GlusterdDirectory) -> tuple[str, ...]:
    """Return the volumes that this glusterd's quota daemon serves if it has the bug, else ()."""
    names = [
        volume.name
        for volume in directory.volumes
        if truth(volume.info.get(quotas.ON, "off"))
        and STATES.get(volume.info.get("status", "")) is model.VolumeState.STARTED
    ]
    return tuple(names) if quotad_overflows(installed.op_version(), len(names)) else ()


def places() -> list[Path]:
    """Return the filter's paths, next to the xlators of each installed glusterd."""
    found = (Path("/usr").glob(f"{lib}/glusterfs/*/xlator/mgmt/glusterd.so") for lib in LIBRARIES)
    return sorted({file.resolve().parents[2] / "filter" / NAME for some in found for file in some})


def prepare(view: model.View, peer_id: str, state: Path) -> dict[str, bytes]:
    """Install the filter if it is needed, and return the files for glusterd's directory.

    Until a glusterd has connected to another one, it leaves quotad running and serves it the
    volfile in its directory. That must not be the volfile from before the takeover. Raises
    TakeoverRefused.
    """
    started = (v for v in view.volumes() if v.state is model.VolumeState.STARTED)
    volumes = [v for v in started if truth(v.options.get(quotas.ON, "off"))]
    if quotad_overflows(installed.op_version(), len(volumes)):
        _install()
    describe = Describer(view, peer_id, str(state)).describe
    here = [describe(volume) for volume in volumes if peer_id in volume.peer_ids()]
    return {"quotad/quotad.vol": quotad_volfile(here).encode()} if here else {}


def _install() -> None:
    for place in places():
        try:
            write_durably(place, SCRIPT.encode(), 0o755)
        except OSError as error:
            raise TakeoverRefused(
                f"{place} can't be written ({error.strerror}), and without it glusterd's quota "
                "daemon crashes: make that directory writable, and repeat this command"
            ) from error
