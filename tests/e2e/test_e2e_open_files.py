"""Commands that give mounts a new graph name the open files before, and health names them after."""

import contextlib
import fcntl
import json
import os
import sqlite3
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from kit.judges import Counter, Judges, verdict
from kit.moves import known_at, other_address
from kit.peer import Peer, at_terminal
from kit.pool import NO_SPINNING, MakePool, Mount, Pool
from kit.traffic import writing

from bench.common.browser import open_page
from bench.rig.daemon import PEER_PORT
from bench.rig.rest import CLIENT_PORT
from bench.rig.waiting import pause, until
from gd2raft.core.volumes.open_files import FILES_MAX
from gd2raft.features.open_files.evidence import CLOSED_S, SETTLE_S

pytestmark = pytest.mark.real

NEW_GRAPH = ("volume", "set", "v", "performance.io-cache", "on")
ACCEPT = "accept-open-files"
BOTH = "2 files (/counter, /rows.db) through the mounts on "
NO_TIME = "import gd2raft.gluster.evidence.open_files as o; o.BRICK_S = o.ALL_FILES_S = 0"
AS_THE_DAEMON = """
from gd2raft.daemon.rest_backend import DaemonApi
usual = DaemonApi.run
async def run(self, command, request, context):
    if command == "volume-set":
        await self._admission.context.run_command(command, request, 30.0)
    return await usual(self, command, request, context)
DaemonApi.run = run
"""


def mounted(make_pool: MakePool, **shape: Any) -> tuple[Pool, Mount]:
    pool = make_pool(3).start().form()
    pool.made("v", options=NO_SPINNING, **(shape or {"replica": 3}))
    pool.online("v")
    return pool, pool.mount("v")


def at_risk(peer: Peer) -> str:
    found = peer.get("/v1/health")["findings"]
    return "".join(each["what"] for each in found if each["code"] == "OPEN_FILES_AT_RISK")


def await_switch(mount: Mount) -> None:
    until(lambda: "v-io-cache" in mount.xlators(), "the mount has the new graph")


def has_new_graph(peer: Peer) -> bool:
    return "performance.io-cache" in peer.get("/v1/volumes/v")["options"]


@pytest.mark.parametrize("shape", [{"replica": 3}, {"disperse": 3}], ids=str)
def test_programs_that_follow_the_warning_after_add_brick_lose_nothing(
    make_pool: MakePool, shape: dict[str, int]
) -> None:
    pool, mount = mounted(make_pool, **shape)
    grow = ("volume", "add-brick", "v", *(peer.brick("more") for peer in pool.peers), "force")
    with contextlib.closing(Judges(mount.path)) as judges:
        for refused in (
            pool[1].gd2("--dry-run", *grow),
            pool[1].gd2(*grow),
            pool[1].gluster(*grow),
        ):
            assert refused.code and BOTH in refused.prose
        warning = pool[1].gd2_done(*grow, ACCEPT).err
        assert BOTH in warning and f"{Path('/proc/self/comm').read_text().strip()} on " in warning
        until(lambda: BOTH in at_risk(pool[2]), "health names the files")
        assert not pool[2].get("/v1/health")["healthy"]
        until(lambda: "v-client-5" in mount.xlators(), "the mount has the new graph")
        pause(CLOSED_S + 2 * SETTLE_S)
        assert BOTH in at_risk(pool[2])
        pool[0].gd2_done("peer", "ok-to-stop", pool[2].address)

        judges.counter.close()
        until(lambda: "1 file (/rows.db)" in at_risk(pool[2]), "the counter is no longer named")
        judges.database.close()
        pause(0.5)  # As long as the restart of a service.
        judges.reopen()
        until(lambda: not at_risk(pool[2]), "the finding is gone")
        judges.work()
    assert verdict(pool.mount("v").path) == (20, 10)


@pytest.mark.parametrize("shape", [{"replica": 3}, {"disperse": 3}], ids=str)
def test_logs_readers_and_saves_need_no_consent_but_short_database_commands_do(
    make_pool: MakePool, shape: dict[str, int]
) -> None:
    pool, mount = mounted(make_pool, **shape)
    (mount.path / "large").write_bytes(bytes(1 << 20))
    with (
        writing(mount.path, every_s=0.05) as writer,
        (mount.path / "log").open("ab", buffering=0) as log,
        (mount.path / "large").open("rb") as reader,
    ):
        writer.more()
        log.write(b"line")
        os.posix_fadvise(reader.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        reader.read()
        assert "restart the programs" in pool[1].gd2_done(*NEW_GRAPH).err

    def commit_until(stop: threading.Event) -> None:
        while not stop.is_set():
            with contextlib.closing(sqlite3.connect(mount.path / "db")) as database, database:
                database.execute("create table if not exists t (x)")
                database.execute("insert into t values (1)")

    stop = threading.Event()
    with ThreadPoolExecutor() as threads:
        committing = threads.submit(commit_until, stop)
        until(lambda: (pool[0].brick_directory("v") / "db").exists(), "the database exists")
        refused = pool[1].gd2("volume", "reset", "v", NEW_GRAPH[3])
        stop.set()
        committing.result()
    assert refused.code == 5 and "/db" in refused.prose


def test_a_held_lock_needs_no_consent_but_an_awaited_one_does(make_pool: MakePool) -> None:
    pool, mount = mounted(make_pool)
    pool[0].gd2_done("volume", "set", "v", "group", "read-mostly")
    pool[0].gd2_done("volume", "set", "v", "network.remote-dio", "on")
    (path := mount.path / "job.lock").touch()
    with path.open("rb") as holder:
        fcntl.flock(holder, fcntl.LOCK_EX)
        pool[1].gd2_done("--dry-run", "volume", "set", "v", "features.uss", "on")
        with subprocess.Popen(["flock", path, "true"]) as waiter:
            refused = pool[1].gd2("volume", "set", "v", "features.uss", "on")
            fcntl.flock(holder, fcntl.LOCK_UN)
        assert refused.code == 5 and "/job.lock" in refused.prose and waiter.returncode == 0
    # This database holds a lock too, and remote-dio must not make it pass for an image.
    with contextlib.closing(sqlite3.connect(mount.path / "db", isolation_level=None)) as database:
        database.execute("pragma locking_mode = exclusive")
        database.execute("create table t (x)")
        assert "/db" in pool[1].gd2("volume", "set", "v", "features.uss", "on").err
        assert "features.uss" not in pool[1].get("/v1/volumes/v")["options"]


@pytest.mark.parametrize("shape", [{"replica": 3}, {"disperse": 3}], ids=str)
def test_a_file_that_is_being_healed_needs_consent_only_if_a_program_has_it_open_too(
    make_pool: MakePool, shape: dict[str, int]
) -> None:
    pool, mount = mounted(make_pool, **shape)
    smallest_steps = (
        "cluster.self-heal-window-size" if "replica" in shape else "disperse.self-heal-window-size"
    )
    slow = (
        "debug.delay-gen",
        "posix",
        "delay-gen.enable",
        "write",
        "delay-gen.delay-percentage",
        "100",
        "delay-gen.delay-duration",
        "300000",
    )
    (mount.path / "large").write_bytes(os.urandom(64 << 20))
    pool[0].gd2_done("volume", "set", "v", smallest_steps, "1", *slow)
    pool[0].gd2_done("volume", "reset-brick", "v", pool[2].brick("v"), "refill")
    copy = pool[2].brick_directory("v") / "large"
    until(
        lambda: copy.exists() and copy.stat().st_blocks > 256, "self-heal is copying the file", 60
    )
    assert "/large" in pool[1].gd2_done("--dry-run", *NEW_GRAPH).prose
    assert copy.stat().st_blocks * 512 < 32 << 20, "it is still copying"
    # Like PostgreSQL, or SQLite between two transactions, this program holds no lock.
    with (mount.path / "large").open("r+b", buffering=0) as database:
        database.write(b"row")
        refused = pool[1].gd2("--dry-run", *NEW_GRAPH)
        assert refused.code == 5 and "/large" in refused.err and ACCEPT in refused.err
        assert copy.stat().st_blocks * 512 < 32 << 20, "it is still copying"


def opens_lazily(mount: Mount) -> bool:
    state = mount.path / ".meta/graphs/active/v-open-behind/private"
    return "lazy_open = 1" in state.read_text()


def test_lazy_open_is_off_only_until_the_files_that_a_switch_reveals_are_closed(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1)
    pool[0].altered("import gd2raft.core.volumes.open_files as o; o.SWITCH_S = 12")
    pool.start().made("v")
    mount, option = pool.mount("v"), "/v1/volumes/v/options/performance.lazy-open"
    for name in ("unused", "later"):
        (mount.path / name).write_text("data")
    assert opens_lazily(mount) and pool[0].get(option)["value"] == "yes"
    unused = os.open(mount.path / "unused", os.O_RDWR)
    with os.fdopen(unused), (mount.path / "log").open("ab", buffering=0) as log:
        log.write(b"Health does not name a file that is only appended to.")
        assert "unknown" not in pool[0].gd2_done(*NEW_GRAPH, ACCEPT).err
        await_switch(mount)
        with (mount.path / "later").open("w"):
            assert "1 file (/unused)" in until(lambda: at_risk(pool[0]), "health names the file")
        assert not opens_lazily(mount) and pool[0].get(option)["value"] == "off"
    until(lambda: opens_lazily(mount) and not at_risk(pool[0]), "the default is back", 60)

    pool[0].gd2_done("volume", "set", "v", "user.protect-open-files", "on")
    until(lambda: not opens_lazily(mount), "the protection has turned it off")
    assert pool[0].get(option)["value"] == "off"


def test_the_loss_is_never_silent_even_after_restarts_of_a_brick_and_of_all_daemons(
    make_pool: MakePool,
) -> None:
    pool, mount = mounted(make_pool)
    with contextlib.closing(Judges(mount.path)) as judges:
        pool[0].gd2_done("volume", "set", "v", "user.accept", "open-files")
        assert BOTH in pool[0].gluster(*NEW_GRAPH).out
        await_switch(mount)
        until(lambda: BOTH in at_risk(pool[0]), "health names the files")
        pool[0].kill_process(pool.online("v")[pool[0].brick("v")])
        for peer in pool.peers:
            peer.restart()
        pool.whole()
        judges.work()
        pause(CLOSED_S + 3 * SETTLE_S)
        assert BOTH in at_risk(pool[0])
    assert verdict(pool.mount("v").path) != (20, 10), "GlusterFS no longer has this fault"
    until(lambda: not at_risk(pool[0]), "the finding is gone")


def test_a_file_that_was_only_read_is_followed_when_its_brick_is_removed(
    make_pool: MakePool,
) -> None:
    pool, mount = mounted(make_pool, peers=[0, 1])
    for number in range(20):
        (mount.path / f"f{number}").write_text("too large for the client's cache" * 4096)
    name = min(pool[1].brick_directory("v").glob("f*")).name
    remove = ("volume", "remove-brick", "v", pool[1].brick("v"))
    with (mount.path / name).open("rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        file.read()
        pool[0].gd2_done(*remove, "start", "--wait")
        assert f"1 file (/{name})" in pool[0].gd2_done(*remove, "commit").err
        until(lambda: name in at_risk(pool[0]), "health names the file")
        pause(CLOSED_S + 3 * SETTLE_S)
        assert name in at_risk(pool[0])
        until(lambda: "v-client-1" not in mount.xlators(), "the mount has the new graph")
        pause(CLOSED_S + 3 * SETTLE_S)
        assert name in at_risk(pool[0])
    until(lambda: not at_risk(pool[0]), "the finding is gone")


def test_idle_files_are_still_reported_after_tls_has_restarted_every_brick(
    make_pool: MakePool,
) -> None:
    pool, mount = mounted(make_pool)
    with contextlib.closing(Judges(mount.path)):
        assert BOTH in pool[0].gd2_done("volume", "tls", "v", "on", ACCEPT).err
        pause(CLOSED_S + 3 * SETTLE_S)
        assert BOTH in at_risk(pool[0])
    mount.detach()
    until(lambda: not at_risk(pool[0]), "the finding is gone")


def test_a_protected_volume_refuses_scripts_but_a_person_can_confirm(
    make_pool: MakePool, tmp_path: Path
) -> None:
    pool, mount = mounted(make_pool)
    peer = pool[1]
    assert "did you mean" in peer.gd2("volume", "set", "v", "user.protect-open-file", "on").err
    peer.gd2_done("volume", "set", "v", "user.protect-open-files", "on")
    spec = peer.gd2_done("--json", "spec").json
    spec["volumes"]["v"]["options"]["performance.io-cache"] = "on"
    (file := tmp_path / "pool.json").write_text(json.dumps(spec))
    with contextlib.closing(Judges(mount.path)) as judges:
        assert not peer.gd2_done("volume", "set", "v", "performance.cache-size", "8MB").err
        refused = peer.call("POST", "/v1/volumes/v/options", {"options": {NEW_GRAPH[3]: "on"}})
        assert (refused.status, refused.code) == (409, "open-files-protected")
        for ran in (peer.gd2(*NEW_GRAPH), peer.gluster(*NEW_GRAPH), peer.gd2("apply", "-f", file)):
            assert ran.code and BOTH in ran.prose
        for words in (NEW_GRAPH, ("apply", "-f", file)):
            ran = peer.gd2("--dry-run", *words)
            assert ran.code and ACCEPT in ran.prose
        assert BOTH in peer.gd2_done("diff", "-f", file).prose
        code, shown = at_terminal(peer, "n", "--dry-run", *NEW_GRAPH)
        assert code == 0 and "Continue?" not in shown
        code, shown = at_terminal(peer, "n", *NEW_GRAPH)
        assert code and BOTH in shown and "Continue?" in shown
        assert not has_new_graph(peer) and not at_risk(peer)
        judges.work()
        assert verdict(pool.mount("v").path) == (20, 10)

        assert at_terminal(peer, "y", *NEW_GRAPH)[0] == 0 and has_new_graph(peer)
        until(lambda: BOTH in at_risk(peer), "health names the files")
    until(lambda: not at_risk(peer), "the finding is gone")
    assert not peer.gd2_done("volume", "reset", "v", NEW_GRAPH[3]).err


def test_a_survey_that_runs_out_of_time_is_a_harm(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1)
    peer = pool[0]
    peer.altered(NO_TIME, after_imports=True)
    pool.start().made("v", options={"user.protect-open-files": "on"})
    with contextlib.closing(Counter(pool.mount("v").path / "counter")):
        refused = peer.gd2(*NEW_GRAPH)
        assert refused.code and "unknown which files are open" in refused.prose
        peer.gd2_done("volume", "set", "v", "user.protect-open-files", "off")
        assert peer.gd2(*NEW_GRAPH).code == 5
        assert "unknown which files are open" in peer.gd2_done(*NEW_GRAPH, ACCEPT).prose
        until(lambda: "an unknown number of files" in at_risk(peer), "health warns")
        peer.altered("pass")
        peer.restart()
        until(lambda: "1 file (/counter)" in at_risk(peer), "health names the file")
    until(lambda: not at_risk(peer), "the finding is gone")


def test_the_finding_lasts_for_a_file_that_did_not_fit_into_its_list(make_pool: MakePool) -> None:
    pool = make_pool(1).start()
    pool.made("v")
    peer, mount = pool[0], pool.mount("v")
    with contextlib.ExitStack() as last:
        with contextlib.ExitStack() as others:
            for number in range(FILES_MAX + 20):
                others.enter_context((mount.path / str(number)).open("w"))
            last.enter_context((mount.path / "database").open("w"))
            assert f"{FILES_MAX} files or more" in peer.gd2_done(*NEW_GRAPH).prose
            until(lambda: at_risk(peer), "health warns")
            await_switch(mount)
        until(lambda: "1 file (/database)" in at_risk(peer), "health names the last file")
    until(lambda: not at_risk(peer), "the finding is gone")


def test_the_daemon_does_not_change_a_graph_by_itself_while_files_are_open(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1)
    pool[0].altered(AS_THE_DAEMON, after_imports=True)
    pool.start().made("v")
    with contextlib.closing(Judges(pool.mount("v").path)):
        assert BOTH in pool[0].gd2(*NEW_GRAPH).prose and not has_new_graph(pool[0])
    until(lambda: pool[0].gd2(*NEW_GRAPH).code == 0, "it may, once the files are closed")


def test_a_peer_that_reports_a_new_address_is_reached_again_and_health_names_the_files(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3, "namespaces")
    for peer in pool.peers:
        peer.configure(peeraddress=f":{PEER_PORT}", clientaddress=f":{CLIENT_PORT}")
    options = {"network.ping-timeout": "4", "user.protect-open-files": "on", **NO_SPINNING}
    pool.start().form().made("v", replica=3, options=options)
    pool.online("v")
    leader = pool.leader()
    mover = next(peer for peer in pool.peers if peer is not leader)
    mount = pool.mount("v", pool.peers.index(leader))
    with contextlib.closing(Counter(mount.path / "counter")):
        mover.address = other_address(mover, 100)
        mover.machine.move_to(mover.address)
        known_at(mover, pool.peers)
        until(lambda: "1 file (/counter)" in at_risk(leader), "health names the files")
    until(lambda: not at_risk(leader), "the finding is gone")


def test_the_dashboard_asks_before_it_endangers_open_files(make_pool: MakePool) -> None:
    pool = make_pool(1).start()
    pool.made("v")
    with contextlib.closing(Judges(pool.mount("v").path)), open_page() as page:
        page.log_in(pool[0].address, (pool[0].state / "auth").read_text().strip())
        page.click("td a", "v")
        for button in ("Cancel", "Set anyway"):
            page.click("button", "Set an option")
            page.type("key", "performance.io-cache")
            page.type("value", "on\n")
            page.find("dialog .warned", BOTH)
            page.click("dialog button", button)
            page.find("body:not(:has(dialog))")
            assert has_new_graph(pool[0]) == (button != "Cancel")
