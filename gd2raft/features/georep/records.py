"""The stored state of geo-replication, on the primary's pool and on the secondary's pool.

Keys, below features/georep/:
    sessions/VOLUME/SECONDARY-ID   Session, on the primary
    problems/SESSION-ID            Problems, which the leader observes for `gd2 health`
    checks/SESSION-ID              SiteCheck
    schedules/SESSION-ID           CheckSchedule
    resets/VOLUME/SECONDARY-ID     Reset, left by `delete reset-sync-time`
    ended/VOLUME/SECONDARY-ID      Ended, left by `delete`
    marks/VOLUME                   Mark
    secondaries/VOLUME             Secondary, on the secondary
"""

from typing import Literal

from gd2raft.core import model
from gd2raft.core.copies.check_results import CheckProgress
from gd2raft.core.keyspace import KeySpace
from gd2raft.core.model import Record
from gd2raft.core.options.option_values import ValueRefused, seconds
from gd2raft.core.volumes.schedules import Schedule

PREFIX = f"{model.FEATURES}georep/"
SESSIONS, PROBLEMS, RESETS = f"{PREFIX}sessions/", f"{PREFIX}problems/", f"{PREFIX}resets/"
ENDED = f"{PREFIX}ended/"
MARKS, SECONDARIES = f"{PREFIX}marks/", f"{PREFIX}secondaries/"
CHECKS, SCHEDULES = f"{PREFIX}checks/", f"{PREFIX}schedules/"

INDEXING, CHANGELOG = "geo-replication.indexing", "changelog.changelog"
JOURNAL_OPTIONS = (INDEXING, "geo-replication.ignore-pid-check", CHANGELOG)
"""The volume options without which a primary does not record its changes."""
ROLLOVER, READ_ONLY, SHARD = "changelog.rollover-time", "features.read-only", "features.shard"
ROLLOVER_S, GLUSTERFS_ROLLOVER_S = 3, 15
ROLLOVER_MIN_S = 2
"""With one second, two changelogs can get the same time, which breaks a brick's history search."""

State = Literal["Created", "Started", "Paused", "Stopped"]
Receiver = Literal["", "plain", "sharded"]
"""Whether a secondary's volume is sharded. It is "" unless all its peers have programs/receiver.py."""


class Host(Record, frozen=True, kw_only=True, omit_defaults=True):
    """A peer of the secondary. `keys` are its pinned ssh host keys, as "TYPE BASE64"."""

    name: str
    peer_id: str = ""
    keys: tuple[str, ...] = ()


class Position(Record, frozen=True, kw_only=True, omit_defaults=True):
    """Makes every brick replicate the changes after `time`, or everything if `time` is 0.

    Each brick remembers the `id` of the last position that it applied, and applies it only once.
    """

    id: str
    time: int = 0


class StandIn(Record, frozen=True, kw_only=True, omit_defaults=True):
    """An older brick that replicates for its set until a new brick has changelogs of its own."""

    new: str
    older: str


class Access(Record, frozen=True, kw_only=True, omit_defaults=True):
    """How the other site reaches sshd in this pool.

    If `address` is set, the other site uses only that name, which leads to the peer `peer_id`.
    """

    port: int = 22
    address: str = ""
    peer_id: str = ""


class Switch(Record, frozen=True, kw_only=True, omit_defaults=True):
    """A change of roles that the primary drives (see failover.py).

    With `superseded`, the secondary has already been promoted by force, and this volume rejoins it.
    `waiting` says what delays the next phase.
    """

    phase: Literal["draining", "handing-over"]
    began: float
    superseded: bool = False
    waiting: str = ""


class Session(Record, frozen=True, kw_only=True, omit_defaults=True):
    """The replication of one volume to one secondary volume.

    host: The host in the session's name, [USER@]HOST::VOLUME.
    hosts: The secondary's peers. If this is empty, gsyncd asks `host` for them when it starts.
    invited: The session was created from a token, and has its own `key` and pinned host keys.
        Any other session uses glusterd's key files and directories.
    config: The settings that differ from the defaults, including ssh-port.
    origin: The id of the peer that created the session.
    started: When the session was last started, which also identifies its content check.
    first_started: When it was started for the first time, or 0 before release 0.9.0.
    check: Whether a test file arrived intact at the time `checked`. `check_error` explains a
        failure.
    access: How the secondary reached this pool before a failover created this session. Only such
        a secondary may ask for a failback.
    """

    id: str
    volume: str
    user: str
    host: str
    secondary_volume: str
    secondary_id: str
    state: State = "Created"
    hosts: tuple[Host, ...] = ()
    invited: bool = False
    key: model.Secret = ""
    config: dict[str, str] = {}
    origin: str = ""
    started: float = 0.0
    first_started: float = 0.0
    check: Literal["", "pending", "passed", "failed"] = ""
    checked: float = 0.0
    check_error: str = ""
    position: Position | None = None
    stand_ins: tuple[StandIn, ...] = ()
    switch: Switch | None = None
    access: Access | None = None

    @property
    def secondary(self) -> str:
        """Return the name of the secondary as the `gluster` command writes it."""
        user = "" if self.user == "root" else f"{self.user}@"
        return f"{user}{self.host}::{self.secondary_volume}"

    @property
    def target(self) -> str:
        return f"{self.host}::{self.secondary_volume}"

    @property
    def store_key(self) -> str:
        return session_key(self.volume, self.secondary_id)


class SiteCheck(Record, frozen=True, kw_only=True, omit_defaults=True):
    """What is known about the equality of a session's two volumes. Sessions before 0.9.0 had none.

    has_unsent: The secondary holds changes that the primary lacks until a failback (Secondary).
    owes_repair: An earlier session or release may have left damage, which a repair will remove.
    owes_check: The sites were merged after a forced failover, and no deep run has finished since.
    progress: The latest run. `deletes` lets its repair delete names, `no_copies` lets it replace
        files without keeping them, and `failover` is the beginning of the failover that waits for it.
    changing: The files that the latest run did not compare, because they were being written.
    differences: What the last run that found any has left. If `needs_deep`, a quick check may not
        see them, and so does not clear them.
    equal_at: The start of the latest run that found no difference. `verified_at` is the same for
        runs that compared all contents, and outdates what gsyncd had given up on before.
    """

    session_id: str
    volume: str
    receiver: Receiver = ""
    has_unsent: bool = False
    owes_repair: bool = False
    owes_check: bool = False
    progress: CheckProgress | None = None
    deletes: bool = False
    no_copies: bool = False
    failover: float = 0.0
    changing: int = 0
    differences: str = ""
    needs_deep: bool = False
    equal_at: float = 0.0
    verified_at: float = 0.0

    @property
    def is_running(self) -> bool:
        return self.progress is not None and not self.progress.ended

    @property
    def store_key(self) -> str:
        return CHECKS + self.session_id


class CheckSchedule(Schedule, frozen=True, kw_only=True, omit_defaults=True):
    """`quick` and `deep` are periods, or empty. With `repair`, each check repairs what it finds."""

    secondary_id: str
    quick: str = ""
    deep: str = ""
    repair: bool = False

    def periods(self) -> set[str]:
        return {self.quick, self.deep} - {""}


class Problem(Record, frozen=True, kw_only=True, omit_defaults=True):
    code: str
    what: str
    do: str = ""


class Problems(Record, frozen=True, kw_only=True, omit_defaults=True):
    found: tuple[Problem, ...] = ()


class Reset(Record, frozen=True, kw_only=True, omit_defaults=True):
    """The next session between the two volumes copies everything again."""


class Ended(Record, frozen=True, kw_only=True):
    """A deleted session, whose `keep-changelogs-days` still applies. `at` is in epoch seconds."""

    at: float
    keep_days: int


class Mark(Record, frozen=True, kw_only=True, omit_defaults=True):
    """When indexing was enabled. gsyncd distrusts all progress marks that are older.

    It is the modification time of marker.tstamp. That time must be the same on all peers, because
    a later one on a new peer would force a full crawl.
    """

    since: float


class Invitation(Record, frozen=True, kw_only=True, omit_defaults=True):
    """An unused token. `secret` is the source of its ssh key, and `entry` is the host it names."""

    secret: model.Secret
    expires: float
    entry: Host


class Primary(Record, frozen=True, kw_only=True, omit_defaults=True):
    """What a secondary knows about its primary.

    `heard` is when the primary last reported. It then had sent every change that was made before
    `complete_until`, which is 0 while the first copy is unfinished. `obstacle` is why it has not
    begun a failback that was requested.
    """

    volume: str
    volume_id: str
    host: str
    public_key: str
    heard: float = 0.0
    complete_until: float = 0.0
    obstacle: str = ""


class Promotion(Record, frozen=True, kw_only=True, omit_defaults=True):
    """A secondary that is becoming a primary, or has become one (see promotion.py).

    The volume's own changes begin after `since`, which is 0 until its bricks keep changelogs.
    `token` is the former primary's invitation, and `key` is the key of the session that will
    replicate back to it. `waiting` says what delays the next step.
    """

    began: float
    since: int = 0
    writable: bool = False
    waiting: str = ""
    token: model.Secret = ""
    key: model.Secret = ""


class Secondary(Record, frozen=True, kw_only=True, omit_defaults=True):
    """A volume that was offered as a secondary with `gd2 georep invite`.

    user: The unprivileged account that the primary logs in to.
    former_primary: The volume became a secondary through a failover, so it can fail back.
    returns: It has asked its primary for a failback.
    superseded: It lost its role in a forced failover, so the sites are compared after the failback.
    has_unsent: It holds changes from before a forced failover, which it sends after the failback.
    config: The settings of its former session, which a failback restores.
    """

    volume: str
    user: str
    access: Access = Access()
    invitation: Invitation | None = None
    primary: Primary | None = None
    promotion: Promotion | None = None
    former_primary: bool = False
    returns: bool = False
    superseded: bool = False
    has_unsent: bool = False
    config: dict[str, str] = {}

    @property
    def receives(self) -> bool:
        """Return whether the primary may write to the volume."""
        return self.primary is not None and self.promotion is None

    @property
    def store_key(self) -> str:
        return SECONDARIES + self.volume


KEY_SPACES = (
    KeySpace(SESSIONS, Session),
    KeySpace(PROBLEMS, Problems),
    KeySpace(CHECKS, SiteCheck),
    KeySpace(SCHEDULES, CheckSchedule),
    KeySpace(RESETS, Reset),
    KeySpace(ENDED, Ended),
    KeySpace(MARKS, Mark),
    KeySpace(SECONDARIES, Secondary),
)


def session_key(volume: str, secondary_id: str) -> str:
    return f"{SESSIONS}{volume}/{secondary_id}"


def sessions(view: model.View, volume: str = "") -> list[Session]:
    """Return the sessions of one primary volume, or of all volumes."""
    return model.read_all(view.reader, f"{SESSIONS}{volume}/" if volume else SESSIONS, Session)


def session(view: model.View, volume: str, secondary_id: str) -> Session | None:
    return model.read(view.reader, session_key(volume, secondary_id), Session)


def secondary(view: model.View, volume: str) -> Secondary | None:
    return model.read(view.reader, SECONDARIES + volume, Secondary)


def secondaries(view: model.View) -> list[Secondary]:
    return model.read_all(view.reader, SECONDARIES, Secondary)


def mark(view: model.View, volume: str) -> Mark | None:
    return model.read(view.reader, MARKS + volume, Mark)


def problems(view: model.View, session_id: str) -> tuple[Problem, ...]:
    stored = model.read(view.reader, PROBLEMS + session_id, Problems)
    return stored.found if stored else ()


def site_check(view: model.View, session: Session) -> SiteCheck | None:
    return model.read(view.reader, CHECKS + session.id, SiteCheck)


def schedule(view: model.View, session: Session) -> CheckSchedule | None:
    return model.read(view.reader, SCHEDULES + session.id, CheckSchedule)


def is_on(volume: model.Volume, option: str) -> bool:
    return volume.options.get(option, "").lower() in ("on", "yes", "true", "enable", "1")


def rollover_s(volume: model.Volume) -> int:
    """Return the interval at which the volume's bricks close a changelog."""
    try:
        return seconds(volume.options.get(ROLLOVER, ""))
    except ValueRefused:
        return GLUSTERFS_ROLLOVER_S
