"""One operation on one volume: the means to run it, and the verdict on the data."""

import contextlib
import os
import re
import subprocess
import threading
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from pathlib import Path

from bench.integrity import bricks, disks, limits
from bench.integrity.pool import POLL_S, Finding, Pool
from bench.integrity.tree import Tree
from bench.integrity.volume_types import VolumeType
from bench.rig.waiting import NotDone, wait_for

SETTLE_S, STANDSTILL_S = 300.0, 45.0
EXIT_FAILED, EXIT_CONFLICT = 1, 5
ANSWERED = " answered by:"
OPEN_FILES, OPEN_FILES_WARNING = "OPEN_FILES_AT_RISK", "a new graph"
GRAPH_WITHHELD = "LAYOUTS_STALE"
DAMAGED, STUCK = "VOLUME_DAMAGED", "HEAL_STUCK"
WITHOUT_HEALS = (
    *(
        f"--xlator-option=*-replicate-*.{part}-self-heal=off"
        for part in ("data", "metadata", "entry")
    ),
    "--xlator-option=*-disperse-*.background-heals=0",
    "--xlator-option=*-disperse-*.heal-wait-qlength=0",
)
"""With these options, a mount leaves what it looks at for the next one to find."""
CLOSED_PORT = 1


class Refused(Exception):
    """gd2raft declined the operation and said why."""


class WrongBytes(Exception):
    """The data is not what the workload was promised."""

    def __init__(self, where: str, faults: Sequence[str]) -> None:
        super().__init__(f"{where}: {len(faults)} differences, such as {faults[0]}")
        self.faults = list(faults)


class Rendezvous:
    """Lets the cells of a row do something to their pool once, when all of them are ready."""

    def __init__(self, parties: int) -> None:
        self._parties = parties
        self._waiting = 0
        self._failures: list[Exception | None] = []
        self._state = threading.Condition()

    def together(self, action: Callable[[], object]) -> None:
        with self._state:
            number = len(self._failures)
            self._waiting += 1
            self._state.wait_for(
                lambda: len(self._failures) > number or self._waiting == self._parties
            )
            if len(self._failures) == number:
                self._waiting = 0
                try:
                    action()
                    self._failures.append(None)
                except Exception as error:
                    self._failures.append(error)
                self._state.notify_all()
            if failure := self._failures[number]:
                raise failure

    def leave(self) -> None:
        with self._state:
            self._parties -= 1
            self._state.notify_all()


def printed_words(command: str) -> list[str]:
    r"""Split a printed command with bash, because shlex does not know its quoting of line breaks.

    >>> printed_words(r"gd2 $'/new\x0aline' 'a b'")
    ['gd2', '/new\nline', 'a b']
    """
    printed = subprocess.check_output(["bash", "-c", rf"printf '%s\0' {command}"])
    return os.fsdecode(printed).split("\0")[:-1]


def named_repairs(pool: Pool, volume: str, fragments: str = "") -> list[str]:
    """Return the commands that the problems name, except those that leave a choice to a person.

    `fragments` has the bricks to choose if the fragments of a file contradict each other.
    """
    status = pool.rest("GET", f"/v1/volumes/{volume}/check") or {"problems": []}
    plans = " ".join(problem["plan"] for problem in status["problems"])
    plans = re.sub("BRICK(,BRICK)+", fragments or "BRICK", plans)
    named = re.findall("`(gd2 volume repair .*?)`", plans, re.DOTALL)
    return [f"{command} --wait" for command in named if "BRICK" not in command.split()]


class Cell:
    """`victim` is the peer to disturb. It and `partner` hold data of every volume type."""

    def __init__(
        self, kind: VolumeType, pools: Sequence[Pool], rendezvous: Rendezvous, victim: int
    ) -> None:
        self.kind, self.volume = kind, kind.name
        self.pools, self.pool = pools, pools[0]
        self.victim, self.partner = victim, 1 - victim
        self.together = rendezvous.together
        self.limits = list[limits.Limit]()
        self._had_outage = self._had_moves = False
        self._outdated = ""  # The code of a finding about a mount that no longer exists.
        self.limits_met: dict[str, str] = {}
        """An example of a difference, by the reason of the limit that explains it."""

    def set_up(
        self, seed: str, sets: int, applications: Sequence[str] = (), crowded: bool = False
    ) -> None:
        self.pool.create(self.kind, sets)
        # The workload keeps an image open during every operation, and the judge reads it afterwards.
        self.pool.gluster("volume", "set", self.volume, "user.accept", "open-files")
        self.mount = self.pool.fresh_mount(self.volume)
        self.workload = self.pool.clients.workload(self.mount, seed, self.kind, applications)
        if crowded:
            self.workload.crowd_top()
        self.workload.populate()

    def expect_outage(self) -> None:
        """Require that no call has failed so far, and apply the limits of an offline brick."""
        self.require_no_errors()
        self._had_outage = True
        if self.kind.data_bricks:
            self.limits.append(limits.DISPERSED_TIME)
        elif self.kind.redundant:
            self.limits.append(limits.surplus_link(self.workload.linked_paths))

    def require_no_errors(self) -> None:
        if self._had_outage or not (errors := self.workload.totals().errors):
            return
        logs = Path(self.mount).parent.glob(f"{self.volume}-*.log") if self._had_moves else ()
        if not limits.are_failed_calls(
            errors, "".join(f.read_text(errors="replace") for f in logs)
        ):
            raise NotDone(f"{len(errors)} calls failed without an outage, such as {errors[0]}")
        self.limits_met[limits.FAILED_CALL] = errors[0]

    def attempt(self, *arguments: str, pool: Pool | None = None) -> str:
        """Run a `gd2` command that may be refused, and return its output.

        A refusal follows from the pool's state, so a dry run reports it too. A failure does not.
        """
        pool = pool or self.pool
        done = pool.gd2(*arguments, check=False)
        message = " ".join((done.stderr or done.stdout).split()).partition(ANSWERED)[0]
        if done.returncode == EXIT_CONFLICT:
            raise Refused(message)
        if done.returncode == EXIT_FAILED and ANSWERED in done.stderr:
            preview = pool.gd2("--dry-run", *arguments, check=False).stderr
            if message[:60] in " ".join(preview.split()):
                raise Refused(message)
        if done.returncode:
            raise NotDone(f"gd2 {' '.join(arguments)[:100]}: exit {done.returncode}: {message}")
        return done.stdout

    def change_bricks(self, *arguments: str) -> None:
        """Run a command under the workload, and follow the manual if it warns about open files.

        Without a warning, all files stay open, so that a silent loss fails the cell.
        """
        self.workload.run()
        self.workload.work(3)
        preview = self.pool.gd2("--dry-run", *arguments, check=False)
        if OPEN_FILES_WARNING not in preview.stdout + preview.stderr:
            self.attempt(*arguments)
            return
        self.workload.stop_applications()
        self.attempt(*arguments)
        self.close_files()
        self.workload.run()

    def close_files(self) -> None:
        """Pause the workload, and mount again if health keeps reporting open files.

        The manual says so. Health reports a file whose bricks were removed for ten minutes.
        """
        self.workload.pause()
        try:
            wait_for(
                "health no longer reports open files",
                lambda: all(found.code != OPEN_FILES for found in self.pool.problems(self.volume)),
                STANDSTILL_S,
            )
        except NotDone:
            self.remount()
            self._outdated = OPEN_FILES

    def run_with_the_others(self) -> None:
        """Run the workload once every cell of the row is ready, so that none writes as it waits."""
        self.workload.pause()
        self.together(lambda: None)
        self.workload.run()
        self.workload.work(3)

    def remount(self, *options: str, pool: Pool | None = None) -> None:
        """Move the paused workload to a new mount."""
        self.pool.clients.unmount(self.mount)
        self.mount = (pool or self.pool).fresh_mount(self.volume, *options)
        self.workload.move_to(self.mount)

    def settle(self, volume: str = "", pool: Pool | None = None, until: str = "") -> list[Finding]:
        """Wait until the volume is healthy or has the finding `until`, and return its findings."""
        pool, volume = pool or self.pool, volume or self.volume
        first_seen: dict[frozenset[Finding], float] = {}
        began, advised = time.monotonic(), set[Finding]()
        while found := [f for f in pool.problems(volume) if f.code != self._outdated]:
            if until in (f.code for f in found):
                break
            is_final = {f.code for f in found} == {DAMAGED} and not self._had_moves
            if is_final and self._repair_as_advised(found, pool, advised):
                continue
            now = time.monotonic()
            first_seen.setdefault(frozenset(found), now)
            since = max(first_seen.values())  # A count of files can pass the same value twice.
            if stuck := {f for f in found if f.code == STUCK} - advised:
                advised |= stuck
                self._set_times_again(volume, pool)
            elif now > min(began + SETTLE_S, since + STANDSTILL_S):
                if now < began + SETTLE_S and (
                    self._set_times_again(volume, pool)
                    or self._keep_moved_copies(volume, pool)
                    or self._repair_as_advised(found, pool, advised)
                ):
                    first_seen.clear()
                    continue
                summary = "; ".join(f"{finding.code}: {finding.what}" for finding in found)
                raise NotDone(f"{volume} does not become healthy: {summary}")
            time.sleep(POLL_S / 2)
        return found

    def _set_times_again(self, volume: str, pool: Pool) -> bool:
        """Follow health's advice for a heal that the fragments' times block, if there is one."""
        if limits.DISPERSED_TIME not in self.limits:
            return False
        touched, paths = False, bricks.without_agreed_times(self.kind, pool.read_bricks(volume))
        mount = pool.fresh_mount(volume)
        for path in paths:
            file = f"{mount}/{path}"  # A name that too few bricks have needs a repair instead.
            if not pool.client.run(["touch", "-h", "-r", file, file], check=False).returncode:
                self.limits_met[limits.DISPERSED_TIME.reason] = f"{path!r} could not be healed"
                touched = True
        pool.clients.unmount(mount)
        return touched

    def _keep_moved_copies(self, volume: str, pool: Pool) -> bool:
        """Follow the manual for a file that exists twice after an interrupted move."""
        if limits.CUT_OFF_MOVE not in self.limits:
            return False
        targets = bricks.changed_after_move(self.kind, pool.read_bricks(volume))
        for path, brick in targets.items():
            self.limits_met[limits.CUT_OFF_MOVE.reason] = f"{path!r} existed twice"
            source = brick.replace(":", f":{disks.BRICKS}", 1)
            self.attempt("volume", "repair", volume, f"/{path}", "--source", source, "--wait")
        return bool(targets)

    def _repair_as_advised(self, found: list[Finding], pool: Pool, done: set[Finding]) -> bool:
        """Run the commands that a finding names after an outage, but only once for each finding."""
        finding = next((f for f in found if f.code == DAMAGED and f not in done), None)
        if finding is None or not self._had_outage:
            return False
        done.add(finding)
        commands, command = list[str](), finding.command
        # Nobody can know the right fragments of a torn stripe, so any choice must pass the judge.
        count = self.kind.data_bricks if limits.WRITE_HOLE in self.limits else 0
        fragments = ",".join(pool.bricks_of(finding.subject)[:count])
        while command:
            commands.append(command)
            pool.gd2(*printed_words(command)[1:], check=False)  # Health shows what it has left.
            named = named_repairs(pool, finding.subject, fragments)
            command = next((c for c in named if c not in commands), "")
        self.limits_met[limits.ADVISED_REPAIR] = f"{finding.what}; ran {'; '.join(commands)}"
        return True

    def judge_mount(
        self,
        what: str,
        volume: str = "",
        recording: int | None = None,
        pool: Pool | None = None,
        options: Sequence[str] = (),
        names: Collection[str] = (),
        offline: Sequence[str] = (),
    ) -> Tree:
        """Compare a fresh mount with the model, and return what it shows.

        `offline` names the client xlators whose bricks the mount cannot reach.
        """
        cuts = [f"--xlator-option={xlator}.remote-port={CLOSED_PORT}" for xlator in offline]
        with self._fresh_mount(volume, pool, *options, *cuts) as path:
            if options or offline:  # They choose the bricks to read, so there is no redundancy.
                self.pool.clients.until_connected(path, but=len(offline))
            found, faults = self.workload.inspect(path, recording, names)
        self.require_none(f"a fresh mount of {what}", faults)
        return found

    @contextlib.contextmanager
    def _fresh_mount(self, volume: str, pool: Pool | None, *options: str) -> Iterator[str]:
        path = (pool or self.pool).fresh_mount(volume or self.volume, *options)
        try:
            yield path
        finally:
            self.pool.clients.unmount(path)

    def judge_top(self, what: str) -> None:
        """List the top of a fresh mount. This changes nothing, so the workload can keep running."""
        with self._fresh_mount("", None) as path:
            self.require_none(f"a fresh mount of {what}", self.workload.unlisted_at_top(path))

    def save_from_new_mount(self) -> None:
        """Save and delete a small file. A new client's first write tries to create `.shard`."""
        script = 'echo saved > "$0"/newcomer && sync "$0"/newcomer && rm "$0"/newcomer'
        with self._fresh_mount("", None) as path:
            self.pool.client.run(["sh", "-c", script, path], timeout_s=SETTLE_S)

    def in_volume_order(self, xlators: Iterable[str]) -> list[str]:
        return sorted(xlators, key=lambda name: int(name.rpartition("-")[2]))

    def _spare_bricks(self, servers: dict[str, str]) -> dict[str, list[str]]:
        """Return, for each peer, the client xlators of the bricks that their sets can spare."""
        kind = self.kind
        spare = kind.width - kind.data_bricks if kind.data_bricks else min(1, kind.width - 1)
        xlators = self.in_volume_order(servers)
        found: dict[str, list[str]] = {}
        for first in range(0, len(xlators), kind.width):
            members = xlators[first : first + kind.width]
            for server in {servers[name] for name in members}:
                own = [name for name in members if servers[name] == server]
                if len(own) <= spare:
                    found.setdefault(server, []).extend(own)
        return found

    def judge(
        self,
        what: str = "the volume",
        volume: str = "",
        recording: int | None = None,
        pool: Pool | None = None,
    ) -> Tree:
        """Pause the workload, and judge the mount and every copy as soon as health says healthy.

        A client heals what it looks at, so the order matters. The bricks are read first. Then a mount
        lists all names, because a lookup brings a hidden directory back. Then each peer is left out
        in turn, because the other copies hide an incomplete one. Everything is compared with the
        last mount, which has settled the outcome of any incomplete change.
        """
        pool, volume = pool or self.pool, volume or self.volume
        self.workload.pause()
        self.settle(volume, pool)
        copies = pool.read_bricks(volume)
        what = f"{what}, which health calls healthy"
        names = {path for copy in copies for path in copy.copies if not path.startswith(".")}
        with self._fresh_mount(volume, pool, *WITHOUT_HEALS) as path:
            listed = self.workload.list_names(path)
            servers = self.pool.clients.servers_of(path)
            # A read creates a hole's shard. Without one peer, that would leave an incomplete copy.
            self.workload.read_at(path, bricks.holes(self.kind, copies))
        if len(servers) > self.kind.width > 1:
            # Lookups create link files, which mounts without each peer in turn would leave unequal.
            self.judge_mount(what, volume, recording, pool, WITHOUT_HEALS, names)
        for server, xlators in sorted(self._spare_bricks(servers).items()):
            self.judge_mount(
                f"{what}, without {server}", volume, recording, pool, WITHOUT_HEALS, names, xlators
            )
        found = self.judge_mount(what, volume, recording, pool, names=names)
        unlisted = [f"{path!r} is not listed" for path in sorted(found.keys() - listed)]
        self.require_none(f"the first listing of {what}", unlisted)
        self.require_none(f"the bricks of {what}", bricks.differences(self.kind, copies, found))
        return found

    def require_none(self, where: str, faults: Sequence[str]) -> None:
        """Raise WrongBytes with the differences that no known limit of GlusterFS explains."""
        unexplained = []
        for fault in faults:
            if limit := next((limit for limit in self.limits if limit.explains(fault)), None):
                self.limits_met.setdefault(limit.reason, fault)
            else:
                unexplained.append(fault)
        if unexplained:
            raise WrongBytes(where, unexplained)

    @contextlib.contextmanager
    def job(self, *command: str) -> Iterator[None]:
        """Start a rebalance or a shrink, which the block must see to its end.

        If the job's graph is withheld, the manual says to close the files until it has arrived.
        """

        def is_withheld() -> bool:
            return any(found.code == GRAPH_WITHHELD for found in self.pool.problems(self.volume))

        with self.moving_files():
            self.attempt(*command, "start")  # `gluster` can wait until a short rebalance has ended.
            yield
        if is_withheld():
            self.workload.pause()
            wait_for("the new graph has arrived", lambda: not is_withheld(), SETTLE_S)
            self.workload.run()

    @contextlib.contextmanager
    def moving_files(self) -> Iterator[None]:
        """Apply the limits of a rebalance to the changes that are made during the block."""
        self.limits += [
            limits.rebalance(self.workload.renamed_while_moving),
            limits.REPEATED_APPEND,
            limits.left_link_file(lambda: bricks.bare_links(self.pool.read_bricks(self.volume))),
        ]
        self._had_moves = True
        self.workload.set_moving(True)
        try:
            yield
        finally:
            self.workload.set_moving(False)
