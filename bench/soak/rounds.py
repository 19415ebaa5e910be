"""One round of the soak: a snapshot, a reboot, the verdict on both sites, and a check."""

import itertools
import random
import time

from bench.integrity import second_site, snapshots
from bench.integrity.cell import Cell
from bench.rig.waiting import NotDone
from bench.soak.journal import Journal

SNAPSHOTS_KEPT = 4
REBOOTED = (1, 2)
"""The first peer and the secondary never reboot, so that a leak in their processes adds up."""
DOWN_S = (3.0, 12.0)
PRIMARY, SECONDARY = "verdict on the primary", "verdict on the secondary"


class Rounds:
    def __init__(self, cell: Cell, journal: Journal, seed: int) -> None:
        self._cell, self._pool, self._journal = cell, cell.pool, journal
        self._random = random.Random(seed)
        self._numbers = itertools.count(1)
        self._victims: list[int] = []
        self._seed = seed

    def set_up(self) -> None:
        """Applications are left out, because their files grow with every commit."""
        self._cell.set_up(str(self._seed), sets=1)
        second_site.start_sshd(self._cell.pools[1])
        second_site.connect(self._cell)
        self._cell.expect_outage()
        limit = ("snap-max-hard-limit", str(2 * SNAPSHOTS_KEPT), "snap-max-soft-limit", "50")
        self._gd2("snapshot", "config", *limit, "auto-delete", "enable")

    def run_one(self, length_s: float) -> None:
        """Write for the whole round, except during the verdicts. A slow round takes longer."""
        attempt, cell = self._journal.attempt, self._cell
        ends = time.monotonic() + length_s
        cell.workload.run()
        with attempt("snapshot"):
            name = f"soak-{next(self._numbers)}"
            self._gd2("snapshot", "create", name, cell.volume, "no-timestamp")
        time.sleep(self._random.uniform(0, length_s / 5))
        with attempt("reboot"):
            self._reboot()
        self.judge()
        with attempt("pruning", quiet=True):
            cell.workload.pause()
            cell.workload.prune()
        cell.workload.run()
        with attempt("check"):
            self._check()
        time.sleep(max(0.0, ends - time.monotonic()))

    def judge(self) -> bool:
        """Return whether both sites were compared with the model and had no difference."""
        cell, journal = self._cell, self._journal
        before = journal.done.copy()
        with journal.attempt(PRIMARY):
            try:
                cell.judge()
            except NotDone:  # Clients must get the right bytes from an unhealthy volume too.
                cell.judge_mount("the unhealthy volume")
                raise
        with journal.attempt(SECONDARY):
            second_site.judge_secondary(cell, "a checkpoint")
        return all(journal.done[site] > before[site] for site in (PRIMARY, SECONDARY))

    def judge_snapshots(self) -> None:
        """Do this only at the end, because an activated snapshot leaves its logs for 28 days."""
        with self._journal.attempt("verdict on snapshots"):
            snapshots.snapshot(self._cell)

    def _reboot(self) -> None:
        """Draw the peers from a shuffled deck, so that each quarter has about the same reboots."""
        pool = self._pool
        if down := [at for at, host in enumerate(pool.hosts) if not pool.daemon_pids(host)]:
            pool.shut_down(down)
            pool.boot(down)
            raise NotDone(f"no daemon was running on {[pool.hosts[at].name for at in down]}")
        self._victims = self._victims or self._random.sample(REBOOTED, len(REBOOTED))
        at = self._victims.pop()
        self._gd2("peer", "ok-to-stop", pool.hosts[at].name, "--wait", "for", "60s")
        pool.shut_down([at])
        time.sleep(self._random.uniform(*DOWN_S))
        pool.boot([at])

    def _check(self) -> None:
        self._gd2("volume", "check", self._cell.volume, "--deep", "--wait")

    def _gd2(self, *arguments: str) -> None:
        self._pool.gd2(*arguments, at=0)
