"""The problems that this peer reports about itself: its machine (gluster/machine_notices.py), its
devices, its own HTTPS certificate and its failing background tasks. A hanging disk is reported and
does not delay the answer.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from datetime import UTC, datetime
from pathlib import Path

from gd2raft import tasks
from gd2raft.certificates import own_certificate
from gd2raft.config import Config
from gd2raft.core.findings import Code, catalog
from gd2raft.core.monitoring.feature_checks import describe_failure
from gd2raft.core.monitoring.machine.codes import (
    CONNECTIONS_REFUSED,
    FOLDER_UNWRITABLE,
    HTTPS_CERTIFICATE,
    SERVER_QUORUM_LOST,
    TASK_FAILING,
)
from gd2raft.core.monitoring.observations import Notice, peer_name
from gd2raft.core.monitoring.operations.codes import HEALTH_CHECK_FAILED
from gd2raft.core.security.connection_shares import TurnedAway
from gd2raft.core.wording import some
from gd2raft.devices.manager import Storage
from gd2raft.gluster import crash_note
from gd2raft.gluster import machine_notices as machine
from gd2raft.gluster.server_quorum import ServerQuorum
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.process import ProcessManager
from gd2raft.process.disk_calls import DISKS
from gd2raft.rpc import methods
from gd2raft.rpc.fields import cut

LOOK_S = 0.5
HANG_S = 5.0
"""Until a disk has been silent for this long, it counts as busy, and the previous result applies."""


class Machine:
    """Collects this peer's health notices about itself."""

    def __init__(
        self,
        config: Config,
        pool: PoolMembership,
        processes: ProcessManager,
        quorum: ServerQuorum,
        storage: Storage,
    ) -> None:
        self._directories = {
            "logs (logdir)": config.logdir,
            "run directory (rundir)": config.rundir,
            "temporary files": "/tmp",  # GlusterFS needs a copy here to read a volfile.
            "state (localstatedir)": config.localstatedir,
        }
        self._state_dir = Path(config.localstatedir)
        self._may_have_crashed = True
        self._on_disks: list[Notice] | None = None
        self._silent_since: float | None = None
        self._looks = tasks.Tasks()
        self._hooksdir = Path(config.hooksdir)
        self._cert_file, self._key_file = config.cert_file, config.key_file
        self._certificate_problem = ""
        self._pool = pool
        self._processes = processes
        self._quorum = quorum
        self._storage = storage
        self._sources: list[tuple[Code, Callable[[], str]]] = []

    def report(self, code: Code, problem: Callable[[], str]) -> None:
        """Add a source of notices. `problem` must not block, and returns "" if there is none."""
        self._sources.append((code, problem))

    def report_refusals(self, turned_away: TurnedAway) -> None:
        self.report(CONNECTIONS_REFUSED, lambda: turned_away.problem(tasks.loop_time()))

    async def notices(self, *, patient: bool = False) -> list[methods.Notice]:
        """Return the notices. A `patient` caller waits until a silent disk counts as hung."""
        me = self._pool.peer_id
        parts = await asyncio.gather(
            self._isolated("the check of its disks", self._of_machine(patient)),
            self._isolated("the check of its HTTPS certificate", self._of_certificate()),
            self._isolated("the check of its devices and processes", self._of_sources()),
        )
        return [
            methods.Notice(code.name, me, cut(what), [*map(cut, paths[: methods.NOTICE_PATHS_MAX])])
            for part in parts
            for code, _, what, paths in part
        ]

    async def _isolated(self, part: str, looking: Awaitable[list[Notice]]) -> list[Notice]:
        """Turn an error into a notice, so that the peer still answers with the others."""
        try:
            return await looking
        except Exception as error:
            return [self._notice(HEALTH_CHECK_FAILED, describe_failure(part, error))]

    def _name(self) -> str:
        return peer_name(self._pool.view(), self._pool.peer_id)

    def _notice(self, code: Code, text: str) -> Notice:
        return Notice(code, self._pool.peer_id, f"peer {self._name()}: {text}")

    async def _of_sources(self) -> list[Notice]:
        """Return one notice per code, because a peer stores only one condition for each."""
        me, name = self._pool.peer_id, self._name()
        found = []
        if failing := list(dict.fromkeys(map(str, tasks.failures()))):
            text = f"a background task failed on peer {name} and is being retried"
            found.append(Notice(TASK_FAILING, me, f"{text}: {some(failing, 5)}"))
        reported = [(code, text) for code, source in self._sources if (text := source())]
        texts: dict[Code, list[str]] = {}
        for code, text in (*self._storage.problems(), *reported):
            texts.setdefault(code, []).append(text)
        found += [self._notice(code, some(each, 3)) for code, each in texts.items()]
        if problem := self._quorum.problem():
            found.append(Notice(SERVER_QUORUM_LOST, me, f"peer {name} {problem}"))
        return found

    async def _of_machine(self, patient: bool) -> list[Notice]:
        if (found := await self._of_disks(patient)) is not None:
            return found
        text = (
            f"a disk of peer {self._name()} does not answer; it holds one of "
            f"{', '.join(self._directories.values())}"
        )
        return [Notice(FOLDER_UNWRITABLE, self._pool.peer_id, text)]

    async def _of_disks(self, patient: bool) -> list[Notice] | None:
        """Return the notices that need a disk, or None if one hangs or has never answered."""
        if self._silent_since is None:
            self._silent_since = tasks.loop_time()
        hangs_at = self._silent_since + HANG_S
        wait_s = max(LOOK_S, hangs_at - tasks.loop_time() if patient else 0.0)
        look = self._looks.spawn(self._look())
        await asyncio.wait([look], timeout=wait_s)
        if look.done():
            return look.result()
        hangs = self._silent_since is not None and (patient or tasks.loop_time() >= hangs_at)
        return None if hangs else self._on_disks

    async def _look(self) -> list[Notice]:
        looking = DISKS.run(
            self._state_dir,
            machine.look,
            machine.stored_about(self._pool.view(), self._pool.peer_id),
            self._directories,
            self._serving(),
            self._hooksdir,
        )
        try:
            found, crash = await asyncio.gather(looking, self._crash())
        finally:
            self._silent_since = None
        self._on_disks = [*found, *crash]
        return self._on_disks

    async def _crash(self) -> list[Notice]:
        """Report a crash from the daemon's first answer until the pool's state has it."""
        if not self._may_have_crashed:
            return []
        note, crashed = await DISKS.run(self._state_dir, crash_note.read, self._state_dir)
        self._may_have_crashed = crashed or bool(note.due)
        view, me = self._pool.view(), self._pool.peer_id
        if not crash_note.unchecked(view, me, note, crashed):
            return []
        has = "may have" if note.unproven else "has"
        text = f"peer {view.host(me)} {has} crashed, and its bricks have not been checked yet"
        return [Notice(catalog()[crash_note.CHECK_PENDING], me, text)]

    async def _of_certificate(self) -> list[Notice]:
        """Check cert-file and key-file. If that is slow, the previous result remains."""
        if not self._cert_file:
            return []
        checking = DISKS.run(
            self._cert_file,
            own_certificate.problem,
            self._cert_file,
            self._key_file,
            datetime.now(UTC),
        )
        with contextlib.suppress(TimeoutError):
            self._certificate_problem = await asyncio.wait_for(checking, LOOK_S)
        problem = self._certificate_problem
        return [self._notice(HTTPS_CERTIFICATE, problem)] if problem else []

    def _serving(self) -> list[machine.Serving]:
        """Return the online processes, except rebalances, which remove their sockets when done."""
        return [
            machine.Serving(status.key, status.pid, socket)
            for status in map(self._processes.status, self._processes.keys())
            if status.state == "online"
            and not status.key.startswith("rebalance")
            and (socket := self._processes.socket_of(status.key))
        ]
