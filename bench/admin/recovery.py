"""Ends a burst: the servers return, work in progress ends, and health's advice is typed."""

import contextlib
import re
import subprocess
import time
from collections.abc import Iterator

from bench.admin import failures, repairs
from bench.admin.administrator import Administrator
from bench.admin.contents import Contents
from bench.admin.events import Event, Kind, server_index
from bench.admin.failures import Check, Failure
from bench.admin.servers import has_snapshots
from bench.admin.state import is_started
from bench.advice.follower import DeadEnd, Follower
from bench.integrity.cell import DAMAGED, OPEN_FILES, STUCK
from bench.rig import machine
from bench.rig.pool import Done
from bench.rig.rest import Json
from bench.rig.waiting import NotDone, wait_for
from gd2raft.core import model
from gd2raft.core.storage import devices
from gd2raft.features.bitrot import unsigned
from gd2raft.features.bitrot.commands.common import EXPIRY, option
from gd2raft.features.georep import records as georep
from gd2raft.features.georep.commands.sharding import INCOMPLETE
from gd2raft.features.snapshot.records import SCHEDULES

JOB_S, DRAIN_S, DEVICE_S, OPEN_FILES_S = 240.0, 240.0, 40.0, 20.0
CRASHED = "PROCESS_CRASHED"
NOT_FREED = "SPACE_NOT_FREED"
UNSIGNED = "BITROT_UNSIGNED"
SIGNER_RESTARTS, SIGNING_GRACE_S = 3, 60.0
_CRASHES = re.compile(r" ([\w.]+)\S* has crashed (?:once|(\d+) times).*; see (/\S+)$")
"""The first group is a server's name, or the address of the first peer, which nobody has probed."""
_WRONG_DATA = re.compile(r" \((contents|size|fragment|missing|split-brain)\)")
HEAL_OPTIONS = ("cluster.self-heal-daemon", "cluster.disperse-self-heal-daemon")


def _can_be_copied(volume: model.Volume | None) -> bool:
    if volume is None or not is_started(volume):
        return False
    return all(has_snapshots(brick) for brick in volume.bricks())


class Recovery:
    """It is also the follower's console."""

    def __init__(self, administrator: Administrator) -> None:
        self._administrator = administrator
        self._servers = administrator.servers
        self._reported: set[tuple[str, str]] = set()
        """The code and the subject of each finding that has already failed the run."""
        self._open_since: dict[str, float] = {}

    def run(self) -> None:
        administrator = self._administrator
        self._servers.revive()
        administrator.observe()
        self._end_own_work()
        administrator.is_judging = True
        administrator.adjust_writers()
        self._open_since.clear()
        try:
            Follower(self, self._before_advice).follow()
        except DeadEnd:
            self._report_dead_end()
        # The advice can have started a job.
        self._await_jobs()

    def _end_own_work(self) -> None:
        """Finish what health cannot know to be temporary."""
        administrator = self._administrator
        for volume in administrator.state.started():
            if volume.options.get("features.barrier") == "enable":
                administrator.type("volume barrier", volume.name, "disable")
            if any(volume.options.get(name) in ("off", "disable") for name in HEAL_OPTIONS):
                administrator.type("volume heal", volume.name, "enable")
            if georep.secondary(administrator.state.view, volume.name):
                administrator.type("georep failback", volume.name)
        for name in administrator.state.names_below(SCHEDULES):
            if not _can_be_copied(administrator.state.view.volume(name)):
                administrator.type("snapshot schedule", name, "off")
        for peer in administrator.state.peers():
            if peer.in_maintenance:
                administrator.type("peer maintenance", peer.name, "exit")
        self._await_jobs()
        if drained := [peer.name for peer in administrator.state.peers() if peer.drain]:
            self._await_drain()
            administrator.type("peer drain", *drained, "cancel")
        with contextlib.suppress(NotDone):
            wait_for(
                "the devices are empty", lambda: not self._failed_in_use(), DEVICE_S, every=1.0
            )
        for name in self._failed_in_use():  # There is no new disk for what cannot move.
            administrator.type("device set", name, "online")

    def _failed_in_use(self) -> list[str]:
        state = self._administrator.observe()
        used = {brick.device for volume in state.volumes() for brick in volume.bricks()}
        found = state.devices().items()
        return [name for name, d in found if d.state is devices.State.FAILED and d.id in used]

    def _before_advice(self, health: Json) -> None:
        """Follow the advice that is not a command of `gd2`, and keep a crash from being dismissed."""
        for finding in health["findings"]:
            if finding["code"] == CRASHED and finding["severity"] != "info":
                self._judge_crash(finding)
                self._administrator.type("health acknowledge", CRASHED)
            contents = self._administrator.model.named(finding["about"]["volume"])
            if finding["code"] == DAMAGED and contents and not contents.damaged:
                self._judge_damage(finding, contents)
            if finding["code"] == STUCK and contents and contents.kind.data_bricks:
                contents.unblock_heal()
            if finding["code"] == INCOMPLETE and contents and "(metadata)" in finding["what"]:
                contents.unify_times()
            if finding["code"] == NOT_FREED and self._administrator.has_used_bitrot:
                self._kill_holders(finding)
            if finding["code"] == UNSIGNED and contents:
                self._restart_signer(contents.record)

    def _judge_damage(self, finding: Json, contents: Contents) -> None:
        """Keep the advised repair from hiding damage that the administrator has not planted.

        Each judgement finds wrong data, so such damage must have its cause in this burst.
        """
        what = finding["what"]
        if _WRONG_DATA.search(what) and not contents.was_disturbed:
            text = f"{DAMAGED} without a fault: {what}"
            self._administrator.report(Failure(Check.DATA, text, contents.volume))
        else:
            self._administrator.model.excuse(failures.REPAIRED, what)

    def _judge_crash(self, finding: Json) -> None:
        """Excuse crashes if each one has the backtrace of a known fault."""
        what = finding["what"]
        if self._administrator.has_used_bitrot and (found := _CRASHES.search(what)):
            hosts = self._servers.hosts
            at = next(at for at, host in enumerate(hosts) if found[1] in (host.name, host.address))
            log = hosts[at].path(found[3])
            reasons = failures.known_crashes(log.read_text(errors="replace"), int(found[2] or 1))
            for reason in reasons:
                self._administrator.model.excuse(reason, what)
            if reasons and "/bricks/" in found[3]:
                for contents in self._administrator.volumes_on(at):
                    contents.known_crash = reasons[0]
            if reasons:
                return
        self._administrator.report(Failure(Check.HEALTH, f"{CRASHED}: {what}"))

    def _kill_holders(self, finding: Json) -> None:
        """Kill the shared processes that the finding names. All writers are paused."""
        administrator = self._administrator
        if not (pids := set(failures.HOLDS_DISK.findall(finding["what"]))):
            return
        administrator.model.excuse(failures.BUSY_DISK, finding["what"][:300])
        name = finding["about"]["name"]
        administrator.say(f"health advises to kill {', '.join(pids)} on {name}")
        for contents in administrator.model.volumes.values():
            contents.unmount()
        machine.kill(self._servers.hosts[server_index(name)], [int(pid) for pid in pids])

    def _restart_signer(self, volume: model.Volume) -> None:
        """Follow all of the advice: type its command, write a new file, wait, and repeat."""

        def has_ended() -> bool:
            return (UNSIGNED, volume.name) not in self._codes_of_volumes()

        patience_s = int(option(volume, EXPIRY)) + SIGNING_GRACE_S
        for _ in range(SIGNER_RESTARTS):
            if has_ended():
                return
            self.type(["volume", "start", volume.name, "force"])
            time.sleep(2 * unsigned.RESTART_S)
            with self._new_files(volume), contextlib.suppress(NotDone):
                wait_for("a file is signed", has_ended, patience_s, every=2.0)

    def _codes_of_volumes(self) -> set[tuple[str, str]]:
        health = self._servers.rest("GET", "/v1/health") or {"findings": []}
        return {(each["code"], each["about"]["volume"]) for each in health["findings"]}

    @contextlib.contextmanager
    def _new_files(self, volume: model.Volume) -> Iterator[None]:
        """Keep enough new files in a volume that each set has some."""
        mount = self._servers.fresh_mount(volume.name)
        script = 'for n in $(seq 24); do echo $n > "$0/new-$n"; done'
        self._servers.client.run(["sh", "-c", script, mount], check=False)  # It may be read-only.
        yield
        self._servers.client.run(["sh", "-c", 'rm -f "$0"/new-*', mount], check=False)
        self._servers.clients.unmount(mount)

    def _await_jobs(self) -> None:
        administrator = self._administrator

        def have_ended() -> bool:
            state = administrator.observe()
            administrator.adjust_writers()
            started = state.started()
            # A job waits for a brick that is being reset, and health says how to end that.
            is_held = any(brick.reset for volume in started for brick in volume.bricks())
            return is_held or not any(map(state.running_job, started))

        with contextlib.suppress(NotDone):  # The inspection reports the job.
            wait_for("the jobs have ended", have_ended, JOB_S, every=1.0)

    def _await_drain(self) -> None:
        def has_stopped_moving() -> bool:
            self._administrator.observe()
            status = self._servers.rest("GET", "/v1/drain")
            return bool(status) and status["state"] != "moving"

        try:
            wait_for("the drain has stopped moving bricks", has_stopped_moving, DRAIN_S, every=2.0)
        except NotDone as error:
            self._administrator.report(Failure(Check.HEALTH, str(error)))

    def _report_dead_end(self) -> None:
        health = self.health()
        self._servers.gd2("health", check=False)
        problems = [] if health is None else health["findings"] + health["muted"]
        problems = [each for each in problems if each["severity"] != "info"]
        causes = [each for each in problems if not each["cause"]] or problems
        for each in causes:
            text = f"{each['code']} stays after the advice: {each['what']}"
            self._administrator.report(Failure(Check.HEALTH, text, each["about"]["volume"]))
        if not causes:
            text = f"health does not become clean: {health and health['volume-states']}"
            self._administrator.report(Failure(Check.HEALTH, text))
        for name in health["volume-states"] if health else ():
            if contents := self._administrator.model.named(name):
                contents.give_up()
        self._reported.update((each["code"], each["about"]["name"]) for each in problems)

    # The follower's console

    def health(self) -> Json:
        """Return health without the findings that have been reported or are excused."""
        if (health := self._servers.rest("GET", "/v1/health")) is None:
            return None
        findings = [each for each in health["findings"] if not self._is_settled(each)]
        if len(findings) < len(health["findings"]):
            health["healthy"] = all(each["severity"] == "info" for each in findings)
            health["volume-states"] = {} if health["healthy"] else health["volume-states"]
        return health | {"findings": findings}

    def _is_settled(self, finding: Json) -> bool:
        if finding["code"] != OPEN_FILES:
            return (finding["code"], finding["about"]["name"]) in self._reported
        administrator = self._administrator
        volume = finding["about"]["volume"]
        if time.monotonic() < self._open_since.setdefault(volume, time.monotonic()) + OPEN_FILES_S:
            return False
        # All files are closed. The manual's remedy is to mount the volume again.
        if contents := administrator.model.named(volume):
            contents.unmount()
        # With multiplexing, an option can move bricks to another process.
        if administrator.has_multiplexed or (contents and contents.has_lost_bricks):
            administrator.model.excuse(failures.IDLE_MOUNT, finding["what"])
        else:
            text = f"{OPEN_FILES} stays after the files were closed: {finding['what']}"
            administrator.report(Failure(Check.HEALTH, text, volume))
        return True

    def type(self, arguments: list[str]) -> Done:
        self._administrator.say("health advises:")
        found = self._administrator.perform([Event(Kind.COMMAND, tuple(arguments))])
        # Without the advised `--wait`, nobody has seen the outcome, so it may be typed again.
        if not found or ("--wait" in arguments and "--wait" not in found[0].event.words):
            return subprocess.CompletedProcess(arguments, 1, "", "")
        if arguments[:2] == ["volume", "repair"] and arguments[3:] == ["--wait"]:
            self._repair_as_printed(arguments[2])
        return found[0].done

    def _repair_as_printed(self, volume: str) -> None:
        contents = self._administrator.model.named(volume)
        typed: list[list[str]] = []
        while contents and (DAMAGED, volume) in self._codes_of_volumes():
            new = [each for each in repairs.printed(contents) if each[1] not in typed]
            if not new:
                return
            reason, arguments = new[0]
            typed.append(arguments)
            self._administrator.model.excuse(reason, " ".join(arguments))
            self.type(arguments)

    def filled(self, command: str) -> str:
        """No hardware is lost for good, so advice that needs new hardware is a dead end."""
        return command
