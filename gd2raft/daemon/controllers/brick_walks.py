"""Continues this peer's walks over bricks, and deletes those that nothing needs any more."""

import asyncio
from functools import partial
from typing import Any

import msgspec
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.transactions.phases import StepProblem
from gd2raft.core.transactions.walks import WALKS, Walk
from gd2raft.daemon.step_context import DaemonStepContext, StepDependencies
from gd2raft.extension.controller import AnyController, Controller, Key, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.steps import calling, walking
from gd2raft.steps.step import Facts, StepContext, StepFailed, StepRefused


def _keys(context: FeatureContext, subject: str) -> list[Key]:
    is_own = subject.startswith(context.peer_id)
    walk = model.read(context.store, WALKS + subject, Walk) if is_own else None
    return [Key(subject, walk.path, walk.started)] if walk and walk.step and not walk.ended else []


async def _continue(steps: StepDependencies, context: FeatureContext, key: Key) -> None:
    stored = model.read(context.store, WALKS + key.subject, Walk)
    assert stored is not None and stored.step is not None
    walk, code = stored, steps.steps[stored.step.kind]
    arguments = msgspec.convert(stored.step.arguments, code.kind.arguments)

    async def to_end(step_context: StepContext, arguments: Any) -> Facts:
        nonlocal walk
        assert isinstance(code.do, walking.Walker)
        walk = await code.do.continue_unlocked(step_context, arguments, walk)
        return {}

    try:
        step_context = DaemonStepContext(steps, walk.transaction)
        await calling.call(replace(code, do=to_end), step_context, arguments, undo=False)
    except StepFailed as error:
        problem = StepProblem(
            peer_id=walk.peer_id,
            host=context.view().host(walk.peer_id),
            step=code.kind.name,
            error=str(error),
            hint=error.hint,
            refused=isinstance(error, StepRefused),
            kind=error.kind,
            path=error.path,
        )
        walk = replace(walk, ended=True, problem=problem)
    while not await walking.save(context, walk):  # noqa: ASYNC110
        await asyncio.sleep(walking.RETRY_S)


async def _remove_orphans(context: FeatureContext) -> None:
    stored = model.read_all(context.store, WALKS, Walk)
    await walking.remove(context, *(walk.key for walk in stored if walk.is_orphan(context.store)))


def controllers(steps: StepDependencies) -> tuple[AnyController, ...]:
    return (
        KeyedController(
            name="walks over bricks",
            keys=_keys,
            reconcile=partial(_continue, steps),
            watches=(WALKS,),
        ),
        Controller(
            name="clean-up of walks",
            reconcile=_remove_orphans,
            watches=(WALKS, model.TRANSACTIONS),
            is_relevant=lambda context, _: bool(context.store.list(WALKS, limit=1)),
            leader_only=True,
        ),
    )
