"""A repair never makes things worse. Each test is a way in which an earlier release did."""

import hashlib
import itertools
import json
import os
import shutil
import stat
import subprocess
import uuid
from collections.abc import Iterator
from typing import Any

import pytest
from kit import damage
from kit.checks import listed, make, run, settle, through_fresh_mount
from kit.damage import MIB, Brick, Vandal
from kit.pool import MakePool, Pool

from bench.rig.damage import edits
from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]

LONG = pytest.mark.long
SIZE = "trusted.glusterfs.shard.file-size"


@pytest.fixture(autouse=True)
def _restored(pool: Pool) -> Iterator[None]:
    yield
    pool.restore()


def filled(pool: Pool, layout: str, files: dict[str, int]) -> tuple[Vandal, dict[str, Any]]:
    vandal, mount = make(pool, layout, "v"), pool.mount("v")
    for name, size in files.items():
        (mount.path / name).parent.mkdir(parents=True, exist_ok=True)
        with (mount.path / name).open("wb") as file:
            file.write(os.urandom(size))
            file.flush()
            os.fsync(file.fileno())
    original = damage.contents_of(mount.path)
    settle(vandal, mount)
    return vandal, original


def plan_of(pool: Pool, *paths: str, source: str = "") -> dict[str, Any]:
    return pool[2].must("POST", "/v1/volumes/v/repair/plan", {"paths": paths, "source": source})


def assert_whole(pool: Pool, vandal: Vandal, wanted: dict[str, Any]) -> None:
    damage.assert_bricks_agree(vandal.sets, dispersed=vandal.fragments > 1)
    assert listed(run(pool, "check", "v", "--deep")) == []
    assert through_fresh_mount(pool, "v") == wanted


def rename_with_handle(brick: Brick, old: str, new: str) -> None:
    (brick / old).rename(brick / new)
    handle = brick.handle(damage.gfid_of(brick / new))
    target = handle.readlink().with_name(new)
    handle.unlink()
    handle.symlink_to(target)


def kept_lines(brick: Brick) -> list[dict[str, Any]]:
    indices = (brick / ".glusterfs/gd2-kept").glob("*/index")
    return [json.loads(line) for index in indices for line in index.read_text().splitlines()]


def relabel(brick: Brick, path: str, gfid: uuid.UUID) -> None:
    """Give a directory another gfid, with the matching link."""
    old, new = brick.handle(damage.gfid_of(brick / path)), brick.handle(str(gfid))
    os.setxattr(brick / path, "trusted.gfid", gfid.bytes)
    new.parent.mkdir(parents=True, exist_ok=True)
    old.rename(new)


@pytest.mark.parametrize(
    "layout",
    ["replica2", "disperse21", *(pytest.param(n, marks=LONG) for n in ("sharded-2x3", "arbiter"))],
)
def test_the_files_over_which_a_volume_was_created_are_adopted(pool: Pool, layout: str) -> None:
    peer = pool[2 if layout == "arbiter" else 0]
    data = peer.brick_directory("v")
    # `volume create` refuses files that only the arbiter has, so they are put there afterwards.
    earlier = make(pool, layout, "v") if layout == "arbiter" else None
    for name, size in {
        "top": 10,
        "empty": 0,
        "docs/f": 2 * MIB,
        "docs/inner/g": 5000,
        "used/f": 9,
        "used/g": 9,
    }.items():
        (data / name).parent.mkdir(parents=True, exist_ok=True)
        (data / name).write_bytes(os.urandom(size))
    (data / "docs/link").symlink_to("f")
    original = damage.contents_of(data)
    vandal = earlier or make(pool, layout, "v")
    # A client's lookup marks this for self-heal. It never ends if the name hashes to another set.
    if layout == "replica2":
        mount = pool.mount("v")
        assert (mount.path / "used/f").read_bytes() == original["used/f"][1]
        mount.detach()
    run(pool, "check", "v")
    plan = plan_of(pool)
    assert plan["given-up"] == plan["open"] == []
    assert {action["path"][1:] for action in plan["actions"]} >= {"top", "docs", "docs/f", "used/g"}
    pool[0].must("POST", "/v1/volumes/v/repair", {"proven-only": True})
    assert run(pool, "check", "v", "status")["repaired-count"] == 0
    assert damage.contents_of(data).items() >= original.items()
    assert listed(run(pool, "repair", "v")) == []
    assert_whole(pool, vandal, original)


def test_health_reports_a_volume_that_was_created_over_files_of_one_brick(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1)
    pool[0].altered(
        "from gd2raft.features.check import first_start; first_start.SETTLE_S = 1.0",
        after_imports=True,
    )
    (data := pool.start()[0].brick_directory("v")).mkdir()
    (data / "only").write_text("copy")
    pool.made("v", peers=[0, 0], replica=2)
    until(lambda: "/only (foreign)" in pool[0].gd2("health").prose, "health names it", every=0.5)


def test_a_source_keeps_the_file_that_was_written_into_its_brick(pool: Pool) -> None:
    vandal, _ = filled(pool, "replica3", {"other": 10})
    first = vandal.sets[0][0]
    (first / "share").mkdir()
    (first / "share/report").write_bytes(b"written to the brick")
    wanted = damage.contents_of(first.root)
    assert listed(run(pool, "repair", "v", "/share/report", "--source", first.name)) == []
    assert_whole(pool, vandal, wanted)


def test_a_repair_leaves_the_counts_of_quota_right(make_pool: MakePool) -> None:
    pool = make_pool(3, "namespaces").start().form()
    vandal, _ = filled(pool, "replica3", {"r/small": 1, "emptied/small": 1})
    (bricks,) = vandal.sets
    pool[0].gd2_done("volume", "quota", "v", "enable")
    mount = pool.mount("v")
    for name in ("r", "emptied"):
        pool[0].gd2_done("volume", "quota", "v", "limit-usage", f"/{name}", "20MB")
        (mount.path / name / "f").write_bytes(os.urandom(12 * MIB))

    def counted() -> set[tuple[str, int]]:
        sizes = (
            (n, os.getxattr(b / n, "trusted.glusterfs.quota.size.1"))
            for b in bricks
            for n in ("r", "emptied")
        )
        return {(name, int.from_bytes(size[:8]) // MIB) for name, size in sizes}

    until(lambda: counted() == {("r", 12), ("emptied", 12)}, "the files are counted")
    settle(vandal, mount)
    os.setxattr(bricks[0] / "r/f", "trusted.bit-rot.bad-file", b"1\0")
    for brick in bricks:
        edits.remove(brick, "emptied/f")
    assert [problem[:2] for problem in listed(run(pool, "check", "v"))] == [
        ("bitrot", "/r/f"),
        ("quota", "/emptied"),
    ]
    assert listed(run(pool, "repair", "v")) == []
    until(lambda: counted() == {("r", 12), ("emptied", 0)}, "the new copy is counted once")
    (pool.mount("v").path / "emptied/new").write_bytes(bytes(10 * MIB))


def test_a_choice_does_what_its_plan_shows_and_skips_what_has_changed(pool: Pool) -> None:
    vandal, wanted = filled(pool, "replica3", {f"docs/{name}": 9000 for name in "abcde"})
    (bricks,), first = vandal.sets, vandal.sets[0][0]
    with (first / "docs/a").open("ab") as file:
        file.write(b"more")
    edits.remove(first, "docs/b")
    for name in ("docs/c", "docs/d"):
        damage.flip(first / name, 10)
    (first / "docs/report").write_bytes(b"written to the brick")
    wanted |= {name: damage.contents_of(first.root)[name] for name in ("docs/a", "docs/report")}

    before = [damage.contents_of(brick.root) for brick in bricks]
    shown = (
        pool[0]
        .gd2_done("--dry-run", "volume", "repair", "v", "/docs", "--source", first.name)
        .prose
    )
    assert [damage.contents_of(brick.root) for brick in bricks] == before
    plan = plan_of(pool, "/docs", source=first.name)
    assert all(action["text"] in shown for action in plan["actions"])
    assert (plan["given-up"], plan["open"]) == (["/docs/a"], [])

    for brick in bricks[:2]:  # Now another copy is the wrong one.
        damage.flip(brick / "docs/d", 10)
    damage.flip(first / "docs/e", 10)
    request = {"paths": ["/docs"], "source": first.name}
    assert (
        pool[0].call("POST", "/v1/volumes/v/repair", {**request, "check-id": "old"}).code
        == "bad-check"
    )
    pool[0].must("POST", "/v1/volumes/v/repair", {**request, "check-id": plan["check"]})
    (left,) = run(pool, "check", "v", "status")["problems"]
    assert left["path"] == "/docs/d" and "changed since the check" in left["detail"]
    assert (bricks[1] / "docs/d").read_bytes() != wanted["docs/d"][1]
    assert (first / "docs/e").read_bytes() != wanted["docs/e"][1]
    assert {(line["path"], line["last"]) for line in kept_lines(bricks[1])} == {("/docs/a", True)}
    assert listed(run(pool, "repair", "v", "/docs")) == []
    assert_whole(pool, vandal, wanted)


def test_directories_that_two_servers_created_apart_keep_the_files_of_both(pool: Pool) -> None:
    vandal, _ = filled(pool, "replica2", {"p/both": 10})
    (bricks,) = vandal.sets
    pool[0].gd2_done("volume", "heal", "v", "disable")
    for away, name in ((1, "a"), (0, "b")):
        root, pid = bricks[away].root, pool.online("v")[bricks[away].name]
        root.rename(root.with_name("away"))
        pool[away].kill_process(pid)
        mount = pool.mount("v")
        (mount.path / "p/d/inner").mkdir(parents=True)
        for path in (f"p/d/{name}", f"p/d/inner/{name}", "p/d/same"):
            (mount.path / path).write_text(name)
        mount.detach()
        root.with_name("away").rename(root)
        pool[away].must("POST", "/v1/volumes/v/start", {"force-start-bricks": True})
    pool.online("v")
    wanted = damage.contents_of(bricks[1].root) | damage.contents_of(bricks[0].root)
    pool[0].gd2_done("volume", "heal", "v", "enable")
    assert [each["path"] for each in run(pool, "repair", "v")["problems"]] == ["/p/d/same"]
    assert run(pool, "repair", "v", "/p/d", "--source", bricks[0].name)["problems"] == []
    pool[0].gd2_done("volume", "heal", "v", "--wait")
    assert_whole(pool, vandal, wanted)


@pytest.mark.parametrize(
    "layout", ["sharded-2x3", pytest.param("distributed-disperse", marks=LONG)]
)
def test_sets_that_disagree_about_a_directory_keep_all_its_files(pool: Pool, layout: str) -> None:
    files = {f"{top}/{inner}{n}": 3000 for top in "def" for inner in ("", "sub/") for n in range(4)}
    vandal, original = filled(pool, layout, files)
    gfid = uuid.uuid4()
    for brick in vandal.sets[1]:
        relabel(brick, "/d", gfid)
        (brick / "e").rename(brick / "by-hand")
    rename_with_handle(vandal.sets[0][1], "f", "old")  # This brick has missed a rename.
    assert listed(run(pool, "repair", "v")) == []
    assert_whole(pool, vandal, original)


def test_a_directory_that_clients_have_created_under_both_its_names_becomes_one(pool: Pool) -> None:
    files = {
        f"{top}/{inner}{n}": 3000 for top in ("a", "c") for inner in ("", "sub/") for n in range(6)
    }
    vandal, original = filled(pool, "sharded-2x3", files)
    for brick, (old, new) in itertools.product(vandal.sets[1], ("ab", "cd")):
        rename_with_handle(brick, old, new)
    pool[0].gd2_done("-y", "volume", "stop", "v")
    pool[0].gd2_done("volume", "start", "v")
    pool.online("v")
    mount = pool.mount("v")
    for name in "abc":
        os.listdir(mount.path / name)
    settle(vandal, mount)
    assert listed(run(pool, "repair", "v")) == []
    found = through_fresh_mount(pool, "v")
    former = {"b": "a", "d": "c"}
    assert {former.get(n[0], n[0]) + n[1:]: each for n, each in found.items()} == original
    assert len(found) == len(original) and len({name[0] for name in found}) == 2
    assert_whole(pool, vandal, found)


@pytest.mark.parametrize(
    "layout", ["replica2", *(pytest.param(n, marks=LONG) for n in ("distribute", "disperse21"))]
)
def test_a_brick_that_was_copied_without_its_hard_links_needs_no_backup(
    pool: Pool, layout: str
) -> None:
    vandal, _ = filled(pool, layout, {f"d/f{number}": 5 for number in range(8)})
    brick = vandal.sets[0][0]
    pool[0].gd2_done("-y", "volume", "stop", "v")
    brick.root.rename(old := brick.root.with_name("old"))
    subprocess.run(["rsync", "-aAX", f"{old}/", f"{brick.root}/"], check=True)
    shutil.rmtree(old)
    pool[0].gd2_done("volume", "start", "v")
    pool.online("v")
    mount = pool.mount("v")
    for number in range(6):
        with (mount.path / f"d/f{number}").open("r+b", buffering=0) as file:
            file.write(b"the final, longer text" * 100)
            os.fsync(file.fileno())
    settle(vandal, mount)
    assert listed(run(pool, "repair", "v")) == []
    found = through_fresh_mount(pool, "v")
    assert {found[f"d/f{number}"][1] for number in range(6)} == {b"the final, longer text" * 100}
    assert_whole(pool, vandal, found)


def test_an_outdated_signature_does_not_outvote_the_current_copies(pool: Pool) -> None:
    vandal = make(pool, "replica3", "v")
    (bricks,), bitrot = vandal.sets, ("volume", "bitrot", "v")
    pool[0].gd2_done(*bitrot, "enable")
    mount = pool.mount("v")
    (mount.path / "f").write_bytes(old := os.urandom(9000))
    for brick in bricks:  # This is what the signer stores, without the wait for it.
        version = os.getxattr(brick / "f", "trusted.bit-rot.version")[:8]
        signature = b"\1" + version + hashlib.sha256(old).digest()
        os.setxattr(brick / "f", "trusted.bit-rot.signature", signature)
    pool[0].gd2_done(*bitrot, "disable")
    with (mount.path / "f").open("r+b") as file:
        file.write(os.urandom(9000))
    wanted = damage.contents_of(mount.path)
    settle(vandal, mount)
    pool[0].gd2_done(*bitrot, "enable")
    (bricks[2] / "f").write_bytes(old)
    assert listed(run(pool, "check", "v", "--deep")) == [("contents", "/f", [bricks[2].name], True)]

    for brick in bricks[:2]:  # The scrubber believes the signatures.
        os.setxattr(brick / "f", "trusted.bit-rot.bad-file", b"1\0")
    assert not run(pool, "repair", "v", "/f")["repaired-count"]
    assert listed(run(pool, "repair", "v", "/f", "--source", bricks[0].name)) == []
    assert_whole(pool, vandal, wanted)


def test_no_repair_cuts_an_image_short_or_takes_a_shard_from_it(pool: Pool) -> None:
    vandal, original = filled(pool, "sharded-arbiter", {"image": 13 * MIB, "short": 7 * MIB})
    ((first, second, arbiter),) = vandal.sets
    image, short = (f"/.shard/{damage.gfid_of(first / name)}" for name in ("image", "short"))
    damage.flip(second / f"{image}.1", 10)
    edits.remove(first, f"{image}.2")
    for brick in (second, arbiter):
        os.setxattr(
            brick / "short", SIZE, (5 * MIB).to_bytes(8) + os.getxattr(brick / "short", SIZE)[8:]
        )
    os.truncate(second / f"{short}.1", MIB)
    run(pool, "check", "v", "--deep")
    assert {action["place"] for action in plan_of(pool)["actions"]} == {f"{image}.2"}
    assert listed(run(pool, "repair", "v", "/image", "/short", "--source", first.name)) == []
    assert_whole(pool, vandal, original)


def test_a_link_file_that_holds_the_only_data_becomes_the_file(pool: Pool) -> None:
    vandal, wanted = filled(pool, "distribute", {f"before{number}": 9000 for number in range(12)})
    mount, bricks = pool.mount("v"), [brick for (brick,) in vandal.sets]
    for name in list(wanted):
        (mount.path / name).rename(mount.path / f"{name}-after")
        wanted[f"{name}-after"] = wanted.pop(name)
    mount.detach()
    holders = {
        name: sorted(
            (b for b in bricks if (b / name).exists()), key=lambda b: (b / name).stat().st_size
        )
        for name in wanted
    }
    (last, (link, real)), (lost, (_, holder)), *_ = (
        each for each in holders.items() if len(each[1]) == 2
    )
    (link / last).write_bytes(wanted[last][1])
    os.truncate(real / last, 0)
    (real / last).chmod(stat.S_ISVTX)
    os.setxattr(real / last, "trusted.glusterfs.dht.linkto", b"v-client-%d\0" % bricks.index(link))
    edits.remove(holder, lost)
    problems = {
        (kind, path, repairable) for kind, path, _, repairable in listed(run(pool, "repair", "v"))
    }
    assert problems == {("link-file", f"/{last}", False), ("lost", f"/{lost}", False)}
    assert listed(run(pool, "repair", "v", f"/{last}", "--source", link.name)) == []
    assert listed(run(pool, "repair", "v", f"/{lost}", "--source", holder.name)) == []
    wanted[last] = (stat.S_IFREG | 0o600, wanted[last][1])
    del wanted[lost]
    assert_whole(pool, vandal, wanted)


@pytest.fixture
def small_disks(pool: Pool) -> Iterator[Vandal]:
    """Yield a sharded replica 3 volume whose bricks hold 40 MiB each."""
    disks = [peer.bricks / "small" for peer in pool.peers]
    for peer, disk in zip(pool.peers, disks, strict=True):
        disk.mkdir()
        assert (
            peer.machine.run(
                ["mount", "-t", "tmpfs", "-o", "size=40m", "tmpfs", str(disk)]
            ).returncode
            == 0
        )
    try:
        bricks = [peer.brick("small/v") for peer in pool.peers]
        pool[0].gd2_done("volume", "create", "v", "replica", "3", *bricks, "force")
        pool[0].gd2_done("volume", "start", "v")
        yield Vandal("v", damage.sets_of(pool, "v"), 1, 1)
    finally:
        pool.remove("v")
        for peer, disk in zip(pool.peers, disks, strict=True):
            peer.machine.run(["umount", "-l", str(disk)])
            disk.rmdir()


def free_bytes(brick: Brick) -> int:
    return shutil.disk_usage(brick.root).free


def test_a_repair_does_not_fill_the_brick_that_it_repairs(pool: Pool, small_disks: Vandal) -> None:
    mount, victim = pool.mount("v"), small_disks.sets[0][0]
    (mount.path / "large").write_bytes(os.urandom(24 * MIB))
    original = damage.contents_of(mount.path)
    settle(small_disks, mount)
    damage.flip(victim / "large", 10)
    os.setxattr(victim / "large", "trusted.bit-rot.bad-file", b"1\0")
    assert listed(run(pool, "repair", "v")) == []
    assert free_bytes(victim) > 10 * MIB
    assert_whole(pool, small_disks, original)


def test_a_repair_frees_a_volume_that_the_shards_of_a_deleted_file_fill(
    pool: Pool, small_disks: Vandal
) -> None:
    pool[0].gd2_done("volume", "set", "v", "features.shard", "on")
    pool[0].gd2_done("volume", "set", "v", "features.shard-block-size", "4MB")
    mount, (bricks,) = pool.mount("v"), small_disks.sets

    def leak_shards() -> bool:
        # The shards are allocated in parallel, and tmpfs frees each one that it cannot complete.
        image = mount.path / "image"
        assert subprocess.run(["fallocate", "-l", "100M", image], check=False).returncode
        image.unlink()
        return all(free_bytes(brick) < 10 * MIB for brick in bricks)

    until(leak_shards, "the shards of deleted files fill every brick")
    mount.detach()
    assert listed(run(pool, "repair", "v")) == []
    pool[0].gd2_done("volume", "heal", "v", "--wait")
    assert all(free_bytes(brick) > 30 * MIB for brick in bricks)


def test_a_repair_examines_what_is_left_at_the_old_name_of_a_directory(pool: Pool) -> None:
    vandal, _ = filled(pool, "replica3", {"d/f": 9000})
    (bricks,) = vandal.sets
    rename_with_handle(bricks[2], "d", "old")
    (bricks[0] / "old").mkdir()
    gfid = uuid.uuid4()
    os.setxattr(bricks[0] / "old", "trusted.gfid", gfid.bytes)
    handle = bricks[0].handle(str(gfid))
    handle.parent.mkdir(parents=True, exist_ok=True)
    handle.symlink_to(f"../../00/00/{uuid.UUID(int=1)}/old")
    left = listed(run(pool, "repair", "v"))
    assert [path for _, path, _, _ in left] == ["/old"]
    assert left == listed(run(pool, "check", "v", "--deep"))


def test_a_check_compares_everything_that_a_client_can_write(pool: Pool) -> None:
    vandal, original = filled(pool, "disperse42", {"lost+found/f": 9000, "upper/f": 9000})
    (bricks,), mount = vandal.sets, pool.mount("v")
    os.setxattr(mount.path / "upper", "trusted.overlay.opaque", b"y")
    settle(vandal, mount)
    damage.flip(bricks[0] / "lost+found/f", 10)
    os.removexattr(bricks[1] / "upper", "trusted.overlay.opaque")
    os.removexattr(bricks[2] / "upper/f", "trusted.ec.config")
    assert [(path, names) for _, path, names, _ in listed(run(pool, "check", "v", "--deep"))] == [
        (path, [brick.name])
        for path, brick in zip(("/lost+found/f", "/upper", "/upper/f"), bricks, strict=False)
    ]
    assert listed(run(pool, "repair", "v")) == []
    assert os.getxattr(bricks[1] / "upper", "trusted.overlay.opaque") == b"y"
    assert_whole(pool, vandal, original)
