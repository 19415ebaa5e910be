"""The finding about bricks and services that have crashed. observe/crash_watch.py stores them."""

from collections.abc import Iterator, Sequence

from gd2raft.core import model
from gd2raft.core.findings import About, Code, Finding, Severity, brick_name
from gd2raft.core.monitoring.conditions import Condition
from gd2raft.core.monitoring.observations import Facts
from gd2raft.core.volumes import misplaced
from gd2raft.core.wording import listed

KILLS_MIN = 3
"""So many exits are a warning even if each of them might have been a deliberate kill."""
NAMED_MAX = 3

PROCESS_CRASHED = Code(
    "PROCESS_CRASHED",
    Severity.WARNING,
    "A brick or a service has crashed, and the daemon has restarted it. The finding counts the "
    "crashes until there has been none for 24 hours. It is only a notice for the first two exits "
    "that may have been deliberate, such as by `kill -9`. A stop with SIGTERM and a reboot do not "
    "count. A process that hangs after its crash is killed once it has not answered for about half "
    "a minute. If it still answers, the finding says how to end it.",
    "Read the end of that run in the log, where a backtrace follows `signal received`. Without "
    "one, check `dmesg` for a lack of memory or a disk error. Then run `gd2 health acknowledge "
    "PROCESS_CRASHED`, which ends the finding until the next crash.",
    "gd2 health acknowledge PROCESS_CRASHED",
    followed=True,
    is_past=True,
)


def find(view: model.View, facts: Facts) -> Iterator[Finding]:
    """Yield one finding for all bricks or services that have crashed in the same process."""
    together: dict[tuple[str, int, str, int], list[Condition]] = {}
    for (code, peer_id, _), condition in facts.conditions.items():
        if code == PROCESS_CRASHED.name and (crashes := condition.crashes) is not None:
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
        PROCESS_CRASHED.name,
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
