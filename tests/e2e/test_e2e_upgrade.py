"""A pool is upgraded one peer at a time, from the latest release, while clients write and commands come
to old and new peers.

A run takes one order, which only a long run draws at random. The long tier has all
orders of three and of five peers. Peers of the same role are interchangeable, so
an order is one of roles: 3 of three peers, 30 of five.
"""

import functools
import itertools
import shutil
import signal
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import pytest
from kit.devices import all_there, equip, write
from kit.network import defaults, replicated
from kit.old_releases import Program, install_current, unpacked
from kit.peer import Peer
from kit.pool import MakePool, Pool
from kit.traffic import Writer
from kit.users import users_of
from kit.volfile import volfile
from releases import RELEASES, Release, newest
from searches import draws

from bench.rig.waiting import until
from gd2raft import __version__
from gd2raft.core.pool.feature_levels import FEATURE_LEVEL

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]

LEADER, VOTER, LEARNER = "L", "v", "o"
THREE = LEADER + 2 * VOTER
ORDERS = [
    "".join(order)
    for roles in (THREE, THREE + 2 * LEARNER)
    for order in sorted(set(itertools.permutations(roles)))
]
JOB_S = 60.0


@pytest.fixture  # tests that share a fixture would run one after the other
def program_of(tmp_path_factory: pytest.TempPathFactory) -> Callable[[Release], Program]:
    """Return the command that runs a release's daemon with the current Python."""
    return functools.partial(unpacked, tmp_path_factory)


class Upgrade:
    """A pool in which each peer runs a released daemon or the current one.

    The last machine is not a member. It is probed and detached.
    """

    def __init__(self, pool: Pool, old: Program) -> None:
        self.pool = pool
        self.members = pool.peers[:-1]
        self.guest = pool.peers[-1]
        self.new = pool[0].program
        self.old = [*old, *self.new]
        self.turn = 0
        for peer in self.members:
            peer.program = self.old
            peer.start().ready()  # Started together, each would compile the old sources.
        pool.form(len(self.members))
        self.level = pool[0].status["upgrade"]["feature-level"]
        pool.made("v", peers=(0, 1, 2), replica=3)
        pool.made("plain", peers=(0, 1, 2))
        pool.online("v")
        pool.online("plain")
        self.plain = pool.mount("plain", peer=1)

    def places(self, roles: str) -> list[int]:
        """Return the numbers of the members that currently have these roles, in that order."""
        status = self.pool[0].status
        role_of = dict.fromkeys(status["voters"], VOTER) | {status["leader"]: LEADER}
        left = {n: role_of.get(peer.id, LEARNER) for n, peer in enumerate(self.members)}
        by_role = {role: [n for n in left if left[n] == role] for role in roles}
        return [by_role[role].pop() for role in roles]

    def change(self, peer: Peer, program: Program) -> None:
        """Replace a peer's daemon. The others accept commands meanwhile, and all do afterwards."""
        peer.kill(signal.SIGTERM)
        others = [p for p in self.members if p is not peer]
        self.set_option(others[0])
        peer.program = program
        with ThreadPoolExecutor() as threads:
            asked = threads.submit(self.change_graph, others[0])
            peer.start().ready()
            asked.result()
        self.pool.whole(self.members)
        for other in self.members:
            self.set_option(other)
        self.ask_again()
        volfiles = {volfile(other, "v") for other in self.members}
        assert len(volfiles) == 1, "a client's graph depends on the peer that it asks"

    def set_option(self, peer: Peer) -> None:
        self.turn += 1
        size = f"{4 + self.turn % 60}MB"
        peer.must("POST", "/v1/volumes/v/options", {"options": {"performance.cache-size": size}})
        assert peer.volumes()["v"]["options"]["performance.cache-size"] == size

    def change_graph(self, by: Peer) -> None:
        """Change the client graph of the volume without replicas."""

        def caches() -> bool:
            return "plain-io-cache" in self.plain.xlators()

        before = caches()
        options = {"performance.io-cache": "off" if before else "on"}
        by.must("POST", "/v1/volumes/plain/options", {"options": options})
        until(lambda: caches() != before, "the client has a new graph")

    def ask_again(self) -> None:
        """A client may repeat a request anywhere."""
        self.turn += 1
        path, body = (
            "/v1/volumes/v/options",
            {"options": {"performance.write-behind-window-size": "2MB"}},
        )
        answers = [p.call("POST", path, body, key=f"key{self.turn}") for p in self.members]
        assert {(a.status, a.code) for a in answers} == {(200, "")}, answers

    def administer(self, program: Program, *, guest: Program, volume: bool) -> None:
        """Run commands on a member with `program`.

        A fresh daemon of the other kind joins and leaves.
        """
        by = next(peer for peer in self.members if peer.program == program)
        if volume:
            self.life_of_a_volume(by)
        self.visit(guest, by)

    def life_of_a_volume(self, by: Peer) -> None:
        """Send all commands to this peer. Their steps run on both old and new daemons."""
        self.turn += 1
        name = f"w{self.turn}"
        bricks, more = ([p.brick(name + x) for p in self.members[:3]] for x in ("", "-more"))
        leaving = ("remove-brick", name, *more)

        def done(*words: object) -> str:
            return by.gd2_done("volume", *words).out

        done("create", name, "replica", 3, *bricks, "force")
        done("start", name)
        done("set", name, "performance.cache-size", "8MB")
        done("reset", name, "performance.cache-size")
        done("add-brick", name, *more, "force")
        done(*leaving, "start")
        until(
            lambda: "completed" in done(*leaving, "status").splitlines()[0],
            f"{name} leaves {more}",
            JOB_S,
            every=0.5,
        )
        done(*leaving, "commit")
        done("replace-brick", name, bricks[0], f"{bricks[0]}-new", "commit", "force")
        done("quota", name, "enable")
        done("quota", name, "limit-usage", "/", "1GB")
        done("bitrot", name, "enable")
        done("profile", name, "start")
        done("status", name)
        until(
            lambda: done("heal", name), "self-heal reaches the bricks of its new graph", every=0.5
        )
        done("heal", name, "info")
        done("stop", name)
        done("delete", name)

    def visit(self, program: Program, by: Peer) -> None:
        """A fresh daemon joins, and leaves."""
        shutil.rmtree(self.guest.state, ignore_errors=True)
        self.guest.program = program
        self.guest.start().ready()
        by.gd2_done("peer", "probe", self.guest)
        self.pool.whole()
        by.gd2_done("peer", "detach", self.guest)
        self.pool.whole(self.members)
        self.guest.kill()
        # A mount never forgets a server, and stays with its last one. Its writer can continue, but
        # only a new mount is sure to get further graphs.
        if f" {self.guest.address}:" in self.plain.log.read_text():
            self.plain = self.pool.mount("plain", peer=1)


def is_first_with_mix(roles: str, count: int) -> bool:
    """Return whether no earlier entry of ORDERS has the same roles upgraded after `count` peers."""
    return [*roles] == sorted(roles[:count]) + sorted(roles[count:])


def upgraded(pool: Pool, old: Program, roles: str, *, thorough: bool = False) -> Upgrade:
    """Upgrade all peers in this order. Roll back the first once, or all but the last.

    With `thorough`, an old and a new peer run all administrative commands in each mix that no
    earlier order had. Otherwise one peer does so in one mix.
    """
    upgrade = Upgrade(pool, old)
    order = upgrade.places(roles)
    pairs = [(upgrade.new, upgrade.old), (upgrade.old, upgrade.new)]
    chance = draws()
    chance.shuffle(pairs)
    drawn = chance.randrange(len(pairs))
    # Each client has its own directory, because AFR may mishandle one that two clients create at
    # once.
    directories = [pool.mount("v", by).path / f"client{by}" for by in (0, len(order) - 1)]
    directories.append(upgrade.plain.path / "client")
    writers = [Writer(directory, every_s=0.4) for directory in directories]
    for writer in writers:
        writer.mount.mkdir()
        writer.start()
    try:
        for turn, place in enumerate(order):
            upgrade.change(pool[place], upgrade.new)
            if turn == 0:
                for mode in ("auto", "hold"):
                    pool[place].gd2_done("cluster", "upgrade", mode)
            if turn < len(order) - 1 and (not thorough or is_first_with_mix(roles, turn + 1)):
                for asked, guest in pairs if thorough else pairs[turn : turn + 1]:
                    upgrade.administer(asked, guest=guest, volume=thorough or turn == drawn)
        back = order[: len(order) - 1 if thorough else 1]
        for program in (upgrade.old, upgrade.new):
            for place in back:
                upgrade.change(pool[place], program)
        status = pool[0].status["upgrade"]
        assert (status["feature-level"], status["mode"]) == (upgrade.level, "hold")
        pool[0].gd2_done("cluster", "upgrade", "finish")
        until(lambda: not pool[0].status["upgrade"]["waiting-for"], "the upgrade is finished")
        upgrade.set_option(pool[order[0]])
    finally:
        for writer in writers:
            writer.ending.set()
    fresh = {name: pool.mount(name).path for name in ("v", "plain")}
    for writer, volume in zip(writers, ("v", "v", "plain"), strict=True):
        writer.end()
        assert writer.sums
        writer.mount = fresh[volume] / writer.mount.name
        writer.check()
    assert {peer["version"] for peer in pool[0].status["peers"]} == {__version__}
    return upgrade


LATEST = newest(RELEASES)


@pytest.mark.first
def test_peers_are_upgraded_in_any_order_rolled_back_and_upgraded_again(
    make_pool: MakePool, program_of: Callable[[Release], Program]
) -> None:
    chance = draws()
    order = "".join(chance.sample(THREE, 3))
    print(f"order: {order}")
    pool = make_pool(3 + 1)
    if upgraded(pool, program_of(LATEST), order).level == FEATURE_LEVEL:
        return
    late = chance.choice(pool.peers[:3])
    late.kill(signal.SIGTERM)
    late.program = [*program_of(LATEST), *late.program]
    log = late.log.stat().st_size
    assert late.start().ended() != 0, "an old daemon opened the log of a pool that went past it"
    assert "format" in late.log.read_text()[log:]


def test_a_mixed_pool_clones_a_volume_whichever_release_leads(
    make_pool: MakePool, program_of: Callable[[Release], Program]
) -> None:
    pool = make_pool(3)
    old = pool[0]
    old.program = [*program_of(LATEST), *old.program]
    equip(pool.start().form(), "5GiB")
    old.gd2_done("volume", "create", "v", "size", "1GiB", "replica", 3)
    old.gd2_done("volume", "start", "v")
    pool.online("v")
    texts = write(pool.mount("v").path, "before")
    assert pool.leader() is old
    pool[1].gd2_done("volume", "clone", "v", "by-old")
    old.kill(signal.SIGTERM)
    pool.leader(pool.peers[1:])
    old.start().ready()
    pool.whole()
    assert pool.leader() is not old
    old.gd2_done("volume", "clone", "v", "by-new")
    for name in ("by-old", "by-new"):
        old.gd2_done("volume", "start", name)
        pool.online(name)
        assert all_there(pool.mount(name).path, texts)


@pytest.mark.long
@pytest.mark.parametrize("order", ORDERS)
def test_peers_are_upgraded_in_every_order(
    order: str,
    make_pool: MakePool,
    program_of: Callable[[Release], Program],
) -> None:
    upgraded(make_pool(len(order) + 1), program_of(LATEST), order, thorough=True)


@pytest.mark.long
def test_users_notice_neither_an_upgrade_from_the_latest_release_nor_a_rollback(
    make_pool: MakePool, program_of: Callable[[Release], Program]
) -> None:
    pool = defaults(make_pool(3, "namespaces", spare=1))
    for peer in pool.peers:
        peer.program[:0] = program_of(LATEST)
        peer.start().ready()
    pool.form()
    servers = [peer.address for peer in pool.peers]
    replicated(pool, "v", servers)
    first, level = pool[0], pool[0].status["upgrade"]["feature-level"]

    with users_of(pool.spare[0], servers) as users:

        def replace(peer: Peer, program: Program) -> None:
            with users.replacing(peer.address):
                install_current(peer).program[:0] = program
                peer.start().ready()
                pool.whole()

        first.gd2_done("cluster", "upgrade", "hold")
        for peer in pool.peers:
            replace(peer, [])
        replace(first, program_of(LATEST))
        versions = [peer["version"] for peer in first.status["peers"]]
        assert sorted(versions) == sorted([str(LATEST), __version__, __version__])
        assert first.status["upgrade"]["feature-level"] == level
        replace(first, [])
        first.gd2_done("cluster", "upgrade", "finish")
        until(lambda: first.status["upgrade"]["feature-level"] == FEATURE_LEVEL, "it is finished")
        users.await_progress()
