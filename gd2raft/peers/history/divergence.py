"""Remember the peers whose history has diverged from this peer's, and describe the way out.

The list is stored next to the log. A restart while the other peer is offline therefore does not
make this peer accept changes again.
"""

import contextlib
import shlex
from pathlib import Path

import msgspec
import structlog

from gd2raft.core.plan import Unavailable
from gd2raft.core.wording import some
from gd2raft.durable_files import write_durably

FILE = "diverged.json"
DETACHED_NOTE = "detached"
"""Explains why this peer is in a pool of its own, if it found out that it had been detached."""

log = structlog.get_logger("history")


class Diverged(msgspec.Struct, frozen=True, kw_only=True):
    """`superseded` is true if the pool was recovered on that peer's side, without this peer.

    `new_pool` is the id of the new pool if that recovery was made on a stopped daemon.
    """

    name: str
    address: str
    superseded: bool = False
    new_pool: str = ""


class Divergence:
    def __init__(self, directory: Path) -> None:
        self._path = directory / FILE
        self.peers: dict[str, Diverged] = {}
        # The next comparison finds the divergence again if the file is damaged.
        with contextlib.suppress(OSError, msgspec.MsgspecError):
            self.peers = msgspec.json.decode(self._path.read_bytes(), type=dict[str, Diverged])

    @property
    def superseded(self) -> bool:
        """Whether this peer's bricks and volfiles are stale and must not be served."""
        return any(peer.superseded for peer in self.peers.values())

    @property
    def new_pool(self) -> bool:
        return any(peer.new_pool for peer in self.peers.values())

    def detached_note(self) -> str:
        try:
            return self._path.with_name(DETACHED_NOTE).read_text(errors="replace")
        except OSError:
            return ""

    def save(self, peers: dict[str, Diverged]) -> None:
        self.peers = peers
        try:
            if peers:
                write_durably(self._path, msgspec.json.encode(peers) + b"\n")
            else:
                self._path.unlink(missing_ok=True)
        except OSError as error:
            log.warning(
                "cannot store the list of diverged peers; check the state disk (localstatedir)",
                error=str(error),
            )

    def describe(self, own_name: str) -> str:
        others = some(sorted(peer.name for peer in self.peers.values()), 5)
        text = (
            f"the history of peer {own_name} has diverged from that of {others}: each side has "
            "changes that the other lacks"
        )
        if self.superseded:
            text += (
                f". The pool was recovered without {own_name}, so {own_name} has stopped its "
                "bricks and serves no volfiles"
            )
        return text

    def advice(self, own_name: str) -> str:
        other = min(peer.name for peer in self.peers.values())
        names = (other,) if self.new_pool else (other, own_name)
        choices = [f"`gd2 cluster recover keep {shlex.quote(name)}`" for name in names]
        return (
            f"choose a side with {' or '.join(choices)}. The command first lists the changes "
            "that it discards"
        )

    def refusal(self, own_name: str) -> Unavailable:
        return Unavailable(
            f"changes are refused because {self.describe(own_name)}",
            hint=self.advice(own_name),
            code="diverged",
        )
