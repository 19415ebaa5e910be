"""This peer's certificate for HTTPS on port 24007.

The files are in the directory `tls/services` of the state directory. ca.pem is the certificate that
clients trust, and is the same on all peers. own.pem (mode 0600) holds this peer's key and
certificate, and is renewed automatically. made.json records what it was issued for, and a digest of
both files. They are not fsynced, because files that a power failure has damaged are issued again.

Without a certificate the port has no TLS, but everything else keeps working. Only root can enter
the state directory, so a copy of ca.pem is kept in the run directory.
"""

import asyncio
import hashlib
import json
import ssl
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import structlog

from gd2raft.certificates.issuing import CannotIssue, issue
from gd2raft.certificates.orders import Issued, Order
from gd2raft.certificates.own_certificate import server_context
from gd2raft.durable_files import write_atomically
from gd2raft.tasks import wait_event

VALID_S = 90 * 24 * 3600.0
RENEW_BEFORE_S = VALID_S / 3
LOOK_EVERY_S = 3600.0
RETRY_S = 60.0
FORMAT = 2
"""Increasing this makes every peer write its files again after an upgrade."""
POOL_NAME = "localhost"
"""A client that requests this name gets the pool's certificate, which always includes it."""
DIRECTORY = Path("tls") / "services"

log = structlog.get_logger("certificates")


class Shown(NamedTuple):
    """What the certificate is issued for.

    `secrets` are the pool's secrets, and `hosts` are this peer's names and addresses. `chain` holds
    the PEM certificates by which the pool's earlier authorities vouch for the current one.
    """

    pool_id: str
    secrets: tuple[str, ...]
    name: str
    hosts: tuple[str, ...]
    chain: str = ""

    def digest(self) -> str:
        return hashlib.sha256(json.dumps([FORMAT, *self]).encode()).hexdigest()


class ServiceTls:
    """Keeps the HTTPS certificate up to date.

    `context` is None until there is a certificate. `clock` returns seconds since the epoch.
    `public` is a directory that every user of this machine can read.
    """

    def __init__(
        self,
        state: Path,
        shown: Callable[[], Shown],
        clock: Callable[[], float] = time.time,
        *,
        public: Path | None = None,
    ) -> None:
        self._public = public
        self._directory = state / DIRECTORY
        self._shown = shown
        self._clock = clock
        self._wake = asyncio.Event()
        self.context: ssl.SSLContext | None = None

    def wake(self) -> None:
        """Check the certificate now, because the pool, the name or the clock may have changed."""
        self._wake.set()

    def hosts(self) -> tuple[str, ...]:
        return self._shown().hosts

    async def run(self) -> None:
        while True:
            pause_s = LOOK_EVERY_S
            self._wake.clear()  # Clear first, so that a change during renewal is not lost.
            try:
                await self.renew()
            except (CannotIssue, OSError, ValueError) as error:
                log.error(
                    "cannot issue this peer's certificate, so HTTPS on the client port may not "
                    "work; the daemon retries automatically, and the `why` field has the cause",
                    why=str(error),
                )
                pause_s = RETRY_S
            await wait_event(self._wake, pause_s)

    async def renew(self) -> None:
        """Renew the certificate if it is due. Raises CannotIssue, OSError or ValueError."""
        shown = self._shown()
        if not self._is_good(shown):
            order = Order(
                pool_id=shown.pool_id,
                purpose="services",
                secrets=shown.secrets,
                name=shown.name,
                hosts=shown.hosts,
                valid_s=VALID_S,
                now=self._clock(),
                https=True,
            )
            issued = await issue(order)
            await asyncio.to_thread(self._save, issued, shown, order.now + VALID_S)
            log.info("issued a new certificate for clients", hosts=list(shown.hosts))
            self.context = None
        if self.context is None:
            self.context = server_context(str(self._directory / "own.pem"))
            if self._public is not None:
                await asyncio.to_thread(self._publish, self._public / "ca.pem")

    def _save(self, issued: Issued, shown: Shown, until: float) -> None:
        self._directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_atomically(self._directory / "ca.pem", issued.authority.encode(), 0o644)
        own = issued.key + issued.certificate + shown.chain
        write_atomically(self._directory / "own.pem", own.encode(), 0o600)
        made = {"for": shown.digest(), "until": until, "files": self._digest()}
        write_atomically(self._directory / "made.json", json.dumps(made).encode(), 0o600)

    def _publish(self, copy: Path) -> None:
        try:
            authority = (self._directory / "ca.pem").read_bytes()
            if not (copy.exists() and copy.read_bytes() == authority):
                write_atomically(copy, authority, 0o644)
        except OSError as error:
            log.warning(
                "cannot copy the pool's CA certificate (ca.pem) to where all users can read it, "
                "so users other than root must give gd2 --cacert; check the directory in the "
                "`file` field",
                file=str(copy),
                why=str(error),
            )

    def _digest(self) -> str:
        files = [(self._directory / name).read_bytes() for name in ("ca.pem", "own.pem")]
        return hashlib.sha256(b"".join(files)).hexdigest()

    def _is_good(self, shown: Shown) -> bool:
        try:
            made = json.loads((self._directory / "made.json").read_bytes())
            left_s = float(made["until"]) - self._clock()
            digest = self._digest()
            intact = "files" not in made or made["files"] == digest  # Earlier releases fsynced.
            return intact and made["for"] == shown.digest() and RENEW_BEFORE_S < left_s <= VALID_S
        except OSError, ValueError, KeyError, TypeError:
            return False
