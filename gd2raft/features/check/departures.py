"""Updates the records of checks when a peer is detached or replaced."""

from collections.abc import Iterator

from msgspec.structs import replace

from gd2raft.core import model, plan
from gd2raft.core.amend import Departure, on_departure
from gd2raft.features.check import records


def _follow(view: plan.View, gone: Departure) -> Iterator[plan.Change]:
    """End the peer's runs, which would block all later ones, and pass its crash on with its disks."""

    def passed_on(crashed: tuple[str, ...]) -> tuple[str, ...]:
        return tuple(filter(None, (gone.successor if p == gone.peer_id else p for p in crashed)))

    for run in model.read_all(view.glance.reader, records.RUNS, records.Run):
        changed = run
        if run.is_running and run.peer_id == gone.peer_id:
            why = "the peer that ran it has left the pool"
            progress = replace(run.progress.with_gap(why), ended=run.progress.started, waiting="")
            changed = replace(run, stopping=why, progress=progress)
        if not changed.is_running:  # A run on another peer is written only by that peer.
            changed = replace(changed, crashed=passed_on(run.crashed))
        if changed != run:
            yield plan.put(view, records.RUNS + run.volume, changed)
    for due in model.read_all(view.glance.reader, records.DUE, records.Due):
        if gone.peer_id in due.crashed:
            moved = replace(due, crashed=passed_on(due.crashed))
            yield plan.put(view, records.DUE + due.volume, moved)


AMENDMENTS = on_departure(_follow)
