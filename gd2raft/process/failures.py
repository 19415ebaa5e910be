"""Remembers why one process is not running, and decides when it is started again."""

from gd2raft.core.monitoring.conditions import Reason
from gd2raft.process.backoff import Backoff
from gd2raft.process.resources import Resources
from gd2raft.process.specs import Problem, Refusal
from gd2raft.tasks import loop_time

ISOLATED = "it was isolated, and restarts when its disk responds"
_STARTS_BEFORE_A_PROBLEM = 2  # One start may lose a race for its port.


class Failures:
    def __init__(self, key: str, resources: Resources) -> None:
        self._key = key
        self._resources = resources
        self.backoff = Backoff(resources.timing)
        self.restarts = 0
        self.failed_starts = 0
        self.last_error = ""
        self.failed_xlator = ""
        self.refusal: Refusal | None = None

    @property
    def delay_left_s(self) -> float:
        return self.backoff.left_s(loop_time())

    @property
    def reason(self) -> str:
        """The code for `last_error`, or "" if it has none."""
        if self.last_error == ISOLATED:
            return Reason.ISOLATED
        refusal = self.refusal
        return refusal.reason if refusal and refusal.cause == self.last_error else ""

    def add(
        self, cause: str, online_at: float | None, *, is_wanted: bool, **fields: object
    ) -> None:
        """Record a failure. `online_at` is when the run came online, or None if it never did."""
        now = loop_time()
        ran_s = 0.0
        if online_at is None:
            self.failed_starts += 1
        else:
            ran_s = now - online_at
        self.restarts += 1
        self.last_error = cause
        self.failed_xlator = ""
        delay_s = self.backoff.failed(now, ran_s)
        if is_wanted:
            self._resources.log.warning(
                "process failed and is restarted automatically; see the `cause` field and the "
                "process's log",
                key=self._key,
                cause=cause,
                again_in_s=delay_s,
                **fields,
            )

    def not_admitted(self, refusal: Refusal) -> None:
        """Record that a brick may not start. That is no failed start, and is logged only once."""
        self.refusal = refusal
        if refusal.cause != self.last_error:
            self._resources.log.warning(
                "a brick is not started", key=self._key, cause=refusal.cause, hint=refusal.hint
            )
        self.last_error = refusal.cause
        self.backoff.failed(loop_time(), 0.0)

    def forgive(self) -> None:
        self.backoff.reset()
        self.failed_starts = 0
        self.refusal = None

    def start_problem(self, state: str, log_file: str, *, patience_ended: bool) -> Problem | None:
        """Return why a wanted process is not online, or None if it may get there soon."""
        key = self._key
        if self.refusal is not None:
            return Problem(key, f"{key} cannot be started", self.refusal.cause, self.refusal.hint)
        if self.failed_starts >= _STARTS_BEFORE_A_PROBLEM or patience_ended:
            return Problem(key, f"{key} did not come online", self._cause(state), f"see {log_file}")
        return None

    def stop_problem(self, state: str) -> Problem:
        hint = "its disk may be hung; check whether the process is in state D"
        return Problem(self._key, f"{self._key} did not stop", self._cause(state), hint)

    def _cause(self, state: str) -> str:
        return self.last_error or f"no answer yet (it is {state})"
