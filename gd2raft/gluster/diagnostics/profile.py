"""Parses a brick's io-stats output for profile and top. This module does no I/O.

Keys have forms such as "<interval>-<fop number>-hits", where interval -1 covers everything since
startup (observed with 10.3). Latencies are converted from nanoseconds to microseconds.
"""

import re
from collections.abc import Mapping
from typing import Any

from gd2raft.core.volumes.fops import FOPS, UPCALLS

CUMULATIVE = "-1"
_KEY = re.compile(r"(-1|[0-9]+)-(.+)")


def profile_of(output: Mapping[str, str]) -> dict[str, Any]:
    """Return {"cumulative": stats, "interval": stats and `number`}. Either may be missing."""
    parts: dict[str, dict[str, str]] = {}
    for key, value in output.items():
        if match := _KEY.fullmatch(key):
            parts.setdefault(match[1], {})[match[2]] = value
    found: dict[str, Any] = {}
    for number, values in parts.items():
        if number == CUMULATIVE:
            found["cumulative"] = _stats(values)
        else:
            found["interval"] = {"number": int(number), **_stats(values)}
    return found


def _stats(values: Mapping[str, str]) -> dict[str, Any]:
    sizes = sorted(
        {int(k.rpartition("-")[2]) for k in values if re.fullmatch(r"(read|write)-[0-9]+", k)}
    )
    fops = sorted({int(k.partition("-")[0]) for k in values if re.fullmatch(r"[0-9]+-hits", k)})
    return {
        "duration-s": whole(values.get("duration", "")),
        "read-bytes": whole(values.get("total-read", "")),
        "write-bytes": whole(values.get("total-write", "")),
        "blocks": [
            {
                "bytes": size,
                "reads": whole(values.get(f"read-{size}", "")),
                "writes": whole(values.get(f"write-{size}", "")),
            }
            for size in sizes
        ],
        "fops": [_fop(number, values) for number in fops],
        "upcalls": [
            {"name": name, "hits": whole(values[key])}
            for number, name in enumerate(UPCALLS)
            if (key := f"{number}-upcall-hits") in values
        ],
    }


def _fop(number: int, values: Mapping[str, str]) -> dict[str, Any]:
    name = FOPS[number] if number < len(FOPS) else f"FOP{number}"
    times = {
        f"{kind}-us": _microseconds(values.get(f"{number}-{kind}latency", ""))
        for kind in ("avg", "min", "max")
    }
    return {"name": name, "hits": whole(values[f"{number}-hits"]), **times}


def top_of(output: Mapping[str, str]) -> dict[str, Any]:
    """Return {"files": [{path, value}], ...}. `value` is a call count, or MB/s for `-perf`."""
    files = []
    for i in range(1, whole(output.get("members", "")) + 1):
        file: dict[str, Any] = {
            "path": output.get(f"filename-{i}", ""),
            "value": whole(output.get(f"value-{i}", "")),
        }
        if seconds := whole(output.get(f"time-sec-{i}", "")):
            file["at"] = seconds
        files.append(file)
    found: dict[str, Any] = {"files": files}
    for key, name in (("current-open", "open-now"), ("max-open", "open-max")):
        if key in output:
            found[name] = whole(output[key])
    if "max-openfd-time" in output:
        found["open-max-at"] = output["max-openfd-time"]
    return found


def whole(text: str) -> int:
    return int(text) if text.isascii() and text.isdigit() and len(text) <= 19 else 0


def _decimal(text: str) -> float:
    try:
        return float(text)
    except ValueError:
        return 0.0


def _microseconds(text: str) -> float:
    return round(_decimal(text) / 1000, 2)
