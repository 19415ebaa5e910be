"""Servers are retired with `gd2` and with the dashboard. GD2_PICTURES=DIRECTORY saves its scenes."""

import os
from pathlib import Path

import pytest
from kit.devices import all_there, equip, images, write
from kit.pool import NO_SPINNING, MakePool

from bench.common.browser import Page, open_page
from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]


def test_a_zone_is_drained_after_consent_and_leaves_with_one_new_secret(
    make_pool: MakePool,
) -> None:
    pool = equip(make_pool(5).start().form(), "2GiB")
    retired, empty, asked, other, spare = pool.peers  # The first peer leads.
    for peer in (retired, empty):
        asked.gd2_done("peer", "edit", peer.address, "zone", "old")
    members = [peer.address for peer in (retired, asked, other)]
    asked.must(
        "POST", "/v1/volumes", {"name": "v", "size": 1 << 30, "replica": 3, "limit-peers": members}
    )
    asked.must("POST", "/v1/volumes/v/options", {"options": NO_SPINNING})
    asked.must("POST", "/v1/volumes/v/start")
    pool.online("v")
    mount = pool.mount("v", 2)
    texts = write(mount.path, "before")

    refusal = asked.gd2("peer", "detach", "zone", "old")
    assert refusal.code and len(asked.peers()) == 5, refusal.prose
    preview = asked.gd2_done("peer", "drain", "zone", "old", "--dry-run").out
    assert "moves 1 brick (1.0 GiB)" in preview and f"{spare.address}:" in preview
    assert asked.get("/v1/drain")["state"] == "none"

    with (mount.path / "before/f0").open("r+b") as file:
        file.write(texts["before/f0"])
        file.flush()
        declined = asked.gd2("peer", "drain", "zone", "old", yes=False)
        assert declined.code and "/before/f0" in declined.prose
        assert "gd2 peer drain zone old accept v" in declined.prose
        asked.gd2_done("peer", "drain", "zone", "old")
        until(lambda: asked.get("/v1/drain")["staying"] == {"open-files": 1}, "the brick waits")
        assert "DRAIN_BLOCKED" in asked.gd2("health").out
        done = asked.gd2_done("peer", "drain", "zone", "old", "accept", "v", "--wait")
    assert done.out.endswith("Next: gd2 peer detach zone old\n")
    assert not images(retired)

    secret = (asked.state / "auth").read_text()
    asked.gd2_done("peer", "detach", "zone", "old")
    assert len(asked.peers()) == 3
    until(lambda: (asked.state / "auth").read_text() != secret, "the secret is rotated")
    other.kill()
    for pid in other.machine.gluster_processes():
        other.kill_process(pid)
    assert all_there(pool.mount("v", 4).path, texts)


def test_the_dashboard_previews_follows_and_finishes_a_drain(make_pool: MakePool) -> None:
    pool = equip(make_pool(3).start().form(), "2GiB")
    asked, retired, spare = pool.peers
    members = [asked.address, retired.address]
    asked.must(
        "POST", "/v1/volumes", {"name": "v", "size": 1 << 30, "replica": 2, "limit-peers": members}
    )
    asked.must("POST", "/v1/volumes/v/start")
    pool.made("plain", peers=[0, 1], replica=2, started=False)
    with open_page() as page:
        page.log_in(asked.address, (asked.state / "auth").read_text().strip())
        page.click("nav a", "Peers")
        page.click("main button", "Drain peers")
        page.type("peers", retired.address + "\n")
        page.find("dialog", "This moves 1 brick")
        page.find("dialog code", f"{spare.address}:/NEW/PATH")
        picture(page, "drain-preview")
        page.click("dialog button.danger", "Drain")
        page.find("section", "0 of 2 bricks moved and full")
        picture(page, "drain-progress")
        asked.must("DELETE", "/v1/volumes/plain")
        until(lambda: asked.get("/v1/drain")["state"] == "done", "the drain is done", 90.0)
        page.click("main button", f"Detach {retired.address}")
        page.type("confirm", retired.address + "\n")
        until(lambda: len(asked.peers()) == 2, "the peer is detached")


def picture(page: Page, name: str) -> None:
    if directory := os.environ.get("GD2_PICTURES"):
        page.picture(Path(directory, f"{name}.png"))
