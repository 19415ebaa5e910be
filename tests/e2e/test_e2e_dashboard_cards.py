"""The cards of a volume's page in a real browser, with a real check, a real snapshot and a real second site.

With GD2_PICTURES=DIRECTORY the long test saves the overview there as dashboard.png, which the README
shows.
"""

import os
import time
from pathlib import Path

import pytest
from searches import long_only

from bench.common.browser import PHONE, WIDE, Page, open_page
from bench.rig.pool import GD2RAFT, Pool, pools

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]

NAME, DISK = "projects", "/run/disk"


def create_on_btrfs(site: Pool) -> None:
    for host in site.peers:
        (image := host.directory / "disk.img").touch()
        os.truncate(image, 2 << 30)
        host.run(["mkfs.btrfs", "-q", image])
        host.run(["mkdir", DISK])
        host.run(["mount", "-o", "loop", image, DISK])
        host.run(["btrfs", "-q", "subvolume", "create", f"{DISK}/{NAME}"])
    bricks = [f"{host.name}:{DISK}/{NAME}/brick" for host in site.peers]
    site.gd2("volume", "create", NAME, "replica", "3", "arbiter", "1", *bricks, "accept-power-cut")
    site.gd2("volume", "start", NAME)


def submit(page: Page, button: str, field: str, text: str) -> None:
    page.click("button", button)
    page.type(field, text + "\n")


def test_the_cards_show_a_check_a_snapshot_and_a_session_that_were_made_in_the_browser() -> None:
    with pools(GD2RAFT, GD2RAFT, peers=(3, 1)) as (primary, secondary):
        create_on_btrfs(primary)
        (primary.mount(NAME) / "report").write_bytes(os.urandom(1 << 20))
        secondary.volume("backup")
        token = secondary.gd2("georep", "invite", "backup").stdout.strip()
        secret = primary.run("cat", "/var/lib/gd2raft/auth").stdout.strip()
        with primary.hosts[0].network(), open_page() as page:
            page.log_in("127.0.0.1", secret)
            page.click("td a", NAME)
            assert primary.peers[2].name in page.find("td", "arbiter").text
            page.click("button", "Quick check")
            page.click("dialog button.primary")
            page.find("[data-key=Check] .status.ok", "consistent")
            submit(page, "Take a snapshot", "snapname", "before-upgrade")
            page.find("[data-key=Snapshots] td", "before-upgrade")
            submit(page, "Add a secondary", "token", token)
            page.find("[data-key=Geo-replication] h3", "backup")
            page.find("[data-key=Geo-replication] td", "up to date")
            page.find(".head .status.ok", "serving")
            page.resize(PHONE)
            assert page.run("return document.documentElement.scrollWidth") == PHONE


def work_on(mounts: list[Path], seconds: int) -> None:
    """Write and read back files of a few megabytes, in waves, so that a chart has a shape."""
    began = time.monotonic()
    while True:
        second = int(time.monotonic() - began)
        if second >= seconds:
            return
        for number, mount in enumerate(mounts):
            megabytes = 1 + abs((second // 10 + 3 * number) % 10 - 5)
            file = mount / f"part-{second % 40}"
            file.write_bytes(os.urandom(megabytes << 20))
            if number == 0:
                with file.open("rb") as opened:
                    # Otherwise the kernel's cache would answer, and no brick would count a read.
                    os.posix_fadvise(opened.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                    opened.read()
        time.sleep(0.5)


@long_only
def test_the_overview_charts_the_load_on_all_profiled_volumes() -> None:
    with pools(GD2RAFT, GD2RAFT, peers=(3, 1)) as (site, _):
        create_on_btrfs(site)
        bricks = [f"{host.name}:{DISK}/images" for host in site.peers]
        site.gd2(
            "volume", "create", "images", "disperse", "3", *bricks, "force", "accept-power-cut"
        )
        site.gd2("volume", "start", "images")
        for name in (NAME, "images"):
            site.gd2("volume", "profile", name, "start")
        mounts = [site.mount(NAME), site.mount("images")]
        secret = site.run("cat", "/var/lib/gd2raft/auth").stdout.strip()
        with site.hosts[0].network(), open_page() as page:
            page.log_in("127.0.0.1", secret)
            work_on(mounts, 150)
            page.browser.refresh()
            assert "MiB/s" in page.find(".chart", "Throughput").text
            page.find(".bars", site.peers[2].name)
            if directory := os.environ.get("GD2_PICTURES"):
                page.resize(WIDE)
                page.resize(WIDE, int(page.find("[data-key='What has changed']").rect["y"]))
                Path(directory, "dashboard.png").write_bytes(page.browser.get_screenshot_as_png())
