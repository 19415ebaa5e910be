"""Decides what the warnings of the rules mean for the caller of a command.

A person is asked about a harm, and a script only sees it. Background work behaves like a person who
does not answer, unless an administrator has accepted the harm or waiting would be worse.
"""

from collections.abc import Sequence
from typing import NamedTuple

from gd2raft.core.plan import Conflict
from gd2raft.core.volumes.open_files import PROTECT, Consent
from gd2raft.core.wording import listed

NAMED_MAX = 5
STOP_PROGRAMS = "stop the programs that use these files, and repeat the command"


class Harm(NamedTuple):
    """A warning that a command can harm data or programs. `advice` follows it if that is accepted.

    `open_files` describes the endangered files, if that is the harm. Only a person can accept a
    harm that `is_protected`.
    """

    text: str
    advice: str = ""
    open_files: str = ""
    is_protected: bool = False

    def __str__(self) -> str:
        return f"{self.text}; {self.advice}" if self.advice else self.text


Concern = str | Harm
"""What a rule has found. A plain string is a remark, which holds nobody up."""


def settle(found: Sequence[Concern], consent: Consent, *, asks_about_all: bool) -> list[str]:
    """Return the warnings with which the command proceeds, or raise Conflict.

    Without `asks_about_all`, ASK applies only to open files, as clients of earlier releases expect.
    """
    harms = [each for each in found if isinstance(each, Harm)]
    of_open_files = [harm for harm in harms if harm.open_files]
    others = [harm for harm in harms if asks_about_all and not harm.open_files]
    if consent is Consent.ASK and (of_open_files or others):
        raise _question(of_open_files, others)
    protected = [harm for harm in of_open_files if harm.is_protected]
    if consent is Consent.WARN and protected:
        raise Conflict(
            protected[0].text,
            hint=f"{STOP_PROGRAMS}; because of {PROTECT}, only a person at a terminal or in the "
            "dashboard can confirm it",
            code="open-files-protected",
            fields={"harm": protected[0].open_files},
        )
    return [str(each) for each in found]


def _question(of_open_files: list[Harm], others: list[Harm]) -> Conflict:
    """Name all harms at once, because one answer accepts them all. The field `harm` is brief."""
    rest = [str(harm) for harm in others]
    message = _joined([harm.text for harm in of_open_files], rest)
    fields = {"harm": _joined([harm.open_files for harm in of_open_files], rest)}
    if of_open_files:
        return Conflict(message, hint=STOP_PROGRAMS, code="open-files", fields=fields)
    hint = "remove the cause, or repeat the command and accept the risk"
    return Conflict(message, hint=hint, code="needs-consent", fields=fields)


def _joined(of_open_files: list[str], others: list[str]) -> str:
    first = [listed(of_open_files, NAMED_MAX, "; ")] if of_open_files else []
    return ". Also, ".join([*first, *others])
