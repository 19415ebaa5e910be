"""Checks 1, 2 and 4, which follow each burst once the administrator has typed health's advice."""

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench.admin import failures
from bench.admin.administrator import Administrator
from bench.admin.contents import Contents
from bench.admin.failures import Check, Failure
from bench.admin.state import State
from bench.integrity import second_site
from bench.integrity.cell import WrongBytes
from bench.rig.namespaces import RigError
from bench.rig.ours import LOG
from bench.rig.waiting import NotDone, wait_for
from gd2raft.features.snapshot.records import Snapshot

AGREEMENT_S = 60.0
JUDGES_AT_ONCE = 2
BRICK_LOGS = "log/gd2raft/bricks/*.log"
TRACEBACK = "Traceback (most recent call last)"
LOGS = (LOG, "log/gd2raft/*.log")
"""gsyncd's logs are in a directory below. It is GlusterFS's program, and ends with a traceback
whenever it loses a brick."""


class Inspection:
    def __init__(self, administrator: Administrator) -> None:
        self._administrator = administrator
        self._servers = administrator.servers
        self._model = administrator.model
        self._report = administrator.report
        self._read_bytes: dict[Path, int] = {}
        self._judged_snapshots: set[tuple[str, int]] = set()
        self._with_stale_names: list[Contents] = []

    def run(self) -> None:
        self.check_agreement()
        self.check_data()
        self.check_logs()
        self.check_spec()
        self.check_reports()

    # Check 1

    def check_data(self) -> None:
        state = self._administrator.observe()
        with ThreadPoolExecutor(JUDGES_AT_ONCE) as threads:
            list(threads.map(self._judge_volume, self._model.to_judge()))
            list(threads.map(self._judge_snapshot, self._new_active_snapshots(state)))
        while self._with_stale_names:
            self._restart_and_judge(self._with_stale_names.pop())
        for text in self._administrator.kept_files.faults():
            self._report(Failure(Check.DATA, text))

    def _passes(self, subject: str, judge: Callable[[], object]) -> bool:
        try:
            judge()
        except (WrongBytes, NotDone, RigError, OSError) as error:
            self._report(Failure(Check.DATA, str(error), subject))
            for fault in error.faults[1:20] if isinstance(error, WrongBytes) else ():
                self._administrator.say(f"  also: {fault}")
            return False
        return True

    def _judge_volume(self, contents: Contents) -> None:
        def judge() -> None:
            try:
                self._judge_files(contents)
            except WrongBytes as error:
                if not failures.are_stale_names(error.faults, self._brick_logs()):
                    raise
                self._model.excuse(failures.STALE_NAME, error.faults[0])
                self._with_stale_names.append(contents)

        if contents.has_writers:
            self._passes(contents.volume, contents.judge_writers)
        if not self._passes(contents.volume, judge):
            contents.give_up()

    def _restart_and_judge(self, contents: Contents) -> None:
        """A restart is the manual's remedy for a stale name, so nothing may differ after it."""
        self._administrator.type("volume stop", contents.volume, "force")
        self._administrator.type("volume start", contents.volume)
        if not self._passes(contents.volume, lambda: self._judge_files(contents)):
            contents.give_up()

    def _judge_files(self, contents: Contents) -> None:
        found = contents.judge_files()
        self._judge_secondaries(contents)
        contents.continue_from(found)

    def _brick_logs(self) -> str:
        files = (file for host in self._servers.hosts for file in host.directory.glob(BRICK_LOGS))
        return "".join(file.read_text(errors="surrogateescape") for file in files)

    def _judge_secondaries(self, contents: Contents) -> None:
        recording = contents.inherited.recording if contents.inherited else None
        for session in self._servers.state.sessions(contents.volume):
            if session.state == "Started":
                second_site.reach_checkpoint(self._servers, contents.kind)
                what = f"the secondary of {contents.volume} at a checkpoint"
                second = self._administrator.sites.second
                contents.judge_mount(what, session.secondary_volume, recording, second)

    def _new_active_snapshots(self, state: State) -> Iterator[Snapshot]:
        for snapshot in state.snapshots():
            version = (snapshot.id, state.items[snapshot.key].modified)
            if snapshot.active and version not in self._judged_snapshots:
                self._judged_snapshots.add(version)
                yield snapshot

    def _judge_snapshot(self, snapshot: Snapshot) -> None:
        if (promise := self._model.snapshots[snapshot.id]) is None:
            return
        volume = snapshot.volume
        with self._model.reader(snapshot.source, promise) as reader:
            self._passes(volume, lambda: reader.judge_snapshot(snapshot.name, volume))

    # Check 2

    def check_agreement(self) -> None:
        obstacle = ""

        def is_at_rest() -> bool:
            nonlocal obstacle
            obstacle = self._disagreement()
            return not obstacle

        try:
            wait_for("the peers agree", is_at_rest, AGREEMENT_S, every=0.5)
        except NotDone:
            self._report(Failure(Check.HEALTH, obstacle))

    def _disagreement(self) -> str:
        state = self._servers.read_state()
        if unfinished := state.unfinished():
            return f"a lock or a transaction is stuck: {unfinished[0]}"
        if busy := [volume.name for volume in state.started() if state.running_job(volume)]:
            return f"a job is stuck on {busy[0]}"
        for at in state.members():
            name = self._servers.hosts[at].name
            if (own := self._servers.export(at, "local")) is None:
                return f"{name} does not answer"
            if own.revision != state.revision:
                return f"{name} has revision {own.revision} instead of {state.revision}"
            if own.items != state.items:
                return f"{name} has other records at the same revision"
        return ""

    # Check 4

    def check_logs(self) -> None:
        for host in self._servers.rig.hosts:
            for file in (each for pattern in LOGS for each in host.directory.glob(pattern)):
                for error in tracebacks(self._new_text(file)):
                    where = f"{host.name}/{file.name}"
                    self._report(Failure(Check.LOGS, f"a traceback in {where}: {error}"))

    def _new_text(self, file: Path) -> str:
        data = file.read_bytes()
        new = data[self._read_bytes.get(file, 0) :]
        self._read_bytes[file] = len(data)
        return new.decode(errors="replace")

    def check_spec(self) -> None:
        file = self._servers.rig.directory / "pool.yaml"
        done = self._servers.gd2("spec", check=False)
        if not done.returncode:
            file.write_text(done.stdout)
            done = self._servers.gd2("diff", "-f", str(file), "--check", check=False)
        if done.returncode:
            text = " ".join((done.stdout + done.stderr).split())[:400]
            self._report(Failure(Check.LOGS, f"the pool's own spec plans a change: {text}"))

    def check_reports(self) -> None:
        """Run the commands that report on whatever volumes, clients and history the pool has."""
        names = [volume.name for volume in self._servers.state.volumes()]
        reports = {"usage": names, "audit": [], "client list": []}
        reports |= {f"volume mount-line {name}": [name] for name in names}
        for command, expected in reports.items():
            done = self._servers.gd2(*command.split(), check=False)
            if done.returncode:
                text = " ".join(done.stderr.split())[:300]
                self._report(Failure(Check.LOGS, f"gd2 {command} fails: {text}"))
            elif missing := [name for name in expected if name not in done.stdout]:
                self._report(Failure(Check.LOGS, f"gd2 {command} does not show {missing[0]}"))


def tracebacks(log: str) -> list[str]:
    r"""Return the distinct errors with which the tracebacks in a log end.

    >>> tracebacks(f"fine\n{TRACEBACK}:\n  File x\n    y()\nKeyError: 1\nfine\n")
    ['KeyError: 1']
    """
    errors = []
    for text in log.split(TRACEBACK)[1:]:
        lines = text.replace("\\n", "\n").splitlines()[1:]
        errors.append(next((line for line in lines if not line.startswith(" ")), "")[:200])
    return list(dict.fromkeys(errors))
