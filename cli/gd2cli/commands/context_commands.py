"""gd2 login and gd2 context: save a pool's address and credentials, and choose among pools."""

import getpass
import sys
import tempfile
from pathlib import Path
from typing import Any

from gd2cli import contexts
from gd2cli.contexts import LOCAL, Context
from gd2cli.output.tables import table
from gd2cli.problems import NoPeerAnswered, Problem
from gd2cli.session import read_answer
from gd2cli.settings import DEFAULT_ENDPOINT, DEFAULT_SECRET_FILE, Settings
from gd2cli.spec import Spec
from gd2cli.transport import to_https
from gd2cli.transport.client import Client
from gd2cli.transport.wire import NoAnswer
from gd2cli.words import Grammar, Parsed, WordError
lazy from gd2cli.session import Session

POOL_SECRET = (
    "this context contains the pool's secret, which changes whenever a peer is detached; a user "
    "from `gd2 user add` keeps working"
)


def login(session: Session, words: Parsed) -> None:
    name = words.name(0) or "default"
    if name == LOCAL:
        raise WordError("the context `local` is built in; choose another name")
    contexts.check_name(name)
    settings = _completed(session.settings)
    user, ca = _verified(settings)
    urls = tuple(endpoint.url for endpoint in settings.endpoints)
    contexts.save(Context(name, urls, user["name"], settings.tls.insecure), settings.secret, ca)
    contexts.use(name)
    if user["name"] == "gd2":
        session.warn((POOL_SECRET,))
    session.show_data(
        {"context": name, "endpoints": list(urls), "user": user["name"], "role": user["role"]},
        lambda _: f"Logged in as {user['name']} ({user['role']}). Commands now use context {name}.",
    )


def _completed(settings: Settings) -> Settings:
    """Choose HTTPS unless an endpoint names its scheme, and ask for a secret that is missing."""
    endpoints = (
        each if each.typed else each._replace(scheme="https", fallback=False)
        for each in settings.endpoints
    )
    settings = settings._replace(endpoints=tuple(dict.fromkeys(endpoints)), socket="")
    of_the_pool = settings.secret_source == DEFAULT_SECRET_FILE
    if settings.secret and not (of_the_pool and settings.user != "gd2"):
        return settings
    if sys.stdin is not None and sys.stdin.isatty():
        try:
            typed = getpass.getpass(f"Secret of user {settings.user}, or an API token: ")
        except EOFError:
            raise KeyboardInterrupt from None
    else:
        typed = read_answer()
    source = "standard input" if typed.strip() else "none"
    return settings._replace(secret=typed.strip().encode(), secret_source=source, secret_file="")


def _verified(settings: Settings) -> tuple[dict[str, Any], bytes]:
    """Try the credentials, and return their user and the CA certificates to save."""
    try:
        user = _whoami(settings)
        return user, Path(settings.tls.cacert).read_bytes() if settings.tls.cacert else b""
    except Problem as problem:
        untrusted = isinstance(problem, NoPeerAnswered) and problem.untrusted
        if not untrusted or settings.tls.cacert or not (ca := _fetched_authority(settings)):
            raise
    with tempfile.NamedTemporaryFile() as file:
        file.write(ca)
        file.flush()
        return _whoami(settings._replace(tls=settings.tls._replace(cacert=file.name))), ca


def _whoami(settings: Settings) -> dict[str, Any]:
    return dict(Client(settings).get("whoami").data)


def _fetched_authority(settings: Settings) -> bytes:
    for endpoint in settings.endpoints if settings.user == "gd2" else ():
        try:
            if proved := to_https.proved_authority(endpoint, settings):
                return proved.encode()
        except NoAnswer, to_https.CredentialsRefused:
            continue
    return b""


def list_all(session: Session, words: Parsed) -> None:
    known = [Context(LOCAL, (DEFAULT_ENDPOINT,), "gd2"), *map(contexts.load, contexts.names())]
    current = contexts.current()
    session.show_data(
        [
            {"name": c.name, "current": c.name == current, "user": c.user}
            | {"endpoints": list(c.endpoints)}
            for c in known
        ],
        lambda found: table(
            ["Current", "Context", "User", "Endpoints"],
            [
                ["*" if c["current"] else "", c["name"], c["user"], ",".join(c["endpoints"])]
                for c in found
            ],
            session.paint,
        ),
    )


def use(session: Session, words: Parsed) -> None:
    name = words.name(0)
    if name != LOCAL:
        contexts.load(name)
    contexts.use(name)
    session.show_data({"context": name}, lambda _: f"Commands now use context {name}.")


def remove(session: Session, words: Parsed) -> None:
    name = words.name(0)
    if name == LOCAL:
        raise WordError("the context `local` is built in and cannot be removed")
    contexts.remove(name)
    session.show_data(
        {"context": contexts.current()},
        lambda now: f"Removed context {name}. Commands use context {now['context']}.",
    )


NAME = Grammar("CONTEXT", names=("CONTEXT",))
COMMANDS = {
    "login": Spec(
        Grammar("[NAME]", optional=("NAME",)),
        "Check your credentials, save them as the context NAME, and use that context from now on. "
        "The default name is `default`.\n\n"
        "The global options --endpoints, --cacert, --user and --secret-file say what to save. "
        "Without --secret-file, the command asks for your secret or API token. With the pool's "
        "own secret, it fetches the CA itself. Contexts are stored in ~/.config/gd2, readable "
        "only by you.",
        login,
        examples=("gd2 login prod --endpoints node1,node2,node3 --cacert ca.pem --user ann",),
        local=True,
    ),
    "list": Spec(
        Grammar(""),
        "List the saved contexts. The built-in context `local` is the daemon on this machine.",
        list_all,
        examples=("gd2 context list",),
        local=True,
    ),
    "use": Spec(
        NAME,
        "Select the context for later commands. The global option --context selects one for a "
        "single command.",
        use,
        examples=("gd2 context use prod", "gd2 context use local"),
        local=True,
    ),
    "remove": Spec(
        NAME,
        "Delete a context and its credentials from this machine. The credentials stay valid.",
        remove,
        examples=("gd2 context remove prod",),
        local=True,
    ),
}
