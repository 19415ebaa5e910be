"""The rig of network namespaces.

These tests are marked real because they need root. They do not need GlusterFS.
"""

import signal
import subprocess
import sys
import uuid
from collections.abc import Iterator
from pathlib import Path

import pytest

from bench.rig.namespaces import Process, Rig, RigError, address_of
from bench.rig.waiting import wait_for

pytestmark = pytest.mark.real
DEADLINE_S = 30.0
SERVER = "import socket,sys; s=socket.create_server((sys.argv[1],8000)); c=s.accept()[0]; c.sendall(b'here'); c.close()"


@pytest.fixture(scope="module")
def rig(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Rig]:
    with Rig(2, directory=tmp_path_factory.mktemp("rig")) as built:
        yield built


def test_a_host_reaches_another_by_name_and_address(rig: Rig) -> None:
    server = rig.hosts[1].popen([sys.executable, "-c", SERVER, rig.hosts[1].address])
    wait_for("the server listens", lambda: 8000 in rig.hosts[1].listening(), DEADLINE_S)
    client = "import socket; print(socket.create_connection(('peer2', 8000), 10).recv(9))"
    assert rig.hosts[0].run([sys.executable, "-c", client]).stdout.strip() == "b'here'"
    assert server.wait(DEADLINE_S) == 0


def test_a_port_inside_the_rig_is_reachable_from_outside(rig: Rig) -> None:
    server = rig.hosts[0].popen([sys.executable, "-c", SERVER, rig.hosts[0].address])
    wait_for("the server listens", lambda: 8000 in rig.hosts[0].listening(), DEADLINE_S)
    before = Path("/proc/thread-self/ns/net").readlink()
    with rig.hosts[0].connect(8000) as connection:
        assert connection.recv(9) == b"here"
    assert Path("/proc/thread-self/ns/net").readlink() == before
    assert server.wait(DEADLINE_S) == 0


def test_an_unplugged_host_is_cut_off_until_it_is_plugged_in_again(rig: Rig) -> None:
    first, second = rig.hosts
    knock = [
        sys.executable,
        "-c",
        f"import socket; socket.create_connection(('{second.address}', 1), 2)",
    ]
    assert "ConnectionRefusedError" in first.run(knock, check=False).stderr
    rig.unplug(second)
    assert "ConnectionRefusedError" not in first.run(knock, check=False).stderr
    rig.plug(second)
    wait_for(
        "the host is reachable",
        lambda: "ConnectionRefusedError" in first.run(knock, check=False).stderr,
        DEADLINE_S,
    )


def test_a_signal_reaches_the_process_and_its_exit_status_is_returned(rig: Rig) -> None:
    sleeper = rig.hosts[0].popen(["sleep", "1000"])
    assert Path(f"/proc/{sleeper.inner_pid}/comm").read_text().strip() in ("sleep", "nsenter")
    sleeper.terminate()
    assert sleeper.wait(DEADLINE_S) == -signal.SIGTERM


def test_a_stopped_process_continues_after_sigcont(rig: Rig) -> None:
    sleeper = rig.hosts[0].popen(["sleep", "1000"])
    wait_for(
        "sleep runs",
        lambda: _state(sleeper) == "S" and ["sleep", "1000"] in rig.hosts[0].processes().values(),
        DEADLINE_S,
    )
    sleeper.send_signal(signal.SIGSTOP)
    wait_for("the process is stopped", lambda: _state(sleeper) == "T", DEADLINE_S)
    sleeper.send_signal(signal.SIGCONT)
    wait_for("the process continues", lambda: _state(sleeper) == "S", DEADLINE_S)
    sleeper.kill()
    assert sleeper.wait(DEADLINE_S) == -signal.SIGKILL


def test_a_stopped_process_that_is_killed_reports_its_exit(rig: Rig) -> None:
    sleeper = rig.hosts[0].popen(["sleep", "1000"])
    sleeper.send_signal(signal.SIGSTOP)
    sleeper.kill()
    assert sleeper.wait(DEADLINE_S) == -signal.SIGKILL


def test_a_host_that_moved_is_reached_at_its_new_address_only(rig: Rig) -> None:
    first, second = rig.hosts
    old, new = second.address, f"{second.address.rpartition('.')[0]}.77"
    second.move_to(new)
    for address, refuses in ((new, True), (old, False)):
        knock = [
            sys.executable,
            "-c",
            f"import socket; socket.create_connection(('{address}', 1), 2)",
        ]
        assert ("ConnectionRefusedError" in first.run(knock, check=False).stderr) == refuses
    second.move_to(old)


def test_files_behind_a_link_to_a_hosts_mount_are_visible_from_outside(rig: Rig) -> None:
    name = f"told-{uuid.uuid4()}"  # No other run can have left this name in the real /run.
    rig.hosts[0].run(["sh", "-c", f"echo here > /var/run/{name}"])
    assert rig.hosts[0].path(f"/var/run/{name}").read_text() == "here\n"
    assert not Path(f"/run/{name}").exists()


def _state(process: Process) -> str:
    return Path(f"/proc/{process.inner_pid}/stat").read_text().rsplit(")", 1)[1].split()[0]


def test_a_daemon_left_by_a_command_neither_blocks_the_caller_nor_becomes_a_zombie(
    rig: Rig,
) -> None:
    host = rig.hosts[0]
    host.run(["bash", "-c", "(sleep 0.3; exit 3) & (sleep 1000) &"], timeout_s=DEADLINE_S)
    wait_for(
        "the long process runs", lambda: ["sleep", "1000"] in host.processes().values(), DEADLINE_S
    )
    states = ["ps", "-e", "-o", "stat="]
    wait_for(
        "the short process has exited",
        lambda: ["sleep", "0.3"] not in host.processes().values(),
        DEADLINE_S,
    )
    wait_for("no zombie is left", lambda: "Z" not in host.run(states).stdout, DEADLINE_S)


def test_a_failing_command_reports_the_host_the_command_and_the_cause(rig: Rig) -> None:
    with pytest.raises(RigError, match=r"peer1: ls /nowhere: exit 2: .*No such file"):
        rig.hosts[0].run(["ls", "/nowhere"])
    with pytest.raises(RigError, match=r"peer1: sleep 1000: not done within 0\.2 s"):
        rig.hosts[0].run(["sleep", "1000"], timeout_s=0.2)


def test_run_is_private_and_the_rig_directory_is_shared(rig: Rig) -> None:
    first, second = rig.hosts
    mine = f"/run/mine-{uuid.uuid4()}"
    first.run(["bash", "-c", f"echo a > {mine}; echo b > {first.directory}/ours"])
    assert first.path(mine).read_text() == "a\n"
    assert (first.directory / "ours").read_text() == "b\n"
    assert not second.path(mine).exists()
    assert not Path(mine).exists()


def test_two_concurrent_rigs_have_the_same_addresses_and_are_isolated(
    rig: Rig, tmp_path: Path
) -> None:
    with Rig(1, directory=tmp_path) as other:
        assert other.hosts[0].address == rig.hosts[0].address
        rig.hosts[0].popen([sys.executable, "-c", SERVER, rig.hosts[0].address])
        wait_for("the server listens", lambda: 8000 in rig.hosts[0].listening(), DEADLINE_S)
        assert 8000 not in other.hosts[0].listening()
        with pytest.raises(ConnectionRefusedError):
            other.hosts[0].connect(8000)
        rig.hosts[0].connect(8000).close()


def test_all_processes_exit_with_the_rig(tmp_path: Path) -> None:
    with Rig(1, directory=tmp_path) as rig:
        rig.hosts[0].run(["bash", "-c", "setsid sleep 1000 &"])
        outside = _outside_pids(rig)
        assert len(outside) >= 2
    assert not [pid for pid in outside if Path(f"/proc/{pid}").exists()]
    assert list(tmp_path.iterdir()) == []


def test_all_processes_exit_even_when_the_owner_is_killed(tmp_path: Path) -> None:
    script = (
        "import sys, time\nfrom bench.rig.namespaces import Rig\n"
        f"with Rig(1, directory={str(tmp_path)!r}) as rig:\n"
        "    rig.hosts[0].popen(['sleep', '1000'])\n"
        "    print(rig.hosts[0].pid, flush=True)\n"
        "    time.sleep(1000)\n"
    )
    root = Path(__file__).parents[2]
    with subprocess.Popen(
        [sys.executable, "-c", script], stdout=subprocess.PIPE, cwd=root
    ) as owner:
        assert owner.stdout
        first = int(owner.stdout.readline())
        assert Path(f"/proc/{first}").exists()
        owner.kill()
    wait_for("process 1 has exited", lambda: not Path(f"/proc/{first}").exists(), DEADLINE_S)


def test_a_rig_that_cannot_be_built_leaves_nothing_behind(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def broken(self: Rig) -> None:
        raise RigError("rig: ip: no")

    monkeypatch.setattr(Rig, "_plug", broken)
    with pytest.raises(RigError), Rig(2, directory=tmp_path):
        pass
    assert list(tmp_path.iterdir()) == []


def test_sizes_and_addresses_have_limits() -> None:
    assert (address_of(1), address_of(250), address_of(251)) == (
        "10.77.0.1",
        "10.77.0.250",
        "10.77.1.1",
    )
    for size in (0, 62501):
        with pytest.raises(ValueError, match="a rig has 1 to"):
            Rig(size)


def _outside_pids(rig: Rig) -> list[int]:
    """Return the pids, as the test sees them, of all processes in the rig's pid namespaces."""
    spaces = {Path(f"/proc/{host.pid}/ns/pid").readlink() for host in rig.hosts}
    found = []
    for entry in Path("/proc").iterdir():
        if entry.name.isdigit():
            try:
                if (entry / "ns/pid").readlink() in spaces:
                    found.append(int(entry.name))
            except OSError:
                continue
    return found


def test_only_packets_with_a_payload_are_counted(tmp_path: Path) -> None:
    with Rig(2, directory=tmp_path) as own:
        first, second = own.hosts
        for host in own.hosts:
            host.count_sent()
        second.popen(
            [sys.executable, "-c", SERVER.replace("b'here'", "b'x' * 500"), second.address]
        )
        wait_for("the server listens", lambda: 8000 in second.listening(), DEADLINE_S)
        with first.connect(8000, second.address) as connection:
            assert connection.recv(1000) == b"x" * 500
        assert first.sent() == (0, 0), "it only connected and acknowledged"
        packets, sizes = second.sent()
        assert packets == 1 and 500 < sizes < 600
