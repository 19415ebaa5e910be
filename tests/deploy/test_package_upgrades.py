"""Upgrades from the real packages and bundles of earlier releases, which ran the system's Python."""

import contextlib
import shutil
from collections.abc import Iterator
from pathlib import Path

import built_packages
import pytest
from old_packages import old_package
from package_kit import BRICKS, PEERS, WAIT_S, extension_wheel, machine_with, start_peer
from releases import Release, git
from systemd_machine import HERE, SystemdMachine, why_not

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(1800)]

DAEMON = "systemctl show --property MainPID --value gd2raft"
GD2 = f"gd2 --endpoints {PEERS[0]} --mode=script"
HOMES = {"deb": "/usr/lib/gd2raft", "tar": "/opt/gd2raft"}
KINDS = pytest.mark.parametrize("kind", HOMES)
WRITER = (
    "n=0; until [ -e enough ]; do n=$((n + 1)); echo $n >> /srv/v/log || exit; echo $n > count;"
    " sleep 0.05; done; touch finished"
)


@pytest.fixture(scope="module")
def packages(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("packages")
    built_packages.debian_package(tmp_path_factory).copy_into(directory)
    built_packages.bundle(tmp_path_factory).copy(directory / "now.tar")
    extension_wheel(directory)
    return directory


@pytest.fixture
def machine(packages: Path) -> Iterator[SystemdMachine]:
    if why := why_not():
        pytest.skip(why)
    with machine_with(packages / "now.deb") as made:
        for file in (packages / "now.tar", *packages.glob("*.whl")):
            shutil.copy(file, made.path(HERE))
        yield made


def installer(name: str, kind: str) -> str:
    if kind == "deb":
        return f"dpkg --install {name}.deb"
    return f"mkdir -p {name} && tar -xf {name}.tar --strip-components=1 -C {name} && {name}/install"


def start_old_pool(machine: SystemdMachine, release: str, kind: str, size: int) -> None:
    """Mount a volume of that release. The unit runs the first peer, and the others use a copy."""
    shutil.copyfile(old_package(release, kind), machine.path(f"{HERE}/old.{kind}"))
    machine.done("mkdir -m 750 /etc/gd2raft")
    machine.path("/etc/gd2raft/gd2raft.toml").write_text(
        f'peeraddress = "{PEERS[0]}:24008"\nclientaddress = "{PEERS[0]}:24007"\n'
    )
    machine.done(f"{installer('old', kind)} && systemctl enable --now gd2raft")
    home = HOMES[kind]
    for host in PEERS[1:size]:
        machine.done(f"cp -a {home} /opt/{host}")
        start_peer(machine, host, f"--property=BindPaths=/opt/{host}:{home}")
        machine.done(f"{GD2} peer probe {host}")
    replica = f"replica {size}" if size > 1 else ""
    bricks = " ".join(f"{host}:/bricks/{host}" for host in PEERS[:size])
    machine.done(f"{GD2} volume create v {replica} {bricks} force && {GD2} volume start v")
    machine.done(f"mkdir /srv/v && mount -t glusterfs {PEERS[0]}:/v /srv/v")


@contextlib.contextmanager
def writer(machine: SystemdMachine) -> Iterator[None]:
    """Check that no write fails, that no brick restarts, and that a new mount shows every write."""
    bricks = machine.done(BRICKS)
    machine.path(f"{HERE}/writer.sh").write_text(WRITER)
    machine.done("systemd-run --same-dir sh writer.sh")
    until(machine.path(f"{HERE}/count").exists, "the writer has begun", WAIT_S)
    yield
    machine.done("touch enough")
    until(machine.path(f"{HERE}/finished").exists, "the writer ends without an error", WAIT_S)
    machine.done(f"mount -t glusterfs {PEERS[0]}:/v /mnt && seq $(cat count) | cmp - /mnt/log")
    assert machine.done(BRICKS) == bricks


def interpreter(machine: SystemdMachine) -> str:
    return machine.done(f"readlink /proc/$({DAEMON})/exe")


def accepts_changes(machine: SystemdMachine) -> None:
    change = f"{GD2} volume set v user.note $RANDOM"
    until(lambda: machine.type(change).code == 0, "the pool accepts a change", WAIT_S)


@KINDS
def test_a_peer_of_1_4_is_upgraded_and_rolled_back_under_a_writer(
    machine: SystemdMachine, kind: str
) -> None:
    start_old_pool(machine, "1.4.0", kind, size=3)
    restart = "true" if kind == "deb" else "systemctl restart gd2raft"
    with writer(machine):
        machine.done(f"{installer('now', kind)} && {restart}")
        assert interpreter(machine) == f"{HOMES[kind]}/bin/python3.15"
        accepts_changes(machine)
        machine.done(f"{installer('old', kind)} && {restart}")
        assert interpreter(machine).startswith("/usr/bin/python3")
        accepts_changes(machine)


def install_old_extension(machine: SystemdMachine, home: str) -> None:
    """Put the example extension of 1.4.0 where pip put it, with the metadata of today's wheel."""
    commit = (Release("1.4.0").folder / "commit").read_text().strip()
    archive = git("archive", f"{commit}:tests/porting/example_package", "gd2_label")
    machine.path(f"{HERE}/extension.tar").write_bytes(archive.stdout)
    script = 'import sysconfig; print(sysconfig.get_path("purelib"))'
    site = machine.done(f"{home}/bin/python3 -c '{script}'")
    machine.done(f"python3 -m zipfile -e gd2_label-*.whl {site} && tar -xf extension.tar -C {site}")
    machine.done("systemctl restart gd2raft")
    until(lambda: machine.type(f"{GD2} volume label v old").code == 0, "it has loaded", WAIT_S)


@pytest.mark.parametrize(("old", "new"), [("deb", "deb"), ("tar", "tar"), ("tar", "deb")])
def test_the_restart_waits_until_extensions_are_reinstalled(
    machine: SystemdMachine, old: str, new: str
) -> None:
    start_old_pool(machine, "1.4.0", old, size=1)
    install_old_extension(machine, HOMES[old])
    daemon = machine.done(DAEMON)
    with writer(machine):
        if (old, new) == ("deb", "deb"):
            machine.done("dpkg --unpack now.deb")  # An interrupted upgrade, which is then repeated.
        upgrade = machine.type(installer("now", new))
        assert upgrade.code == (3 if new == "tar" else 0), upgrade.out
        assert "without them: gd2-label." in upgrade.out and machine.done(DAEMON) == daemon
        machine.done(
            f"{GD2} user add late role viewer"
        )  # The old daemon imports a module for this.

        # This is also what follows a crash or a reboot.
        assert machine.type("systemctl restart gd2raft").code != 0
        assert "without them: gd2-label." in machine.done("journalctl -u gd2raft -o cat")
        if (old, new) == ("deb", "deb"):
            machine.done("dpkg --install old.deb && systemctl restart gd2raft")
            until(lambda: machine.type(f"{GD2} volume label v back").code == 0, "rollback", WAIT_S)
            machine.done("dpkg --install now.deb")

        machine.done(f"{HOMES[new]}/bin/python3 -m pip install --no-deps ./gd2_label-*.whl")
        machine.done("systemctl restart gd2raft")
        assert "gd2-label" not in machine.done(installer("now", new)), "it survives an upgrade"
        machine.done("systemctl restart gd2raft")
        assert interpreter(machine) == f"{HOMES[new]}/bin/python3.15"
        until(lambda: machine.type(f"{GD2} volume label v new").code == 0, "it works", WAIT_S)

        machine.done(f"{HOMES[new]}/bin/python3 -m pip uninstall --yes gd2-label")
        machine.done("systemctl restart gd2raft")
        if (old, new) == ("deb", "deb"):
            machine.done("dpkg --install old.deb")  # The old copy is in use again.
            assert "without them: gd2-label." in machine.done("dpkg --install now.deb")


def test_a_first_installation_enables_the_unit_although_an_extension_is_missing(
    machine: SystemdMachine,
) -> None:
    machine.done(
        f"python3 -m zipfile -e gd2_label-*.whl {HOMES['deb']}/lib/python3.11/site-packages"
    )
    assert "without them: gd2-label." in machine.done("dpkg --install now.deb")
    assert machine.done("systemctl is-enabled gd2raft") == "enabled"
    assert machine.done(DAEMON) == "0"


@KINDS
def test_a_running_peer_of_a_1_3_pool_is_refused_and_keeps_working(
    machine: SystemdMachine, kind: str
) -> None:
    start_old_pool(machine, "1.3.0", kind, size=3)
    files = f"find {HOMES[kind]} -name __pycache__ -prune -o -type f -printf '%p %i\\n' | sort"
    before = machine.done(files)
    with writer(machine):
        for new in {kind, "deb"}:
            refused = machine.type(installer("now", new))
            assert refused.code == 1, refused.out
            assert "gd2 cluster upgrade finish" in refused.out and "on all peers" in refused.out
        assert machine.done(files) == before
        assert machine.done("gd2raft --version") == "gd2raft 1.3.0"
        accepts_changes(machine)
        machine.done(f"systemctl stop gd2raft 'peer-*' && {installer('now', kind)}")
        assert machine.done(DAEMON) == "0"
        machine.done("systemctl start gd2raft")
        for host in PEERS[1:]:
            start_peer(machine, host)
        accepts_changes(machine)


def test_the_refusal_finds_a_state_directory_that_only_a_drop_in_names(
    machine: SystemdMachine,
) -> None:
    drop_in = machine.path("/etc/systemd/system/gd2raft.service.d/override.conf")
    drop_in.parent.mkdir(parents=True, exist_ok=True)
    drop_in.write_text(
        "[Service]\nExecStart=\nExecStart=/usr/bin/gd2raft --localstatedir /srv/state\n"
    )
    shutil.copyfile(old_package("1.3.0"), machine.path(f"{HERE}/old.deb"))
    machine.done("dpkg --install old.deb && test -e /srv/state/lock")
    refused = machine.type("dpkg --install now.deb")
    assert refused.code == 1 and "its release is older than 1.4" in refused.out
    machine.done("systemctl stop gd2raft && dpkg --install now.deb")


def test_a_daemon_of_1_4_is_refused_while_its_pool_is_held_at_an_older_level(
    machine: SystemdMachine,
) -> None:
    start_old_pool(machine, "1.3.0", "deb", size=1)
    shutil.copyfile(old_package("1.4.0"), machine.path(f"{HERE}/between.deb"))
    machine.done(f"{GD2} cluster upgrade hold && dpkg --install between.deb")
    refused = machine.type("dpkg --install now.deb")
    assert refused.code == 1 and "has not finished the upgrade to 1.4" in refused.out
    accepts_changes(machine)
    machine.done(f"{GD2} cluster upgrade finish")
    level = f"{GD2} --json cluster status | jq '.upgrade.\"feature-level\"'"
    until(lambda: machine.done(level) == "11", "the pool has raised its level", WAIT_S)
    machine.done("dpkg --install now.deb")
    accepts_changes(machine)
