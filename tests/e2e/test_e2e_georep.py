"""Geo-replication between two real pools, with GlusterFS's gsyncd, sshd and rsync."""

import itertools
import json
import os
import time
from collections import deque
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from kit import system_python
from kit.georep import WAIT_S, assert_read_only, gsyncd_pids, session, until

from bench.georep import sessions, trees
from bench.rig import machine
from bench.rig.namespaces import Host
from bench.rig.pool import GD2RAFT, Pool, pools
from gd2raft.features.georep import records, turns
from gd2raft.features.georep.differences import TEST_FILE

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]
long = pytest.mark.long


def create_odd_names(top: Path) -> None:
    """Create names that are not valid UTF-8, or that contain or end in unusual white space."""
    latin1 = os.fsdecode(b"caf\xe9")
    (top / latin1).mkdir()
    for name in (latin1, "Icon\r", "a\rb", "tab\t", "wide\u3000"):
        (top / latin1 / name).write_text(ascii(name))
    (top / latin1 / "link").symlink_to(latin1)
    os.chmod(top / latin1, 0o751)


def connect(primary: Pool, secondary: Pool) -> tuple[Path, Path, str]:
    """Replicate v, which already has files, to w. Return both mounts and the used token."""
    primary.volume("v")
    secondary.volume("w")
    here, there = primary.mount("v"), secondary.mount("w")
    trees.populate(here / "before")
    create_odd_names(here / "before")
    token = secondary.gd2("georep", "invite", "w").stdout.strip()
    primary.gd2("georep", "create", "v", token)
    trees.until_equal(here, there)
    until("the worker is idle", lambda: session(primary)["lag_seconds"] == 0)
    return here, there, token


def states(site: Pool) -> list[str]:
    return [worker["worker_status"] for worker in session(site)["workers"]]


def refusal(site: Pool, *words: str) -> str:
    done = site.gd2(*words, check=False)
    assert done.returncode != 0, done
    return done.stderr


def health(site: Pool) -> str:
    return " ".join(site.gd2("health", check=False).stdout.split())


def test_two_commands_make_a_copy_that_a_planned_failover_takes_over_without_loss() -> None:
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        here, there, token = connect(primary, secondary)
        assert_read_only(there)
        assert "secondary of peer1::v" in secondary.gd2("georep", "status").stdout
        assert "works only once" in refusal(primary, "georep", "create", "v", token)
        assert "read-only" in refusal(secondary, "volume", "set", "w", "features.read-only", "off")
        primary.gd2("volume", "reset", "v", "force")
        until("the content check passes", lambda: session(primary)["content_check"] == "passed")

        trees.change(here / "before")
        create_odd_names(here)
        for name in ("large", "private"):
            os.setxattr(here / "before" / name, "user.colour", b"red")
        primary.gd2("georep", "failover", "v")
        for name in ("large", "private"):
            assert os.getxattr(there / "before" / name, "user.colour") == b"red"
        assert_read_only(here)
        assert trees.differences(here, there, TEST_FILE) == []

        (there / "before/large").rename(there / "renamed")
        (there / "new").write_text("written at the second site")
        trees.until_equal(there, here)
        assert (here / "new").read_text() == "written at the second site"
        until("the lag is exported", lambda: "georep_lag_seconds{" in metrics(secondary))

        secondary.gd2("georep", "stop", "w")
        assert gsyncd_pids(secondary, "monitor") == []
        secondary.gd2("georep", "delete", "w")
        for site in (primary, secondary):
            until("no account is left", lambda site=site: "gd2geo-" not in passwd(site))  # type: ignore[misc]
            assert token not in site.gd2("--json", "events").stdout + site.logs()


@long
def test_replication_and_failover_work_where_the_systems_python_is_3_9(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    layer, furnish = system_python.layer("3.9", tmp_path), machine.furnish

    def furnish_with_old_python(host: Host, release: int | None) -> None:
        furnish(host, release)  # Its overlays would hide an earlier mount below /home or /var.
        system_python.install(host, layer)

    monkeypatch.setattr(machine, "furnish", furnish_with_old_python)
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        here, there, _ = connect(primary, secondary)
        worker = gsyncd_pids(primary, "worker")[0]
        assert primary.run("readlink", f"/proc/{worker}/exe").stdout.endswith("python3.9\n")
        for site in (primary, secondary):  # An upgrade of GlusterFS's RPM kills what this finds.
            assert site.hosts[0].run(["pgrep", "-af", "gsyncd.py"], check=False).stdout == ""
        trees.change(here / "before")
        primary.gd2("georep", "failover", "v")
        (there / "before/large").rename(there / "renamed")
        trees.until_equal(there, here)


def passwd(site: Pool) -> str:
    return site.run("cat", "/etc/passwd").stdout


def metrics(site: Pool) -> str:
    site.gd2("cluster", "set", "rest.metrics", "public")
    fetch = "import urllib.request as u; print(u.urlopen('http://localhost:24007/metrics').read())"
    return site.run("/usr/bin/python3", "-c", fetch).stdout


@long
def test_a_failback_after_a_forced_failover_merges_the_changes_of_both_sites() -> None:
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        here, there, _ = connect(primary, secondary)
        (here / "rots").write_text("the same at both sites")
        sessions.catch_up(primary, "v", 150)
        primary.gd2("georep", "pause", "v")
        (here / "unsent").write_text("only at the first site")
        (here / "before/private/e").write_text("changed at the first site")
        until("the lag shows", lambda: session(primary)["lag_seconds"])
        assert "may lose data" in refusal(secondary, "georep", "failover", "w")
        assert "may be missing" in secondary.gd2("georep", "failover", "w", "force").stderr
        trees.change(there / "before")
        primary.gd2("georep", "resume", "v")
        until("the old primary knows", lambda: "was promoted" in json.dumps(session(primary)))
        assert not (there / "unsent").exists()

        rotten = secondary.hosts[0].path(f"{machine.BRICKS}/w/rots")
        with rotten.open("r+b") as file:
            file.write(b"rot")
        for site, name in ((primary, "v"), (secondary, "w")):  # Workers compare recent files again.
            os.utime(site.hosts[0].path(f"{machine.BRICKS}/{name}/rots"), (1, 1))

        assert "'/unsent' was created" in refusal(primary, "georep", "failback", "v")
        assert "deep check" in primary.gd2("georep", "failback", "v", "force").stderr
        until("the merged sites are compared", lambda: "/rots (contents)" in health(primary))
        assert rotten.read_text().startswith("rot")  # A mount would keep these bytes in its cache.
        primary.gd2("georep", "repair", "v", "--wait")
        assert_read_only(there)
        assert (here / "before/empty").read_text() == "no longer empty"
        assert not (here / "before/deleted").exists()
        (here / "after").write_text("written after the failback")
        trees.until_equal(here, there)
        assert (there / "unsent").read_text() == "only at the first site"
        assert (there / "before/private/e").read_text() == "changed at the first site"

        primary.gd2("georep", "pause", "v")
        secondary.gd2("georep", "failback", "w", "no-wait")
        until(
            "the failback says why it waits",
            lambda: "georep resume v" in secondary.gd2("georep", "status").stdout,
        )


@long
def test_status_and_health_name_each_fault_and_replication_recovers() -> None:
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        here, there, _ = connect(primary, secondary)
        primary.gd2("georep", "config", "v", "lag-limit=5")
        machine.stop_sshd(secondary.hosts[0])
        trees.change(here / "before")
        until("health names the cause", lambda: "no ssh server listens" in health(primary))
        until("health reports the lag", lambda: "GEOREP_LAG" in health(primary))
        assert "no ssh server answers" in refusal(secondary, "georep", "invite", "w", "force")
        machine.start_sshd(secondary.hosts[0])
        trees.until_equal(here, there)
        until("health recovers", lambda: "GEOREP" not in health(primary))

        until("the worker is idle", lambda: session(primary)["lag_seconds"] == 0)
        primary.run("kill", "-STOP", *map(str, gsyncd_pids(primary, "worker")))
        (here / "stalled").write_text("written while the worker was stalled")
        until("the stall is named", lambda: "does not send" in json.dumps(session(primary)))
        trees.until_equal(here, there)

        primary.rig.unplug(secondary.hosts[0])
        until(
            "the cut link shows", lambda: "cannot reach" in session(primary)["workers"][0]["cause"]
        )


@long
def test_files_that_arrive_empty_fail_the_start_and_a_resync_repairs_them() -> None:
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        primary.volume("v")
        secondary.volume("w")
        trees.populate(primary.mount("v") / "before")
        token = secondary.gd2("georep", "invite", "w").stdout.strip()
        primary.gd2("georep", "create", "v", token, "no-start")
        primary.gd2("georep", "config", "v", "rsync-options=--max-size=1")
        primary.gd2("georep", "start", "v", "no-wait")
        until("health reports it", lambda: "arrived empty" in health(primary))
        assert "would lose data" in refusal(primary, "georep", "failover", "v")
        primary.gd2("georep", "config", "v", "--reset", "rsync-options")
        primary.gd2("georep", "start", "v", "resync", "force")
        trees.until_equal(primary.mount("v"), secondary.mount("w"))
        until("health recovers", lambda: "GEOREP" not in health(primary))


@long
def test_a_session_survives_a_replaced_brick_a_lost_host_a_dead_monitor_and_a_reboot() -> None:
    with pools(GD2RAFT, GD2RAFT, peers=(2, 3)) as (primary, secondary):
        here, there, _ = connect(primary, secondary)
        until("the roles settle", lambda: states(primary) == ["Active", "Passive"])

        primary.gd2("georep", "pause", "v")
        passive = primary.hosts[1].path(f"{machine.BRICKS}/v")
        for name in (name for name in os.listxattr(passive) if name.endswith(".stime")):
            os.removexattr(passive, name)  # A passive brick copies this mark only now and then.
        trees.change(here / "before")  # Only the changelogs know these deletions and renames.
        primary.gluster(
            "volume",
            "replace-brick",
            "v",
            primary.brick("v"),
            primary.brick("v2"),
            "commit",
            "force",
        )
        primary.gd2("georep", "resume", "v")
        trees.until_equal(here, there)
        until("the new brick takes over", lambda: states(primary) == ["Active", "Passive"])

        used = session(primary)["workers"][0]["remote_peer_hostname"]
        secondary.power_off([host.name for host in secondary.hosts].index(used))
        machine.kill(primary.hosts[0], gsyncd_pids(primary, "monitor"))
        primary.reboot(1)
        primary.until_connected()
        added = [primary.brick("v3", at) for at in (0, 1)]
        primary.gluster("volume", "add-brick", "v", *added, "force")
        # Until then, a client may not list the directories that the new bricks lack.
        primary.gluster("volume", "rebalance", "v", "fix-layout", "start")
        trees.populate(here / "after")
        trees.until_equal(here, there, 240)
        until("both sets are idle", lambda: session(primary)["lag_seconds"] == 0)


def until_healed(primary: Pool) -> None:
    def healed() -> bool:
        primary.gluster("volume", "heal", "v", check=False)
        return primary.gluster("volume", "heal", "v", "info").stdout.count("entries: 0") == 2

    until("self-heal has finished", healed)


@long
def test_renames_and_deletions_that_were_made_during_reboots_reach_the_secondary() -> None:
    with pools(GD2RAFT, GD2RAFT, peers=(2, 1)) as (primary, secondary):
        here, there, _ = connect(primary, secondary)
        for name in ("0", "1", "lost"):
            trees.populate(here / name)
        trees.until_equal(here, there)
        primary.gd2("georep", "pause", "v")
        for at in (0, 1):  # Each brick is the only one that records half of the changes.
            primary.power_off(at)
            trees.change(here / str(at))
            primary.power_on(at)
            primary.until_connected()
            until_healed(primary)
            time.sleep(turns.RECONNECT_S)
        primary.gd2("georep", "resume", "v")
        trees.until_equal(here, there)
        until("gsyncd chooses again", lambda: states(primary) == ["Active", "Passive"])
        until("health is clear", lambda: "GEOREP" not in health(primary))

        # The only brick that has recorded these changes stays offline for too long.
        primary.gd2("georep", "pause", "v")
        primary.power_off(0)
        time.sleep(3 * records.ROLLOVER_S)
        trees.change(here / "lost")
        primary.power_on(0)
        primary.until_connected()
        until_healed(primary)
        machine.stop_sshd(secondary.hosts[0])
        primary.gd2("georep", "resume", "v")
        primary.power_off(1)
        machine.start_sshd(secondary.hosts[0])
        (here / "later").touch()
        until("the first brick continues alone", (there / "later").exists)
        primary.power_on(1)
        until("health reports the gap", lambda: "has skipped changes" in health(primary))


def overwrite_a_changelog(primary: Pool, mount: Path, prefix: str) -> None:
    """Change an option while files are renamed, until the brick closes two changelogs at once.

    A worker also finds a new name without a changelog, but not the removal of the old name.
    """
    htime = primary.hosts[0].path(f"{machine.BRICKS}/v/.glusterfs/changelogs/htime")
    (index,) = htime.iterdir()
    values, files = itertools.cycle(("15", "16")), deque(sorted(mount.glob("*old*")))
    deadline = time.monotonic() + WAIT_S

    def overwritten() -> int:
        names = [name for name in index.read_text().split("\0") if "CHANGELOG" in name]
        return len(names) - len(set(names))

    before = overwritten()
    with ThreadPoolExecutor() as pool:
        while overwritten() == before:
            assert time.monotonic() < deadline
            option = ("performance.io-thread-count", next(values))
            change = pool.submit(primary.gluster, "volume", "set", "v", *option)
            while not change.done():
                file = files.popleft()
                files.append(file.rename(mount / f"{prefix}{file.name}"))
                time.sleep(0.05)
            change.result()


@long
def test_an_overwritten_changelog_is_sent_or_else_reported_and_repaired() -> None:
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        here, there, _ = connect(primary, secondary)
        for number in range(600):
            (here / f"old{number}").write_text(str(number))
        trees.until_equal(here, there)
        for attempt in range(3):
            overwrite_a_changelog(primary, here, f"running{attempt}-")
        trees.until_equal(here, there)
        assert session(primary)["problems"] == []

        for halt, proceed in (("pause", "resume"), ("stop", "start")):
            primary.gd2("georep", halt, "v")
            for attempt in range(3):
                overwrite_a_changelog(primary, here, f"{halt}{attempt}-")
            primary.gd2("georep", proceed, "v")
            trees.until_equal(here, there)
            assert "GEOREP_INCOMPLETE" not in health(primary)

        primary.gd2("georep", "pause", "v")
        overwrite_a_changelog(primary, here, "busy")
        changelogs = primary.hosts[0].path(f"{machine.BRICKS}/v/.glusterfs/changelogs")
        for link in changelogs.glob("*/*/*/links.*/*"):
            link.unlink()
        primary.gd2("georep", "resume", "v")
        until("health reports it", lambda: "GEOREP_INCOMPLETE" in health(primary))
        until("the worker is idle", lambda: session(primary)["lag_seconds"] == 0)
        assert any("old" in line for line in trees.differences(here, there))
        primary.gd2("georep", "repair", "v", "--wait")
        trees.until_equal(here, there)
        until("health recovers", lambda: "GEOREP" not in health(primary))


REST = """
import sys, urllib.request as u
method, path, body, token = sys.argv[1:]
headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
request = u.Request(f"https://localhost:24007/v1/{path}", body.encode(), headers, method=method)
print(u.urlopen(request, context=u.ssl._create_unverified_context()).read().decode() or "null")
"""


def rest_client(site: Pool) -> Callable[..., Any]:
    site.gd2("user", "add", "robot", "role", "admin")
    token = site.gd2("token", "create", "robot").stdout.strip()

    def send(method: str, path: str, body: object = None) -> Any:
        text = "" if body is None else json.dumps(body)
        return json.loads(
            site.run("/usr/bin/python3", "-c", REST, method, path, text, token).stdout
        )

    return send


@long
def test_the_routes_of_glusterd2_set_up_a_session() -> None:
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        primary.volume("v")
        secondary.volume("w")
        near, far = rest_client(primary), rest_client(secondary)
        far("POST", "ssh-key/w/push", near("POST", "ssh-key/v/generate"))
        path = f"geo-replication/{near('GET', 'volumes/v')['id']}/{far('GET', 'volumes/w')['id']}"
        hosts = [{"peerid": far("GET", "peers")[0]["id"], "host": secondary.hosts[0].name}]
        near("POST", path, {"mastervol": "v", "remotevol": "w", "remotehosts": hosts})
        options = near("POST", f"{path}/config", {"sync-jobs": "2"})
        assert [each["name"] for each in options if each["modified"]] == ["sync-jobs"]
        assert not any(each["modified"] for each in near("DELETE", f"{path}/config", ["sync-jobs"]))
        assert near("POST", f"{path}/start")["monitor_status"] == "Started"
        trees.populate(primary.mount("v") / "files")
        trees.until_equal(primary.mount("v"), secondary.mount("w"))
        until("the content check passes", lambda: near("GET", path)["content_check"] == "passed")
