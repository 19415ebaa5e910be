"""The bundle, the inventory and the tools for tests of the installation."""

import io
import re
import subprocess
import tarfile
from pathlib import Path

import built_packages
import pytest
from deploy_machines import ROOT

from bench.rig.namespaces import Host
from gd2raft import __version__

PEERS = 2
NEWER = f"{__version__}.1"
NAMES = f"gd2raft-{__version__}", f"gd2raft-{NEWER}"
GLUSTERD_INFO = "/var/lib/glusterd/glusterd.info"
"""The daemon writes it for exporters. It is glusterd's identity too, so no removal takes it."""
STATE = ("/etc/gd2raft/", "/var/lib/gd2raft/", "/var/log/gd2raft/", GLUSTERD_INFO)
RECAP = re.compile(r"^(\S+) +: ok=\d+ +changed=(\d+) +unreachable=(\d+) +failed=(\d+)", re.M)


def inventory(bundle: Path) -> dict[str, object]:
    """The last host is the client. Machines of the test have no systemd and can't reach Debian."""
    options = {"performance.io-cache": "off", "network.ping-timeout": 20}
    every = {
        "ansible_user": "root",
        "gd2raft_bundle": str(bundle),
        "gd2raft_service_manager": "process",
        "gd2raft_packages_age": 10**9,
        "gd2raft_settings": {"loglevel": "DEBUG"},
        "gd2raft_volumes": [
            {
                "name": "data",
                "kind": f"replica {PEERS} accept-split-brain accept-power-cut",
                "options": options,
            }
        ],
        "gd2raft_mounts": [{"volume": "data", "path": "/mnt/data", "options": "log-level=WARNING"}],
    }
    peers = {f"peer{n}": None for n in range(1, PEERS + 1)}
    return {
        "all": {"vars": every},
        "gd2raft_peers": {"hosts": peers},
        "gd2raft_clients": {"hosts": {f"peer{PEERS + 1}": None}},
    }


@pytest.fixture(scope="module")
def tools() -> None:
    """Ansible, and what the machines need: installed here, since from inside there is no way to any
    package.
    """
    done = subprocess.run(
        [ROOT / "dev", "ansible", "ansible-playbook", "--version"],
        capture_output=True,
        text=True,
        timeout=built_packages.INSTALL_S,
    )
    assert done.returncode == 0, done.stderr


@pytest.fixture(scope="module")
def bundle(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return built_packages.bundle(tmp_path_factory)


def newer(bundle: Path, target: Path) -> Path:
    """Write a copy of the bundle in which gd2raft has the version NEWER."""
    with tarfile.open(bundle) as old, tarfile.open(target, "w") as new:
        _copy_as_newer(old, new)
    return target


def _copy_as_newer(old: tarfile.TarFile, new: tarfile.TarFile) -> None:
    for member in old:
        data = old.extractfile(member).read() if member.isfile() else b""
        if member.name.endswith("/tree.tar.gz"):
            made = io.BytesIO()
            with (
                tarfile.open(fileobj=io.BytesIO(data)) as old_tree,
                tarfile.open(fileobj=made, mode="w:gz", compresslevel=0) as new_tree,
            ):
                _copy_as_newer(old_tree, new_tree)
            data = made.getvalue()
        elif member.name.endswith(("/gd2raft/__init__.py", f"/{NAMES[0]}.dist-info/METADATA")):
            data = data.replace(__version__.encode(), NEWER.encode())
        member.name, member.size = member.name.replace(*NAMES), len(data)
        new.addfile(member, io.BytesIO(data))


def changes(output: str, hosts: int = PEERS + 1) -> dict[str, tuple[int, int]]:
    """{host: (changed, unreachable)} of a play's recap; nothing may have failed."""
    found = {
        host: (int(changed), int(unreachable))
        for host, changed, unreachable, failed in RECAP.findall(output)
        if failed == "0"
    }
    assert len(found) == hosts, output[-3000:]
    return found


def gluster(host: Host) -> dict[int, str]:
    """Bricks, self-heal daemons and mounts: {pid: program}."""
    programs = {pid: Path(words[0]).name for pid, words in host.processes().items()}
    return {
        pid: program for pid, program in programs.items() if program in ("glusterfs", "glusterfsd")
    }
