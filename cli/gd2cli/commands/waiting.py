"""The option --wait, which follows a rebalance, a brick removal, a check or a heal to its end.

The work runs in the daemons and in GlusterFS, so interrupting the wait does not affect it.
"""

import time
from collections.abc import Callable, Iterator, Mapping
from typing import Any
lazy import math

from gd2cli.output.progress import Bar
from gd2cli.output.tables import counted, size
from gd2cli.problems import INTERRUPTED, NOT_FOUND, Problem
from gd2cli.transport.client import PATIENCE_S, Response
from gd2cli.words import Parsed, Word, WordError
lazy from gd2cli.output.check_text import progress_text
lazy from gd2cli.output.refill_text import refill_text
lazy from gd2cli.session import Session

WAIT = Word(
    "wait",
    flag_only=True,
    help="Show the progress until the work has finished. The exit code is 1 if it has failed.",
)
FIRST_S, EVERY_S_MAX = 0.25, 5.0
CHECK_PATIENCE_S = 300.0
UNFINISHED = ("waiting", "in progress", "unknown")
EXACT_BELOW = 1000
"""With fewer entries than this, the exact but much slower heal info is used."""
TRIGGER_EVERY_S = 30.0
LASTING = ("stale-copy", "broken-links", "stopped")
"""The blockers of self-heal that leave a copy wrong even if no entries are pending."""
STALLED_S = 10.0
"""After this long without progress, a heal is examined for a cause that waiting cannot remove."""


def check_waitable(words: Parsed, waitable: bool, forms: str) -> None:
    if words.flag("wait") and not waitable:
        raise WordError(f"--wait can only be used with {forms}")


class Poll:
    """Paces a wait, and tolerates an obstacle for PATIENCE_S."""

    def __init__(self, session: Session) -> None:
        self._client = session.client
        self._fine_at = time.monotonic()

    def rounds(self) -> Iterator[None]:
        interval_s = FIRST_S
        while True:
            yield
            self._interruptible(time.sleep, interval_s)
            interval_s = min(EVERY_S_MAX, interval_s * 1.2)

    def get(self, *path: str, query: Mapping[str, str] | None = None) -> Response | None:
        try:
            answer: Response = self._interruptible(lambda: self._client.get(*path, query=query))
        except Problem as problem:
            if problem.exit_code in (NOT_FOUND, INTERRUPTED):
                raise
            self.tolerate(problem)
            return None
        return answer

    def fine(self) -> None:
        self._fine_at = time.monotonic()

    def tolerate(self, problem: Problem) -> None:
        if time.monotonic() > self._fine_at + PATIENCE_S:
            raise problem

    def _interruptible(self, function: Any, *arguments: object) -> Any:
        try:
            return function(*arguments)
        except KeyboardInterrupt:
            raise Problem(
                "stopped waiting, and the work continues in the background", exit_code=INTERRUPTED
            ) from None


def until_answered(session: Session, send: Callable[..., Response]) -> Response:
    """Repeat a request while the daemon is working on it. The daemon stops when this wait ends."""
    deadline = time.monotonic() + (session.settings.timeout_s or math.inf)
    while (answer := send(query={"run": session.client.request_id})).status == 202:
        if time.monotonic() > deadline:
            raise Problem(
                "the work did not finish within the timeout",
                hint="repeat the command without --timeout to let it run to its end",
            )
    return answer


def until_job_ends(session: Session, job_id: str) -> Response:
    """Return the job once it has ended, or raise Problem if its progress cannot be read."""
    poll = Poll(session)
    with Bar() as bar:
        for _ in poll.rounds():
            if (answer := poll.get("jobs", job_id)) is None:
                continue
            job = answer.data
            if job["status"] not in UNFINISHED:
                return answer
            if lost := [p["host"] for p in job["parts"] if p["status"] == "unknown"]:
                poll.tolerate(_silent(lost[0], job))
            else:
                poll.fine()
            moved = f"{counted(job['files'], 'file')} ({size(job['size'])}) moved"
            bar.show(f"{job['kind']} of {job['volume']}: {moved}", _fraction(job["parts"]))
    raise AssertionError


def _silent(host: str, job: dict[str, Any]) -> Problem:
    return Problem(
        f"stopped waiting, because peer {host} does not report its progress",
        hint=f"see `gd2 health`, and then wait again with `gd2 job show {job['id']} --wait`",
    )


def _fraction(parts: list[dict[str, Any]]) -> float | None:
    """Return the slowest peer's progress, or None while GlusterFS has no estimate for a peer."""
    running = [part for part in parts if part["status"] in UNFINISHED]
    if not running or not all(part["time-left-s"] for part in running):
        return None
    return float(min(p["run-time-s"] / (p["run-time-s"] + p["time-left-s"]) for p in running))


def check_completed(job: dict[str, Any]) -> None:
    """Raise Problem unless the job has moved every file that it had to move."""
    if job["status"] not in ("completed", "committed") or job["failures"]:
        raise Problem(
            f"the job has the status {job['status']}, with {counted(job['failures'], 'failure')}",
            hint=retry_advice(job),
        )
    if job["status"] == "completed" and job["bricks"] and unmoved_count(job):
        raise Problem(
            f"the removal has skipped {counted(job['skipped'], 'file')}", hint=retry_advice(job)
        )


def unmoved_count(job: dict[str, Any]) -> int:
    """Return how many entries a job has left. Our mover's shrink skips only on the sets that stay."""
    if job["bricks"] and job.get("careful"):
        return int(job["failures"])
    return int(job["failures"] + job["skipped"])


def retry_advice(job: dict[str, Any]) -> str:
    log = f"{job['volume']}-{'migration' if job.get('careful') else 'rebalance'}.log"
    must_stop = job["kind"] == "remove-brick" and job["status"] != "stopped"
    again = "stop the remove-brick and start it again" if must_stop else "start the job again"
    return f"read {log} in the peers' log directories, fix the cause, and {again}"


def until_check_ends(session: Session, *path: str) -> Response:
    """Return the report at `path` once its check or repair has ended."""
    poll, working_at = Poll(session), time.monotonic()
    with Bar() as bar:
        for _ in poll.rounds():
            if (answer := poll.get(*path)) is None:
                continue
            poll.fine()
            if answer.data["result"] != "running":
                return answer
            if not (obstacle := answer.data["waiting"]):
                working_at = time.monotonic()
            elif time.monotonic() > working_at + CHECK_PATIENCE_S:
                raise Problem(
                    f"stopped waiting, because the work is held up by {obstacle}",
                    hint="it continues when that is back; see `gd2 health`",
                )
            bar.show(progress_text(answer.data), answer.data["fraction"])
    raise AssertionError


def until_healed(session: Session, volume: str) -> Response:
    """Return the heal summary once nothing is pending and all new bricks have been compared.

    Raise Problem if waiting cannot help.
    """
    session.get("volumes", volume, "heal-count")  # A volume that cannot heal fails at once.
    poll, most, triggered_at = Poll(session), 1, -math.inf
    least, progress_at = math.inf, time.monotonic()
    filled: float | None = None  # The number of entries grows during a refill.
    with Bar() as bar:
        for _ in poll.rounds():
            if (counts := poll.get("volumes", volume, "heal-count")) is None:
                continue
            require_no_blocker(session, volume, LASTING)
            left = sum(brick["entries"] or 0 for brick in counts.data)
            down = [brick["info"]["host"] for brick in counts.data if brick["entries"] is None]
            if left < EXACT_BELOW and not down:
                if (summary := poll.get("volumes", volume, "info-summary", "heal-info")) is None:
                    continue
                down = [brick["name"] for brick in summary.data if not brick["connected"]]
                if not down and not (left := _healable(volume, summary.data)):
                    require_no_blocker(session, volume, LASTING)  # A brick may have just started.
                    if not any(brick.get("uncompared") for brick in counts.data):
                        return summary
            if down and not any(b["cause"] == "brick-busy" for b in blockers_of(session, volume)):
                poll.tolerate(_unreachable(down[0]))
            else:
                poll.fine()
            # Self-heal would otherwise return to the remaining files only after ten minutes.
            if time.monotonic() > triggered_at + TRIGGER_EVERY_S and _trigger(session, volume):
                triggered_at = time.monotonic()
            if down or left < least:
                least, progress_at = left, time.monotonic()
            elif time.monotonic() > progress_at + STALLED_S:
                require_no_blocker(session, volume)
                _require_no_obstacle(session, volume)
                least, progress_at = left, time.monotonic()
            most = max(most, left)
            text = f"waiting for a brick on {down[0]}" if down else f"entries left: {left}"
            if not down and (refills := refills_of(session, volume)):
                slowest = min(refills, key=lambda each: each["fraction"])
                text, filled = refill_text(slowest), slowest["fraction"]
            fraction = 1 - left / most if filled is None else filled
            bar.show(f"heal of {volume}: {text}", None if down else fraction)
    raise AssertionError


def _require_no_obstacle(session: Session, volume: str) -> None:
    for refill in refills_of(session, volume):
        if obstacle := refill.get("obstacle"):
            raise Problem(
                f"self-heal has finished, but the new brick {refill['host']}:{refill['path']} "
                f"cannot be compared with the others: {obstacle}",
                hint="the comparison continues when that has changed; see `gd2 health`",
            )


def refills_of(session: Session, volume: str = "") -> list[dict[str, Any]]:
    """Return the bricks that self-heal is filling, in one volume or in all."""
    try:
        return list(session.client.get("refills", query={"volume": volume} if volume else {}).data)
    except Problem:  # This is a side note, and must not fail a command that has succeeded.
        return []


def blockers_of(session: Session, volume: str) -> list[dict[str, str]]:
    """Return what keeps self-heal from finishing."""
    try:
        return list(session.client.get("volumes", volume, "heal-blockers").data)
    except Problem:  # This is a side note, and must not fail a command that has succeeded.
        return []


def require_no_blocker(session: Session, volume: str, causes: tuple[str, ...] = ()) -> None:
    """Raise Problem if the heal is blocked, by one of `causes` if they are given."""
    blockers = [b for b in blockers_of(session, volume) if not causes or b["cause"] in causes]
    # One large file can take long to heal while others are in split-brain.
    if blockers := [each for each in blockers if each["cause"] != "split-brain"]:
        raise Problem(
            "the heal makes no progress, and waiting will not help: "
            + "; ".join(each["what"] for each in blockers),
            hint=" ".join(dict.fromkeys(each["do"] for each in blockers)),
        )


def _healable(volume: str, bricks: list[dict[str, Any]]) -> int:
    """Count the entries that self-heal can fix. Raise Problem if only split-brain is left."""
    split = sum(brick["split-brain"] or 0 for brick in bricks)
    left: int = sum(brick["total-entries"] or 0 for brick in bricks) - split
    if split and left <= 0:
        raise Problem(
            "self-heal has finished, except for files that are in split-brain",
            hint=f"waiting will not help; `gd2 volume repair {volume}` lists the copies of each "
            "file, so that you can choose the good one",
        )
    return left


def _trigger(session: Session, volume: str) -> bool:
    """Ask for a heal. Return False if that should be tried again soon."""
    try:
        session.client.write("POST", "volumes", volume, "heal")
    except Problem as problem:
        session.client.writing = False
        if problem.code == "shd-off":
            raise
        return problem.code == "role-needed"  # A viewer can only wait.
    return True


def _unreachable(where: str) -> Problem:
    return Problem(
        f"the heal cannot finish while a brick is unreachable ({where})",
        hint="`gd2 health` explains how to bring the brick back, replace it or continue without it",
    )
