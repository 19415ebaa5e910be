"""No client misses a file during a rebalance, whatever happens to its processes and daemons."""

import signal

import pytest
from kit.network import firewall
from kit.pool import NO_SPINNING, MakePool
from kit.rebalance import (
    FILES,
    GLUSTERFS_MOVES,
    JOB_S,
    REPLICATED_FILES,
    data_files,
    job_of,
    over,
    rebalance_pids,
)
from kit.traffic import DIRECTORIES, Writer, reading, staying_in

from bench.rig.waiting import pause, until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

AT_ONCE = "from gd2raft.gluster.rebalance import tracker; tracker.CLIENTS_LEARN_S = 0.0"
UNPREPARED = """
from types import SimpleNamespace
from gd2raft.commands import job_start
jobs = job_start.jobs
unprepared = lambda **fields: jobs.Job(**fields | {"preparing": False})
job_start.jobs = SimpleNamespace(**vars(jobs) | {"Job": unprepared})
"""


def test_clients_find_every_file_while_a_volume_that_has_just_grown_is_rebalanced_and_shrinks_again(
    make_pool: MakePool,
) -> None:
    """The rebalance starts once the clients use the new bricks, and marks no directory settled."""
    pool = make_pool(1).start()
    first, more = (
        [pool[0].brick(f"{name}{number}") for number in range(3)] for name in ("first", "more")
    )
    pool[0].must(
        "POST",
        "/v1/volumes",
        {"name": "v", "replica": 3, "bricks": first, "force": True, "options": NO_SPINNING},
    )
    pool[0].must("POST", "/v1/volumes/v/start")
    pool.online("v")
    mounts = [pool.mount("v").path, pool.mount("v").path]
    filler = Writer(mounts[0])
    for number in range(REPLICATED_FILES):
        filler.write(f"folder{number % DIRECTORIES}/file{number}", 100)
    with reading(mounts, sorted(filler.sums)):
        pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": more, "force": True})
        pool[0].must("POST", "/v1/volumes/v/rebalance/start")
        assert over(pool[0], "v")["files"] > 0, "nothing was moved"
        pool[0].must("POST", "/v1/volumes/v/remove-brick/start", {"bricks": more})
        over(pool[0], "v", "remove-brick")
        pool[0].must("POST", "/v1/volumes/v/remove-brick/commit", {"bricks": more})
    filler.check()


def test_clients_find_every_file_while_two_peers_share_the_work_of_a_rebalance(
    make_pool: MakePool,
) -> None:
    """Neither peer marks a directory settled.

    The other peer might write a different layout after files were placed by the first layout.
    """
    pool = make_pool(2).start().form()
    pool.made("v", peers=[0], options=NO_SPINNING)
    pool.online("v")
    mounts = [pool.mount("v").path, pool.mount("v", peer=1).path]
    filler = Writer(mounts[0])
    for turn, more in enumerate((pool[1].brick("v"), pool[0].brick("more"))):
        for number in range(FILES):  # Each directory is a chance for that race.
            filler.write(f"turn{turn}-{number % 10}/file{number}", 100)
        with reading(mounts, sorted(filler.sums)):
            pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": [more], "force": True})
            pool.online("v")
            pool[0].must("POST", "/v1/volumes/v/rebalance/start")
            assert over(pool[0], "v")["files"] > 0, "nothing was moved"
    filler.check()


def test_no_file_is_moved_by_two_peers_when_a_daemon_was_down_at_the_start_of_the_rebalance(
    make_pool: MakePool,
) -> None:
    """Each process counts the peers of a set at its start. The first covers for missing peers."""
    pool = make_pool(3).start().form()
    pool.made("v", replica=3, options=GLUSTERFS_MOVES)
    pool.online("v")
    filler = Writer(pool.mount("v").path)
    for number in range(REPLICATED_FILES):
        filler.write(f"folder{number % DIRECTORIES}/file{number}", 100)
    more = [peer.brick("more") for peer in pool.peers]
    pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": more, "force": True})
    pool[0].must("POST", "/v1/volumes/v/rebalance/start")
    pool[1].kill()
    until(
        lambda: [
            p["note"] for p in job_of(pool[0], "v")["parts"] if pool[1].brick("v") in p["note"]
        ],
        "bricks are waited for",
    )
    assert not rebalance_pids(pool, "v"), "it begins without a brick"
    pool[1].start().ready()
    assert over(pool[0], "v")["files"] > 0, "nothing was moved"
    for peer in pool.peers:
        text = (peer.directory / "log" / "v-rebalance.log").read_text(errors="replace")
        assert "node uuid" in text and "node uuid : 00000000-" not in text
    filler.check()


def test_a_rebalance_outlives_its_process_and_its_daemon_and_so_does_its_result(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1)
    pool[0].altered(AT_ONCE, after_imports=True)  # so it is met early in its work
    pool.start().made("v", peers=[0, 0], options=NO_SPINNING | GLUSTERFS_MOVES)
    pool.online("v")
    filler = Writer(pool.mount("v").path)
    for number in range(3 * FILES):
        filler.write(f"folder{number % DIRECTORIES}/file{number}")
    more = [pool[0].brick("more-1"), pool[0].brick("more-2")]
    pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": more, "force": True})
    pool[0].must("POST", "/v1/volumes/v/rebalance/start")
    log = pool[0].directory / "log" / "v-rebalance.log"

    def crawls() -> int:
        return log.read_bytes().count(b"start_crawl using commit hash") if log.exists() else 0

    pool[0].kill_process(
        until(lambda: rebalance_pids(pool, "v").get(pool[0]), "the rebalance runs")
    )
    before = crawls()
    until(lambda: crawls() > before, "a rebalance process runs again")
    pool[0].kill()
    until(lambda: not rebalance_pids(pool, "v"), "the process exits without its daemon", JOB_S)
    pool[0].start().ready()
    ended = over(pool[0], "v")
    filler.check()
    assert all(data_files(pool[0].brick_directory(name)) for name in ("more-1", "more-2"))
    pool[0].restart().ready()
    assert pool[0].get(f"/v1/jobs/{ended['id']}") == ended
    assert rebalance_pids(pool, "v") == {}


def test_a_program_with_an_open_directory_finds_its_files_however_a_rebalance_ends(
    make_pool: MakePool,
) -> None:
    """The client never looks at the root, where a rebalance says that layouts cannot be trusted.

    It reads a new layout before the files have moved, and keeps an old one afterwards.
    """
    pool = make_pool(1).start()
    pool.made("v", peers=[0, 0], options=NO_SPINNING)
    pool.online("v")
    filler = Writer(pool.mount("v").path)
    here, below = ([f"{directory}file{n}" for n in range(20)] for directory in ("", "below/"))
    for name in (*here, *below):
        filler.write(f"folder/{name}", 100)
    pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": [pool[0].brick("more")], "force": True})
    with staying_in(pool.mount("v").path / "folder") as missing:
        pool[0].must("POST", "/v1/volumes/v/rebalance/start")
        assert pool[0].must("POST", "/v1/volumes/v/rebalance/stop")["status"] == "stopped"
        until(lambda: not rebalance_pids(pool, "v"), "the process exits")
        pool[0].must("POST", "/v1/volumes/v/rebalance/start", {"option": "fix-layout"})
        assert over(pool[0], "v")["option"] == "fix-layout"
        after_fix_layout = missing(below)
        pool[0].must("POST", "/v1/volumes/v/rebalance/start", {"option": "force"})
        assert over(pool[0], "v")["files"] > 0, "nothing was moved"
        assert (after_fix_layout, missing(here)) == ([], [])
    filler.check()


def test_directories_are_found_when_the_process_connects_to_the_new_brick_first(
    make_pool: MakePool,
) -> None:
    """GlusterFS lists directories on the brick that connected first.

    These directories were not used since the brick was added, so the new brick does not have them.
    The job is not prepared, like one that a release before 1.2 has left unfinished.
    """
    pool = make_pool(2)
    for peer in pool.peers:
        peer.altered(UNPREPARED, after_imports=True)
    pool.start().form()
    pool.made("v", peers=[0], options=NO_SPINNING | GLUSTERFS_MOVES)
    (old,) = pool.online("v").values()
    pool[0].must(
        "POST", "/v1/volumes/v/options", {"options": {"diagnostics.client-log-level": "ERROR"}}
    )
    one = Writer(pool.mount("v").path)
    for n in range(50):
        one.write(f"folder{n % DIRECTORIES}/file{n}")
    pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": [pool[1].brick("v")], "force": True})
    pool.online("v")
    pool[0].must("POST", "/v1/volumes/v/rebalance/start")
    pool[0].kill_process(old, signal.SIGSTOP)
    log = pool[1].directory / "log" / "v-rebalance.log"
    until(
        lambda: log.exists() and "-client-1: Connected" in log.read_text(errors="replace"),
        "the process has found the new brick",
        JOB_S,
    )
    pause(1.5)
    assert "-client-0: Connected" not in log.read_text(errors="replace"), (
        "the old brick is not asked for anything"
    )
    pool[0].kill_process(old, signal.SIGCONT)
    over(pool[0], "v")
    assert len(list(pool[1].brick_directory("v").glob("folder*"))) == DIRECTORIES
    assert all(10 < len(data_files(peer.brick_directory("v"))) < 40 for peer in pool.peers)
    one.check()
    assert (
        "restarting rebalance: it listed directories on a brick that lacks some of them"
        in pool[1].log.read_text()
    )


def test_a_rebalance_process_that_hangs_is_replaced(make_pool: MakePool) -> None:
    pool = make_pool(1)
    impatient = "from gd2raft.gluster.rebalance import stall; stall.PATIENCE_S = 8.0"
    pool[0].altered(f"{AT_ONCE}; tracker.POLL_S = 1.0; {impatient}", after_imports=True)
    pool.start().made("v", peers=[0, 0], options=NO_SPINNING | GLUSTERFS_MOVES)
    pool.online("v")
    filler = Writer(pool.mount("v").path)
    for number in range(3 * FILES):
        filler.write(f"directory{number % DIRECTORIES}/file{number}")
    pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": [pool[0].brick("more")], "force": True})
    pool[0].must("POST", "/v1/volumes/v/rebalance/start")
    pid = until(lambda: rebalance_pids(pool, "v").get(pool[0]), "the rebalance runs")
    pool[0].kill_process(pid, signal.SIGSTOP)
    assert over(pool[0], "v")["files"] > 0, "nothing was moved"
    assert "a rebalance process that makes no progress" in pool[0].log.read_text()
    assert pid not in pool[0].machine.gluster_processes()
    filler.check()


def test_a_removal_pauses_while_a_brick_is_offline_and_is_followed_by_a_check(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1)
    peer, soon = pool[0], "from gd2raft.features.check import due_checks; due_checks.QUIET_S = 1.0"
    peer.altered(f"{AT_ONCE}; {soon}", after_imports=True)
    pool.start().made("v", peers=[0] * 4, replica=2, options=GLUSTERFS_MOVES)
    pids, root = pool.online("v"), pool.mount("v").path
    bricks = list(pids)
    filler = Writer(root)
    for number in range(2 * FILES):
        filler.write(f"directory{number % DIRECTORIES}/file{number}", 100)
    filler.write("image", 100)
    with open(root / "image", "r+b"):
        started = peer.gd2_done(
            "volume", "remove-brick", "v", *bricks[2:], "start", "accept-open-files"
        )
    assert "may not move" in started.err and "/image" in started.err
    log = peer.directory / "log" / "v-rebalance.log"
    until(lambda: log.exists() and b"completed migration" in log.read_bytes(), "files move", JOB_S)
    peer.kill_process(pid := rebalance_pids(pool, "v")[peer], signal.SIGSTOP)
    peer.kill_process(pids[bricks[1]], signal.SIGTERM)
    paused = f"it is paused until these bricks are online: {bricks[1]}"
    until(lambda: job_of(peer, "v", "remove-brick")["parts"][0]["note"] == paused, "it pauses")
    peer.kill_process(pid, signal.SIGCONT)
    until(lambda: not rebalance_pids(pool, "v"), "the process has stopped", JOB_S)
    logged = log.read_bytes()
    pause(2.0)
    assert log.read_bytes() == logged, "another process has started"
    assert job_of(peer, "v", "remove-brick")["status"] == "in progress"

    peer.gd2_done("volume", "start", "v", "force")
    over(peer, "v", "remove-brick")
    peer.gd2_done("volume", "remove-brick", "v", *bricks[2:], "commit")
    filler.check()
    until(lambda: peer.get("/v1/volumes/v/check")["cause"] == "rebalance", "a check begins", JOB_S)


def test_no_file_moves_while_a_daemon_does_not_tell_its_bricks_ports(make_pool: MakePool) -> None:
    """GlusterFS would begin without those bricks after ten seconds."""
    pool = make_pool(3, "namespaces").start().form()
    first, more = ([pool[n].brick(name) for n in range(3)] for name in ("first", "more"))
    layout = {"disperse": 3, "bricks": first, "force": True, "options": NO_SPINNING}
    pool[0].must("POST", "/v1/volumes", {"name": "v", **layout})
    pool[0].must("POST", "/v1/volumes/v/start")
    pool.online("v")
    filler = Writer(pool.mount("v").path)
    for number in range(40):
        filler.write(f"folder{number % DIRECTORIES}/file{number}", 100)
    pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": more, "force": True})
    with firewall(pool[2].machine, "tcp dport 24007 tcp flags syn / syn,ack drop"):
        pool[0].must("POST", "/v1/volumes/v/rebalance/start")
        until(
            lambda: "a rebalance waits for bricks" in pool[0].log_tail(), "the daemon warns", JOB_S
        )
        for part in job_of(pool[0], "v")["parts"]:
            assert part["status"] == "waiting" and more[2] in part["note"]
    assert over(pool[0], "v")["files"] > 0
    filler.check()
