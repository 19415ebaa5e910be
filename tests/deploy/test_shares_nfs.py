"""The manual's NFS server, beside the SMB shares of a real pool."""

import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest
from share_kit import MOUNT, pool_of

from bench.rig.guest import run_in_guest
from bench.rig.namespaces import NETWORK
from bench.share.load import CIFS_MODULES, GUEST_NETWORK
from bench.share.machines import Machine
from bench.share.office import (
    PASSWORD,
    USER,
    Office,
)

pytestmark = [pytest.mark.real, pytest.mark.timeout(1200)]

NFS_PAGE = Path(__file__).resolve().parents[2] / "docs/reference/details/nfs.md"
LOCK_PROBE = Path(__file__).with_name("lock_probe.py")


@pytest.fixture(scope="module")
def site() -> Iterator[Office]:
    yield from pool_of(13)


def on_nfs_client(site: Office, server: Machine, script: str) -> str:
    """Run a script on a client that has mounted the export at /mnt, and return its output."""
    mount = f"mount -i -t nfs4 -o vers=4.2,addr={server.address} {server.address}:/projects /mnt"
    command = ["sh", "-ec", f"{GUEST_NETWORK}; modprobe nfsv4; {mount}; {script}"]
    done = run_in_guest(site.rig.directory / "nfs", command, network=site.guest_network)
    assert done.returncode == 0, done.stdout
    return done.stdout


@pytest.mark.long
class TestNfs:
    @pytest.fixture(scope="class")
    @classmethod
    def server(cls, site: Office) -> Iterator[Machine]:
        """Follow the manual on one peer, and reboot it."""
        fstab, settings, drop_in = re.findall(r"```\w+\n(.*?)```", NFS_PAGE.read_text(), re.S)
        server, units = site.servers[2], "/etc/systemd/system/nfs-ganesha.service.d"
        server.run(f"mkdir -p {units} /mnt/data && mkdir -m 777 {MOUNT}/projects")
        for path, text in {
            "/etc/fstab": fstab,
            "/etc/ganesha/ganesha.conf": settings.replace("192.0.2.0", f"{NETWORK}.0.0"),
            f"{units}/override.conf": drop_in,
        }.items():
            server.run(f"printf %s {shlex.quote(text)} > {path}")
        server.run("systemctl enable nfs-ganesha")
        server.shut_down()
        site.restart(server)
        site.settle()
        yield server
        server.run("systemctl disable --now nfs-ganesha")

    def test_the_server_of_the_manual_serves_after_a_boot(
        self, site: Office, server: Machine
    ) -> None:
        script = "head -c 1M /dev/urandom | tee /mnt/sent | sha256sum; umount /mnt"
        sent = on_nfs_client(site, server, script).strip()
        assert site.run(f"sha256sum < {MOUNT}/projects/sent") == sent

    def test_nfs_and_smb_clients_get_the_same_lock_as_the_manual_warns(
        self, site: Office, server: Machine
    ) -> None:
        site.run(f"gd2 share add projects data /projects users {USER}")
        at, script = site.servers[0].address, [CIFS_MODULES]
        login = f"ip={at},iocharset=utf8,username={USER},password={PASSWORD},nosharesock"
        for point, more in (("/run/default", ""), ("/run/nolease", ",nolease")):
            script.append(f"mount --mkdir -i -t cifs //{at}/projects {point} -o '{login}{more}'")
            script.append(f"/usr/bin/python3 -IS {LOCK_PROBE} /mnt {point}")
        output = on_nfs_client(site, server, "; ".join(script))
        site.run("gd2 -y share remove projects")
        assert output.split() == ["granted", "granted", "refused", "granted"]
