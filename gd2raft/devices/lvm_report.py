"""Queries LVM for the disks and logical volumes of devices. Each field is a column of LVM's."""

from collections.abc import Sequence

import msgspec

from gd2raft.devices import command_lines
from gd2raft.devices.run_command import ProvisionFailed, run


class Disk(msgspec.Struct, frozen=True):
    """A physical volume. `pv_name` is its current name in /dev. Sizes are in bytes."""

    pv_name: str
    vg_name: str
    vg_size: int
    vg_extent_size: int
    lv_count: int
    pv_missing: str = ""


class Volume(msgspec.Struct, frozen=True):
    """A logical volume or a thin pool. The percentages are 0 while it is inactive."""

    vg_name: str
    lv_name: str
    lv_size: int
    pool_lv: str = ""
    origin: str = ""
    data_percent: float = 0.0
    metadata_percent: float = 0.0
    lv_health_status: str = ""
    vg_uuid: str = ""
    segtype: str = ""
    lv_dm_path: str = ""
    lv_kernel_major: int = -1
    lv_kernel_minor: int = -1
    lv_uuid: str = ""
    lv_metadata_size: int = 0

    @property
    def device(self) -> str:
        return f"{self.lv_kernel_major}:{self.lv_kernel_minor}"

    @property
    def is_active(self) -> bool:
        return self.lv_kernel_major >= 0

    def depends_on(self, name: str) -> bool:
        """Return whether removing the volume `name` would destroy this one too.

        A thin snapshot outlives its origin, but a classic snapshot does not.
        """
        return name == (self.pool_lv or self.origin)


async def disks(devices: Sequence[str]) -> list[Disk]:
    report = await run(command_lines.lvm_report("pvs", Disk.__struct_fields__, devices))
    return parse(report, "pv", Disk)


async def connected_disks() -> list[Disk]:
    """Return the disks of all volume groups, even those that LVM's devices file hides."""
    words = command_lines.lvm_report("pvs", Disk.__struct_fields__, None)
    in_groups = ("-S", "vg_name=~^vg_")
    return parse(await run((*words, *in_groups, *command_lines.IGNORING_DEVICES_FILE)), "pv", Disk)


async def why_hidden(device: str) -> str:
    """Explain a device that LVM does not find although its disk is connected, or return ""."""
    group = command_lines.group(device)
    own = [disk for disk in await connected_disks() if disk.vg_name == group]
    if not is_complete(own):
        return ""
    return (
        f"is connected as {own[0].pv_name}, but LVM's devices file hides it; run `vgimportdevices "
        f"{group}` on that machine"
    )


async def volumes(devices: Sequence[str] | None = None) -> list[Volume]:
    """Return the logical volumes of these devices, or of all volume groups on this machine."""
    report = await run(command_lines.lvm_report("lvs", Volume.__struct_fields__, devices))
    # LVM prints a volume that has several segments once for each.
    return list(dict.fromkeys(parse(report, "lv", Volume)))


async def metadata_spares(device: str) -> list[str]:
    """Return the names of the hidden volumes that LVM keeps for the repair of a pool's metadata."""
    words = command_lines.lvm_report("lvs", Volume.__struct_fields__, [device])
    names = {each.lv_name.strip("[]") for each in parse(await run((*words, "-a")), "lv", Volume)}
    return sorted(name for name in names if name.endswith("_pmspare"))


def is_complete(group: Sequence[Disk]) -> bool:
    return bool(group) and not any(disk.pv_missing for disk in group)


def parse[Row: msgspec.Struct](report: str, section: str, kind: type[Row]) -> list[Row]:
    """Parse a JSON report, in which all values are strings and unknown ones are empty."""
    try:
        rows = msgspec.json.decode(report)["report"][0][section]
        known = [{column: value for column, value in row.items() if value} for row in rows]
        return [msgspec.convert(row, kind, strict=False) for row in known]
    except (msgspec.MsgspecError, LookupError, TypeError, AttributeError) as error:
        raise ProvisionFailed(
            f"the output of LVM can't be parsed: {report[:200]}",
            hint="check that `lvs --reportformat json` works on that peer",
        ) from error
