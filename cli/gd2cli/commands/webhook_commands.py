"""gd2 webhook: manage the URLs that the pool's events are sent to."""

import sys

from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, WordError
lazy from gd2cli.session import Session

CA_CHARS_MAX = 1 << 19


def add(session: Session, words: Parsed) -> None:
    answer = session.write("POST", "events", "webhook", body=body_of(words))
    session.show(answer, lambda _: f"webhook add: success: {words.name(0)}")


def remove(session: Session, words: Parsed) -> None:
    answer = session.write("DELETE", "events", "webhook", body={"url": words.name(0)})
    session.show(answer, lambda _: f"webhook remove: success: {words.name(0)}")


def list_all(session: Session, words: Parsed) -> None:
    session.show(session.get("events", "webhook"), lambda urls: "\n".join(urls))


def test(session: Session, words: Parsed) -> None:
    answer = session.write("POST", "events", "webhook", "test", body=body_of(words))
    session.show(answer, lambda _: f"webhook test: success: {words.name(0)} accepted an event")


def body_of(words: Parsed) -> dict[str, str]:
    given = {name: words.text(name) for name in ("token", "secret")}
    given |= {name: read_line(name) for name, value in given.items() if value == "-"}
    if file := words.text("ca"):
        given["ca"] = read_certificates(file)
    return {"url": words.name(0), **{name: value for name, value in given.items() if value}}


def read_certificates(file: str) -> str:
    try:
        with open(file, encoding="utf-8-sig", errors="replace") as stream:
            text = stream.read(CA_CHARS_MAX)
    except OSError as error:
        raise WordError(
            f"cannot read the certificate file {file}: {error.strerror}; check the path and its "
            "permissions"
        ) from None
    if "BEGIN CERTIFICATE" not in text or "PRIVATE KEY" in text:
        raise WordError(f"{file} must contain certificates in PEM format, and no private key")
    return text


def read_line(name: str) -> str:
    if line := (sys.stdin.readline() if sys.stdin else "").removeprefix("\ufeff").strip():
        return line
    raise WordError(f"`{name} -` reads the value from standard input, but the input was empty")


HOW = (
    "Each event is sent as a POST request in glustereventsd's JSON format. With secret, the "
    "Authorization header carries a token that is signed (HS256) with that secret. With token, "
    "it carries the given token unchanged. Pass - as either value to read it from standard "
    "input, which keeps it out of the process list. With ca, an HTTPS receiver is verified with "
    "the certificates in FILE instead of the system's."
)
USAGE = Grammar(
    "URL [secret SECRET | token TOKEN] [ca FILE]",
    names=("URL",),
    words=(
        Word(
            "secret",
            "text",
            help="Sign each request with this secret. Use - to read it from standard input.",
        ),
        Word("token", "text", help="Send this bearer token. Use - to read it from standard input."),
        Word("ca", "text", help="Verify an HTTPS receiver with these CA certificates."),
    ),
)
COMMANDS = {
    "add": Spec(
        USAGE,
        "Send the pool's events to a URL from now on. Events are delivered in order and retried "
        "until the receiver accepts or rejects them.\n\n"
        f"{HOW}",
        add,
        examples=("gd2 webhook add https://alerts.example.com/gluster secret - < secret.txt",),
    ),
    "remove": Spec(
        Grammar("URL", names=("URL",)),
        "Stop sending events to a URL.",
        remove,
        examples=("gd2 webhook remove https://alerts.example.com/gluster",),
    ),
    "list": Spec(
        Grammar(""),
        "List the URLs that events are sent to.",
        list_all,
        examples=("gd2 webhook list",),
    ),
    "test": Spec(
        USAGE,
        "Send a test event to a URL from the peer that receives this command. If the URL was "
        f"added before, its stored CA and credentials apply unless you give others.\n\n{HOW}",
        test,
        examples=("gd2 webhook test https://alerts.example.com/gluster",),
    ),
}
