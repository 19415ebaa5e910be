"""Carries events out, with the precautions that they need, and judges each command's outcome."""

import re
import time
from collections import Counter
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from bench.admin import failures, faults, outcomes, precautions, refusals
from bench.admin.contents import Contents, Model
from bench.admin.events import SECOND_SITE, Event, Kind, gd2, server_index
from bench.admin.failures import Check, Failure
from bench.admin.kept_files import KeptFiles
from bench.admin.outcomes import Outcome
from bench.admin.placeholders import Missing, Placeholders
from bench.admin.servers import BTRFS_BRICKS, Servers, Sites
from bench.admin.state import State, is_started
from bench.admin.writers import Mode
from bench.rig.pool import Done
from gd2cli.problems import OUTCOME_UNKNOWN
from gd2raft.core import model
from gd2raft.core.copies.new_copies import unfilled
from gd2raft.core.guards.harms import Kind as Harm
from gd2raft.core.security import client_lists, volume_authority
from gd2raft.features.bitrot.records import SIGNING, Signing

BITROT = "features.bitrot"
RESTORED = "/restored"
"""Kept copies are restored to this path, and then deleted."""
_BRICK_ON_BTRFS = re.compile(rf"peer\d+:{BTRFS_BRICKS}/.*")
_WORD = re.compile(r"[\w.=+/-]+")
_CLONES = ("volume clone", "snapshot clone")
_EMPTYING = ("volume replace-brick", "volume reset-brick")
_ON_SPARE = ("peer join",)


class Declined(Exception):
    """The administrator does not carry an event out."""


class Planned(NamedTuple):
    """An event without placeholders. A fault has no dry run."""

    event: Event
    dry_run: Done | None
    needs_closed_files: bool = False


class Administrator:
    def __init__(
        self, sites: Sites, seed: int, report: Callable[[Failure], None], say: Callable[[str], None]
    ) -> None:
        self.sites = sites
        self.servers = sites.first
        self.model = Model(sites, seed)
        self.kept_files = KeptFiles(sites.first)
        self.report = report
        self.say = say
        self.accepted = Counter[str]()
        self.refused = Counter[str]()
        self.faults = Counter[str]()
        self.is_disturbed = False
        """A server has failed in this burst."""
        self.is_judging = False
        self._placeholders = Placeholders(sites)
        self._client_authority = ""
        self._joined_with: dict[str, int] = {}
        """The server that has used a token, by that token."""
        self.has_multiplexed = False

    @property
    def state(self) -> State:
        return self.servers.state

    @property
    def has_used_bitrot(self) -> bool:
        return "volume bitrot" in self.accepted

    def observe(self, effects: Sequence[str] = ()) -> State:
        state = self.model.observe()
        self.kept_files.observe(state, effects)
        self.has_multiplexed |= state.is_multiplexed()
        return state

    def begin_burst(self) -> None:
        self.is_judging = False
        self.is_disturbed = False
        self.adjust_writers()

    def type(self, *words: object, at: int = 0) -> Done | None:
        """Run one command, and return None if the administrator declines it."""
        found = self.perform([gd2(*words, at=at)])
        return found[0].done if found else None

    def perform(self, group: Sequence[Event]) -> list[Outcome]:
        """Carry out events that overlap each other, or a single one."""
        self.observe()
        plans = []
        for event in group:
            try:
                plans.append(self._plan(event, group))
            except Declined as reason:
                self.say(f"{event}: declined, because {reason}")
        if not plans:
            self.adjust_writers()
            return []
        self.adjust_writers(plans)
        before = self.observe()
        with ThreadPoolExecutor(len(plans)) as threads:
            running = []
            for plan in plans:
                running.append(threads.submit(self._carry_out, plan))
                time.sleep(plan.event.overlap_s or 0)
            results = [outcome for each in running if (outcome := each.result())]
        previews = filter(None, (outcome.preview for outcome in results))
        after = self.observe([effect for preview in previews for effect in preview["effects"]])
        for outcome in results:
            self._follow_up(outcome, before)
            self._judge(outcome, before, after, is_alone=len(plans) == 1)
        if any(precautions.warns_of_open_files(outcome.done) for outcome in results):
            self.adjust_writers(limit=Mode.NO_OPEN_FILES)
        self.adjust_writers()
        for outcome in results:
            if accepting := refusals.way_out(outcome.event, outcome.done):
                self.say("the refusal advises:")
                self.perform([accepting])
        return results

    # Before an event

    def _plan(self, event: Event, group: Sequence[Event]) -> Planned:
        if event.kind in (Kind.KILL_DAEMON, Kind.POWER_LOSS):
            if not faults.can_lose(self.servers, event):
                raise Declined("the pool cannot spare that server")
            takes_brick = any(each.is_one_of(*precautions.TAKING_BRICKS) for each in group)
            if takes_brick and event.kind is Kind.POWER_LOSS:
                raise Declined("the command beside it takes a brick away too")
            exposed = self.volumes_on(event.at) if event.kind is Kind.POWER_LOSS else []
            if any(contents.crashed_servers - {event.at} for contents in exposed):
                raise Declined("a stopped volume has not healed since another power loss")
            return Planned(event, None)
        if event.kind is not Kind.COMMAND:
            if len(group) > 1:
                raise Declined("it must not overlap a command")
            return Planned(event, None)
        try:
            event = self._placeholders.filled(event)
        except Missing:
            raise Declined("an argument does not exist") from None
        if harm := precautions.expected_harm(event, self.state, self.servers.client.address):
            return self._plan_refusal(event, harm, group)
        self._check_care(event, group)
        if not self._can_wait(event, group):
            event = event._replace(words=tuple(w for w in event.words if w != "--wait"))
        for brick in filter(_BRICK_ON_BTRFS.fullmatch, event.words):
            self._prepare(brick)
        dry_run = self._gd2(event, "--dry-run", "--json")
        self._try_ways_out(event, dry_run, group)
        needs_closed_files = precautions.warns_of_open_files(dry_run)
        if dry_run.returncode and needs_closed_files:
            # The files stay closed until the command has run, although the next dry run passes.
            self.adjust_writers([Planned(event, dry_run, needs_closed_files)])
            dry_run = self._gd2(event, "--dry-run", "--json")
        if precautions.warns_of_outage(dry_run):
            raise Declined("it warns of an outage")
        return Planned(event, dry_run, needs_closed_files)

    def _plan_refusal(self, event: Event, harm: Harm, group: Sequence[Event]) -> Planned:
        """Let a harmful command be typed only if it is certain that it must be refused."""
        if len(group) > 1 or self.is_disturbed or outcomes.has_standing_orders(self.state):
            raise Declined("something else could end the reason for its refusal")
        self.adjust_writers([Planned(event, None)])
        dry_run = self._gd2(event, "--dry-run")
        if refusals.is_for(dry_run, harm):
            self._try_ways_out(event, dry_run, group)
            return Planned(event, dry_run)
        if harm is Harm.LOSS and not dry_run.returncode and self._would_drop_a_file(event):
            return Planned(event, dry_run)  # Only the command itself searches the bricks.
        if harm is Harm.SPLIT_BRAIN and not dry_run.returncode:
            self._report_command(event, "it has two copies and no quorum, but is not refused")
        if harm is Harm.MOUNTS and not dry_run.returncode and self._would_end_a_mount(event):
            self._report_command(event, "it would end a running mount, but is not refused")
        raise Declined(f"it would not be refused for the harm {harm}")

    def _would_drop_a_file(self, removal: Event) -> bool:
        """Look on the leaving bricks for one of the files that the writers never change."""
        volume = self.state.view.volume(removal.words[2])
        if volume is None or self.state.running_job(volume):
            return False
        bricks = set(self.state.bricks_of(volume)).intersection(removal.words)
        directories = map(self.servers.brick_directory, bricks)
        return any(file.stat().st_size for each in directories for file in each.glob("top-*/file"))

    def _would_end_a_mount(self, removal: Event) -> bool:
        for contents in self.model.volumes.values():
            record = contents.record
            is_pool_list = not removal.names() and client_lists.follows_pool(record)
            is_affected = is_pool_list or precautions.concerns(removal, record)
            is_open = client_lists.EVERYBODY in client_lists.of_volume(self.state.view, record)
            if contents.mount and is_affected and not is_open:
                return True
        return False

    def _try_ways_out(self, event: Event, dry_run: Done, group: Sequence[Event]) -> None:
        """Check what a refusal for a harm advises, if nothing else can use a standing consent."""
        is_undisturbed = len(group) == 1 and not self.is_disturbed and event.at != SECOND_SITE
        refusal = refusals.read(dry_run)
        if refusal is None or not is_undisturbed or outcomes.has_standing_orders(self.state):
            return

        def run(words: Sequence[str]) -> Done:
            return self._gd2(event._replace(words=tuple(words)))

        self.say(f"{str(event)[:170]}: trying the ways out of {', '.join(sorted(refusal.harms))}")
        for text in refusals.faults(event, refusal, self.state, run):
            self._report_command(event, text)
        self.observe()

    def volumes_on(self, server: int) -> list[Contents]:
        written = (each for each in self.model.volumes.values() if each.has_writers)
        return [each for each in written if server in self.state.servers_of(each.record)]

    def _can_wait(self, event: Event, group: Sequence[Event]) -> bool:
        """Return False if `--wait` could wait for something that only a later event ends."""
        if self.servers.without_daemon or any(each.kind is not Kind.COMMAND for each in group):
            return False
        others = (each for each in group if each.words != event.words)
        if any(each.is_one_of(*precautions.TAKING_BRICKS) for each in others):
            return False
        if any(brick.reset for volume in self.state.volumes() for brick in volume.bricks()):
            return False
        is_exit = event.is_one_of("peer maintenance", having="exit")
        return is_exit or not any(peer.in_maintenance for peer in self.state.peers())

    def _check_care(self, event: Event, group: Sequence[Event]) -> None:
        if precautions.gives_up_data(event, self.state):
            raise Declined("it gives up data")
        if event.is_one_of("snapshot restore") and (len(group) > 1 or self.servers.without_daemon):
            raise Declined("the model must know its outcome")
        if event.is_one_of(*_CLONES) and sum(each.is_one_of(*_CLONES) for each in group) > 1:
            raise Declined("the model must know the origin of each clone")
        if "--reuse-bricks" in event.words and not self.model.can_reuse(event.words):
            raise Declined("these are not all bricks of a deleted, undamaged volume")
        if event.is_one_of("volume tls", having="on"):
            authority = volume_authority.find(self.state.view)
            if authority is None or authority.name != self._client_authority:
                raise Declined("the client has no certificate")
        if event.is_one_of("volume bitrot", having="ondemand"):
            signing = model.read(self.state.view.reader, SIGNING + event.words[2], Signing)
            if signing is None or signing.interrupted:
                raise Declined("the scrubber would reject what was written while it was off")
        if event.is_one_of("volume statedump") and self.has_multiplexed:
            raise Declined("the manual says that it can crash a shared process")
        if event.is_one_of("georep create"):
            contents = self.model.named(event.words[2])
            if contents and (contents.damaged or contents.is_wrong):
                raise Declined("the second site could receive the damage")

    def _prepare(self, brick: str) -> None:
        if server_index(brick.partition(":")[0]) not in self.servers.without_power:
            self.servers.prepare_brick(brick)

    def adjust_writers(self, plans: Sequence[Planned] = (), limit: Mode = Mode.WRITING) -> None:
        """Let each volume's writers do what the state and the coming events allow."""
        state = self.state
        for contents in self.model.volumes.values():
            record = contents.record
            mode = min(limit, precautions.mode_in(state, record, self.servers.without_power))
            # A new mount gets each brick's port from that brick's daemon.
            can_mount = state.servers_of(record).isdisjoint(self.servers.without_daemon)
            mounted = is_started(record) and (can_mount or bool(contents.mount))
            contents.has_signatures |= BITROT in record.options
            has_empty_brick = bool(unfilled(state.view, record.name))
            busy = False
            are_moving = bool(state.running_job(record))
            lacks_brick = precautions.lacks_a_brick(state, record, self.servers.without_power)
            for event, _, needs_closed_files in plans:
                mode = min(mode, precautions.mode_during(event, record, state))
                is_named = precautions.concerns(event, record)
                is_affected = is_named or not event.names()
                if is_affected and needs_closed_files:
                    mode = min(mode, Mode.NO_OPEN_FILES)
                mounted &= not precautions.needs_unmount(event, record)
                contents.has_signatures |= is_named and event.is_one_of("volume bitrot")
                has_empty_brick |= is_named and event.is_one_of(*_EMPTYING)
                if is_named and event.is_one_of("volume quota"):
                    contents.gained_quota |= "enable" in event.words
                busy |= is_named or event.kind is Kind.POWER_LOSS
                are_moving |= is_named and event.is_one_of(*precautions.MIGRATIONS, having="start")
                lacks_brick |= is_named and event.is_one_of("volume isolate-brick", "volume tls")
            if self.is_judging or not mounted:
                mode = Mode.PAUSED
            contents.set_mode(mode, mounted=mounted, busy=busy)
            contents.expect_moves(are_moving)
            if has_empty_brick:
                contents.expect_empty_brick()
            if lacks_brick:
                contents.expect_offline_brick()

    # The event itself

    def _carry_out(self, plan: Planned) -> Outcome | None:
        event = plan.event
        began = time.monotonic()
        if plan.dry_run is None:
            self.say(f"{event}{'' if self._cause(event) else ': not possible now'}")
            return None
        self._note_origin(event)
        outcome = Outcome(event, plan.dry_run, self._gd2(event, *event.options))
        code = outcome.done.returncode
        (self.refused if code else self.accepted)[event.command] += 1
        result = f"exit {code}: {outcome.message[:200]}" if code else "done"
        self.say(f"{str(event)[:170]} ({time.monotonic() - began:.1f} s): {result}")
        return outcome

    def _cause(self, event: Event) -> bool:
        if event.kind is Kind.REVIVE:
            self.servers.revive()
            return True
        if event.kind is Kind.DAMAGE:
            contents = self.model.named(event.words[0])
            if not contents or not faults.damage(self.servers, contents, int(event.words[1])):
                return False
            # Nothing can guard against damage that is unknown.
            self.servers.gd2("volume", "check", contents.volume, "--deep", "--wait", check=False)
        else:
            self.is_disturbed = True
            for contents in self.volumes_on(event.at) if event.kind is Kind.POWER_LOSS else ():
                contents.crashed_servers.add(event.at)
            faults.fail_server(self.servers, event)
        self.faults[event.kind.value] += 1
        return True

    def _gd2(self, event: Event, *options: str) -> Done:
        servers: Servers = self.servers
        at = event.at
        if at == SECOND_SITE:
            servers = self.sites.second
            at = 0
        elif at not in servers.reachable() and not event.is_one_of(*_ON_SPARE):
            at = servers.reachable()[0]
        return servers.gd2(*options, *event.words, at=at, check=False)

    def _note_origin(self, event: Event) -> None:
        if event.is_one_of("volume clone"):
            source, name = event.words[2:4]
            ids = [volume.id for volume in self.state.volumes() if volume.name == source]
        elif event.is_one_of("snapshot clone"):
            name, source = event.words[2:4]
            ids = [each.id for each in self.state.snapshots() if each.name == source]
        else:
            return
        if ids and not self.state.view.volume(name):
            self.model.origins[name] = ids[0]

    # After an event

    def _follow_up(self, outcome: Outcome, before: State) -> None:
        event = outcome.event
        if event.is_one_of("snapshot restore") and outcome.done.returncode == OUTCOME_UNKNOWN:
            self.report(Failure(Check.RIG, f"nobody knows the outcome of `{event}`"))
        if outcome.done.returncode:
            return
        if event.is_one_of("snapshot restore"):
            snapshot = next(each for each in before.snapshots() if each.name == event.words[2])
            self.model.restore(snapshot.volume, snapshot.id)
        elif event.is_one_of("volume quota", having="disable"):
            if contents := self.model.named(event.words[2]):
                contents.note_disabled_quota()
        elif event.is_one_of("georep invite", "peer invite"):
            self._placeholders.token = max(_WORD.findall(outcome.done.stdout), key=len)
        elif event.is_one_of("peer join"):
            if self._joined_with.setdefault(event.words[2], event.at) != event.at:
                self._report_command(event, "a second machine has joined with the same token")
        elif event.is_one_of("client certificate"):
            self.servers.clients.install_certificates(Path(event.words[-1]))
            authority = volume_authority.find(self.state.view)
            self._client_authority = authority.name if authority else ""
        elif event.is_one_of("volume kept", having="restore"):
            mount = self.servers.fresh_mount(event.words[2])
            self.servers.client.run(["rm", "-r", f"{mount}{RESTORED}"])
            self.servers.clients.unmount(mount)

    def _judge(self, outcome: Outcome, before: State, after: State, *, is_alone: bool) -> None:
        event = outcome.event
        found = list(outcomes.faults_of_any(outcome))
        if self.has_used_bitrot and failures.HOLDS_DISK.search(outcome.message):
            self.model.excuse(failures.BUSY_DISK, outcome.message[:300])
            return  # The command is committed, and health advises the rest.
        is_undisturbed = is_alone and not self.is_disturbed and event.at != SECOND_SITE
        if is_undisturbed and not found:
            found += outcomes.faults_of_undisturbed(outcome, before, after)
        harm = precautions.expected_harm(event, before, self.servers.client.address)
        if harm and not refusals.is_for(outcome.done, harm):
            found.append(f"it was not refused for the harm {harm}: {outcome.message}")
        for text in found:
            self._report_command(event, text)

    def _report_command(self, event: Event, text: str) -> None:
        subject = min(event.names(), default="")
        self.report(Failure(Check.COMMAND, f"gd2 {event.command}: {text}", subject))
