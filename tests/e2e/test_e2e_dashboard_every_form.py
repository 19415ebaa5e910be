"""Every form of the dashboard is sent with every choice to real daemons, and has its effect.

GD2_PICTURES=DIRECTORY saves every page there: wide and on a phone, light and dark.
"""

import contextlib
import os
import shutil
import signal
import tempfile
from collections.abc import Iterator
from typing import Any

import pytest
from kit import damage, kept
from kit.checks import settle
from kit.disks import GIB, LoopDevices, mount_new_disk, shell
from kit.forms import Forms, page_without_script_errors, scene, sending, visit
from kit.georep import session
from kit.peer import Peer
from kit.pool import MakePool, Pool, open_pool
from kit.receivers import web_server

from bench.common.browser import Page
from bench.rig.pool import GD2RAFT, pools
from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(900)]

LONG_NAME = "research_archive_of_the_department_of_computational_biology_2026"
ABOVE_DISK, DISK = "/run/disks", "/run/disks/data"
SHOW_REMEDY = """return import(new URL("remedies.js", document.scripts[0].src))
  .then((m) => { const shown = m.remedy(arguments[0]); shown.id = "remedy"; document.body.prepend(shown); })"""


def log_in(page: Page, peer: Peer) -> None:
    page.log_in(peer.address, (peer.state / "auth").read_text().strip())
    page.browser.get_log("browser")  # Chromium may have complained about the step over plain HTTP.


@pytest.fixture(scope="module")
def opened_site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Pool, Page]]:
    with open_pool(4, tmp_path_factory.mktemp("p"), "namespaces", spare=1) as pool:
        LoopDevices(pool.start().form().peers)
        # Other tests of this file run in between, and must not find this pool's network entered.
        browser = contextlib.ExitStack()
        try:
            with pool[0].machine.network():
                page = browser.enter_context(page_without_script_errors())
                log_in(page, pool[0])
            yield pool, page
        finally:
            with pool[0].machine.network():
                browser.close()


@pytest.fixture
def site(opened_site: tuple[Pool, Page]) -> Iterator[tuple[Pool, Page]]:
    """Provide four peers with devices and without volumes, and a browser that is logged in."""
    pool, page = opened_site
    with pool[0].machine.network():
        yield pool, page
        visit(page, "manual")  # This also closes a dialog that a failed test has left open.
    for peer in (each for each in pool[0].peers() if each.get("in-maintenance")):
        pool[0].must("POST", f"/v1/peers/{peer['id']}/maintenance/exit")
    for mount in pool.mounts:
        mount.detach()
    for snapshot in (each for found in pool[0].get("/v1/snapshots") for each in found["snaps"]):
        pool[0].must("DELETE", f"/v1/snapshots/{snapshot['id']}")
    for name in pool[0].volumes():
        pool.remove(name)
    for peer in pool.peers:
        for directory in peer.bricks.iterdir():
            shutil.rmtree(directory)


def row(key: str) -> str:
    return f"[data-key='{key}']"


def options(peer: Peer, volume: str) -> dict[str, str]:
    return peer.volumes()[volume]["options"]


def bricks_of(peer: Peer, volume: str) -> list[str]:
    sets = peer.volumes()[volume]["subvols"]
    return [f"{brick['host']}:{brick['path']}" for each in sets for brick in each["bricks"]]


def crawls(peer: Peer, volume: str) -> list[dict[str, Any]]:
    return peer.get(f"/v1/volumes/{volume}/heal-statistics")[0]["crawls"]


def open_volume(page: Page, name: str) -> None:
    visit(page, f"volumes/{name}")
    page.find("h1", name)


def follow_advice(forms: Forms, form: str, command: str) -> None:
    """Press the button that a finding with this command has, without waiting for the finding."""
    forms.page.run(SHOW_REMEDY, command)
    forms.send(form, "", "#remedy >")
    forms.page.run("document.getElementById('remedy').remove()")


def take_secret(page: Page) -> str:
    secret = page.find("dialog .command code").text
    page.click("dialog button", "Done")
    return secret


def test_users_and_tokens(site: tuple[Pool, Page]) -> None:
    pool, page = site
    peer = pool[0]
    pool.made("v", peers=[0], started=False)
    rights = [("viewer", "v"), ("operator", "v"), ("admin", "")]

    def rights_of(name: str) -> tuple[str, str]:
        (user,) = (each for each in peer.get("/v1/users") if each["name"] == name)
        return user["role"], user.get("volume", "")

    def accepts(user: str, secret: str) -> bool:
        return peer.call("POST", "/ui/session", {"user": user, "secret": secret}).status == 200

    visit(page, "access")
    with sending(
        page, "user-add", "user-change", "user-renew", "user-remove", "token-create", "token-revoke"
    ) as forms:
        for role, volume in rights:
            forms.send("user-add", "Add a user", name=f"a-{role}", role=role, volume=volume)
            secret = take_secret(page)
            assert accepts(f"a-{role}", secret)
            assert rights_of(f"a-{role}") == (role, volume)
        for role, volume in rights:
            forms.send("user-change", "Change", row("a-admin"), role=role, volume=volume)
            assert rights_of("a-admin") == (role, volume)
        forms.send("user-renew", "New secret", row("a-admin"))
        assert accepts("a-admin", take_secret(page)) and not accepts("a-admin", secret)
        forms.send("token-create", "Create a token", user="a-viewer", description="CI", days="2")
        take_secret(page)
        (token,) = peer.get("/v1/tokens")
        assert (token["user"], token["description"]) == ("a-viewer", "CI")
        page.find("button", "Revoke")
        scene(page, "access")
        forms.send("token-revoke", "Revoke")
        assert peer.get("/v1/tokens") == []
        for role, _ in rights:
            forms.send("user-remove", "Remove", row(f"a-{role}"), confirm=f"a-{role}")
        assert peer.get("/v1/users") == []


def test_alerts_and_mutes(site: tuple[Pool, Page]) -> None:
    pool, page = site
    peer = pool[0]
    visit(page, "alerts")
    page.click("button", "Add a receiver")
    page.type("url", "example\n")
    hint = page.find("dialog .wrong .advice").text
    assert "json://" in hint and "quotes" not in hint
    page.click("dialog button", "Cancel")
    with (
        web_server() as web,
        sending(
            page, "alert-add", "alert-test", "alert-remove", "heartbeat-set", "heartbeat-remove"
        ) as forms,
    ):
        for severity in ("error", "warning", "info"):
            url = f"json://{web.address}/{severity}"
            asked = forms.send("alert-add", "Add a rec", url=url, name="ops", severity=severity)
            assert ("replaces the URL of receiver ops" in asked) == (severity != "error")
            assert [each["severity"] for each in peer.get("/v1/alerts")["receivers"]] == [severity]
        forms.send("alert-test", "Test")
        page.click("dialog button", "Done")
        assert any(path == "/info" and b"test" in body for path, body in web.requests)
        forms.send("heartbeat-set", "Set the URL", url=f"http://{web.address}/beat")
        assert peer.get("/v1/alerts")["heartbeat"]["enabled"]
        scene(page, "alerts")
        forms.send("heartbeat-remove", "Turn off")
        forms.send("alert-remove", "Remove")
        alerts = peer.get("/v1/alerts")
        assert (alerts["receivers"], alerts["heartbeat"]["enabled"]) == ([], False)

    peer.gd2_done("cluster", "set", "rest.plain-http", "on")
    visit(page, "health/PLAIN_HTTP")
    with sending(page, "health-acknowledge", "health-mute", "health-unmute") as forms:
        forms.send("health-acknowledge", "Acknowledge")
        assert [each["code"] for each in peer.get("/v1/health")["acknowledged"]] == ["PLAIN_HTTP"]
        forms.send("health-unmute", "Show again")
        ends = []
        for time in ("2 hours", "a day", "a week"):
            forms.send("health-mute", "Mute", time=time)
            ends.append(peer.get("/v1/health")["mutes"][0]["until"])
            forms.send("health-unmute", "Unmute")
        assert ends[0] < ends[1] < ends[2] and peer.get("/v1/health")["mutes"] == []
    page.click("a", "This code in the manual")
    page.find(".manual h1", "PLAIN_HTTP")


def test_clients(site: tuple[Pool, Page]) -> None:
    pool, page = site
    peer, client = pool[0], pool.spare[0]
    pool.made("v", peers=[0])

    def can_mount(line: str) -> bool:
        return client.run(["sh", "-c", f"{line} && mountpoint -q /mnt/v"]).returncode == 0

    assert client.run(["sh", "-c", "mount -t tmpfs none /mnt && mkdir /mnt/v"]).returncode == 0
    open_volume(page, "v")
    line = page.find(f"{row('Mount')} .command code").text
    page.find(row("Clients"), "No client is admitted")
    assert not can_mount(line)
    with sending(page, "client-allow", "client-remove") as forms:
        visit(page, "clients")
        refusals = row("Refused in the last hour")
        page.find(refusals, client.address)
        scene(page, "clients-refused")
        forms.send("client-allow", "Admit", refusals)
        assert peer.get("/v1/clients")["allowed"] == [client.address]
        until(lambda: can_mount(line), "the line that the page shows mounts the volume", every=1)
        try:
            page.find(row("Mounts"), client.address)
            scene(page, "clients")
            open_volume(page, "v")
            page.find(".tile", client.address)
            forms.send("client-allow", "Admit clients", addresses="192.0.2.0/24, 198.51.100.7")
            forms.send("client-remove", "Remove", row("198.51.100.7"))
            own = peer.get("/v1/volumes/v/clients")["allowed"]
            assert sorted(own) == sorted([client.address, "192.0.2.0/24"])
        finally:
            client.run(["umount", "/mnt/v"])
        visit(page, "clients")
        page.find(row("Volumes with a list of their own"), "192.0.2.0/24")
        forms.send("client-remove", "Remove", row(client.address))
        assert peer.get("/v1/clients")["allowed"] == []


def test_options_and_groups(site: tuple[Pool, Page]) -> None:
    pool, page = site
    peer = pool[0]
    with sending(page, "option-set", "option-reset", "option-group") as forms:
        for number, group in enumerate(peer.get("/v1/volumes/options-group")):
            pool.made(name := f"v{number}", peers=[0, 1, 2], replica=3, started=False)
            open_volume(page, name)
            forms.send("option-group", "Apply a group", group=group["name"])
            assert_has_group(peer, name, group["name"])
        forms.send("option-set", "Set an option", key="user.note", value="kept")
        assert options(peer, name)["user.note"] == "kept"
        forms.send("option-reset", "Reset", row("user.note"))
        assert "user.note" not in options(peer, name)


def assert_has_group(peer: Peer, volume: str, group: str) -> None:
    """Assert that the volume has options, and that the command finds nothing more to set."""
    before = options(peer, volume)
    peer.must("POST", f"/v1/volumes/{volume}/options", {"group": group})
    assert before and options(peer, volume) == before, group


def test_quotas(site: tuple[Pool, Page]) -> None:
    pool, page = site
    peer = pool[0]
    pool.made("v", peers=[0])
    (directory := pool.mount("v").path / "projects").mkdir()

    def limits() -> list[tuple[int, float]]:
        found = peer.get("/v1/quota/v/limit")
        return [(each["usage"]["hard"], each["usage"]["soft-percent"]) for each in found]

    open_volume(page, "v")
    with sending(page, "quota-enable", "quota-limit", "quota-remove", "quota-disable") as forms:
        forms.send("quota-enable", "Enable quotas")
        forms.send("quota-limit", "Add a limit", path="/projects", size="1 GiB", soft="50")
        forms.send("quota-limit", "Change", row("Quotas"), size="2 GiB")
        assert limits() == [(2 * GIB, 50)]
        until(
            lambda: (found := os.statvfs(directory)).f_blocks * found.f_frsize == 2 * GIB,
            "df shows the limit",
        )
        forms.send("quota-remove", "Remove", row("Quotas"))
        assert limits() == []
        forms.send("quota-disable", "Disable quotas", confirm="v")
        assert options(peer, "v").get("features.quota") != "on"


def test_a_volume_in_directories(site: tuple[Pool, Page]) -> None:
    pool, page = site
    peer, path = pool[0], "/v1/volumes/v"
    pool.made("v", peers=[0, 1, 2], replica=3, started=False)

    def wait_for_heals() -> None:
        until(lambda: peer.get("/v1/health")["volume-states"] == {}, "v is healed", 120, every=1)

    open_volume(page, "v")
    with sending(
        page,
        "volume-start",
        "volume-stop",
        "volume-delete",
        "volume-profile",
        "volume-add-bricks",
        "brick-replace",
        "volume-rebalance",
    ) as forms:
        forms.send("volume-start", "Start", ".row > .actions")
        mount = pool.mount("v")
        (mount.path / "file").write_text("contents")
        forms.send("volume-profile", "Start profiling")
        assert peer.get("/ui/history/v")["profiled"]
        for force in (False, True):
            old, new = bricks_of(peer, "v")[0], pool[3].brick(f"new-{force}")
            wait_for_heals()
            page.find("tbody tr:first-child", old)
            forms.send("brick-replace", "Replace", "tbody", brick=new, force=force, confirm="v")
            assert bricks_of(peer, "v")[0] == new
        for force in (False, True):
            wait_for_heals()
            added = [each.brick(f"more-{force}") for each in pool.peers[:3]]
            forms.send("volume-add-bricks", "Grow", bricks="\n".join(added), force=force)
            assert bricks_of(peer, "v")[-3:] == added
        page.find("td", added[-1])
        page.browser.refresh()
        assert page.find(".tile", "Clients").text.split("\n")[1] == "1", "one mount, three graphs"
        mount.detach()
        forms.send("volume-rebalance", "Rebalance")
        until(
            lambda: peer.get("/v1/jobs", volume="v")[0]["status"] == "completed", "rebalanced", 120
        )
        assert (pool.mount("v").path / "file").read_text() == "contents"
        forms.send("volume-stop", "Stop", ".row > .actions", confirm="v")
        assert peer.get(path)["state"] == "Stopped"
        forms.send("volume-delete", "Delete", confirm="v")
        assert peer.volumes() == {}


def test_a_job_is_stopped(site: tuple[Pool, Page]) -> None:
    pool, page = site
    pool.made("v", peers=[0, 1])
    pid = pool.online("v")[pool[1].brick("v")]
    visit(page, "jobs")
    pool[0].must("POST", "/v1/volumes/v/rebalance/start")
    pool[1].kill_process(pid, signal.SIGSTOP)  # The job cannot finish while a brick hangs.
    try:
        with sending(page, "job-stop") as forms:
            page.find("button", "Stop rebalance")
            scene(page, "jobs")
            forms.send("job-stop", "Stop rebalance")
    finally:
        pool[1].kill_process(pid, signal.SIGCONT)
    until(lambda: pool[0].get("/v1/jobs", volume="v")[0]["status"] == "stopped", "it has stopped")


def test_a_volume_by_size_and_its_snapshots(site: tuple[Pool, Page]) -> None:
    pool, page = site
    peer, card = pool[0], row("Snapshots")
    peer.must("POST", "/v1/volumes", {"name": "v", "size": GIB, "replica": 3})
    peer.must("POST", "/v1/volumes/v/start")
    mount = pool.mount("v")
    (mount.path / "file").write_text("before")

    def snapshots() -> list[dict[str, Any]]:
        return [each for found in peer.get("/v1/snapshots", volume="v") for each in found["snaps"]]

    def wait_for_successors() -> None:
        def count_bricks() -> int:
            return sum(len(device["bricks"]) for device in peer.get("/v1/devices"))

        until(lambda: count_bricks() == 3, "the old brick is deleted", 120, every=1)
        until(lambda: peer.get("/v1/health")["volume-states"] == {}, "v is healed", 120, every=1)

    open_volume(page, "v")
    with sending(
        page,
        "snapshot-create",
        "snapshot-activate",
        "snapshot-deactivate",
        "snapshot-clone",
        "snapshot-restore",
        "snapshot-delete",
        "snapshot-schedule",
        "volume-resize",
        "volume-grow-by-size",
        "brick-replace",
    ) as forms:
        old = bricks_of(peer, "v")[0]
        forms.send("brick-replace", "Replace", "tbody", confirm="v")
        assert old not in bricks_of(peer, "v")
        wait_for_successors()
        # The first brick's former peer is now the only one without a copy.
        host, page_shows = old.partition(":")[0], bricks_of(peer, "v")[0]
        page.find("tbody tr:first-child", page_shows)
        page.click("tbody button", "Replace")
        assert len(page.find("dialog [name=device]").text.strip().splitlines()) == 2
        scene(page, "dialog-replace")
        forms.submit("brick-replace", device=f"{host}:", confirm="v")
        assert bricks_of(peer, "v")[0].startswith(f"{host}:")
        wait_for_successors()
        forms.send("volume-resize", "Resize", size="2 GiB")
        assert (peer.volumes()["v"]["capacity"], len(bricks_of(peer, "v"))) == (2 * GIB, 3)

        forms.send("snapshot-create", "Take a snapshot", snapname="s", description="first")
        (mount.path / "file").write_text("after")
        mount.detach()
        forms.send("snapshot-activate", "Activate", card)
        assert [(each["description"], each["active"]) for each in snapshots()] == [("first", True)]
        page.find(f"{card} .command")
        scene(page, "volume-by-size")
        forms.send("snapshot-clone", "Clone", card, clonename="copy")
        page.find("h1", "copy")
        peer.must("POST", "/v1/volumes/copy/start")
        clone = pool.mount("copy")
        assert (clone.path / "file").read_text() == "before"
        clone.detach()
        open_volume(page, "v")
        pool.remove("copy")
        forms.send("snapshot-deactivate", "Deactivate", card)
        assert not snapshots()[0]["active"]
        peer.must("POST", "/v1/volumes/v/stop")
        forms.send("snapshot-restore", "Restore", card, confirm="v")
        peer.must("POST", "/v1/volumes/v/start")
        if not snapshots():
            peer.must("POST", "/v1/snapshots", {"volname": "v", "snapname": "again"})
        page.find(card, snapshots()[0]["name"])
        forms.send("snapshot-delete", "Delete", card, confirm="v")
        assert snapshots() == []
        forms.send("snapshot-schedule", "Schedule", weekly="2")
        assert peer.get("/v1/volumes/v/snapshot-schedule")["weekly"] == 2
        page.find(card, "2 weekly")
        forms.send("snapshot-schedule", "Schedule", weekly="0")
        page.find(f"{card}:not(:has(> p.quiet))")

        forms.send("volume-grow-by-size", "Grow", size="1 GiB")
        assert (peer.volumes()["v"]["capacity"], len(bricks_of(peer, "v"))) == (3 * GIB, 6)
    assert (pool.mount("v").path / "file").read_text() == "before"


def test_checks_repairs_and_kept_copies(site: tuple[Pool, Page]) -> None:
    pool, page = site
    peer, check, copies = pool[0], row("Check"), row("Kept copies")
    pool.made("v", peers=[0, 1, 2], replica=3)
    until(lambda: peer.gd2("volume", "heal", "v").code == 0, "self-heal runs", every=0.3)
    vandal, mount = damage.Vandal("v", damage.sets_of(pool, "v"), 1, 0), pool.mount("v")
    data = os.urandom(50_000)
    for name in ("outvoted", "undecided", "one", "two", "three"):
        (mount.path / name).write_bytes(data)
    (mount.path / "large").write_bytes(os.urandom(128 << 20))  # A check lasts until it is stopped.
    settle(vandal, mount)
    (bricks,) = vandal.sets

    def ended(after: str) -> dict[str, Any]:
        until(lambda: peer.get("/v1/volumes/v/check")["result"] != "running", after, 120)
        return peer.get("/v1/volumes/v/check")

    open_volume(page, "v")
    with sending(page, "check-quick", "check-deep", "check-stop", "repair") as forms:
        forms.send("check-quick", "Quick check")
        assert (report := ended("a quick check"))["result"] == "consistent" and not report["deep"]
        page.find(f"{check}:has(.status.ok)", "It does not read the contents")
        peer.must("POST", "/v1/volumes/v/check", {"deep": True, "rate-limit": 1 << 20})
        forms.send("check-stop", "Stop", check)
        assert ended("a stopped check")["result"] == "incomplete"

        damage.flip(bricks[0] / "/outvoted", 5)
        for offset, brick in enumerate(bricks[:2]):
            damage.flip(brick / "/undecided", offset)
        forms.send("check-deep", "Deep check")
        assert ended("a deep check")["problem-count"] == 2
        assert "50,000 bytes, modified" in page.find(".candidate", "SHA-256").text
        scene(page, "damaged")
        forms.send("repair", "Repair", check)
        assert ended("a repair")["problem-count"] == 1
        page.find(check, "has fixed 1 problem")
        forms.send("repair", "Use this copy", ".candidate:nth-child(3)")
        assert ended("a repair with a choice")["result"] == "consistent"
    assert {
        (brick / path).read_bytes() for brick in bricks for path in ("/outvoted", "/undecided")
    } == {data}

    for name in ("/one", "/two", "/three"):
        kept.set_aside(bricks, name, last=True)
    ids = {path: item["id"] for path, item in kept.items(peer, "v").items()}
    page.browser.refresh()
    with sending(page, "kept-restore", "kept-purge", "kept-purge-all") as forms:
        forms.send("kept-restore", "Restore", row(ids["/one"]), to="/back")
        page.find(f"{copies} .status.ok", "restored")
        assert (pool.mount("v").path / "back").read_bytes() == data
        scene(page, "kept")
        forms.send("kept-purge", "Purge", row(ids["/two"]), confirm="v")
        assert {"/two", "/three"} & kept.items(peer, "v").keys() == {"/three"}
        page.find(f"{copies}:not(:has({row(ids['/two'])}))")
        forms.send("kept-purge-all", "Purge all", confirm="v")
        assert kept.items(peer, "v") == {}


def test_the_buttons_of_findings(site: tuple[Pool, Page]) -> None:
    pool, page = site
    peer = pool[0]
    pool.made("v", peers=[0, 1, 2], replica=3)
    open_volume(page, "v")
    with sending(
        page, "remedy-start", "remedy-heal", "remedy-enable-heal", "remedy-check", "volume-heal"
    ) as forms:
        pool[1].kill_process(pool.online("v")[pool[1].brick("v")], signal.SIGTERM)
        forms.send("remedy-start", "Start", ".remedy >")
        pool.online("v")
        peer.gd2_done("volume", "heal", "v", "disable")
        follow_advice(forms, "remedy-enable-heal", "gd2 volume heal v enable")
        until(lambda: peer.gd2("volume", "heal", "v").code == 0, "self-heal runs", every=0.3)
        before = crawls(peer, "v")
        follow_advice(forms, "remedy-heal", "gd2 volume heal v")
        until(lambda: crawls(peer, "v") != before, "self-heal has crawled the brick")
        before = crawls(peer, "v")
        forms.send("volume-heal", "Heal", ".row > .actions")
        until(lambda: crawls(peer, "v") != before, "self-heal has crawled the brick again")
        follow_advice(forms, "remedy-check", "gd2 volume check v --wait")
        until(lambda: peer.get("/v1/volumes/v/check")["result"] == "consistent", "it is checked")


def test_maintenance_and_every_page(site: tuple[Pool, Page]) -> None:
    pool, page = site
    peer, other = pool[0], pool[3]
    pool.made(LONG_NAME, peers=[0, 1, 3], replica=3)
    peer.must("POST", f"/v1/peers/{other.id}", {"zone": "rack2"})

    def is_in_maintenance() -> bool:
        return bool(peer.get(f"/v1/peers/{other.id}").get("in-maintenance"))

    def wait_for_return() -> None:
        path = f"/v1/peers/{other.id}/maintenance"
        until(lambda: peer.get(path)["state"] == "none", "the peer is back in service", 120)

    visit(page, f"peers/{other.id}")
    with sending(
        page,
        "peer-maintenance-enter",
        "peer-maintenance-exit",
        "remedy-peer-exit",
        "zone-maintenance-enter",
        "zone-maintenance-exit",
        "remedy-zone-exit",
    ) as forms:
        until(lambda: peer.gd2("peer", "ok-to-stop", other.address).code == 0, "it can stop")
        forms.send("peer-maintenance-enter", "Enter maintenance")
        assert is_in_maintenance()
        see_every_page(page, other)
        visit(page, f"peers/{other.id}")
        forms.send("peer-maintenance-exit", "Exit maintenance", ".row > .actions")
        wait_for_return()
        forms.send("peer-maintenance-enter", "Enter maintenance")
        follow_advice(
            forms, "remedy-peer-exit", f"gd2 peer maintenance {other.address} exit --wait"
        )
        wait_for_return()
        visit(page, "peers")
        zone = f"{row('Zones')} {row('rack2')}"
        forms.send("zone-maintenance-enter", "Enter", zone)
        assert is_in_maintenance()
        forms.send("zone-maintenance-exit", "Exit", zone)
        wait_for_return()
        forms.send("zone-maintenance-enter", "Enter", zone)
        follow_advice(forms, "remedy-zone-exit", "gd2 peer maintenance zone rack2 exit --wait")
        wait_for_return()


def see_every_page(page: Page, peer: Peer) -> None:
    """Open each page while a peer is in maintenance and a volume has a long name."""
    visit(page, "")
    page.find(f"{row('Maintenance')} button", "Exit maintenance")
    for name, place, css, text in (
        ("overview", "", "main:has(.tile .space) .verdict.warn", "1 volume is not healthy"),
        ("volumes", "volumes", "td .space", ""),
        ("volume", f"volumes/{LONG_NAME}", row("Clients"), ""),
        ("peers", "peers", row("Zones"), ""),
        ("peer", f"peers/{peer.id}", f"{row('Disk health')} td", ""),
        ("shares", "shares", "h1", "Shares"),
        ("events", "events", ".unabridged li", ""),
        ("usage", "usage", "td .space", " of "),
        ("audit", "audit", "td", "maintenance"),
        ("health", "health", "h1", "Health"),
        ("code", "health/OLD_FILES_FILL_BRICK", "h2", "What it means"),
        ("manual", "manual/docs/operate/dashboard.md", ".manual h1", ""),
    ):
        visit(page, place)
        page.find(css, text)
        scene(page, name)


LAYOUTS = {
    # The beginning of the choice's text: bricks, replicas, arbiters, redundancy
    "Replica 3": (3, 3, 0, 0),
    "Replica 2 with an arbiter": (3, 3, 1, 0),
    "Replica 2:": (2, 2, 0, 0),
    "Replica 2 with a quorum": (2, 2, 0, 0),
    "Disperse 2 + 1": (3, 1, 0, 1),
    "Disperse 4 + 2": (6, 1, 0, 2),
    "Distribute": (1, 1, 0, 0),
}


def shape_of(peer: Peer, name: str) -> tuple[int, ...]:
    volume = peer.volumes()[name]
    counts = ("replica-count", 1), ("arbiter-count", 0), ("disperse-redundancy-count", 0)
    return len(bricks_of(peer, name)), *(volume.get(key) or least for key, least in counts)


def test_peers_come_and_go(make_pool: MakePool) -> None:
    pool = make_pool(4).start()
    peer = pool[0]
    with (
        page_without_script_errors() as page,
        sending(
            page, "peer-add", "device-add", "peer-detach", "drain-peers", "zone-detach"
        ) as forms,
    ):
        log_in(page, peer)
        visit(page, "peers")
        forms.send("peer-add", "Add a peer", address=pool[1].address)
        for other in pool.peers[2:]:
            forms.send("peer-add", "Add a peer", address=other.address, zone="old")
        pool.whole()
        visit(page, f"peers/{peer.id}")
        (directory := peer.directory / "device").mkdir()
        forms.send("device-add", "Add a disk", device=str(directory), limit="2 GiB")
        assert [device["size"]["capacity"] for device in peer.get("/v1/devices")] == [2 * GIB]

        visit(page, f"peers/{pool[1].id}")
        forms.send("peer-detach", "Detach", confirm=pool[1].address)
        assert len(peer.peers()) == 3
        page.find("h1", "Log in")
        log_in(page, peer)
        visit(page, "peers")
        forms.send("drain-peers", "Drain peers", peers=pool[2].address)
        forms.submit("drain-start")
        forms.send("drain-peers", "Drain peers", zone="old")
        forms.submit("drain-start")
        forms.send("zone-detach", "Detach zone old", confirm="old")
        assert [each["id"] for each in peer.peers()] == [peer.id]


def test_every_kind_of_volume_is_created(make_pool: MakePool) -> None:
    pool = make_pool(6).start().form()
    (directory := pool[0].directory / "device").mkdir()
    device = {"device": str(directory), "provisioner": "loop", "size": 2 * GIB}
    pool[0].must("POST", f"/v1/devices/{pool[0].id}", device)
    with page_without_script_errors() as page, sending(page, "volume-create") as forms:
        log_in(page, pool[0])
        create_volumes(forms, pool)


def create_volumes(forms: Forms, pool: Pool) -> None:
    page, peer = forms.page, pool[0]

    def create(name: str, **values: str | bool) -> str:
        visit(page, "volumes")
        warnings = forms.send("volume-create", "Create a volume", name=name, **values)
        page.find("h1", name)
        assert peer.volumes()[name]["state"] == "Started"
        return warnings

    def remove(name: str) -> None:
        visit(page, "manual")
        pool.remove(name)

    def bricks(name: str, count: int) -> dict[str, str]:
        listed = "\n".join(each.brick(name) for each in pool.peers[:count])
        return {"place": "Choose directories", "bricks": listed}

    for number, (layout, shape) in enumerate(LAYOUTS.items()):
        name = f"layout{number}"
        warnings = create(name, **bricks(name, shape[0]), layout=layout, force=number % 2 == 0)
        assert shape_of(peer, name) == shape, layout
        assert ("no quorum" in warnings) == (layout == "Replica 2:"), (layout, warnings)
        assert ("no failover" in warnings) == ("quorum" in layout), (layout, warnings)
        if "quorum" in layout:
            assert options(peer, name)["cluster.quorum-type"] == "auto"
        remove(name)
    for number, group in enumerate(peer.get("/v1/volumes/options-group")):
        name = f"group{number}"
        create(name, **bricks(name, 3), group=group["name"])
        assert_has_group(peer, name, group["name"])
        remove(name)
    create("sized", size="1 GiB")
    assert peer.volumes()["sized"]["capacity"] == GIB
    remove("sized")


def test_the_suggested_bricks_are_accepted(make_pool: MakePool) -> None:
    pool = make_pool(1, "namespaces").start()
    peer = pool[0]
    disk = mount_new_disk(peer, "mkfs.xfs")
    with (
        tempfile.TemporaryDirectory(dir="/var/tmp") as srv,
        peer.machine.network(),
        page_without_script_errors() as page,
    ):
        shell(peer, f"mount --bind {srv} /srv")  # This keeps the real /srv clean.
        log_in(page, peer)
        forms = Forms(page)
        visit(page, "volumes")
        forms.send("volume-create", "Create a volume", name="on-disk")
        assert bricks_of(peer, "on-disk") == [f"{peer.address}:{disk}/on-disk"]
        page.find("h1", "on-disk")
        visit(page, "volumes")
        page.click("button", "Create a volume")
        page.click(".pick option[value='/']")
        page.type("name", "on-root\n")
        page.find("dialog .wrong .advice", "tick “Force”")
        scene(page, "dialog-create")
        forms.submit("volume-create", force=True)
        assert bricks_of(peer, "on-root") == [f"{peer.address}:/srv/on-root"]
        pool.online("on-root")
        visit(page, "manual")
        pool.remove("on-root")


def test_a_drain_of_directories_offers_each_step_that_it_waits_for(make_pool: MakePool) -> None:
    pool = make_pool(4, "namespaces").start().form()
    peer, _, old, new = pool.peers
    for each in pool.peers:
        image, point = each.directory / "disk.img", ABOVE_DISK if each is new else DISK
        shell(each, f"mkdir -p {point}; truncate -s 2G {image}; mkfs.xfs -q {image}")
        shell(each, f"mount -o loop {image} {point}; mkdir -p {DISK}")
    bricks = [f"{each.address}:{DISK}/v" for each in pool.peers[:3]]
    peer.must("POST", "/v1/volumes", {"name": "v", "replica": 3, "bricks": bricks, "force": True})
    peer.must("POST", "/v1/volumes/v/start")
    (file := pool.mount("v").path / "file").write_text("contents")

    def waits_for(*reasons: str) -> None:
        def check() -> bool:
            drain = peer.get("/v1/drain")
            assert drain["staying"].keys() & set(reasons), drain
            return True

        until(check, f"the drain waits for {reasons}", 90)

    with (
        peer.machine.network(),
        page_without_script_errors() as page,
        sending(
            page,
            "drain-peer",
            "drain-start",
            "drain-cancel",
            "drain-target",
            "drain-accept-mount-point",
            "drain-accept-warnings",
        ) as forms,
    ):
        log_in(page, peer)
        visit(page, f"peers/{old.id}")
        forms.send("drain-peer", "Drain", ".row > .actions")
        forms.submit("drain-start")
        forms.send("drain-cancel", "Cancel the drain")
        assert peer.get("/v1/drain")["state"] == "none"
        page.find(f"main:not(:has({row('Drain')}))")
        forms.send("drain-peer", "Drain", ".row > .actions")
        forms.submit("drain-start")
        waits_for("directory")
        page.find("button", "Choose a new peer")
        scene(page, "drain")
        with file.open("r+b", buffering=0) as opened:
            opened.write(b"contents")
            forms.send("drain-target", "Choose a new peer", to=new.address)
            forms.submit("drain-start")
            waits_for("mount-point")
            forms.send("drain-accept-mount-point", "Accept a mount point", path=ABOVE_DISK)
            waits_for("open-files", "warning")
            forms.send("drain-accept-warnings", "Accept warnings", volumes="v")
            until(lambda: peer.get("/v1/drain")["state"] == "done", "the drain is done", 120)
    assert bricks_of(peer, "v")[2] == f"{new.address}:{DISK}/v"
    assert (pool.mount("v").path / "file").read_text() == "contents"


def test_geo_replication() -> None:
    with pools(GD2RAFT, GD2RAFT, peers=(1, 1)) as (primary, secondary):
        primary.volume("v")
        (primary.mount("v") / "file").write_text("contents")
        secondary.volume("backup")
        token = secondary.gd2("georep", "invite", "backup").stdout.strip()
        card = row("Geo-replication")
        with (
            primary.hosts[0].network(),
            page_without_script_errors() as page,
            sending(
                page,
                "georep-create",
                "georep-pause",
                "georep-resume",
                "georep-stop",
                "georep-start",
                "georep-delete",
            ) as forms,
        ):
            page.log_in("127.0.0.1", primary.run("cat", "/var/lib/gd2raft/auth").stdout.strip())
            open_volume(page, "v")
            forms.send("georep-create", "Add a secondary", token=token)
            page.find(f"{card} td", "up to date")
            assert (secondary.mount("backup") / "file").read_text() == "contents"
            for verb, state in (
                *(("Pause", "Paused"), ("Resume", "Started"), ("Stop", "Stopped")),
                *(("Start", "Started"), ("Stop", "Stopped")),
            ):
                forms.send(f"georep-{verb.lower()}", verb, card)
                assert session(primary)["monitor_status"] == state
            forms.send("georep-delete", "Delete", card, confirm="v")
            page.find(card, "not copied to another site")
