"""gd2 token: manage the API tokens that programs such as curl and Prometheus send."""

import hashlib
from typing import Any

from gd2cli.output.tables import table
from gd2cli.spec import Spec
from gd2cli.times import parse_duration
from gd2cli.transport.token import API_TOKEN
from gd2cli.words import Grammar, Parsed, Word
lazy from gd2cli.session import Session

ID_DIGITS = 12


def create(session: Session, words: Parsed) -> None:
    body: dict[str, Any] = {"user": words.name(0), "description": words.text("description")}
    if words.text("expires"):
        body["lifetime"] = parse_duration("expires", words.text("expires"))
    session.show_secret(session.write("POST", "tokens", body=body), "token", explained)


def explained(token: dict[str, Any]) -> str:
    return (
        f"Token {token['id']} belongs to {token['user']} and expires on {_time(token['expires'])}. "
        "It is shown only once.\nSend it over HTTPS in the header `Authorization: Bearer TOKEN`."
    )


def list_all(session: Session, words: Parsed) -> None:
    def text(tokens: list[dict[str, Any]]) -> str:
        rows = [
            [t["id"], t["user"], _time(t["created"]), _expiry(t), t["description"]]
            for t in sorted(tokens, key=lambda t: (t["user"], t["created"]))
        ]
        heads = ["Id", "User", "Created", "Expires", "Description"]
        return table(heads, rows, session.paint) if rows else "There are no API tokens."

    session.show(session.get("tokens"), text)


def revoke(session: Session, words: Parsed) -> None:
    token_id = words.name(0)
    if token_id.startswith(API_TOKEN):  # The token itself must not appear in a path or a log.
        token_id = hashlib.sha256(token_id.encode()).hexdigest()[:ID_DIGITS]
    answer = session.write("DELETE", "tokens", token_id)
    session.show(answer, lambda _: f"token revoke: success: {token_id}")


def _expiry(token: dict[str, Any]) -> str:
    return _time(token["expires"]) + (" (expired)" if token["expired"] else "")


def _time(timestamp: str) -> str:
    return f"{timestamp[:10]} {timestamp[11:16]} UTC"


COMMANDS = {
    "create": Spec(
        Grammar(
            "USER [expires DURATION] [description TEXT]",
            names=("USER",),
            words=(
                Word("expires", "text", help="Lifetime, such as 12h or 365d. The default is 90d."),
                Word("description", "text", help="A note that `gd2 token list` shows."),
            ),
        ),
        "Create an API token with the permissions of a user, and print it.\n\n"
        "The token works until it expires or is revoked, or until the user is renewed or removed.",
        create,
        examples=("gd2 token create monitor expires 365d > monitor.token",),
    ),
    "list": Spec(Grammar(""), "List all API tokens.", list_all, examples=("gd2 token list",)),
    "revoke": Spec(
        Grammar("ID", names=("ID",)),
        "Revoke an API token. Give its id from `gd2 token list`, or the token itself.",
        revoke,
        examples=("gd2 token revoke 3f9a1c0b72de",),
    ),
}
