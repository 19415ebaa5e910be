"""The dashboard's dialogs do what they say, in a real browser on real daemons.

GD2_PICTURES=DIRECTORY saves the dialogs there.
"""

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from kit import forms
from kit.disks import LoopDevices
from kit.forms import page_without_script_errors
from kit.peer import Peer
from kit.pool import MakePool

from bench.common.browser import PHONE, WIDE, Page
from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]

SUBMIT = "dialog .buttons button:last-child"
CANCEL = "dialog .buttons button:first-child"
NO_DIALOG = "body:not(:has(dialog))"
FITS = """const box = document.querySelector("dialog"), { left, right } = box.getBoundingClientRect();
  return box.scrollWidth <= box.clientWidth && left >= 0 && right <= innerWidth"""
SUBMIT_AND_CANCEL = """document.querySelector("dialog form").requestSubmit();
  document.querySelector(arguments[0]).click()"""
# The function `tick` of live.js, which returns to the login form, runs once a second.
AFTER_THREE_TICKS = "setTimeout(arguments[0], 3000)"
ASKS_BEFORE_LEAVING = "return !dispatchEvent(new Event('beforeunload', { cancelable: true }))"


@pytest.fixture
def page() -> Iterator[Page]:
    with page_without_script_errors() as opened:
        yield opened


@pytest.fixture
def with_snapshot(make_pool: MakePool) -> Iterator[tuple[Peer, Page]]:
    """Provide a peer with the started volume `v` by size and its snapshot `s`, and a browser."""
    peer = make_pool(1, "namespaces").start()[0]
    LoopDevices([peer]).create("v")
    peer.must("POST", "/v1/volumes/v/start")
    peer.must("POST", "/v1/snapshots", {"volname": "v", "snapname": "s"})
    with peer.machine.network(), page_without_script_errors() as opened:
        log_in(opened, peer)
        opened.browser.get_log("browser")  # Chromium has complained about the step over plain HTTP.
        yield peer, opened


def log_in(page: Page, peer: Peer) -> None:
    page.log_in(peer.address, (peer.state / "auth").read_text().strip())


def scene(page: Page, name: str) -> None:
    for width in (PHONE, WIDE):
        page.resize(width, 700)
        assert page.run(FITS), (name, width)
        if directory := os.environ.get("GD2_PICTURES"):
            Path(directory, f"{name}-{width}.png").write_bytes(page.browser.get_screenshot_as_png())


def states(peer: Peer) -> dict[str, str]:
    return {name: volume["state"] for name, volume in peer.volumes().items()}


def press_escape(page: Page) -> None:
    for kind in ("rawKeyDown", "keyUp"):
        key = {"type": kind, "key": "Escape", "code": "Escape", "windowsVirtualKeyCode": 27}
        page.browser.execute_cdp_cmd("Input.dispatchKeyEvent", key)


def delay_requests(page: Page, latency_ms: int) -> None:
    page.browser.set_network_conditions(offline=False, latency=latency_ms, throughput=1 << 30)


def test_delete_says_that_it_destroys_the_files_after_a_refusal_was_removed(
    with_snapshot: tuple[Peer, Page],
) -> None:
    peer, page = with_snapshot
    peer.must("POST", "/v1/volumes/v/stop")
    page.click("td a", "v")
    page.click(".row > .actions button", "Delete")
    page.type("confirm", "v\n")
    page.find("dialog .wrong", "snapshot")
    scene(page, "delete-refused")

    snapshot = peer.get("/v1/snapshots", volume="v")[0]["snaps"][0]
    peer.must("DELETE", f"/v1/snapshots/{snapshot['id']}")
    page.click(SUBMIT)
    page.find(f"{NO_DIALOG}, dialog .warned")
    assert states(peer) == {"v": "Stopped"}, "the dialog has not said yet that files are destroyed"
    assert "with their files" in page.find("dialog .warned", "This destroys the bricks").text
    scene(page, "delete-destroys")
    page.click(SUBMIT, "Delete")
    page.find(".empty", "no volumes")
    assert states(peer) == {}


def test_restore_advises_stopping_the_volume_only_if_that_helps(
    with_snapshot: tuple[Peer, Page],
) -> None:
    peer, page = with_snapshot
    page.click("td a", "v")
    page.click("td button", "Activate")
    page.submit()
    page.find("td .command", "mkdir -p /mnt/v@s")
    page.click("td button", "Restore")
    assert "stop" in page.find("dialog .wrong").text.lower()
    peer.must("POST", "/v1/volumes/v/stop")
    page.click(SUBMIT, "Check again")
    page.type("confirm", "v")
    page.submit()
    page.find(NO_DIALOG)
    assert "SNAPSHOT_RESTORED" in [event["name"] for event in peer.get("/v1/events")]

    peer.must("POST", "/v1/volumes/v/start")
    peer.must("POST", "/v1/snapshots", {"volname": "v", "snapname": "small"})
    page.click(".actions button", "Grow")
    page.type("size", "1 GiB")
    page.submit()
    page.find(NO_DIALOG)
    page.click("[data-key=Snapshots] tbody tr:first-child button", "Restore")
    assert "stop" not in page.find("dialog .wrong", "cannot be restored in place").text.lower()
    scene(page, "restore-impossible")


def test_the_operator_of_one_volume_is_offered_only_what_that_role_may_do(
    make_pool: MakePool, page: Page
) -> None:
    pool = make_pool(1).start()
    pool.made("v")
    pool[0].must("POST", "/v1/quota/v")
    user = pool[0].must("POST", "/v1/users", {"name": "ann", "role": "operator", "volume": "v"})
    page.log_in(pool[0].address, user["secret"], "ann")
    assert "Peers online" not in page.find(".tiles").text
    page.click("td a", "v")
    assert "Take a snapshot" not in page.find("[data-key=Snapshots]").text
    page.click("button", "Disable quotas")
    page.type("confirm", "v")
    page.submit()
    page.find("button", "Enable quotas")
    assert pool[0].volumes()["v"]["options"].get("features.quota") != "on"


def test_back_closes_a_dialog_and_no_other_volume_is_stopped(
    make_pool: MakePool, page: Page
) -> None:
    pool = make_pool(1).start()
    pool.made("data")
    pool.made("scratch")
    log_in(page, pool[0])
    page.click("td a", "data")
    page.click("a", "All volumes")
    page.click("td a", "scratch")
    page.click(".actions button", "Stop")
    page.type("confirm", "scratch")
    page.browser.back()
    page.browser.back()
    page.find("h1", "data")
    assert page.run("return document.querySelector('dialog[open]')?.innerText") is None
    assert states(pool[0]) == {"data": "Started", "scratch": "Started"}


def test_cancel_works_until_the_change_is_sent_and_is_disabled_afterwards(
    make_pool: MakePool, page: Page
) -> None:
    pool = make_pool(1).start()
    pool.made("v")
    log_in(page, pool[0])
    page.click("td a", "v")
    page.click(".actions button", "Stop")
    page.type("confirm", "v")
    page.run(SUBMIT_AND_CANCEL, CANCEL)
    page.find(NO_DIALOG)

    # A volume that the cancelled dialog had stopped would make this dialog's dry runs fail.
    page.click(".actions button", "Stop")
    page.type("confirm", "v")
    assert states(pool[0]) == {"v": "Started"}
    delay_requests(page, 3000)
    page.click(SUBMIT, "Stop")
    page.find("dialog .outcome", "Working")
    assert not page.find(CANCEL).is_enabled()
    press_escape(page)
    press_escape(page)
    page.browser.back()
    assert page.run("return document.querySelector('dialog').open")
    page.find(NO_DIALOG)
    assert states(pool[0]) == {"v": "Stopped"}


def test_a_dialog_asks_again_if_its_volume_was_replaced(make_pool: MakePool, page: Page) -> None:
    pool = make_pool(1).start()
    pool.made("v")
    log_in(page, pool[0])
    page.click("td a", "v")
    page.click(".actions button", "Stop")
    page.type("confirm", "v")
    pool.remove("v")
    other = {"name": "v", "bricks": [pool[0].brick("other")], "force": True}
    pool[0].must("POST", "/v1/volumes", other)
    pool[0].must("POST", "/v1/volumes/v/start")
    page.click(SUBMIT, "Stop")
    page.find("dialog .warned", "Volume v has changed")
    assert states(pool[0]) == {"v": "Started"}
    scene(page, "changed")
    page.click(SUBMIT, "Stop")
    page.find(NO_DIALOG)
    assert states(pool[0]) == {"v": "Stopped"}


def test_the_form_creates_both_dispersed_layouts(make_pool: MakePool, page: Page) -> None:
    pool = make_pool(6).start().form()
    log_in(page, pool[0])
    for data, redundancy in ((2, 1), (4, 2)):
        name, count = f"ec{data}", data + redundancy
        page.click("nav a", "Volumes")
        page.click("button", "Create a volume")
        page.type("name", name)
        page.click("[name=layout] option", f"Disperse {data} + {redundancy}")
        page.type("bricks", "\n".join(peer.brick(name) for peer in pool.peers[:count]))
        page.click("[name=force]")
        scene(page, name)
        page.submit()
        page.find("h1", name)
        volume = pool[0].volumes()[name]
        found = volume["state"], volume["disperse-count"], volume["disperse-redundancy-count"]
        assert found == ("Started", count, redundancy)


def outlast_the_session(page: Page) -> None:
    page.find("main .note.bad", "session is over")
    page.browser.execute_async_script(AFTER_THREE_TICKS)


def test_an_admin_who_renews_their_own_secret_can_log_in_with_it(
    make_pool: MakePool, page: Page
) -> None:
    peer = make_pool(1).start()[0]
    old = peer.must("POST", "/v1/users", {"name": "ann", "role": "admin"})["secret"]
    page.log_in(peer.address, old, "ann")
    page.click("nav a", "Access")
    page.click("button", "New secret")
    page.click(SUBMIT, "Renew")
    outlast_the_session(page)
    press_escape(page)
    page.browser.back()
    new = page.find("dialog[open] .command code").text
    assert new != old
    scene(page, "secret")
    page.click(SUBMIT, "Done")
    page.find("h1", "Log in")
    page.log_in(peer.address, new, "ann ")
    page.find("header button", "Log out ann")


def test_the_end_of_the_session_leaves_an_open_dialog_and_its_warning(
    make_pool: MakePool, page: Page
) -> None:
    pool = make_pool(1).start()
    pool.made("v")
    secret = pool[0].must("POST", "/v1/users", {"name": "ann", "role": "admin"})["secret"]
    page.log_in(pool[0].address, secret, "ann")
    page.click("td a", "v")
    page.click("button", "Schedule")
    page.type("daily", "2\n")
    warning = page.find("dialog[aria-label='Done, with warnings'] .warned", "snapshot").text
    pool[0].must("POST", "/v1/users/ann/renew")
    outlast_the_session(page)
    assert page.find("dialog[open] .warned").text == warning
    page.click(SUBMIT, "Close")
    page.find("h1", "Log in")


@pytest.mark.long
def test_a_page_follows_its_users_role_and_a_logout_holds_on_every_peer(
    make_pool: MakePool, page: Page
) -> None:
    first, second = make_pool(2).start().form().peers
    secret = first.must("POST", "/v1/users", {"name": "ann", "role": "admin"})["secret"]
    page.log_in(second.address, secret, "ann")
    page.click("nav a", "Access")
    first.must("POST", "/v1/users/ann", {"role": "operator"})
    page.find("#app:not(:has(nav [href='#/access'])) .verdict")

    second.kill()
    page.click("header button", "Log out")
    page.find("dialog h2", "You are still logged in")
    page.click(SUBMIT, "Close")
    second.start().ready()
    until(lambda: second.status["quorum"], "the pool has its quorum again")

    cookie = {"Cookie": f"gd2raft={page.browser.get_cookie('gd2raft')['value']}"}

    def status_of_change(peer: Peer) -> int:
        with contextlib.closing(peer.connection()) as connection:
            connection.request("POST", "/v1/health/mutes/BRICK_FULL", headers=cookie)
            return connection.getresponse().status

    assert status_of_change(first) == 204
    page.click("header button", "Log out")
    page.find("h1", "Log in")
    assert [status_of_change(peer) for peer in (second, first)] == [401, 401]


@pytest.mark.long
def test_usage_and_the_audit_trail_show_the_apis_figures(make_pool: MakePool, page: Page) -> None:
    pool = make_pool(1).start()
    pool.made("v")
    for number in range(55):
        pool[0].must("POST", "/v1/health/mutes/BRICK_FULL", {"seconds": 100 + number})
    pool[0].must("POST", "/v1/volumes/v/options", {"options": {"user.note": "<b>first</b>"}})
    pool[0].must("POST", "/v1/volumes/v/options", {"options": {"user.note": "second"}})
    log_in(page, pool[0])
    page.click("nav a", "Volumes")
    page.click("main a", "Usage and growth")
    assert "never" in page.find("tr[data-key=v]:has(.space)", "not known yet").text
    forms.scene(page, "usage")
    page.click("nav a", "Events")
    page.click("main a", "Audit trail")
    assert "<b>first</b>" in page.find("tbody tr:first-child", "second").text
    forms.scene(page, "audit")
    page.click(".pager button", "Older")
    page.find("tbody", "created")
    page.type("volume", "v")
    page.find("tbody:not(:has(tr:nth-child(5))) tr:first-child", "second")


@pytest.mark.long
def test_a_peer_that_joins_a_zone_is_not_drained_or_detached_by_an_open_dialog(
    make_pool: MakePool, page: Page
) -> None:
    first, *old, late = make_pool(4).start().form().peers

    def move(peer: Peer, zone: str) -> None:
        first.must("POST", f"/v1/peers/{peer.id}", {"zone": zone})

    def confirm_after_the_zone_has_grown() -> None:
        move(late, "old")
        page.click(SUBMIT)
        page.find("dialog .wrong", "Zone old has changed")
        page.click(CANCEL)
        move(late, "new")

    for peer in old:
        move(peer, "old")
    log_in(page, first)
    forms.visit(page, "peers")
    page.find("[data-key=Zones]", "old")
    page.click("button", "Drain peers")
    page.click("[name=zone] option", "old")
    page.click(SUBMIT, "Preview")
    page.find("[data-form=drain-start]")
    page.wait_for_dialog()
    confirm_after_the_zone_has_grown()
    assert first.get("/v1/drain")["state"] == "none"

    first.must("POST", "/v1/drain", {"zone": "old"})
    page.click("button", "Detach zone old")
    page.find("dialog", "This removes 2 peers")
    page.type("confirm", "old")
    confirm_after_the_zone_has_grown()
    assert len(first.peers()) == 4

    page.click("button", "Detach zone old")
    forms.Forms(page).submit("zone-detach", confirm="old")
    assert {peer["id"] for peer in first.peers()} == {first.id, late.id}


@pytest.mark.long
def test_an_open_dialog_does_not_give_a_demoted_user_the_old_role_back(
    make_pool: MakePool, page: Page
) -> None:
    pool = make_pool(1).start()
    peer = pool[0]
    pool.made("v", started=False)
    peer.must("POST", "/v1/users", {"name": "ann", "role": "admin"})
    log_in(page, peer)
    page.click("nav a", "Access")
    page.click("td button", "Change")
    page.click("[name=volume] option", "Only v")
    peer.must("POST", "/v1/users/ann", {"role": "viewer"})
    page.click(SUBMIT, "Save")
    page.find("dialog .wrong", "User ann has changed")
    assert peer.get("/v1/users") == [{"name": "ann", "role": "viewer"}]

    page.click(CANCEL)
    page.find("[data-key=ann]", "viewer")
    forms.Forms(page).send("user-change", "Change", volume="v")
    assert peer.get("/v1/users") == [{"name": "ann", "role": "viewer", "volume": "v"}]


@pytest.mark.long
def test_the_browser_asks_before_it_leaves_a_page_that_shows_a_secret(
    make_pool: MakePool, page: Page
) -> None:
    log_in(page, make_pool(1).start()[0])
    page.click("nav a", "Access")
    page.click("button", "Add a user")
    assert not page.run(ASKS_BEFORE_LEAVING)
    page.type("name", "ann\n")
    page.find("dialog .command code")
    assert page.run(ASKS_BEFORE_LEAVING)
    page.click(SUBMIT, "Done")
    page.find(NO_DIALOG)
    assert not page.run(ASKS_BEFORE_LEAVING)


@pytest.mark.long
def test_the_admin_of_one_volume_is_not_offered_to_restore_or_delete_a_snapshot(
    with_snapshot: tuple[Peer, Page],
) -> None:
    peer, page = with_snapshot
    user = peer.must("POST", "/v1/users", {"name": "ann", "role": "admin", "volume": "v"})
    page.click("header button", "Log out")
    page.find("h1", "Log in")
    page.log_in(peer.address, user["secret"], "ann")
    page.browser.get_log("browser")  # Chromium has complained about the step over plain HTTP.
    page.click("td a", "v")
    assert page.find("[data-key=Snapshots] td .actions").text == "Activate"
