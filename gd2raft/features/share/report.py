"""What one peer sees of CTDB, the shares and their clients, and the steps that wait for it."""

import asyncio
import contextlib
import csv
from typing import Literal

import msgspec

from gd2raft.core.plan import Arguments
from gd2raft.feature_context import FeatureContext
from gd2raft.features.share import files, programs, records
from gd2raft.features.share.commands import step_kinds
from gd2raft.features.share.commands.step_kinds import Follow
from gd2raft.features.share.server import Server
from gd2raft.gluster.diagnostics.query import PeerQuery, QueryFailed
from gd2raft.steps.step import Facts, StepCode, StepContext, StepFailed, nothing_to_undo
from gd2raft.tasks import loop_time

TOOL_S, WAIT_S, AGAIN_S, CHECKS_AT_ONCE = 4.0, 55.0, 1.0, 16
State = Literal["serving", "unhealthy", "banned", "stopped", "maintenance", "unknown"]


class Client(msgspec.Struct, frozen=True, order=True):
    share: str
    user: str
    address: str


class ShareReportQuery(msgspec.Struct, frozen=True):
    clients: bool = False


class Report(msgspec.Struct, frozen=True, kw_only=True):
    """`holders` maps each assigned IP address to a peer's id, and `broken` a share to its fault."""

    state: State
    why: str = ""
    holders: dict[str, str] = {}
    broken: dict[str, str] = {}
    clients: list[Client] = []


class _ServerId(msgspec.Struct):
    vnn: str
    pid: str = "0"


class _Session(msgspec.Struct):
    username: str


class _Connection(msgspec.Struct):
    service: str
    server_id: _ServerId
    session_id: str
    machine: str


class _SambaStatus(msgspec.Struct):
    """The output of `smbstatus --json`, which covers all peers."""

    sessions: dict[str, _Session] = {}
    tcons: dict[str, _Connection] = {}


async def _ctdb(command: str) -> list[dict[str, str]]:
    output = await programs.attempt("ctdb", "-X", command, timeout_s=TOOL_S)
    return list(csv.DictReader((output or "").splitlines(), delimiter="|"))


async def look(context: FeatureContext, wanted: ShareReportQuery) -> Report:
    view, problem = context.view(), context.instance(Server).problem
    if records.is_paused(view, context.peer_id):
        return Report(state="maintenance")
    own = next((row for row in await _ctdb("status") if row["ThisNode"] == "Y"), None)
    if own is None:
        return Report(
            state="stopped", why=problem or "CTDB does not run, or waits for shared storage"
        )
    if own["Banned"] == "1":
        return Report(
            state="banned", why="CTDB could not reach the other peers or the cluster lock"
        )
    if "1" in (own["Stopped"], own["Disabled"]):
        return Report(state="stopped", why="CTDB was stopped or disabled with the command `ctdb`")
    if own["Unhealthy"] == "1":
        return Report(state="unhealthy", why=await _why_unhealthy())
    setup = records.setup(view)
    peers = {str(number): peer for number, peer in enumerate(setup.peers if setup else ())}
    served = [share for share in records.shares(view) if records.is_served(view, share)]
    addresses, broken = await asyncio.gather(_ctdb("ip"), _broken(served))
    return Report(
        state="serving",
        why=problem,
        holders={row["Public IP"]: peers[row["Node"]] for row in addresses if row["Node"] in peers},
        broken=broken,
        clients=await _clients(own["Node"]) if wanted.clients else [],
    )


async def _why_unhealthy() -> str:
    """Return the output of the check that failed. `ctdb` then exits with that check's status."""
    status = await programs.attempt("sh", "-c", "ctdb scriptstatus || :", timeout_s=TOOL_S)
    lines = (status or "").partition("OUTPUT:")[2].strip().splitlines()
    return lines[0][:300] if lines else "CTDB is starting, or waits for the cluster lock"


async def _broken(shares: list[records.Share]) -> dict[str, str]:
    """Try each share in another process, because a mount can hang."""
    few, found = asyncio.Semaphore(CHECKS_AT_ONCE), {}

    async def check(share: records.Share) -> None:
        async with few:
            command = (files.SCRIPT, "check-directory", files.directory_of(share))
            if await programs.attempt(*command, timeout_s=TOOL_S) is None:
                found[share.name] = (
                    f"volume {share.volume} is not available, or {share.path} is not a directory"
                )

    await asyncio.gather(*map(check, shares))
    return found


async def _samba_status(part: str) -> _SambaStatus:
    """Read one part. Without one, smbstatus would also walk through all open files."""
    output = await programs.attempt("smbstatus", "--json", part, timeout_s=TOOL_S)
    try:
        return msgspec.json.decode(output or "{}", type=_SambaStatus)
    except msgspec.DecodeError:
        return _SambaStatus()


async def _sessions(number: str) -> list[records.Session]:
    logins, shares = await asyncio.gather(_samba_status("--processes"), _samba_status("--shares"))
    users = {key: session.username for key, session in logins.sessions.items()}
    own = (each for each in shares.tcons.values() if each.server_id.vnn == number)
    return [
        records.Session(
            share=each.service,
            user=users.get(each.session_id, ""),
            address=each.machine,
            pid=int(each.server_id.pid),
        )
        for each in own
        if each.service != "IPC$"
    ]


async def _clients(number: str) -> list[Client]:
    return sorted(Client(each.share, each.user, each.address) for each in await _sessions(number))


async def _own_sessions(context: FeatureContext, _: object) -> dict[str, list[records.Session]]:
    if not (number := await programs.attempt("ctdb", "pnn", timeout_s=TOOL_S)):
        raise QueryFailed("CTDB does not run; see `gd2 share status`")
    return {"sessions": await _sessions(number.strip())}


async def _obstacle(context: FeatureContext, share: str) -> str:
    """Return why a client cannot use this peer yet, or ""."""
    setup = records.setup(context.view())
    if setup is None or context.peer_id not in setup.peers:
        return ""
    report = await look(context, ShareReportQuery())
    if report.state != "serving":
        return report.why
    if len(report.holders) < len(setup.addresses):
        return "CTDB has not assigned all addresses"
    return report.broken.get(share, "")


async def _follow(context: StepContext, arguments: Follow) -> Facts:
    deadline = loop_time() + WAIT_S
    await context.features.instance(Server).follow()
    while arguments.wait and (why := await _obstacle(context.features, arguments.share)):
        if loop_time() > deadline:
            raise StepFailed(why, hint="see `gd2 share status` and `journalctl -u ctdb`")
        await asyncio.sleep(AGAIN_S)
    return {}


async def _hand_over(context: StepContext, arguments: Arguments) -> Facts:
    """Apply the state, in which the command's lock has paused this peer."""
    with contextlib.suppress(StepFailed):  # A broken Samba must not prevent the peer's repair.
        await context.features.instance(Server).follow()
    return {}


async def _remount_lock(context: StepContext, arguments: Arguments) -> Facts:
    await context.features.instance(Server).remount_lock_volume()
    return {}


QUERY = PeerQuery("share-report", look, ShareReportQuery)
SESSIONS = PeerQuery(records.SESSIONS_QUERY, _own_sessions)
STEPS = (
    StepCode(step_kinds.FOLLOW, _follow),
    StepCode(step_kinds.REMOUNT_LOCK, _remount_lock),
    StepCode(step_kinds.HAND_OVER, _hand_over, nothing_to_undo),
)
