"""Parse durations and format elapsed times. This module performs no I/O."""

import re
from datetime import datetime

from gd2cli.words import WordError

UNITS_S = {"s": 1, "m": 60, "h": 3600, "d": 86400, "w": 7 * 86400}


def parse_duration(name: str, text: str) -> int:
    """Return a duration in seconds, or raise WordError.

    >>> parse_duration("for", "2h"), parse_duration("for", "1d12h")
    (7200, 129600)
    """
    parts = re.findall(r"(\d{1,9})([smhdw])", text)
    if not parts or "".join(number + unit for number, unit in parts) != text:
        raise WordError(
            f"{name} {text!r} is not a time", "give a duration, for example 30m, 2h or 7d"
        )
    return sum(int(number) * UNITS_S[unit] for number, unit in parts)


def ago(timestamp: str | None, now: float) -> str:
    """Format the time elapsed since a timestamp, or return "" if there is no timestamp.

    >>> ago("1970-01-01T00:00:00Z", 7300.0), ago(None, 0.0)
    ('2 h', '')
    """
    if not timestamp:
        return ""
    return duration(max(0.0, now - datetime.fromisoformat(timestamp).timestamp()))


def duration(seconds: float, least: int = 1) -> str:
    """Format a time in the largest unit of which it has at least `least`.

    >>> duration(7000), duration(7000, least=3)
    ('1 h', '116 min')
    """
    for unit, name in ((86400, "d"), (3600, "h"), (60, "min")):
        if seconds >= least * unit:
            return f"{int(seconds / unit)} {name}"
    return f"{int(seconds)} s"
