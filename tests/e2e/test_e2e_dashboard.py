"""The dashboard in a real browser, on real daemons, as an operator uses it.

GD2_PICTURES=DIRECTORY saves every scene there: wide and on a phone, light and dark.
"""

import signal
import time

import pytest
from kit.forms import scene
from kit.pool import MakePool, Pool
from searches import long_only

import gd2raft
from bench.common.browser import Page, open_page
from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]

NAME = "research_archive_of_the_department_of_computational_biology_2026"
MARKUP = "<b>\"rack\"&'7'</b>"
SHORT_SLOTS = """
from gd2raft.observe.bricks import brick_history
from gd2raft.rest.ui import history
brick_history.SLOT_S = history.SLOT_S = 1.0
"""
NOTE_WHEN_RED = """
  window.red_at = null;
  const events = () => document.querySelectorAll(".events li.warn").length, before = events();
  new MutationObserver((_, observer) => {
    if (!document.querySelector("td .status.bad") || events() === before) return;
    window.red_at = Date.now() / 1000;
    observer.disconnect();
  }).observe(document.body, { subtree: true, childList: true, attributes: true });
"""
SPACE_USED = """
  return import(new URL("parts.js", document.scripts[0].src)).then((m) =>
    m.space({ capacity: 1000, used: 855, free: 95 }).firstChild.ariaLabel.split(":")[0]);
"""
HEAL_TOTAL = """
  const volume = { subvols: [[0, 1, 2], [3, 4, 5]].map((ids) => ({ bricks: ids.map((id) => ({ id })) })) };
  const heals = [5, null, 5, 2, 2, 0].map((entries, id) => ({ info: { id }, entries }));
  return import(new URL("volume.js", document.scripts[0].src)).then((m) => m.heal_total(volume, heals));
"""


def test_an_operator_follows_an_incident_in_the_dashboard(make_pool: MakePool) -> None:
    pool = make_pool(3)
    for peer in pool.peers:
        peer.altered(SHORT_SLOTS, after_imports=True)
    pool.start()
    with open_page() as page:
        for part in (
            *(log_in, create, see_the_past, lose_a_brick, start_a_stopped_brick),
            *(configure, see_a_peer, grow, delete, manage_access, lose_the_quorum),
        ):
            part(page, pool)
        wrong = [line for line in page.browser.get_log("browser") if line["source"] != "network"]
        assert wrong == [], "our scripts, or what the page's policy forbids"


@long_only
def test_a_wide_volume_lists_its_bricks_in_pages_and_an_offline_one_first(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1).start()
    bricks = [pool[0].brick(f"part-{number:02}") for number in range(32)]
    pool[0].must("POST", "/v1/volumes", {"name": "wide", "bricks": bricks, "force": True})
    pool[0].must("POST", "/v1/volumes/wide/start")
    pool[0].kill_process(pool.online("wide")[bricks[-1]], signal.SIGTERM)
    with open_page() as page:
        page.log_in(pool[0].address, (pool[0].state / "auth").read_text().strip())
        page.click("td a", "wide")
        assert "part-31" in page.find("tbody tr:first-child", "offline").text
        scene(page, "wide")
        page.click(".pager button", "Next")
        page.find("tbody tr:first-child", "part-29")
        page.find(".pager", "Page 2 of 2")


def test_a_volume_gets_a_group_at_its_creation_and_later(make_pool: MakePool) -> None:
    peer = make_pool(1).start()[0]
    with open_page() as page:
        page.log_in(peer.address, (peer.state / "auth").read_text().strip())
        page.click("nav a", "Volumes")
        page.click("button", "Create a volume")
        page.click("[name=group] option", "read-mostly")
        page.click("[name=force]")
        scene(page, "create-with-group")
        submit(page, name="site", bricks=peer.brick("b"))
        page.find(".command", "negative-timeout=2")
        scene(page, "read-mostly")
        page.click("button", "Apply a group")
        page.click("[name=group] option", "multi-client-locking")
        submit(page)
        page.find(".command", "direct-io-mode=enable")


def log_in(page: Page, pool: Pool) -> None:
    page.open(pool[0].address)
    page.type("secret", "wrong")
    page.click("button", "Log in")
    page.find(".outcome.wrong", "incorrect")
    scene(page, "login")
    page.log_in(pool[0].address, (pool[0].state / "auth").read_text().strip())
    page.find(".verdict.ok")
    assert page.run("return document.cookie") == ""
    scene(page, "empty")
    others = [{"addresses": [peer.address], "zone": MARKUP} for peer in pool.peers[1:]]
    pool[0].must("POST", "/v1/cluster/peers", {"peers": others})
    page.find(".events li", f"{pool[1].address}, {pool[2].address}")
    pool.whole()


def create(page: Page, pool: Pool) -> None:
    page.click("nav a", "Volumes")
    page.click("button", "Create a volume")
    page.type("name", NAME)
    layouts = page.find("[name=layout]").text
    assert "Replica 3" in layouts and "4 + 2" not in layouts, "three peers cannot hold six bricks"
    page.find(".pick option", " free)")
    assert page.find("[name=bricks]").get_property("value").count(f"/{NAME}") == 3
    scene(page, "create-suggested")
    page.type("bricks", "\n".join(pool[0].brick(name) for name in "abc"))
    page.click("dialog button.primary")
    page.find(".outcome.wrong", "tick “Force”")
    page.type("bricks", "\n".join(peer.brick("b") for peer in pool.peers))
    page.click("[name=force]")
    scene(page, "create")
    submit(page)
    page.find(".head .status.ok", "serving")
    page.click("nav a", "Overview")
    pool[0].must("POST", f"/v1/volumes/{NAME}/options", {"options": {"user.note": MARKUP}})
    page.find(".events li", MARKUP)
    page.find(".verdict.ok")
    page.find(".tile", "Space for files")
    page.find("td .space", " of ")
    scene(page, "well")
    pool[0].gd2_done("cluster", "set", "rest.plain-http", "on")
    acknowledge_a_notice(page)
    assert page.run(SPACE_USED) == "90 %", "as df says it"
    page.click("nav a", "Events")
    page.find(".events time", time.strftime("%Y"))
    scene(page, "events")


def acknowledge_a_notice(page: Page) -> None:
    page.click(".finding a", "PLAIN_HTTP")
    page.click("button", "Acknowledge")
    page.click("dialog button.primary")
    page.find("[data-key=Acknowledged]", "plain HTTP")
    scene(page, "acknowledged")
    page.click("button", "Show again")
    page.click("dialog button.primary")
    page.find("h2", "Found now: 1")


def see_the_past(page: Page, pool: Pool) -> None:
    """Check that the page shows writes from before it was opened."""
    pool[0].must("POST", f"/v1/volumes/{NAME}/profile/start")
    mount = pool.mount(NAME)

    def written() -> list[float]:
        return [each["write-bytes-s"] for each in pool[1].get(f"/ui/history/{NAME}")["samples"]]

    until(written, "bricks are recorded")
    (mount.path / "file").write_bytes(bytes(1 << 20))
    until(lambda: sum(written()[:-1]) > 0, "the write is recorded")
    opened = time.time()
    assert pool[0].get(f"/ui/history/{NAME}")["samples"][0]["at"] < opened
    page.click("nav a", "Volumes")
    page.click("td a", NAME)
    page.find(".chart", "Throughput")
    scene(page, "volume")
    mount.detach()


def lose_a_brick(page: Page, pool: Pool) -> None:
    directory, pids = pool[1].brick_directory("b"), pool.online(NAME)
    away = directory.rename(directory.with_name("away"))  # This prevents an immediate restart.
    page.run(NOTE_WHEN_RED)
    pool[1].kill_process(pids[pool[1].brick("b")])
    killed_at = time.time()
    took_s = until(lambda: page.run("return window.red_at"), "the brick is red") - killed_at
    print(f"red, with its event, after {took_s:.2f} s")
    page.find(".finding .advice", "Mount the brick's disk")
    scene(page, "brick-down")
    assert page.run(HEAL_TOTAL) == "7", "a file that two bricks list counts once"
    page.click(".finding a", "BRICK_OFFLINE")
    page.click("button", "Mute")
    page.click("dialog button.primary")
    page.find(".note", "Muted until")
    scene(page, "code")
    until(lambda: pool[0].get(f"/ui/history/{NAME}")["missing"], "the brick's figures are missing")
    page.browser.back()
    page.find(".note", "No figures from")
    scene(page, "no-figures")
    away.rename(directory)
    pool[0].must("POST", f"/v1/volumes/{NAME}/start", {"force-start-bricks": True})
    page.find(".head .status.ok", "serving")


def start_a_stopped_brick(page: Page, pool: Pool) -> None:
    pool[0].must("DELETE", "/v1/health/mutes/BRICK_OFFLINE")
    page.click("nav a", "Overview")
    pool[1].kill_process(pool.online(NAME)[pool[1].brick("b")], signal.SIGTERM)
    page.find(".finding .command", f"gd2 volume start {NAME} force")
    page.find(".finding .results", "VOLUME_DEGRADED")
    assert page.find(".verdict.warn p", "1 warning").text == "1 warning"
    page.find(".tile.warn", "1 degraded")
    page.find("td .status.warn", "degraded")
    scene(page, "brick-stopped")
    page.click(".remedy > button", "Start")
    submit(page)
    page.find(".verdict.ok")
    page.click("td a", NAME)


def act(page: Page, button: str) -> None:
    page.click(".actions button", button)
    submit(page)


def submit(page: Page, **fields: str) -> None:
    for name, text in fields.items():
        page.type(name, text)
    page.submit()
    assert page.run("return document.querySelector('dialog')?.innerText") is None


def configure(page: Page, pool: Pool) -> None:
    page.find(".command", f"backup-volfile-servers={pool[1].address}:{pool[2].address} ")
    page.click("button", "Set an option")
    submit(page, key="performance.cache-size", value="64MB")
    page.find("td", "64MB")
    page.click("[data-key='performance.cache-size'] button", "Reset")
    submit(page)
    assert "performance.cache-size" not in pool[0].volumes()[NAME]["options"]
    page.click("button", "Enable quotas")
    submit(page)
    page.click("button", "Add a limit")
    submit(page, path="/", size="1 GiB")
    page.find("[data-key=Quotas] td", "of 1.0 GiB")
    page.find("[data-key=Snapshots]", "has no snapshots")
    page.find("[data-key=Geo-replication]", "not copied to another site")
    scene(page, "settings")
    until(lambda: pool[0].get("/v1/health")["healthy"], "the volume is healed")
    page.click("[data-head=''] button", "Replace")
    page.click("[name=force]")
    submit(page, brick=pool[0].brick("new"), confirm=NAME)
    page.find("td", pool[0].brick("new"))


def see_a_peer(page: Page, pool: Pool) -> None:
    page.click("nav a", "Peers")
    page.click("td a", pool[1].address)
    page.find(".tile", gd2raft.__version__)
    page.find(".tile", "in service")
    page.find("[data-key=Disks] td .space", " of ")
    (directory := pool[1].directory / "device").mkdir()
    page.click("button", "Add a disk")
    submit(page, device=str(directory), limit="1 GiB")
    page.find("[data-key=Disks] td", "loop device")
    page.find("[data-key='Disk health'] td", "State directory")
    assert pool[1].brick("b") in pool[0].gd2_done("peer", "disks", pool[1].address).out
    scene(page, "peer")
    pool[0].gd2_done("device", "remove", f"{pool[1].address}:{directory}")
    page.click("[data-key=Bricks] td a", NAME)


def grow(page: Page, pool: Pool) -> None:
    page.click("button", "Grow")
    page.type("bricks", "\n".join(peer.brick("more") for peer in pool.peers))
    page.click("[name=force]")
    submit(page)
    page.find(".events li", pool[0].brick("more"))
    act(page, "Rebalance")
    page.click("nav a", "Jobs")
    page.find("td", "rebalance")
    scene(page, "jobs")
    page.find("td .status.ok", "completed")
    page.click("td a", NAME)
    act(page, "Heal")


def delete(page: Page, pool: Pool) -> None:
    for button in ("Stop", "Delete"):
        page.click(".actions button", button)
        assert not page.find("dialog button.danger").is_enabled(), "its name has to be typed"
        page.type("confirm", NAME + "\n")
    page.find(".empty", "no volumes")
    page.click("button", "Create a volume")
    page.type("name", "again")
    page.type("bricks", "\n".join(peer.brick("more") for peer in pool.peers))
    page.click("dialog button.primary")
    hint = page.find(".outcome .advice", "tick “Force”").text
    assert "--" not in hint and "REST" not in hint
    scene(page, "refused")
    page.click("dialog button", "Cancel")


def manage_access(page: Page, pool: Pool) -> None:
    def acknowledge_secret() -> None:
        assert len(page.find("dialog .command code").text) > 20
        until(lambda: page.run("return document.querySelectorAll('dialog').length == 1"), "one")
        submit(page)

    page.click("nav a", "Access")
    page.click("button", "Add a user")
    page.type("name", "ann\n")
    acknowledge_secret()
    page.click("button", "Create a token")
    page.type("description", MARKUP + "\n")
    acknowledge_secret()
    page.find("[data-key='API tokens'] td", MARKUP)
    scene(page, "access")
    page.click("button", "Change")
    page.click("dialog option", "operator")
    submit(page)
    assert pool[0].get("/v1/users") == [{"name": "ann", "role": "operator"}]
    page.click("button", "Revoke")
    submit(page)
    page.find(".empty", "no API tokens")
    page.click("button", "Remove")
    submit(page, confirm="ann")
    page.find(".empty", "no users")


def lose_the_quorum(page: Page, pool: Pool) -> None:
    pool.made("home", peers=(1,))
    page.click("nav a", "Overview")
    for peer in pool.peers[1:]:
        peer.kill()
    page.find(".verdict.bad", "No quorum")
    page.find(".finding", "VOLUME_UNKNOWN")
    scene(page, "no-quorum")
    page.click("nav a", "Peers")
    page.find("figcaption", MARKUP)
    page.find("td", f"{pool[1].address} voter")
    scene(page, "peers")
    page.click("nav a", "Overview")
    pool[0].kill()
    page.find(".verdict", "unknown")
    scene(page, "no-answer")
