"""The daemon as a systemd service: its notifications, and a valid unit that spares bricks."""

import asyncio
import configparser
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest

from bench import clean, demo
from gd2raft.daemon.systemd import Supervisor

ROOT = Path(__file__).resolve().parents[2]
UNIT = ROOT / "docs/deploy/package/systemd" / "gd2raft.service"
DAEMON = Path(os.environ.get("GD2_BIN") or Path(sys.executable).parent) / "gd2raft"
INSTALLED = "/opt/gd2raft/bin/gd2raft"
DEADLINE_S = 60.0
WATCHDOG_S = 3.0


@pytest.fixture
def directory() -> Iterator[Path]:
    """Create a directory whose path is short enough for sockets."""
    made = Path(tempfile.mkdtemp(prefix="gd2-unit-"))
    yield made
    clean.end_all(made)
    shutil.rmtree(made, ignore_errors=True)


@pytest.fixture
def systemd(directory: Path) -> Iterator[socket.socket]:
    """The end of the notification socket that systemd reads."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sock:
        sock.bind(str(directory / "notify"))
        sock.settimeout(DEADLINE_S)
        yield sock


def daemon(directory: Path, address: str) -> subprocess.Popen[bytes]:
    dirs = [
        word
        for key in ("localstatedir", "rundir", "logdir")
        for word in (f"--{key}", f"{directory}/{key}")
    ]
    addresses = [
        "--clientaddress",
        f"{address}:24007",
        "--peeraddress",
        f"{address}:24008",
        "--hooksdir",
        f"{directory}/hooks",
    ]
    variables = {
        "NOTIFY_SOCKET": f"{directory}/notify",
        "WATCHDOG_USEC": str(int(WATCHDOG_S * 1_000_000)),
    }
    with (directory / "out").open("wb") as out:
        return subprocess.Popen(
            [DAEMON, *dirs, *addresses, "--glusterdsocket="],
            env={**os.environ, **variables},
            stdin=subprocess.DEVNULL,
            stdout=out,
            stderr=out,
        )


@pytest.mark.real
def test_the_service_notifies_systemd_that_it_is_ready_alive_and_stopping(
    systemd: socket.socket, directory: Path
) -> None:
    address = f"127.{demo.free_net(1)}.0.1"
    process = daemon(directory, address)
    while (first := systemd.recv(100)).startswith(b"EXTEND_TIMEOUT_USEC="):
        pass  # The start has waited for the disk.
    assert first == b"READY=1", (directory / "out").read_text()
    with urllib.request.urlopen(f"http://{address}:24007/ping", timeout=DEADLINE_S) as answer:
        assert answer.status == 200
    for _ in range(3):
        assert systemd.recv(100) == b"WATCHDOG=1"

    process.send_signal(signal.SIGSTOP)
    systemd.setblocking(False)
    while receive_now(systemd):
        pass
    systemd.settimeout(WATCHDOG_S / 2)
    with pytest.raises(TimeoutError):
        systemd.recv(100)  # A hung daemon stays silent, so that systemd kills it.
    systemd.settimeout(DEADLINE_S)
    process.send_signal(signal.SIGCONT)
    process.terminate()
    while (last := systemd.recv(100)) == b"WATCHDOG=1":
        pass
    assert last == b"STOPPING=1"
    assert process.wait(DEADLINE_S) == 0


@pytest.mark.fast
def test_the_watchdog_is_pinged_three_times_in_each_period(monkeypatch: pytest.MonkeyPatch) -> None:
    supervisor, pauses = Supervisor("", 30.0), []

    async def sleep(seconds: float) -> None:
        pauses.append(seconds)
        supervisor.watchdog_s = 0.0

    monkeypatch.setattr(asyncio, "sleep", sleep)
    asyncio.run(supervisor.ping())
    assert pauses == [10.0]


def receive_now(sock: socket.socket) -> bytes:
    try:
        return sock.recv(100)
    except BlockingIOError:
        return b""


@pytest.mark.fast
def test_systemd_variables_are_not_passed_to_bricks_and_hook_scripts() -> None:
    environment = {
        "NOTIFY_SOCKET": "@here",
        "WATCHDOG_USEC": "2000000",
        "WATCHDOG_PID": "7",
        "PATH": "/bin",
    }
    supervisor = Supervisor.of(environment, 7)
    assert (supervisor.address, supervisor.watchdog_s, environment) == (
        "@here",
        2.0,
        {"PATH": "/bin"},
    )


@pytest.mark.fast
@pytest.mark.parametrize(
    "expected",
    [
        {},
        {"WATCHDOG_USEC": "2000000", "WATCHDOG_PID": "8"},
        {"WATCHDOG_USEC": "soon"},
        {"WATCHDOG_USEC": "-1"},
    ],
)
def test_a_watchdog_for_another_process_is_ignored(expected: dict[str, str]) -> None:
    assert Supervisor.of({"NOTIFY_SOCKET": "/run/notify", **expected}, 7).watchdog_s == 0


@pytest.mark.fast
@pytest.mark.parametrize(
    "address", ["", "/nowhere/notify", "@nobody-listens-here", "/" + "x" * 200]
)
def test_an_unreachable_supervisor_does_not_stop_the_daemon(address: str) -> None:
    assert Supervisor(address, 0).say("READY=1") is False


@pytest.mark.fast
def test_a_full_notification_socket_does_not_block(directory: Path) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sock:
        sock.bind(str(directory / "notify"))
        supervisor = Supervisor(str(directory / "notify"), 1.0)
        sent = [supervisor.say("WATCHDOG=1") for _ in range(5000)]
    assert sent[0]
    assert not sent[-1]


def unit() -> dict[str, str]:
    read = configparser.RawConfigParser(
        strict=True, interpolation=None, inline_comment_prefixes=None
    )
    read.optionxform = str  # type: ignore[assignment,method-assign]
    read.read_string(UNIT.read_text())
    return {key: value for section in read.sections() for key, value in read[section].items()}


@pytest.mark.fast
def test_the_unit_spares_bricks_and_mounts() -> None:
    """According to the manual of systemd 252, each default would kill bricks or hide mounts."""
    settings = unit()
    assert (settings["Type"], settings["KillMode"], settings["OOMPolicy"]) == (
        "notify",
        "process",
        "continue",
    )
    assert settings["RuntimeDirectoryPreserve"] == "yes"
    assert settings["TasksMax"] == "infinity"
    spoilers = [
        key
        for key in settings
        if key.startswith(("Protect", "Private", "ReadOnly", "Inaccessible"))
        or key == "RestrictSUIDSGID"
    ]
    assert spoilers == []


@pytest.mark.system
@pytest.mark.skipif(
    shutil.which("systemd-analyze") is None,
    reason="systemd-analyze is not installed (Debian: systemd)",
)
def test_systemd_finds_nothing_wrong_with_the_units(tmp_path: Path) -> None:
    for file in UNIT.parent.iterdir():
        text = file.read_text().replace(os.path.dirname(INSTALLED), str(DAEMON.parent))
        (tmp_path / file.name).write_text(text)
    done = subprocess.run(
        ["systemd-analyze", "verify", "--man=no", *tmp_path.iterdir()],
        capture_output=True,
        text=True,
        timeout=DEADLINE_S,
    )
    assert (done.returncode, done.stderr) == (0, "")
