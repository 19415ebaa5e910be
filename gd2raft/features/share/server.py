"""Keeps this peer's Samba, CTDB and mounts in line with the state.

The units are not enabled. The daemon starts them after a boot, unless the peer is in maintenance.
From then on systemd restarts them, whether or not the daemon runs.
"""

import asyncio
import shutil
from collections.abc import Mapping
from pathlib import Path

from gd2raft.core import model, plan
from gd2raft.core.kv import Event, Expect
from gd2raft.core.volumes import shared_storage
from gd2raft.durable_files import write_durably
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.share import checks, files, local_conf, programs, records
from gd2raft.features.share.checks import text_of
from gd2raft.features.share.commands.step_kinds import serving_peers
from gd2raft.steps.step import StepFailed

CHECK_EVERY_S, SYSTEMD_S, COMMIT_S = 10.0, 45.0, 5.0
REPLACED = (files.SMB_CONF, files.CTDB_CONF, files.TUNABLES)
"""The packages' own files, which are set aside and put back."""


class Server:
    def __init__(self, context: FeatureContext) -> None:
        self.problem = ""
        """Why the last attempt to apply the state failed or was incomplete, or ""."""
        self._context = context
        self._lock = asyncio.Lock()
        self._installed = context.state_dir / "serves-shares"
        self._loaded: dict[Path, str] = {}
        """The files as systemd and Samba have last read them, as far as this daemon knows."""
        self._local_text: str | None = None
        self._local = local_conf.Settings()

    async def follow(self) -> None:
        """Install, start, stop or uninstall as the state requires. Raises StepFailed."""
        async with self._lock:
            try:
                await self._follow(self._context.view())
            except (OSError, StepFailed) as error:
                self.problem = str(error)
                raise error if isinstance(error, StepFailed) else StepFailed(str(error)) from None

    async def remount_lock_volume(self) -> None:
        """Mount CTDB's lock volume again, and restart CTDB around that. Raises StepFailed."""
        unit = files.MOUNT_UNIT.format(shared_storage.NAME)
        async with self._lock:
            if unit in _mount_units():
                await _systemctl("stop", files.CTDB_UNIT, unit)
        await self.follow()

    async def _follow(self, view: model.View) -> None:
        # A state that has not caught up may be older than the files, so it only starts them.
        context, current = self._context, self._context.current
        if context.peer_id not in serving_peers(view) or not context.has_glusterd_socket:
            if current and self._installed.exists():
                await self._uninstall()
            return
        if records.is_paused(view, context.peer_id):
            if current and self._installed.exists():
                await _stop_all()
            return
        try:
            if current:
                await self._install(view)
        finally:
            if self._installed.exists():
                # systemd refuses this while it stops one of them, as at a shutdown.
                units = (*_mount_units(), files.CTDB_UNIT)
                await programs.attempt(
                    "systemctl", "start", "--no-block", "--job-mode=fail", *units
                )

    async def _install(self, view: model.View) -> None:
        problems = await self._store_location(view)
        if not self._installed.exists():
            await self._take_over()
        users, clashes = await _with_accounts(records.users(view))
        problems += [*clashes, *await _follow_groups(view, users), *await self._read_local_conf()]
        wanted = files.render(view, self._machine(), users)
        found = await asyncio.to_thread(lambda: {path: text_of(path) for path in wanted})
        if any(files.needs_remount(found[path], wanted[path]) for path in _units(wanted)):
            await _stop_all()
        elif any(found[path] != wanted[path] for path in files.OF_CTDB):
            await _systemctl("stop", files.CTDB_UNIT)
        self._loaded.setdefault(files.SMB_CONF, found[files.SMB_CONF])
        for path, text in wanted.items():
            if found[path] != text or not path.exists():
                await asyncio.to_thread(write_durably, path, text.encode(), files.mode_of(path))
        if self._loaded != wanted or found != wanted:
            await self._reload(wanted)
        self.problem = "; ".join(problems)

    async def _store_location(self, view: model.View) -> list[str]:
        """Correct this peer's record after a replacement or a new address. Return the problems."""
        peer_id = self._context.peer_id
        item = view.reader.get(key := records.NODES + peer_id)
        try:
            found = await checks.locate(view, peer_id)
        except StepFailed as error:
            return [str(error)]
        if item is not None and found != records.node(view, peer_id):
            change = plan.put(view, key, found)
            commit = plan.make_commit(view.reader, (Expect(key, item.modified),), (change,))
            await self._context.store.commit(commit, timeout_s=COMMIT_S)
        return []

    async def _read_local_conf(self) -> tuple[str, ...]:
        text = await asyncio.to_thread(text_of, files.INCLUDED)
        if text != self._local_text or self._local.problems:
            self._local, self._local_text = await local_conf.read(), text
        return self._local.problems

    async def _take_over(self) -> None:
        """Stop the packages' services, and set their default configuration aside."""
        await asyncio.to_thread(checks.check_machine)
        await _systemctl("disable", "--now", files.CTDB_UNIT, programs.smbd_unit())
        await programs.attempt("systemctl", "disable", "--now", "nmbd.service")
        for path in REPLACED:
            if path.exists() and not checks.is_ours(path):
                await asyncio.to_thread(write_durably, _saved(path), path.read_bytes(), 0o644)
        if not files.INCLUDED.exists():
            note = b"# Your own settings for [global]. Keep this file the same on all peers.\n"
            await asyncio.to_thread(write_durably, files.INCLUDED, note, 0o644)
        await asyncio.to_thread(write_durably, self._installed, b"")

    async def _reload(self, wanted: Mapping[Path, str]) -> None:
        """Disconnect only the clients that have lost access, and remove unused mounts."""
        old, new = (files.sections(each[files.SMB_CONF]) for each in (self._loaded, wanted))
        # These fail if Samba does not run, and it then reads the files when it starts.
        await programs.attempt("smbcontrol", "smbd", "reload-config")
        for name in (name for name in old if old[name] != new.get(name)):
            how = "close-denied-share" if name in new else "close-share"
            await programs.attempt("smbcontrol", "smbd", how, name)
        if unused := [unit for unit in _mount_units() if files.UNITS / unit not in wanted]:
            await _systemctl("stop", *unused)
            for unit in unused:
                await asyncio.to_thread((files.UNITS / unit).unlink)
        if unused or _units(self._loaded) != _units(wanted):
            await _systemctl("daemon-reload")
        self._loaded = dict(wanted)

    async def _uninstall(self) -> None:
        await _stop_all()
        drop_ins = map(files.drop_in, (files.CTDB_UNIT, programs.smbd_unit()))
        mounts = (files.UNITS / unit for unit in _mount_units())
        own = (files.NODES, files.ADDRESSES, files.SCRIPT, files.INTERFACE_OPTIONS, files.PASSWORDS)
        for path in (*own, files.FENCE_UNIT, *drop_ins, *mounts):
            await asyncio.to_thread(path.unlink, missing_ok=True)
        for path in REPLACED:
            if _saved(path).exists():
                await asyncio.to_thread(_saved(path).replace, path)
            elif checks.is_ours(path):
                await asyncio.to_thread(path.unlink)
        await _systemctl("daemon-reload")
        await asyncio.to_thread(self._installed.unlink)
        self._loaded, self.problem = {}, ""

    def _machine(self) -> files.Machine:
        place = self._context.mounts
        return files.Machine(
            peer_id=self._context.peer_id,
            smbd_unit=programs.smbd_unit(),
            glusterfs=shutil.which("glusterfs") or "/usr/sbin/glusterfs",
            host=place.host,
            port=place.port,
            logdir=place.logdir,
            modules=self._local.modules,
        )


async def _with_accounts(users: list[records.User]) -> tuple[list[records.User], list[str]]:
    """Create the missing Unix accounts. Return the users that have one, and why others do not."""
    await programs.ensure_group()
    usable, problems = [], []
    for user in users:
        try:
            if not await asyncio.to_thread(programs.check_account, user.name, user.uid):
                await programs.add_account(user.name, user.uid)
            usable.append(user)
        except StepFailed as error:
            problems.append(str(error))
    return usable, problems


async def _follow_groups(view: model.View, users: list[records.User]) -> list[str]:
    """Give the Unix groups their members, and return the problems."""
    uids, problems = {user.name: user.uid for user in users}, []
    for group in records.all_groups(view):
        try:
            await programs.ensure_group(group.unix_name, group.gid)
            changed = await programs.set_members(group.unix_name, uids.keys() & group.members)
        except StepFailed as error:
            problems += [] if group.removed else [str(error)]
            continue
        for name in changed & uids.keys():  # A session keeps the groups that it had at its login.
            await programs.attempt(files.SCRIPT, "log-out", str(uids[name]))
    return problems


def _saved(path: Path) -> Path:
    return path.with_name(f"{path.name}.before-gd2raft")


def _units(texts: Mapping[Path, str]) -> dict[Path, str]:
    return {path: text for path, text in texts.items() if path.is_relative_to(files.UNITS)}


def _mount_units() -> list[str]:
    return sorted(path.name for path in files.UNITS.glob(files.MOUNT_UNIT.format("*")))


async def _stop_all() -> None:
    await _systemctl("stop", files.CTDB_UNIT, programs.smbd_unit(), *_mount_units())


async def _systemctl(*arguments: str) -> None:
    await programs.run("systemctl", *arguments, timeout_s=SYSTEMD_S)


async def _reconcile(context: FeatureContext) -> float | None:
    serves = context.peer_id in serving_peers(context.view())
    try:
        await context.instance(Server).follow()
    except StepFailed:
        if not serves:  # Otherwise SHARE_PEER_UNHEALTHY reports it.
            raise
    return CHECK_EVERY_S if serves or not context.current else None


def _is_relevant(context: FeatureContext, event: Event) -> bool:
    for prefix in (model.VOLUMES, model.SNAPSHOTS):
        if event.key.startswith(prefix):
            volume = event.key.removeprefix(prefix).partition("/")[0]
            return volume in records.shared_volumes(context.view())
    return not event.key.startswith(model.PEERS) or event.key == model.peer_key(context.peer_id)


CONTROLLER = Controller(
    name="SMB server",
    reconcile=_reconcile,
    watches=(records.CONFIGURATION, model.PEERS, model.VOLUMES, model.SNAPSHOTS),
    is_relevant=_is_relevant,
    needs_current_state=False,  # Like a brick, a share does not depend on the voters' quorum.
)
