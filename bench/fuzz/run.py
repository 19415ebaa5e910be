"""`bench fuzz`: measures how each parser's time grows, then sends malformed input to a daemon.

The daemon is started here and listens on free ports of loopback. It gets no valid token
for a command, so nothing that it receives can change the machine. The run ends after --cases inputs
or --seconds, and exits with 1 if it found something.
"""

import argparse
import contextlib
import json
import random
import socket
import subprocess
import sys
import tempfile
import time
import timeit
from collections.abc import Iterator
from pathlib import Path

from bench.common import arguments, report
from bench.fuzz.parsers import CALL, PARSERS, PEER_CALL, Parser, Shape, mutated
from bench.rig import ours
from bench.rig.rest import token
from bench.rig.waiting import NotDone, wait_for
from gd2raft.sunrpc.records import frame

HOST = "127.0.0.1"
SIZE_RATIO = 8
TIME_RATIO_MAX = 24.0
"""Linear growth gives about SIZE_RATIO, and quadratic growth gives its square."""
NOISE_S = 0.001
GROWTH_MB_MAX = 100.0
UPLOADS = 200
WAIT_S = 20.0


def main(words: list[str]) -> int:
    options = _options(words)
    findings: list[str] = []
    rows = [["parser", "size limit", "slowest input, ms", f"worst time ratio for {SIZE_RATIO}x"]]
    rows += [_growth(name, parser, findings) for name, parser in PARSERS.items()]
    report.show(rows)
    with (
        tempfile.TemporaryDirectory(prefix="bench-fuzz-") as directory,
        Daemon(Path(directory)).running() as daemon,
    ):
        results = _fuzz(daemon, options, findings)
    report.show([[name, str(value)] for name, value in results.items()])
    for finding in findings:
        print(finding, file=sys.stderr)
    if options.json:
        print(json.dumps({"name": "fuzz", "findings": len(findings), **results}))
    return 1 if findings else 0


def _options(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="bench fuzz", description=__doc__)
    parser.add_argument("--cases", type=arguments.count, default=100_000, help="inputs to send")
    parser.add_argument("--seconds", type=arguments.positive, default=300.0, help="time to send")
    parser.add_argument("--json", action="store_true", help="end with one line of JSON")
    arguments.seed(parser, "of the inputs")
    return parser.parse_args(words)


def _growth(name: str, parser: Parser, findings: list[str]) -> list[str]:
    slowest_s = worst = 0.0
    for shape_name, shape in parser.shapes.items():
        small_s = _cpu_s(parser, shape, parser.bytes_max // SIZE_RATIO)
        large_s = _cpu_s(parser, shape, parser.bytes_max)
        slowest_s, worst = max(slowest_s, large_s), max(worst, ratio := large_s / small_s)
        if ratio > TIME_RATIO_MAX and large_s > NOISE_S:
            findings.append(f"{name}, {shape_name}: {ratio:.0f} times the time at {SIZE_RATIO}x")
    return [name, str(parser.bytes_max), f"{slowest_s * 1000:.1f}", f"{worst:.1f}"]


def _cpu_s(parser: Parser, shape: Shape, size: int) -> float:
    data = shape(size)
    times = timeit.repeat(lambda: parser.feed(data), timer=time.process_time, number=1, repeat=3)
    return max(min(times), 1e-6)


class Daemon:
    """A daemon with all its files in `directory`, on two free ports of loopback."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.log = directory / "daemon.log"
        with socket.create_server((HOST, 0)) as one, socket.create_server((HOST, 0)) as two:
            self.client_port, self.peer_port = one.getsockname()[1], two.getsockname()[1]

    @contextlib.contextmanager
    def running(self) -> Iterator[Daemon]:
        flags = [
            f"--{key}dir={self.directory / key}" for key in ("localstate", "run", "log", "hooks")
        ]
        flags += [f"--clientaddress={HOST}:{self.client_port}", "--glusterdsocket=", "--logfile=-"]
        command = [str(ours.binary()), *flags, f"--peeraddress={HOST}:{self.peer_port}"]
        with self.log.open("wb") as log, subprocess.Popen(command, stdout=log, stderr=log) as child:
            self._pid = child.pid
            try:
                wait_for("the daemon's first answer", self.answers)
                yield self
            finally:
                child.kill()

    def answers(self) -> bool:
        with contextlib.suppress(OSError):
            answer = self.exchange(self.client_port, b"GET /ping HTTP/1.0\r\n\r\n")
            return answer.startswith(b"HTTP/1.0 200")
        return False

    def exchange(self, port: int, data: bytes) -> bytes:
        """Send the data and the end of the stream, and return the start of the answer."""
        with (
            socket.create_connection((HOST, port), WAIT_S) as sock,
            contextlib.suppress(ConnectionError),
        ):
            sock.sendall(data)
            with contextlib.suppress(OSError):  # The daemon may have closed already.
                sock.shutdown(socket.SHUT_WR)
            return sock.recv(64)
        return b""

    def peak_mb(self) -> float:
        status = Path(f"/proc/{self._pid}/status").read_text()
        return round(int(status.partition("VmHWM:")[2].split()[0]) / 1024, 1)


def _fuzz(daemon: Daemon, options: argparse.Namespace, findings: list[str]) -> dict[str, float]:
    chance, before_mb = random.Random(options.seed), daemon.peak_mb()
    samples, deadline, sent = _samples(daemon), time.monotonic() + options.seconds, 0
    while sent < options.cases and time.monotonic() < deadline:
        port, sample = chance.choice(samples)
        data, sent = mutated(chance, sample), sent + 1
        try:
            if daemon.exchange(port, data)[9:12] == b"500":
                findings.append(f"an internal error for {data!r}")
        except OSError as error:
            raise NotDone(f"seed {options.seed}: {error} for {data!r}") from None
    _leave_unfinished(daemon, findings)
    if daemon.peak_mb() - before_mb > GROWTH_MB_MAX:
        findings.append(f"memory grew from {before_mb} to {daemon.peak_mb()} MB")
    lines = daemon.log.read_text(errors="replace").split("Traceback (most recent call last)")[1:]
    findings += [f"a traceback in the log:{text[:3000].splitlines()[0]}" for text in lines[:5]]
    memory = {"peak-mb-before": before_mb, "peak-mb-after": daemon.peak_mb()}
    return {"seed": options.seed, "cases": sent, **memory}


def _samples(daemon: Daemon) -> list[tuple[int, bytes]]:
    secret = (daemon.directory / "localstate" / "auth").read_text().strip()
    login = b'{"user": "gd2", "secret": "wrong"}'
    post = b"POST /ui/session HTTP/1.1\r\nHost: x\r\nOrigin: http://x\r\n"
    reads = [
        f"GET {path}?{query} HTTP/1.1\r\nHost: x\r\nX-Forwarded-For: 10.0.0.1\r\n"
        f"Cookie: gd2raft=e30.e30.AA\r\nAuthorization: Bearer {token(secret, 'GET', path)}\r\n\r\n"
        for path, query in (("/v1/events", "since=1&limit=2"), ("/volumes", ""), ("/ui/api.js", ""))
    ]
    for_clients = [
        post + b"Content-Length: %d\r\n\r\n%b" % (len(login), login),
        post + b"Transfer-Encoding: chunked\r\n\r\n%x\r\n%b\r\n0\r\n\r\n" % (len(login), login),
        *(read.encode() for read in reads),
        frame(CALL),
        b"\x16\x03\x01\x00\x08\x01\x00\x00\x04\x03\x03\x00\x00",
    ]
    return [*((daemon.client_port, data) for data in for_clients), (daemon.peer_port, PEER_CALL)]


def _leave_unfinished(daemon: Daemon, findings: list[str]) -> None:
    """Hold many large unfinished requests of each kind at once."""
    for data in (
        b"POST /ui/session HTTP/1.1\r\nHost: x\r\nContent-Length: 1048576\r\n\r\n" + bytes(10**6),
        b"GET /ping HTTP/1.1\r\n" + b"X-Filler: %b\r\n" % (b"x" * 8000) * 60,
        frame(bytes(1 << 20))[:-1],
        b"GET /ui/style.css HTTP/1.1\r\nHost: x\r\n\r\n" * 5000,  # The answers are never read.
    ):
        with contextlib.ExitStack() as stack:
            for _ in range(UPLOADS):
                sock = socket.create_connection((HOST, daemon.client_port), WAIT_S)
                with contextlib.suppress(ConnectionError):
                    stack.enter_context(sock).sendall(data)
            if not daemon.answers():
                findings.append(f"no answer during {UPLOADS} unfinished requests {data[:20]!r}")
