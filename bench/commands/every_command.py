"""`bench commands`: the other commands that both sides have, measured as in run.py.

A round inspects, grows, rebalances, shrinks, repairs and profiles one volume, and enables quota and
bitrot on it. The volume is empty, so that the command is timed rather than the moving of files.
`rebalance stop` therefore finds a rebalance that has finished.
"""

import contextlib
import functools
import os
import time
import uuid

from bench.commands import typed_commands as typed
from bench.commands.answer_time import answer_time
from bench.commands.orders import Order, Orders
from bench.commands.rounds import INFOS, OPTION, PEERS, VALUES, Round
from bench.rig import ours, theirs
from bench.rig.glusterd_rpc import GlusterdRefused
from bench.rig.rest import RestFailed
from bench.rig.sides import BRICK, CLIENT, Brick, Side, count, fresh_bricks, serving_ports
from bench.rig.waiting import NotDone
from gd2raft.process.mount import SHARED_S

LOOKS = 5
"""Queries are quick, so each runs this many times in a round."""
SETTLED_S = 3.0
"""Neither a probe nor a detach shall pay for the new keys that follow the other."""
LOOK_S = 0.005
DETACHED, PROBED = "peer detach, until all agree", "peer probe, until all agree"
ENDED = {"completed", "3", "7"}
"""gd2raft's status, and glusterd's numbers for a finished rebalance and fix-layout."""
NAMES = (
    "info, both by gluster's RPC", "peer status", "status inode", "status fd", "status callpool",
    "volume list", "status", "status detail", "status clients", "status mem", "get", "reset", "add-brick", "rebalance start",
    "rebalance status", "remove-brick start", "remove-brick status", "remove-brick stop", "remove-brick commit", "remove-brick force",
    "replace-brick", "reset-brick start", "reset-brick commit", "heal", "heal full", "heal-count", "profile start", "profile info",
    "profile stop", "top", "statedump", "barrier enable", "barrier disable", "quota enable", "quota limit", "quota list", "quota remove",
    "quota limit, after a pause", "quota list, after a pause", "quota remove, after a pause",
    "quota disable", "bitrot enable", "bitrot scrub status", "bitrot disable",
    "peer detach", DETACHED, "peer probe", PROBED, *map(typed.name_of, typed.ALL),
)  # fmt: skip


def tell(side: Side, order: Order) -> object:
    """Send the command, and return its last reply. Raises the errors of the side's protocol."""
    if isinstance(side, ours.Gd2raft):
        return [side.peers[0].call(method, path, body) for method, path, body in order.rest][-1]
    assert isinstance(side, theirs.RealGlusterd)
    return side.connection.command(order.words, *order.rpc)


class EveryCommand(Round):
    """One volume's life on one side."""

    def run(self) -> None:
        if isinstance(self.side, ours.Gd2raft):
            self.side.reconnect()
        super().run()
        self.volume += "-again"
        self.orders = Orders(self.volume)
        bricks = fresh_bricks(self.side.hosts, self.volume)
        self.side.create(self.volume, bricks)
        self.side.start(self.volume)
        self._serves(bricks)
        self._look()
        self._type(*typed.PLAIN)
        self._serves(bricks)
        self._type(*typed.HEAL)
        self._serves(bricks)
        self._settle_split_brains(bricks)
        self._grow_and_shrink()
        self._repair(words_of(bricks))
        self._inspect()
        self._features()
        self.side.stop(self.volume)
        self._check(
            "no process is left",
            lambda: count(self.side.hosts, BRICK) + count(self.side.hosts, CLIENT) == 0,
        )
        self.side.delete(self.volume)

    def change_pool(self) -> None:
        side = self.side
        assert isinstance(side, ours.Gd2raft | theirs.RealGlusterd)
        if isinstance(side, ours.Gd2raft):
            side.reconnect()
        address = side.hosts[-1].address

        def until_whole(size: int, name: str = "", began: float = 0.0) -> None:
            side.until_whole(size, every=LOOK_S)
            if name:
                self.samples.add(side.label, name, time.perf_counter() - began)
            time.sleep(SETTLED_S)

        began = self._timed("peer detach", lambda: side.connection.detach(address))
        until_whole(PEERS - 1, DETACHED, began)
        began = self._timed("peer probe", lambda: side.connection.probe(address))
        until_whole(PEERS, PROBED, began)
        self._type(typed.DETACH)
        until_whole(PEERS - 1)
        self._type(typed.PROBE)
        until_whole(PEERS)

    def _give(self, name: str, order: Order, times: int = 1) -> object:
        answer: list[object] = []
        for turn in range(times):
            self._timed(name, lambda: answer.append(tell(self.side, order)), settle=turn == 0)
        return answer[-1]

    def _type(self, *lines: str) -> None:
        brick = words_of(fresh_bricks(self.side.hosts, self.volume))[-1]
        for line in lines:
            self._settle()
            took_s = answer_time(self.side.hosts[0], typed.words_of(line, self.volume, brick))
            self.samples.add(self.side.label, typed.name_of(line), took_s)

    def _settle_split_brains(self, bricks: list[Brick]) -> None:
        gfid = uuid.uuid4()
        copies = [f"{brick.path}/split" for brick in bricks]
        for line in typed.SPLIT_BRAIN:
            make_split_brain(self.volume, copies, gfid)
            self._type(line)
            self._check("the copies are alike", lambda: len(set(map(os.path.getsize, copies))) == 1)

    def _taken(self, order: Order) -> object:
        """Return the reply without timing it, or None if the command is refused.

        glusterd refuses with "Brick ops failed" while a process that it queries starts or stops.
        """
        with contextlib.suppress(GlusterdRefused, RestFailed):
            return tell(self.side, order)
        return None

    def _serves(self, bricks: list[Brick]) -> None:
        """Wait until all bricks listen and every peer runs a self-heal daemon."""

        def good() -> bool:
            listening = sum(len(serving_ports(host)) for host in self.side.hosts)
            return (
                count(self.side.hosts, BRICK) == len(bricks) <= listening
                and count(self.side.hosts, CLIENT) == PEERS
            )

        self._check(f"{len(bricks)} bricks and {PEERS} self-heal daemons run", good)

    def _look(self) -> None:
        orders = self.orders
        side = self.side
        assert isinstance(side, ours.Gd2raft | theirs.RealGlusterd)
        for _ in range(INFOS):
            self._timed(
                "info, both by gluster's RPC", lambda: side.connection.info(self.volume), False
            )
            self._timed("peer status", side.connection.peers, False)
        self._give("volume list", orders.list(), LOOKS)
        self._give("status", orders.status(), LOOKS)
        for what in ("detail", "clients", "mem", "inode", "fd", "callpool"):
            self._give(f"status {what}", orders.status_of(what), LOOKS)
        self._give("get", orders.get(OPTION), LOOKS)
        self.side.set(self.volume, OPTION, VALUES[0])
        self._give("reset", orders.reset(OPTION))
        self._check(
            "the option is not set any more",
            lambda: OPTION not in (self.side.seen(self.volume, 0) or ("", {}))[1],
        )

    def _grow_and_shrink(self) -> None:
        orders, first = self.orders, fresh_bricks(self.side.hosts, self.volume)
        more = fresh_bricks(self.side.hosts, f"{self.volume}-more")
        words = words_of(more)
        self._give("add-brick", orders.add_bricks(words))
        self._serves([*first, *more])
        self._give("rebalance start", orders.rebalance("start"))
        self._job_ends(orders.rebalance("status"))
        self._give("rebalance status", orders.rebalance("status"), LOOKS)
        self._type(*typed.BALANCED)
        self._job_ends(orders.rebalance("status"))
        self._give("remove-brick start", orders.remove_bricks(words, "start"))
        self._job_ends(orders.remove_bricks(words, "status"))
        self._give("remove-brick status", orders.remove_bricks(words, "status"), LOOKS)
        self._give("remove-brick stop", orders.remove_bricks(words, "stop"))
        self._give("remove-brick start", orders.remove_bricks(words, "start"))
        self._job_ends(orders.remove_bricks(words, "status"))
        self._give("remove-brick commit", orders.remove_bricks(words, "commit"))
        self._serves(first)
        others = fresh_bricks(self.side.hosts, f"{self.volume}-others")
        self._give("add-brick", orders.add_bricks(words_of(others)))
        self._serves([*first, *others])
        self._give("remove-brick force", orders.remove_bricks(words_of(others), "force"))
        self._serves(first)

    def _job_ends(self, status: Order) -> None:
        self._check("the job has completed on every peer", lambda: completed(self._taken(status)))
        self._check("its processes end", lambda: count(self.side.hosts, CLIENT) == PEERS)

    def _repair(self, bricks: list[str]) -> None:
        orders, new = self.orders, f"{bricks[0]}-new"
        running = fresh_bricks(self.side.hosts, self.volume)
        self._give("replace-brick", orders.replace_brick(bricks[0], new))
        self._serves(running)
        self._give("reset-brick start", orders.reset_brick(new, "start"))
        self._check("the brick is offline", lambda: count(self.side.hosts, BRICK) == PEERS - 1)
        self._give("reset-brick commit", orders.reset_brick(new, "commit"))
        self._serves(running)
        # their daemons have to find the bricks of the new graph first
        for what in ("index", "full"):
            self._check(
                f"self-heal daemons take heal {what}",
                functools.partial(self._taken, orders.heal(what)),
            )
        self._give("heal-count", orders.heal("heal-count"), LOOKS)
        self._give("heal", orders.heal("index"), LOOKS)
        self._give("heal full", orders.heal("full"), LOOKS)

    def _inspect(self) -> None:
        orders = self.orders
        self._give("profile start", orders.profile("start"))
        self._give("profile info", orders.profile("info"), LOOKS)
        self._type(*typed.PROFILED)
        self._give("profile stop", orders.profile("stop"))
        self._give("top", orders.top(), LOOKS)
        self._give("statedump", orders.statedump())
        self._give("barrier enable", orders.barrier(on=True))
        self._give("barrier disable", orders.barrier(on=False))

    def _features(self) -> None:
        orders = self.orders
        self._give("quota enable", orders.quota("enable"))
        for pause_s, when in ((SHARED_S + 0.5, ", after a pause"), (0.0, "")):
            for what in ("limit", "list", "remove"):
                time.sleep(pause_s)
                self._give(f"quota {what}{when}", orders.quota(what))
                if what == "list" and isinstance(self.side, theirs.RealGlusterd):
                    self.side.unmount_quota(self.volume)
        self._type(*typed.QUOTA)
        self._give("quota disable", orders.quota("disable"))
        self._give("bitrot enable", orders.bitrot("enable"))
        self._give("bitrot scrub status", orders.bitrot("status"), LOOKS)
        self._type(*typed.BITROT)
        self._give("bitrot disable", orders.bitrot("disable"))


def make_split_brain(volume: str, copies: list[str], gfid: uuid.UUID) -> None:
    """The copies differ in size and time, and each says that the others lack a write."""
    for number, path in enumerate(copies):
        with open(path, "wb") as file:
            file.write(b"x" * (number + 1))
        os.utime(path, (number, number))
        with contextlib.suppress(OSError):  # the times that features.ctime keeps
            os.removexattr(path, "trusted.glusterfs.mdata")
        os.setxattr(path, "trusted.gfid", gfid.bytes)
        for other in set(range(len(copies))) - {number}:
            os.setxattr(path, f"trusted.afr.{volume}-client-{other}", (1).to_bytes(4) + bytes(8))


def words_of(bricks: list[Brick]) -> list[str]:
    return [f"{brick.host.address}:{brick.path}" for brick in bricks]


def completed(answer: object) -> bool:
    """Return whether a job has completed on every peer. Raises NotDone if it failed.

    This accepts glusterd's reply (with "status-N" keys) and ours.

    >>> completed({"status-1": "3", "status-2": "1"}), completed({"status": "completed", "parts": []})
    (False, True)
    """
    if not isinstance(answer, dict):
        return False
    found = {
        str(value) for key, value in answer.items() if key == "status" or key.startswith("status-")
    }
    if found & {"failed", "4"}:
        raise NotDone(f"a job failed: {answer}")
    return bool(found) and found <= ENDED
