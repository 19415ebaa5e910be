"""The finding about bricks and services that have crashed. observe/bricks/crash_watch.py stores them."""

from collections.abc import Iterator, Sequence

from gd2raft.core import model
from gd2raft.core.findings import About, Finding, Severity, brick_name
from gd2raft.core.monitoring.bricks.codes import PROCESS_CRASHED
from gd2raft.core.monitoring.conditions import Condition
from gd2raft.core.monitoring.observations import ObservedView
from gd2raft.core.restored_bricks import misplaced
from gd2raft.core.wording import listed

KILLS_MIN = 3
"""So many exits are a warning even if each of them might have been a deliberate kill."""
NAMED_MAX = 3


def find(view: ObservedView) -> Iterator[Finding]:
    """Yield one finding for all bricks or services that have crashed in the same process."""
    together: dict[tuple[str, int, str, int], list[Condition]] = {}
    for peer_id, condition in view.with_owners(PROCESS_CRASHED):
        if (crashes := condition.crashes) is not None:
            process = (peer_id, crashes.pid, crashes.log_file, crashes.count)
            together.setdefault(process, []).append(condition)
    for (peer_id, *_), members in together.items():
        yield _of_process(view, peer_id, members)


def _of_process(view: model.View, peer_id: str, members: Sequence[Condition]) -> Finding:
    first = members[0]
    crashes = first.crashes
    assert crashes is not None
    host = view.host(peer_id)
    volumes = tuple(dict.fromkeys(each.volume for each in members if each.volume))
    about = About.SERVICE
    name = first.name
    subject = f"{name} on peer {host}"
    if len(members) > 1:
        keys = listed([each.name for each in members], NAMED_MAX)
        subject = f"the shared process of {keys} on peer {host}"
    elif brick := _brick_of(view, peer_id, first):
        about = About.BRICK
        name = brick_name(view, brick)
        subject = f"volume {first.volume}: brick {name}"
    what = f"{subject} has crashed {first.why}; see {crashes.log_file}"
    is_serious = crashes.is_proven or crashes.count >= KILLS_MIN
    return Finding(
        PROCESS_CRASHED,
        what,
        about,
        name,
        peer_id,
        first.volume if about is About.BRICK else "",
        crashes.last_at,
        volumes=volumes,
        raised_to=None if is_serious else Severity.INFO,
    )


def _brick_of(view: model.View, peer_id: str, condition: Condition) -> model.Brick | None:
    volume = view.volume(condition.volume) if condition.volume else None
    return misplaced.brick_at(volume, peer_id, condition.name) if volume else None
