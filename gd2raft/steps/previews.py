"""Checks a peer's disks for a dry run, with the read-only part of the steps that would use them."""

import os
import uuid
from collections.abc import Awaitable, Callable
from typing import Any

import msgspec

from gd2raft.commands.disk_copies import RESTORE_BRICK
from gd2raft.commands.step_kinds import (
    BRICK_REDUNDANT,
    PREPARE_BRICK,
    SET_UP_DEVICE,
    BrickRedundant,
    PrepareBrick,
    SetUpDevice,
)
from gd2raft.core.plan import Refused, Step, StepKind
from gd2raft.devices import lvm
from gd2raft.devices.run_command import ProvisionFailed
from gd2raft.gluster.diagnostics.query import DiskQuery
from gd2raft.gluster.evidence.open_files import Inquirer
from gd2raft.steps import brick_contents, brick_paths, brick_redundant, copy_steps
from gd2raft.steps.step import Facts, StepFailed, StepRefused
from gd2raft.steps.threads import in_thread

CHECK_S = 10.0


class Question(msgspec.Struct, frozen=True):
    step: str
    arguments: dict[str, Any]


class Verdict(msgspec.Struct, frozen=True):
    """`problem` is empty if the step would be accepted. `facts` estimates what it would return."""

    problem: str = ""
    hint: str = ""
    facts: dict[str, Any] = {}


def _brick(brick: PrepareBrick) -> Facts:
    path = brick.path
    if brick.provisioned:
        return {}
    is_ours = brick_paths.volume_id_of(path) == uuid.UUID(brick.volume_id).bytes
    if brick.empty and not (is_ours and brick.keep):
        brick_contents.check_empty(path, strict=not brick.force)
    if is_ours:
        return {}
    brick_paths.check_no_state(path)
    if not (brick.reuse or brick.force):
        brick_paths.check_free(path)
    brick_paths.check_directory(
        path, create=brick.create_folder, allow_root=brick.allow_root, allow_mount=brick.allow_mount
    )
    return {}


def _device(device: SetUpDevice) -> Facts:
    if device.provisioner == "lvm":
        lvm.check_disk(device.path)
        lvm.check_size(device.path)
        with open(device.path, "rb", buffering=0) as disk:
            return {"size": disk.seek(0, os.SEEK_END)}
    if not os.path.isdir(device.path):
        raise StepRefused(
            f"{device.path} is not a directory", hint="create it, or correct the path"
        )
    found = os.statvfs(device.path)
    return {"size": device.size or found.f_bavail * found.f_frsize}


CHECKS: dict[str, tuple[StepKind[Any], Callable[[Any], Awaitable[Facts]]]] = {
    PREPARE_BRICK.name: (PREPARE_BRICK, lambda brick: in_thread(_brick, brick)),
    SET_UP_DEVICE.name: (SET_UP_DEVICE, lambda device: in_thread(_device, device)),
    RESTORE_BRICK.name: (RESTORE_BRICK, copy_steps.preview_restore),
}


async def _answer(question: Question) -> Verdict:
    if question.step not in CHECKS:  # A later version may check more steps.
        return Verdict()
    kind, check = CHECKS[question.step]
    try:
        arguments = msgspec.convert(question.arguments, kind.arguments)
        return Verdict(facts=await check(arguments))
    except (StepFailed, ProvisionFailed) as error:
        return Verdict(str(error), error.hint)
    except OSError as error:
        return Verdict(f"cannot inspect {error.filename}: {error.strerror}", "check its disk")


QUERY = DiskQuery("step-preview", _answer, Question)


async def check(context: Inquirer, step: Step) -> Facts:
    """Return the facts that a step would supply, or raise Refused if its peer would refuse it."""
    if step.kind == BRICK_REDUNDANT.name:
        await brick_redundant.check_damage(context, msgspec.convert(step.arguments, BrickRedundant))
    if step.kind not in CHECKS:
        return {}
    question = Question(step.kind, step.arguments)
    replies = await QUERY.send(context, None, question, peers=[step.peer_id], timeout_s=CHECK_S)
    if replies.failures:  # The peer has not joined yet, or runs an older version.
        return {}
    if (verdict := replies.values[step.peer_id]).problem:
        host = context.view().host(step.peer_id)
        raise Refused(f"peer {host}: {verdict.problem}", hint=verdict.hint, code="step-failed")
    return verdict.facts
