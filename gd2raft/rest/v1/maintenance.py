"""Upkeep of a volume over REST, which its processes do: give up locks, begin new logs.

Nothing here changes the state.
"""

from __future__ import annotations

import re
from enum import StrEnum

from gd2raft.commands import lookup, quota
from gd2raft.core.plan import NotFound, Refused, Request
from gd2raft.rest import schemas
from gd2raft.rest.asks import ask, ask_here, by_brick, chosen_bricks
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import TIMEOUT, Routes

CLEAR_S = 25.0
KEY_BYTES_MAX = 255
"""Of the name of an extended attribute, which is how GlusterFS is told."""
RANGE = re.compile(r"\d{1,19},\d{1,19}-\d{1,19}")
ROUTES = Routes()


class LockState(StrEnum):
    """Of a lock: somebody waits for it, somebody has it."""

    BLOCKED = "blocked"
    GRANTED = "granted"
    ALL = "all"


class LockType(StrEnum):
    """GlusterFS's own of a file's data and of a directory's names, and those of applications."""

    INODE = "inode"
    ENTRY = "entry"
    POSIX = "posix"


class ClearLocks(Request, frozen=True, kw_only=True):
    """Which locks of `path` (in the volume) are given up.

    `range`: of inode and posix, WHENCE,START-LENGTH; `basename`: of entry; "" for all.
    """

    volume: str
    path: str
    kind: LockState
    type: LockType
    range: str = ""
    basename: str = ""

    def key(self) -> str:
        """The command, as GlusterFS's attribute. Raises Refused."""
        only = self.basename if self.type is LockType.ENTRY else self.range
        if (self.range if self.type is LockType.ENTRY else self.basename) or (
            self.range and not RANGE.fullmatch(self.range)
        ):
            raise Refused(
                "a range (WHENCE,START-LENGTH, as 0,0-100) belongs to inode and posix, a basename to entry",
                code="bad-parameter",
            )
        if "/" in only or not only.isprintable():
            raise Refused(f"{only[:300]!r} is not a name in a directory", code="bad-parameter")
        key = f"glusterfs.clrlk.t{self.type}.k{self.kind}" + f".{only}" * bool(only)
        if len(key.encode()) > KEY_BYTES_MAX:
            raise Refused(
                f"basename of {len(only.encode())} bytes: GlusterFS can't be told of one so long",
                code="bad-parameter",
            )
        return key


class ClearedLocks(schemas.Shape, frozen=True, kw_only=True):
    """`lines`: how many, in GlusterFS's words."""

    lines: list[str]


class RotateLogs(Request, frozen=True, kw_only=True):
    """`brick`: of this one only, PEER:/path."""

    volume: str
    brick: str = ""


class RotatedLog(schemas.Shape, frozen=True, kw_only=True):
    """`log`: where the brick writes from now on; `kept`: what it wrote before. `error`: why not."""

    info: schemas.BrickInfo
    log: str = ""
    kept: str = ""
    error: str = ""


@ROUTES.add(
    "POST /v1/volumes/{volume}/clear-locks",
    "volume-clear-locks",
    ClearedLocks,
    role="operator",
    request=ClearLocks,
    parameters=(TIMEOUT,),
    not_in_body=("volume",),
    errors=(400, 404, 500),
)
async def clear_locks(call: Call) -> Reply:
    """Give up locks that clients hold on a path, or wait for."""
    request = await call.parsed(ClearLocks)
    path, key = quota.check_path(request.path), request.key()
    volume = lookup.started_volume(call.view(), request.volume)
    arguments = {"path": path, "key": key}
    found = await ask_here(call, volume, "clear-locks", arguments, CLEAR_S, "not-cleared")
    if found.get("missing"):
        raise NotFound(
            f"there is no {path} in volume {volume.name}",
            hint="the path in the volume, not that of a mount",
            code="no-such-path",
        )
    return Reply(body=ClearedLocks(lines=found["lines"]))


@ROUTES.add(
    "POST /v1/volumes/{volume}/rotate-logs",
    "volume-rotate-logs",
    list[RotatedLog],
    role="operator",
    request=RotateLogs,
    parameters=(TIMEOUT,),
    not_in_body=("volume",),
    errors=(400, 404),
)
async def rotate_logs(call: Call) -> Reply:
    """Let the bricks of a volume begin new logs."""
    request = await call.parsed(RotateLogs)
    volume = lookup.started_volume(call.view(), request.volume)
    bricks = chosen_bricks(call, volume, request.brick)
    answered = await ask(call, volume, "rotate-logs", {"bricks": [b.id for b in bricks]})
    return Reply(
        body=[
            RotatedLog(
                info=i, log=k.get("log", ""), kept=k.get("kept", ""), error=k.get("error", "")
            )
            for i, k in by_brick(call, volume, answered, bricks)
        ]
    )
