"""Kept copies in pools of their own: on a full disk, from release 0.9.0, and in the dashboard."""

import contextlib
import os
import shlex
from pathlib import Path

import pytest
from kit import damage, kept
from kit.checks import make, run, settle
from kit.damage import MIB
from kit.machine import tmpfs
from kit.old_releases import unpacked, upgrade_all
from kit.pool import MakePool
from releases import RELEASES

from bench.common.browser import PHONE, WIDE, open_page
from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]


def test_health_names_the_commands_that_free_a_full_brick(make_pool: MakePool) -> None:
    pool = make_pool(1, "namespaces").start()
    peer = pool[0]
    with tmpfs(peer.machine, peer.bricks / "small", "size=60m") as disk:
        peer.gd2_done("volume", "create", "v", peer.brick("small/b"), "force")
        peer.gd2_done("volume", "set", "v", "features.shard", "on")
        peer.gd2_done("volume", "set", "v", "features.shard-block-size", "4MB")
        peer.gd2_done("volume", "start", "v")
        pool.online("v")
        mount = pool.mount("v")
        for name, size in (("image", 22 * MIB), ("kept", 34 * MIB)):
            with (mount.path / name).open("wb") as file:
                file.write(os.urandom(size))
                os.fsync(file.fileno())
        mount.detach()
        brick = damage.Brick("", peer.machine.seen(disk) / "b", 0)
        for shard in (brick / ".shard").glob(f"{damage.gfid_of(brick / 'kept')}.*"):
            kept.set_aside([brick], f"/.shard/{shard.name}")
        kept.set_aside([brick], "/kept")
        kept.note(brick, path="/", gfid="", kept="attributes", mode="0755", owner="0:0")
        brick.handle(damage.gfid_of(brick / "image")).unlink()
        (brick / "image").unlink()
        (brick.root.parent / "other").write_bytes(bytes(4 * MIB))
        assert peer.gd2("volume", "check", "v", "--wait").code == 1
        shards = until(lambda: kept.findings(peer).get("ORPHANED_SHARDS_FILL_BRICK"), "shards")
        assert shards
        peer.gd2_done(*shlex.split(shards["command"])[1:])

        assert "No space left" in peer.gd2("volume", "kept", "v", "restore", "/kept").prose
        assert sorted(os.listdir(pool.mount("v").path)) == []
        with contextlib.suppress(OSError), (brick.root.parent / "filler").open("wb", 0) as filler:
            while True:
                filler.write(bytes(4096))
        assert os.statvfs(brick.root).f_bfree == 0
        full = until(lambda: kept.findings(peer).get("KEPT_COPIES_FILL_BRICK"), "kept copies")
        assert full
        peer.gd2_done(*shlex.split(full["command"])[1:])
        assert os.statvfs(brick.root).f_bfree * 4096 >= (34 + 18) * MIB
        assert not {"KEPT_COPIES", "KEPT_COPIES_FILL_BRICK"} & set(kept.findings(peer))
        until(lambda: peer.gd2("health", "--check").code == 0, "the pool is healthy")
        for each in pool.mounts:
            each.detach()
        pool.remove("v")


def test_what_release_0_9_0_kept_is_listed_restored_and_purged(
    make_pool: MakePool, tmp_path_factory: pytest.TempPathFactory
) -> None:
    release = next(each for each in RELEASES if str(each) == "0.9.0")
    pool, old = make_pool(3), unpacked(tmp_path_factory, release)
    new = pool[0].program
    for peer in pool.peers:
        peer.program = [*old, *new]
    vandal, data = make(pool.start().form(), "replica3", "v"), os.urandom(2 * MIB + 5)
    mount = pool.mount("v")
    for name in ("flipped", "short"):
        (mount.path / name).write_bytes(data)
    settle(vandal, mount)
    first = vandal.sets[0][0]
    damage.flip(first / "flipped", 5)
    os.truncate(first / "short", MIB + 100)
    (first / "docs/inner").mkdir(parents=True)
    (first / "docs/inner/file").write_bytes(b"written to the brick")
    wrong = {name: (first / name).read_bytes() for name in ("flipped", "short")}
    tree = kept.described(first / "docs")
    assert pool[0].gd2("volume", "check", "v", "--deep", "--wait").code == 1
    pool[0].must("POST", "/v1/volumes/v/repair", {})
    until(lambda: pool[0].get("/v1/volumes/v/check")["result"] == "consistent", "it is repaired")

    upgrade_all(pool)
    until(lambda: "KEPT_COPIES" in kept.findings(pool[0]), "health counts the copies")
    found = kept.items(pool[1], "v")
    lasting = {path: item["last"] for path, item in found.items()}
    assert lasting == {"/docs": True, "/flipped": False, "/short": False}
    for path in found:
        kept.restore(pool[1], "v", path)
    root = pool.mount("v").path
    assert {name: (root / f"{name}.restored").read_bytes() for name in wrong} == wrong
    assert kept.described(root / "docs") == tree
    pool[1].gd2_done("volume", "kept", "v", "purge", "--all")
    assert os.listdir(first / kept.KEPT) == []


def test_the_dashboard_restores_and_purges(make_pool: MakePool) -> None:
    pool = make_pool(3).start().form()
    vandal, mount = make(pool, "replica3", "v"), pool.mount("v")
    (mount.path / "reports").mkdir()
    for name in ("<b>may.txt", "disk.img"):
        (mount.path / "reports" / name).write_bytes(b"data" * MIB)
    settle(vandal, mount)
    damage.flip(vandal.sets[0][0] / "reports/disk.img", 5)
    run(pool, "check", "v", "--deep")
    run(pool, "repair", "v")
    kept.set_aside(vandal.sets[0], "/reports/<b>may.txt", last=True)
    card, row = "[data-key='Kept copies']", kept.items(pool[0], "v")["/reports/<b>may.txt"]["id"]
    pictures = os.environ.get("GD2_PICTURES")
    with open_page() as page:
        page.log_in(pool[0].address, (pool[0].state / "auth").read_text().strip())
        page.click("td a", "v")
        page.click(f"[data-key='{row}'] button", "Restore")
        page.click("dialog button.primary")
        page.find(f"{card} .status.ok", "restored")
        assert (pool.mount("v").path / "reports/<b>may.txt").read_bytes() == b"data" * MIB
        for width in (PHONE, WIDE) if pictures else ():
            page.picture(Path(str(pictures), f"kept-{width}.png"), width)
        page.click(f"{card} button", "Purge all")
        page.find("dialog li", "/reports/<b>may.txt")
        if pictures:
            Path(pictures, "kept-purge.png").write_bytes(page.browser.get_screenshot_as_png())
        page.type("confirm", "v\n")
        until(lambda: kept.items(pool[0], "v") == {}, "everything is purged")
