"""Replaces the steps by which pools up to level 4 cloned bricks, in records that can still undo them.

Nothing runs the steps of an interrupted transaction again, so each is replaced by a current step with
the same undo. It keeps its position, because a transaction counts its undone steps by position.
"""

from collections.abc import Iterator
from typing import Any

import msgspec
from msgspec.structs import replace

from gd2raft.commands.disk_copies import PAUSE_BRICK, MakeCopy
from gd2raft.commands.step_kinds import MAKE_STORAGE
from gd2raft.conversions.old_records import readable
from gd2raft.core import model
from gd2raft.core.plan import Step
from gd2raft.core.storage.devices import BRICK_DIRECTORY
from gd2raft.core.storage.disk_copies import DiskCopy
from gd2raft.core.transactions.phases import Leftover, Transaction, Undo, plan_fields

FREEZE, COPY, THAW = "storage.freeze", "storage.copy", "storage.thaw"


def converted(view: model.View) -> Iterator[tuple[str, model.Record]]:
    """Yield the keys and the new records of the transactions and leftovers with an old step."""
    for key, transaction in readable(view, model.TRANSACTIONS, Transaction):
        if transaction.command != "volume-clone":
            continue
        old = transaction.decoded_plan()
        before = tuple(tuple(map(_step, barrier)) for barrier in old.before)
        if before != old.before:
            fields = {"plan": {}, "packed": ""} | plan_fields(replace(old, before=before))
            yield key, replace(transaction, **fields)
    for key, leftover in readable(view, model.LEFTOVERS, Leftover):
        undos = tuple(map(_undo, leftover.undo))
        if undos != leftover.undo:
            yield key, replace(leftover, undo=undos)


def _step(step: Step) -> Step:
    kind, arguments = _successor(step.kind, step.arguments)
    return replace(step, kind=kind, arguments=arguments)


def _undo(undo: Undo) -> Undo:
    kind, arguments = _successor(undo.kind, undo.arguments)
    return replace(undo, kind=kind, arguments=arguments)


def _successor(kind: str, arguments: dict[str, Any]) -> tuple[str, dict[str, Any]]:
    if kind == FREEZE:
        source = f"{arguments['mount']}/{BRICK_DIRECTORY}"
        copy = DiskCopy(
            id=arguments["brick"], peer_id="", owner="a clone", volume="", source=source
        )
        return PAUSE_BRICK.name, msgspec.to_builtins(MakeCopy(copy=copy))
    if kind in (COPY, THAW):
        return MAKE_STORAGE.name, {
            name: value for name, value in arguments.items() if name != "source"
        }
    return kind, arguments
