"""Describes the progress of a brick that self-heal is filling."""

from __future__ import annotations

from typing import Any

from gd2cli.output.tables import size
from gd2cli.times import duration


def refill_text(refill: dict[str, Any]) -> str:
    """Put the time first, because a narrow terminal cuts off the end of a progress bar's text."""
    left_s = refill["time-left-s"]
    pace = "waiting, " if refill["waiting"] else f"{duration(left_s, 3)} left, " if left_s else ""
    of = "of about" if refill["estimated"] else "of"
    data = f", {size(refill['size-done'])} {of} {size(refill['size'])}" if refill["size"] else ""
    return f"{pace}{refill['files-done']:,} {of} {refill['files']:,} files{data}"
