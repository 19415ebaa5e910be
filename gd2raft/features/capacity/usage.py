"""The route that accounts for each volume: its space, growth, snapshots and latest check."""

import time
from collections.abc import Mapping
from datetime import datetime

from gd2raft.beside_loop import beside_loop
from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.volumes.brick_facts import SizeInfo
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.features.capacity import figures
from gd2raft.features.capacity.disks import ONLY_BRICKS, QUERY, QUERY_S, Reported
from gd2raft.features.check import records as checks
from gd2raft.features.quota import records as quotas
from gd2raft.features.snapshot import records as snapshots
from gd2raft.gluster.brick_status import copy_sets, set_size, shares_of, total_size
from gd2raft.queries.kind import Answered
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import READ, VOLUME, Routes
from gd2raft.rest.schemas import Shape
from gd2raft.rest.v1.check_schemas import moment

ROUTES = Routes()


class VolumeUsage(Shape, frozen=True, kw_only=True):
    """The account of one volume. Sizes are in bytes, and count each file once.

    `size` is what `df` shows on a client, unless the volume has a `quota` on its root.
    `complete` is false if a set of bricks did not report, so that the sizes are too small.
    `growth-per-day` is the average of the last week, or null during the first day.

    `held-by-snapshots` is in addition to `size.used`, as of `snapshots-measured`. It is null if it
    cannot be measured, as on btrfs or in a thin pool that has other volumes.
    `last-good-snapshot` is the time of the newest one from which all files can be read.
    `last-good-check` is the end of the last complete check, or null while `problems` are known.
    """

    name: str
    state: model.VolumeState
    size: SizeInfo
    complete: bool
    quota: int | None
    growth_per_day: int | None
    snapshots: int
    held_by_snapshots: int | None
    snapshots_measured: datetime | None
    last_good_snapshot: datetime | None
    last_good_check: datetime | None
    problems: int


@ROUTES.read("GET /v1/usage", "usage", list[VolumeUsage], parameters=(*READ, VOLUME), errors=(404,))
async def usage(call: Call) -> Reply:
    """Show each volume's space, its growth, and its last good snapshot and check."""
    view = call.frozen_view()
    volumes, peers = await beside_loop(_chosen, view, call.query.get("volume"))
    answers = await call.query_peers(None, QUERY.name, ONLY_BRICKS, peers=peers, timeout_s=QUERY_S)
    return await beside_loop(_report, view, volumes, answers)


def _chosen(view: model.View, name: str | None) -> tuple[list[model.Volume], list[str]]:
    volumes = list(view.volumes()) if name is None else [lookup.volume(view, name)]
    return volumes, sorted({peer for volume in volumes for peer in volume.peer_ids()})


def _report(
    view: model.View, volumes: list[model.Volume], answers: Mapping[str, Answered]
) -> Reply:
    reported = Reported(QUERY.decode(answers).values.values())
    return Reply(body=[_of_volume(view, volume, reported) for volume in volumes])


def _of_volume(view: model.View, volume: model.Volume, reported: Reported) -> VolumeUsage:
    facts = reported.facts_of(volume)
    shares = shares_of(view, volume, facts)
    sets = [set_size(bricks, data, shares) for bricks, data in copy_sets(volume)]
    count, held = len(view.snapshot_names(volume.name)), reported.held.get(volume.name, [])
    good = snapshots.last_good(view, volume.name) if count else None
    run = checks.run_of(view, volume.name)
    problems = run.standing.problem_count if run else 0
    root = quotas.find(view, volume.name, ROOT_GFID) if quotas.is_on(volume) else None
    return VolumeUsage(
        name=volume.name,
        state=volume.state,
        size=total_size(sets),
        complete=all(size.capacity for size in sets),
        quota=root.usage.hard if root and root.usage else None,
        growth_per_day=figures.growth_per_day(volume, facts, shares, reported.oldest, time.time()),
        snapshots=count,
        held_by_snapshots=figures.held_by_snapshots(volume, held) if count else 0,
        snapshots_measured=moment(min((each.measured for each in held), default=0.0)),
        last_good_snapshot=moment(good.created) if good else None,
        last_good_check=moment(run.checked) if run and not problems else None,
        problems=problems,
    )
