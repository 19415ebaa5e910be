"""Runs one gsyncd monitor for each started session on every peer that has one of its bricks.

The process's command line contains a digest of its configuration, so the supervisor restarts it
after a change. programs/gsyncd_shim.py then waits until `prepare` has written that configuration.
A paused session has no process, because gsyncd continues from the progress marks on the bricks.
"""

import hashlib
import os
import shutil
from collections.abc import Iterator, Mapping
from pathlib import Path

import msgspec
import xxhash

from gd2raft.core import model
from gd2raft.core.glusterd.workdir import WORKDIR
from gd2raft.core.kv import Event
from gd2raft.core.volumes import jobs
from gd2raft.feature_context import FeatureContext
from gd2raft.features.georep import link, records, tools
from gd2raft.features.georep.commands import settings
from gd2raft.features.georep.programs.gate import XATTR_FILTERS
from gd2raft.features.georep.records import Host, Session
from gd2raft.gluster.services import Service
from gd2raft.process import ProgramSpec

DIRECTORY = "geo-replication"
GLUSTERD_SESSIONS = Path(WORKDIR, DIRECTORY)
GLUSTERD_LOGS, GLUSTERD_RUN = Path("/var/log/glusterfs", DIRECTORY), Path("/var/run/gluster")
LAUNCH = "launch.json"
_LISTED_REMOTELY = (
    "trusted.glusterfs.mdata",
    "security.selinux",
    "system.posix_acl_access",
    "system.posix_acl_default",
)
UNPRIVILEGED_RSYNC = " ".join(
    [*XATTR_FILTERS, *(f"-M--filter=-x_{name}" for name in _LISTED_REMOTELY)]
)
"""Without these options, every transfer to an unprivileged user fails on an internal attribute and
is repeated ten times. GlusterFS's own forced command cannot pass a wildcard to the remote rsync.
"""

LAUNCH_FORMAT = 4
"""Increase this when Launch or turns.Turn changes, so that an upgrade restarts running workers."""


class Launch(msgspec.Struct, kw_only=True):
    """What programs/gsyncd_shim.py needs.

    `sockets` has the changelog socket of each brick on this peer. `active` overrides gsyncd's
    choice of active bricks. `job` is the id of the volume's latest job, if that moves files.
    """

    generation: str
    invited: bool
    pid_file: str
    sockets: dict[str, str]
    has_copies: bool
    rollover_s: int
    xattr_prefix: str
    position_xattr: str
    position: records.Position | None
    first_started: float
    job: str
    job_runs: bool
    active: dict[str, bool]


class Avoided(dict[str, frozenset[str]]):
    """The names of the secondary's hosts that do not work from this peer, by session id."""

    def __init__(self, context: FeatureContext) -> None:
        super().__init__()


class Monitor:
    """The files and the process of one session on this peer."""

    def __init__(self, context: FeatureContext, volume: model.Volume, session: Session) -> None:
        self.context, self.volume, self.session = context, volume, session
        self.bricks = context.bricks(volume)
        self.key = f"{SERVICE.key_for(volume)}/{session.secondary_id}"
        self.xattr_prefix = f"trusted.glusterfs.{volume.id}.{session.secondary_id}"
        self.position_xattr = f"trusted.gd2.georep.{session.secondary_id}"
        name = f"{volume.name}_{session.host}_{session.secondary_volume}"
        self.work = context.state_dir / DIRECTORY / session.id
        if session.invited:
            self.directory, self.pid_file = self.work, self.work / "monitor.pid"
            self.logs = context.mounts.logdir / DIRECTORY / name
        else:  # The `gluster` command and a returning glusterd look in these places.
            self.directory, self.logs = GLUSTERD_SESSIONS / name, GLUSTERD_LOGS / name
            stem = f"gsyncd-{volume.name}-{session.host}-{session.secondary_volume}"
            self.pid_file = GLUSTERD_RUN / f"{stem}.pid"
        self.conf = self.directory / "gsyncd.conf"
        known = records.site_check(context.view(), session)
        self.verified_at = known.verified_at if known else 0.0

    @property
    def should_run(self) -> bool:
        return self.session.state == "Started" and self.volume.state is model.VolumeState.STARTED

    @property
    def runs_checks(self) -> bool:
        """Return whether this is the one peer that compares the two sites."""
        online = [peer for peer in self.volume.peer_ids() if peer in self.context.online()]
        return online[:1] == [self.context.peer_id]

    def hosts(self) -> list[Host]:
        """Return the secondary's hosts that the workers use."""
        session = self.session
        known = [host for host in session.hosts if host.keys or not session.invited]
        avoided = self.context.instance(Avoided).get(session.id, frozenset())
        return [host for host in known if host.name not in avoided] or known

    def configuration(self) -> dict[str, str]:
        session = self.session
        changed = {k: v for k, v in session.config.items() if k not in settings.OF_DAEMON}
        return {
            "change-interval": settings.value(session, "change-interval"),
            **changed,
            **dict.fromkeys(settings.ALWAYS_ON, "true"),
            **({} if session.user == "root" else {"rsync-options": self._rsync_options()}),
            "stime-xattr-prefix": self.xattr_prefix,
            **(self._own_places() if session.invited else self._stock_places()),
            **(self._topology() if session.hosts else {}),
        }

    def _rsync_options(self) -> str:
        own = settings.value(self.session, "rsync-options").removesuffix(UNPRIVILEGED_RSYNC)
        return f"{own.strip()} {UNPRIVILEGED_RSYNC}".strip()

    def _stock_places(self) -> dict[str, str]:
        options = settings.value(self.session, "ssh-options").removesuffix(link.KEEP_ALIVE).strip()
        return {"ssh-options": f"{options} {link.KEEP_ALIVE}"}

    def _own_places(self) -> dict[str, str]:
        return {
            "ssh-options": " ".join(link.Login.of(self.session).options(self.directory)),
            "pid-file": str(self.pid_file),
            "state-file": f"{self.directory}/monitor.status",
            "georep-session-working-dir": f"{self.directory}/",
            "working-dir": f"{self.work}/changelogs/",
            "log-file": f"{self.logs}/gsyncd.log",
            "changelog-log-file": f"{self.logs}/changes-${{local_id}}.log",
            "gluster-log-file": f"{self.logs}/mnt-${{local_id}}.log",
        }

    def _topology(self) -> dict[str, str]:
        """Describe both volumes, so that the monitor starts even while the secondary is offline."""
        volume, view = self.volume, self.context.view()
        bricks = (f"{b.peer_id}:{view.brick_host(b)}:{b.path}" for b in volume.bricks())
        return {
            "primary-volume-id": volume.id,
            "primary-bricks": ",".join(bricks),
            "primary-replica-count": str(volume.set_size),
            "primary-disperse-count": str(volume.subvols[0].disperse_count),
            "primary-distribution-count": str(len(list(volume.bricks())) // volume.set_size),
            "secondary-volume-id": self.session.secondary_id,
            "secondary-bricks": ",".join(f"{h.peer_id}:{h.name}:/" for h in self.hosts()),
        }

    def generation(self) -> str:
        fixed = {k: v for k, v in self.configuration().items() if k not in settings.LIVE}
        bricks = [(brick.id, brick.path, brick.reset) for brick in self.volume.bricks()]
        session, rollover_s = self.session, records.rollover_s(self.volume)
        facts = (fixed, bricks, session.key, session.position, session.started, rollover_s)
        return hashlib.sha256(
            msgspec.json.encode((LAUNCH_FORMAT, facts), order="sorted")
        ).hexdigest()[:16]

    def command(self, *words: str) -> tuple[str, ...]:
        """Return the command line that runs gsyncd for this session."""
        return (
            *("env", f"PATH={tools.PATH}", "PYTHONUTF8=1", f"GD2_SYNCDAEMON={tools.syncdaemon()}"),
            *(f"GD2_GENERATION={self.generation()}", tools.PYTHON, str(tools.SHIM), *words),
            *(self.volume.name, self.session.secondary, "-c", str(self.conf)),
            *("--local-node-id", self.context.peer_id),
        )

    def spec(self) -> ProgramSpec:
        flags = ("--use-gconf-volinfo",) if self.session.hosts else ()
        command = (*self.command("monitor"), *flags)
        return ProgramSpec(name=self.key, command=command, log_file="geo-replication.log")

    def launch(self) -> Launch:
        stand_ins = self.session.stand_ins
        if settings.value(self.session, "use-meta-volume") == "true":
            stand_ins = ()  # A lock decides, and the older brick keeps it.
        assigned = {each.new: False for each in stand_ins} | {s.older: True for s in stand_ins}
        view = self.context.view()
        job = jobs.of_volume(view, self.volume)
        return Launch(
            generation=self.generation(),
            invited=self.session.invited,
            pid_file=str(self.pid_file),
            sockets={brick.path: socket_of(brick.path) for brick in self.bricks},
            has_copies=self.volume.set_size > 1,
            rollover_s=records.rollover_s(self.volume),
            xattr_prefix=self.xattr_prefix,
            position_xattr=self.position_xattr,
            position=self.session.position,
            first_started=self.session.first_started or self.session.started,
            job=job.id if job and job.how is not jobs.How.FIX_LAYOUT else "",
            job_runs=jobs.under_way(view, self.volume) is not None,
            active={b.path: assigned[b.id] for b in self.bricks if b.id in assigned},
        )

    def files(self) -> dict[Path, str]:
        """Return the contents of the session's files, in the order in which to write them."""
        lines = (f"{name} = {value}\n" for name, value in self.configuration().items())
        return {
            self.work / "directory": str(self.directory),
            self.conf: "[vars]\n" + "".join(lines),
            self.directory / "monitor.status": self.session.state,
            self.directory / LAUNCH: msgspec.json.encode(self.launch()).decode(),
        }

    def prepare(self, files: Mapping[Path, str]) -> None:
        """Write the session's files. This blocks."""
        self.work.mkdir(mode=0o700, parents=True, exist_ok=True)
        for directory in (self.directory, self.logs, self.pid_file.parent):
            directory.mkdir(parents=True, exist_ok=True)
        if self.session.invited:
            link.Login.of(self.session).write(self.directory)
        noted = self.work / "directory"
        if noted.exists() and Path(noted.read_text()) != self.directory:
            _remove_stock_directory(self.work)
        for path, text in files.items():
            tools.keep_file(path, text)


def socket_of(brick: str) -> str:
    """Return the socket that a brick creates when it starts to record changes."""
    return f"{GLUSTERD_RUN}/changelog-{xxhash.xxh64(brick.encode()).hexdigest()}.sock"


def local(context: FeatureContext, volume: str = "") -> list[Monitor]:
    """Return the monitors of the sessions of one or all volumes that have a brick on this peer."""
    view = context.view()
    found = ((view.volume(session.volume), session) for session in records.sessions(view, volume))
    return [Monitor(context, v, session) for v, session in found if v and context.bricks(v)]


def runnable(context: FeatureContext, volume: str = "") -> list[Monitor]:
    """Return the local monitors, unless another daemon owns the socket that gsyncd uses."""
    return local(context, volume) if context.has_glusterd_socket else []


def primaries(context: FeatureContext) -> set[str]:
    """Return the names of the volumes that have a session."""
    return {session.volume for session in records.sessions(context.view())}


def volumes_of(context: FeatureContext, event: Event) -> list[str]:
    """Return the volume whose record, session, mark or site check has changed."""
    if event.key.startswith(records.CHECKS):  # It is deleted together with its session.
        return [model.load(event.key, event.value, records.SiteCheck).volume] if event.value else []
    return [event.key.removeprefix(records.PREFIX).split("/")[1]]


def remove_others(state_dir: Path, kept: set[str]) -> None:
    """Remove the files of sessions that were deleted or have no brick here. This blocks."""
    for work in (state_dir / DIRECTORY).glob("*"):
        if work.name not in kept:
            _remove_stock_directory(work)
            shutil.rmtree(work, ignore_errors=True)


def _remove_stock_directory(work: Path) -> None:
    noted = work / "directory"
    if noted.exists() and (directory := Path(noted.read_text())).parent == GLUSTERD_SESSIONS:
        shutil.rmtree(directory, ignore_errors=True)


def keep_marker(path: Path, indexing: bool, mark: records.Mark | None) -> None:
    """Keep the file whose modification time tells the marker xlator when indexing began."""
    if not indexing:
        path.unlink(missing_ok=True)
        return
    if not path.exists():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch(0o600)
    if mark is not None and int(path.stat().st_mtime) != int(mark.since):
        os.utime(path, (int(mark.since), int(mark.since)))


def processes(context: FeatureContext) -> Iterator[ProgramSpec]:
    return (monitor.spec() for monitor in local(context) if monitor.should_run)


SERVICE: Service = Service(
    "Geo-replication", "georep/{volume}", processes=processes, watches=(records.SESSIONS,)
)
