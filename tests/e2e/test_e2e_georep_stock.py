"""Geo-replication with the `gluster` command: alone, in pairs with glusterd, and in a takeover."""

import time
import xml.etree.ElementTree as ET
from pathlib import Path

import pytest

from bench import debian
from bench.georep import sessions, trees
from bench.georep.sessions import StockSession
from bench.rig import machine
from bench.rig.pool import GD2RAFT, GLUSTERD, Pool, pools
from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]
long = pytest.mark.long

USER = "geo"
MARKER = "vols/v/marker.tstamp"
WORKERS = "/var/lib/misc/gluster/gsyncd"
SILENT_S = 45.0
"""Three times the period at which glusterd's bricks close a changelog."""
STARTS_MAX = 3
AFTER_A_SETTING = "geo-replication command executed successfully\n" if debian.running() > 12 else ""
"""gsyncd cannot print a setting on Python 3.12 or later. `gluster` adds this to the daemon's text."""


def volumes(primary: Pool, secondary: Pool) -> tuple[Path, Path]:
    """Make the volumes v and w, put files in v, and return both mounts."""
    primary.volume("v")
    secondary.volume("w")
    trees.populate(primary.mount("v") / "old")
    return primary.mount("v"), secondary.mount("w")


def assert_replicates(source: Path, copy: Path, name: str) -> None:
    """Check that new files arrive, and then that renames, deletes and overwrites do."""
    trees.populate(source / name)
    trees.until_equal(source, copy)
    trees.change(source / name)
    trees.until_equal(source, copy)


def rows(session: StockSession, at: int = 0) -> list[dict[str, str]]:
    pairs = ET.fromstring(session.gluster("status", "--xml", at=at)).iter("pair")
    return [{field.tag: field.text or "" for field in pair} for pair in pairs]


def until_follows_changelogs(session: StockSession) -> None:
    """Wait for the end of the first crawl, which does not replicate renames and deletes."""
    crawls = lambda: {row["crawl_status"] for row in rows(session)}  # noqa: E731
    until(lambda: "Changelog Crawl" in crawls(), "a worker follows the changelogs", 120, every=1)


def has_announcement(session: StockSession, since: float) -> bool:
    """Return whether glusterd's active worker has received a changelog after this time."""
    active = {row["primary_node"] for row in rows(session) if row["status"] == "Active"}
    (host,) = (each for each in session.primary.hosts if each.name in active)
    # The directories' own times prove nothing, because a worker changes them when it starts.
    received = host.path(WORKERS).glob(f"{session.source}_*_{session.copy}/*/.process*/*")
    return any(path.stat().st_mtime > since for path in received)


def restart_while_silent(session: StockSession, source: Path, copy: Path) -> None:
    """Apply the manual's remedy if glusterd's worker has met GlusterFS's changelog-subscription fault.

    Such a worker is never told of a changelog. One that has been told must deliver the file.
    """
    for attempt in range(STARTS_MAX):
        until_follows_changelogs(session)
        written = time.time()
        (source / f"probe{attempt}").write_text("probe")
        has_arrived = not trees.remaining_differences(source, copy, SILENT_S)
        if has_announcement(session, written):
            trees.until_equal(source, copy)
            return
        if has_arrived:
            continue  # The crawl of the history has sent the file, which proves nothing.
        print("glusterd's worker has received no changelog, so its session is restarted")
        session.gluster("stop")
        session.gluster("start")
        trees.until_equal(source, copy)
    pytest.fail(f"glusterd's worker has received no changelog in {STARTS_MAX} attempts")


def unprivileged_session(primary: Pool, secondary: Pool) -> StockSession:
    """Follow GlusterFS's guide for a session that does not log in as root."""
    for at in range(len(secondary.peers)):
        # GlusterFS's forced command refuses rsync if the login shell is dash.
        secondary.run("useradd", "--create-home", "--shell=/bin/bash", "--user-group", USER, at=at)
    helper = ("system::", "execute", "mountbroker.py")
    secondary.gluster(*helper, "node-setup", "/var/mountbroker-root", USER)
    secondary.gluster(*helper, "node-add", "w", USER)
    if secondary.daemon == GLUSTERD:
        secondary.kill_daemon(0)
        secondary.start_daemon(0)
        secondary.until_answers(0)
    machine.allow_login(primary.hosts[0], secondary.hosts[0], USER)
    session = StockSession(primary, secondary, "v", "w", USER)
    primary.gluster("system::", "execute", "gsec_create")
    if primary.daemon == GLUSTERD:  # Its check needs `gluster` in the user's PATH.
        secondary.hosts[0].path("/etc/profile.d/sbin.sh").write_text("PATH=$PATH:/usr/sbin\n")
    session.gluster("create", "push-pem")
    until(secondary.hosts[0].path(f"/home/{USER}/v_w_common_secret.pem.pub").exists, "keys arrive")
    secondary.run(machine.libexec() / "set_geo_rep_pem_keys.sh", USER, "v", "w")
    return session


def test_a_session_works_through_its_whole_lifecycle() -> None:
    with pools(GD2RAFT, GD2RAFT, peers=[2, 1]) as (primary, secondary):
        source, copy = volumes(primary, secondary)
        session, port = StockSession(primary, secondary, "v", "w"), ("ssh-port", "2222")
        machine.stop_sshd(secondary.hosts[0])
        machine.start_sshd(secondary.hosts[0], 2222)
        assert "has not been created" in session.refusal("start")
        assert "system:: execute gsec_create" in session.refusal("create", "push-pem")
        assert "peer3 not reachable" in session.refusal("create")
        primary.gluster("system::", "execute", "gsec_create")
        assert "Passwordless ssh login has not been setup" in session.refusal(
            "create", *port, "push-pem"
        )
        machine.allow_login(primary.hosts[0], secondary.hosts[0], port=2222)
        (copy / "in-the-way").touch()
        assert "peer3::w is not empty" in session.refusal("create", *port, "push-pem")
        (copy / "in-the-way").unlink()

        session.create(*port)
        assert "is already created" in session.refusal("create", "no-verify")
        assert session.gluster("config", "sync_jobs", "2").endswith("updated successfully\n")
        assert "sync_jobs:2\n" in session.gluster("config", at=1)
        assert session.gluster("config", "ssh-port") == f"2222\n{AFTER_A_SETTING}"
        assert "from 1 to 100" in session.refusal("config", "sync-jobs", "many")
        started = "Starting geo-replication session between v & peer3::w has been successful\n"
        assert session.gluster("start") == started
        trees.until_equal(source, copy)
        until_follows_changelogs(session)
        assert "is still active" in session.refusal("delete")

        session.gluster("pause")
        assert "already Paused" in session.refusal("pause")
        trees.change(source / "old")
        session.gluster("config", "checkpoint", "now")
        session.gluster("resume")
        until(
            lambda: any(r["checkpoint_completed"] == "Yes" for r in rows(session)), "it is sent", 90
        )
        assert trees.remaining_differences(source, copy, 2) == []
        lines = [line.split() for line in session.gluster("status", "detail").splitlines()[3:]]
        assert [line[:5] for line in lines] == [
            [peer, "v", f"{machine.BRICKS}/v", "root", "peer3::w"] for peer in ("peer1", "peer2")
        ]

        session.gluster("stop")
        session.gluster("stop")  # glusterd accepts this for a stopped session too.
        assert [row["status"] for row in rows(session, at=1)] == ["Stopped", "Stopped"]
        session.gluster("delete", "reset-sync-time")
        listed = primary.gluster("volume", "geo-replication", "status", check=False)
        assert "No active geo-replication sessions" in listed.stdout


@long
@pytest.mark.parametrize("user", ["root", USER])
@pytest.mark.parametrize("daemons", [(GLUSTERD, GD2RAFT), (GD2RAFT, GLUSTERD)], ids="-to-".join)
def test_either_side_may_be_glusterd(daemons: tuple[str, str], user: str) -> None:
    with pools(*daemons, peers=[1, 2] if daemons[1] == GD2RAFT else [2, 1]) as (primary, secondary):
        source, copy = volumes(primary, secondary)
        if user == USER:
            session = unprivileged_session(primary, secondary)
        else:
            machine.allow_login(primary.hosts[0], secondary.hosts[0])
            session = StockSession(primary, secondary, "v", "w")
            session.create()
        if primary.daemon == GLUSTERD:
            session.cure_rsync()
        session.gluster("start")
        trees.until_equal(source, copy)
        until_follows_changelogs(session)
        if primary.daemon == GLUSTERD:
            restart_while_silent(session, source, copy)
        assert_replicates(source, copy, "new")


@long
@pytest.mark.timeout(1800)  # On a new machine, this waits for debootstrap.
@pytest.mark.parametrize("way", ["token", "gluster"])
def test_files_arrive_whole_on_debian_13(way: str) -> None:
    with pools(GD2RAFT, GD2RAFT, release=13) as (primary, secondary):
        assert "glusterfs 11" in primary.gluster("--version").stdout
        source, copy = volumes(primary, secondary)
        session = StockSession(primary, secondary, "v", "w")
        if way == "token":
            sessions.with_token(primary, secondary, "v", "w")
        else:
            machine.allow_login(primary.hosts[0], secondary.hosts[0])
            session.create()
            session.gluster("start")
        trees.until_equal(source, copy)
        until_follows_changelogs(session)
        assert_replicates(source, copy, "new")
        assert "sync_jobs:3\n" in session.gluster("config")


def monitors(site: Pool) -> list[str]:
    """Return the program of each running monitor."""
    every = (line for host in site.hosts for line in host.processes().values())
    lines = [line for line in every if {"monitor", "--monitor"} & set(line)]
    return [Path(word).name for line in lines for word in line if word.endswith(".py")]


@long
@pytest.mark.timeout(1500)
def test_a_takeover_and_its_undo_keep_a_session_without_a_resync() -> None:
    with pools(GLUSTERD, GLUSTERD, peers=[2, 1]) as (primary, secondary):
        source, copy = volumes(primary, secondary)
        session = unprivileged_session(primary, secondary)
        assert "arriving empty" in primary.gd2("takeover", "check").stdout
        session.cure_rsync()
        session.gluster("config", "sync-jobs", "2")
        session.gluster("start")
        trees.until_equal(source, copy)
        until_follows_changelogs(session)
        markers = [host.path(f"/var/lib/glusterd/{MARKER}") for host in primary.hosts]
        times = {int(marker.stat().st_mtime) for marker in markers}
        logs = [h.directory / "log/geo-replication/v_peer3_w/gsyncd.log" for h in primary.hosts]

        def full_crawls() -> int:
            return sum(log.read_text().count("starting hybrid crawl") for log in logs)

        crawls = full_crawls()
        assert crawls

        # A full crawl would miss these renames and deletes, which are still waiting to be sent.
        trees.change(source / "old")
        primary.take_over()
        secondary.take_over()
        until(
            lambda: monitors(primary) == ["gsyncd_shim.py"] * 2, "our monitors replace glusterd's"
        )
        checked = lambda: '"passed"' in primary.gd2("--json", "georep", "status", "v").stdout  # noqa: E731
        until(checked, "a test file has arrived intact", 180, every=3)
        trees.until_equal(source, copy)
        for site in (secondary, primary):
            site.reboot(0)
            site.until_connected()
        assert_replicates(source, copy, "taken-over")
        for host in primary.hosts:
            assert int(host.path(f"/var/lib/gd2raft/{MARKER}").stat().st_mtime) in times
        assert session.gluster("config", "sync-jobs") == "2\n"
        session.gluster("config", "sync-jobs", "4")

        secondary.go_back()  # glusterd's monitor exits if the secondary does not answer at its start.
        primary.go_back()
        until(lambda: monitors(primary) == ["gsyncd.py"] * 2, "glusterd runs the monitors again")
        restart_while_silent(session, source, copy)
        assert_replicates(source, copy, "handed-back")
        assert session.gluster("config", "sync-jobs", at=1) == "4\n"
        assert {int(marker.stat().st_mtime) for marker in markers} <= times
        assert full_crawls() == crawls


@long
def test_an_undo_gives_glusterd_the_sessions_that_were_created_and_deleted() -> None:
    with pools(GLUSTERD, GD2RAFT, peers=[2, 1]) as (primary, secondary):
        source, copy = volumes(primary, secondary)
        machine.allow_login(primary.hosts[0], secondary.hosts[0])
        deleted, created = (StockSession(primary, secondary, "v", name) for name in ("x", "w"))
        for name in ("x", "y"):
            secondary.volume(name)
        deleted.create()
        deleted.gluster("start")
        until_follows_changelogs(deleted)
        deleted.gluster("pause")

        primary.take_over()
        assert [row["status"] for row in rows(deleted)] == ["Paused"] * 2 and not monitors(primary)
        deleted.gluster("stop")
        deleted.gluster("delete")
        created.create()
        created.gluster("start")
        sessions.with_token(primary, secondary, "v", "y")
        refused = primary.gd2("takeover", "undo", check=False)
        assert refused.returncode and "created from a token" in refused.stderr
        primary.gd2("georep", "stop", "v", "y")
        primary.gd2("georep", "delete", "v", "y")
        trees.until_equal(source, copy)

        primary.go_back()
        assert "does not exist" in deleted.refusal("config")
        restart_while_silent(created, source, copy)
        assert_replicates(source, copy, "handed-back")
