"""The short-lived process that contacts a receiver.

Its argument is the action, and it reads the action's parameters as JSON from standard input. After
a failure it prints the reason, without any part of the URL, and exits with 1.
"""

from __future__ import annotations

import json
import logging
import os
import re
import signal
import sys
import urllib.error
import urllib.request
from collections.abc import Callable
from typing import Any
from urllib.parse import unquote

REQUEST_S, LIFETIME_S, REASON_CHARS_MAX = 15, 120, 300
CHAT_MARKUP = re.compile(r"[@<]|\](?=\()")
"""Chat services find mentions and links even in what Apprise sends as plain text."""


class Failure(Exception):
    """The message gives the reason."""


class Complaints(logging.Handler):
    """Collects the reason for a failure, which Apprise reports only in its log."""

    def __init__(self) -> None:
        super().__init__()
        self.lines: list[str] = []

    def emit(self, record: logging.LogRecord) -> None:
        # The server's own reason is logged at the debug level, while its exception is handled.
        # So is a missing translation, and the packages contain none.
        is_reason = isinstance(sys.exception(), OSError) and record.module != "locale"
        if record.levelno >= logging.WARNING or is_reason:
            self.lines.append(record.getMessage().rstrip("."))


def validate(url: str) -> Any:
    """Return Apprise's object for the one service that the URL names."""
    import apprise  # The heartbeat does without it.

    asset = apprise.AppriseAsset(app_id="gd2raft", app_desc="gd2raft", async_mode=False)
    if (service := apprise.Apprise.instantiate(url, asset=asset)) is None:
        raise Failure("Apprise does not understand it")
    return service


def notify(url: str, title: str, body: str, kind: str) -> None:
    import apprise

    sender = apprise.Apprise(validate(url))
    if not url.lower().startswith("mailto"):
        body = CHAT_MARKUP.sub("\\g<0>\N{ZERO WIDTH SPACE}", body)
    # With the format declared, Apprise escapes the text for services that expect markup.
    text = apprise.NotifyFormat.TEXT
    if not sender.notify(body, title, apprise.NotifyType(kind), body_format=text):
        raise Failure("the service did not accept the message")


class NoRedirects(urllib.request.HTTPRedirectHandler):
    """A redirect to a login page must not pass for a heartbeat that arrived."""

    def redirect_request(self, *_: Any, **__: Any) -> None:
        return None


def request(url: str) -> None:
    wanted = urllib.request.Request(url, headers={"User-Agent": "gd2raft"})
    try:
        urllib.request.build_opener(NoRedirects).open(wanted, timeout=REQUEST_S).close()
    except urllib.error.HTTPError as error:
        raise Failure(f"the server responded with status {error.code}") from None
    except urllib.error.URLError as error:
        raise Failure(str(error.reason)) from None


def without_url(text: str, url: str) -> str:
    """Hide every part of the URL but its scheme and the names of its parameters.

    >>> without_url("Bad token a/b1 to reach example.com", "x://a%2Fb1@example.com?to=me")
    'Bad token [hidden] to reach [hidden]'
    """
    parts = re.split(r"[?&][\w+:-]+=|[/:@?&,#]", url.partition("://")[2])
    forms = sorted({*parts, *map(unquote, parts)} - {""}, key=len, reverse=True)
    patterns = (re.escape(f) if len(f) > 5 else rf"(?<!\w){re.escape(f)}(?!\w)" for f in forms)
    return re.sub("|".join([r"\w+://\S+", *patterns]), "[hidden]", text, flags=re.IGNORECASE)


ACTIONS: dict[str, Callable[..., object]] = {f.__name__: f for f in (validate, notify, request)}


def main(action: str) -> int:
    signal.alarm(LIFETIME_S)  # The daemon may die before its own deadline for this process.
    if (direct := urllib.request.getproxies().get("no", "")) != "*":
        os.environ["no_proxy"] = f"localhost,127.0.0.1,::1,{direct}"
    logging.getLogger("apprise").addHandler(complaints := Complaints())
    logging.getLogger("apprise").setLevel(logging.DEBUG)
    parameters = json.load(sys.stdin.buffer)
    try:
        ACTIONS[action](**parameters)
    except Exception as error:  # A traceback could show the URL.
        reason = ": ".join(complaints.lines[:2]) or str(error) or type(error).__name__
        print(" ".join(without_url(reason, parameters["url"]).split())[:REASON_CHARS_MAX])
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
