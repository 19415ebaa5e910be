"""When a daemon guards its server against glusterd, and what is left of the guard at each step."""

import contextlib
import fcntl
import gc
import os
import struct
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest
from waiting import DEADLINE_S, POLL_S

from gd2raft import main
from gd2raft.config import Config
from gd2raft.daemon import daemon, logs
from gd2raft.gluster import glusterd_guard as guard
from gd2raft.gluster import glusterd_volfile
from gd2raft.process import procfs
from gd2raft.takeover import first_start, in_place, services

pytestmark = pytest.mark.fast

BRICK_PID = 4242


class Server:
    """A machine below a directory, whose systemctl only writes down what it was asked."""

    def __init__(self, root: Path, patch: pytest.MonkeyPatch) -> None:
        self.root = root
        self.workdir = root / "glusterd"
        self.volfile = root / "glusterd.vol"
        self.renamed_volfile = root / f"glusterd.vol{glusterd_volfile.AWAY}"
        self.pid_file = root / "run/glusterd.pid"
        self.state = root / "state"
        self.glusterd_runs = False
        self.run_in("user.slice")
        self.until_exit = contextlib.ExitStack()
        (root / "systemctl").write_text(f'#!/bin/sh\necho "$@" >> {root}/asked\n')
        (root / "systemctl").chmod(0o755)
        patch.setenv("PATH", f"{root}:{os.environ['PATH']}")
        for name in ("UNIT", "DROP_IN", "OLD_ALIAS"):
            patch.setattr(guard, name, root / name)
        patch.setattr(guard, "SYSTEMD", root)
        patch.setattr(guard, "WORKDIR", str(self.workdir))
        patch.setattr(glusterd_volfile, "VOLFILE", str(self.volfile))
        patch.setattr(glusterd_volfile.read, "__defaults__", (self.volfile,))
        patch.setattr(first_start.refusal, "__defaults__", (self.volfile, self.workdir))
        patch.setattr(services, "glusterd_runs", lambda: self.glusterd_runs)
        patch.setattr(services, "has_systemd", lambda: True)
        patch.setattr(procfs, "running", lambda: [(BRICK_PID, None)])
        patch.setattr(in_place, "Path", lambda path: root / path.lstrip("/"))
        patch.setattr(in_place, "default_of", lambda key: str(self.state))
        patch.setattr(in_place, "of_daemon", lambda file: self.config())

    def run_in(self, unit: str) -> None:
        """Put the daemon into a control group, beside that of a glusterd that has left a brick."""
        self._group = self.root / "sys/fs/cgroup" / unit / "cgroup.procs"
        files = {
            self.root / "proc/self/cgroup": f"0::/{unit}\n",
            self.root / "sys/fs/cgroup/glusterd.service/cgroup.procs": f"{BRICK_PID}\n1\n",
            self._group: "",
        }
        for file, text in files.items():
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)

    @property
    def has_adopted_bricks(self) -> bool:
        return self._group.read_text() == str(BRICK_PID)

    def config(self, **settings: str) -> Config:
        return Config(**({"localstatedir": str(self.state)} | settings))

    def start_daemon(self, pid_file: Path | None = None, **settings: str) -> None:
        in_place.take(self.config(**settings), pid_file, self.until_exit)

    def guard_as_release_1_2(self) -> None:
        self.renamed_volfile.write_text("the site's options")
        guard.OLD_ALIAS.symlink_to(f"/units/{guard.OLD_UNIT}")

    def reloads(self) -> int:
        """Return how often systemd was told to read its units, which is all it may be asked."""
        asked = self.root / "asked"
        lines = asked.read_text().splitlines() if asked.exists() else []
        assert set(lines) <= {"daemon-reload"}
        return len(lines)

    def is_marked(self) -> bool:
        return guard.is_marked(self.workdir)


@pytest.fixture
def server(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Server]:
    made = Server(tmp_path, monkeypatch)
    with made.until_exit:
        yield made


@pytest.mark.parametrize("glusterd_runs", [False, True])
@pytest.mark.parametrize("kind", ["service", "usual state", "given workdir", "beside glusterd"])
def test_only_a_daemon_in_the_place_of_a_stopped_glusterd_guards_the_server(
    server: Server, kind: str, glusterd_runs: bool
) -> None:
    server.glusterd_runs = glusterd_runs
    if kind == "service":
        server.run_in("gd2raft.service")
    settings = {} if kind == "usual state" else {"localstatedir": str(server.root / "other")}
    if kind == "given workdir":
        settings["glusterdworkdir"] = str(server.workdir)
    server.start_daemon(**settings)

    guards = kind != "beside glusterd" and not glusterd_runs
    replaces_unit = guards and kind == "service"
    assert server.is_marked() == guards
    assert guard.UNIT.exists() == guard.DROP_IN.exists() == replaces_unit
    assert server.has_adopted_bricks == replaces_unit
    assert server.pid_file.exists() == (guards and kind != "given workdir")
    server.until_exit.close()
    assert server.is_marked() == guards and not server.pid_file.exists()


@pytest.mark.parametrize("is_in_use", [False, True])
def test_the_program_guards_the_server_before_it_is_ready_unless_glusterd_has_volumes(
    server: Server, monkeypatch: pytest.MonkeyPatch, is_in_use: bool
) -> None:
    def idle_daemon(config: Config, on_ready: Callable[[], None]) -> SimpleNamespace:
        async def run() -> None:
            on_ready()

        return SimpleNamespace(run=run, pool=None)

    monkeypatch.setattr(daemon, "Daemon", idle_daemon)
    # These change the whole process.
    monkeypatch.setitem(sys.modules, "gd2raft.daemon.lean_imports", sys)
    monkeypatch.setattr(logs, "set_up", lambda *_: SimpleNamespace(drain=lambda _: None))
    monkeypatch.setattr(gc, "disable", lambda: None)
    monkeypatch.setattr(main, "SWITCH_S", sys.getswitchinterval())
    server.volfile.touch()
    if is_in_use:
        (server.workdir / "vols/v").mkdir(parents=True)
        (server.workdir / "vols/v/info").touch()

    marked: list[bool] = []
    config = server.config(glusterdworkdir=str(server.workdir))
    status = main.serve(config, [], lambda: marked.append(server.is_marked()))
    assert (status, marked) == ((2, []) if is_in_use else (0, [True]))


def test_the_marker_is_in_every_directory_that_a_glusterd_might_use(server: Server) -> None:
    configured, given = server.root / "configured", server.root / "given"
    server.volfile.write_text(f"option working-directory {configured}\n")
    server.start_daemon(glusterdworkdir=str(given))
    assert guard.is_marked(given) and not server.is_marked()
    server.start_daemon(glusterdworkdir=str(server.workdir))
    assert guard.is_marked(configured) and server.is_marked()


def test_a_marker_that_vanishes_returns_until_the_daemon_exits(
    server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    def remove_and_wait() -> bool:
        (server.workdir / guard.MARKER).unlink()
        deadline = time.monotonic() + DEADLINE_S
        while not server.is_marked() and time.monotonic() < deadline:
            time.sleep(POLL_S)
        return server.is_marked()

    monkeypatch.setattr(in_place, "MARKER_LOOK_S", 0.01)
    server.volfile.write_text(f"option working-directory {server.root}/configured\n")
    server.start_daemon()
    assert remove_and_wait() and remove_and_wait()
    server.until_exit.close()
    for thread in threading.enumerate():
        if thread.name == "guard against glusterd":
            thread.join(DEADLINE_S)
            assert not thread.is_alive()


def test_a_disk_that_cannot_take_the_guard_does_not_stop_the_daemon(
    server: Server, capsys: pytest.CaptureFixture[str]
) -> None:
    server.workdir.touch()
    server.start_daemon()
    assert "cannot write the guard" in capsys.readouterr().out


def test_the_pid_file_is_locked_and_a_successors_is_left_alone(server: Server) -> None:
    named = server.root / "named.pid"
    server.start_daemon(named)
    # Unlike an ordinary lock, this kind conflicts with the locks of its own process.
    with named.open("r+") as file, pytest.raises(BlockingIOError):
        fcntl.fcntl(file, fcntl.F_OFD_SETLK, struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0))
    assert named.read_text() == f"{os.getpid()}\n" and not server.pid_file.exists()
    named.write_text("1\n")
    server.until_exit.close()
    assert named.exists()


def test_systemd_reloads_its_units_only_when_they_have_changed(server: Server) -> None:
    guard.replace_unit([server.workdir])
    guard.replace_unit([server.workdir])
    assert server.reloads() == 1
    for reloads, file in enumerate((guard.UNIT, guard.DROP_IN), start=2):
        text = file.read_text()
        file.write_text("edited")
        guard.replace_unit([server.workdir])
        assert file.read_text() == text and server.reloads() == reloads
    server.guard_as_release_1_2()
    guard.replace_unit([server.workdir])
    assert not guard.OLD_ALIAS.is_symlink() and server.reloads() == 4


def test_the_drop_in_is_written_first_and_removed_last(server: Server) -> None:
    guard.UNIT.mkdir()  # This interrupts the work at the unit.
    for work in (guard.replace_unit, guard.remove):
        with pytest.raises(OSError):
            work([server.workdir])
        assert guard.DROP_IN.exists()


def test_a_renamed_volfile_returns_only_after_the_marker_and_replaces_no_other(
    server: Server,
) -> None:
    server.guard_as_release_1_2()
    server.workdir.touch()
    with pytest.raises(OSError):
        guard.mark([server.workdir], ())
    assert not server.volfile.exists()
    server.workdir.unlink()
    server.volfile.write_text("newer options")
    guard.mark([server.workdir], ())
    assert server.volfile.read_text() == "newer options"
    server.volfile.unlink()
    guard.mark([server.workdir], ())
    assert server.volfile.read_text() == "the site's options"


@pytest.mark.parametrize("by", ["gd2raft", "the command in the marker"])
def test_the_whole_guard_can_be_removed(server: Server, by: str) -> None:
    server.run_in("gd2raft.service")
    server.start_daemon()
    server.until_exit.close()
    if by == "gd2raft":
        server.guard_as_release_1_2()
        guard.remove([server.workdir])
        assert server.volfile.exists() and not guard.has_old_guard()
    else:
        command = (server.workdir / guard.MARKER).read_text().splitlines()[-1]
        subprocess.run(command, shell=True, check=True)
    assert not (server.is_marked() or guard.UNIT.exists() or guard.DROP_IN.exists())
    assert server.reloads() == 2


@pytest.mark.parametrize("case", ["peer", "no peer", "glusterd runs", "no old guard"])
def test_an_upgrade_converts_the_old_guard_only_on_a_peer(server: Server, case: str) -> None:
    if case != "no old guard":
        server.guard_as_release_1_2()
    if case != "no peer":
        server.state.mkdir()
        (server.state / "peer.json").touch()
    server.glusterd_runs = case == "glusterd runs"
    assert in_place.upgrade_guard([]) == 0
    assert server.is_marked() == guard.UNIT.exists() == server.volfile.exists() == (case == "peer")
    assert not guard.OLD_ALIAS.is_symlink()


def test_an_upgrade_that_cannot_write_the_marker_fails(server: Server) -> None:
    server.guard_as_release_1_2()
    server.state.mkdir()
    (server.state / "peer.json").touch()
    server.workdir.touch()
    assert in_place.upgrade_guard([]) == 1 and not server.volfile.exists()


def test_an_administrators_own_link_is_not_taken_for_the_old_guard(server: Server) -> None:
    guard.OLD_ALIAS.symlink_to("/dev/null")
    guard.replace_unit([server.workdir])
    guard.remove([server.workdir])
    assert guard.OLD_ALIAS.is_symlink()
