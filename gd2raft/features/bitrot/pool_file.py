"""The key `bitrot` of a volume in the pool file."""

from collections.abc import Iterator
from typing import Annotated

from gd2raft.core import model
from gd2raft.core.plan import View
from gd2raft.core.pool_file import Action, Entry, VolumeSection, described
from gd2raft.features.bitrot.commands import common as bitrot
from gd2raft.features.bitrot.commands.disable import BitrotDisable
from gd2raft.features.bitrot.commands.edit import BitrotEdit
from gd2raft.features.bitrot.commands.enable import BitrotEnable


class BitrotEntry(Entry, frozen=True, kw_only=True):
    scrub_throttle: Annotated[str, described("lazy, normal or aggressive.")] = ""
    scrub_frequency: Annotated[str, described("hourly, daily, weekly, biweekly or monthly.")] = ""


def actions(view: View, volume: model.Volume, wanted: bool | BitrotEntry) -> Iterator[Action]:
    name = volume.name
    command = ("volume", "bitrot", name)
    if wanted is False and bitrot.is_on(volume):
        yield Action(BitrotDisable(volume=name), (*command, "disable"))
    if wanted is not False and not bitrot.is_on(volume):
        yield Action(BitrotEnable(volume=name), (*command, "enable"))
    if isinstance(wanted, bool):
        return
    if (value := wanted.scrub_throttle) not in ("", bitrot.option(volume, bitrot.THROTTLE)):
        key = "scrub-throttle"
        yield Action(BitrotEdit(volume=name, scrub_throttle=value), (*command, key, value), (key,))
    if (value := wanted.scrub_frequency) not in ("", bitrot.option(volume, bitrot.FREQUENCY)):
        key = "scrub-frequency"
        yield Action(BitrotEdit(volume=name, scrub_frequency=value), (*command, key, value), (key,))


def export(view: View, volume: model.Volume) -> bool | BitrotEntry:
    entry = BitrotEntry(
        scrub_throttle=volume.options.get(bitrot.THROTTLE, ""),
        scrub_frequency=volume.options.get(bitrot.FREQUENCY, ""),
    )
    return bitrot.is_on(volume) and (entry if entry != BitrotEntry() else True)


SECTION = VolumeSection(
    key="bitrot",
    type=bool | BitrotEntry,
    summary="The scrubber's settings, or true or false to enable or disable bitrot detection.",
    export=export,
    actions=actions,
)
