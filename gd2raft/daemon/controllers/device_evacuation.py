"""Moves bricks off failed devices, one after the other, by replace-brick; the peer that leads does
it.

Nothing of it is remembered but in the state: a device is `failed`, a new brick is `filling` until
self-heal has nothing left to do for it. So the next leader goes on where the last one died. A brick
is moved only while enough others of its set are whole (commands/volume_replace_brick.py): what
can't be moved yet stays, its reason stands in the device's note, and it is tried again.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Protocol, TypeVar

import msgspec
import structlog

from gd2raft.commands.volume_replace_brick import VolumeReplaceBrick
from gd2raft.core import model
from gd2raft.core.kv import Event, Expect
from gd2raft.core.plan import CommandError, Request, make_commit, put
from gd2raft.core.storage import devices
from gd2raft.core.storage.devices import Device, Space, State
from gd2raft.membership import Membership
from gd2raft.store.interface import StoreError
from gd2raft.tasks import Worker, loop_time, wait_event

EVERY_S = 5.0
TELL_EVERY_S = 30.0
"""Self-heal is told again so often while a new brick isn't filled: a daemon that was restarted
doesn't do it by itself (gluster/heal_trigger.py).
"""
MOVE_S = 180.0
COMMIT_S = 10.0
NOTED_MAX = 3


class Run(Protocol):
    """Runs a command. Raises CommandError."""

    async def __call__(self, command: str, request: Request, timeout_s: float) -> None: ...


Pending = Callable[[model.Volume, Sequence[str]], Awaitable[dict[str, int]]]
"""(volume, peer ids) -> entries that wait for self-heal, by brick id; without those that can't be
asked.
"""
Heal = Callable[[model.Volume, int, Sequence[str]], Awaitable[None]]
"""(volume, number of a set, peer ids): let their self-heal daemons look at the set now."""
R = TypeVar("R", bound=model.Record)

log = structlog.get_logger("evacuation")


class Evacuation(Worker):
    def __init__(
        self,
        *,
        membership: Membership,
        run: Run,
        pending: Pending,
        heal: Heal,
    ) -> None:
        self._membership = membership
        self._run_command = run
        self._pending = pending
        self._heal = heal
        self._told: dict[str, float] = {}  # key of a space -> when self-heal was told
        self._failed: set[str] = set()  # ids of devices
        self._filling: set[str] = set()  # keys of spaces
        self._wake = asyncio.Event()

    def start(self) -> asyncio.Task[None]:
        self.on_events(None)
        return super().start()

    def on_events(self, events: Sequence[Event] | None) -> None:
        """The state changed (None: anything may have).

        Costs a pool without failed devices nothing.
        """
        if events is None:
            view = self._membership.view()
            self._failed.clear()
            self._filling.clear()
            changed = [
                (key, item.value)
                for prefix in (model.DEVICES, model.SPACES)
                for key, item in view.reader.list(prefix)
            ]
        else:
            changed = [
                (e.key, e.value or b"")
                for e in events
                if e.key.startswith((model.DEVICES, model.SPACES))
            ]
        for key, value in changed:
            self._learn(key, value)
        if changed and (self._failed or self._filling):
            self._wake.set()

    def _learn(self, key: str, value: bytes) -> None:
        if key.startswith(model.DEVICES):
            identity = key.removeprefix(model.DEVICES)
            failed = bool(value) and model.load(key, value, Device).state is State.FAILED
            (self._failed.add if failed else self._failed.discard)(identity)
        elif key.count("/") == 2:
            filling = b'"filling"' in value and model.load(key, value, Space).filling
            (self._filling.add if filling else self._filling.discard)(key)

    async def _run(self) -> None:
        while True:
            await wait_event(self._wake, EVERY_S if self._failed or self._filling else None)
            self._wake.clear()
            if not self._membership.leads():
                continue
            try:
                for key in sorted(self._filling):
                    await self._look_at(key)
                for identity in sorted(self._failed):
                    await self._empty(identity)
            except StoreError as error:
                log.info(
                    "the store is not available: failed devices are evacuated later", why=str(error)
                )
            except Exception:
                log.exception("replacing bricks of failed devices raised an error, trying again")
            await asyncio.sleep(EVERY_S if self._failed or self._filling else 0)

    # new bricks

    async def _look_at(self, key: str) -> None:
        """Is it filled?

        When nothing waits on any brick of its set, and those that it is filled from can be asked.
        """
        view = self._membership.view()
        if (item := view.reader.get(key)) is None:
            return
        space = model.load(key, item.value, Space)
        volume = view.volume(space.volume)
        if volume is None or volume.state is not model.VolumeState.STARTED:
            return
        found = [
            (n, s)
            for n, s in enumerate(volume.subvols)
            if any(b.id == space.brick for b in s.bricks)
        ]
        for number, subvol in found:
            peers = tuple(dict.fromkeys(b.peer_id for b in subvol.bricks))
            if is_whole(subvol, space.brick, await self._pending(volume, peers)):
                await self._commit(view, key, space, msgspec.structs.replace(space, filling=False))
                log.info(
                    "self-heal of a replaced brick is complete",
                    volume=volume.name,
                    brick=space.brick,
                )
            else:
                await self._tell(key, volume, number, peers)

    async def _tell(
        self, key: str, volume: model.Volume, number: int, peers: Sequence[str]
    ) -> None:
        now = loop_time()
        if now - self._told.setdefault(key, now) >= TELL_EVERY_S:
            self._told = {k: at for k, at in self._told.items() if k in self._filling} | {key: now}
            await self._heal(volume, number, peers)

    # failed devices

    async def _empty(self, identity: str) -> None:
        problems = []
        for space in devices.spaces(self._membership.view(), identity):
            device = devices.find(self._membership.view(), identity)
            if device is None or device.state is not State.FAILED or not self._membership.leads():
                return
            if not space.leaving and (problem := await self._move(device, space)):
                problems.append(problem)
        await self._note(identity, problems)

    async def _move(self, device: Device, space: Space) -> str:
        """Why not, "" when it was."""
        try:
            request = VolumeReplaceBrick(
                volume=space.volume, src_peerid=device.peer_id, src_brickpath=space.path
            )
            await self._run_command("volume-replace-brick", request, timeout_s=MOVE_S)
        except CommandError as error:
            log.info(
                "a brick of a failed device can't be replaced yet",
                device=device.id,
                volume=space.volume,
                why=error.message,
            )
            return f"brick {space.brick} of {space.volume}: {error.message}"
        log.info(
            "replaced a brick of a failed device",
            device=device.id,
            volume=space.volume,
            brick=space.brick,
        )
        return ""

    async def _note(self, identity: str, problems: Iterable[str]) -> None:
        view = self._membership.view()
        device, note = devices.find(view, identity), "; ".join(list(problems)[:NOTED_MAX])
        if device is not None and device.note != note:
            await self._commit(
                view,
                devices.device_key(identity),
                device,
                msgspec.structs.replace(device, note=note),
            )

    async def _commit(self, view: model.View, key: str, before: R, after: R) -> None:
        """Put a record that is still as it was; a conflict means that it will be looked at again.

        Raises StoreError.
        """
        item = view.reader.get(key)
        assert item is not None and before != after
        await self._membership.store.commit(
            make_commit(view.reader, (Expect(key, item.modified),), (put(view, key, after),)),
            timeout_s=COMMIT_S,
        )


def is_whole(subvol: model.Subvolume, brick_id: str, waiting: Mapping[str, int]) -> bool:
    """Whether the brick has all that the others of its set have.

    `waiting`: entries by brick, of those that could be asked.
    """
    others = [b.id for b in subvol.bricks if b.id != brick_id]
    enough = subvol.data_count
    known = brick_id in waiting and sum(b in waiting for b in others) >= enough
    return known and not any(waiting.get(b.id) for b in subvol.bricks)
