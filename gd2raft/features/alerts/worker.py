"""The short-lived process that contacts a receiver.

Its argument is the action, and it reads the action's parameters as JSON from standard input. After
a failure it prints the reason, without any part of the URL, and exits with 1.
"""

import functools
import hashlib
import json
import logging
import os
import re
import signal
import ssl
import sys
import urllib.error
import urllib.request
from collections.abc import Callable, Collection
from typing import Any
from urllib.parse import unquote

lazy import apprise

from gd2raft import tls_clients

REQUEST_S, LIFETIME_S, REASON_CHARS_MAX = 15, 120, 300
CHAT_MARKUP = re.compile(r"[@<]|\](?=\()|`(?=`)")
"""Chat services find mentions and links even in what Apprise sends as plain text."""
ALWAYS_MARKDOWN = ("Discord", "Guilded", "Mattermost", "Zulip")
"""These services render plain text as Markdown, unless it is in a code block."""
CODE_BLOCK = "```\n{}\n```"
PIECE_CHARS_MIN = 500
"""A service with a lower limit, such as SMS, gets only the beginning of a long message."""


class Failure(Exception):
    """The message gives the reason."""


class Misspelled(Failure):
    """The message is fixed text, in which nothing needs to be hidden."""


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


class Pieces:
    """Sends only what no earlier attempt has delivered, and prints a receipt for each delivery.

    Apprise's services consult `is_delivered` and `mark_delivered` for each recipient, but Apprise
    remembers the answers only within one process.
    """

    def __init__(self, service: Any, known: Collection[str], *, fenced: bool) -> None:
        self._known, self._fenced, self._index = known, fenced, 0
        service.is_delivered, service.mark_delivered = self._is_delivered, self._mark_delivered
        for name in ("send", "send_text", "send_html", "send_markdown"):
            if send := getattr(service, name, None):
                setattr(service, name, functools.partial(self._send, send))

    def _send(self, send: Callable[..., bool], body: str, *more: Any, **piece: Any) -> bool:
        self._index = piece.get("index", self._index)
        if self._is_delivered(None):
            return True
        if sent := send(CODE_BLOCK.format(body) if self._fenced else body, *more, **piece):
            self._mark_delivered(None)
        return sent

    def _receipt(self, recipient: object, per_message: bool) -> str:
        """Return a digest, because a recipient is part of the secret URL."""
        key = (None if per_message else self._index, recipient)
        return hashlib.sha256(ascii(key).encode()).hexdigest()[:8]

    def _is_delivered(self, key: object, per_message: bool = False) -> bool:
        return self._receipt(key, per_message) in self._known

    def _mark_delivered(self, key: object, per_message: bool = False) -> None:
        if type(key) is not object:  # Apprise's own key for a piece differs between processes.
            print("accepted", self._receipt(key, per_message), flush=True)


def _service(url: str) -> Any:
    """Return Apprise's object for the one service that the URL names."""
    asset = apprise.AppriseAsset(app_id="gd2raft", app_desc="gd2raft", async_mode=False)
    if (service := apprise.Apprise.instantiate(url, asset=asset)) is None:
        raise Failure("Apprise does not understand it")
    return service


def validate(url: str) -> None:
    service = _service(url)
    if not url.lower().startswith("mailto"):
        return
    if not service.smtp_host:
        raise Misspelled("it names no mail server. In a login, write / as %2F and ? as %3F")
    if service.invalid_targets:
        raise Misspelled("a recipient is not a mail address. In a login, write / as %2F")
    if not f"{service.user}{service.password}".isascii():
        raise Misspelled("a mail login must be in ASCII. Give the account such a password")
    if service.password and service.secure_mode == "insecure" and "mode=" not in url.lower():
        raise Misspelled(
            "mailto:// would send the password in clear text. Begin the URL with mailtos://, or "
            "add mode=insecure if the server has no TLS"
        )


def notify(url: str, title: str, body: str, kind: str, known: Collection[str] = ()) -> None:
    service, text = _service(url), apprise.NotifyFormat.TEXT
    if url.lower().startswith("mailto"):
        _address_one_by_one(service)
    else:
        body = CHAT_MARKUP.sub("\\g<0>\N{ZERO WIDTH SPACE}", body)
    if fenced := service.service_name in ALWAYS_MARKDOWN and service.resolve_format(text) == text:
        service.body_maxlen -= len(CODE_BLOCK)
        service.interpret_emojis = None  # A code block would show the escapes.
    if service.overflow_mode == apprise.OverflowMode.UPSTREAM:
        splits = service.body_maxlen >= PIECE_CHARS_MIN
        service.overflow_mode = apprise.OverflowMode("split" if splits else "truncate")
    Pieces(service, known, fenced=fenced)
    # With the format declared, Apprise escapes the text for services that expect markup.
    if not apprise.Apprise(service).notify(body, title, apprise.NotifyType(kind), body_format=text):
        raise Failure("the service did not accept the message")


def _address_one_by_one(mail: Any) -> None:
    """Give each recipient its own mail. Otherwise a refused copy would repeat the whole mail."""
    copies = (mail.cc | mail.bcc) - {address for _, address in mail.targets}
    mail.targets += [(False, address) for address in sorted(copies)]
    mail.cc, mail.bcc = set(), set()


def _trust_system_store() -> None:
    """Make `requests` use the system's CAs. It keeps its bundled ones if the system has none."""
    paths = ssl.get_default_verify_paths()
    if store := paths.cafile or (paths.capath and os.listdir(paths.capath) and paths.capath):
        os.environ.setdefault("CURL_CA_BUNDLE", str(store))  # REQUESTS_CA_BUNDLE overrides it.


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


def _recipients(url: str) -> list[str]:
    """Return the recipients of a mail URL in lower case, in the order in which it names them."""
    start, _, query = url.lower().partition("?")
    if not start.startswith("mailto"):
        return []
    lists = [*start.split("/")[3:], *re.findall(r"(?:^|&)(?:to|cc|bcc)=([^&]*)", query)]
    return re.findall(r"[^\s,;<>@]+@[^\s,;<>]+", unquote(",".join(lists)))


def without_url(text: str, url: str) -> str:
    """Hide every part of the URL but its scheme and the names of its parameters.

    A mail recipient is shown by its position, because every role can read the reason.

    >>> without_url("Bad token a/b1 to reach example.com", "x://a%2Fb1@example.com?to=me")
    'Bad token [hidden] to reach [hidden]'
    """
    parts = re.split(r"[?&][\w+:-]+=|[/:@?&,#]", url.partition("://")[2])
    forms = sorted({*parts, *map(unquote, parts)} - {""}, key=len, reverse=True)
    patterns = (re.escape(f) if len(f) > 5 else rf"(?<!\w){re.escape(f)}(?!\w)" for f in forms)
    labels = {each: f"[recipient {at}]" for at, each in enumerate(_recipients(url), 1)}
    addresses = map(re.escape, sorted(labels, key=len, reverse=True))
    secret = re.compile("|".join([r"\w+://\S+", *addresses, *patterns]), re.IGNORECASE)
    return secret.sub(lambda found: labels.get(found[0].lower(), "[hidden]"), text)


ACTIONS: dict[str, Callable[..., object]] = {f.__name__: f for f in (validate, notify, request)}


def main(action: str) -> int:
    signal.alarm(LIFETIME_S)  # The daemon may die before its own deadline for this process.
    if (direct := urllib.request.getproxies().get("no", "")) != "*":
        os.environ["no_proxy"] = f"localhost,127.0.0.1,::1,{direct}"
    logging.getLogger("apprise").addHandler(complaints := Complaints())
    logging.getLogger("apprise").setLevel(logging.DEBUG)
    _trust_system_store()
    tls_clients.apply_to_libraries()
    parameters = json.load(sys.stdin.buffer)
    try:
        ACTIONS[action](**parameters)
    except Misspelled as error:
        print(error)
        return 1
    except Exception as error:  # A traceback could show the URL.
        reason = ": ".join(complaints.lines[:2]) or str(error) or type(error).__name__
        print(" ".join(without_url(reason, parameters["url"]).split())[:REASON_CHARS_MAX])
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
