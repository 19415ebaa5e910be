"""What an ask is given, and what it may answer."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from typing import Any

import msgspec

from gd2raft.core import model
from gd2raft.process import ProcessManager
from gd2raft.process.mount import MountPlace
from gd2raft.sunrpc.brickop import BrickOpClient, BrickOpFailed
from gd2raft.sunrpc.messages import BrickOpReply

Answer = dict[str, Any]
"""JSON. Asks about bricks: brick id -> what is known of it, or {"error": why not}."""


Operation = Callable[[BrickOpClient], Awaitable[BrickOpReply]]


class AskFailed(Exception):
    """It can't be answered here; the text says why, for a person, and `hint` what to do."""

    def __init__(self, text: str, hint: str = "") -> None:
        super().__init__(text)
        self.hint = hint


class QueryContext(msgspec.Struct, frozen=True):
    """This peer.

    `volfile`: what a trusted client of the volume is given. `counted`: whether quota has counted
    all of that brick.
    """

    peer_id: str
    processes: ProcessManager
    volfile: Callable[[model.Volume], str]
    mounts: MountPlace
    counted: Callable[[model.Volume, model.Brick], bool]

    def bricks(self, volume: model.Volume) -> list[model.Brick]:
        return [b for b in volume.bricks() if b.peer_id == self.peer_id]

    async def operate(
        self, key: str, operation: Operation, timeout_s: float, *, down: str
    ) -> BrickOpReply:
        """On the process of a brick or service. Raises AskFailed: `down` when it doesn't run."""
        if not self.processes.status(key).online:
            raise AskFailed(down)
        try:
            return await operation(
                BrickOpClient(self.processes.socket_of(key), timeout_s=timeout_s)
            )
        except BrickOpFailed as error:
            raise AskFailed(str(error)) from error


Ask = Callable[[QueryContext, model.Volume, Mapping[str, Any]], Awaitable[Answer]]
"""(this peer, the volume, arguments) -> answer; raises AskFailed.

What came from outside was checked by REST.
"""
