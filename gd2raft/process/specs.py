"""The data types that this package exchanges with the daemon: specs, statuses and problems.

This module does no I/O. A process is identified by its key, which is a brick's path
("/bricks/v1/b1") or a service's name ("shd/v1").
"""

from typing import Literal

import msgspec

State = Literal["down", "starting", "online", "stopping", "waiting"]
"""A process is "waiting" if it failed or died and will be restarted after its backoff."""


class Sharing(msgspec.Struct, frozen=True, kw_only=True):
    """Lets a brick, or a volume of a service, share a process with others."""

    group: str
    """A member joins only a process that has a member of the same group."""
    settings: str = ""
    """A digest of the options that apply to the whole process.

    A member whose settings change moves to another process, unless all other members change alike.
    """
    generation: str = ""
    """A member is detached and attached again when this value changes."""
    detachable: bool = True
    """If False, the member leaves only with the process, and the other members move to a new one."""
    members_max: int = 0
    """The most members of one process, or 0 for any number. With 1, nothing new is shared."""

    def kind(self) -> Sharing:
        """Return the part that members of one process have in common."""
        return Sharing(group=self.group, settings=self.settings)

    def fits(self, other: Sharing) -> bool:
        return (self.group, self.settings) == (other.group, other.settings)


class BrickSpec(msgspec.Struct, frozen=True, kw_only=True):
    """A brick that glusterfsd should serve. Its directory must already exist.

    `host` is this daemon's client address, where the brick fetches its volfile and signs in. A
    running brick is replaced when any field except `extra` changes. `extra` takes effect at its
    next start. `volfile_ids_before` are former ids under which it may keep running, because they
    yield the same volfile.
    """

    volume: str
    brick_path: str
    volfile_id: str
    volfile_ids_before: tuple[str, ...] = ()
    host: str
    peer_id: str
    port_of_daemon: int = 24007
    bind_address: str = ""
    """The address to listen on, or empty for all addresses of this machine."""
    extra: tuple[str, ...] = ()
    """Additional arguments for glusterfsd."""
    sharing: Sharing | None = None
    """How the brick shares a process. A running brick stays where it is, unless `settings` change."""

    @property
    def name(self) -> str:
        """Return the key of the process, as the other specs do."""
        return self.brick_path


class ServiceSpec(msgspec.Struct, frozen=True, kw_only=True):
    """A service on this peer: shd, quotad, bitd, scrub or rebalance.

    A running service is replaced when any field changes.
    """

    name: str
    """The service's volfile id and key, such as "shd/v1" or "gluster/quotad"."""
    process_name: str
    host: str
    port_of_daemon: int = 24007
    log_file: str
    """The log file, relative to logdir."""
    client_pid: int = 0
    xlator_options: tuple[str, ...] = ()
    """Each is passed with --xlator-option."""
    extra: tuple[str, ...] = ()
    """Additional arguments, such as --global-timer-wheel."""
    once: bool = False
    """True for a one-shot service such as rebalance, which is not restarted after exit code 0."""
    server: str = ""
    """The protocol/server xlator of a service that clients connect to. Such a service gets a port
    and signs in like a brick, under `name` with "-" in place of "/".
    """
    bind_address: str = ""
    """The address on which `server` listens, or empty for all addresses of this machine."""
    sharing: Sharing | None = None
    """How the service shares a process. GlusterFS supports this only for the self-heal daemon."""


class ProgramSpec(msgspec.Struct, frozen=True, kw_only=True):
    """A service that runs a program other than glusterfs.

    The program must stay in the foreground. It leads a process group, and signals go to the whole
    group. A running program is replaced when any field changes.
    """

    name: str
    """The key of the process, such as "georep/v1". It must not start with a slash."""
    command: tuple[str, ...]
    """The program and its arguments. Start with `env NAME=VALUE` to set variables."""
    log_file: str
    """The file in the log directory that receives the program's output."""


class ProcessStatus(msgspec.Struct, frozen=True, kw_only=True):
    """The status of a process. `since` is when it came online (epoch seconds), or 0."""

    key: str
    state: State = "down"
    online: bool = False
    pid: int = 0
    port: int = 0
    since: float = 0.0
    restarts: int = 0
    """Number of restarts after a crash or a failed start, since the daemon started."""
    last_error: str = ""
    finished: bool = False
    """True for a `once` service that exited with code 0."""
    stopped: bool = False
    """True if an administrator stopped the process. It is not restarted until it is resumed."""
    reason: str = ""
    """The `conditions.Reason` for `last_error`, if it has one."""
    failed_xlator: str = ""
    """The xlator that kept the graph from starting in the last run. It is empty while online."""


class Crash(msgspec.Struct, frozen=True):
    """An unexpected exit. `at` is in epoch seconds, and `pid` is 0 if no daemon was running then.

    `is_proven` is False if somebody may have killed the process on purpose.
    """

    key: str
    at: float
    pid: int
    cause: str
    log_file: str
    is_proven: bool


class Problem(msgspec.Struct, frozen=True):
    """Why a process is not in its desired state. `cause` includes errors from its log."""

    key: str
    what: str
    cause: str
    hint: str

    def __str__(self) -> str:
        return f"{self.what}: {self.cause} ({self.hint})"


class Timing(msgspec.Struct, frozen=True, kw_only=True):
    """Timeouts and limits, in seconds unless stated otherwise."""

    backoff_first_s: float = 0.2
    backoff_max_s: float = 60.0
    stable_s: float = 60.0
    """The backoff is reset once a process has run for this long."""
    starts_at_once: int = 4
    """Maximum number of processes between spawn and sign-in. Each holds a slot for up to `slot_s`.
    """
    slot_s: float = 3.0
    spawn_s: float = 30.0
    sign_in_s: float = 60.0
    """Time allowed from spawn to SIGNIN. After that, the brick is considered stuck and is
    restarted.

    A brick whose port is in use takes 2 s to give up.
    """
    adopted_s: float = 4.0
    """The same limit for an adopted brick that is not listening.

    glusterfsd can hang if the previous daemon died while it was starting (with 10.3, for over a
    minute until it was killed). A healthy brick signs in again within 3.3 s.
    """
    grace_s: float = 0.5
    """A service that survives this long is considered running, even without fetching its volfile.
    """
    leave_s: float = 10.0
    """Time allowed from SIGNOUT to exit.

    After that, a brick that still listens is considered online again, and any other is stuck.
    """
    join_s: float = 15.0
    """How long a member waits for a shared process that is starting, before it starts another."""
    request_s: float = 30.0
    """Time allowed for a shared process to attach or detach a member. It is killed after that."""
    terminate_s: float = 2.0
    term_s: float = 10.0
    kill_s: float = 10.0


class Refusal(Exception):
    """A process cannot be started, and an immediate retry will not help."""

    def __init__(self, cause: str, hint: str, reason: str = "") -> None:
        super().__init__(cause)
        self.reason = reason
        self.cause = cause
        self.hint = hint
