"""Runs the README's two commands in a minimal Debian that has only python3 and git.

A developer's machine and CI already have many packages, which would hide a missing one. The tests
clone the last commit, and need the Debian mirror, PyPI and conda-forge. Run them with -rP to see the
sizes.
"""

import contextlib
import re
import shutil
import ssl
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from deploy_machines import ROOT

from bench import debian

COMMAND_S = 1800
pytestmark = [
    pytest.mark.real,
    pytest.mark.busy,
    pytest.mark.long,
    pytest.mark.timeout(3 * COMMAND_S),
]

DEMO_MB_MAX = 750  # Half of this is Python 3.15 with its installer and downloads.
# The arguments are the root directory and a command. The mounts disappear with the namespace.
ENTER = """
set -e
mount --bind "$1" "$1"
mount -t proc proc "$1/proc"
mount --rbind /sys "$1/sys"
mount --rbind /dev "$1/dev"
mount -t tmpfs tmpfs "$1/dev/shm"
exec chroot "$1" bash -c "cd /srv/gd2raft && $2 && echo processes left: /proc/[0-9]*"
"""


class System:
    """A private copy of a minimal Debian, with a clone of this repository in /srv/gd2raft."""

    def __init__(self, root: Path) -> None:
        self.root = root

    def run(self, command: str) -> str:
        """Run a shell command that must succeed and leave no process, and return its output."""
        variables = debian.network_variables()
        variables |= {"PATH": "/usr/sbin:/usr/bin", "HOME": "/root"}
        variables |= {"PIP_CERT": "/etc/host.crt", "SSL_CERT_FILE": "/etc/host.crt"}
        private = ["unshare", "--mount", "--pid", "--fork", "--kill-child"]
        done = subprocess.run(
            [*private, "sh", "-c", ENTER, "sh", self.root, command],
            env=variables,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=COMMAND_S,
        )
        print(f"$ {command}\n{done.stdout}")
        assert done.returncode == 0, f"{command} failed: see the captured output"
        assert done.stdout.endswith("processes left: /proc/1\n")
        return done.stdout

    def size_mb(self) -> int:
        return int(subprocess.check_output(["du", "-sxBMB", self.root]).partition(b"MB")[0])

    def enabled_services(self) -> set[Path]:
        links = (*self.root.glob("etc/systemd/**/*"), *self.root.glob("etc/rc?.d/S*"))
        return {link for link in links if link.is_symlink()}


@contextlib.contextmanager
def new_system(release: int) -> Iterator[System]:
    original = debian.minimal_root(release)
    with tempfile.TemporaryDirectory(dir=debian.CACHE, prefix="first-use-") as directory:
        root = Path(directory, "root")
        subprocess.run(["cp", "-a", original, root], check=True)
        subprocess.run(["git", "clone", "-q", "--no-local", ROOT, root / "srv/gd2raft"], check=True)
        (root / "usr/sbin/policy-rc.d").unlink()
        shutil.copy("/etc/resolv.conf", root / "etc")
        # This machine may reach PyPI through a proxy that has its own certificate authority.
        shutil.copy(ssl.get_default_verify_paths().cafile, root / "etc/host.crt")
        yield System(root)


def assert_is_quiet(output: str) -> None:
    assert "warnings summary" not in output
    assert "Task was destroyed" not in output


@pytest.mark.parametrize("release", [12, 13])
def test_the_demo_and_the_tests_pass_and_enable_no_service(release: int) -> None:
    with new_system(release) as system:
        services, empty_mb = system.enabled_services(), system.size_mb()
        system.run("./dev demo --once")
        demo_mb = system.size_mb() - empty_mb
        print(f"Debian {release}: the demo added {demo_mb} MB")
        assert demo_mb <= DEMO_MB_MAX
        output = system.run("./dev test")
        print(f"Debian {release}: both commands added {system.size_mb() - empty_mb} MB")
        assert "Skipped tests:" not in output
        assert_is_quiet(output)
        assert system.enabled_services() == services
        assert not (system.root / "usr/sbin/policy-rc.d").exists()


def test_the_tests_pass_without_root_and_without_glusterfs() -> None:
    with new_system(12) as system:
        system.run("apt-get install -qy --no-install-recommends python3-venv")
        system.run("useradd --create-home newcomer && chown -R newcomer .")
        output = system.run("su newcomer -c './dev test'")
        (skipped,) = (line for line in output.splitlines() if line.startswith("Skipped tests:"))
        reasons = set(re.findall(r"because ([^;.]+)", skipped))
        reasons.discard("this kernel lets only root filter a TCP socket")  # Older kernels allow it.
        assert reasons == {
            "they need root",
            "GlusterFS's gsyncd is not installed",
            "libglusterfs is not installed",
        }
        assert_is_quiet(output)
