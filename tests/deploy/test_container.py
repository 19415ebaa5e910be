"""The container image, built by Podman and run by Podman and Docker. debootstrap makes the base image."""

import subprocess
import tempfile
import uuid
from collections.abc import Iterator
from pathlib import Path

import built_packages
import psutil
import pytest
from container_kit import blocks, container_host, reboot, write
from deploy_machines import DEPLOY, ROOT
from package_kit import WAIT_S, install_tools, run

from bench import debian
from bench.rig.namespaces import Host, Rig
from bench.rig.waiting import until
from bench.share.machines import Machine

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(1800)]

COMMAND_S = 900.0
DOCUMENTED = (
    "--network=host --uts=host --device=/dev/fuse",
    "--cap-add=SYS_ADMIN --cap-add=MKNOD --cap-add=NET_RAW",
    "--security-opt=apparmor=unconfined --security-opt=label=disable",
    "--tmpfs=/run --stop-timeout=90",
)
VOLUMES = ("/var/lib/gd2raft", "/var/log/gd2raft", "/bricks")
LATE = "[Unit]\nDefaultDependencies=no\n[Service]\nType=oneshot\nExecStart=sleep 20\n"


class Podman:
    """Podman with its own storage."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self._words = ["podman", "--runtime=runc", "--cgroup-manager=cgroupfs"]
        self._words += [f"--{name}={directory / name}" for name in ("root", "runroot", "tmpdir")]
        self._words += ["--events-backend=none", "--storage-driver=overlay"]

    def attempt(self, *words: str | Path, on: Host | None = None) -> tuple[int, str]:
        enter = ["nsenter", f"--target={on.pid}", "--net", "--uts"] if on else []
        command = [*enter, *self._words, *words]
        done = subprocess.run(command, capture_output=True, text=True, timeout=COMMAND_S)
        return done.returncode, done.stdout + done.stderr

    def __call__(self, *words: str | Path, on: Host | None = None) -> str:
        code, output = self.attempt(*words, on=on)
        assert code == 0, output
        return output.strip()

    def run(self, host: Host, *words: str) -> tuple[int, str]:
        """Run a container on the host's network, within this process's own resource limits."""
        options = [*" ".join(DOCUMENTED).split(), "--pull=never", "--log-driver=k8s-file"]
        options += ["--cgroups=no-conmon", "--cgroup-parent=."]
        # Podman's default limits are higher than some test machines allow.
        options += ["--ulimit=nofile=4096", "--ulimit=nproc=4096"]
        return self.attempt("run", *options, *words, on=host)

    def start_peer(self, host: Host) -> None:
        options = ["--detach", f"--name={host.name}"]
        for path in VOLUMES:
            (outside := self.directory / f"{host.name}{path}").mkdir(parents=True, exist_ok=True)
            options.append(f"--volume={outside}:{path}")
        code, output = self.run(host, *options, "gd2raft")
        assert code == 0, output
        until(lambda: "daemon is ready" in self("logs", host.name), "the daemon is ready", WAIT_S)


@pytest.fixture(scope="module")
def podman(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Podman]:
    install_tools()
    # pytest's directories may be in memory, where the daemon refuses to keep its state.
    with tempfile.TemporaryDirectory(prefix="gd2-", dir="/var/tmp") as name:
        made, base, context = Podman(Path(name)), f"{name}/base.tar", f"{name}/dist"
        try:
            architecture = subprocess.check_output(["dpkg", "--print-architecture"], text=True)
            package = f"{context}/gd2raft_test_{architecture.strip()}.deb"
            Path(context).mkdir()
            built_packages.debian_package(tmp_path_factory).copy(package)
            run("tar", "-cf", base, "-C", debian.minimal_root(12), ".")
            made("import", "--change=ENV PATH=/usr/sbin:/usr/bin", base, "localhost/base")
            options = ("--isolation=chroot", "--pull=never", "--build-arg=BASE=localhost/base")
            made("build", *options, "--tag=gd2raft", "--file", DEPLOY / "Containerfile", context)
            yield made
        finally:
            made("rm", "--all", "--force", "--time=0")
            subprocess.run(["umount", f"{name}/root/overlay"], capture_output=True)


def test_the_manual_shows_the_tested_options() -> None:
    page = (ROOT / "docs/install-container.md").read_text()
    for options in (*DOCUMENTED, *(f"--volume={path}:{path}" for path in VOLUMES)):
        assert options in page


def test_a_container_that_cannot_work_exits_with_the_reason(podman: Podman) -> None:
    (state := podman.directory / "state").mkdir()
    volume = f"--volume={state}:/var/lib/gd2raft"
    with Rig(1) as rig:
        (host,) = rig.hosts
        for options in ((), ("--tmpfs=/var/lib/gd2raft",)):
            code, output = podman.run(host, "--rm", *options, "gd2raft")
            assert code == 2 and "not on a persistent volume" in output, output
        with host.new_socket() as taken:
            taken.bind(("", 24007))
            taken.listen()
            code, output = podman.run(host, "--rm", volume, "gd2raft")
        assert code == 1 and "24007" in output, output


def test_three_containers_serve_a_volume_through_a_crash_and_a_replacement(podman: Podman) -> None:
    def gd2(line: str) -> str:
        return podman("exec", "peer1", "gd2", "--mode=script", *line.split(), on=peers[0])

    def is_healthy() -> bool:
        code, output = podman.attempt("exec", "peer1", "gd2", "health", on=peers[0])
        print(output)
        return code == 0

    def until_healthy() -> None:
        until(is_healthy, "the pool is healthy", 2 * WAIT_S)

    def copies() -> list[str]:
        return [file.read_text() for file in sorted(podman.directory.glob("peer?/bricks/v/file"))]

    def writes_to_every_brick() -> bool:
        client.path(f"/run/v/{(name := uuid.uuid4())}").touch()
        return len(list(podman.directory.glob(f"peer?/bricks/v/{name}"))) == 3

    with Rig(4) as rig:
        *peers, client = rig.hosts
        for host in peers:
            podman.start_peer(host)
        for host in peers[1:]:
            join_command = gd2(f"peer invite {host.address}").splitlines()[0]
            podman("exec", host.name, *join_command.split(), on=host)
        for path in ("/srv/v", "/missing/parents/v"):
            create = ("gd2", "volume", "create", "v", f"{peers[0].address}:{path}", "force")
            code, output = podman.attempt("exec", "peer1", *create, on=peers[0])
            assert code and "not on a persistent volume" in " ".join(output.split()), output
        gd2(
            f"volume create v replica 3 {' '.join(f'{p.address}:/bricks/v' for p in peers)} accept-power-cut"
        )
        gd2("volume start v")
        gd2(f"client allow {client.address}")
        client.run(["mkdir", "/run/v"])
        client.run(["mount", "-t", "glusterfs", f"{peers[0].address}:/v", "/run/v"])
        file = client.path("/run/v/file")
        file.write_text("one")
        assert copies() == ["one"] * 3
        client.run(["mknod", "/run/v/device", "c", "1", "3"])

        first = psutil.Process(int(podman("inspect", "--format={{.State.Pid}}", "peer1")))
        (daemon,) = (each for each in first.children() if each.name() == "gd2raft")
        (brick,) = (each for each in daemon.children() if each.name() == "glusterfsd")
        daemon.kill()
        file.write_text("two")
        assert copies() == ["two"] * 3
        until_healthy()
        assert brick.ppid() == first.pid
        brick.kill()
        until(lambda: not psutil.pid_exists(brick.pid), "process 1 reaps the orphan", WAIT_S)
        until(writes_to_every_brick, "the client has reconnected", WAIT_S)
        until_healthy()

        podman("stop", "peer3")
        assert podman("inspect", "--format={{.State.ExitCode}}", "peer3") == "0"
        (log,) = podman.directory.glob("peer3/var/log/gd2raft/bricks/*.log")
        assert "received signum (15), shutting down" in log.read_text()
        file.write_text("three")
        assert copies() == ["three", "three", "two"]
        podman("rm", "peer3")
        podman.start_peer(peers[2])
        until(lambda: copies() == ["three"] * 3, "the new container is healed", 2 * WAIT_S)
        until_healthy()

        gd2("volume quota v enable")
        gd2("volume quota v limit-usage / 1GB")  # The daemon mounts the volume for this.
        assert "Started" in podman("exec", "peer3", "gluster", "volume", "info", "v", on=peers[2])
        client.run(["umount", "/run/v"])
        gd2("volume stop v")
        gd2("volume delete v")


@pytest.fixture
def machine(podman: Podman) -> Iterator[Machine]:
    with container_host() as made:
        podman("save", "--output", made.exchange / "image.tar", "gd2raft")
        yield made


@pytest.mark.parametrize(
    ("engine", "unit"), [("podman", "container-gd2raft"), ("docker", "docker")]
)
def test_a_peer_stops_in_order_and_returns_after_a_boot(
    machine: Machine, engine: str, unit: str
) -> None:
    def until_healthy() -> None:
        until(lambda: not machine.attempt(f"{gd2} health").returncode, "it is healthy", 2 * WAIT_S)

    _, start, enable = blocks("install-container.md", "text")
    gd2, order = f"{engine} exec gd2raft gd2", f"x-systemd.before={unit}.service"
    assert order in (ROOT / "docs/install-container.md").read_text()
    # /disk is a disk that appears late, because the machine's /bricks is mounted before it boots.
    write(machine, "/etc/systemd/system/late.service", LATE)
    write(
        machine,
        "/etc/fstab",
        f"/bricks/disk /disk none bind,nofail,x-systemd.requires=late.service,{order}\n",
    )
    machine.run("mkdir /disk /bricks/disk && mount /disk && systemctl daemon-reload")
    machine.run(f"{engine} load -i /exchange/image.tar && {engine} tag localhost/gd2raft gd2raft")
    # The machine's root is not persistent, and its control groups may lack the pids controller.
    machine.run("mkdir -m 700 /bricks/state && ln -s /bricks/state /var/lib/gd2raft")
    start = start.replace("=/bricks:", "=/disk:").replace("--pids-limit=-1", "")
    if engine == "docker":
        machine.run(start.replace("podman run", "docker run --restart=always"))
    else:
        machine.run(f"set -e; {start}{enable}")
    until_healthy()
    machine.run(f"{gd2} volume create v peer1:/bricks/v accept-power-cut && {gd2} volume start v")
    mount = "mount -t glusterfs peer1:/v /mnt"
    machine.run(f"{mount} && echo text > /mnt/file && umount /mnt")

    for _ in range(2):  # Only the second shutdown stops a container that a boot has started.
        began = machine.run("truncate -s 0 /var/log/gd2raft/bricks/*.log && date +%s")
        reboot(machine)
        until_healthy()
        assert machine.run(f"{mount} && cat /mnt/file && umount /mnt") == "text"
        log = machine.run("cat /var/log/gd2raft/bricks/*.log")
        assert "received signum (15), shutting down" in log
        journal = machine.run(f"journalctl --merge --output=cat --since=@{began}")
        after = journal.partition(f"Stopped {unit}.service")[2]
        assert "Stopped target network.target" in after and "Unmounted disk.mount" in after


def test_docker_waits_for_the_volume_that_its_containers_use(machine: Machine) -> None:
    def starts() -> int:
        return machine.attempt("cat /mnt/data/app/log").stdout.count("started")

    units = "/etc/systemd/system"
    write(machine, "/etc/fstab", blocks("operate/clients.md", "text", "## Mount at boot")[0])
    write(machine, f"{units}/mount-mnt-data.service", blocks("operate/clients.md", "ini")[0])
    write(
        machine,
        f"{units}/docker.service.d/override.conf",
        blocks("operate/applications.md", "ini")[0],
    )
    machine.run(
        f"echo {machine.address} node1 node2 node3 >> /etc/hosts && systemctl start gd2raft"
        " && gd2 volume create data peer1:/bricks/data accept-power-cut && gd2 volume start data"
        " && systemctl enable mount-mnt-data && systemctl start /mnt/data && mkdir /mnt/data/app"
        " && docker load -i /exchange/image.tar"
    )
    program = (
        "--detach --name=app --restart=always --stop-timeout=1 --entrypoint=sh localhost/gd2raft"
        " -c 'echo started >> /data/log; sleep infinity'"
    )
    machine.run(blocks("operate/applications.md", "sh")[0].replace("IMAGE", program))
    until(lambda: starts() == 1, "the container writes to the volume", WAIT_S)

    reboot(machine)  # The daemon is not enabled, so the volume is unavailable.
    state = "systemctl show -p SubState --value mount-mnt-data"
    until(lambda: machine.run(state) == "auto-restart", "an attempt to mount fails", 2 * WAIT_S)
    assert machine.attempt("systemctl is-active docker").returncode
    machine.run("systemctl start gd2raft")
    until(lambda: starts() == 2, "the container starts after the mount", 2 * WAIT_S)

    machine.run("kill -KILL $(pgrep -f '^[^ ]*glusterfs .*/mnt/data')")
    machine.run("umount /mnt/data && mount /mnt/data")
    assert "not connected" in machine.attempt("docker exec app cat /data/log").stdout
    machine.run("docker restart app")
    until(lambda: starts() == 3, "the container uses the new mount", WAIT_S)
