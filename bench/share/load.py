"""Clients that use the share while servers fail, and the judge of what they were promised."""

import contextlib
import itertools
import shlex
import time
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from bench.rig.guest import run_in_guest
from bench.rig.namespaces import NETWORK, PREFIX_BITS
from bench.rig.waiting import NotDone
from bench.share import kernel_writer
from bench.share.office import FLOATING, PASSWORD, USER, Office, until

HERE = Path(__file__).parent
GUEST_S, EXCLUSIVE, SHARED = 3000.0, 0, 7
GUEST_NETWORK = f"ip address add {NETWORK}.0.50/{PREFIX_BITS} dev vec0; ip link set vec0 up"
CIFS_MODULES = (
    "modprobe -a cifs nls_utf8; modprobe -qa cmac hmac md5 sha256 sha512 aes ccm gcm ecb ctr || :"
)
_CIFS = f"""set -e
{GUEST_NETWORK}
{CIFS_MODULES}
mount -i -t cifs //{FLOATING}/office /mnt -o 'ip={FLOATING},iocharset=utf8,username={USER},password={PASSWORD}'
mkdir /mnt/$0
(cd /mnt/$0 && exec /usr/bin/python3 -IS {HERE}/kernel_writer.py) &
until [ -e /run/exchange/stop ]; do sleep 3; done  # The writer itself may hang in the mount.
"""


class Append(NamedTuple):
    """An acknowledged line. Its file was open from `granted` until at least `sent`."""

    line: str
    granted: float
    sent: float


def _complete_lines(path: Path) -> list[list[str]]:
    return [line.split() for line in path.read_text().split("\n")[:-1]] if path.exists() else []


class KernelClient:
    """Linux's own CIFS client, which reconnects by itself, as Windows does."""

    def __init__(self, office: Office) -> None:
        self.name = f"kernel-{uuid.uuid4().hex[:8]}"
        self._office = office
        self._exchange = office.rig.directory / self.name / "exchange"

    @contextlib.contextmanager
    def running(self) -> Iterator[KernelClient]:
        command, network = ["sh", "-c", _CIFS, self.name], self._office.guest_network
        with ThreadPoolExecutor(1) as thread:
            guest = thread.submit(
                run_in_guest, self._exchange.parent, command, timeout_s=GUEST_S, network=network
            )
            try:
                until("the kernel's client writes", lambda: guest.done() or self.written())
                if guest.done():
                    raise NotDone(f"the kernel's client failed: {guest.result().stdout}")
                yield self
            finally:
                (self._exchange / "stop").touch()

    def written(self) -> dict[int, float]:
        """Return the time at which each file was acknowledged."""
        lines = _complete_lines(self._exchange / "output")
        return {int(line[1]): float(line[2]) for line in lines if line[:1] == ["written"]}

    def await_writes(self) -> None:
        """Wait for three more files, of which at least two were begun after this call."""
        wanted = len(self.written()) + 3
        until("the kernel's client writes again", lambda: len(self.written()) >= wanted)

    def longest_pause_s(self, during: Callable[[], object]) -> float:
        self.await_writes()
        first = len(self.written()) - 1
        during()
        self.await_writes()
        return max(b - a for a, b in itertools.pairwise([*self.written().values()][first:]))

    def lost(self) -> list[int]:
        written = self.written()
        copy = self._office.fetch(self.name)
        return [
            number
            for number in written
            if not (file := copy / str(number)).exists()
            or file.read_bytes() != kernel_writer.content(number)
        ]


class Contenders:
    """One client of each server and of the floating address, which all append to one file."""

    def __init__(self, office: Office, share_access: int = EXCLUSIVE) -> None:
        self.name = f"contended-{uuid.uuid4().hex[:8]}"
        self._office, self._share_access = office, share_access
        self._addresses = [office.floating, *(server.address for server in office.servers)]

    @contextlib.contextmanager
    def running(self) -> Iterator[Contenders]:
        client = self._office.client
        try:
            for address in self._addresses:
                arguments = (address, USER, PASSWORD, self.name, str(self._share_access))
                program = shlex.join(("/usr/bin/python3", f"{HERE}/contender.py", *arguments))
                unit = f"{self.name}-{address}"
                output = f"--property=StandardOutput=append:/exchange/{unit}"
                errors = "--property=StandardError=journal"
                client.run(f"systemd-run --unit={unit} -E LANG {output} {errors} {program}")
            self.await_appends()
            yield self
        finally:
            client.attempt(f"systemctl stop '{self.name}-*'")

    def appends(self, *addresses: str) -> list[Append]:
        files = (
            self._office.client.exchange / f"{self.name}-{a}" for a in addresses or self._addresses
        )
        lines = (line for file in files for line in _complete_lines(file))
        return [Append(line, float(granted), float(sent)) for line, granted, sent in lines]

    def await_appends(self, *addresses: str) -> None:
        """Wait until the client of each address has opened the file and appended to it."""
        now = time.time()

        def have_appended() -> bool:
            chosen = addresses or self._addresses
            return all(any(each.granted > now for each in self.appends(a)) for a in chosen)

        until("the contenders append", have_appended)

    def double_opens(self) -> int:
        """Count the opens that were granted while an earlier one could still write."""
        last_sent = {each.granted: each.sent for each in self.appends()}
        busy_until, count = 0.0, 0
        for granted, sent in sorted(last_sent.items()):
            count += granted < busy_until
            busy_until = max(busy_until, sent)
        return count

    def lost(self) -> list[str]:
        appends = self.appends()
        stored = set(self._office.fetch(self.name).read_text().split())
        return [each.line for each in appends if each.line not in stored]
