"""Kept copies on real bricks. A restore is judged by the bytes in a fresh mount."""

import os
import random
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest
from kit import damage, kept
from kit.checks import make, run, settle
from kit.damage import MIB, SHARD_BYTES, Brick, Vandal
from kit.kept import described, items, restore
from kit.pool import Pool

from bench.rig.damage import edits
from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]

DATA = random.Random(1).randbytes(3 * SHARD_BYTES + 5)
ODD = os.fsdecode(b"odd \xff\n\x1b[31m'name'.txt")


@pytest.fixture(autouse=True)
def _restored(pool: Pool) -> Iterator[None]:
    yield
    pool.restore()


def everywhere(vandal: Vandal) -> list[Brick]:
    return [brick for bricks in vandal.sets for brick in bricks]


def write(file: Path, data: bytes, offset: int = 0) -> None:
    with file.open("wb") as opened:
        opened.seek(offset)
        opened.write(data)
        opened.flush()
        os.fsync(opened.fileno())
    os.setxattr(file, "user.colour", b"green")
    os.chown(file, 1234, 5678)
    file.chmod(0o2750)
    os.utime(file, ns=(10**18, 10**18 + 7))


def fill_tree(top: Path) -> None:
    (top / "inner/empty").mkdir(parents=True)
    for number in range(8):
        write(top / f"inner/{number}", DATA[number : 9000 * number])
    write(top / ODD, b"odd")
    write(top / "large", DATA)
    (top / "link").symlink_to("/etc/passwd")
    os.chown(top / "link", 7, 8, follow_symlinks=False)
    os.mkfifo(top / "pipe")
    os.chown(top / "inner", 1234, 0)
    os.setxattr(top / "inner", "user.tag", b"\0\xff")


def test_what_a_repair_replaced_is_listed_restored_and_purged(pool: Pool) -> None:
    vandal, peer, mount = make(pool, "replica3", "v"), pool[2], pool.mount("v")
    first, second, _ = vandal.sets[0]
    for name in ("ranges.img", "changed", "rotten", "mode"):
        write(mount.path / name, DATA[: 3 * MIB + 9])
    settle(vandal, mount)
    for name in ("ranges.img", "changed"):
        damage.flip(first / name, MIB + 5)
    damage.flip(second / "rotten", 100)
    os.setxattr(second / "rotten", "trusted.bit-rot.bad-file", b"1\0")
    (second / "mode").chmod(0o604)
    wrong = {
        "ranges": (first / "ranges.img").read_bytes(),
        "rotten": (second / "rotten").read_bytes(),
    }
    assert "No kept copies" in peer.gd2_done("volume", "kept", "v").out
    run(pool, "check", "v", "--deep")
    assert run(pool, "repair", "v")["result"] == "consistent"

    found = items(peer, "v")
    assert {path: (item["what"], item["bricks"]) for path, item in found.items()} == {
        "/ranges.img": ("ranges", [first.name]),
        "/changed": ("ranges", [first.name]),
        "/rotten": ("file", [second.name]),
        "/mode": ("attributes", [second.name]),
    }
    assert found["/ranges.img"]["expires"] and found["/ranges.img"]["size"] >= MIB
    notice = until(lambda: kept.findings(peer).get("KEPT_COPIES"), "health counts the copies")
    assert notice and notice["severity"] == "info" and peer.gd2("health").code == 0
    assert "gd2 volume kept v purge --all" in peer.gd2_done("status").prose

    mount = pool.mount("v")
    with (mount.path / "changed").open("r+b") as changed:
        changed.write(b"new")
    peer.gd2_done("--dry-run", "volume", "kept", "v", "restore", "/ranges.img")
    result = restore(peer, "v", "/ranges.img")
    assert (result["restored"], result["notes"]) == ("/ranges.restored.img", [])
    assert restore(peer, "v", "/ranges.img")["restored"] == "/ranges.restored-2.img"
    assert "has changed since" in restore(peer, "v", "/changed")["notes"][0]
    text = peer.gd2_done("volume", "kept", "v", "restore", found["/rotten"]["id"], "--to", "/a/b")
    assert "restored /rotten as /a/b" in text.out
    restore(peer, "v", "/mode", "--to", "/a")
    root = pool.mount("v", 1).path
    original = described(root / "ranges.img")["."]
    assert original[2] == DATA[: 3 * MIB + 9]
    assert described(root / "ranges.restored.img")["."] == (*original[:2], wrong["ranges"], None)
    assert described(root / "a/b")["."] == (*original[:2], wrong["rotten"], None)
    assert (root / "a/mode").stat().st_mode & 0o7777 == 0o604
    assert not list(root.rglob(".gd2-*"))

    assert (
        "deletes 4 items" in peer.gd2_done("--dry-run", "volume", "kept", "v", "purge", "--all").out
    )
    assert peer.gd2("volume", "kept", "v", "purge", "--all", yes=False).code == 1
    peer.gd2_done("volume", "kept", "v", "purge", "/mode", found["/changed"]["id"])
    assert set(items(peer, "v")) == {"/ranges.img", "/rotten"}
    peer.gd2_done("volume", "kept", "v", "purge", "--all")
    assert [list((brick / kept.KEPT).glob("*")) for brick in vandal.sets[0]] == [[], [], []]
    until(lambda: "KEPT_COPIES" not in kept.findings(peer), "the notice is gone")
    events = peer.gd2_done("events", "v").prose
    assert "was restored as /a/b" in events and "were purged: 2 items" in events
    assert "the restore of a kept copy in volume v was started" in events


@pytest.mark.parametrize("layout", ["sharded-2x3", "sharded-arbiter", "disperse42", "disperse21"])
def test_trees_links_and_sparse_files_come_back_as_they_were(pool: Pool, layout: str) -> None:
    vandal, peer, mount = make(pool, layout, "v"), pool[1], pool.mount("v")
    fill_tree(mount.path / "tree")
    write(mount.path / "sparse", DATA[: MIB + 3], 40 * MIB + 1)
    write(mount.path / ODD, b"odd")
    (mount.path / "link").symlink_to("../../outside")
    os.chown(mount.path / "link", 7, 8, follow_symlinks=False)
    settle(vandal, mount)
    names, mount = ("tree", "sparse", ODD, "link"), pool.mount("v")
    before = {name: described(mount.path / name) for name in names}
    mount.detach()
    bricks = everywhere(vandal)
    gfid = damage.gfid_of(next(brick / "sparse" for brick in bricks if (brick / "sparse").exists()))
    for name in names:
        kept.set_aside(bricks, f"/{name}")
    for shard in {file.name for brick in bricks for file in (brick / ".shard").glob(f"{gfid}.*")}:
        kept.set_aside(bricks, f"/.shard/{shard}")

    found = items(peer, "v")
    assert len(found) == len(names) and all(item["last"] for item in found.values())
    assert "\x1b" not in peer.gd2_done("volume", "kept", "v").out
    for path in found:
        assert restore(peer, "v", path)["restored"] == path
    root = pool.mount("v", 2).path
    assert {name: described(root / name) for name in names} == before
    assert (root / "sparse").stat().st_blocks * 512 < 8 * MIB
    assert restore(peer, "v", "/tree")["restored"] == "/tree.restored"


def test_the_ranges_of_a_shard_are_laid_over_the_current_file(pool: Pool) -> None:
    vandal, peer, mount = make(pool, "sharded-2x3", "v"), pool[1], pool.mount("v")
    write(mount.path / "disk.img", DATA)
    settle(vandal, mount)
    bricks = everywhere(vandal)
    gfid = damage.gfid_of(next(b / "disk.img" for b in bricks if (b / "disk.img").exists()))
    shard = next(file for b in bricks if (file := b / f".shard/{gfid}.2").exists())
    damage.flip(shard, MIB + 1)
    wrong = DATA[: 2 * SHARD_BYTES] + shard.read_bytes() + DATA[3 * SHARD_BYTES :]
    run(pool, "check", "v", "--deep")
    assert run(pool, "repair", "v")["result"] == "consistent"
    (item,) = items(peer, "v").values()
    assert item["what"] == "ranges of 1 shard"
    result = restore(peer, "v", item["id"])
    assert (result["restored"], result["notes"]) == ("/disk.restored.img", [])
    root = pool.mount("v").path
    assert ((root / "disk.restored.img").read_bytes(), (root / "disk.img").read_bytes()) == (
        wrong,
        DATA,
    )

    kept.set_aside(bricks, f"/.shard/{gfid}.1", owner="/disk.img", last=True)
    for brick in (brick for brick in bricks if (brick / "disk.img").exists()):
        edits.remove(brick, "/disk.img")
    listing = peer.get("/v1/volumes/v/kept")["items"]
    (orphan,) = (each for each in listing if each["what"] == "1 shard")
    assert "first block" in " ".join(restore(peer, "v", orphan["id"], "--to", "/orphan")["notes"])
    expected = bytes(SHARD_BYTES) + DATA[SHARD_BYTES : 2 * SHARD_BYTES]
    assert (pool.mount("v").path / "orphan").read_bytes() == expected


def test_a_recorded_length_cuts_or_extends_the_copy(pool: Pool) -> None:
    vandal, peer, mount = make(pool, "replica2", "v"), pool[0], pool.mount("v")
    lengths = {"short": 1000, "long": 3 * MIB}
    for name in lengths:
        write(mount.path / name, DATA[:MIB])
    settle(vandal, mount)
    for name, length in lengths.items():
        gfid = damage.gfid_of((brick := vandal.sets[0][1]) / name)
        line = {"file": f"{gfid}.ranges", "offset": 0, "size": 0, "length": length, "last": False}
        kept.note(brick, path=f"/{name}", gfid=gfid, kept="range", **line)
        restore(peer, "v", f"/{name}")
        expected = DATA[:MIB].ljust(length, b"\0")[:length]
        assert (pool.mount("v").path / f"{name}.restored").read_bytes() == expected


def test_an_outdated_fragment_is_kept_whole_if_unverified_data_replaces_it(pool: Pool) -> None:
    vandal, mount = make(pool, "disperse21", "v"), pool.mount("v")
    write(mount.path / "f", DATA[:10_000])
    settle(vandal, mount)
    mount.detach()
    outdated, _, damaged = vandal.sets[0]
    fragment = (outdated / "f").read_bytes()
    os.setxattr(outdated / "f", "trusted.ec.version", bytes(16))
    damage.flip(damaged / "f", 100)
    run(pool, "repair", "v")
    files = (file for file in (outdated.root / ".glusterfs/gd2-kept").rglob("*") if file.is_file())
    assert fragment in [file.read_bytes() for file in files]


def test_too_few_fragments_are_refused(pool: Pool) -> None:
    vandal, peer, mount = make(pool, "disperse42", "v"), pool[1], pool.mount("v")
    fill_tree(mount.path / "tree")
    for name in ("three", "four"):
        write(mount.path / name, DATA[: 2 * MIB + 77])
    settle(vandal, mount)
    bricks = vandal.sets[0]
    kept.set_aside(bricks[:3], "/three")
    kept.set_aside([bricks[n] for n in (0, 2, 4, 5)], "/four")
    kept.set_aside(bricks[:1], "/tree")
    refused = peer.gd2("volume", "kept", "v", "restore", "/three")
    assert refused.code == 1 and "needs 4 fragments" in refused.prose
    restore(peer, "v", "/four", "--to", "/decoded")
    assert "could not be restored" in restore(peer, "v", "/tree", "--to", "/part")["notes"][0]
    root = pool.mount("v").path
    assert (root / "decoded").read_bytes() == DATA[: 2 * MIB + 77]
    assert sorted(os.listdir(root / "part")) == ["inner", "link", "pipe"]


def test_a_restore_stays_within_the_volume_and_chooses_between_bricks(
    pool: Pool, tmp_path: Path
) -> None:
    vandal, peer, mount = make(pool, "replica2", "v"), pool[0], pool.mount("v")
    (mount.path / "d").mkdir()
    write(mount.path / "d/file", b"one")
    settle(vandal, mount)
    first, second = vandal.sets[0]
    (second / "d/file").write_bytes(b"another")
    kept.set_aside((first, second), "/d/file")
    root = pool.mount("v").path
    (root / "d").rmdir()
    (root / "d").symlink_to(tmp_path)
    (root / "target").symlink_to(tmp_path / "target")
    for words in ((), ("--to", "/d/x/y"), ("--to", "/../x"), ("--to", "/.shard/x"), ("--to", "x")):
        assert peer.gd2("volume", "kept", "v", "restore", "/d/file", *words).code == 1, words
    peer.gd2_done("volume", "set", "v", "server.root-squash", "on")
    result = restore(peer, "v", "/d/file", "--to", "/target")
    assert result["restored"] == "/target.restored" and "--source" in result["notes"][0]
    for number, brick in enumerate((first, second)):
        restore(peer, "v", "/d/file", "--to", f"/{number}", "--source", brick.name)
    peer.gd2_done("volume", "set", "v", "server.root-squash", "off")
    root = pool.mount("v").path
    assert [(root / name).read_bytes() for name in "01"] == [b"one", b"another"]
    assert (root / "0").stat().st_uid == 1234 and not list(tmp_path.iterdir())


def test_offline_bricks_are_named_and_a_stopped_volume_can_be_purged(pool: Pool) -> None:
    vandal, peer, mount = make(pool, "replica3", "v"), pool[0], pool.mount("v")
    for name in ("last", "spare"):
        write(mount.path / name, b"data")
    settle(vandal, mount)
    kept.set_aside(vandal.sets[0], "/last", last=True)
    kept.set_aside(vandal.sets[0], "/spare", last=False)
    asked = peer.gd2("volume", "kept", "v", "purge", "--all", yes=False).err
    assert "/last" in asked and "/spare" not in asked
    until(lambda: "3 bricks" in kept.findings(peer).get("KEPT_COPIES", {}).get("what", ""), "usage")
    leaving = ("volume", "remove-brick", "v", "replica", "2", vandal.sets[0][2].name, "force")
    refusal = peer.gd2("--dry-run", *leaving)
    assert refusal.code == 5 and "may exist nowhere else" in refusal.prose, refusal
    peer.gd2_done("--dry-run", *leaving, "accept-loss")
    peer.gd2_done("volume", "stop", "v")
    assert "start" in peer.gd2("volume", "kept", "v", "restore", "/last").err
    pool[2].kill(signal.SIGTERM)
    assert (
        vandal.sets[0][2].name
        in peer.gd2_done("volume", "kept", "v").out.partition("Incomplete")[2]
    )
    partly = peer.gd2("volume", "kept", "v", "purge", "--all", "--keep-last")
    assert partly.code == 1 and vandal.sets[0][2].name in partly.err
    pool[2].start().ready()
    pool.whole()
    found = items(peer, "v")
    assert (len(found["/last"]["bricks"]), found["/spare"]["bricks"]) == (
        3,
        [vandal.sets[0][2].name],
    )
    peer.gd2_done("volume", "start", "v")
    pool.online("v")
    until(lambda: "may exist nowhere else" in peer.gd2(*leaving).prose, "the last copy is named")
    assert len(peer.volumes()["v"]["subvols"][0]["bricks"]) == 3
    assert "may exist nowhere else" in peer.gd2_done(*leaving, "accept-loss").prose


def test_only_last_copies_survive_the_expiry(pool: Pool) -> None:
    vandal, peer, mount = make(pool, "replica2", "v"), pool[0], pool.mount("v")
    lines: dict[str, dict[str, object]] = {"last": {"last": True}, "released": {}}
    lines |= {"old": {"last": False}, "new": {"last": False}}
    for name in lines:
        write(mount.path / name, b"data")
    settle(vandal, mount)
    for name, more in lines.items():
        kept.set_aside(vandal.sets[0], f"/{name}", **more)
        for file in (f for b in vandal.sets[0] for f in (b / kept.KEPT).glob(f"*/*/{name}")):
            age_s = (13 if name == "new" else 15) * 86400
            os.utime(file.parent, (0, file.parent.stat().st_mtime - age_s))
    run(pool, "check", "v")
    until(lambda: set(items(peer, "v")) == {"/last", "/released", "/new"}, "the old copy expires")
    until(lambda: "have expired: 1 item" in peer.gd2_done("events").prose, "an event records it")


def test_twenty_thousand_items_are_listed_and_purged(pool: Pool) -> None:
    vandal, peer = make(pool, "replica2", "v"), pool[2]
    for brick in vandal.sets[0]:
        for number in range(20_000):
            path = f"/{'directory/' * 10}{number}"
            directory = kept.note(brick, path=path, gfid="", kept="file", directory=str(number))
            (directory / str(number)).mkdir()
            (directory / f"{number}/{number}").write_bytes(b"x")
    found = items(peer, "v")
    assert len(found) == 20_000 and all(len(item["bricks"]) == 2 for item in found.values())
    assert peer.gd2_done("--json", "volume", "kept", "v", "purge", "--all").json["count"] == 20_000
    assert items(peer, "v") == {}


def test_a_restore_begins_again_after_its_daemon_has_died(pool: Pool) -> None:
    vandal, mount = make(pool, "replica2", "v"), pool.mount("v")
    write(mount.path / "large", DATA * 12)
    settle(vandal, mount)
    first, second = vandal.sets[0]
    kept.set_aside([second], "/large")
    edits.remove(first, "/large")
    item = items(pool[0], "v")["/large"]["id"]
    pool[0].must("POST", "/v1/volumes/v/kept/restore", {"id": item})
    until(lambda: list(first.root.glob(".gd2-restore-*")), "the restore writes", every=0.005)
    pool[1].kill()
    assert not (first / "large").exists()
    pool[1].start().ready()
    until(lambda: pool[0].get("/v1/volumes/v/kept/restore")["state"] == "done", "it ends", 120)
    root = pool.mount("v").path
    assert os.listdir(root) == ["large"] and (root / "large").read_bytes() == DATA * 12


def test_a_purge_leaves_alone_what_a_running_repair_has_kept(pool: Pool) -> None:
    vandal, peer, mount = make(pool, "replica3", "v"), pool[1], pool.mount("v")
    for name in ("large", "earlier"):
        write(mount.path / name, DATA)
    settle(vandal, mount)
    kept.set_aside(vandal.sets[0], "/earlier")
    damage.flip(vandal.sets[0][0] / "large", 5)
    run(pool, "check", "v", "--deep")
    peer.must("POST", "/v1/volumes/v/repair", {"rate-limit": MIB})
    until(lambda: peer.get("/v1/volumes/v/kept")["count"] == 2, "the repair has kept a range")
    purged = peer.must("POST", "/v1/volumes/v/kept/purge", {"all": True})
    assert purged["count"] == 1 and "running" in purged["incomplete"][0]
    assert run(pool, "check", "v", "status")["result"] == "consistent"
    assert set(items(peer, "v")) == {"/large"}
