"""Describes the progress of a brick that self-heal is filling."""

from typing import Any

from gd2cli.output.tables import size
from gd2cli.times import duration


def is_being_compared(refill: dict[str, Any]) -> bool:
    """Return whether self-heal has finished with a brick."""
    if not refill.get("uncompared"):
        return False
    return bool(refill["fraction"] >= 1 or refill["files-compared"] or refill["obstacle"])


def refill_text(refill: dict[str, Any]) -> str:
    """Put the time first, because a narrow terminal cuts off the end of a progress bar's text."""
    if is_being_compared(refill):
        compared = f"comparing the new brick with the others, {refill['files-compared']:,} files"
        return f"waiting, {refill['obstacle']}" if refill["obstacle"] else compared
    left_s = refill["time-left-s"]
    pace = "waiting, " if refill["waiting"] else f"{duration(left_s, 3)} left, " if left_s else ""
    of = "of about" if refill["estimated"] else "of"
    data = f", {size(refill['size-done'])} {of} {size(refill['size'])}" if refill["size"] else ""
    return f"{pace}{refill['files-done']:,} {of} {refill['files']:,} files{data}"
