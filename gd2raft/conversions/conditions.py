"""Gives the health conditions of releases up to 0.8.0 the fields that were only in their text."""

from collections.abc import Iterator

from msgspec.structs import replace

from gd2raft.conversions.old_records import readable
from gd2raft.core import model
from gd2raft.core.monitoring.conditions import FOUND, Condition, Conditions, Reason


def converted(view: model.View) -> Iterator[tuple[str, model.Record]]:
    """Yield the keys and the new records of the peers that have an old condition."""
    for key, old in readable(view, FOUND, Conditions):
        found = tuple(map(_with_fields, old.found))
        if found != old.found:
            yield key, replace(old, found=found)


def _with_fields(condition: Condition) -> Condition:
    why = condition.why
    if condition.code == "BRICK_FULL" and not condition.percent:
        number = why.partition(" ")[0]
        return replace(condition, percent=int(number) if number.isdigit() else 0)
    if condition.code not in ("BRICK_OFFLINE", "SERVICE_OFFLINE") or condition.reason:
        return condition
    if why.startswith("it was stopped with a signal"):
        return replace(condition, reason=Reason.STOPPED)
    if why.endswith("its disk is not mounted or was replaced"):
        return replace(condition, reason=Reason.NO_DISK)
    return condition
