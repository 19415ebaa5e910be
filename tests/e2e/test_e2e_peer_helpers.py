"""`gluster system:: execute`, `copy file` and `mount`, and the stock glusterfind that uses them."""

import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from kit.georep import glusterfind_changes
from kit.local_user import META_GFID

from bench.rig.pool import GD2RAFT, Done, Pool, pools
from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

WORKDIR = "/var/lib/glusterd"


@pytest.fixture(scope="module")
def site() -> Iterator[Pool]:
    with pools(GD2RAFT, peers=[2]) as (made,):
        yield made


def refusal(site: Pool, *words: str) -> str:
    done = site.gluster("system::", *words, check=False)
    assert done.returncode == 1, done
    return done.stderr


def test_helpers_run_on_every_peer_and_other_programs_do_not(site: Pool) -> None:
    assert "common_secret.pem.pub" in site.gluster("system::", "execute", "gsec_create").stdout
    common = f"{WORKDIR}/geo-replication/common_secret.pem.pub"
    collected = site.hosts[0].path(common).read_text()
    for host in site.hosts:
        assert host.path(f"{WORKDIR}/geo-replication/secret.pem.pub").read_text() in collected

    site.gluster("system::", "copy", "file", "/geo-replication/common_secret.pem.pub")
    assert site.hosts[1].path(common).read_text() == collected

    assert "peer_sh command not found" in refusal(site, "execute", "sh")
    assert "command not found" in refusal(site, "execute", "../gsyncd")
    assert "Invalid User" in refusal(site, "execute", "add_secret_pub")
    assert "does not exist" in refusal(site, "copy", "file", "/nothing")
    assert "outside of" in refusal(site, "copy", "file", "/../../../etc/hosts")
    assert "its own version" in refusal(site, "copy", "file", "/glusterd.info")
    remote = f"--remote-host={site.hosts[1].name}"
    assert site.gluster(remote, "system::", "execute", "gsec_create", check=False).returncode == 1


def test_glusterfind_lists_the_changes_on_all_peers(site: Pool) -> None:
    site.volume("v", replicated=False)
    mount = site.mount("v")
    (mount / "before").write_text("not listed")
    # With 1, a brick lists several changelogs under one time, and cannot search its history.
    site.gluster("volume", "set", "v", "changelog.rollover-time", "2")
    site.run("glusterfind", "create", "backup", "v")
    begins = int(site.hosts[0].path(f"{WORKDIR}/glusterfind/backup/v/status").read_text())
    until(lambda: time.time() > begins + 1, "the session has begun")
    names = {f"file{number}" for number in range(20)}
    for name in names:
        (mount / name).write_text(name)
    (mount / "before").unlink()
    assert all(any(host.path("/var/bricks/v").glob("file*")) for host in site.hosts)

    wanted = {"DELETE before", *(f"NEW {name}" for name in names)}
    until(
        lambda: glusterfind_changes(site, "backup", "v") == wanted,
        "the changelogs have rolled over, and every change is listed",
        200,
    )
    site.run("glusterfind", "post", "backup", "v")
    site.run("glusterfind", "delete", "backup", "v")
    assert "No sessions" in site.run("glusterfind", "list").stdout


def test_the_mountbroker_gives_a_user_only_the_granted_volume(site: Pool) -> None:
    site.gluster("volume", "create", "copy", site.brick("copy"), "force")
    site.gluster("volume", "start", "copy")
    site.run("useradd", "--user-group", "geo")
    helper = ("system::", "execute", "mountbroker.py")
    site.gluster(*helper, "node-setup", "/var/mountbroker-root", "geo")
    site.gluster(*helper, "node-add", "copy", "geo")

    def run_as(user: str, *command: str, at: int = 0) -> Done:
        return site.run("runuser", "-u", user, "--", *command, at=at, check=False)

    def broker(user: str, *words: str, at: int = 0) -> Done:
        server = f"--remote-host={site.hosts[0].name if at else 'localhost'}"
        return run_as(
            user, "/usr/sbin/gluster", "--log-file=/dev/null", server, "system::", *words, at=at
        )

    mount = "mount geo user-map-root=geo aux-gfid-mount acl volfile-server=localhost client-pid=-1"
    wanted = [*mount.split(), "volfile-id=copy"]
    assert "not permitted" in broker("geo", *mount.split(), "volfile-id=other").stderr
    assert "not permitted" in broker("geo", *wanted, "log-level=INFO", "pid-file=/run/x").stderr
    assert "Permission denied" in broker("nobody", *wanted).stderr
    assert "Permission denied" in broker("root", *wanted, at=1).stderr

    path = broker("geo", *wanted).stdout.strip()
    assert run_as("geo", "touch", f"{path}/file").returncode == 0
    assert site.hosts[0].path("/var/bricks/copy/file").stat().st_uid == 0
    assert "Permission denied" in run_as("nobody", "ls", f"{path}/").stderr
    mounts = Path(f"/proc/{site.hosts[0].pid}/mounts")
    (line,) = (line for line in mounts.read_text().splitlines() if "mountbroker" in line)
    assert "nosuid,nodev" in line
    for hidden in (".meta", f".gfid/{META_GFID}"):
        assert run_as("geo", "cat", f"{path}/{hidden}/graphs/active/volfile").returncode == 1
    assert broker("nobody", "umount", path, "lazy").returncode == 1
    assert broker("geo", "umount", path, "lazy").returncode == 0
    assert "mountbroker" not in mounts.read_text()
