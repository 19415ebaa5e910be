"""Decides which harms a caller has accepted. This module performs no I/O.

A consent is a set of tokens. Each interface translates its own words into that set once, and no
rule knows how they were spelt. A token has one of three forms:

    mounts                 every harm of that kind
    loss:does-not-fit      the harms of that kind that have this error code
    mounts:3fa94c1b07d2    one harm that a person has been shown
"""

import hashlib
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.guards.harms import Concern, Harm, Kind
from gd2raft.core.plan import Conflict
from gd2raft.core.wording import listed

Consent = frozenset[str]

HEADER = "X-Gluster-Accept"
POOL_OPTION = "accept"
VOLUME_OPTION = "user.accept"
SHOWN_MAX = 8
"""The most harms that one refusal names. An answer to it covers only those."""
SUBJECTS_MAX = 16
"""A harm with more subjects is accepted as a whole, so that its tokens fit into a header."""
TOKENS_MAX = 512
DIGEST_CHARS = 12
BAD_REQUESTS = ("does-not-fit", "copies-first")
"""The error codes of harms that have the HTTP status 400 instead of 409."""
TWO_COPIES = "two-copies"
"""The error code of the harm `split-brain` for a new volume without an arbiter or a quorum."""
SCRATCH_BRICK = "scratch-brick"
"""The error code of the harm `power-cut` for a brick on the root file system or in memory."""


class NeedsConsent(Conflict):
    """The command would cause a harm that its caller has not accepted."""

    code = "needs-consent"


class NotStanding(ValueError):
    """A value names something that no setting can accept."""


def narrow(kind: Kind, code: str) -> str:
    return f"{kind}:{code}"


def unattended(kinds: Iterable[Kind]) -> Consent:
    """Return the consent of someone who accepts these kinds in advance, without seeing the harm.

    It covers neither a volume with user.protect-open-files, nor a harm that has its own error code.
    """
    return frozenset(
        narrow(kind, "open-files" if kind is Kind.OPEN_FILES else NeedsConsent.code)
        for kind in kinds
    )


NONE: Consent = frozenset()
FORCED_BRICKS = narrow(Kind.POWER_CUT, SCRATCH_BRICK)
"""What `force` accepts for new bricks, because it has always allowed such places for a trial."""
FORCED_BY_GLUSTER = (Kind.POWER_CUT, narrow(Kind.SPLIT_BRAIN, TWO_COPIES))
"""What `force` accepts for new bricks through `gluster`, which has no other word."""
UNATTENDED = unattended(Kind) | {FORCED_BRICKS}
URGENT = unattended(set(Kind) - {Kind.OPEN_FILES}) | {FORCED_BRICKS}
"""The consent of a move that restores redundancy. A copy can be healed, and a database cannot."""
OPEN_FILES_HEADER: dict[str, Consent] = {
    "ask": NONE,
    "warn": NONE,
    "accept": frozenset({Kind.OPEN_FILES}),
}
"""What the values of X-Gluster-Open-Files accept. Release 1.4 sends `warn` without being told to."""


def parse(text: str) -> Consent:
    """Return the tokens of a list that is separated by commas. Raises ValueError.

    >>> sorted(parse("mounts, loss:does-not-fit"))
    ['loss:does-not-fit', 'mounts']
    """
    tokens = frozenset(filter(None, map(str.strip, text.split(","))))
    for token in tokens:
        if token.partition(":")[0] not in Kind or len(token) > 64:
            raise ValueError(f"{token[:64]!r} is not a harm; use {', '.join(Kind)}")
    if len(tokens) > TOKENS_MAX:
        raise ValueError(f"the list has more than {TOKENS_MAX} entries")
    return tokens


def check_standing(text: str) -> None:
    """Raise NotStanding unless the text is a valid value of POOL_OPTION and VOLUME_OPTION."""
    possible = [kind for kind in Kind if kind.can_stand]
    for name in text.split(",") if text != "none" else ():
        if name not in possible:
            why = "must be accepted each time" if name in Kind else "is not a harm"
            raise NotStanding(
                f"{name[:64]!r} {why}; list some of {', '.join(possible)}, separated by commas"
            )


def _listed_in(text: str) -> list[Kind]:
    return [kind for kind in Kind if kind.can_stand and kind in text.split(",")]


def _of_pool(view: model.View) -> list[Kind]:
    return _listed_in(view.global_options().get(POOL_OPTION, ""))


def _of_volume(view: model.View, name: str) -> list[Kind]:
    volume = view.volume(name) if name else None
    return _listed_in(volume.options.get(VOLUME_OPTION, "")) if volume else []


def standing(view: model.View, volume_name: str) -> Consent:
    """Return what the settings of the volume and of the pool accept."""
    kinds = {*_of_pool(view), *_of_volume(view, volume_name)}
    return unattended(kinds) | (kinds - {Kind.OPEN_FILES})


def tokens_of(harm: Harm) -> list[str]:
    """Return the tokens that accept this harm, and none that arises later."""
    subjects = harm.subjects or (harm.text,)
    if len(subjects) > SUBJECTS_MAX:
        subjects = ("many",)
    names = (f"{harm.volume}\0{harm.code}\0{subject}" for subject in subjects)
    digests = (hashlib.sha256(name.encode(errors="replace")).hexdigest() for name in names)
    return [narrow(harm.kind, digest[:DIGEST_CHARS]) for digest in digests]


def covers(consent: Consent, harm: Harm) -> bool:
    is_named = harm.kind in consent or narrow(harm.kind, harm.code) in consent
    return is_named or consent.issuperset(tokens_of(harm))


def is_accepted(view: model.View, consent: Consent, harm: Harm) -> bool:
    """Return whether the caller's consent or a standing one covers the harm."""
    return covers(consent if harm.can_wait else consent | standing(view, harm.volume), harm)


class Verdict(NamedTuple):
    """`warnings` has the texts of all findings. `unaccepted` holds the harms that stop the command."""

    warnings: list[str]
    accepted: list[Harm]
    unaccepted: list[Harm]


def judge(view: model.View, found: Sequence[Concern], consent: Consent) -> Verdict:
    """Sort the findings. `view` supplies the standing consents."""
    verdict = Verdict([], [], [])
    for concern in found:
        if not isinstance(concern, Harm):
            verdict.warnings.append(concern)
            continue
        verdict.warnings.append(concern.text)
        if is_accepted(view, consent, concern):
            verdict.accepted.append(concern)
        else:
            verdict.unaccepted.append(concern)
    return verdict


def settle(
    view: model.View, found: Sequence[Concern], consent: Consent, later: model.View | None = None
) -> Verdict:
    """Return the verdict with which the command proceeds, or raise NeedsConsent.

    `later` is the state after the command, which may itself set or remove a standing consent.
    """
    verdict = judge(later or view, found, consent)
    if verdict.unaccepted:
        raise refusal(view, verdict.unaccepted)
    return verdict


def kinds_of(harms: Iterable[Harm]) -> list[Kind]:
    found = {harm.kind for harm in harms}
    return [kind for kind in Kind if kind in found]


def refusal(view: model.View, harms: Sequence[Harm]) -> NeedsConsent:
    """Describe the harms. The field `accept` has the tokens for exactly those that it names."""
    shown = harms[:SHOWN_MAX]
    message = ". Also, ".join(harm.text for harm in shown)
    if len(harms) > len(shown):
        message += f". There are {len(harms) - len(shown)} more such harms"
    codes = {harm.code for harm in harms}
    code = codes.pop() if len(codes) == 1 else NeedsConsent.code
    advice = "; ".join(dict.fromkeys(harm.advice for harm in shown if harm.advice))
    how = _how_to_accept(view, harms)
    gap = "\n" if "\n" in advice else " "
    return NeedsConsent(
        message,
        hint=f"{advice}.{gap}Or, {how}" if advice else how,
        code=code,
        http=400 if code in BAD_REQUESTS else 409,
        fields={
            "harms": ",".join(kinds_of(harms)),
            "accept": ",".join(token for harm in shown for token in tokens_of(harm)),
            "advice": advice,
        },
    )


def standing_command(view: model.View, name: str, kinds: Iterable[Kind]) -> str:
    """Return the quoted command that adds these kinds to a volume's standing consent."""
    value = ",".join(dict.fromkeys((*_of_volume(view, name), *kinds)))
    return f"`gd2 volume set {name} {VOLUME_OPTION} {value}`"


def _can_stand(harm: Harm) -> bool:
    return harm.kind.can_stand and not harm.can_wait and harm.code != "open-files-protected"


def _how_to_accept(view: model.View, harms: Sequence[Harm]) -> str:
    kinds = kinds_of(harms)
    words = " ".join(f"accept-{kind}" for kind in kinds)
    once = f"to accept that, run the command with `gd2` 2.0 or later and add {words}"
    once += f" (REST: `{HEADER}: {','.join(kinds)}`)"
    if not all(map(_can_stand, harms)):
        return once
    names = sorted({harm.volume for harm in harms})
    always = f"{once}. To accept it for all commands and clients, run"
    # The volumes' option comes first, because a leader of release 1.4 refuses the pool's setting.
    if all(name and view.volume(name) is not None for name in names):
        commands = [standing_command(view, name, kinds) for name in names]
        return f"{always} {listed(commands, SHOWN_MAX)}"
    value = ",".join(dict.fromkeys((*_of_pool(view), *kinds)))
    return f"{always} `gd2 cluster set accept {value}`"
