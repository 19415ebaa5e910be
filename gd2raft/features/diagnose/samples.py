"""What a peer has measured. Peers of different versions exchange this, so only add fields."""

from typing import NamedTuple

import msgspec

REQUEST_BYTES = 16 << 10
"""When loads are compared, one request weighs as much as this many bytes."""


class Calls(NamedTuple):
    """A number of finished calls, and the sum of their durations."""

    number: int = 0
    seconds: float = 0.0


class Traffic(msgspec.Struct, frozen=True):
    """The bytes that a client writes and reads, and an estimate of its requests, all per second."""

    written: float = 0.0
    read: float = 0.0
    requests: float = 0.0

    def __add__(self, other: Traffic) -> Traffic:
        return Traffic(
            self.written + other.written, self.read + other.read, self.requests + other.requests
        )

    @property
    def load(self) -> float:
        return self.written + self.read + self.requests * REQUEST_BYTES


class Flow(msgspec.Struct, frozen=True):
    """The traffic of one connection. `name` is that of the GlusterFS process or of the SMB user."""

    machine: str
    name: str
    traffic: Traffic


class BrickSample(msgspec.Struct, kw_only=True):
    """The activity of one brick.

    slices: The calls of each second by their name. It is empty if `error` is set.
    silent: The process runs, but did not answer.
    disk_wait: The share of the time in which one of its threads waited for a disk.
    """

    slices: list[dict[str, Calls]] = []
    flows: list[Flow] = []
    disk_wait: float | None = None
    silent: bool = False
    error: str = ""

    @property
    def traffic(self) -> Traffic:
        return sum((flow.traffic for flow in self.flows), Traffic())


class LinkSample(msgspec.Struct, kw_only=True):
    """The way to another machine and back. None means that a figure could not be measured.

    `bytes_s` is the link's capacity if `limited` is set, and otherwise only a lower bound.
    """

    delay_s: float | None = None
    loss: float | None = None
    bytes_s: float | None = None
    limited: bool = False
    error: str = ""


class Sample(msgspec.Struct, kw_only=True):
    """`bricks` is keyed by id, and `links` by a peer's host name or a client's address."""

    bricks: dict[str, BrickSample] = {}
    links: dict[str, LinkSample] = {}
    smb_users: list[Flow] = []
    unknown: list[str] = []
