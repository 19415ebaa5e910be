"""The types of health codes and findings, and the catalog of all codes.

A code is defined in the codes.py of its subject in core/monitoring, or in a feature. Its name is
stable because scripts, alert rules and runbooks rely on it, and only that name is stored or
transmitted. docs/reference/health.md is generated from the codes.
"""

import enum
import functools
import re
import shlex
from dataclasses import dataclass
from importlib import import_module
from typing import NamedTuple

from gd2raft.core import model

ASKED_MAX = 50
"""If more peers than this are online, only the voters are queried for their notices."""
SUBJECTS = (
    "pool",
    "network",
    "machine",
    "bricks",
    "volumes",
    "storage",
    "operations",
    "security",
    "clients",
)
"""The packages of core/monitoring that have codes and checks, in the order of their findings."""
_PLACEHOLDER = re.compile(r"\b(VOLUME|PEER|BRICK|DEVICE|SNAPSHOT)\b")


class Severity(enum.Enum):
    """How serious a finding is.

    An error means that clients cannot use a volume or that the configuration cannot be changed. A
    warning may lead to an error. An info finding does not make the pool unhealthy.
    """

    ERROR = "error"
    WARNING = "warning"
    INFO = "info"


class Serving(enum.Enum):
    """How well a started volume serves its clients, from worst to best."""

    UNAVAILABLE = "unavailable"
    UNKNOWN = "unknown"
    SPLIT_BRAIN = "split-brain"
    DAMAGED = "damaged"
    DEGRADED = "degraded"
    FULLY = "serving"


class Expected(enum.Enum):
    """When a peer's maintenance explains a finding about that peer."""

    NEVER = enum.auto()
    IN_MAINTENANCE = enum.auto()
    WITHOUT_BRICKS = enum.auto()
    """Only while the maintenance keeps the peer's bricks stopped."""


class Events(NamedTuple):
    """The names of the events that mark the start and the end of a condition."""

    begins: str
    ends: str


@dataclass(frozen=True, eq=False)
class Code:
    """One health code and all of its properties.

    means: Explains the code. The dashboard uses its first sentence as a summary.
    do: The advice. VOLUME, PEER, BRICK and DEVICE are replaced if the finding has such a name.
    command: The first command to run, with {name}, {peer} and {volume} for the finding's values.
    state: The best state that a volume with this finding can have.
    remark: A few words to show in place of "serving" for a volume that otherwise serves fully.
    caused_by: The codes that explain this one if they concern the same brick, volume or peer.
    on_request: The check queries other peers. A scrape never does that, so metrics omit the code.
    always_counts: The pool is unhealthy even if the code is muted, as a volume may be unusable.
    events: The events for the start and the end of a stored condition with this code.
    followed: The explanation of a stored condition is kept up to date while it lasts.
    is_past: The finding reports events that the daemon has already dealt with, and its time is that
        of the latest one. It can be acknowledged at any severity, and does not stop the heartbeat.
    is_inherited: The warning is about settings that an upgrade or a takeover has left as they were.
        The pool stays healthy, so that the scripts which wait for that keep working.
    """

    name: str
    severity: Severity
    means: str
    do: str
    command: str = ""
    state: Serving = Serving.FULLY
    remark: str = ""
    caused_by: tuple[Code, ...] = ()
    on_request: bool = False
    always_counts: bool = False
    expected: Expected = Expected.NEVER
    events: Events | None = None
    followed: bool = False
    is_past: bool = False
    is_inherited: bool = False

    def __repr__(self) -> str:
        return self.name


@functools.cache
def core_codes() -> tuple[Code, ...]:
    """Return the codes that are not those of a feature, most severe first.

    The subjects import this module, so they are loaded on first use.
    """
    modules = (import_module(f"gd2raft.core.monitoring.{name}.codes") for name in SUBJECTS)
    found = (each for module in modules for each in vars(module).values() if isinstance(each, Code))
    return tuple(sorted(found, key=lambda code: list(Severity).index(code.severity)))


@functools.cache
def catalog() -> dict[str, Code]:
    """Return all codes by name. Features add theirs at startup (monitoring/feature_checks.py)."""
    return {code.name: code for code in core_codes()}


class About(enum.Enum):
    """The kind of thing that a finding concerns."""

    POOL = "pool"
    ZONE = "zone"
    PEER = "peer"
    VOLUME = "volume"
    BRICK = "brick"
    DEVICE = "device"
    SERVICE = "service"
    TRANSACTION = "transaction"


class Advice(NamedTuple):
    """The advice for one known cause. The fields are those of `Finding`."""

    do: str = ""
    run: str = ""

    @classmethod
    def to_run(cls, purpose: str, *arguments: str) -> Advice:
        """Return advice that ends with one `gd2` command."""
        command = shlex.join(("gd2", *arguments))
        return cls(f"{purpose}: {command}", command)


class Finding(NamedTuple):
    """One problem that a health check found.

    `what` describes the problem. `name` identifies the affected object: the name of a peer or a
    volume, or PEER:/path for a brick or a device. `peer_id` and `volume` locate the object, and are
    empty if they do not apply. `since` is in epoch seconds, or 0 if unknown. If `do` is set, `do`
    and `run` replace the code's advice and command. `volumes` names the volumes that are affected
    by a finding about a peer or a service. `caused_by` adds to the causes of the code, and `names`
    holds further placeholders of the code's advice with their values. `peers` holds the ids of the
    peers of a zone. `raised_to` gives this one finding another severity than its code. `gives_up`
    is the id of a peer that the advice treats as lost. Such advice is withheld while the peer runs.
    """

    code: Code
    what: str
    about: About
    name: str = ""
    peer_id: str = ""
    volume: str = ""
    since: float = 0.0
    do: str = ""
    run: str = ""
    volumes: tuple[str, ...] = ()
    caused_by: tuple[Code, ...] = ()
    names: tuple[tuple[str, str], ...] = ()
    peers: tuple[str, ...] = ()
    raised_to: Severity | None = None
    gives_up: str = ""

    def __hash__(self) -> int:
        """Hash only what identifies the problem. A zone's finding names thousands of volumes."""
        return hash((self.code, self.peer_id, self.name))

    @property
    def severity(self) -> Severity:
        return self.raised_to or self.code.severity

    @property
    def advice(self) -> str:
        """Return what to do, with the real names in place of the code's placeholders."""
        if self.do:
            return self.do
        names = {"VOLUME": self.volume or (self.volumes[0] if len(self.volumes) == 1 else "")}
        if self.about in (About.PEER, About.BRICK, About.DEVICE):
            names |= {"PEER": self._host, self.about.name: self.name}
        names |= self.names
        parts = list(_split_advice(self.code.do))
        parts[1::2] = [shlex.quote(names.get(word) or word) for word in parts[1::2]]
        return "".join(parts)

    @property
    def command(self) -> str:
        """Return the first command to run, or "" if no single command applies."""
        if self.do:
            return self.run
        names = {"name": self.name, "peer": self._host, "volume": self.volume}
        command = self.code.command
        return command.format(**{k: shlex.quote(v) for k, v in names.items() if k in command})

    @property
    def affected_volumes(self) -> tuple[str, ...]:
        return (self.volume,) if self.volume else self.volumes

    @property
    def key(self) -> str:
        """Return a key that identifies the problem regardless of how it is worded."""
        return f"{self.code.name} {self.peer_id} {self.name}"

    @property
    def _host(self) -> str:
        return self.name.partition(":/")[0].strip("[]")


@functools.cache
def _split_advice(text: str) -> tuple[str, ...]:
    """Split a code's advice, so that every second part is a placeholder."""
    return tuple(_PLACEHOLDER.split(text))


def brick_name(view: model.View, brick: model.Brick) -> str:
    """Format a brick as PEER:/path, with the host name that `volume info` shows."""
    host = view.brick_host(brick)
    return f"[{host}]:{brick.path}" if ":" in host else f"{host}:{brick.path}"
