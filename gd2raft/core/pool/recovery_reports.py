"""What a recovery of the pool, or the choice of one peer's history, would do."""

import msgspec


class RecoveryInfo(msgspec.Struct, frozen=True, kw_only=True, rename="kebab"):
    """What it means to recover the pool on this peer.

    `needed` is false if this peer already accepts changes. `refusal` says why it cannot recover the
    pool, and is empty if it can. `changes_may_be_missing` is false only if this peer is certain to
    have every acknowledged change, and `explanation` gives the reason. `unreachable` names the
    peers that do not answer. `term` and `index` identify the last entry of this peer's log.
    `warning` advises against a recovery because voters are still running, and is otherwise empty.
    """

    peer: str
    name: str
    pool: str
    term: int
    index: int
    revision: int
    needed: bool
    refusal: str
    changes_may_be_missing: bool
    explanation: str
    unreachable: list[str]
    warning: str = ""


class DiscardedInfo(msgspec.Struct, frozen=True, kw_only=True, rename="kebab"):
    """What happens to the configuration that one peer has now."""

    peer: str
    changes: list[str]


class ChoiceInfo(msgspec.Struct, frozen=True, kw_only=True, rename="kebab"):
    """The effect of keeping one peer's history.

    `unreachable` names diverged peers that do not answer. Their changes are not listed, and the
    choice must be repeated when they return.
    """

    kept: str
    discarded: list[DiscardedInfo]
    unreachable: list[str]
