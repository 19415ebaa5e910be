"""Handles `gluster volume heal`.

For `heal info` and `heal split-brain`, `gluster` runs glfsheal, which only fetches a volfile.
"""

from collections.abc import Awaitable, Callable, Mapping
from functools import partial

from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.copies.heal_blockers import SELF_HEAL_OPTIONS
from gd2raft.core.options.option_values import truth
from gd2raft.gluster_cli.call import GlusterCall, Refusal
from gd2raft.gluster_cli.volume_changes import change
from gd2raft.gluster_cli.wire import Values
from gd2raft.gluster_cli.words import SHD_OFF
from gd2raft.rest.schemas import BrickStatus
from gd2raft.rest.v1.self_heal import HealCount, HealStatistics


async def heal(call: GlusterCall) -> Values:
    what = call.number("heal-op")
    if (run := OPERATIONS.get(what)) is None:
        raise Refusal(
            f"gd2raft does not support heal operation {what}; use `gd2 volume heal` instead"
        )
    if run in (statistics, count, count_of_set):
        check_crawled(lookup.started_volume(call.view(), call.text("volname")))
    return await run(call)


def check_crawled(volume: model.Volume) -> None:
    """Refuse, as glusterd does, unless the volume is replicated and has a self-heal daemon."""
    option = SELF_HEAL_OPTIONS.get(volume.kind)
    if option is None or not truth(volume.options.get(option, "on")):
        raise Refusal(SHD_OFF.format(volname=volume.name))
    if volume.kind != "replicate":
        raise Refusal(
            "This command is supported for only volume of replicated type. "
            f"Volume {volume.name} is not of type replicate"
        )


async def launch(kind: str, call: GlusterCall) -> Values:
    await call.change("POST", "/v1/volumes/{volume}/heal", query={"type": kind})
    return {}


async def switch(value: str, call: GlusterCall) -> Values:
    volume = lookup.volume(call.view(), call.text("volname"))
    if (option := SELF_HEAL_OPTIONS.get(volume.kind)) is None:
        raise Refusal("operation failed", 0)
    return await change(call, "options", {"options": {option: value}})


async def granular(value: str, call: GlusterCall) -> Values:
    if lookup.volume(call.view(), call.text("volname")).kind != "replicate":
        raise Refusal("operation failed", 0)
    return await change(call, "options", {"options": {"cluster.granular-entry-heal": value}})


async def count(call: GlusterCall) -> Values:
    return await counted(call, await call.get("/v1/volumes/{volume}/heal-count"))


async def count_of_set(call: GlusterCall) -> Values:
    """Return the heal counts of the replica set that contains the given brick."""
    name = call.text("volname")
    found: list[HealCount] = await call.get("/v1/volumes/{volume}/heal-count", volume=name)
    host, path = call.text("per-replica-cmd-hostname"), call.text("per-replica-cmd-path")
    volume, owner = lookup.volume(call.view(), name), call.view().find_owner(host)
    wanted = (owner.id if owner else "", path)
    sets = [s for s in volume.subvols if wanted in [(b.peer_id, b.path) for b in s.bricks]]
    if not sets:
        raise Refusal(f"{host}:{path} is not a brick of volume {name}")
    ids = {b.id for b in sets[0].bricks}
    return await counted(call, [one for one in found if one.info.id in ids])


async def counted(call: GlusterCall, found: list[HealCount]) -> Values:
    bricks: list[BrickStatus] = await call.get("/v1/volumes/{volume}/bricks")
    online = {brick.info.id for brick in bricks if brick.online}
    rows: dict[str, str] = {"count": str(len(found))}
    for number, one in enumerate(found):
        rows |= {f"{number}-hostname": one.info.host, f"{number}-path": one.info.path}
        if one.entries is None or one.info.id not in online:
            rows[f"{number}-status"] = "Brick is not connected"
        else:
            rows[f"{number}-hardlinks"] = str(one.entries)
    return rows


async def statistics(call: GlusterCall) -> Values:
    """Return the crawl statistics of the self-heal daemons."""
    found: list[HealStatistics] = await call.get("/v1/volumes/{volume}/heal-statistics")
    rows: dict[str, str] = {"count": str(len(found))}
    for number, one in enumerate(found):
        rows |= {f"{number}-hostname": one.info.host, f"{number}-path": one.info.path}
        if one.error:
            rows[f"{number}-status"] = one.error
            continue
        rows[f"statistics-{number}-count"] = str(len(one.crawls))
        for n, crawl in enumerate(one.crawls):
            rows |= {
                f"statistics_crawl_type-{number}-{n}": crawl.type,
                f"statistics_healed_cnt-{number}-{n}": str(crawl.healed),
                f"statistics_sb_cnt-{number}-{n}": str(crawl.split_brain),
                f"statistics_heal_failed_cnt-{number}-{n}": str(crawl.failed),
                f"statistics_strt_time-{number}-{n}": f"{crawl.began}\n",
                f"statistics_inprogress-{number}-{n}": "1" if crawl.in_progress else "0",
            }
            if not crawl.in_progress:
                rows[f"statistics_end_time-{number}-{n}"] = f"{crawl.ended}\n"
    return rows


OPERATIONS: Mapping[int, Callable[[GlusterCall], Awaitable[Values]]] = {
    1: partial(launch, "index"),
    2: partial(launch, "full"),
    7: statistics,
    8: count,
    9: count_of_set,
    12: partial(switch, "enable"),
    13: partial(switch, "disable"),
    15: partial(granular, "enable"),
    16: partial(granular, "disable"),
}
