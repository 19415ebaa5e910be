"""What a careful administrator declines to do, and which programs he or she stops first.

These rules come from the manual. They are applied when an event is carried out, and not when it is
drawn, so that they also hold for health's advice and for a trace that has been cut down.
"""

import re
from collections.abc import Collection

from bench.admin.events import SECOND_SITE, Event, Kind
from bench.admin.state import State, is_started, type_of
from bench.admin.writers import Mode
from bench.rig.pool import Done
from gd2raft.core import model
from gd2raft.core.copies.new_copies import unfilled
from gd2raft.core.guards.harms import Kind as Harm
from gd2raft.core.volumes.stored_format import is_on

OPEN_FILES = re.compile(r"a new graph|user\.protect-open-files")
OUTAGE = "clients may lose access"
MIGRATIONS = ("volume rebalance", "volume remove-brick")
CHANGES_OF_ROLE = ("georep failover", "georep failback")
TAKING_BRICKS = (
    *("volume replace-brick", "volume reset-brick", "volume isolate-brick", "volume remove-brick"),
    *("volume tls", "peer maintenance", "peer drain", "device set"),
)
"""`ok-to-stop` cannot foresee these commands, so a power loss beside one may be a second fault."""
_LOSS = frozenset({"accept-loss", "trust"})


def warns_of_open_files(done: Done) -> bool:
    """A dry run has its warnings among the effects on its standard output."""
    return bool(OPEN_FILES.search(done.stdout + done.stderr))


def warns_of_outage(done: Done) -> bool:
    return OUTAGE in done.stdout + done.stderr


def expected_harm(event: Event, state: State, client: str) -> Harm | None:
    """Return the harm of a command that is typed only to see it refused."""
    if event.is_one_of("client remove", having=client):
        return Harm.MOUNTS
    is_pair = event.is_one_of("volume create") and event.words[3:5] == ("replica", "2")
    if is_pair and "accept-split-brain" not in event.words:
        return Harm.SPLIT_BRAIN
    is_removal = event.is_one_of("volume remove-brick") and "replica" not in event.words
    if is_removal and gives_up_data(event, state) and _LOSS.isdisjoint(event.words):
        return Harm.LOSS
    return None


def gives_up_data(event: Event, state: State) -> bool:
    if _LOSS.intersection(event.words):
        return True
    if event.is_one_of(
        *CHANGES_OF_ROLE,
        "peer maintenance",
        "volume isolate-brick",
        "device remove",
        having="force",
    ):
        return True
    if not event.is_one_of("volume remove-brick", having="force") or "start" in event.words:
        return False
    volume = state.view.volume(event.words[2])
    replicas = int(event.words[4]) if event.words[3] == "replica" else 0
    return volume is not None and not 2 <= replicas < volume.replicas


def concerns(event: Event, volume: model.Volume) -> bool:
    return volume.name in event.words and event.at != SECOND_SITE


def needs_unmount(event: Event, volume: model.Volume) -> bool:
    if event.is_one_of("peer detach"):
        return True  # The peer may be the mount's volfile server.
    return event.is_one_of("volume stop") and concerns(event, volume)


def mode_during(event: Event, volume: model.Volume, state: State) -> Mode:
    """Return how much a volume's writers may do while the event happens."""
    kind = type_of(volume)
    loses_a_server = event.kind is Kind.POWER_LOSS or event.is_one_of("peer maintenance")
    if loses_a_server and not kind.redundant:
        return Mode.PAUSED
    if not concerns(event, volume):
        return Mode.WRITING
    if event.is_one_of(*CHANGES_OF_ROLE):
        return Mode.PAUSED
    if gives_up_data(event, state):  # Open files must not be the reason for its refusal.
        return Mode.PAUSED
    is_careful = volume.options.get("user.careful-migration") != "off"
    if event.is_one_of(*MIGRATIONS, having="start") and not is_careful:
        return Mode.PAUSED
    # See "Repairs and administration" among the rarer faults. Only quota holds a rename up.
    is_filling = unfilled(state.view, volume.name) or any(peer.drain for peer in state.peers())
    is_commit = event.is_one_of("volume remove-brick", having="commit")
    if is_commit and is_filling and is_on(volume.options, "features.quota"):
        return Mode.PAUSED
    # See "Dispersed volumes" among the rarer faults.
    switches_marker = event.is_one_of("volume quota", "georep create", "georep delete")
    if switches_marker and kind.data_bricks and kind.width - kind.data_bricks > 1:
        return Mode.PAUSED
    return Mode.WRITING


def mode_in(state: State, volume: model.Volume, without_power: Collection[int]) -> Mode:
    """Return how much a volume's writers may do in this state of the pool."""
    if not is_started(volume) or is_on(volume.options, "features.read-only"):
        return Mode.PAUSED
    if any(session.switch for session in state.sessions(volume.name)):
        return Mode.PAUSED
    job = state.running_job(volume)
    if job and (not job.careful or job.handed_over):
        return Mode.PAUSED
    if lacks_a_brick(state, volume, without_power) and not type_of(volume).redundant:
        return Mode.PAUSED
    if job and job.graph_withheld:  # The job may move nothing until the files are closed.
        return Mode.NO_OPEN_FILES
    return Mode.NO_OPEN_FILES if state.is_being_moved(volume) else Mode.WRITING


def lacks_a_brick(state: State, volume: model.Volume, without_power: Collection[int]) -> bool:
    suspended = {peer.id for peer in state.peers() if peer.bricks_suspended}
    if any(brick.reset or brick.peer_id in suspended for brick in volume.bricks()):
        return True
    return not state.servers_of(volume).isdisjoint(without_power)
