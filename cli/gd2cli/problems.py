"""The errors that a command can end with, and their format on stderr.

Scripts rely on the exit codes. The text states what failed, where, why, and what to do next.
"""

from collections.abc import Mapping, Sequence
from typing import Any
lazy import json

from gd2cli.output.wrapping import clean as clean
from gd2cli.output.wrapping import clean_lines

FAILED, USAGE, NOT_FOUND, CONFLICT, NO_QUORUM, OUTCOME_UNKNOWN = 1, 2, 4, 5, 6, 7
INTERRUPTED, BROKEN_PIPE = 130, 141
CODES = {404: NOT_FOUND, 409: CONFLICT, 412: CONFLICT, 503: NO_QUORUM, 504: OUTCOME_UNKNOWN}
OWN_CODES = {
    USAGE: "usage",
    NOT_FOUND: "not-found",
    CONFLICT: "conflict",
    NO_QUORUM: "no-quorum",
    OUTCOME_UNKNOWN: "outcome-unknown",
    INTERRUPTED: "interrupted",
}
"""The code of an error that has none from the daemon, by exit code."""
FIELD_CHARS_MAX = 2000
OTHERS_MAX = 10
FOR_PROGRAMS = ("brick-path", "devices", "kind", "waiting-helps", "harms", "accept", "advice")
"""Fields that only repeat what the message or the hint says."""
OLDER_DAEMON = (
    "that daemon is older than this gd2, or lacks the extension package for this command; "
    "restart it if it was upgraded, or use another peer with --endpoints"
)

Lines = Sequence[tuple[str, str]]


class Problem(Exception):
    """An error to report to the user.

    `lines` and `trail` hold (label, text) pairs, shown before and after the hint. `what` is the
    name of the command, once it is known. `code` is the daemon's error code, or gd2's own.

    A refusal for want of consent has the names of its `harms`, the tokens that `accept` exactly
    those, and `advice` on how to avoid them.
    """

    what = ""
    code = ""
    advice = ""
    harms: Sequence[str] = ()
    accept: Sequence[str] = ()

    def __init__(
        self,
        message: str,
        *,
        exit_code: int = FAILED,
        hint: str = "",
        lines: Lines = (),
        trail: Lines = (),
        code: str = "",
    ) -> None:
        super().__init__(message)
        self.code = code or self.code
        self.message = message
        self.exit_code = exit_code
        self.hint = hint
        self.lines = tuple(lines)
        self.trail = tuple(trail)

    def text(self) -> str:
        """Format the error with one line for each part."""
        head = ": ".join(part for part in ("gd2", self.what, self.message) if part)
        lines = [clean(head)]
        hint = clean_lines(self.hint).replace("\n", "\n    ")
        lines += [f"  {label}: {clean(text)}" for label, text in self.lines if text]
        lines += [f"  what to do: {hint}"] if hint else []
        lines += [f"  {label}: {clean(text)}" for label, text in self.trail if text]
        return "\n".join(lines)

    def as_json(self) -> str:
        """Format the error as one line for programs."""
        error = {
            "code": self.code or OWN_CODES.get(self.exit_code, "failed"),
            "message": self.message,
            "hint": self.hint,
            "command": self.what,
            "exit-code": self.exit_code,
            "harms": list(self.harms),
            "details": [f"{label}: {text}" for label, text in (*self.lines, *self.trail) if text],
        }
        return json.dumps({"error": error})


class OutcomeUnknown(Problem):
    """The request was sent, and may or may not have been executed."""

    def __init__(self, message: str, *, lines: Lines = (), trail: Lines = ()) -> None:
        hint = (
            "check the pool's state before you try again: `gd2 transaction list` shows the "
            "commands that are still running; see also gd2 volume info, gd2 peer list and gd2 "
            "cluster status"
        )
        super().__init__(message, exit_code=OUTCOME_UNKNOWN, hint=hint, lines=lines, trail=trail)


class NoPeerAnswered(Problem):
    """No endpoint answered. `untrusted` is True if one of them had an untrusted certificate."""

    code = "no-peer-answered"
    untrusted = False


class BadShape(Problem):
    """A response lacks the fields that are needed to display it."""

    code = "bad-answer"


class Unwritable(OSError):
    """Standard output cannot be written. The command that was writing is not at fault."""


def of_answer(
    status: int, body: Any, *, where: str, request_id: str, secret_source: str, write: bool
) -> Problem:
    """Convert an error response into a Problem. `body` is its JSON, or None if it had none."""
    items = _items(body)
    trail = [("answered by", where), ("request id", _field(items, "request-id") or request_id)]
    if status == 401:
        return _unauthorized(items, trail, secret_source)
    if not items:
        return Problem(
            f"the server answered HTTP {status} without a reason; check that the endpoint is a "
            "gd2raft daemon, and see its log",
            exit_code=exit_code(status, "", write),
            trail=trail,
        )
    message = "; ".join(_message(item) or f"HTTP {status}" for item in items)
    exit_with = exit_code(status, _field(items, "code"), write)
    hint = OLDER_DAEMON if _field(items, "code") == "no-such-route" else _field(items, "hint")
    problem = Problem(message, exit_code=exit_with, hint=hint, lines=_details(items), trail=trail)
    problem.code = _field(items, "code")
    if harms := _field(items, "harms"):
        problem.harms = harms.split(",")
        problem.accept = str(_fields(items[0]).get("accept", "")).split(",")
        problem.advice = _field(items, "advice")
    return problem


def exit_code(status: int, code: str, write: bool) -> int:
    """Return the exit code for an HTTP status and the server's error code.

    A read that timed out (504) changed nothing, so its outcome is not unknown.
    """
    if status == 504 and (not write or code == "too-late"):
        return FAILED
    return CODES.get(status, FAILED)


def _unauthorized(
    items: Sequence[Mapping[str, Any]], trail: list[tuple[str, str]], secret_source: str
) -> Problem:
    reason = _text(items[0].get("message")) if items else "unauthorized"
    used = ("secret used", secret_source or "none")
    hint = (
        "the pool's secret is in the file `auth` in the daemon's state directory "
        "(/var/lib/gd2raft/auth, readable by root); pass the file with --secret-file, or the "
        "secret in GD2_AUTH_SECRET; with --user, use the secret that `gd2 user add` printed"
    )
    # In these cases the daemon knows the cause, and the pool's secret is not the answer.
    if _field(items, "kind"):
        hint = _field(items, "hint")
    problem = Problem(f"401 {reason}", hint=hint, lines=[used], trail=trail)
    problem.code = _field(items, "code")
    return problem


def _items(body: Any) -> list[Mapping[str, Any]]:
    errors = body.get("errors") if isinstance(body, dict) else None
    return [e for e in errors[:20] if isinstance(e, dict)] if isinstance(errors, list) else []


def _message(item: Mapping[str, Any]) -> str:
    """Return an error's message, or its summary if the details get lines of their own."""
    if "harms" in _fields(item):  # An answer accepts all of it, so nothing may be cut off.
        return str(item.get("message"))
    return _text(_fields(item).get("summary") or item.get("message"))


def _details(items: Sequence[Mapping[str, Any]]) -> list[tuple[str, str]]:
    labels = {"peer": "peer", "peer-id": "peer", "step": "step", "error": "why"}
    labels["role"] = "required role"
    known = {*labels, *FOR_PROGRAMS, "hint", "request-id", "code", "all", "summary", "obstacles"}
    lines = []
    for item in items:
        fields = _fields(item)
        if (host := _text(fields.get("peer"))) and (identity := _text(fields.get("peer-id"))):
            fields = {name: value for name, value in fields.items() if name != "peer-id"} | {
                "peer": f"{host} ({identity})"
            }
        message = _text(item.get("message"))
        lines += [
            (label, text)
            for name, label in labels.items()
            if (text := _text(fields.get(name))) and not (name == "error" and text in message)
        ]
        lines += [("obstacle", text) for text in _text(fields.get("obstacles")).splitlines()]
        lines += [("also", text) for text in _others(fields)]
        lines += [
            (name, _text(value)) for name, value in sorted(fields.items()) if name not in known
        ]
    return lines


def _others(fields: Mapping[str, Any]) -> list[str]:
    """Return the failed steps other than the first. The field `all` is a JSON list of texts."""
    try:
        texts = json.loads(fields.get("all", ""))
    except TypeError, ValueError:
        return []
    return [_text(text) for text in texts[1 : 1 + OTHERS_MAX]] if isinstance(texts, list) else []


def _fields(item: Mapping[str, Any]) -> Mapping[str, Any]:
    fields = item.get("fields")
    return fields if isinstance(fields, dict) else {}


def _field(items: Sequence[Mapping[str, Any]], name: str) -> str:
    return next((text for item in items if (text := _text(_fields(item).get(name)))), "")


def _text(value: Any) -> str:
    return "" if value is None else str(value)[:FIELD_CHARS_MAX]
