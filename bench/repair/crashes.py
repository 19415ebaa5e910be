"""Rounds in which the pool learns of a crash, and repairs what it dares without being asked."""

import json
import random
from collections.abc import Collection, Iterator, Sequence

from bench.repair import verdicts
from bench.repair.copies import Copies
from bench.repair.faults import Blow
from bench.repair.plans import POLL_S, RUN_DEADLINE_S
from bench.repair.prospects import Prospects
from bench.repair.truth import Truth
from bench.repair.volume import Volume
from bench.rig import ours
from bench.rig.damage.bricks import Brick, State
from bench.rig.waiting import wait_for

PEERS = 3
FAULTS = (
    *("lose-change", "lose-write", "restore-version", "truncate", "zero", "remove", "chmod"),
    *("lose-append", "lose-sharded-size", "remove-shard", "truncate-shard", "remove-link-file"),
)
"""The faults that a power cut can leave."""
UNRELATED = 0.3
"""The share of rounds in which other peers crash than those with the faults."""


def choose(volume: Volume, draw: random.Random, blows: Sequence[Blow]) -> list[Brick]:
    """Return the bricks of the peers that crash."""
    hit = [brick for blow in blows for brick in blow.bricks]
    if not hit or draw.random() < UNRELATED:
        hit = draw.sample(volume.bricks, draw.choice((1, 1, 2)))
    peers = {brick.number % PEERS for brick in hit}
    return [brick for brick in volume.bricks if brick.number % PEERS in peers]


def record(volume: Volume, crashed: Collection[Brick]) -> list[str]:
    """Restart daemons as after another boot, wait for the automatic runs, and return their events."""
    everyone = volume.pool.peers
    peers = [everyone[number] for number in {brick.number % PEERS for brick in crashed}]
    for peer in peers:
        peer.kill()
        (peer.state / "check-after-crash.json").write_text(json.dumps({"boot": "an earlier one"}))
    for peer in peers:
        peer.start()
    wait_for("the pool is whole", lambda: not ours.ailments(everyone), RUN_DEADLINE_S, every=POLL_S)

    def has_ended() -> bool:
        notes = (json.loads((p.state / "check-after-crash.json").read_text()) for p in peers)
        if any(note["boot"] == "an earlier one" or note["due"] for note in notes):
            return False
        return not volume.call("GET", f"/v1/volumes/{volume.name}/check")["due"]

    wait_for("the automatic check ends", has_ended, RUN_DEADLINE_S, every=POLL_S)
    events = volume.call("GET", "/v1/events")
    return [event["text"] for event in events if event["name"] == "REPAIR_FINISHED"]


def overreach(
    truth: Truth, prospects: Prospects, before: State, after: State, crashed: Collection[Brick]
) -> Iterator[str]:
    """Name the changes that need an administrator."""
    running = [before[brick] for brick in before if brick not in crashed]
    for brick in before:
        for place, old, new in verdicts.changes(brick, before, after):
            true = truth.sound[brick].entry(place)
            was_true = old and true and not old.differences(true)
            if brick not in crashed:
                yield f"{place} was changed unasked on {brick}, which kept running"
            elif new is None:
                yield f"{place} was removed unasked from {brick}"
            elif not any(image.entry(place) for image in running):
                yield f"{place} was spread unasked to {brick}, although only crashed bricks had it"
            elif was_true and truth.path_of(place) not in prospects.undecidable:
                yield f"the right copy of {place} on {brick} was replaced unasked"


def lacks_witness(truth: Truth, damaged: State, path: str, crashed: Collection[Brick]) -> bool:
    """Return whether only crashed bricks are right about a file. A repair may then ask."""
    copies = Copies.of(truth, damaged, path) if crashed and path in truth.tree else []
    return any(set(each.right()).issubset(crashed) for each in copies)
