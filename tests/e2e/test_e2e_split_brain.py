"""A real split-brain, made by taking away the disk of one brick and then of the other."""

import pytest
from kit.pool import MakePool

from bench.rig.waiting import until

pytestmark = pytest.mark.real


def test_health_reports_a_split_brain_until_latest_mtime_keeps_the_copy_that_was_written_last(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1).start()
    peer = pool[0]
    options = {"cluster.self-heal-daemon": "off", "server.allow-insecure": "off"}
    pool.made("v", peers=[0, 0], replica=2, options=options)
    first, second = peer.brick_directory("v"), peer.brick_directory("v-1")

    def write(text: str) -> None:
        mount = pool.mount("v")
        with (mount.path / "file").open("a") as file:
            file.write(text)
        mount.detach()

    write("both ")
    for away, there, text in ((second, first, "earlier"), (first, second, "later")):
        pid = pool.online("v")[peer.brick(away.name)]
        away.rename(peer.bricks / "away")
        peer.kill_process(pid)
        write(text)
        index = there / ".glusterfs/indices/xattrop"
        until(lambda index=index: len(list(index.iterdir())) > 1, "the other copy is marked")
        (peer.bricks / "away").rename(away)
        peer.must("POST", "/v1/volumes/v/start", {"force-start-bricks": True})

    def reported() -> list[str]:
        found = peer.get("/v1/health")["findings"]
        return [f["command"] for f in found if f["code"] == "SPLIT_BRAIN"]

    # No self-heal daemon runs and nothing is mounted, so GlusterFS itself reports nothing.
    commands = until(reported, "health reports the split-brain", 90, every=0.5)
    assert commands == ["gd2 volume repair v --wait"]
    assert not peer.get("/v1/health")["healthy"]
    peer.gd2_done("volume", "heal", "v", "split-brain", "latest-mtime", "/file")
    assert [(brick / "file").read_text() for brick in (first, second)] == ["both later"] * 2
    until(lambda: not reported(), "it is settled")
