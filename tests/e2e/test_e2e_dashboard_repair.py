"""The dashboard's Repair button in a real browser, with real damage.

With GD2_PICTURES=DIRECTORY the dialog is saved there.
"""

import os
from pathlib import Path

import pytest
from kit import damage, kept
from kit.checks import make, run, settle
from kit.pool import MakePool

from bench.common.browser import PHONE, WIDE, Page, open_page

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]

MARKUP = "/d/<img src=x onerror=alert(1)><b>may.txt"
FITS = """const box = document.querySelector("dialog"), { left, right, top, bottom } = box.getBoundingClientRect();
  const button = box.querySelector(".buttons").getBoundingClientRect();
  return box.scrollWidth <= box.clientWidth && left >= 0 && right <= innerWidth && top >= 0
    && bottom <= innerHeight && button.bottom <= bottom && box.scrollTop === 0"""


def assert_dialog_fits(page: Page) -> None:
    for width in (PHONE, WIDE):
        page.resize(width, 800)
        if directory := os.environ.get("GD2_PICTURES"):
            Path(directory, f"repair-{width}.png").write_bytes(page.browser.get_screenshot_as_png())
        assert page.run(FITS), width


def test_the_dashboard_shows_the_plan_of_a_repair_and_carries_it_out(make_pool: MakePool) -> None:
    pool = make_pool(3).start().form()
    vandal, mount = make(pool, "replica3", "v"), pool.mount("v")
    (mount.path / "d").mkdir()
    for path in (MARKUP, "/d/orphan", "/d/sound", "/d/undecided"):
        (mount.path / path[1:]).write_bytes(os.urandom(50_000))
    data = (mount.path / MARKUP[1:]).read_bytes()
    settle(vandal, mount)
    (bricks,) = vandal.sets
    gfid = damage.gfid_of(bricks[0] / "/d/orphan")
    damage.flip(bricks[0] / MARKUP, 5)
    for offset, brick in enumerate(bricks[1:]):
        damage.flip(brick / "/d/undecided", offset)
    undecided = [(brick / "/d/undecided").read_bytes() for brick in bricks]
    vandal.foreign()
    vandal.orphan()
    assert run(pool, "check", "v", "--deep")["problem-count"] == 4

    with open_page() as page:
        page.log_in(pool[0].address, (pool[0].state / "auth").read_text().strip())
        page.click("td a", "v")
        page.resize(PHONE, 800)
        page.click("[data-key=Check] button", "Repair")
        text = page.find("dialog", "Repair v").text
        assert_dialog_fits(page)
        assert "4 actions" in text
        given_up, actions, left = page.run(
            "return [...document.querySelectorAll('dialog ul')].map((list) =>"
            " [...list.querySelectorAll('strong')].map((path) => path.textContent).sort())"
        )
        assert actions == [MARKUP, "/d/foreign", f"<gfid:{gfid}>"]
        assert (given_up, left) == ([f"<gfid:{gfid}>"], ["/d/undecided"])
        assert "`" not in text and not page.run(
            "return document.querySelector('dialog :is(img, b)')"
        )
        page.click("dialog button.danger", "Repair")
        page.find("[data-key=Check] p", "has fixed 3 problems and left 1")

    for brick in bricks:
        assert (brick / MARKUP).read_bytes() == data
        assert (brick / "/d/foreign").read_bytes() == b"written to the brick"
        assert not brick.handle(gfid).exists()
    assert [(brick / "/d/undecided").read_bytes() for brick in bricks] == undecided
    assert [item["last"] for item in kept.items(pool[0], "v").values()].count(True) == 1
