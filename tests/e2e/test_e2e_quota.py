"""Quota on real bricks: limits are enforced and shown, and quotad runs until it is disabled.

The peers use network namespaces. A machine can have only one quotad, because its path is compiled
into GlusterFS.
"""

import errno
import os
import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from kit.peer import Peer
from kit.pool import MakePool, Mount, Pool

from bench.rig.waiting import until

pytestmark = pytest.mark.real

MIB = 1 << 20
SIZE = "trusted.glusterfs.quota.size.1"
LIMIT = "trusted.glusterfs.quota.limit-set.1"


def test_a_directory_whose_name_is_not_utf8_can_be_limited(make_pool: MakePool) -> None:
    pool = make_pool(1, "namespaces").start().form()
    peer, name = pool[0], os.fsdecode(b"caf\xe9")
    pool.made("v1")
    (pool.mount("v1").path / name).mkdir()
    peer.gd2_done("volume", "quota", "v1", "enable")

    def limits() -> list[str]:
        return [
            each["path"] for each in peer.gd2_done("--json", "volume", "quota", "v1", "list").json
        ]

    for run in (peer.gluster, peer.gd2):
        assert run("volume", "quota", "v1", "limit-usage", f"/{name}", "1MB").code == 0
        assert LIMIT in os.listxattr(peer.brick_directory("v1") / name)
        (shown,) = limits()
        assert shown == "/caf\\xe9"
        assert run("volume", "quota", "v1", "remove", shown).code == 0
        assert limits() == []
    refused = peer.gluster("volume", "set", "v1", "user.note", name)
    assert refused.code == 1 and "caf\\xe9 is not valid UTF-8" in refused.err


def test_directory_limits_are_enforced_and_shown(make_pool: MakePool) -> None:
    """The parts share one pool."""
    pool = make_pool(2, "namespaces").start().form()
    pool.made("v1", peers=(0, 1), replica=2)
    pool.online("v1")
    mount = pool.mount("v1")
    for name in ("d", "e", "d/below"):
        (mount.path / name).mkdir()
    (mount.path / "d" / "before").write_bytes(b"b" * MIB)
    nothing_can_be_limited_before_quota_is_enabled(pool)
    what_was_there_is_counted_when_quota_is_enabled(pool)
    bad_limits_are_refused_and_say_why(pool)
    a_limit_is_enforced_and_shown(pool, mount)
    a_limit_of_files_is_enforced(pool, mount)
    quotad_is_started_again_and_adopted(pool, mount)
    a_limit_follows_its_directory_and_can_be_removed(pool, mount)
    a_limit_of_a_directory_that_is_gone_can_be_removed(pool, mount)
    a_path_means_the_directory_that_has_it_now(pool, mount)
    a_new_brick_knows_the_limit_of_the_root(pool)
    disable_ends_quotad_and_takes_every_mark_away(pool, mount)


def a_path_means_the_directory_that_has_it_now(pool: Pool, mount: Mount) -> None:
    """This also holds for commands that run so close together that they share the daemon's mount."""
    seen = set()
    for number in range(4):
        (mount.path / "again").mkdir()
        seen.add(pool[0].get("/v1/quota/v1/limit", path="/again")[0]["gfid"])
        (mount.path / "again").rename(mount.path / f"before-{number}")
    assert len(seen) == 4


def nothing_can_be_limited_before_quota_is_enabled(pool: Pool) -> None:
    for words in (
        ("limit-usage", "/d", "1MB"),
        ("list",),
        ("remove", "/d"),
        ("disable",),
        ("soft-timeout", "30"),
    ):
        ran = pool[0].gd2("volume", "quota", "v1", *words)
        assert ran.code == 1, words
        assert "quota is disabled on volume v1" in ran.err
    assert "enable" in pool[0].gd2("volume", "set", "v1", "features.quota-deem-statfs", "on").err
    assert pool[0].gd2("volume", "set", "v1", "features.quota", "on").code == 1


def what_was_there_is_counted_when_quota_is_enabled(pool: Pool) -> None:
    pool[1].gd2_done("volume", "quota", "v1", "enable")
    options = pool[0].volumes()["v1"]["options"]
    assert {o for o in options if "quota" in o} == {
        "features.quota",
        "features.inode-quota",
        "features.quota-deem-statfs",
    }
    assert "already enabled" in pool[0].gd2("volume", "quota", "v1", "enable").err
    assert "already enabled" in pool[0].gd2("volume", "inode-quota", "v1", "enable").err
    assert "no limit is set" in pool[0].gd2_done("volume", "quota", "v1", "list").out
    assert [len(quotads(peer)) for peer in pool.peers] == [1, 1]
    until(lambda: listed(pool, "/d")["used-bytes"] == MIB, "what was written before is counted")
    for peer in pool.peers:
        until(
            lambda peer=peer: (
                os.getxattr(peer.brick_directory("v1") / "d", SIZE)[:8] == MIB.to_bytes(8, "big")
            ),
            "the usage is counted on every brick",
        )


def bad_limits_are_refused_and_say_why(pool: Pool) -> None:
    for words, code, why in (
        (("limit-usage", "/nothing", "1MB"), 4, "no directory /nothing"),
        (("limit-usage", "/d/before", "1MB"), 4, "no directory /d/before"),
        (("limit-usage", "/d/../e", "1MB"), 1, "not an absolute path"),
        (("limit-usage", "/d", "ten"), 1, "invalid size"),
        (("limit-usage", "/d", "0"), 1, "out of range"),
        (("limit-usage", "/d", "1MB", "101%"), 1, "not a valid soft limit"),
        (("limit-usage", "d", "1MB"), 2, "not an absolute path"),
        (("limit-objects", "/d", "many"), 2, "not a number"),
        (("remove", "/e"), 4, "/e has no limit"),
        (("default-soft-limit", "175%"), 1, "0% to 100%"),
        (("hard-timeout", "100"), 1, "0 to 60"),
        (("lst",), 2, "did you mean 'list'"),
    ):
        ran = pool[1].gd2("volume", "quota", "v1", *words)
        assert ran.code == code, (words, ran)
        assert why in ran.err, (words, ran.err)
    assert pool[0].get("/v1/quota/v1/limit") == []
    pool.settled()


def a_limit_is_enforced_and_shown(pool: Pool, mount: Mount) -> None:
    for name in ("soft-timeout", "hard-timeout"):
        pool[0].gd2_done("volume", "quota", "v1", name, "0")
    pool[1].gd2_done("volume", "quota", "v1", "limit-usage", "/d", "4MB", "50%")
    limit = listed(pool, "/d")["usage"]
    assert (limit["hard"], limit["soft"], limit["available"], limit["soft-exceeded"]) == (
        4 * MIB,
        2 * MIB,
        3 * MIB,
        False,
    )
    error = until(
        lambda: exceeded(mount.path / "d" / "below" / "much"), "writing more than the limit fails"
    )
    assert error == errno.EDQUOT
    (mount.path / "e" / "elsewhere").write_bytes(b"e" * MIB)
    limit = until(
        lambda: (found := listed(pool, "/d")["usage"])["soft-exceeded"] and found,
        "the list shows it",
    )
    assert limit["available"] <= MIB
    text = pool[0].gd2_done("volume", "quota", "v1", "list").out
    assert "/d" in text
    assert "4.0 MiB" in text
    assert "/e" not in text
    assert "N/A" in pool[0].gd2_done("volume", "quota", "v1", "list", "/e").out
    assert (
        os.statvfs(mount.path / "d").f_blocks * os.statvfs(mount.path / "d").f_frsize == 4 * MIB
    ), "df doesn't show the limit"


def a_limit_of_files_is_enforced(pool: Pool, mount: Mount) -> None:
    pool[0].gd2_done("volume", "quota", "v1", "limit-objects", "/e", "4")

    def full() -> bool:
        try:
            for number in range(10):
                (mount.path / "e" / f"f{number}").touch()
        except OSError as error:
            return error.errno == errno.EDQUOT
        return False

    until(full, "the fourth file can't be made")
    (found,) = pool[1].gd2_done("--json", "volume", "quota", "v1", "list-objects").json
    assert found["path"] == "/e"
    assert found["objects"]["hard"] == 4
    pool[0].gd2_done("volume", "quota", "v1", "remove-objects", "/e")
    assert pool[1].gd2_done("--json", "volume", "quota", "v1", "list-objects").json == []
    pool[0].gd2_done("volume", "quota", "v1", "limit-objects", "/e", "4")


def quotad_is_started_again_and_adopted(pool: Pool, mount: Mount) -> None:
    peer = pool[0]
    (first,) = quotads(peer)
    dumped = peer.must("POST", "/v1/volumes/v1/statedump", {"quotad": True})
    assert {"key": "gluster/quotad", "pid": first} in [d for one in dumped for d in one["dumps"]]
    peer.kill_process(first)
    until(lambda: quotads(peer) - {first}, "quotad runs again")
    assert (
        until(lambda: exceeded(mount.path / "d" / "below" / "more"), "the limit applies")
        == errno.EDQUOT
    )
    (second,) = quotads(peer)
    assert second != first
    peer.restart().ready()
    pool.whole()
    until(lambda: listed(pool, "/d")["usage"], "the daemon knows the limit")
    assert quotads(peer) == {second}, "quotad was not adopted"
    assert (
        until(lambda: exceeded(mount.path / "d" / "below" / "more"), "the limit still applies")
        == errno.EDQUOT
    )


def a_limit_follows_its_directory_and_can_be_removed(pool: Pool, mount: Mount) -> None:
    (mount.path / "d").rename(mount.path / "renamed")
    assert until(lambda: paths(pool) == ["/renamed"] and paths(pool), "the list shows the new path")
    pool[1].gd2_done("volume", "quota", "v1", "remove", "/renamed")
    assert paths(pool) == []
    (mount.path / "renamed" / "below" / "much").unlink(missing_ok=True)
    until(
        lambda: not exceeded(mount.path / "renamed" / "free", 6),
        "more than the old limit can be written",
    )
    for peer in pool.peers:
        assert LIMIT not in os.listxattr(peer.brick_directory("v1") / "renamed")


def a_limit_of_a_directory_that_is_gone_can_be_removed(pool: Pool, mount: Mount) -> None:
    (mount.path / "short").mkdir()
    pool[0].gd2_done("volume", "quota", "v1", "limit-usage", "/short", "1GB")
    (mount.path / "short").rmdir()
    until(
        lambda: "gone" in pool[0].gd2_done("volume", "quota", "v1", "list").out,
        "the list shows the new limit",
    )
    pool[0].gd2_done("volume", "quota", "v1", "remove", "/short")
    assert paths(pool) == []


def a_new_brick_knows_the_limit_of_the_root(pool: Pool) -> None:
    pool[0].gd2_done("volume", "quota", "v1", "limit-usage", "/", "1GB")
    before = [quotads(peer) for peer in pool.peers]
    pool[1].gd2_done(
        "volume", "add-brick", "v1", pool[0].brick("more"), pool[1].brick("more"), "force"
    )
    pool.online("v1")
    for peer in pool.peers:
        assert os.getxattr(peer.brick_directory("more"), LIMIT) == os.getxattr(
            peer.brick_directory("v1"), LIMIT
        )
    until(
        lambda: all(q and not q & b for q, b in zip(map(quotads, pool.peers), before, strict=True)),
        "quotads with the new bricks run",
    )
    assert paths(pool) == ["/"]


def disable_ends_quotad_and_takes_every_mark_away(pool: Pool, mount: Mount) -> None:
    pool[1].gd2_done("volume", "quota", "v1", "disable")
    assert [quotads(peer) for peer in pool.peers] == [set(), set()]
    options = pool[0].volumes()["v1"]["options"]
    assert {o: v for o, v in options.items() if re.search("quota|(soft|hard)-timeout", o)} == {
        "features.quota": "off",
        "features.inode-quota": "off",
    }

    def clean() -> bool:
        directories = [
            peer.brick_directory("v1") / name
            for peer in pool.peers
            for name in ("", "renamed", "renamed/below", "e")
        ]
        return not [x for directory in directories for x in os.listxattr(directory) if "quota" in x]

    until(clean, "no mark of quota is left on the bricks")
    assert exceeded(mount.path / "renamed" / "unlimited", 6) == 0
    pool[0].gd2_done("volume", "quota", "v1", "enable")
    assert pool[0].get("/v1/quota/v1/limit") == [], "limits came back"
    pool.settled()


def quotads(peer: Peer) -> set[int]:
    return {
        pid for pid, argv in peer.machine.gluster_processes().items() if "gluster/quotad" in argv
    }


def listed(pool: Pool, path: str) -> dict[str, object]:
    (found,) = pool[0].get("/v1/quota/v1/limit", path=path)
    return dict(found)


def paths(pool: Pool) -> list[str]:
    """Return the paths of all usage limits, and check that paging one at a time gives the same."""
    whole, paged, cursor = pool[1].get("/v1/quota/v1/limit"), [], ""
    while cursor is not None:
        page = pool[1].call("GET", "/v1/quota/v1/limit", limit="1", cursor=cursor)
        paged += [[entry["gfid"] for entry in page.body]] * bool(page.body)
        cursor = page.headers.get("X-Gluster-Next-Cursor")
    assert paged == sorted([entry["gfid"]] for entry in whole)
    return [entry["path"] for entry in whole if entry.get("usage")]


def exceeded(path: Path, mib: int = 8) -> int:
    """Write this much, in pieces that reach the bricks. Return the resulting errno, or 0."""
    try:
        with path.open("wb", buffering=0) as file:
            for _ in range(mib):
                file.write(b"x" * MIB)
                os.fsync(file.fileno())
    except OSError as error:
        return error.errno or -1
    return 0


def test_the_note_of_a_crawl_leaves_with_its_brick(make_pool: MakePool) -> None:
    pool = make_pool(1, "namespaces").start()
    peer = pool[0]
    pool.made("v", peers=[0, 0])
    peer.gd2_done("volume", "quota", "v", "enable")

    def notes() -> int:
        return len(list(peer.machine.seen(peer.state / "quota").glob("*.json")))

    until(lambda: notes() == 2, "both bricks have a note")
    peer.gd2_done("volume", "remove-brick", "v", peer.brick("v-1"), "force", "accept-loss")
    until(lambda: notes() == 1, "the removed brick's note is gone")


def test_renames_that_wait_for_quotad_end_before_a_removed_brick_stops(make_pool: MakePool) -> None:
    """The removal restarts quotad, and a brick then holds its calls up for five seconds."""
    pool = make_pool(2, "namespaces").start().form()
    pool.made("v1", peers=(0, 1))
    pool.online("v1")
    root = pool.mount("v1").path
    names = [root / "a/moving", root / "b/moving"]
    names[0].mkdir(parents=True)
    names[1].parent.mkdir()
    for words in ("enable", "limit-usage / 100MB", "soft-timeout 0", "hard-timeout 0"):
        pool[0].gd2_done("volume", "quota", "v1", *words.split())
    removal = ("volume", "remove-brick", "v1", pool[1].brick("v1"))
    pool[0].gd2_done(*removal, "start", "--wait")
    with ThreadPoolExecutor(1) as threads:
        commit = threads.submit(pool[0].gd2_done, *removal, "commit")
        while not commit.done():
            names[0].rename(names[1])
            names.reverse()
        commit.result()
    assert [path.exists() for path in names] == [True, False]
