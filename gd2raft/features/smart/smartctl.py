"""Runs smartctl, and reads the few fields of its JSON output that predict a failure."""

import asyncio
import re

import msgspec

from gd2raft import subprocesses

COMMAND = (
    *("smartctl", "--json", "--nocheck=standby", "--info", "--health", "--attributes"),
    *("--log=ssd", "--log=selftest", "--log=error"),
)
TIMEOUT_S, OUTPUT_BYTES_MAX, TEXT_CHARS_MAX = 60.0, 1 << 20, 120
SECTOR_ATTRIBUTES = {
    "Reallocated_Sector_Ct": "reallocated",
    "Reallocate_NAND_Blk_Cnt": "reallocated",
    "Retired_Block_Count": "reallocated",
    "Current_Pending_Sector": "pending",
    "Pending_Sector_Count": "pending",
    "Offline_Uncorrectable": "uncorrectable",
}
"""By name, because some vendors give the numbers 5 and 197 another meaning."""
WEAR_ATTRIBUTES = {
    (177, "Wear_Leveling_Count"),
    (202, "Percent_Lifetime_Remain"),
    (202, "Percent_Lifetime_Used"),
    (233, "Media_Wearout_Indicator"),
}
"""Their normalized values fall from 100. Under other numbers, the same names can count upwards."""
NVME_TEST_FAILURES, SCSI_TEST_FAILURES = range(5, 8), range(3, 8)


class NoReading(Exception):
    """The message says why nothing was learned about the disk."""


class Reading(msgspec.Struct, frozen=True, kw_only=True):
    """What a disk reports. `critical_warning` holds the bits of NVMe's field of that name.

    `errors` counts the reads and writes that the disk could not correct, if it keeps that count.
    """

    model: str = ""
    serial: str = ""
    passed: bool = True
    critical_warning: int = 0
    wear_percent: int = 0
    sectors: dict[str, int] = {}
    errors: int | None = None
    failed_self_test: bool = False
    failing_attributes: tuple[str, ...] = ()


class _Status(msgspec.Struct, frozen=True):
    passed: bool = True


class _NvmeLog(msgspec.Struct, frozen=True):
    critical_warning: int = 0
    percentage_used: int = 0
    media_errors: int | None = None


class _Raw(msgspec.Struct, frozen=True):
    string: str = ""  # The numeric value of some disks packs several counters.


class _Attribute(msgspec.Struct, frozen=True):
    id: int = 0
    name: str = ""
    value: int | None = None
    when_failed: str = ""
    raw: _Raw = _Raw()


class _Attributes(msgspec.Struct, frozen=True):
    table: tuple[_Attribute, ...] = ()


class _Statistics(msgspec.Struct, frozen=True):
    pages: tuple[_Attributes, ...] = ()


class _Result(msgspec.Struct, frozen=True):
    value: int = -1
    passed: bool | None = None


class _SelfTest(msgspec.Struct, frozen=True):
    """ATA, NVMe and SCSI each use one of these fields."""

    status: _Result = _Result()
    self_test_result: _Result = _Result()
    result: _Result = _Result()

    def has_failed(self) -> bool:
        nvme, scsi = self.self_test_result.value, self.result.value
        return (
            self.status.passed is False or nvme in NVME_TEST_FAILURES or scsi in SCSI_TEST_FAILURES
        )

    def has_passed(self) -> bool:
        return bool(self.status.passed) or self.self_test_result.value == 0


class _SelfTests(msgspec.Struct, frozen=True):
    table: tuple[_SelfTest | None, ...] = ()


class _ScsiErrors(msgspec.Struct, frozen=True):
    total_uncorrected_errors: int = 0


class _Program(msgspec.Struct, frozen=True):
    messages: tuple[_Raw, ...] = ()


class _Output(msgspec.Struct, frozen=True):
    smartctl: _Program = _Program()
    in_smartctl_database: bool = True
    model_name: str = ""
    scsi_model_name: str = ""
    serial_number: str = ""
    smart_status: _Status | None = None
    nvme_smart_health_information_log: _NvmeLog = _NvmeLog()
    ata_smart_attributes: _Attributes = _Attributes()
    scsi_grown_defect_list: int | None = None
    scsi_percentage_used_endurance_indicator: int = 0
    scsi_error_counter_log: dict[str, _ScsiErrors] = {}
    ata_device_statistics: _Statistics = _Statistics()
    ata_smart_self_test_log: dict[str, _SelfTests] = {}
    nvme_self_test_log: _SelfTests = _SelfTests()
    scsi_self_test_0: _SelfTest | None = None


def _decoded(text: str) -> _Output:
    try:
        return msgspec.json.decode(text, type=_Output)
    except msgspec.DecodeError:
        return _Output(_Program((_Raw("its output is not the JSON of version 7 or later"),)))


def parse(text: str) -> Reading | None:
    """Return None if the output has no health data, as for a sleeping or a virtual disk."""
    output = _decoded(text)
    sectors, nvme = _sectors(output), output.nvme_smart_health_information_log
    if output.smart_status is None and not sectors and not _wear(output):
        return None
    scsi = [each.total_uncorrected_errors for each in output.scsi_error_counter_log.values()]
    failing = (each for each in output.ata_smart_attributes.table if each.when_failed == "now")
    return Reading(
        model=_printable(output.model_name or output.scsi_model_name),
        serial=_printable(output.serial_number),
        passed=output.smart_status is None or output.smart_status.passed,
        critical_warning=nvme.critical_warning,
        wear_percent=_wear(output),
        sectors=sectors,
        errors=sum(scsi) if scsi else nvme.media_errors,
        failed_self_test=_failed_self_test(output),
        failing_attributes=tuple(_printable(each.name) for each in failing),
    )


def _wear(output: _Output) -> int:
    """Return the used percentage of the rated writes. Standard fields precede vendors' attributes."""
    statistics = (each for page in output.ata_device_statistics.pages for each in page.table)
    standard = (
        output.nvme_smart_health_information_log.percentage_used,
        output.scsi_percentage_used_endurance_indicator,
        *(each.value for each in statistics if each.name == "Percentage Used Endurance Indicator"),
    )
    # smartctl guesses the names for an unknown model, whose unused attributes are often 0.
    lowest = 0 if output.in_smartctl_database else 1
    left = (a.value for a in output.ata_smart_attributes.table if (a.id, a.name) in WEAR_ATTRIBUTES)
    least = min([100, *(each for each in left if each is not None and each >= lowest)])
    return next(filter(None, standard), 100 - least)


def _failed_self_test(output: _Output) -> bool:
    """Judge the latest self-test that was neither aborted nor is still running."""
    logs = (*output.ata_smart_self_test_log.values(), output.nvme_self_test_log)
    tests = filter(None, (output.scsi_self_test_0, *(each for log in logs for each in log.table)))
    return next((t.has_failed() for t in tests if t.has_failed() or t.has_passed()), False)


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

    async def read(self, device: str) -> Reading:
        """Raises NoReading. The exit code is ignored, because a failing disk sets it."""
        if device in self._latest and self._latest[device].returncode is None:
            raise NoReading("an earlier smartctl is still waiting for the disk")
        try:
            process = self._latest[device] = await subprocesses.start((*COMMAND, device))
            outcome = await subprocesses.finish(process, TIMEOUT_S, bytes_max=OUTPUT_BYTES_MAX)
        except FileNotFoundError:
            raise NoReading("smartctl is missing, so install smartmontools") from None
        except (OSError, subprocesses.TooMuchOutput) as error:
            raise NoReading(f"cannot run smartctl: {str(error) or 'too much output'}") from None
        if outcome.code is None:
            raise NoReading(f"smartctl did not finish within {TIMEOUT_S:g} s")
        if reading := parse(outcome.output):
            return reading
        if messages := _decoded(outcome.output).smartctl.messages:
            raise NoReading(f"smartctl: {_printable(messages[0].string)}")
        raise NoReading(
            "the disk has no SMART data, as is usual for virtual disks and hardware RAID"
        )
