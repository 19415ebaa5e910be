"""Volume records of a given shape, and a peer whose queries of disks have prepared answers."""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import msgspec
from msgspec.structs import replace
from pool_kit import Pool, peer_id

from gd2raft.commands.plan_effects import effects_of
from gd2raft.core import model
from gd2raft.core.guards.consent import NONE, Consent, settle
from gd2raft.core.monitoring import conditions
from gd2raft.core.plan import Plan
from gd2raft.core.transactions.simulation import view_after
from gd2raft.daemon.admission.guards import Guards
from gd2raft.extension.rule import Caller, Rule
from gd2raft.queries.kind import Answered


def brick(number: int, **fields: Any) -> model.Brick:
    """Return the brick with the id bNUMBER, whose name is nodeNUMBER:/bNUMBER."""
    plain = model.Brick(
        id=f"b{number}", peer_id=peer_id(number), path=f"/b{number}", index=number - 1
    )
    return replace(plain, **fields)


def shaped(
    kind: str = "replicate", width: int = 3, sets: int = 1, arbiter: bool = False, **fields: Any
) -> model.Volume:
    """Return the started volume v. A dispersed set has a third of its bricks as redundancy."""
    subvols = []
    for first in range(1, sets * width + 1, width):
        bricks = [brick(number) for number in range(first, first + width)]
        if arbiter:
            bricks[-1] = replace(bricks[-1], type=model.BrickType.ARBITER)
        subvols.append(
            model.Subvolume(
                type=model.SubvolumeType(kind),
                bricks=tuple(bricks),
                replica_count=width if kind == "replicate" else 0,
                arbiter_count=int(arbiter),
                disperse_count=width if kind == "disperse" else 0,
                redundancy_count=width // 3 if kind == "disperse" else 0,
            )
        )
    secrets: dict[str, Any] = {"username": "user", "password": "password"}
    volume = model.Volume(
        id="v-id", name="v", state=model.VolumeState.STARTED, subvols=tuple(subvols), **secrets
    )
    return replace(volume, **fields)


def with_brick(volume: model.Volume, old_id: str, **fields: Any) -> model.Volume:
    return volume.with_bricks(lambda each: replace(each, **fields) if each.id == old_id else each)


def replaced(volume: model.Volume, old: int = 3, new: int = 7, **fields: Any) -> model.Volume:
    """Return the volume after `replace-brick`."""
    successor = {"id": f"b{new}", "peer_id": peer_id(new), "path": f"/b{new}"}
    return with_brick(volume, f"b{old}", **(successor | fields))


def shrinking(volume: model.Volume, *numbers: int) -> model.Volume:
    """Return the volume after `remove-brick start`."""
    for number in numbers:
        volume = with_brick(volume, f"b{number}", decommissioned=True)
    return volume


def report(pool: Pool, owner: str, code: str, name: str = "", **fields: Any) -> None:
    """Store another condition of a peer, or of the leader."""
    added = conditions.Condition(code=code, name=name, **fields)
    found = (*conditions.stored(pool.view(), owner).found, added)
    pool.store(conditions.key_of(owner), conditions.Conditions(found=found))


def report_brick(pool: Pool, number: int, code: str, **fields: Any) -> None:
    report(pool, peer_id(number), code, f"/b{number}", brick=f"b{number}", volume="v", **fields)


def report_offline(pool: Pool, number: int, since: float = 0.0) -> None:
    report(pool, conditions.POOL, "PEER_OFFLINE", peer_id(number), since=since)


class Initiator:
    """Applies rules. `disks` has the answers by brick number, and other bricks are silent."""

    def __init__(self, rules: Iterable[Rule], disks: Mapping[int, msgspec.Struct]) -> None:
        self.pool = Pool(8)
        self.rules = rules
        self.disks = disks
        self.asked: list[Mapping[str, Any]] = []

    def view(self) -> model.View:
        return self.pool.view()

    async def query_peers(
        self,
        _: object,
        query: str,
        arguments: Mapping[str, Any],
        *,
        peers: Sequence[str],
        **__: Any,
    ) -> dict[str, Answered]:
        self.asked.append(arguments)
        answer = self.disks.get(int(arguments["path"].removeprefix("/b")))
        if answer is None:
            return {peers[0]: Answered(error="no answer")}
        return {peers[0]: Answered(value=msgspec.to_builtins(answer))}

    def check(self, plan: Plan, consent: Consent = NONE) -> list[str]:
        """Return the warnings of the rules about a plan. Raises Refused."""
        context: Any = self
        view = self.view()
        caller = Caller(later=view_after(view, plan), consent=consent)
        found = asyncio.run(
            Guards(self.rules).examine(context, plan, effects_of(view, plan), caller)
        )
        return settle(view, found, consent).warnings
