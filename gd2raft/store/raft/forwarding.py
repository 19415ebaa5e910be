"""Encodes the commits and reads that a peer forwards, and answers them on the leader.

Commits travel in batches (forward_batches.py). A request holds one or more operations, and its
reply holds one answer for each, in the same order. This module does not depend on the transport.

See thesis 6.2 (routing requests to the leader).
"""

import asyncio
from collections.abc import Callable, Sequence
from typing import Protocol

import msgspec

from gd2raft.core.kv import Result
from gd2raft.store.interface import StoreError
from gd2raft.store.raft import batch
from gd2raft.store.raft.callbacks import Forward
from gd2raft.store.raft.client import ProposalAnswer, Request
from gd2raft.store.raft.proposer import Lost, NotProposed, Waiting

READ_INDEX = b""
ASK_CLOCK = b"clock"
ASK_CLOCK_S = 1.0
FRESH_S = 10.0
DRIFT_MAX = 0.001
"""Maximum drift rate assumed between two working clocks. It is ten times the usual drift."""


Reply = Callable[[bytes], None]

BUNCH_MAX = 1024
"""Maximum number of operations in one request."""

_requests = msgspec.msgpack.Decoder(list[Request])
_answers = msgspec.msgpack.Decoder(list[ProposalAnswer])
_answer = msgspec.msgpack.Decoder(ProposalAnswer)
_encoder = msgspec.msgpack.Encoder()


class Answering(Protocol):
    """The part of the leader's store that answers forwarded requests."""

    def now(self) -> float: ...
    def leads(self) -> bool: ...
    def has_quorum(self) -> bool: ...
    def offer(self, operations: Sequence[Waiting]) -> None: ...
    async def read_index(self) -> int | None: ...
    @property
    def term(self) -> int: ...


class LeaderClock:
    """Estimates the leader's clock, so that a deadline can be converted without making it later.

    If an answer was sent at leader time c and arrives at local time t, then the leader's clock
    shows at least c at time t. Ignoring drift, it shows at least c + (deadline - t) at the local
    deadline. The converted deadline is early by at most the answer's travel time.
    """

    def __init__(self) -> None:
        self._leader = ""
        self._term = 0
        self._ahead = 0.0
        self._at = 0.0

    def note(self, leader: str, answer: ProposalAnswer, now: float) -> None:
        """Update the estimate from an answer, unless the old one minus its drift is better."""
        if answer.clock is None:
            return
        ahead = answer.clock - now
        if (leader, answer.term) == (self._leader, self._term):
            ahead = max(ahead, self._ahead - DRIFT_MAX * (now - self._at))
        self._leader = leader
        self._term = answer.term
        self._ahead = ahead
        self._at = now

    def is_fresh(self, leader: str, now: float) -> bool:
        return leader == self._leader and now - self._at < FRESH_S

    async def refresh(
        self, leader: str, ask: Forward, deadline: float, now: Callable[[], float]
    ) -> None:
        """Query the leader's clock unless the estimate is recent. Raises NotProposed."""
        if self.is_fresh(leader, now()):
            return
        timeout_s = min(max(0.0, deadline - now()), ASK_CLOCK_S)
        try:
            async with asyncio.timeout(timeout_s):
                answer = decode_answer(await ask(leader, ASK_CLOCK, timeout_s))
        except (TimeoutError, OSError, StoreError) as error:
            raise NotProposed(
                f"the leader did not answer ({str(error) or type(error).__name__})"
            ) from error
        if answer.status != "ok":
            raise NotProposed("the contacted peer is not the leader")
        self.note(leader, answer, now())

    def request(self, leader: str, operation: bytes, deadline: float, now: float) -> Request:
        latest = None
        if leader == self._leader and self._term:
            latest = deadline + self._ahead - DRIFT_MAX * (deadline - self._at)
        return Request(operation, deadline - now, self._term, latest)


def answer_operations(store: Answering, data: bytes, timeout_s: float, reply: Reply) -> None:
    """Propose forwarded operations, and call `reply` with the answers once all are decided.

    There is no timeout reply. The sender has its own deadline, and a leader that cannot commit
    steps down, which answers every operation.
    """
    try:
        requests = _requests.decode(data)
    except msgspec.DecodeError as error:
        reply(
            encode_answers(
                [
                    ProposalAnswer(
                        "bad",
                        f"the leader cannot decode the operations that a peer forwarded: {error}",
                    )
                ]
            )
        )
        return
    if not 0 < len(requests) <= BUNCH_MAX:
        reply(
            encode_answers(
                [
                    ProposalAnswer(
                        "bad",
                        f"the forwarded request has {len(requests)} operations, but the leader "
                        f"accepts 1 to {BUNCH_MAX}",
                    )
                ]
            )
        )
        return
    if refusal := _refusal(store):
        reply(encode_answers([_stamped(store, refusal)] * len(requests)))
    else:
        _offer(store, requests, timeout_s, _Answers(store, len(requests), reply))


def _refusal(store: Answering) -> ProposalAnswer | None:
    if not store.leads():
        return ProposalAnswer("not-leader", "the contacted peer is not the leader")
    if not store.has_quorum():
        return ProposalAnswer(
            "no-quorum", "no quorum: the leader can't reach a majority of the voters"
        )
    return None


def _offer(store: Answering, requests: list[Request], timeout_s: float, answers: _Answers) -> None:
    now, term, taken = store.now(), store.term, []
    for number, request in enumerate(requests):
        try:
            batch.decode_operation(request.operation)
        except msgspec.DecodeError as error:
            answers.put(
                number,
                ProposalAnswer(
                    "bad", f"the leader cannot decode the operation that a peer forwarded: {error}"
                ),
            )
            continue
        deadline = now + min(timeout_s, request.timeout_s)
        if request.latest is not None:
            if request.term != term:
                answers.put(
                    number,
                    ProposalAnswer(
                        "not-leader",
                        "a new leader election took place while the change was forwarded",
                    ),
                )
                continue
            deadline = min(deadline, request.latest)  # This accounts for the travel time.
        taken.append(Waiting(request.operation, deadline, _Sink(answers, number)))
    store.offer(taken)


class _Answers:
    """Collects the answers to the operations of one request, and replies when it has them all."""

    __slots__ = ("_answers", "_missing", "_reply", "_store")

    def __init__(self, store: Answering, count: int, reply: Reply) -> None:
        self._store = store
        self._missing = count
        self._reply = reply
        self._answers: list[ProposalAnswer] = [ProposalAnswer("lost")] * count

    def put(self, number: int, answer: ProposalAnswer) -> None:
        self._answers[number] = answer
        self._missing -= 1
        if not self._missing:
            # The first answer carries the clock for the whole reply.
            self._answers[0] = _stamped(self._store, self._answers[0])
            self._reply(encode_answers(self._answers))


class _Sink(msgspec.Struct, frozen=True):
    """The proposer's sink for one operation of a request."""

    answers: _Answers
    number: int

    def done(self) -> bool:
        return False

    def set_result(self, result: Result) -> None:
        self.answers.put(self.number, ProposalAnswer("ok", "", result))

    def set_exception(self, error: Exception) -> None:
        status = "lost" if isinstance(error, Lost) else "not-leader"
        self.answers.put(self.number, ProposalAnswer(status, str(error)))


def _stamped(store: Answering, answer: ProposalAnswer) -> ProposalAnswer:
    return ProposalAnswer(
        answer.status, answer.message, answer.result, answer.index, store.now(), store.term
    )


async def answer_read(store: Answering, data: bytes, timeout_s: float) -> bytes:
    """Answer a forwarded request for a read index, or for this peer's clock (ASK_CLOCK)."""
    if not store.leads():
        return encode_answer(ProposalAnswer("not-leader"))
    if data == ASK_CLOCK:
        return encode_answer(_stamped(store, ProposalAnswer("ok")))
    try:
        async with asyncio.timeout(timeout_s):
            index = await store.read_index()
    except TimeoutError:
        index = None
    return encode_answer(
        ProposalAnswer("ok", index=index) if index is not None else ProposalAnswer("not-leader")
    )


def encode_requests(requests: Sequence[Request]) -> bytes:
    return _encoder.encode(requests)


def encode_answers(answers: Sequence[ProposalAnswer]) -> bytes:
    return _encoder.encode(answers)


def decode_answers(data: bytes, count: int) -> list[ProposalAnswer]:
    """Decode the answers to `count` operations. Raises StoreError.

    If the leader could not decode the request, its single answer applies to every operation.
    """
    try:
        answers = _answers.decode(data)
    except msgspec.DecodeError as error:
        raise StoreError(
            f"the leader's answer can't be read: {error}; check that all peers run the same version"
        ) from error
    if len(answers) == count:
        return answers
    if len(answers) == 1 and answers[0].status == "bad":
        return answers * count
    raise StoreError(
        f"internal error: the leader gave {len(answers)} answers to {count} operations"
    )


def encode_answer(answer: ProposalAnswer) -> bytes:
    return _encoder.encode(answer)


def decode_answer(data: bytes) -> ProposalAnswer:
    """Decode one answer. Raises StoreError if it is malformed."""
    try:
        return _answer.decode(data)
    except msgspec.DecodeError as error:
        raise StoreError(
            f"the leader's answer can't be read: {error}; check that all peers run the same version"
        ) from error
