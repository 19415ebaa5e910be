"""Disposable machines for Ansible: hosts of a rig, each with its own root and an sshd.

Each root is a private, writable overlay of this machine's root, kept in memory. It has the programs
that are installed here, but no systemd and no outside network. The last host is also the
controller, on which `play` runs ansible-playbook with this machine's own root.
"""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from bench import debian
from bench.rig.namespaces import Host, Rig

ROOT = Path(__file__).resolve().parents[2]
DEPLOY = ROOT / "docs" / "deploy"
PREPARE_S, PLAY_S = 60.0, 900.0

# The arguments are the host's directory, the root that it starts from, the checkout, and the root
# of the system in which the tests run. /tmp and everything else belongs to the overlay. Bricks are
# on a file system that supports trusted.* attributes.
_ROOT_SCRIPT = """
set -e
directory=$1 base=$2 checkout=$3 own=$4
mkdir "$directory/layer" "$directory/root"
mount -t tmpfs -o mode=755 tmpfs "$directory/layer"
mkdir "$directory/layer/upper" "$directory/layer/work"
mount -t overlay overlay -o lowerdir="$base",upperdir="$directory/layer/upper",workdir="$directory/layer/work" "$directory/root"
for shared in proc sys dev run; do mount --rbind "/$shared" "$directory/root/$shared"; done
cd "$directory/root"
rm -rf var/lib/gd2raft var/log/gd2raft etc/gd2raft opt/gd2raft opt/gd2raft.tar etc/systemd/system/glusterd.service
rm -rf usr/local/lib/systemd/system/glusterd.service* var/lib/glusterd/snaps/gd2raft-*
rm -f root/.bashrc  # of whoever works here: bash reads it for each command that comes by ssh
rm -f etc/fstab
[ "$base" != "$own" ] || rm -f var/lib/apt/lists/*_*  # no way to Debian anyway, and apt reads them all again each time
# Ansible marks the packages that it needs as manual. Which of them are automatic differs between machines.
[ "$base" != "$own" ] || : > var/lib/apt/extended_states
touch etc/fstab
cp "$directory/hosts" etc/hosts
uname -n > etc/hostname
mkdir -p bricks run/sshd var/cache/compiled "$checkout/.dev/compiled"
mount --bind "$checkout/.dev/compiled" var/cache/compiled
for python in etc/python3.*/; do
  [ ! -d "$python" ] || cp "$checkout/tests/deploy/compile_once.py" "$python/sitecustomize.py"
done
[ ! -x usr/bin/python3 ] || env -i "$(command -v chroot)" . /usr/bin/python3 -c ''  # writes its byte code
mount -t tmpfs -o mode=755 tmpfs bricks
"""
_SHARE_SCRIPT = 'mkdir -p "$0/root$1" && mount --rbind "$1" "$0/root$1"'
"""If /tmp is a separate file system, the overlay of / lacks its contents."""
_SSHD = """Port 22
HostKey {directory}/host-key
AuthorizedKeysFile {directory}/key.pub
PermitRootLogin prohibit-password
PasswordAuthentication no
StrictModes no
UsePAM no
PidFile none
"""


def make_root(host: Host, system: Path | None = None) -> None:
    """Give the host a writable copy of `system`, or of the system in which the tests run."""
    own = debian.system_root()
    arguments = [host.directory, system or own, ROOT, own]
    host.run(["bash", "-c", _ROOT_SCRIPT, "root", *arguments], timeout_s=PREPARE_S)
    if system is None and own != Path("/"):
        for directory in (ROOT, debian.CACHE):
            host.run(["bash", "-c", _SHARE_SCRIPT, host.directory, directory], timeout_s=PREPARE_S)


class Machines:
    """`hosts` are the rig's hosts, each with an sshd.

    `files` holds the controller's inventory, configuration and key.
    """

    def __init__(self, rig: Rig) -> None:
        self.rig = rig
        self.hosts = rig.hosts
        self.files = rig.directory / "control"

    def prepare_controller(self) -> None:
        self.files.mkdir()
        for name in ("key", "host-key"):
            made = subprocess.run(
                ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.files / name],
                capture_output=True,
                timeout=PREPARE_S,
            )
            assert made.returncode == 0, made.stderr
        (self.files / "sshd_config").write_text(_SSHD.format(directory=self.files))
        (self.files / "ansible.cfg").write_text(self._settings())

    def prepare(self) -> None:
        self.prepare_controller()
        for host in self.hosts:
            make_root(host)
            host.run(["bash", "-c", _SHARE_SCRIPT, host.directory, self.files], timeout_s=PREPARE_S)
            self.listen(host)

    def listen(self, host: Host) -> None:
        """Start the host's sshd, initially or after all its processes were killed."""
        host.popen(
            [
                "chroot",
                host.directory / "root",
                "/usr/sbin/sshd",
                "-D",
                "-e",
                "-f",
                self.files / "sshd_config",
            ],
            log="sshd.log",
        )

    def _settings(self) -> str:
        """Configure Ansible for few round trips and one process for each host.

        Undefined variables and deprecated keywords are errors.
        """
        ssh = f"-o ControlMaster=auto -o ControlPersist=600 -o UserKnownHostsFile=/dev/null -o StrictHostKeyChecking=no -i {self.files}/key"
        return (
            f"[defaults]\ninventory = {self.files}/inventory.yml\nroles_path = {DEPLOY}/roles\nforks = {len(self.hosts)}\n"
            f"local_tmp = {self.files}/tmp\nretry_files_enabled = false\nnocows = true\ninterpreter_python = /usr/bin/python3\n"
            f"gathering = explicit\nstdout_callback = default\ntimeout = 10\ndeprecation_warnings = true\n"
            f"internal_poll_interval = 0.02\ncallback_plugins = {Path(__file__).parent}/callback_plugins\n"
            f"[ssh_connection]\npipelining = true\ntransfer_method = piped\nssh_args = {ssh}\ncontrol_path_dir = {self.files}/cp\n"
        )

    def play(self, playbook: str, *words: str, code: int = 0) -> str:
        """Run a playbook on the controller, and return its output."""
        command = [ROOT / ".dev/ansible/bin/ansible-playbook", str(DEPLOY / playbook), *words]
        settings = {
            "ANSIBLE_CONFIG": f"{self.files}/ansible.cfg",
            "ANSIBLE_NOCOLOR": "1",
            "HOME": str(self.files),
        }
        output = self.hosts[-1].run(
            ["env", *(f"{key}={value}" for key, value in settings.items()), *command],
            timeout_s=PLAY_S,
            check=False,
        )
        assert output.returncode == code, (
            f"{playbook}: exit {output.returncode}\n{output.stdout[-6000:]}\n{output.stderr[-3000:]}"
        )
        return output.stdout

    def on(self, host: Host, command: str, check: bool = True) -> str:
        """Run a shell command in the host's own root, and return its output without trailing space."""
        return host.run(
            ["chroot", host.directory / "root", "/bin/sh", "-c", command], check=check
        ).stdout.strip()

    def written(self, host: Host) -> set[str]:
        """List the files that the host has written or deleted.

        apt's cache is left out, because even a query may create it.
        """
        upper = host.directory / "layer" / "upper"
        found = host.run(["find", upper, "!", "-type", "d", "-printf", "/%P\\n"]).stdout.split()
        return {file for file in found if not file.startswith("/var/cache/apt/")}


@contextmanager
def machines(size: int) -> Iterator[Machines]:
    with Rig(size) as rig:
        made = Machines(rig)
        made.prepare()
        yield made
