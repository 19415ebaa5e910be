"""gd2 user: manage who may use the REST API, gd2 and the dashboard, and with which role."""

from typing import Any

from gd2cli.output.tables import table
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, WordError, one_of
lazy from gd2cli.session import Session

SECRET_LINE = 2
"""Scripts that were written for earlier releases read the secret from this line."""
ROLES = ("admin", "operator", "viewer")


def add(session: Session, words: Parsed) -> None:
    role = one_of(words.text("role"), ROLES, "role")
    body = {"name": words.name(0), "role": role, "volume": words.text("volume")}
    session.show_secret(
        session.write("POST", "users", body=body), "secret", with_secret, on_line=SECRET_LINE
    )


def edit(session: Session, words: Parsed) -> None:
    body = {}
    if words.text("role"):
        body["role"] = one_of(words.text("role"), ROLES, "role")
    if volume := words.text("volume"):
        body["volume"] = "" if volume == "all" else volume
    if not body:
        raise WordError("no change was specified", "give a role, a volume or both")
    answer = session.write("POST", "users", words.name(0), body=body)
    session.show(answer, lambda _: f"user set: success: {words.name(0)}")


def renew(session: Session, words: Parsed) -> None:
    answer = session.write("POST", "users", words.name(0), "renew", body={})
    session.show_secret(answer, "secret", with_secret, on_line=SECRET_LINE)


def remove(session: Session, words: Parsed) -> None:
    answer = session.write("DELETE", "users", words.name(0))
    session.show(answer, lambda _: f"user remove: success: {words.name(0)}")


def list_all(session: Session, words: Parsed) -> None:
    heads = ["User", "Role", "Volume"]
    session.show(
        session.get("users"),
        lambda users: table(
            heads, [[u["name"], u["role"], u.get("volume") or "all"] for u in users], session.paint
        ),
    )


def with_secret(user: dict[str, Any]) -> str:
    where = f", for volume {user['volume']}" if user.get("volume") else ""
    return (
        f"{user['name']} has the role {user['role']}{where}. The secret is shown only "
        f"once.\nSave it in a file that only {user['name']} can read, and use "
        f"it with: gd2 --user {user['name']} --secret-file FILE ..."
    )


ROLES_HELP = (
    "A viewer can only read. An operator can also change volumes, but cannot delete them or "
    "detach peers. An admin can do everything. With volume, the user can see and change only "
    "that volume, and cannot add bricks to it or take snapshots of it."
)
NAME = Grammar("NAME", names=("NAME",))
COMMANDS = {
    "add": Spec(
        Grammar(
            "NAME role admin|operator|viewer [volume VOLUME]",
            names=("NAME",),
            words=(
                Word("role", "text", help="What the user may do."),
                Word("volume", "text", help="Restrict the user to this volume."),
            ),
        ),
        f"Create a user and print the user's secret.\n\n{ROLES_HELP}",
        add,
        examples=("gd2 user add ann role operator > ann.secret",),
    ),
    "set": Spec(
        Grammar(
            "NAME [role admin|operator|viewer] [volume VOLUME|all]",
            names=("NAME",),
            words=(
                Word("role", "text", help="The new role."),
                Word("volume", "text", help="The only volume that the user may see, or all."),
            ),
        ),
        "Change a user's role or volume. The user's secret and API tokens stay valid.\n\n"
        f"{ROLES_HELP} Use volume all to lift that restriction.",
        edit,
        examples=("gd2 user set ann role operator",),
    ),
    "list": Spec(
        Grammar(""),
        "List all users except the built-in user gd2.",
        list_all,
        examples=("gd2 user list",),
    ),
    "renew": Spec(
        NAME,
        "Issue a new secret for a user. The old secret and the user's API tokens stop working immediately.",
        renew,
        examples=("gd2 user renew ann > ann.secret",),
    ),
    "remove": Spec(
        NAME,
        "Remove a user and revoke the user's access.",
        remove,
        examples=("gd2 user remove ann",),
    ),
}
