"""An export from before a change of bricks never makes a former copy count."""

import subprocess
from pathlib import Path

import pytest
from kit import stale_copies as copies
from kit.backups import findings, power_off
from kit.pool import NO_SPINNING, MakePool, Pool
from kit.recovery import done, offline, recover

from bench.rig.waiting import until
from gd2raft.gluster.restored_bricks import brick_list_file

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]


def wait_until_listed(witness: Path, brick: Path) -> None:
    def is_listed() -> bool:
        found = brick_list_file.read(str(witness))
        return found is not None and any(each.path == str(brick) for each in found.bricks())

    until(is_listed, f"{witness} lists {brick}")


def reinstall(pool: Pool, export: Path) -> None:
    first, second = pool.peers
    power_off(first, second)
    for peer in pool.peers:
        peer.state.rename(peer.directory / "lost-state")
    done(offline(first, "cluster", "restore", export, "as", first.address, "config", first.config))
    first.start().ready()
    done(recover(second, "follow", first.state / "recovered-pool.json", "as", second.address))
    second.start().ready()
    pool.whole()


def test_volumes_are_held_until_they_have_their_real_bricks(
    make_pool: MakePool, tmp_path: Path
) -> None:
    pool = make_pool(2).start().form()
    first, second = pool.peers
    replicated = copies.filled(pool, "rep", replica=2)
    pool.made("dist", peers=[0])
    pool.made("same", peers=[1])
    export = tmp_path / "pool.export"
    first.gd2_done("cluster", "export", export)

    moved = (first.brick("rep"), first.brick("moved"))
    first.gd2_done("volume", "replace-brick", "rep", *moved, "commit", "force")
    first.gd2_done("volume", "heal", "rep", "--wait")
    copies.change(replicated)
    first.gd2_done("volume", "add-brick", "dist", second.brick("dist"), "force")
    spread = {f"dir/{number}": str(number) for number in range(20)}
    root = pool.mount("dist").path
    (root / "dir").mkdir()
    for name, text in spread.items():
        (root / name).write_text(text)
    wait_until_listed(second.brick_directory("rep"), first.brick_directory("moved"))
    wait_until_listed(first.brick_directory("dist"), second.brick_directory("dist"))
    for mount in pool.mounts:
        mount.detach()

    reinstall(pool, export)

    def outdated() -> dict[str, dict[str, str]]:
        found = first.get("/v1/health")["findings"]
        return {f["command"].split()[-1]: f for f in found if f["code"] == "BRICKS_OUTDATED"}

    until(lambda: outdated().keys() == {"rep", "dist"}, "health reports both volumes")
    assert f"it got {moved[1]} and it gave up {moved[0]}" in outdated()["rep"]["what"]
    for name in ("rep", "dist"):
        until(lambda n=name: not any(b["online"] for b in pool.brick_status(n)), f"{name} is held")
    pool.online("same")
    assert first.gd2("volume", "restore-bricks", "same").code
    removal = first.gd2("volume", "remove-brick", "rep", "replica", "1", moved[0], "force")
    assert removal.code and "restore-bricks rep" in removal.prose

    for name in ("rep", "dist"):
        first.gd2_done("volume", "restore-bricks", name)
    assert set(pool.online("rep")) == {moved[1], second.brick("rep")}
    pool.online("dist")
    assert copies.files(pool.mount("rep").path) == copies.NEW
    assert copies.files(pool.mount("dist").path) == spread
    assert copies.files(first.brick_directory("rep")) == copies.OLD
    assert not {"BRICKS_OUTDATED", "BRICK_STALE"} & findings(first).keys()


def test_an_adopted_brick_and_a_renamed_volume_return_to_their_latest_files(
    make_pool: MakePool, tmp_path: Path
) -> None:
    pool = make_pool(2).start().form()
    first, second = pool.peers
    for name in ("moved", "renamed"):
        copies.filled(pool, name, NO_SPINNING, peers=[0])
        pool.mounts[-1].detach()
    export = tmp_path / "pool.export"
    first.gd2_done("cluster", "export", export)

    pool.remove("renamed")
    create_later = ("volume", "create", "later", first.brick("renamed"), "--reuse-bricks", "force")
    first.gd2_done(*create_later)
    first.gd2_done("volume", "stop", "moved")
    subprocess.run(
        ["cp", "-a", *(peer.brick_directory("moved") for peer in pool.peers)], check=True
    )
    former, current = first.brick("moved"), second.brick("moved")
    first.gd2_done("volume", "adopt-brick", "moved", former, current)
    first.gd2_done("volume", "start", "moved")
    copies.change(pool.mount("moved").path)
    pool.mounts[-1].detach()
    # The brick has no witness, so only its former directory can tell that it is outdated.
    first.gd2_done("volume", "stop", "moved")
    refused = first.gd2("volume", "adopt-brick", "moved", current, former)
    assert refused.code and "holds a stale copy" in refused.prose

    reinstall(pool, export)
    until(lambda: current in findings(first)["BRICKS_OUTDATED"]["what"], "the volume is held")
    first.gd2_done("volume", "restore-bricks", "moved")
    assert set(pool.online("moved")) == {current}
    assert copies.files(pool.mount("moved").path) == copies.NEW

    until(lambda: "--reuse-bricks" in findings(first)["BRICK_OFFLINE"]["do"], "health has advice")
    pool.remove("renamed")
    first.gd2_done(*create_later)
    first.gd2_done("volume", "start", "later")
    assert copies.files(pool.mount("later").path) == copies.OLD
