"""Runs the README's demo at a terminal, follows its suggestions, and stops it in several ways."""

import contextlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from urllib.request import ProxyHandler, Request, build_opener

import psutil
import pytest
from docs_console import ROOT
from docs_shell import Shell

from bench import clean
from bench.rig.waiting import until

pytestmark = pytest.mark.real

CTRL_C = b"\x03"
STOP_S = 90
PROGRAM = (sys.executable, "-m", "bench.demo")


class Terminal:
    """A pseudo-terminal in which the demo runs, with a private temporary directory."""

    def __init__(self, place):
        self.place = place
        self.environment = {**os.environ, "TMPDIR": str(place)}
        ours, theirs = os.openpty()
        self.device = os.fdopen(ours, "r+b", buffering=0)
        self.process = subprocess.Popen(
            ["setsid", "--ctty", *PROGRAM],
            cwd=ROOT,
            env=self.environment,
            stdin=theirs,
            stdout=theirs,
            stderr=theirs,
        )
        os.close(theirs)

    def lines_before(self, text):
        lines = []
        with contextlib.suppress(OSError):  # Reading fails with EIO once the demo has exited.
            for line in map(bytes.decode, self.device):
                if text in line:
                    return lines
                lines.append(line.strip())
        pytest.fail("\n".join([f"The demo exited before it printed {text!r}:", *lines]))

    def leftovers(self):
        return [
            *clean.processes_of(self.place),
            *clean.mounts_of(self.place),
            *self.place.iterdir(),
        ]


@pytest.fixture
def terminal():
    # The path is short because it contains sockets.
    opened = Terminal(Path(tempfile.mkdtemp(prefix="gd2-")))
    yield opened
    opened.process.kill()
    opened.process.wait(STOP_S)
    opened.device.close()
    clean.end_all(opened.place)
    shutil.rmtree(opened.place)


def log_in(address, user, secret):
    body = json.dumps({"user": user, "secret": secret}).encode()
    request = Request(f"{address}/session", body, {"Content-Type": "application/json"})
    with build_opener(ProxyHandler({})).open(request, timeout=STOP_S) as answer:
        return json.load(answer)


def test_the_suggested_commands_work_and_ctrl_c_leaves_nothing(terminal):
    terminal.lines_before("Try these commands")
    commands = filter(None, terminal.lines_before("Open the dashboard"))
    login = dict(line.split() for line in terminal.lines_before("Create a second volume") if line)
    curl = "\n".join(terminal.lines_before("Ctrl-C here")).strip()
    assert log_in(login["Address:"], login["User:"], login["Secret:"])["role"] == "admin"
    (file,) = terminal.place.glob("*/mnt/hello")
    assert "demo-io-cache" in os.listdir(file.parent / ".meta/graphs/active")
    written = file.read_bytes()
    with contextlib.closing(Shell(ROOT)) as shell:
        (answer,) = shell.run(f"{curl}; echo").lines
        assert json.loads(answer)["name"] == "web"
        for command in commands:
            output = shell.run(command)
            assert output.code == 0, f"$ {command}\n{output.lines}"
            if command.startswith("kill"):
                until(lambda: not clean.processes_of(terminal.place, (clean.DAEMON,)), "they exit")
        change = ".venv/bin/gd2 volume set demo performance.io-cache off"
        until(lambda: shell.run(change).code == 0, "the restarted daemons accept a change")
        assert file.read_bytes() == written
        terminal.device.write(CTRL_C)
        assert terminal.process.wait(STOP_S) == 0
        assert not terminal.leftovers()


def test_the_demo_uses_neither_the_machines_hooks_nor_glusterds_socket(terminal):
    terminal.lines_before("Ctrl-C here")
    peers = list(terminal.place.glob("*/peer?"))
    assert len(peers) == 3
    for peer in peers:
        assert "/var/lib/glusterd" not in (peer / "daemon.log").read_text()
        daemon = psutil.Process(int((peer / "daemon.pid").read_text()))
        assert not [s for s in daemon.net_connections("unix") if s.laddr.startswith("/run/")]


def test_closing_the_terminal_while_the_volume_starts_leaves_nothing(terminal):
    terminal.lines_before("volume start demo")
    until(lambda: clean.processes_of(terminal.place, clean.GLUSTER), "a brick has started")
    terminal.device.close()
    terminal.process.wait(STOP_S)
    assert not terminal.leftovers()


def test_clean_removes_what_a_killed_demo_left(terminal):
    terminal.lines_before("Ctrl-C here")
    terminal.process.kill()
    terminal.process.wait(STOP_S)
    assert clean.mounts_of(terminal.place)
    subprocess.run(
        [sys.executable, "-m", "bench.clean"],
        cwd=ROOT,
        env=terminal.environment,
        check=True,
        timeout=STOP_S,
    )
    assert not terminal.leftovers()
