"""Runs smartctl, and reads the few fields of its JSON output that predict a failure."""

from __future__ import annotations

import asyncio
import re

import msgspec

from gd2raft import subprocesses

COMMAND = ("smartctl", "--json", "--nocheck=standby", "--info", "--health", "--attributes")
TIMEOUT_S, OUTPUT_BYTES_MAX, TEXT_CHARS_MAX = 60.0, 1 << 20, 80
SECTOR_ATTRIBUTES = {
    "Reallocated_Sector_Ct": "reallocated",
    "Reallocate_NAND_Blk_Cnt": "reallocated",
    "Retired_Block_Count": "reallocated",
    "Current_Pending_Sector": "pending",
}
"""By name, because some vendors give the numbers 5 and 197 another meaning."""


class Reading(msgspec.Struct, frozen=True, kw_only=True):
    """What a disk reports. `critical_warning` holds the bits of NVMe's field of that name."""

    model: str = ""
    serial: str = ""
    passed: bool = True
    critical_warning: int = 0
    wear_percent: int = 0
    sectors: dict[str, int] = {}


class _Status(msgspec.Struct, frozen=True):
    passed: bool = True


class _NvmeLog(msgspec.Struct, frozen=True):
    critical_warning: int = 0
    percentage_used: int = 0


class _Raw(msgspec.Struct, frozen=True):
    string: str = ""  # The numeric value of some disks packs several counters.


class _Attribute(msgspec.Struct, frozen=True):
    name: str = ""
    raw: _Raw = _Raw()


class _Attributes(msgspec.Struct, frozen=True):
    table: tuple[_Attribute, ...] = ()


class _Output(msgspec.Struct, frozen=True):
    model_name: str = ""
    scsi_model_name: str = ""
    serial_number: str = ""
    smart_status: _Status | None = None
    nvme_smart_health_information_log: _NvmeLog = _NvmeLog()
    ata_smart_attributes: _Attributes = _Attributes()
    scsi_grown_defect_list: int | None = None
    scsi_percentage_used_endurance_indicator: int = 0


def parse(text: str) -> Reading | None:
    """Return None if the output has no health data, as for a sleeping or a virtual disk."""
    try:
        output = msgspec.json.decode(text, type=_Output)
    except msgspec.DecodeError:
        return None
    sectors, nvme = _sectors(output), output.nvme_smart_health_information_log
    if output.smart_status is None and not sectors:
        return None
    return Reading(
        model=_printable(output.model_name or output.scsi_model_name),
        serial=_printable(output.serial_number),
        passed=output.smart_status is None or output.smart_status.passed,
        critical_warning=nvme.critical_warning,
        wear_percent=nvme.percentage_used or output.scsi_percentage_used_endurance_indicator,
        sectors=sectors,
    )


def _sectors(output: _Output) -> dict[str, int]:
    if output.scsi_grown_defect_list is not None:
        return {"reallocated": output.scsi_grown_defect_list}
    return {
        SECTOR_ATTRIBUTES[each.name]: int(count[0])
        for each in output.ata_smart_attributes.table
        if each.name in SECTOR_ATTRIBUTES and (count := re.match("[0-9]{1,15}", each.raw.string))
    }


def _printable(text: str) -> str:
    return "".join(filter(str.isprintable, text)).strip()[:TEXT_CHARS_MAX]


class Smartctl:
    """Runs at most one smartctl for each device, because one that hangs may survive being killed."""

    def __init__(self) -> None:
        self._latest: dict[str, asyncio.subprocess.Process] = {}

    async def read(self, device: str) -> Reading | None:
        """Return None if nothing was learned. The exit code is ignored, as a failing disk sets it."""
        if device in self._latest and self._latest[device].returncode is None:
            return None
        try:
            process = self._latest[device] = await subprocesses.start((*COMMAND, device))
            outcome = await subprocesses.finish(process, TIMEOUT_S, bytes_max=OUTPUT_BYTES_MAX)
        except (OSError, subprocesses.TooMuchOutput):
            return None
        return parse(outcome.output)
