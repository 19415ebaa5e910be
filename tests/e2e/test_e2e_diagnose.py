"""`gd2 volume diagnose` with real causes. `./dev bench diagnose` plants all kinds at random."""

import contextlib
import os
import random
import shlex
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from bench.common.browser import PHONE, WIDE, open_page
from bench.diagnose import causes, site, work
from bench.diagnose.causes import Scene
from bench.rig.namespaces import Rig, RigError, why_not
from bench.rig.waiting import wait_for
from bench.share import machines
from bench.share.office import FLOATING, PASSWORD, USER, Office, office, until
from gd2raft.features.diagnose.echo import Echo

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]


@pytest.fixture
def scene(tmp_path: Path) -> Iterator[Scene]:
    if reason := why_not():
        pytest.skip(reason)
    with (
        site.built(tmp_path, clients=1) as pool,
        site.mounted(pool, "data", "replica-3", rng := random.Random(1)) as volume,
        contextlib.ExitStack() as stack,
    ):
        yield Scene(volume, rng, stack)


def test_slow_links_are_named_and_nothing_is_left_behind(scene: Scene, tmp_path: Path) -> None:
    volume, pool = scene.volume, scene.volume.site
    first, (mount,) = pool.daemons[0], volume.mounts.values()
    before = volume.gd2("info"), sorted(mount.glob(".meta/graphs/*"))
    with pytest.raises(RigError, match="seconds"):
        volume.gd2("diagnose", "--seconds", "600")

    with scene.stack:
        causes.limit_rate(scene, first.host, inward=True)
        text = pool.gd2("volume", "diagnose", "data", "--seconds", "3").stdout
    assert f"1. The network link of peer {first.host.address} is slow" in text

    with first.host.network(), open_page() as page, scene.stack:
        page.log_in(first.host.address, (first.state / "auth").read_text().strip())
        page.run("location.hash = '#/volumes/data'")
        scene.load_evenly()
        causes.delay(scene, client := pool.clients[0], inward=False)
        page.click("button", "Diagnose")
        page.find(".finding", f"link of client {client.address} is slow")
        for host in volume.servers:
            page.find(".chart", volume.brick(host))
        for width in (WIDE, PHONE):
            page.resize(width, 2000)
            page.find(".card", "Why is it slow?").screenshot(str(tmp_path / f"{width}.png"))
            assert page.run("return document.documentElement.scrollWidth") <= width

    assert (volume.gd2("info"), sorted(mount.glob(".meta/graphs/*"))) == before
    dumps = [host.path("/run/gluster/metrics") for host in volume.servers]
    wait_for("no dump is left", lambda: not any(any(each.iterdir()) for each in dumps))


@pytest.mark.long
def test_health_reports_a_brick_and_a_link_for_as_long_as_they_are_slow(scene: Scene) -> None:
    first, second, _ = scene.volume.site.daemons

    def reported() -> set[tuple[str, str]]:
        first.close()
        findings = first.call("GET", "/v1/health")["findings"]
        slow = (each for each in findings if each["code"] in ("BRICK_SLOW", "LINK_SLOW"))
        return {(each["code"], each["about"]["name"]) for each in slow}

    with scene.stack:
        wanted = {("BRICK_SLOW", causes.throttle_disk(scene)), ("LINK_SLOW", second.host.address)}
        causes.limit_rate(scene, second.host, inward=False)
        wait_for("health reports both", lambda: reported() == wanted, 330, every=5)
    writes = work.synced_writes(next(iter(scene.volume.mounts.values())) / "later", 0.1)
    with work.running(writes):
        wait_for("the findings have ended", lambda: not reported(), 200, every=5)


@pytest.fixture
def shares() -> Iterator[Office]:
    if reason := machines.why_not():
        pytest.skip(reason)
    with office() as made:
        made.share()
        yield made


@pytest.mark.long
def test_the_diagnosis_names_a_busy_smb_user(shares: Office) -> None:
    (upload := shares.client.exchange / "busy").write_bytes(os.urandom(4 << 20))
    commands = "while [ -e busy ]; do echo put busy; sleep 0.5; done; echo del busy"
    session = f"smbclient //{FLOATING}/office {shlex.quote(f'--user={USER}%{PASSWORD}')}"
    with ThreadPoolExecutor(1) as thread:
        thread.submit(shares.client.attempt, f"cd /exchange && ({commands}) | {session}")
        try:
            until("the user writes", lambda: shares.smbclient("ls busy").returncode == 0)
            found = shares.json("volume diagnose data")
        finally:
            upload.unlink()
    causes = [(each["kind"], each["subject"]) for each in found["causes"]]
    assert ("busy-client", USER) in causes, found
    assert found["clients"][0]["kind"] == "smb-user"


def test_echo_requests_that_a_firewall_drops_are_not_a_loss_of_the_link(tmp_path: Path) -> None:
    if reason := why_not():
        pytest.skip(reason)
    # Unlike a rate limit, this drops the same share however slowly the test runs.
    rule = "icmp type echo-request numgen inc mod 4 0 counter drop"
    chain = f"chain arriving {{ type filter hook input priority 0; {rule}; }}"
    with Rig(2, directory=tmp_path) as rig, contextlib.ExitStack() as stack:
        sender, target = rig.hosts
        target.run(["nft", f"table inet firewall {{ {chain}; }}"])
        with sender.network():
            echo = Echo(target.address, "", stack)
        for _ in range(15):
            echo.ping(8)
            time.sleep(0.1)
        echo.settle()
        assert "packets 30 " in target.run(["nft", "list ruleset"]).stdout
    assert echo.sample.delay_s is not None and not echo.sample.loss
