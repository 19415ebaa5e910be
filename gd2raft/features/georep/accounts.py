"""Keeps the ssh account of each secondary volume on the peers that have one of its bricks.

The account is an unprivileged system user. Root owns its home directory and its keys, and every key
runs programs/gate.py. It can run programs only in a jail that contains that one volume.
"""

import asyncio
import contextlib
import os
import pwd
import shutil
import signal
import time
from functools import partial
from pathlib import Path

import msgspec

from gd2raft.core import model
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.georep import control, keys, receivers, records, tools
from gd2raft.features.georep.commands.invite import USER_PREFIX
from gd2raft.features.georep.records import Secondary
from gd2raft.gluster.diagnostics.query import Answer, QueryFailed, VolumeAction

HOMES = Path("/var/lib/gd2raft-georep")
ANSWER_GRACE_S = 0.5
"""The time for the answer to a primary's last request to leave, before its logins are killed."""


class Gate(msgspec.Struct):
    """What programs/gate.py may allow."""

    volume: str
    receives: bool


class Accounts:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._lock = asyncio.Lock()
        self._servers: dict[str, asyncio.Server] = {}

    async def sync(self) -> None:
        """Create, update and remove accounts to match the state. Raises QueryFailed."""
        async with self._lock:
            wanted = {each.user: each for each in local_secondaries(self._context)}
            try:
                for home in await asyncio.to_thread(lambda: list(HOMES.glob(f"{USER_PREFIX}*"))):
                    if home.name not in wanted:
                        await self._remove(home.name)
                for secondary in wanted.values():
                    await self._keep(secondary)
            except OSError as error:
                raise QueryFailed(
                    f"cannot set up the geo-replication account in {HOMES}: {error}",
                    "check that the directory is writable and that its disk has space",
                ) from error

    async def close(self) -> None:
        while self._servers:
            self._servers.popitem()[1].close()

    async def _keep(self, secondary: Secondary) -> None:
        home = HOMES / secondary.user
        user = await asyncio.to_thread(_find_user, secondary.user) or await _add_user(home)
        if await asyncio.to_thread(_furnish, home, user, secondary):
            await _log_out(user)
        if secondary.user not in self._servers:
            path, serve = home / receivers.CONTROL, partial(control.serve, self._context)
            self._servers[secondary.user] = await asyncio.start_unix_server(
                partial(serve, home), path
            )
            await asyncio.to_thread(path.chmod, 0o600)
            await asyncio.to_thread(os.chown, path, user.pw_uid, -1)

    async def _remove(self, name: str) -> None:
        if server := self._servers.pop(name, None):
            server.close()
        await asyncio.to_thread((HOMES / name / ".ssh/authorized_keys").unlink, missing_ok=True)
        if user := await asyncio.to_thread(_find_user, name):
            await _log_out(user)
            if (ran := await tools.run("userdel", "--force", name)).code != 0:
                raise QueryFailed(f"cannot delete user {name}: {ran.last_error}")
        await asyncio.to_thread(shutil.rmtree, HOMES / name)


def local_secondaries(context: FeatureContext) -> list[Secondary]:
    view = context.view()
    found = ((each, view.volume(each.volume)) for each in records.secondaries(view))
    return [each for each, volume in found if volume and context.bricks(volume)]


def authorized_keys(home: Path, secondary: Secondary, now: float) -> str:
    by_role = {"session": secondary.primary.public_key} if secondary.primary else {}
    if (invitation := secondary.invitation) and invitation.secret and now < invitation.expires:
        by_role["invitation"] = keys.public_key(invitation.secret)
    return "".join(
        f'restrict,command="{tools.PYTHON} -I {home}/gate.py {role}" {key}\n'
        for role, key in by_role.items()
    )


def _find_user(name: str) -> pwd.struct_passwd | None:
    try:
        return pwd.getpwnam(name)
    except KeyError:
        return None


async def _add_user(home: Path) -> pwd.struct_passwd:
    # The directory records that the user may exist.
    await asyncio.to_thread(home.mkdir, parents=True, exist_ok=True)
    # sshd needs a shell for the forced command, and rejects an account whose password is locked.
    flags = ("--system", "--no-create-home", "--shell", "/bin/sh", "--password", "*")
    about = ("--home-dir", home, "--comment", "gd2raft geo-replication")
    if (ran := await tools.run("useradd", *flags, *about, home.name)).code != 0:
        raise QueryFailed(
            f"cannot create user {home.name}: {ran.last_error}",
            "check that /etc is writable, and try again",
        )
    return await asyncio.to_thread(pwd.getpwnam, home.name)


def _furnish(home: Path, user: pwd.struct_passwd, secondary: Secondary) -> bool:
    """Write the account's files, and return whether a primary has just lost its access."""
    for directory in (HOMES, home, home / ".ssh", home / receivers.SOCKETS, home / receivers.JAIL):
        directory.mkdir(mode=0o755, exist_ok=True)
        directory.chmod(0o755)
    gate = Gate(secondary.volume, secondary.receives)
    files = {
        "gate.py": tools.GATE.read_text(),
        "gate.json": msgspec.json.encode(gate).decode(),
        ".ssh/authorized_keys": authorized_keys(home, secondary, time.time()),
    }
    for name, text in files.items():
        tools.keep_file(home / name, text, 0o644)
    writer = home / "writer.pub"
    had_writer = writer.exists() and writer.stat().st_size > 0
    key = secondary.primary.public_key if secondary.primary and secondary.receives else ""
    return tools.keep_file(writer, key) and had_writer


async def _log_out(user: pwd.struct_passwd) -> None:
    await asyncio.sleep(ANSWER_GRACE_S)
    await asyncio.to_thread(_kill_processes, user.pw_uid)


def _kill_processes(uid: int) -> None:
    """Kill the user's processes. A container's user may have the same id, and is left alone."""
    own = os.readlink("/proc/self/ns/mnt")
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if process.stat().st_uid == uid != 0 and os.readlink(process / "ns/mnt") == own:
                os.kill(int(process.name), signal.SIGKILL)


async def reconcile(context: FeatureContext) -> float | None:
    if not context.has_glusterd_socket:
        return None  # The machine's accounts belong to the daemon that has replaced glusterd.
    await context.instance(Accounts).sync()
    invitations = (each.invitation for each in local_secondaries(context) if each.invitation)
    left = (each.expires - time.time() for each in invitations)
    return min((seconds + 1 for seconds in left if seconds > 0), default=None)


async def _close(context: FeatureContext) -> None:
    await context.instance(Accounts).close()


async def sync_now(context: FeatureContext, volume: model.Volume, _: object) -> Answer:
    tools.check_installed(context, tools.FOR_SECONDARY)
    await context.store.linearizable(timeout_s=5)
    await context.instance(Accounts).sync()
    return {}


SYNC = VolumeAction.of(control.SYNC_ACCOUNTS, sync_now)
CONTROLLER = Controller(
    name="geo-replication accounts",
    reconcile=reconcile,
    watches=(records.SECONDARIES,),
    watches_own_volumes=True,
    is_relevant=lambda context, event: (
        event.key.startswith(records.SECONDARIES)
        or bool(context.view().reader.list(records.SECONDARIES, limit=1))
    ),
    stop=_close,
)
