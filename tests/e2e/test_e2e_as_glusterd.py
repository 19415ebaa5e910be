"""Scripts and monitors that were written for glusterd find the daemon and its files."""

import sys
from pathlib import Path

import pytest
from kit.network import defaults, replicated
from kit.pool import MakePool

from bench.rig.machine_kinds import Machine
from bench.rig.waiting import until

pytestmark = pytest.mark.real

ENTRY_POINT = (sys.executable, "-m", "gd2raft.as_glusterd")
VOLS = "/var/lib/glusterd/vols"


def shell(machine: Machine, script: str) -> str:
    done = machine.run(["bash", "-ec", script])
    assert done.returncode == 0, done
    return done.stdout.strip()


def test_the_daemon_on_the_machines_socket_keeps_glusterds_files(make_pool: MakePool) -> None:
    pool = defaults(make_pool(2, "namespaces"), glusterdsocket="/run/glusterd.socket")
    for peer in pool.peers:
        logs = str(peer.directory / "own-log")
        peer.config.write_text(peer.config.read_text().replace(str(peer.directory / "log"), logs))
    pool.start().form()
    first, second = (peer.machine for peer in pool.peers)
    replicated(pool, "v", [peer.address for peer in pool.peers])

    assert shell(first, "pidof glusterd") == shell(first, "pidof gd2raft")
    assert shell(first, "pgrep -x gd2raft") == shell(first, "pidof glusterd")
    assert (pool[0].hooks / "1/reset/pre").is_dir()

    # The files are current as soon as `gluster` returns.
    shell(first, "gluster volume set v features.read-only on")
    shell(first, f"grep -x features.read-only=on {VOLS}/v/info")
    shell(first, f"grep 'option read-only on' {VOLS}/v/v.{pool[0].address}.*.vol")
    served = shell(first, "gluster system:: getspec v")
    assert shell(first, f"cat {VOLS}/v/trusted-v.tcp-fuse.vol") == served
    assert shell(first, f"stat -c %a $(dirname $(readlink {VOLS}/v))") == "700"
    until(lambda: shell(second, f"grep -x features.read-only=on {VOLS}/v/info"), "both have it")

    shell(first, "grep 'Started running' /var/log/glusterfs/{bricks/*-v.log,glustershd.log}")
    shell(first, "! gluster volume start nosuch")
    history = shell(first, "cut -d ' ' -f 6- /var/log/glusterfs/cmd_history.log").splitlines()
    assert history == [
        "volume set v features.read-only on : SUCCESS",
        "volume start nosuch : FAILED : Volume nosuch does not exist",
    ]

    shell(first, "gluster --mode=script volume stop v; gluster --mode=script volume delete v")
    assert shell(first, f"ls -A {VOLS}") == ""


@pytest.mark.parametrize("is_large", [False, True])
def test_a_running_bricks_pid_file_does_not_wait_for_a_pause(
    make_pool: MakePool, is_large: bool
) -> None:
    """Only a large peer pauses between updates, and a `gluster` query does not wait for that."""
    pool = defaults(make_pool(1, "namespaces"), glusterdsocket="/run/glusterd.socket")
    pool[0].altered(
        "import gd2raft.gluster.glusterd_files.keeper as k; k.PAUSE_FACTOR = k.PAUSE_MAX_S = 1e7"
        + ("; k.FEW_PROCESSES = -1" if is_large else ""),
        after_imports=True,
    )
    pool.start().create("v")
    pool[0].gd2_done("volume", "start", "v")
    (pid,) = pool.online("v").values()
    machine, read = pool[0].machine, "cat /run/gluster/vols/v/*.pid"
    if is_large:
        assert " Y " in shell(machine, "gluster volume status v")
    else:
        until(lambda: shell(machine, read), "the pid file exists")
    assert shell(machine, read) == str(pid)


def test_the_entry_point_starts_the_daemon_as_init_scripts_expect(make_pool: MakePool) -> None:
    peer = make_pool(1, "namespaces")[0]
    machine, work = peer.machine, peer.directory / "work"
    pid_file = peer.directory / "glusterd.pid"
    volfile = peer.directory / "glusterd.vol"
    volfile.write_text(f"volume management\n option working-directory {work}\nend-volume\n")
    run = f"--xlator-option=management.run-directory={peer.directory}/pids"
    start = [*ENTRY_POINT, "-f", volfile, "-p", pid_file, "-LDEBUG", "--global-threading", run]

    assert machine.run(start).returncode == 0
    pid = pid_file.read_text().strip()
    for finder in ("pidof glusterd", "pidof gd2raft", "pgrep -x glusterd"):
        assert shell(machine, finder) == pid
    is_glusterd = "from gd2raft.takeover import services; print(services.glusterd_runs())"
    assert machine.run([sys.executable, "-c", is_glusterd]).stdout == "False\n"
    cloned_id = shell(machine, f"grep UUID {work}/glusterd.info")
    shell(machine, "gluster --mode=script system:: uuid reset")
    new_id = shell(machine, "gluster system:: uuid get").replace(": ", "=")
    assert shell(machine, f"grep UUID {work}/glusterd.info") == new_id != cloned_id
    shell(machine, f"gluster volume create v $(hostname):{peer.brick_directory('v')} force")
    shell(machine, "gluster volume start v")
    assert "status=1\n" in (work / "vols/v/info").read_text()
    assert "glusterfsd" in shell(machine, f"ps -o comm= $(cat {peer.directory}/pids/vols/v/*.pid)")

    shell(machine, "gluster volume bitrot v enable")
    shell(machine, "grep features/bit-rot $(gluster system:: getwd)/bitd/bitd-server.vol")

    # The same port, with another working directory.
    other = machine.run([*start, f"--xlator-option=*.working-directory={work}2"])
    assert (other.returncode, pid_file.read_text().strip()) == (1, pid)
    assert "cannot listen on clientaddress" in other.stderr

    shell(machine, f"kill {pid}")
    assert machine.run(start).returncode == 0
    assert shell(machine, "gluster volume list") == "v"
    shell(machine, f"kill $(cat {pid_file})")
    until(lambda: not pid_file.exists(), "the pid file is removed")


def test_the_entry_point_does_not_start_on_a_glusterds_volumes(make_pool: MakePool) -> None:
    peer = make_pool(1, "namespaces")[0]
    info = Path(peer.directory, "work/vols/v/info")
    info.parent.mkdir(parents=True)
    info.touch()
    option = f"management.working-directory={peer.directory}/work"
    refused = peer.machine.run([*ENTRY_POINT, "--xlator-option", option])
    assert refused.returncode == 2 and "gd2 takeover check" in refused.stderr
