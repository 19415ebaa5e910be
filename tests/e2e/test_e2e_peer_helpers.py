"""`gluster system:: execute` and `copy file`, and the stock glusterfind that depends on them."""

from __future__ import annotations

import time
from collections.abc import Iterator

import pytest
from kit.waiting import until

from bench.georep.sites import GD2RAFT, Site, sites

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

WORKDIR = "/var/lib/glusterd"


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with sites(GD2RAFT, peers=[2]) as (made,):
        yield made


def refusal(site: Site, *words: str) -> str:
    done = site.gluster("system::", *words, check=False)
    assert done.returncode == 1, done
    return done.stderr


def test_helpers_run_on_every_peer_and_other_programs_do_not(site: Site) -> None:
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


def test_glusterfind_lists_the_changes_on_all_peers(site: Site) -> None:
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

    def listed() -> set[str]:
        site.run("glusterfind", "pre", "--regenerate-outfile", "backup", "v", "/run/changes")
        return set(map(str.strip, site.hosts[0].path("/run/changes").read_text().splitlines()))

    wanted = {"DELETE before", *(f"NEW {name}" for name in names)}
    until(lambda: listed() == wanted, "the changelogs have rolled over, and every change is listed")
    site.run("glusterfind", "post", "backup", "v")
    site.run("glusterfind", "delete", "backup", "v")
    assert "No sessions" in site.run("glusterfind", "list").stdout
