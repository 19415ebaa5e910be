"""Three servers with a started replica 3 volume, and a fourth machine as their client."""

import contextlib
import json
import os
import shlex
import subprocess
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from bench.rig.namespaces import NETWORK, PREFIX_BITS, Rig
from bench.rig.waiting import NotDone, wait_for
from bench.share.machines import Machine, with_prefix
from gd2raft.features.share.files import UNCACHED

FLOATING = f"{NETWORK}.0.100"
NETWORK_V6 = "fd00::"
USER, PASSWORD = "ann", "password of ann"
SETTLE_S = 180.0
THREE_COMMANDS = (
    f"gd2 share setup {FLOATING}/{PREFIX_BITS} peers peer1,peer2,peer3",
    f"gd2 share user add {USER} <<< {shlex.quote(PASSWORD)}",
    f"gd2 share add office data /office users {USER} previous-versions",
)
GROUP_COMMANDS = (
    f"gd2 share group add clerks {USER}",
    f"gd2 share add rules data /rules readers @clerks writers {USER}",
    "gd2 share set office streams on",
)


_PLAIN_SMB_CONF = """\
[global]
{settings}
[office]
path = /mnt/plain
read only = no
vfs objects = glusterfs_fuse
"""


def until(what: str, condition: Callable[[], object]) -> float:
    """Wait for a condition that starts programs, and return the seconds. Raises NotDone."""
    return wait_for(what, condition, SETTLE_S, every=1.0)


class Office:
    def __init__(self, rig: Rig, machines: list[Machine], floating: str, old: bool) -> None:
        """An `old` pool begins with a release that has no consents and admits every client."""
        self.rig, self.floating, self._old = rig, floating, old
        self.servers, self.client, self.spare = machines[:3], machines[3], machines[4]
        self.guest_network = rig.add_tap()

    def create_volume(self) -> None:
        for server in self.servers:
            server.run("btrfs subvolume create /bricks/data")
        bricks = " ".join(f"{server.name}:/bricks/data/brick" for server in self.servers)
        self.run("gd2 peer probe peer2 peer3")
        if not self._old:
            self.run("gd2 cluster set accept power-cut")  # The bricks are on btrfs for snapshots.
        self.run(f"gd2 volume create data replica 3 {bricks} && gd2 volume start data")

    def share(self) -> None:
        """Set up the share. Only its last command may warn, and only of the short timeouts."""
        if not self._old:
            self.run(f"gd2 client allow {self.client.address} {self.spare.address}")
            self.run(f"gd2 client allow {self.client.address} volume data")
        self.run("gd2 snapshot config activate-on-create enable")
        for line in THREE_COMMANDS:
            typed = line.replace(with_prefix(FLOATING), with_prefix(self.floating))
            output = self.run(typed).lower()
            warnings = " ".join(output.split()).split("warning")[1:]
            if not all("timeouts" in warning for warning in warnings):
                raise NotDone(f"{typed}: {output}")

    def run(self, line: str) -> str:
        """Run a line of bash on the first server that is on."""
        return next(server for server in self.servers if server.is_on).run(line)

    def json(self, arguments: str) -> Any:
        """Return the answer of `gd2`, whatever its exit code."""
        return json.loads(self.run(f"gd2 --json {arguments} 2>/dev/null || :") or "null")

    def holders(self) -> list[Machine]:
        """Return the servers whose kernel has the floating address."""
        on = (server for server in self.servers if server.is_on)
        return [server for server in on if f" {self.floating}/" in server.run("ip address")]

    def holder(self) -> Machine:
        (only,) = self.holders()
        return only

    def others(self, server: Machine) -> list[Machine]:
        return [each for each in self.servers if each is not server]

    def smbclient(
        self, commands: str, at: str = "", share: str = "office", login: str = ""
    ) -> subprocess.CompletedProcess[str]:
        user = f"--user={login or f'{USER}%{PASSWORD}'}"
        words = ["smbclient", f"//{at or self.floating}/{share}", user, "--command", commands]
        return self.client.attempt(f"cd /exchange && {shlex.join(words)}")

    def opens(self, at: str = "", share: str = "office", login: str = "") -> bool:
        return self.smbclient("ls", at, share, login).returncode == 0

    def fetch(self, name: str) -> Path:
        """Copy a file or a directory of the share through an ordinary mount, and return the copy."""
        mount = "mount --mkdir -t glusterfs peer1:/data /mnt/data"
        if ":" in self.client.address:
            mount += " -o 'xlator-option=*.address-family=inet6'"
        self.client.run(f"{mount} && cp -r /mnt/data/office/{name} /exchange && umount /mnt/data")
        return self.client.exchange / name

    def plain_samba(self, mount_options: Sequence[str] = UNCACHED, settings: str = "") -> Machine:
        """Serve the directory /plain of the volume as `office`, from one Samba without CTDB."""
        if not self.spare.is_on:
            self.spare.power_on()
            self.spare.await_boot()
            twice = shlex.join((PASSWORD, PASSWORD))
            self.spare.run(f"useradd {USER}; printf '%s\\n' {twice} | smbpasswd -s -a {USER}")
        (self.spare.exchange / "smb.conf").write_text(_PLAIN_SMB_CONF.format(settings=settings))
        self.spare.run(
            "set -e; systemctl stop smbd nmbd; cp /exchange/smb.conf /etc/samba; umount -q /mnt || :;"
            f"glusterfs -s peer1 --volfile-id=/data --acl {shlex.join(mount_options)} /mnt &>/dev/null;"
            f"install -d -o {USER} /mnt/plain; systemctl start smbd"
        )
        return self.spare

    def settle(self) -> None:
        """Wait until every server serves, and could be stopped."""

        def serve() -> bool:
            found = self.json("share status") or {}
            states = [peer["state"] for peer in found.get("peers", ())]
            return states == ["serving"] * 3 and not any(s["problem"] for s in found["shares"])

        def are_healed() -> bool:
            return all(self.json(f"peer ok-to-stop {s.name}").get("ok") for s in self.servers)

        until("all servers serve", serve)
        until("all bricks are healed", are_healed)
        until("the share opens", self.opens)

    def busiest(self) -> Machine:
        """Move the address to the server with the cluster lock, whose loss is the worst case."""
        return self.move_address(self.leader())

    def move_address(self, server: Machine) -> Machine:
        holders = self.holders()
        others = sorted(self.others(server), key=holders.__contains__)  # It must move only once.
        if server not in holders:
            for other in others:
                other.run("ctdb disable")
            until("the address has moved", lambda: self.holders() == [server])
            for other in others:
                other.run("ctdb enable")
            self.settle()
        return server

    def restart(self, server: Machine) -> None:
        server.power_on()
        server.await_boot()
        self.settle()

    def leader(self) -> Machine:
        """Return the server that holds CTDB's cluster lock."""
        number = int(self.run("ctdb leader"))
        address = self.run("cat /etc/ctdb/nodes").split()[number]
        return next(server for server in self.servers if server.address == address)

    @contextlib.contextmanager
    def cut_off(self, server: Machine) -> Iterator[None]:
        """Drop all packets between a server and the other two. The client still reaches all."""
        others = ", ".join(other.address for other in self.others(server))
        chains = (
            f"chain {hook} {{ type filter hook {hook} priority 0; ip {side} {{ {others} }} drop; }};"
            for hook, side in (("input", "saddr"), ("output", "daddr"))
        )
        server.run(f"nft 'table ip cut {{ {' '.join(chains)} }}'")
        try:
            yield
        finally:
            server.run("nft delete table ip cut")


def _use_ipv6(rig: Rig) -> None:
    for host in rig.hosts:
        host.address = f"{NETWORK_V6}{host.number}"
    names = "".join(f"{host.address} {host.name}\n" for host in rig.hosts)
    for host in rig.hosts:
        (host.directory / "hosts").write_text(f"127.0.0.1 localhost\n::1 localhost\n{names}")


@contextlib.contextmanager
def office(
    release: int = 13, directory: Path | None = None, commit: str = "", ipv6: bool = False
) -> Iterator[Office]:
    """Boot the machines, except the spare one. GD2_SHARE_LOGS names a directory for their logs.

    With `commit`, the servers run the daemon of that commit until `Machine.upgrade`. With `ipv6`,
    the network has no IPv4.
    """
    with Rig(5, directory=directory) as rig, contextlib.ExitStack() as stack:
        if ipv6:
            _use_ipv6(rig)
        machines = [Machine(rig, host, release) for host in rig.hosts]
        made = Office(rig, machines, f"{NETWORK_V6}100" if ipv6 else FLOATING, bool(commit))
        for server in made.servers:
            server.enable("gd2raft")
            if commit:
                server.install(commit)
        for machine in machines[:4]:
            stack.callback(machine.cut_power)
            machine.power_on()
        stack.callback(made.spare.cut_power)
        if logs := os.environ.get("GD2_SHARE_LOGS"):
            Path(logs).mkdir(parents=True, exist_ok=True)
            for server in machines[:4]:
                stack.callback(server.save_logs, Path(logs))
        for machine in machines[:4]:
            machine.await_boot()
        made.client.run("systemctl stop smbd nmbd")
        made.create_volume()
        yield made
