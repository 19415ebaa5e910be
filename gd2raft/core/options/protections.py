"""The table of the protections that a volume has by default, beyond what glusterd would give it.

`Volume.safe_defaults` says whether a volume has them. A new volume gets that mark, and a clone
inherits it. A volume of an earlier release or of glusterd gets it only from `volume upgrade`,
because a protection can give mounts a new graph or slow them down.

A protection's options are defaults, and are not stored. An option that the administrator sets
therefore wins, and resetting it restores the protection.
"""

from collections.abc import Callable, Collection, Mapping
from typing import NamedTuple

from gd2raft.core.options.ineffective_options import SHARD
from gd2raft.core.options.option_values import truth
from gd2raft.core.records import Volume
from gd2raft.core.volumes.shared_storage import is_for_peers_only
from gd2raft.core.volumes.stored_format import is_on

FEATURE = "safe-defaults"
DETECT_OVERWRITES = "user.detect-overwrites"
SYNC_NAMES = "user.durable-names"
HIDE_META = "xlator-option=meta-autoload.meta-dir-name=./"
"""Hides `.meta`, which shows the volfile to every user. No name can contain a slash."""


class Protection(NamedTuple):
    """One row of the table. `volume upgrade` prints `prevents` and `cost` as sentences.

    A mount needs `mount_options` for right results. `restrictions` are mount options that protect
    the machine that mounts.
    """

    name: str
    prevents: str
    cost: str
    applies: Callable[[Volume], bool] = lambda _volume: True
    options: Mapping[str, str] = {}
    mount_options: Mapping[str, str] = {}
    restrictions: tuple[str, ...] = ()


def _has_own_disks(volume: Volume) -> bool:
    """Bricks on devices are XFS with wsync, and the files of shared storage can be recreated."""
    return not is_for_peers_only(volume.name) and not all(b.device for b in volume.bricks())


def _is_dispersed(volume: Volume) -> bool:
    return volume.kind == "disperse"


CURRENT_READS = Protection(
    "current-reads",
    prevents="A mount that has written a file sees it when another client overwrites that file.",
    cost="The writes to one file are sent one at a time, which is slower on slow disks and networks.",
    # It made some workloads of a dispersed volume 4 to 30 times slower (docs/operate/defaults.md).
    applies=lambda volume: not _is_dispersed(volume),
    options={
        DETECT_OVERWRITES: "on",
        # Parallel writes look like another client's, and would keep emptying the page cache.
        "performance.strict-write-ordering": "on",
        # Larger writes make up for that. No window of write-behind can be smaller than this.
        "performance.aggregate-size": "512KB",
    },
)
DISPERSED_SIZES = Protection(
    "dispersed-sizes",
    prevents="Listing a directory no longer makes a program overwrite the end of its file.",
    cost="Mounts need the option use-readdirp=no, which slows listings.",
    applies=_is_dispersed,
    # disperse.eager-lock off only makes the loss rarer, and more than halves the speed of reads.
    mount_options={"use-readdirp": "no"},
)
RESTRICTED_MOUNTS = Protection(
    "restricted-mounts",
    prevents="A mount gives its machine's users neither root's rights nor the volume's password.",
    cost="With the new mount options, setuid programs, device files and .meta do not work.",
    restrictions=("nosuid", "nodev", HIDE_META),
)
DURABLE_NAMES = Protection(
    "durable-names",
    prevents="On bricks with ext4, a power cut no longer undoes synced renames and deletions.",
    cost="Creating, renaming and deleting files on ext4 take several times as long.",
    applies=_has_own_disks,
    options={SYNC_NAMES: "on"},
)
WHOLE_MOUNTS = Protection(
    "whole-mounts",
    prevents="Mounting a subdirectory can no longer make large files read as zeros.",
    cost="Subdirectories of this sharded volume can no longer be mounted.",
    applies=lambda volume: is_on(volume.options, SHARD),
)
PROTECTIONS = (
    RESTRICTED_MOUNTS,
    CURRENT_READS,
    DURABLE_NAMES,
    WHOLE_MOUNTS,
    DISPERSED_SIZES,
)


def has(volume: Volume, protection: Protection) -> bool:
    return volume.safe_defaults and protection.applies(volume)


def of_volume(volume: Volume) -> list[Protection]:
    return [protection for protection in PROTECTIONS if has(volume, protection)]


def missing(volume: Volume) -> list[Protection]:
    """Return the protections that `volume upgrade` would give to the volume."""
    if volume.safe_defaults:
        return []
    return [protection for protection in PROTECTIONS if protection.applies(volume)]


def default_options(volume: Volume) -> dict[str, str]:
    """Return the values that the volume's protections give to options while these are not set."""
    return {name: value for each in of_volume(volume) for name, value in each.options.items()}


def awaiting_upgrade(volume: Volume, given: Collection[str]) -> list[str]:
    """Return a warning if a `given` option needs an xlator that the volume's graph lacks."""
    is_asked_for = DETECT_OVERWRITES in given and truth(volume.options.get(DETECT_OVERWRITES, ""))
    if volume.safe_defaults or not is_asked_for:
        return []
    return [f"{DETECT_OVERWRITES} has no effect until you run `gd2 volume upgrade {volume.name}`"]


def overriding(volume: Volume, protection: Protection) -> dict[str, str]:
    """Return the volume's options that are set to another value than the protection's."""
    given = {name: volume.options[name] for name in protection.options if name in volume.options}
    return {
        name: value
        for name, value in given.items()
        if value != protection.options[name]
        and (truth(value) is None or truth(value) != truth(protection.options[name]))
    }
