"""Detects that this peer's machine may have been restored from a backup.

The log cannot show that, because a restored peer usually looks like one that was merely offline.
So a peer draws a random token whenever it has to start its bricks, and stores it both in its state
directory and in the pool.

* A backup of a machine that was shut down holds an older token than the pool.
* A backup of a running machine lacks the file STOPPED. It cannot be told from a crash.
"""

from __future__ import annotations

import contextlib
import secrets
from pathlib import Path

import msgspec
import structlog

from gd2raft.durable_files import write_durably

FILE, STOPPED = "boot-token.json", "stopped"

log = structlog.get_logger("history")


class Tokens(msgspec.Struct, frozen=True):
    """`expected` is what the pool holds if nothing went back, or None if something may have."""

    own: str = ""
    expected: str | None = ""


class BootToken:
    def __init__(self, state: Path) -> None:
        self._file, self._stopped = state / FILE, state / STOPPED
        self._tokens = Tokens()
        self._started = False
        with contextlib.suppress(OSError, msgspec.MsgspecError):
            self._tokens = msgspec.json.decode(self._file.read_bytes(), type=Tokens)

    @property
    def own(self) -> str:
        return self._tokens.own

    def start(self, *, bricks_run: bool) -> None:
        """Note that the daemon has started. Bricks that outlived it cannot have been restored."""
        if not bricks_run:
            expected = self._tokens.expected if self._stopped.exists() else None
            self._save(Tokens(secrets.token_hex(8), expected))
        with contextlib.suppress(OSError):
            self._stopped.unlink()
        self._started = True

    def stop(self) -> None:
        if self._started:
            with contextlib.suppress(OSError):  # Without the file, the bricks are compared.
                self._stopped.touch(0o600)

    def went_back(self) -> None:
        """Note that this peer's log has turned out to be from the past."""
        self._save(Tokens(secrets.token_hex(8), None))

    def continues(self, in_pool: str) -> bool:
        """Return whether the pool's token shows that this machine has not gone back."""
        return in_pool in (self._tokens.own, self._tokens.expected)

    def agree(self, in_pool: str) -> None:
        self._save(Tokens(in_pool, in_pool))

    def _save(self, tokens: Tokens) -> None:
        if tokens == self._tokens:
            return
        self._tokens = tokens
        try:
            write_durably(self._file, msgspec.json.encode(tokens) + b"\n")
        except OSError as error:
            log.warning(
                "cannot store the boot token; check the state disk (localstatedir)",
                error=str(error),
            )
