"""The diagnosis as the REST API returns it. A figure that could not be measured is null."""

import enum
from dataclasses import dataclass, field
from typing import Literal, NamedTuple

from gd2raft.rest.schemas import Shape

Kind = Literal["slow-brick", "slow-link", "busy-client", "background-work", "small-files"]
State = Literal["normal", "slow", "unknown"]


class SpeedCause(Shape, frozen=True, kw_only=True):
    """Something that limits the volume. `what` describes it, and `do` is the advice.

    `subject` is a brick as PEER:/path, a machine or "A and B" for a link, a machine or an SMB user
    for a client, a word such as heal, rebalance or check for background work, or else the volume.
    """

    kind: Kind
    subject: str
    what: str
    do: str


class BrickSpeed(Shape, frozen=True, kw_only=True):
    """`latency-ms` is the average duration of a call, and `latencies-ms` has it for each second.

    `disk-wait` is the share of the time in which the brick waited for its disk.
    """

    name: str
    state: State
    calls_s: float | None = None
    latency_ms: float | None = None
    latencies_ms: list[float | None] = []
    disk_wait: float | None = None


class LinkSpeed(Shape, frozen=True, kw_only=True):
    """The round trip between two machines. `mbit-s` is only a lower bound unless `limited` is set."""

    ends: list[str]
    state: State
    delay_ms: float | None
    loss: float | None
    mbit_s: float | None
    limited: bool


class ClientLoad(Shape, frozen=True, kw_only=True):
    """The mounts of one machine, an SMB user or a service. `share` is its part of the whole load."""

    name: str
    kind: Literal["machine", "smb-user", "service"]
    write_bytes_s: int
    read_bytes_s: int
    requests_s: int
    share: float


class VolumeDiagnosis(Shape, frozen=True, kw_only=True):
    """`causes` begins with the most important one, and `clients` with the busiest.

    `unknown` says what could not be measured. `notes` has observations that blame nothing.
    """

    volume: str
    seconds: int
    summary: str
    causes: list[SpeedCause]
    notes: list[str]
    unknown: list[str]
    bricks: list[BrickSpeed]
    links: list[LinkSpeed]
    clients: list[ClientLoad]


class Rank(enum.IntEnum):
    """The order of causes. A fault comes before the load that merely suffers from it."""

    FAULT = enum.auto()
    BACKGROUND = enum.auto()
    WORKLOAD = enum.auto()
    CLIENT = enum.auto()
    MINOR = enum.auto()


class Ranked(NamedTuple):
    """`weight` orders a rank. For a fault it is the seconds that a call loses.

    `is_outlier` means that a server's brick or link is slower than partners that were measured.
    """

    rank: Rank
    weight: float
    cause: SpeedCause
    is_outlier: bool = False


@dataclass
class Conclusions:
    causes: list[Ranked] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    unknown: list[str] = field(default_factory=list)


def milliseconds(seconds: float) -> str:
    """
    >>> milliseconds(0.00012), milliseconds(0.2034)
    ('0.12 ms', '203 ms')
    """
    return f"{seconds * 1000:.{2 if seconds < 0.001 else 1 if seconds < 0.01 else 0}f} ms"
