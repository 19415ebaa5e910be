"""The secondary equals the primary, as seen through ordinary mounts of both."""

import contextlib
import json
import os
import random
import stat
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from bench.common import report as bench_report
from bench.georep import sessions, trees
from bench.peers.against import unpack
from bench.rig import machine
from bench.rig.pool import GD2RAFT, Pool, pools
from bench.rig.waiting import wait_for
from gd2raft.features.georep import accounts
from gd2raft.features.georep.differences import TEST_FILE

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]
long = pytest.mark.long

MIB = 1 << 20
SHARDED = ("features.shard", "on", "features.shard-block-size", "4MB")
ACL = "0x0200000001000600ffffffff02000600d204000004000000ffffffff10000600ffffffff20000000ffffffff"
"""user::rw-, user:1234:rw-, group::---, mask::rw-, other::---"""
BEFORE = f"""
chown 33:33 .; setfattr -n user.root -v r .; mkfifo pipe; mknod zero c 1 5
mkdir old; ln -s a old/l; ln old/l old/l2
setfattr -n system.posix_acl_default -v {ACL} old; setfattr -n system.posix_acl_access -v {ACL} old
echo hi > small
head -c 10M /dev/urandom > old.img; truncate -s 12M old-sparse
echo port=1111 > conf; head -c 64K /dev/urandom > punched; echo a > f; setfattr -n user.a -v 1 f
"""
AFTER = f"""
echo port=2222 > new; touch -r conf new; cp -p new conf
fallocate -p -o 0 -l 32K punched; fallocate -p -o 5M -l 1M old.img; touch allocated
setfattr -x user.a f; setfattr -n user.b -v 2 f; chmod 600 f; setfattr -n system.posix_acl_access -v {ACL} f
mknod null c 1 3; truncate -s 12M sparse; setfattr -x system.posix_acl_default old
mkdir inherits; setfattr -n system.posix_acl_default -v {ACL} inherits; mkdir inherits/d; touch inherits/f
mkdir daily.0; ln -s a daily.0/l; cp -al daily.0 daily.1; echo s > su; chmod 4755 su; ln su su2
echo x | dd of=old-sparse bs=1M seek=9 conv=notrunc; setfattr -n security.NTACL -v nt small
"""


class Pair(NamedTuple):
    primary: Pool
    secondary: Pool
    here: Path
    there: Path

    def shell(self, script: str) -> None:
        subprocess.run(["sh", "-ec", script], cwd=self.here, check=True, capture_output=True)

    def catch_up(self) -> None:
        sessions.catch_up(self.primary, "v", 150)

    def differences(self) -> list[str]:
        self.catch_up()
        return trees.differences(self.here, self.there)

    def run(self, *words: str) -> tuple[int, dict[str, Any]]:
        done = self.primary.gd2("--json", "georep", *words, "--wait", check=False)
        assert done.stdout, done.stderr
        return done.returncode, json.loads(done.stdout)

    def health(self) -> str:
        return self.primary.gd2("health", check=False).stdout


def connect(
    primary: Pool, secondary: Pool, *options: str, before: str = "", as_root: bool = False
) -> Pair:
    for site, name in ((primary, "v"), (secondary, "w")):
        site.volume(name)
        if options:
            site.gluster("volume", "set", name, *options)
    pair = Pair(primary, secondary, primary.mount("v"), secondary.mount("w"))
    pair.shell(before)
    if as_root:
        machine.allow_login(primary.hosts[0], secondary.hosts[0])
        session = sessions.StockSession(primary, secondary, "v", "w")
        session.create()
        session.gluster("start")
    else:
        token = secondary.gd2("georep", "invite", "w").stdout.strip()
        assert "arrived intact" in primary.gd2("georep", "create", "v", token).stdout
    return pair


def read_open_changelog(directory: Path) -> bytes:
    with contextlib.suppress(FileNotFoundError):
        return (directory / "CHANGELOG").read_bytes()
    return b""


def write_images(top: Path, count: int) -> None:
    top.mkdir()
    for number in range(count):
        with (top / str(number)).open("wb") as image:
            image.seek(9 * MIB if number % 5 == 0 else 0)
            image.write(random.Random(number).randbytes(14 * MIB - image.tell()))


@pytest.fixture(scope="module")
def sharded() -> Iterator[Pair]:
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        yield connect(primary, secondary, *SHARDED, before=BEFORE)


def test_every_kind_of_change_arrives_without_a_repair(sharded: Pair) -> None:
    assert sharded.differences() == []
    sharded.shell(AFTER)
    write_images(sharded.here / "images", 5)
    assert sharded.differences() == []
    sharded.shell(
        "fallocate -l 1M allocated || true; truncate -s 1M images/1; truncate -s 13M images/1"
    )
    assert sharded.differences() == []
    assert "GEOREP" not in sharded.health()


def test_a_hole_arrives_although_its_name_or_its_time_changes_next(sharded: Pair) -> None:
    sharded.shell(
        "mkdir kept lost; head -c 5M /dev/urandom | tee kept/deleted kept/replaced dated > redated;"
        "ln kept/* lost; touch -r dated time"
    )
    sharded.catch_up()
    sharded.catch_up()  # The search no longer lists the directory that keeps the files.
    punch = "fallocate -p -o 100 -l 1000"
    sharded.shell(
        f"{punch} lost/deleted; rm lost/deleted; {punch} dated; touch -r time dated;"
        f"{punch} lost/replaced; touch new; mv new lost/replaced; {punch} redated; touch -d @9 redated"
    )
    assert sharded.differences() == []


def test_a_check_can_be_scheduled_and_stopped(sharded: Pair) -> None:
    def check(*words: str) -> str:
        return sharded.primary.gd2("georep", "check", "v", *words).stdout

    assert "deep weekly, at 03:00 UTC, with repair" in check("status")
    assert "quick daily, deep monthly" in check("schedule", "quick", "daily", "deep", "monthly")
    assert check("schedule", "off") == "Schedule: off\n"
    sharded.primary.gd2("georep", "config", "v", "change-interval=2")  # The workers restart.
    assert "running" in check("--deep")
    assert "it was stopped" in check("stop")
    sharded.primary.gd2("georep", "config", "v", "--reset", "change-interval")


def test_a_check_finds_damage_that_stops_a_failover_until_it_is_repaired(sharded: Pair) -> None:
    primary, secondary, here, there = sharded
    sharded.shell("mkdir -p 'd/a [b]'; echo 1 > d/lost; echo 2 > d/mode; echo 3 > 'd/a [b]/c\n*'")
    sharded.shell("head -c 6M /dev/urandom > d/image; echo 4 > d/dated")
    sharded.shell("mkdir quiet; head -c 64K /dev/urandom > quiet/linked; ln quiet/linked d/linked")
    sharded.catch_up()
    sharded.shell("touch -d 2003-02-05 d/dated")  # The worker's mount remembers the later time.
    sharded.catch_up()
    code, report = sharded.run("check", "v", "--deep")
    assert (code, report["problems"]) == (0, []), json.dumps(report["problems"])

    writable = secondary.client.directory / "writable"
    writable.mkdir()
    mount = ["glusterfs", "-s", secondary.hosts[0].name, "--volfile-id=w", "--client-pid=-4"]
    secondary.client.run([*mount, writable])
    damaged = secondary.client.path(str(writable)) / "d"
    (damaged / "lost").unlink()
    (damaged / "mode").chmod(0o600)
    (damaged / "extra").mkdir()
    (damaged / "extra/file").write_text("only here")
    (damaged / "a [b]/c\n*").write_text("longer")
    gfid = os.getxattr(here / "d/image", "glusterfs.gfid.string")[:36].decode()
    with secondary.hosts[0].path(f"{machine.BRICKS}/w/.shard/{gfid}.1").open("r+b") as shard:
        shard.write(b"rot")

    refused = primary.gd2("georep", "failover", "v", check=False)
    assert refused.returncode and "gd2 georep repair v" in refused.stderr, refused
    (here / "still-writable").touch()
    code, report = sharded.run("check", "v", "--deep")
    assert code == 1
    assert {problem["path"]: problem["kind"] for problem in report["problems"]} == {
        "/d/lost": "missing",
        "/d/mode": "metadata",
        "/d/extra": "extra",
        "/d/extra/file": "extra",
        "/d/a [b]/c\n*": "size",
        "/d/image": "contents",
    }
    assert "GEOREP_INCOMPLETE" in sharded.health()

    rotten = (there / "d/image").read_bytes()
    assert rotten != (here / "d/image").read_bytes()
    assert sharded.run("repair", "v", "--keep-extra")[1]["kinds"] == {"extra": 2}
    (damaged.parent / trees.KEPT_DIRECTORY / "20010101T000000Z/files").mkdir(parents=True)
    assert sharded.run("repair", "v")[0] == 0
    assert sharded.differences() == []
    first, second = sorted((there / trees.KEPT_DIRECTORY).iterdir())
    assert (first / "files/d/image").read_bytes() == rotten
    assert (first / "files/d/a [b]/c\n*").read_text() == "longer"
    assert stat.S_IMODE((first / "attributes/d/mode").stat().st_mode) == 0o600
    assert (second / "files/d/extra/file").read_text() == "only here"
    assert stat.S_IMODE((there / trees.KEPT_DIRECTORY).stat().st_mode) == 0o700
    (here / "d/lost").rename(here / "d/found")  # This arrives only if the repair kept the gfid.
    # This hole has no record, changes no time, and marks no directory that still has the file.
    sharded.shell("fallocate -p -o 0 -l 8K d/linked; touch d/other; mv d/other d/linked")
    primary.gd2("georep", "failover", "v")
    # The reverse session has just started, so its test file may be on its way.
    assert trees.differences(here, there, TEST_FILE) == []
    assert stat.S_ISREG((there / "d/found").stat().st_mode)


@long
def test_a_hundred_sharded_images_arrive_whole_while_a_busy_one_raises_no_alarm() -> None:
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        pair = connect(primary, secondary, *SHARDED)
        for batch in range(4):
            write_images(pair.here / "images", 25)
            assert pair.differences() == [], batch
            pair.shell("rm -r images")
        pair.shell("head -c 9M /dev/urandom > busy")
        loop = "while :; do dd if=/dev/urandom of=busy bs=4K seek=1500 count=1 conv=notrunc; sleep 0.1; done"
        with subprocess.Popen(
            ["sh", "-c", loop], cwd=pair.here, stderr=subprocess.DEVNULL
        ) as writer:
            try:
                code, report = pair.run("check", "v", "--deep")
            finally:
                writer.kill()
        assert (code, report["problems"]) == (0, [])


@long
def test_growing_the_primary_deletes_nothing_on_the_secondary() -> None:
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        pair = connect(primary, secondary)
        primary.gluster(
            "volume", "add-brick", "v", primary.brick("v2"), primary.brick("v3"), "force"
        )
        primary.gd2("volume", "rebalance", "v", "fix-layout", "start", "--wait")
        pair.shell("for i in $(seq 40); do echo $i > f$i; mv f$i g$i; ln g$i h$i; done")
        assert pair.differences() == []
        primary.gluster("volume", "add-brick", "v", primary.brick("v4"), "force")
        primary.gd2("volume", "rebalance", "v", "fix-layout", "start", "--wait")
        primary.client.run(["umount", primary.client.directory / pair.here.name])
        pair.here.rmdir()
        primary.mount("v")
        pair.shell("for i in $(seq 40); do cat g$i h$i; done")
        assert pair.differences() == []
        primary.gd2("georep", "pause", "v")
        primary.gd2("volume", "rebalance", "v", "start", "--wait")
        primary.gd2("georep", "resume", "v")
        assert pair.differences() == []


@long
def test_renames_and_deletions_arrive_although_a_rebalance_moves_the_files_between_them() -> None:
    each = "for i in $(seq 30); do {}; done".format
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        pair = connect(
            primary,
            secondary,
            *SHARDED,
            before=each("echo $i | tee a$i d$i o$i h$i q$i r$i; mkdir x$i"),
        )
        pair.catch_up()
        primary.gd2("georep", "pause", "v")
        pair.shell(each("mv a$i b$i; echo new > n$i; mv x$i y$i; fallocate -p -l 1 h$i"))
        primary.gluster("volume", "add-brick", "v", primary.brick("v2"), "force")
        primary.gd2("volume", "rebalance", "v", "start", "--wait")
        pair.shell(each("mv b$i c$i; rm d$i; mv n$i o$i; mv y$i z$i"))
        pair.shell(each("echo new > s$i; mv s$i r$i; rm r$i; echo new > t$i; mv t$i q$i"))
        changelogs = primary.hosts[0].path(f"{machine.BRICKS}/v/.glusterfs/changelogs")
        wait_for("the changelog is closed", lambda: b"/q" not in read_open_changelog(changelogs))
        pair.shell(each("rm q$i"))
        primary.gd2("georep", "resume", "v")
        assert pair.differences() == []
        assert "given up" not in primary.gd2("georep", "status", "v").stdout

        primary.gd2("georep", "pause", "v")
        pair.shell(each("fallocate -p -l 2 o$i"))
        leaving = ("volume", "remove-brick", "v", primary.brick("v2"))
        primary.gd2(*leaving, "start", "--wait")
        primary.gd2("georep", "resume", "v")
        primary.gd2(*leaving, "commit")
        assert pair.differences() == []


@pytest.mark.parametrize("as_root", [False, pytest.param(True, marks=long)])
def test_a_file_is_sent_again_if_its_only_write_fails(as_root: bool) -> None:
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        disk = f"{machine.BRICKS}/w"
        secondary.run("mount", "--mkdir", "-t", "tmpfs", "-o", "size=1p", "tmpfs", disk)
        # With a reserve, the brick would soon refuse to open the file, which rsync does notice.
        pair = connect(primary, secondary, "storage.reserve", "0", as_root=as_root)
        pair.catch_up()
        secondary.run("mount", "-o", "remount,size=6m", disk)  # `create` refuses a small secondary.
        filler, copy = f"{disk}/.glusterfs/filler", secondary.hosts[0].path(f"{disk}/f")
        secondary.run("cp", "--sparse=never", "/dev/zero", filler, check=False)
        (pair.here / "f").write_bytes(os.urandom(40_000))

        def has_tried() -> bool:
            return (copy.exists() and copy.stat().st_size > 0) or "No space left" in pair.health()

        wait_for("the worker has tried to send the file", has_tried, 90, every=1.0)
        secondary.run("rm", filler)
        assert pair.differences() == []


@long
def test_files_arrive_whole_after_the_secondary_was_full() -> None:
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        disk = f"{machine.BRICKS}/w"
        secondary.run("mount", "--mkdir", "-t", "tmpfs", "-o", "size=24m", "tmpfs", disk)
        pair = connect(primary, secondary)
        pair.shell("for i in 1 2 3 4; do head -c 8M /dev/urandom > $i; done; echo small > 5")
        wait_for("health names the cause", lambda: "No space left" in pair.health(), 90, every=1.0)
        secondary.run("mount", "-o", "remount,size=42m", disk)
        assert pair.differences() == []

        with secondary.hosts[0].path(f"{disk}/1").open("r+b") as file:
            file.write(b"rot")
        code, report = pair.run("repair", "v")
        assert code == 1 and "cannot keep a copy" in report["problems"][0]["plan"]
        assert secondary.hosts[0].path(f"{disk}/1").read_bytes().startswith(b"rot")
        assert pair.run("repair", "v", "--no-copies")[0] == 0
        assert pair.differences() == []


@long
def test_damage_on_the_secondarys_brick_stays_reported_until_the_advice_repairs_it() -> None:
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        pair = connect(primary, secondary, before="echo intact | tee rots lost; touch -d @9 rots")
        pair.catch_up()
        brick = secondary.hosts[0].path(f"{machine.BRICKS}/w")
        (brick / "rots").write_text("rotten\n")
        assert pair.run("check", "v", "--deep")[0] == 1
        assert "/rots" in pair.health()
        code, report = pair.run("check", "v")
        assert code == 1 and "/rots" in report["incomplete"][0]

        (brick / "lost").unlink()  # Its link in .glusterfs remains, and keeps its gfid in use.
        (left,) = pair.run("repair", "v")[1]["problems"]
        assert left["path"] == "/lost" and "gd2 volume repair" in left["plan"]
        assert (
            secondary.gd2("volume", "check", "w", "--deep", "--wait", check=False).returncode == 1
        )
        secondary.gd2("volume", "repair", "w", "--wait")
        assert pair.run("repair", "v")[0] == 0
        assert pair.differences() == []


@long
def test_a_name_that_the_primary_cannot_look_up_is_reported_and_stops_no_other_file() -> None:
    with pools(GD2RAFT, GD2RAFT, peers=(2, 1)) as (primary, secondary):
        pair = connect(primary, secondary, before="echo 1 > f")
        pair.catch_up()
        primary.gd2("georep", "pause", "v")
        pair.shell("ln f broken; echo 2 > later")
        (copy := primary.hosts[1].path(f"{machine.BRICKS}/v/broken")).unlink()
        copy.touch()
        os.setxattr(copy, "trusted.gfid", os.urandom(16))
        primary.gd2("georep", "resume", "v")
        pair.catch_up()
        assert (pair.there / "later").read_text() == "2\n"
        wait_for("health names it", lambda: "/broken" in pair.health(), 60, every=1.0)


def shuffle_names(directory: Path, chosen: random.Random) -> None:
    """Create, link, rename or delete one of a few names, so that they often collide."""
    one, other = (directory / name for name in chosen.sample("abcd", 2))
    action = chosen.choice(("rename", "rename", "link", "delete")) if one.exists() else "create"
    if action == "create":
        one.write_bytes(chosen.randbytes(9))
    elif action == "delete":
        one.unlink()
    elif action == "rename" or other.exists():
        one.rename(other)
    else:
        other.hardlink_to(one)
    print(f"{directory.name}: {action} {one.name} {other.name}")


@long
def test_names_converge_although_several_workers_replay_their_changes_independently() -> None:
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        primary.gluster("volume", "create", "v", *map(primary.brick, "xyz"), "force")
        primary.gluster("volume", "start", "v")
        secondary.volume("w")
        pair = Pair(primary, secondary, primary.mount("v"), secondary.mount("w"))
        pair.shell("mkdir $(seq 60); for i in $(seq 60); do echo $i | tee $i/a > $i/b; done")
        primary.gd2("georep", "create", "v", secondary.gd2("georep", "invite", "w").stdout.strip())
        pair.catch_up()
        primary.gd2("georep", "pause", "v")
        chosen = random.Random(1)
        for step in range(60 * 10):
            shuffle_names(pair.here / str(step % 60 + 1), chosen)
        primary.gd2("georep", "resume", "v")
        assert not (found := pair.differences()), "\n".join(found)
        for step in range(60 * 10):  # Now the workers see names that are still changing.
            with contextlib.suppress(FileExistsError):  # GlusterFS can meet a stale link file.
                shuffle_names(pair.here / str(step % 20 + 1), chosen)
        assert not (found := pair.differences()), "\n".join(found)
        assert "given up" not in primary.gd2("georep", "status", "v").stdout


@long
@pytest.mark.parametrize("senders", [1, 3], ids=["by the same brick", "by another brick"])
def test_a_write_that_reached_only_some_replicas_of_a_full_secondary_is_repeated(senders) -> None:
    with pools(GD2RAFT, GD2RAFT, peers=(senders, 2)) as (primary, secondary):
        disk = f"{machine.BRICKS}/w"
        for at in (0, 1):
            secondary.run("mount", "--mkdir", "-t", "tmpfs", "-o", "size=6m", "tmpfs", disk, at=at)
        pair = connect(primary, secondary, before="head -c 1100K /dev/urandom > bystander")
        pair.catch_up()
        primary.gd2("georep", "pause", "v")
        pair.shell("head -c 8M /dev/urandom > f; echo x | dd of=bystander conv=notrunc,fsync")
        logs = primary.hosts[0].path(f"{machine.BRICKS}/v/.glusterfs/changelogs")
        wait_for("one batch has both", lambda: read_open_changelog(logs).endswith(b"\n"), 30)
        primary.gd2("georep", "resume", "v")
        wait_for("health names the cause", lambda: "No space left" in pair.health(), 90, every=1.0)
        primary.gd2("georep", "pause", "v")
        copies = {n: [h.path(f"{disk}/{n}") for h in secondary.hosts] for n in ("f", "bystander")}
        for at in (0, 1):
            for paths in copies.values():
                with paths[at].open("r+b") as file:
                    file.seek((at + 1) * MIB // 2)
                    file.write(bytes(4096))
            secondary.run("mount", "-o", "remount,size=20m", disk, at=at)
        if senders > 1:
            primary.gd2("volume", "reset-brick", "v", primary.brick("v"), "start")
        primary.gd2("georep", "resume", "v")

        def has_no_lag() -> bool:
            found = json.loads(primary.gd2("--json", "georep", "status", "v").stdout)
            return found["sessions"][0]["lag_seconds"] == 0

        wait_for("the session has caught up", has_no_lag, 90, every=0.5)
        for name, paths in copies.items():
            assert len({path.read_bytes() for path in (pair.here / name, *paths)}) == 1, name
        assert trees.differences(pair.here, pair.there) == []


@long
def test_a_copy_that_a_full_dispersed_secondary_has_ruined_is_replaced_or_named() -> None:
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        bricks = [f"{machine.BRICKS}/w{number}" for number in range(3)]
        named = [f"{secondary.hosts[0].name}:{brick}" for brick in bricks]
        secondary.gluster("volume", "create", "w", "disperse", "3", *named, "force")
        secondary.gluster("volume", "start", "w")
        primary.volume("v")
        pair = Pair(primary, secondary, primary.mount("v"), secondary.mount("w"))
        pair.shell("mkdir d; head -c 1M /dev/urandom | tee f > d/f; ln f g")
        primary.gd2("georep", "create", "v", secondary.gd2("georep", "invite", "w").stdout.strip())
        pair.catch_up()

        def ruin(path: str) -> None:
            for number, brick in enumerate(bricks):
                secondary.run("truncate", f"--size=+{number * 4096}", f"{brick}/{path}")

        ruin("f")
        pair.shell("echo more >> f; chmod 600 f; mv g h; echo 1 > other")
        assert pair.differences() == []
        assert "GEOREP_INCOMPLETE" not in pair.health()

        # Kill the worker between the removal and the creation.
        ruin("f")
        processes = primary.hosts[0].processes().items()
        workers = [pid for pid, arguments in processes if "worker" in arguments]
        copy = secondary.hosts[0].path(f"{bricks[0]}/f")
        pair.shell("echo again >> f")
        wait_for("the copy is removed", lambda: not copy.exists(), 60)
        machine.kill(primary.hosts[0], workers)
        assert workers and pair.differences() == []

        ruin("d/f")
        secondary.run("chattr", "+i", *(f"{brick}/d" for brick in bricks))
        try:
            pair.shell("echo more >> d/f; for i in $(seq 9); do echo $i > later$i; done")
            pair.catch_up()
            assert all((pair.there / f"later{i}").read_text() == f"{i}\n" for i in range(1, 10))
            wait_for("health names it", lambda: "/d/f" in pair.health(), 60, every=1.0)
        finally:
            secondary.run("chattr", "-i", *(f"{brick}/d" for brick in bricks))
        code, report = pair.run("repair", "v", "--no-copies")
        assert code == 0, report
        assert pair.differences() == []


@long
def test_a_file_that_cannot_be_written_is_named_and_the_key_reads_only_the_volume() -> None:
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        outside = f"{machine.BRICKS}/other"
        secondary.run("sh", "-c", f"mkdir {outside}; echo private > {outside}/file")
        pair = connect(primary, secondary, before=f"mkdir locked; echo 1 > own; ln -s {outside} l")
        pair.catch_up()
        (receiver,) = secondary.hosts[0].path(str(accounts.HOMES)).glob("*/receivers/*")
        (files,) = primary.hosts[0].path("/var/lib/gd2raft/geo-replication").iterdir()
        keys = f"/var/lib/gd2raft/geo-replication/{files.name}"
        source = f"{receiver.parents[1].name}@{secondary.hosts[0].name}:/proc/{receiver.name}/cwd"
        ssh = f"ssh -i {keys}/key -oUserKnownHostsFile={keys}/known_hosts"
        for name, readable in (("own", True), ("l/file", False)):
            copy = f"echo {name} | rsync --files-from=- -e '{ssh}' {source} /run/copy/"
            primary.run("sh", "-c", copy, check=False)
            assert primary.hosts[0].path(f"/run/copy/{name}").exists() == readable

        secondary.run("chattr", "+i", f"{machine.BRICKS}/w/locked")
        try:
            pair.shell("mkdir locked/new; echo 2 > later")
            assert pair.differences() == ["'locked/new' is missing"]
            wait_for("health names it", lambda: "/locked/new" in pair.health(), 60, every=1.0)
        finally:
            secondary.run("chattr", "-i", f"{machine.BRICKS}/w/locked")
        assert pair.run("repair", "v")[0] == 0
        assert pair.differences() == []
        wait_for("health recovers", lambda: "GEOREP" not in pair.health(), 60, every=1.0)


@long
def test_a_sharded_session_of_an_earlier_release_repairs_itself_after_the_upgrade(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    unpack((bench_report.ROOT / "tests/released/0.8.0/commit").read_text().strip(), tmp_path)
    monkeypatch.setenv("PYTHONPATH", f"{tmp_path}:{tmp_path}/cli:{tmp_path}/volgen")
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        pair = connect(primary, secondary, *SHARDED, before="head -c 10M /dev/urandom > image")
        pair.catch_up()
        assert (pair.there / "image").stat().st_size == 0
        monkeypatch.delenv("PYTHONPATH")
        for site in (secondary, primary):
            site.kill_daemon(0)
            site.start_daemon(0)
            site.until_answers(0)
        wait_for("health reports it", lambda: "sharded" in pair.health(), 60, every=1.0)
        wait_for("the repair has run", lambda: "GEOREP" not in pair.health(), 240, every=2.0)
        assert pair.differences() == []


@long
def test_a_root_session_loses_no_shard() -> None:
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        pair = connect(primary, secondary, *SHARDED, as_root=True)
        pair.catch_up()
        pair.shell("for i in $(seq 40); do dd if=/dev/urandom of=$i bs=1M count=14; done")
        assert pair.differences() == []
