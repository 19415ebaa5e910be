"""Handles `gluster volume profile` and `gluster volume top`."""

from collections.abc import Callable, Mapping
from typing import Any

from gd2raft.core.volumes.fops import FOPS, UPCALLS
from gd2raft.gluster_cli.call import GlusterCall, Refusal
from gd2raft.gluster_cli.volume_changes import change
from gd2raft.gluster_cli.wire import Values
from gd2raft.rest.v1.diagnostics import BrickAnswer

START, STOP, INFO, TOP = 1, 2, 3, 4
INFOS = {1: "info", 2: "info-incremental", 3: "info-cumulative", 4: "info-clear"}
TOPS = {
    0: "clear",
    1: "open",
    2: "read",
    3: "write",
    4: "opendir",
    5: "readdir",
    6: "read-perf",
    7: "write-perf",
}


async def profile(call: GlusterCall) -> Values:
    what = call.number("op")
    if what in (START, STOP):
        return await change(call, "profile/start" if what == START else "profile/stop", {})
    if what == TOP:
        return await top(call)
    if what != INFO:
        raise Refusal(
            f"gd2raft does not support profile operation {what}; use `gd2 volume profile` instead"
        )
    option = INFOS.get(call.number("info-op", 1), "info")
    if call.number("peek"):
        option += "-peek"
    path = "/v1/volumes/{volume}/profile/{option}"
    found: list[BrickAnswer] = await call.get(path, option=option)
    return by_brick(found, lambda one: counted(one, option))


def by_brick(found: list[BrickAnswer], row: Callable[[BrickAnswer], Values]) -> Values:
    rows = [row(one) for one in found if not one.error]  # glusterd also omits failed bricks.
    return {"count": str(len(rows))} | {
        f"{number}-{key}": value
        for number, each in enumerate(rows, 1)
        for key, value in each.items()
    }


def counted(one: BrickAnswer, option: str) -> Values:
    row = {"brick": f"{one.info.host}:{one.info.path}"}
    if option.startswith("info-clear"):
        return {**row, "stats-cleared": "1"}
    if (since_start := one.details.get("cumulative")) is not None:
        row |= {"cumulative": "-1", **stats("-1", since_start)}
    if (interval := one.details.get("interval")) is not None:
        number = str(interval["number"])
        row |= {"interval": number, **stats(number, interval)}
    return row


def stats(interval: str, found: Mapping[str, Any]) -> Values:
    """Return one interval's entries, with latencies in nanoseconds as `gluster` expects."""
    row = {
        "duration": found["duration-s"],
        "total-read": found["read-bytes"],
        "total-write": found["write-bytes"],
    }
    for block in found["blocks"]:
        row |= {
            f"read-{block['bytes']}": block["reads"],
            f"write-{block['bytes']}": block["writes"],
        }
    for fop in found["fops"]:
        number = FOPS.index(fop["name"]) if fop["name"] in FOPS else fop["name"][len("FOP") :]
        row[f"{number}-hits"] = fop["hits"]
        for kind in ("avg", "min", "max"):
            row[f"{number}-{kind}latency"] = f"{fop[f'{kind}-us'] * 1000:.6f}"
    for upcall in found.get("upcalls", ()):
        row[f"{UPCALLS.index(upcall['name'])}-upcall-hits"] = upcall["hits"]
    return {f"{interval}-{key}": str(value) for key, value in row.items()}


async def top(call: GlusterCall) -> Values:
    number = call.number("top-op")
    if (what := TOPS.get(number)) is None:
        raise Refusal(
            f"gd2raft does not support top operation {number}; use `gd2 volume top` instead"
        )
    query = {"count": str(call.number("list-cnt", 100))}
    if brick := call.values.get("brick"):
        query["brick"] = brick
    if blocks := call.number("blk-cnt"):
        query |= {"bs": str(call.number("blk-size")), "blocks": str(blocks)}
    found: list[BrickAnswer] = await call.get("/v1/volumes/{volume}/top/{of}", query, of=what)
    return by_brick(found, lambda one: busiest(one, number))


def busiest(one: BrickAnswer, number: int) -> Values:
    row = {"brick": f"{one.info.host}:{one.info.path}", "top-op": str(number)}
    if number == 0:
        return {**row, "stats-cleared": "1"}
    found, files = one.details, one.details.get("files", [])
    row["members"] = str(len(files))
    for n, file in enumerate(files, 1):
        row |= {f"filename-{n}": file["path"], f"value-{n}": str(file["value"])}
        if "at" in file:
            row |= {f"time-sec-{n}": str(file["at"]), f"time-usec-{n}": "0"}
    if "open-now" in found:
        row |= {
            "current-open": str(found["open-now"]),
            "max-open": str(found.get("open-max", 0)),
            "max-openfd-time": str(found.get("open-max-at", "N/A")),
        }
    if "throughput-mb-s" in found:
        row |= {
            "throughput": f"{found['throughput-mb-s']:f}",
            "time": f"{found['time-s'] * 1e6:f}",
        }
    return row
