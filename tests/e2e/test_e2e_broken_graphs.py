"""A volume whose graph cannot start does not keep shared processes from serving the others."""

import errno
import os

import pytest
from kit.network import health_says
from kit.peer import Peer
from kit.pool import MakePool, Mount, Pool

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

NOT_SERVED = "VOLUME_NOT_SERVED"
ACCEPT_ANY_VALUE = (
    "from gd2raft.commands import option_checks; from gd2raft.core.options import options; "
    "option_checks.check = lambda *_: None; options.validate = lambda _, value, *a, **k: value"
)
"""Stands for an earlier release, and for a value of which only GlusterFS knows that it is wrong."""


def with_services(pool: Pool, name: str) -> None:
    pool.made(name, peers=(0, 0), replica=2)
    pool[0].gd2_done("volume", "quota", name, "enable")
    pool[0].gd2_done("volume", "bitrot", name, "enable")


def restart_with(peer: Peer, name: str, *options: str) -> None:
    peer.gd2_done("volume", "stop", name)
    peer.gd2_done("volume", "set", name, *options)
    peer.gd2("volume", "start", name)


def until_all_services_serve(peer: Peer, name: str) -> None:
    def serve() -> bool:
        questions = (("bitrot", name, "scrub", "status"), ("heal", name), ("status", name))
        answers = [peer.gd2("volume", *words) for words in questions]
        rows = [line for line in answers[-1].out.splitlines() if "Daemon" in line]
        return not any(each.code for each in answers) and sum(" Y " in row for row in rows) == 4

    until(serve, f"the four services serve {name}", every=0.5)


def check_limit(peer: Peer, mount: Mount, name: str) -> None:
    """Without cached usage, the bricks ask quotad before each write."""
    (mount.path / name).mkdir()
    peer.gd2_done("volume", "quota", mount.volume, "limit-usage", f"/{name}", "1MB")
    (mount.path / name / "small").write_text("text")
    with pytest.raises(OSError) as refused, (mount.path / name / "large").open("wb", 0) as file:
        for _ in range(200):
            file.write(bytes(1 << 17))
            os.fsync(file.fileno())
    assert refused.value.errno == errno.EDQUOT


def is_reported(peer: Peer) -> bool:
    return NOT_SERVED in peer.text("/v1/health")


def test_the_other_volumes_are_served_and_health_names_the_option(make_pool: MakePool) -> None:
    pool = make_pool(1, "namespaces")
    peer = pool[0]
    peer.altered(ACCEPT_ANY_VALUE)
    pool.start().form()
    for name in ("mine", "theirs"):
        with_services(pool, name)
    mount = pool.mount("theirs")
    for setting in ("soft-timeout", "hard-timeout"):
        peer.gd2_done("volume", "quota", "theirs", setting, "0")

    restart_with(peer, "mine", "cluster.nufa", "on", "cluster.local-volume-name", "node1")
    health_says(peer, NOT_SERVED, "quotad", "volume mine", "option cluster.local-volume-name ")
    check_limit(peer, mount, "first")
    peer.gd2_done("volume", "reset", "mine", "cluster.local-volume-name")
    until(lambda: not is_reported(peer), "the volume is served again")
    until_all_services_serve(peer, "mine")

    restart_with(peer, "mine", "features.scrub-throttle", "never", "features.expiry-time", "never")
    health_says(peer, NOT_SERVED, "bitd runs", "scrub runs", "option features.expiry-time ")
    until_all_services_serve(peer, "theirs")
    check_limit(peer, mount, "second")

    # A new daemon finds the cause again.
    peer.restart()
    health_says(peer, NOT_SERVED, "bitd runs", "scrub runs", "volume mine")
    until_all_services_serve(peer, "theirs")
    check_limit(peer, mount, "third")


def test_volumes_that_are_named_like_xlators_keep_their_quota(make_pool: MakePool) -> None:
    pool = make_pool(1, "namespaces").start().form()
    names = ("web-client-1", "web", "quotad")
    for name in names:
        pool.made(name, peers=(0, 0))
        for words in (("enable",), ("hard-timeout", "0"), ("soft-timeout", "0")):
            pool[0].gd2_done("volume", "quota", name, *words)
    for name in names:
        check_limit(pool[0], pool.mount(name), "limited")
    assert not is_reported(pool[0])


def test_a_brick_and_a_self_heal_graph_fail_alone(make_pool: MakePool) -> None:
    pool = make_pool(1)
    peer = pool[0]
    peer.altered(ACCEPT_ANY_VALUE)
    pool.start().form()
    peer.gd2_done("volume", "set", "all", "cluster.brick-multiplex", "on")
    for name in ("mine", "theirs"):
        pool.made(name, peers=(0, 0), replica=2)
    mount = pool.mount("theirs")

    restart_with(peer, "mine", "cluster.read-subvolume", "nonsense")
    health_says(peer, NOT_SERVED, "shd/mine", " cluster.read-subvolume ")
    until(lambda: not peer.gd2("volume", "heal", "theirs").code, "the other volume is healed")

    def failures(key: str) -> int:
        return peer.log.read_text().count(f"key='{key}' cause=")

    of_mine, of_theirs = failures("shd/mine"), failures("shd/theirs")
    until(lambda: failures("shd/mine") >= of_mine + 2, "the graph has failed twice more")
    assert failures("shd/theirs") == of_theirs

    # Bricks share a process although this option differs.
    before = pool.online("theirs")
    peer.gd2_done("volume", "reset", "mine", "cluster.read-subvolume")
    restart_with(peer, "mine", "diagnostics.brick-log-buf-size", "nonsense")
    (mount.path / "file").write_text("text")
    assert pool.online("theirs") == before
