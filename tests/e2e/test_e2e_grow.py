"""Volumes grow, shrink and are rebalanced with data on them, a mounted client that writes, and
daemons that die meanwhile.
"""

from __future__ import annotations

import os
import re
import shutil
import signal
import warnings
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from kit.peer import Answer, Peer
from kit.pool import NO_SPINNING, MakePool, Mount, Pool, mark_of
from kit.traffic import FOLDERS, Writer, reading, staying_in
from kit.waiting import NOT_YET, pause, until
from searches import LONG

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

FILES = 100 if LONG else 40
REPLICATED_FILES = 60 if LONG else 20
"""Moving or healing a replicated file costs bricks many times what a single copy does."""
JOB_S = 120.0
HALF_MADE = re.compile(
    r"gf_defrag_fix_layout\] .*lookup failed for:/\S+ \[No data available\]"
    r"|gf_defrag_migrate_single_file\] .*migrate-data failed for /live\S+ \[No such file or directory\]"
)
NOT_DATA = {".glusterfs", ".trashcan"}
AT_ONCE = "from gd2raft.gluster import rebalance; rebalance.CLIENTS_LEARN_S = 0.0"
NO_WAITS = """
from gd2raft.gluster import brick_readiness, rebalance
rebalance.CLIENTS_LEARN_S, rebalance.FAILED_RUNS_MAX, brick_readiness.WAIT_S = 0.0, 3, 2.0
"""


@pytest.fixture
def writer() -> Iterator[list[Writer]]:
    made: list[Writer] = []
    yield made
    for one in made:
        one.ending.set()


@pytest.fixture
def unmounted(make_pool: MakePool) -> Pool:
    """One peer whose jobs don't wait for clients, and give up sooner."""
    pool = make_pool(1)
    pool[0].altered(NO_WAITS, after_imports=True)
    return pool.start()


def filled(mount: Mount, made: list[Writer], files: int = FILES, every_s: float = 0.2) -> Writer:
    """A writer that has written `files` files and goes on."""
    one = Writer(mount.path, every_s)
    made.append(one)
    for number in range(files):
        one.write(f"folder{number % FOLDERS}/file{number}")
    one.start()
    return one


def data_files(folder: Path) -> list[str]:
    """Files on a brick, DHT's pointers aside."""
    found = []
    for path in folder.rglob("*"):
        inside = path.relative_to(folder)
        if (
            inside.parts[0] not in NOT_DATA
            and path.is_file()
            and path.lstat().st_mode & 0o7777 != 0o1000
        ):
            found.append(str(inside))
    return found


def job_of(peer: Peer, volume: str, what: str = "rebalance") -> dict[str, Any]:
    found: dict[str, Any] = peer.get(f"/v1/volumes/{volume}/{what}")
    return found


def over(
    peer: Peer, volume: str, what: str = "rebalance", *, writer_on: Pool | None = None
) -> dict[str, Any]:
    """Wait until the volume's job has ended; it must be completed and without failures.

    While somebody makes directories and files on `writer_on`, GlusterFS itself counts one that it
    meets half made: a directory between its mkdir and its gfid, a file that its other brick doesn't
    show yet (seen in 4 of some hundred runs). The log of the rebalance says so, and nothing else is
    passed over; whether a file is lost is looked at by all callers afterwards.
    """
    found = until(
        lambda: (j := job_of(peer, volume, what))["status"] != "in progress" and j,
        f"the {what} of {volume} ends",
        JOB_S,
        every=0.5,  # each asks all its peers and their processes
    )
    errors = [
        line
        for one in (writer_on.peers if writer_on else [peer])
        for line in rebalance_errors(one, volume)
    ]
    met = sum(HALF_MADE.search(line) is not None for line in errors) if writer_on else 0
    assert found["status"] == "completed" and found["failures"] <= met, (found, errors[-20:])
    if found["failures"]:
        warnings.warn(
            f"the {what} met {found['failures']} directories or files that were just being made",
            stacklevel=2,
        )
    return found


def rebalance_errors(peer: Peer, volume: str) -> list[str]:
    log = peer.folder / "log" / f"{volume}-rebalance.log"
    return (
        [line for line in log.read_text(errors="replace").splitlines() if "] E [" in line]
        if log.exists()
        else []
    )


def rebalance_pids(pool: Pool, volume: str) -> dict[Peer, int]:
    key = f"rebalance/{volume}"
    return {
        peer: pid
        for peer in pool.peers
        for pid, argv in peer.machine.gluster_processes().items()
        if key in argv
    }


def left_the_volume(pool: Pool, volume: str, brick: str) -> None:
    """Commit the remove-brick. GlusterFS's process can leave a file behind that it met while
    everything was killed (once in some dozen runs): the commit is refused then, and what its hint
    says must help."""
    path, bricks = f"/v1/volumes/{volume}/remove-brick", {"bricks": [brick]}

    def commit() -> Answer:
        return pool[1].call("POST", f"{path}/commit", bricks)

    try:
        until(lambda: commit().status == 200, "the commit is done", 10.0, every=1.0)
    except AssertionError:
        refusal = commit()
        assert "still holds files" in refusal.message and "start it again" in refusal.message, (
            refusal
        )
        warnings.warn(f"a remove-brick left a file behind: {refusal.message}", stacklevel=2)
        pool[1].must("POST", f"{path}/stop", bricks)
        pool[1].must("POST", f"{path}/start", bricks)
        over(pool[1], volume, "remove-brick", writer_on=pool)
        until(lambda: commit().status == 200, "the commit is done")


def test_a_volume_grows_and_shrinks_under_a_writer_while_daemons_are_killed(
    make_pool: MakePool, writer: list[Writer]
) -> None:
    pool = make_pool(4, "namespaces").start().form()
    pool.made("v", peers=[0, 1], options=NO_SPINNING)
    pool.online("v")
    one = filled(pool.mount("v", peer=3), writer, every_s=0.3)

    pool[0].must(
        "POST",
        "/v1/volumes/v/expand",
        {"bricks": [pool[2].brick("v"), pool[3].brick("v")], "force": True},
    )
    pool.online("v")
    started = pool[0].must("POST", "/v1/volumes/v/rebalance/start")
    assert [p["status"] for p in started["parts"]] == ["in progress"] * 4
    for peer in (pool.leader(), pool[1]):
        peer.kill()
        pause(0.3)
    for peer in pool.peers:
        if not peer.alive:
            peer.start()
            peer.ready()
    assert over(pool[2], "v", writer_on=pool)["id"] == started["id"]
    assert data_files(pool[2].brick_folder("v")) and data_files(pool[3].brick_folder("v")), (
        "nothing was moved"
    )

    pids = pool.online("v")
    leaving = pool[0].brick("v")
    pool[1].must("POST", "/v1/volumes/v/remove-brick/start", {"bricks": [leaving]})
    for peer in pool.peers:
        peer.kill()
    for peer in pool.peers:
        peer.start()
    for peer in pool.peers:
        peer.ready()
    over(pool[1], "v", "remove-brick", writer_on=pool)
    left_the_volume(pool, "v", leaving)

    one.end()
    one.check([peer.brick_folder("v") for peer in pool.peers])
    assert data_files(pool[0].brick_folder("v")) == []
    left = pool.online("v")
    assert left == {name: pid for name, pid in pids.items() if name != leaving}, (
        "a brick that stays was restarted"
    )
    assert pids[leaving] not in pool[0].machine.gluster_processes()
    assert pool[3].get("/v1/jobs")[0]["status"] == "committed"
    volume = pool.settled()["v"]
    assert [b["path"] for s in volume["subvols"] for b in s["bricks"]] == [
        str(pool[i].brick_folder("v")) for i in (1, 2, 3)
    ]


def test_clients_find_every_file_while_a_volume_that_has_just_grown_is_rebalanced_and_shrinks_again(
    make_pool: MakePool,
) -> None:
    """The rebalance begins when they have taken up the new bricks, and calls no folder settled."""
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
        filler.write(f"folder{number % FOLDERS}/file{number}", 100)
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
    """Neither calls a folder settled: the other might write another layout for it, when files lie
    by that of the first.
    """
    pool = make_pool(2).start().form()
    pool.made("v", peers=[0], options=NO_SPINNING)
    pool.online("v")
    mounts = [pool.mount("v").path, pool.mount("v", peer=1).path]
    filler = Writer(mounts[0])
    for turn, more in enumerate((pool[1].brick("v"), pool[0].brick("more"))):
        for number in range(FILES):  # each folder is a chance for that
            filler.write(f"turn{turn}-{number % 10}/file{number}", 100)
        with reading(mounts, sorted(filler.sums)):
            pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": [more], "force": True})
            pool.online("v")
            pool[0].must("POST", "/v1/volumes/v/rebalance/start")
            assert over(pool[0], "v")["files"] > 0, "nothing was moved"
    filler.check()


def test_two_sets_are_emptied_at_once_while_clients_come_and_go(
    make_pool: MakePool, writer: list[Writer]
) -> None:
    pool = make_pool(2).start().form()
    pool.made("v", peers=[0, 1, 0, 1], options=NO_SPINNING)
    pool.online("v")
    one = filled(pool.mount("v"), writer)
    leaving = [pool[1].brick("v"), pool[1].brick("v-3")]
    started = pool[0].must("POST", "/v1/volumes/v/remove-brick/start", {"bricks": leaving})
    pool.mount("v", peer=1)
    assert over(pool[0], "v", "remove-brick", writer_on=pool)["id"] == started["id"]
    pool[0].must("POST", "/v1/volumes/v/remove-brick/commit", {"bricks": leaving})
    one.end()
    one.check([pool[0].brick_folder(name) for name in ("v", "v-2")])
    assert len(pool.online("v")) == 2


def test_no_file_is_moved_by_two_peers_though_a_daemon_was_away_when_the_rebalance_was_to_begin(
    make_pool: MakePool,
) -> None:
    """Each process counts the peers of a set when it begins: the first takes the share of those
    that it does not find.
    """
    pool = make_pool(3).start().form()
    pool.made("v", replica=3, options=NO_SPINNING)
    pool.online("v")
    filler = Writer(pool.mount("v").path)
    for number in range(REPLICATED_FILES):
        filler.write(f"folder{number % FOLDERS}/file{number}", 100)
    more = [peer.brick("more") for peer in pool.peers]
    pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": more, "force": True})
    pool[0].must("POST", "/v1/volumes/v/rebalance/start")
    pool[1].kill()
    notes = until(
        lambda: [
            p["note"] for p in job_of(pool[0], "v")["parts"] if "can't be found yet" in p["note"]
        ],
        "bricks are waited for",
    )
    assert pool[1].brick("v") in notes[0], notes
    assert not rebalance_pids(pool, "v"), "it begins without a brick"
    pool[1].start().ready()
    assert over(pool[0], "v")["files"] > 0, "nothing was moved"
    for peer in pool.peers:
        text = (peer.folder / "log" / "v-rebalance.log").read_text(errors="replace")
        assert "node uuid" in text and "node uuid : 00000000-" not in text
    filler.check()


def test_a_rebalance_outlives_its_process_and_its_daemon_and_so_does_its_result(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1)
    pool[0].altered(AT_ONCE, after_imports=True)  # so it is met early in its work
    pool.start().made("v", peers=[0, 0], options=NO_SPINNING)
    pool.online("v")
    filler = Writer(pool.mount("v").path)
    for number in range(3 * FILES):
        filler.write(f"folder{number % FOLDERS}/file{number}")
    more = [pool[0].brick("more-1"), pool[0].brick("more-2")]
    pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": more, "force": True})
    pool[0].must("POST", "/v1/volumes/v/rebalance/start")
    log = pool[0].folder / "log" / "v-rebalance.log"

    def crawls() -> int:
        return log.read_bytes().count(b"start_crawl using commit hash") if log.exists() else 0

    pool[0].kill_process(until(lambda: rebalance_pids(pool, "v").get(pool[0]), "it runs"))
    before = crawls()
    until(lambda: crawls() > before, "a process is at work again")
    pool[0].kill()
    until(lambda: not rebalance_pids(pool, "v"), "the process ends without its daemon", JOB_S)
    pool[0].start().ready()
    ended = over(pool[0], "v")
    filler.check()
    assert all(data_files(pool[0].brick_folder(name)) for name in ("more-1", "more-2"))
    pool[0].restart().ready()
    assert pool[0].get(f"/v1/jobs/{ended['id']}") == ended
    assert rebalance_pids(pool, "v") == {}


def test_a_brick_that_was_removed_by_force_ends_when_its_daemon_returns(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start().form()
    pool.made("v", replica=3, options=NO_SPINNING)
    pids = pool.online("v")
    third = pool[2].brick("v")
    pool[2].kill()
    until(lambda: [p["online"] for p in pool[0].peers()].count(True) == 2, "its absence is noticed")
    refused = pool[0].call("POST", "/v1/volumes/v/remove-brick/commit", {"bricks": [third]})
    assert refused.status == 400, refused.message
    pool[0].must(
        "POST",
        "/v1/volumes/v/remove-brick/commit",
        {"bricks": [third], "replica": 2, "force": True},
    )
    assert pids[third] in pool[2].machine.gluster_processes(), "nobody is there to end it"
    pool[2].start().ready()
    until(lambda: pids[third] not in pool[2].machine.gluster_processes(), "the brick ends")
    assert len(pool.online("v")) == 2


def test_a_program_that_stays_in_a_folder_finds_its_files_however_a_rebalance_ends(
    make_pool: MakePool,
) -> None:
    """With the option that the manual advises: its client never looks at the root, where a
    rebalance says that layouts can't be trusted. It reads a new layout while the files lie by the
    old one, and keeps an old one when they have moved.
    """
    pool = make_pool(1).start()
    pool.made("v", peers=[0, 0], options=NO_SPINNING)
    pool.online("v")
    filler = Writer(pool.mount("v").path)
    here, below = ([f"{folder}file{n}" for n in range(20)] for folder in ("", "below/"))
    for name in (*here, *below):
        filler.write(f"folder/{name}", 100)
    pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": [pool[0].brick("more")], "force": True})
    with staying_in(pool.mount("v").path / "folder") as missing:
        pool[0].gd2_done("volume", "set", "v", "cluster.lookup-optimize", "off")
        pool[0].must("POST", "/v1/volumes/v/rebalance/start")
        assert pool[0].must("POST", "/v1/volumes/v/rebalance/stop")["status"] == "stopped"
        until(lambda: not rebalance_pids(pool, "v"), "the process ends")
        pool[0].must("POST", "/v1/volumes/v/rebalance/start", {"option": "fix-layout"})
        assert over(pool[0], "v")["option"] == "fix-layout"
        after_fix_layout = missing(below)
        pool[0].must("POST", "/v1/volumes/v/rebalance/start", {"option": "force"})
        assert over(pool[0], "v")["files"] > 0, "nothing was moved"
        assert (after_fix_layout, missing(here)) == ([], [])
    filler.check()


def test_a_commit_is_refused_while_a_file_is_left_on_the_brick(unmounted: Pool) -> None:
    pool = unmounted
    pool.made("v", peers=[0, 0, 0], options=NO_SPINNING)
    pool.online("v")
    third = pool[0].brick("v-2")
    pool[0].must("POST", "/v1/volumes/v/remove-brick/start", {"bricks": [third]})
    over(pool[0], "v", "remove-brick")
    mount = pool.mount("v").path
    forgotten = pool[0].brick_folder("v-2") / "forgotten"
    forgotten.write_bytes(b"precious")
    refused = pool[0].call("POST", "/v1/volumes/v/remove-brick/commit", {"bricks": [third]})
    assert refused.status == 500 and "forgotten" in refused.message, refused.message
    assert len(pool.online("v")) == 3
    forgotten.unlink()
    # What kill -9 of a rebalance process leaves of a move: its source, or a link file with a size.
    for name, mode in (("source", 0o3644), ("link", 0o1000), ("not-arrived", 0o3644)):
        (mount / name).write_bytes(b"moved")
        (new,) = [p for b in ("v", "v-1") if (p := pool[0].brick_folder(b) / name).exists()]
        left = Path(shutil.copy2(new, forgotten.parent))
        os.setxattr(left, "trusted.glusterfs.dht.linkto", b"v-client-0\0")
        left.chmod(mode)
    os.setxattr(new, "trusted.glusterfs.dht.linkto", b"v-client-2\0")
    new.chmod(0o1000)
    refused = pool[0].call("POST", "/v1/volumes/v/remove-brick/commit", {"bricks": [third]})
    assert refused.status == 500 and "not-arrived" in refused.message, refused.message
    new.chmod(0o644)
    pool[0].must("POST", "/v1/volumes/v/remove-brick/commit", {"bricks": [third]})
    assert len(pool.online("v")) == 2


def test_with_a_brick_down_nothing_is_emptied_and_a_rebalance_fails_and_says_so(
    unmounted: Pool,
) -> None:
    pool = unmounted
    pool.made("v", peers=[0, 0], options=NO_SPINNING)
    pids = pool.online("v")
    second = pool[0].brick("v-1")
    folder = pool[0].brick_folder("v-1")
    folder.rename(folder.with_name("away"))  # so that it doesn't come back by itself
    pool[0].kill_process(pids[second])
    until(lambda: not all(b["online"] for b in pool.brick_status("v")), "the brick is down")
    refused = pool[0].call("POST", "/v1/volumes/v/remove-brick/start", {"bricks": [second]})
    assert refused.status == 500 and "is down" in refused.message, refused.message
    assert pool[0].get("/v1/jobs") == []
    for _ in range(2):  # one that has failed is over: the next can be started
        pool[0].must("POST", "/v1/volumes/v/rebalance/start")
        failed = until(
            lambda: (j := job_of(pool[0], "v"))["status"] != "in progress" and j,
            "the rebalance ends",
            JOB_S,
        )
        assert failed["status"] == "failed", failed
    folder.with_name("away").rename(folder)


COPIES = {
    "a third copy": ({"replica": 2}, [0, 1], {"replica": 3}, [2]),
    "copies of a distribute volume": ({}, [0, 1], {"replica": 2}, [2, 2]),
}


@pytest.mark.parametrize("what", COPIES)
def test_new_copies_are_filled_under_a_writer_and_nothing_is_lost(
    make_pool: MakePool, writer: list[Writer], what: str
) -> None:
    words, first, more, added = COPIES[what]
    pool = make_pool(3).start().form()
    pool.made("v", peers=first, options=NO_SPINNING, **words)
    pool.online("v")
    mount = pool.mount("v")
    one = filled(mount, writer, REPLICATED_FILES)
    os.chmod(mount.path, 0o751)  # a new copy's root has another mode: it must not win
    names = [f"v-new-{i}" for i in range(len(added))]
    bricks = [pool[p].brick(name) for p, name in zip(added, names, strict=True)]
    pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": bricks, "force": True, **more})
    pool.online("v")
    one.end()
    one.check()
    assert mount.path.stat().st_mode & 0o777 == 0o751
    folders = [pool[p].brick_folder(name) for p, name in zip(added, names, strict=True)]
    good = [pool[p].brick_folder("v") for p in first]
    by = len(added) // len(first) or 1  # new ones for each old one
    pairs = [(good[n // by], new) for n, new in enumerate(folders)]
    until(
        lambda: all(same(old, new) for old, new in pairs),
        f"self-heal fills {what}",
        JOB_S,
        every=0.5,
    )
    assert {f.stat().st_mode & 0o777 for f in folders} == {0o751}
    one.check()


def test_a_rebalanced_volume_gets_a_third_copy_only_when_its_second_is_filled(
    make_pool: MakePool, writer: list[Writer]
) -> None:
    """DHT's pointers of a rebalance name subvolumes that are gone then, and clients take them away
    while the copies are filled.
    """
    pool = make_pool(3).start().form()
    pool.made("v", peers=[0, 1], options=NO_SPINNING)
    pool.online("v")
    one = filled(pool.mount("v"), writer, REPLICATED_FILES, every_s=1.0)
    pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": [pool[2].brick("v")], "force": True})
    pool.online("v")
    pool[0].must("POST", "/v1/volumes/v/rebalance/start")
    over(pool[0], "v", writer_on=pool)
    second = [pool[p].brick("v-second") for p in (1, 2, 0)]
    pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": second, "replica": 2, "force": True})
    pool[0].must("POST", "/v1/volumes/v/options", {"options": {"cluster.self-heal-daemon": "off"}})
    arbiters = {
        "bricks": [pool[p].brick("v-third") for p in (2, 0, 1)],
        "replica": 3,
        "arbiter": 1,
        "force": True,
    }
    refused = pool[0].call("POST", "/v1/volumes/v/expand", arbiters)
    assert refused.status == 500 and "wait to be healed on other copies of volume v" in str(
        refused.body
    ), refused
    assert (
        pool.settled()["v"]["subvols"][0]["replica-count"] == 2
        and not pool[2].brick_folder("v-third").exists()
    )
    pool[0].must("POST", "/v1/volumes/v/options", {"options": {"cluster.self-heal-daemon": "on"}})
    until(
        lambda: pool[0].call("POST", "/v1/volumes/v/expand", arbiters).status == 200,
        "the copies are filled, the arbiters are taken",
        JOB_S,
        every=3.0,  # each is a transaction that is undone
    )
    one.end()
    one.check()
    first, seconds, thirds = (
        [pool[p].brick_folder(name) for p in turn]
        for name, turn in (("v", (0, 1, 2)), ("v-second", (1, 2, 0)), ("v-third", (2, 0, 1)))
    )
    until(
        lambda: all(same(old, new) for old, new in zip(first, seconds, strict=True)),
        "the second copies are whole",
        JOB_S,
        every=0.5,
    )
    until(
        lambda: all(same(old, new, contents=False) for old, new in zip(first, thirds, strict=True)),
        "the arbiters have all names",
        JOB_S,
        every=0.5,
    )
    assert not [f for f in thirds for name in data_files(f) if (f / name).stat().st_size], (
        "an arbiter has data"
    )
    one.check()


def same(old: Path, new: Path, *, contents: bool = True) -> bool:
    names = data_files(old)
    if sorted(names) != sorted(data_files(new)):
        return False
    try:
        return not contents or all((old / n).read_bytes() == (new / n).read_bytes() for n in names)
    except NOT_YET:
        return False


def test_the_replica_count_is_reduced_and_the_path_can_be_used_again(make_pool: MakePool) -> None:
    pool = make_pool(1).start()
    pool.made("v", peers=[0, 0, 0], replica=3, options=NO_SPINNING)
    pool.online("v")
    mount = pool.mount("v").path
    (mount / "file").write_bytes(b"kept")
    third = pool[0].brick("v-2")
    pool[0].must(
        "POST",
        "/v1/volumes/v/remove-brick/commit",
        {"bricks": [third], "replica": 2, "force": True},
    )
    assert len(pool.online("v")) == 2 and (mount / "file").read_bytes() == b"kept"
    assert mark_of(pool[0].brick_folder("v-2")) is not None, "whose brick it was stays visible"
    body = {"name": "w", "bricks": [third], "force": True}
    assert pool[0].call("POST", "/v1/volumes", body).status == 201


def test_gd2_shows_the_whole_way(make_pool: MakePool) -> None:
    pool = make_pool(1).start()
    pool.made("v", peers=[0, 0], options=NO_SPINNING)
    pool.online("v")
    peer, more = pool[0], pool[0].brick("more")
    assert "success" in peer.gd2_done("volume", "add-brick", "v", more, "force").out
    assert "in progress" in peer.gd2_done("volume", "rebalance", "v", "start").out
    over(peer, "v")
    assert "completed" in peer.gd2_done("volume", "rebalance", "v", "status").out.splitlines()[0]
    assert peer.gd2("volume", "rebalance", "v", "stop").code == 1
    assert "not decommissioned" in peer.gd2("volume", "remove-brick", "v", more, "commit").err
    assert f"emptied: {more}" in peer.gd2_done("volume", "remove-brick", "v", more, "start").out
    assert peer.gd2("volume", "rebalance", "v", "start").code == 5
    assert peer.gd2("volume", "remove-brick", "v", peer.brick("v"), "status").code == 1
    over(peer, "v", "remove-brick")
    shown = peer.gd2_done("volume", "remove-brick", "v", more, "status").out
    assert "completed" in shown.splitlines()[0]
    assert "success" in peer.gd2_done("volume", "remove-brick", "v", more, "commit").out
    assert "committed" in peer.gd2_done("job", "list").out
    assert peer.gd2("volume", "rebalance", "v").code == 2
    peer.kill(signal.SIGTERM)


def test_directories_are_found_though_the_process_reached_the_new_brick_a_second_before_the_old_one(
    make_pool: MakePool,
) -> None:
    """GlusterFS lists them where it was connected first: nobody has used these since the brick was
    added, so there it would find none.
    """
    pool = make_pool(2).start().form()
    pool.made("v", peers=[0], options=NO_SPINNING)
    (old,) = pool.online("v").values()
    pool[0].must(
        "POST", "/v1/volumes/v/options", {"options": {"diagnostics.client-log-level": "ERROR"}}
    )
    one = Writer(pool.mount("v").path)
    for n in range(50):
        one.write(f"folder{n % FOLDERS}/file{n}")
    pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": [pool[1].brick("v")], "force": True})
    pool.online("v")
    pool[0].must("POST", "/v1/volumes/v/rebalance/start")
    pool[0].kill_process(old, signal.SIGSTOP)
    log = pool[1].folder / "log" / "v-rebalance.log"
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
    assert len(list(pool[1].brick_folder("v").glob("folder*"))) == FOLDERS
    assert all(10 < len(data_files(peer.brick_folder("v"))) < 40 for peer in pool.peers)
    one.check()
    assert (
        "restarting rebalance: it listed directories on a brick that lacks some of them"
        in pool[1].log.read_text()
    )
