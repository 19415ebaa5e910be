"""A pool with real bricks reports its problems to a real mail server.

With GD2_LONG=1 the daemons keep their real delays, and the time until each mail is printed.
"""

import os
import signal
import socket
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from kit.backups import findings
from kit.peer import Peer
from kit.pool import MakePool, Pool
from kit.receivers import Mailbox, mail_server, web_server

from bench.common.browser import PHONE, open_page
from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]

QUICK = """
from gd2raft.features.alerts import heartbeat, rules, watch
watch.LOOK_S = watch.RETRY_S = heartbeat.INTERVAL_S = heartbeat.RETRY_S = 1.0
rules.SETTLE_S, rules.CLEAR_S = 8.0, 3.0
"""


@pytest.fixture
def box() -> Iterator[Mailbox]:
    with mail_server() as found:
        yield found


def formed(pool: Pool, *, quick: bool = True) -> Pool:
    for peer in pool.peers if quick else ():
        peer.altered(QUICK, after_imports=True)
    return pool.start().form()


def receives(box: Mailbox, *subjects: str) -> None:
    """Wait for as many mails as there are subjects, which must be all mails so far."""
    began = time.monotonic()
    until(lambda: len(box.mails) >= len(subjects), f"the mail {subjects[-1]!r} arrives", 200)
    print(f"after {time.monotonic() - began:.0f} s: {box.mails[-1]['Subject']}\n{box.text()}\n")
    assert box.subjects() == list(subjects)


def waiting(peer: Peer) -> int:
    return peer.get("/v1/alerts")["receivers"][0]["waiting"]


def stop_a_brick(pool: Pool, peer: Peer) -> None:
    peer.kill_process(pool.online("v")[peer.brick("v")], signal.SIGTERM)


def test_a_stopped_brick_its_return_and_a_lost_quorum_give_one_mail_each(
    box: Mailbox, make_pool: MakePool
) -> None:
    pool = formed(make_pool(3), quick=not os.environ.get("GD2_LONG"))
    pool.made("v", replica=3)
    root = pool.mount("v").path
    pool[0].gd2_done("alert", "add", box.url)
    stop_a_brick(pool, pool[1])
    (root / "missed").write_text("new")
    receives(box, "BRICK_OFFLINE")
    for text in (pool[1].brick("v"), "VOLUME_DEGRADED: ", "\n    gd2 volume start v force\n"):
        assert text in box.text() and text in pool[0].gd2_done("health").out
    pool[0].gd2_done("volume", "start", "v", "force")
    receives(box, "BRICK_OFFLINE", "BRICK_OFFLINE has cleared")

    until(lambda: not waiting(pool[0]), "the delivery is stored")
    pool[1].kill()
    pool[2].kill()
    receives(box, "BRICK_OFFLINE", "BRICK_OFFLINE has cleared", "NO_QUORUM")


def test_neither_a_dead_address_nor_a_silent_receiver_holds_back_a_mail(
    box: Mailbox, make_pool: MakePool
) -> None:
    pool = make_pool(1)
    endless = (
        "from gd2raft.features.alerts import delivery\nwatch.RETRY_S = delivery.WORKER_S = 9e3"
    )
    pool[0].altered(f"{QUICK}rules.SETTLE_S = 3.0\n{endless}", after_imports=True)
    pool.start().form().made("v")
    box.unknown = {"gone@example.com"}
    with socket.create_server(("127.0.0.1", 0)) as silent:
        pool[0].gd2_done("alert", "add", f"json://127.0.0.1:{silent.getsockname()[1]}?rto=9000")
        pool[0].gd2_done("alert", "add", f"{box.url},gone@example.com")
        stop_a_brick(pool, pool[0])
        receives(box, "BRICK_OFFLINE", "ALERT_FAILING")
        pool[0].gd2_done("volume", "start", "v", "force")
        receives(box, "BRICK_OFFLINE", "ALERT_FAILING", "BRICK_OFFLINE has cleared")
        assert not pool[0].get("/v1/alerts")["receivers"][0]["failing-since"], "it still waits"


def test_the_survivor_of_two_servers_reports_the_loss_and_the_return(
    box: Mailbox, make_pool: MakePool
) -> None:
    pool = formed(make_pool(2))
    voter = pool.leader()
    (learner,) = (peer for peer in pool.peers if peer is not voter)
    learner.gd2_done("alert", "add", box.url, "severity", "error")
    voter.kill()
    learner.restart()  # After a power cut, the survivor has never seen a leader.
    receives(box, "NO_QUORUM")
    voter.start().ready()
    receives(box, "NO_QUORUM", "NO_QUORUM has cleared")


@pytest.mark.long
def test_a_new_leader_sends_what_is_waiting_and_repeats_nothing(
    box: Mailbox, make_pool: MakePool
) -> None:
    pool = formed(make_pool(3))
    pool.made("v", replica=3)
    leader = pool.leader()
    other = next(peer for peer in pool.peers if peer is not leader)
    with mail_server() as down:
        down.accepts = False
        other.gd2_done("health", "mute", "ALERT_FAILING")
        other.gd2_done("alert", "add", box.url, "name", "a")
        other.gd2_done("alert", "add", down.url, "name", "b")
        stop_a_brick(pool, other)
        receives(box, "BRICK_OFFLINE")
        until(lambda: other.get("/v1/health")["muted"] and not waiting(other), "b is a finding")
        assert "failing, 1 message waiting" in other.gd2_done("alert", "list").out
        leader.kill()
        down.accepts = True
        for each in (box, down):
            until(lambda each=each: "PEER_OFFLINE" in str(each.subjects()), "the next mail", 120)
            assert each.subjects() == ["BRICK_OFFLINE", "PEER_OFFLINE"]
        until(lambda: not other.get("/v1/health")["muted"], "the finding clears")
    assert not any("hush" in text for _, text in pool.logs())


@pytest.mark.long
def test_maintenance_is_not_reported_and_two_survivors_send_one_mail(
    box: Mailbox, make_pool: MakePool
) -> None:
    pool = formed(make_pool(4))
    voters = [peer for peer in pool.peers if peer.id in pool[0].status["voters"]]
    first, second = (peer for peer in voters if peer is not pool.leader())
    pool[0].gd2_done("alert", "add", box.url)
    with mail_server() as notices:
        pool[0].gd2_done("peer", "maintenance", first.address, "enter")
        first.kill()
        until(lambda: second.get("/v1/health")["muted"], "the peer is known to be offline")
        second.gd2_done("alert", "add", notices.url, "name", "all", "severity", "info")
        until(lambda: "PEER_MAINTENANCE" in str(notices.subjects()), "the notice arrives", 120)
        second.gd2_done("alert", "remove", "all")
    second.kill()
    receives(box, "NO_QUORUM")
    second.start().ready()
    receives(box, "NO_QUORUM", "NO_QUORUM has cleared")


@pytest.mark.long
def test_a_receiver_and_a_heartbeat_are_set_in_the_dashboard(
    box: Mailbox, make_pool: MakePool
) -> None:
    pool = formed(make_pool(1))
    peer = pool[0]
    with web_server() as web, open_page() as page:
        page.log_in(peer.address, (peer.state / "auth").read_text().strip())
        page.click("nav a", "Alerts")
        page.click("button", "Add a receiver")
        page.type("url", "nosuch://hush\n")
        assert "hush" not in page.find(".outcome.wrong", "cannot be sent").text
        page.click("dialog button", "Cancel")
        page.click("button", "Add a receiver")
        page.type("url", box.url + "\n")
        page.click("td button", "Test")
        page.click("dialog button", "Send")
        page.click("dialog button", "Done")
        receives(box, "test")

        web.status = 503
        page.click("button", "Set the URL")
        page.type("url", f"http://{web.address}/hush\n")
        until(lambda: "HEARTBEAT_FAILING" in findings(peer), "the failure is a finding")
        page.find("[data-key=Heartbeat] p", "status 503")
        if directory := os.environ.get("GD2_PICTURES"):
            page.picture(Path(directory, "alerts.png"))
            page.picture(Path(directory, "alerts-phone.png"), PHONE)
        page.resize(PHONE)
        assert page.run("return document.documentElement.scrollWidth") == PHONE
        web.status = 200
        until(lambda: "HEARTBEAT_FAILING" not in findings(peer), "the heartbeat arrives")
        for command in (["alert", "list"], ["alert", "test"], ["spec"], ["events"]):
            assert "hush" not in peer.gd2_done(*command).out
        peer.gd2_done("alert", "heartbeat", "off")

        pool.made("v")
        stop_a_brick(pool, peer)
        until(lambda: "BRICK_OFFLINE" in findings(peer), "the pool is unhealthy")
        peer.gd2_done("alert", "heartbeat", f"http://{web.address}/unhealthy")
        receives(box, "test", "test", "BRICK_OFFLINE")
        assert {path for path, _ in web.requests} == {"/hush"}
        peer.gd2_done("alert", "heartbeat", "off")
