"""Sends requests to a pool whose daemons keep dying, and retries them on one peer after another.

A command keeps its Idempotency-Key while its outcome is unknown. A failed command is sent again
with a new key. This file must not know what commands mean.
"""

import contextlib
import http.client
import random
import re
import time
import uuid
from collections import Counter
from collections.abc import Callable, Sequence
from typing import Any

from bench.rig.ours import Peer
from bench.rig.rest import RestResponse
from bench.rig.rest_client import RestClient
from bench.rig.waiting import NotDone

ANSWER_S = 30.0
COMMAND_S = 20
GIVE_UP_S = 240.0
PAUSE_S = 0.3
UNDECIDED = (409, 503, 504)
"""Held locks, no quorum, no answer in time: the same command may be asked for again, with its key.
"""


class Answered(NotDone):
    """A refusal that a retry will not change."""


class Orders:
    """`repeated` counts the retries by reason."""

    def __init__(self, peers: Sequence[Peer], seed: str, say: Callable[[str], None]) -> None:
        self._peers = list(peers)
        self._say = say
        self._dice = random.Random(seed)
        self._rest = RestClient(peers, ANSWER_S)
        self._revision = 0
        self.repeated: Counter[str] = Counter()

    def give(self, path: str, body: Any = None, final: str = "") -> Any:
        """Repeat a POST until it succeeds, and return the response.

        Raises NotDone with the last refusal, or Answered immediately if a refusal matches `final`.
        """
        last, until = "no daemon answered", time.monotonic() + GIVE_UP_S
        while time.monotonic() < until:
            answer = self.decided("POST", path, body)
            if answer.status < 300:
                return answer.body
            last = words_of(answer)
            if final and re.search(final, last):
                raise Answered(f"POST {path}: {last}")
            self.repeated[code_of(answer)] += 1
            time.sleep(PAUSE_S)
        raise NotDone(f"POST {path}: not done within {GIVE_UP_S:g} s: {last}")

    def decided(self, method: str, path: str, body: Any = None) -> RestResponse:
        """Retry under one Idempotency-Key until the command is done, refused or failed.

        Raises NotDone.
        """
        key, last, until = str(uuid.uuid4()), "no daemon answered", time.monotonic() + GIVE_UP_S
        while time.monotonic() < until:
            answer = self._ask(
                method, f"{path}?timeout={COMMAND_S}s", body, {"Idempotency-Key": key}
            )
            if answer is not None and answer.status >= 300:
                last = words_of(answer)
                self._say(f"{method} {path}: {last}")
            if answer is not None and answer.status not in UNDECIDED:
                self._learn(answer)
                return answer
            self.repeated["no answer" if answer is None else code_of(answer)] += 1
            time.sleep(PAUSE_S)
        raise NotDone(f"{method} {path}: not decided within {GIVE_UP_S:g} s: {last}")

    def _learn(self, answer: RestResponse) -> None:
        if answer.status < 300:
            self._revision = max(self._revision, int(answer.headers.get("X-Gluster-Revision", "0")))

    def read(self, path: str) -> Any:
        """GET from any peer, with a result no older than the last command. Raises NotDone."""
        last, until = "no daemon answered", time.monotonic() + GIVE_UP_S
        while time.monotonic() < until:
            answer = self._ask("GET", f"{path}?min-revision={self._revision}")
            if answer is not None and answer.status == 200:
                return answer.body
            last = last if answer is None else words_of(answer)
            time.sleep(PAUSE_S)
        raise NotDone(f"GET {path}: no answer within {GIVE_UP_S:g} s: {last}")

    def latest(self, path: str) -> RestResponse:
        """GET with every acknowledged change included. The status is 200 or 404. Raises NotDone."""
        last, until = "no daemon answered", time.monotonic() + GIVE_UP_S
        while time.monotonic() < until:
            answer = self._ask("GET", f"{path}?consistency=linearizable")
            if answer is not None and answer.status in (200, 404):
                return answer
            last = last if answer is None else words_of(answer)
            time.sleep(PAUSE_S)
        raise NotDone(f"GET {path}: no answer within {GIVE_UP_S:g} s: {last}")

    def _ask(
        self, method: str, path: str, body: Any = None, headers: dict[str, str] | None = None
    ) -> RestResponse | None:
        """Return the response, or None if the outcome is unknown."""
        with contextlib.suppress(OSError, http.client.HTTPException):
            return self._rest.ask(self._dice.choice(self._peers), method, path, body, headers)
        return None

    def close(self) -> None:
        self._rest.close()


def _error_of(answer: RestResponse) -> dict[str, Any]:
    errors = answer.body.get("errors") if isinstance(answer.body, dict) else None
    return dict(errors[0]) if errors else {}


def words_of(answer: RestResponse) -> str:
    return f"{answer.status} {_error_of(answer).get('message', 'without a reason')}"


def code_of(answer: RestResponse) -> str:
    return str(_error_of(answer).get("fields", {}).get("code", answer.status))
