"""Runs the tools of systemd, CTDB and Samba, and manages the Unix accounts of share users."""

import asyncio
import contextlib
import grp
import pwd
import shutil
from pathlib import Path

from gd2raft import subprocesses
from gd2raft.features.share.records import GROUP, GROUP_ID
from gd2raft.steps.step import StepFailed, StepRefused

RUN_S = 10.0


async def run(*command: str | Path, timeout_s: float = RUN_S) -> str:
    """Return a program's output. Raises StepFailed."""
    name = " ".join(map(str, command[:3]))
    try:
        done = await subprocesses.finish(await subprocesses.start(command), timeout_s)
    except OSError as error:
        raise StepFailed(f"cannot run {command[0]}: {error.strerror}") from error
    if done.code is None:
        raise StepFailed(f"`{name}` did not finish within {timeout_s:g} s")
    if done.code:
        raise StepFailed(f"`{name}` failed: {done.last_error or done.output.strip()[-300:]}")
    return done.output


async def attempt(*command: str | Path, timeout_s: float = RUN_S) -> str | None:
    """Return a program's output, or None if it fails."""
    with contextlib.suppress(StepFailed):
        return await run(*command, timeout_s=timeout_s)
    return None


def is_debian() -> bool:
    return Path("/etc/debian_version").exists()


def smbd_unit() -> str:
    return "smbd.service" if is_debian() else "smb.service"


def check_packages() -> None:
    """Raise StepFailed with the names of the packages that are missing."""
    needed = {"smbd": "samba", "ctdbd": "ctdb", "ethtool": "ethtool", "pgrep": "procps"}
    missing = [package for program, package in needed.items() if not shutil.which(program)]
    modules = Path("/usr/lib").glob("*/samba/vfs/fileid.so")
    if is_debian() and not any(modules):
        missing.append("samba-vfs-modules")
    if missing:
        raise StepRefused(
            f"shares need these packages: {', '.join(missing)}",
            hint=f"run `{'apt' if is_debian() else 'dnf'} install {' '.join(missing)}` on each peer",
            kind="missing-packages",
        )


def check_group(name: str = GROUP, gid: int = GROUP_ID) -> bool:
    """Return whether a Unix group exists. Raises StepFailed if another one clashes."""
    with contextlib.suppress(KeyError):
        if (found := grp.getgrnam(name).gr_gid) == gid:
            return True
        raise StepRefused(f"the group {name} has the id {found} and not {gid}", hint="rename it")
    with contextlib.suppress(KeyError):
        raise StepRefused(
            f"the group {grp.getgrgid(gid).gr_name} has the id {gid}, which shares need",
            hint="give that group another id",
        )
    return False


def check_account(name: str, uid: int) -> bool:
    """Return whether a user's Unix account exists. Raises StepFailed if another one clashes."""
    with contextlib.suppress(KeyError):
        if (found := pwd.getpwnam(name).pw_uid) == uid:
            return True
        raise StepRefused(
            f"the Unix account {name} has the id {found} and not {uid}",
            hint=f"give the account one id on all peers, and add the share user with `uid {found}`",
            kind="uid-taken",
        )
    with contextlib.suppress(KeyError):
        raise StepRefused(
            f"the id {uid} of share user {name} belongs to the Unix account "
            + pwd.getpwuid(uid).pw_name,
            hint="add the share user with another `uid`",
            kind="uid-taken",
        )
    return False


async def ensure_group(name: str = GROUP, gid: int = GROUP_ID) -> None:
    if not await asyncio.to_thread(check_group, name, gid):
        await run("groupadd", f"--gid={gid}", name)


async def set_members(name: str, members: set[str]) -> set[str]:
    """Give a Unix group exactly these members. Return the users who joined or left."""
    changed = members ^ {*(await asyncio.to_thread(grp.getgrnam, name)).gr_mem}
    if changed:
        await run("gpasswd", "--members", ",".join(sorted(members)), name)
    return changed


async def add_account(name: str, uid: int) -> None:
    """Add an account with which nobody can log in to the peer."""
    ids = (f"--uid={uid}", f"--gid={GROUP_ID}")
    locked = ("--home-dir=/nonexistent", "--no-create-home", "--shell=/usr/sbin/nologin")
    await run("useradd", "--system", *ids, *locked, name)
