"""The dashboard's dialogs, events and manual in a real browser, on real daemons.

GD2_PICTURES=DIRECTORY saves the scenes there.
"""

import pytest
from kit.forms import scene
from kit.pool import MakePool, Pool

from bench.common.browser import Page, open_page
from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]

MARKUP = "<b>rack</b>"
SUBMIT = "dialog .buttons button:last-child"
FORM_HINT = """
  const [hint, has_force] = arguments;
  return import(new URL("hints.js", document.scripts[0].src)).then((m) => m.form_hint(hint, has_force));
"""


def test_the_forms_add_a_peer_show_warnings_and_name_only_their_own_controls(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start()
    with open_page() as page:
        page.log_in(pool[0].address, (pool[0].state / "auth").read_text().strip())
        for part in (
            *(add_peers, maintain_a_zone),
            *(see_a_warning_before_the_change, read_the_hints, see_a_warning_after_the_change),
            *(see_repeats_folded, set_up_shares, read_the_manual),
        ):
            part(page, pool)
        assert [
            each for each in page.browser.get_log("browser") if each["source"] != "network"
        ] == []


def add_peers(page: Page, pool: Pool) -> None:
    page.click("nav a", "Peers")
    for peer in pool.peers[1:]:
        page.click("main button", "Add a peer")
        page.type("zone", MARKUP)
        page.type("address", peer.address + "\n")
        page.find("td", peer.address)
        page.find("body:not(:has(dialog))")
    pool.whole()
    leader = next(peer for peer in pool.peers if peer.id == pool[0].status["leader"])
    page.find("tr:has(.status.busy)", f"{leader.address} leader")
    page.find("td", MARKUP)
    scene(page, "peers")


def maintain_a_zone(page: Page, pool: Pool) -> None:
    page.find("[data-key=Zones] td", "the quorum")
    page.click("[data-key=Zones] button", "Enter")
    page.click(SUBMIT)
    page.find(".wrong", "cannot be stopped now")
    page.click("dialog button", "Cancel")
    pool[0].must("POST", f"/v1/peers/{pool[2].id}", {"zone": "rack2"})
    page.click("[data-key=Zones] [data-key=rack2] button", "Enter")
    page.click(SUBMIT)
    page.find("[data-key=Zones] [data-key=rack2] .status", "maintenance")
    scene(page, "zones")
    page.click("[data-key=Zones] [data-key=rack2] button", "Exit")
    page.click(SUBMIT)
    page.find("[data-key=Zones] [data-key=rack2] .status", "online")


def see_a_warning_before_the_change(page: Page, pool: Pool) -> None:
    def quorum_type() -> str | None:
        return pool[0].volumes()["v"]["options"].get("cluster.quorum-type")

    bricks = [peer.brick("<b>") for peer in pool.peers]
    volume = {"name": "v", "replica": 3, "bricks": bricks, "force": True}
    pool[0].must("POST", "/v1/volumes", volume)
    pool[0].must("POST", "/v1/volumes/v/start")
    pool[0].must("POST", "/v1/volumes/v/options", {"options": {"cluster.quorum-count": "3"}})
    page.click("nav a", "Overview")
    page.find(".bars", pool[2].address)
    page.click("td a", "v")
    page.click("button", "Set an option")
    page.type("key", "cluster.quorum-type")
    page.type("value", "fixed\n")
    assert bricks[0] in page.find("dialog .warned", "has no failover").text
    scene(page, "warning-before")

    # A confirmation never applies to values that were edited after the warning.
    page.type("value", "fixed")
    page.find("dialog:not(:has(.warned))")
    page.click(SUBMIT, "Set")
    page.find(SUBMIT, "Set anyway")
    page.click("dialog button", "Cancel")
    assert quorum_type() is None

    page.click("button", "Set an option")
    page.type("key", "cluster.quorum-type")
    page.type("value", "fixed\n")
    page.click(SUBMIT, "Set anyway")
    page.find("body:not(:has(dialog)) td", "fixed")  # The warning is not repeated.
    assert quorum_type() == "fixed"


def see_a_warning_after_the_change(page: Page, pool: Pool) -> None:
    """Schedule snapshots on a file system that has none, which a dry run does not notice."""
    page.click("button", "Schedule")
    page.type("daily", "2\n")
    page.find("dialog[aria-label='Done, with warnings']", "snapshot")
    scene(page, "warning-after")
    page.click(SUBMIT, "Close")


def read_the_hints(page: Page, pool: Pool) -> None:
    page.click("button", "Grow")
    page.type("bricks", "\n".join(f"{peer.address}:/gd2-{peer.id}" for peer in pool.peers))
    page.click(SUBMIT)
    advice = page.find(".wrong:has(.advice)", "root partition").text.splitlines()[-1]
    assert advice == "Use a separate file system, or tick “Force”."
    page.click("dialog button", "Cancel")
    without_checkbox = page.run(FORM_HINT, "bring them online, or add `force`", False)
    assert without_checkbox == "bring them online, or run the `gd2` command with `force`"


def see_repeats_folded(page: Page, pool: Pool) -> None:
    for name in "abc":
        refused = pool[0].call("POST", "/v1/snapshots", {"volname": "v", "snapname": name})
        assert (refused.status, refused.code) == (400, "step-failed"), refused.message
    page.click("nav a", "Events")
    line = page.find(".events li", "A snapshot of volume v could not be taken\n").text
    assert "3 times since" in line
    scene(page, "events")


def set_up_shares(page: Page, pool: Pool) -> None:
    """Check that the form reaches the command. tests/deploy has the machines that can serve SMB."""
    page.click("nav a", "Shares")
    page.click("button", "Set up SMB")
    page.type("addresses", MARKUP + "\n")
    page.find(".wrong", MARKUP)
    scene(page, "share-setup")
    page.click("dialog button", "Cancel")


def read_the_manual(page: Page, pool: Pool) -> None:
    page.click("nav a", "Health")
    page.find("h1", "Health")
    page.click("nav a", "Overview")
    page.find(".bars")
    scene(page, "overview")
    page.click("footer a", "Help")
    page.find(".manual h1", "The dashboard")
    until(lambda: page.find(".manual img").get_property("naturalWidth"), "the picture is loaded")
    scene(page, "manual")
    page.click(".manual a[href$='security.md#users-and-roles']")
    page.find(".manual table")
    assert abs(page.find("#manual-users-and-roles").rect["y"] - page.run("return scrollY")) < 50
    scene(page, "manual-security")
    page.click("nav a", "Manual")
    page.find(".manual a[href='#/manual/docs/install.md']")
