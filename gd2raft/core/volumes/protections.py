"""The table of the protections that a volume has by default, beyond what glusterd would give it.

`Volume.safe_defaults` says whether a volume has them. A new volume gets that mark, and a clone
inherits it. A volume of an earlier release or of glusterd gets it only from `volume upgrade`,
because a protection can give mounts a new graph or slow them down.

A protection's options are defaults, and are not stored. An option that the administrator sets
therefore wins, and resetting it restores the protection.
"""

from collections.abc import Callable, Mapping
from typing import NamedTuple

from gd2raft.core.records import Volume

FEATURE = "safe-defaults"


class Protection(NamedTuple):
    """One row of the table. `volume upgrade` prints `prevents` and `cost` as sentences."""

    name: str
    prevents: str
    cost: str
    applies: Callable[[Volume], bool] = lambda _volume: True
    options: Mapping[str, str] = {}
    mount_options: Mapping[str, str] = {}


def _is_dispersed(volume: Volume) -> bool:
    return volume.kind == "disperse"


DISPERSED_SIZES = Protection(
    "dispersed-sizes",
    prevents="Listing a directory no longer makes a program overwrite the end of its file.",
    cost="Small writes are slower, and mounts need the option use-readdirp=no.",
    applies=_is_dispersed,
    options={"disperse.eager-lock": "off"},
    mount_options={"use-readdirp": "no"},
)
PROTECTIONS = (DISPERSED_SIZES,)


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
