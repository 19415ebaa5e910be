"""The check schedule in the pool file of `gd2 apply`. This module performs no I/O."""

from collections.abc import Iterator
from typing import Annotated, Any, Literal

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.plan import View
from gd2raft.core.pool_file import Action, Entry, VolumeSection, described, located
from gd2raft.core.volumes.schedules import offset_of, time_of
from gd2raft.features.check import records
from gd2raft.features.check.commands import CheckSchedule, CheckUnschedule

Period = Literal["never", "hourly", "daily", "weekly", "monthly"]


class CheckScheduleEntry(Entry, frozen=True, kw_only=True):
    quick: Annotated[Period, described("How often names and attributes are compared.")] = "never"
    deep: Annotated[Period, described("How often contents are compared too.")] = "never"
    at: Annotated[str, described("The time of day, as HH:MM in UTC.")] = "00:00"
    repair: Annotated[bool, described("Repair whatever has a proven good copy.")] = False
    rate_limit_mib: Annotated[
        int, described("MiB per second for each brick, or 0 for no limit.")
    ] = records.DEFAULT_RATE >> 20


def _export(view: View, volume: model.Volume) -> CheckScheduleEntry | None:
    if (found := records.schedule_of(view, volume.name)) is None:
        return None
    periods: dict[str, Any] = {"quick": found.quick or "never", "deep": found.deep or "never"}
    return CheckScheduleEntry(
        **periods, at=time_of(found.offset_s), repair=found.repair, rate_limit_mib=found.rate >> 20
    )


def _actions(view: View, volume: model.Volume, wanted: CheckScheduleEntry) -> Iterator[Action]:
    with located("at"):
        wanted = replace(wanted, at=time_of(offset_of(wanted.at)))
    current = _export(view, volume)
    words = ["volume", "check", volume.name, "schedule"]
    periods = {d: p for d, p in (("quick", wanted.quick), ("deep", wanted.deep)) if p != "never"}
    if not periods:
        if current is not None:
            yield Action(CheckUnschedule(volume=volume.name), (*words, "off"))
    elif wanted != current:
        request = CheckSchedule(
            volume=volume.name,
            quick=periods.get("quick", ""),
            deep=periods.get("deep", ""),
            at=wanted.at,
            repair=wanted.repair,
            rate_limit=wanted.rate_limit_mib << 20,
        )
        words += [*(word for pair in periods.items() for word in pair), "--at", wanted.at]
        words += ["--rate-limit", f"{wanted.rate_limit_mib}MiB" if wanted.rate_limit_mib else "off"]
        if wanted.repair:
            words.append("--repair")
        yield Action(request, tuple(words))


SECTION = VolumeSection(
    key="check-schedule",
    type=CheckScheduleEntry,
    summary="Regular checks of the volume. An empty mapping removes the schedule.",
    export=_export,
    actions=_actions,
)
