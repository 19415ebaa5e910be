"""gd2 share: serve directories of volumes over SMB."""

import getpass
import sys
from typing import Any

from gd2cli.output.tables import Paint, table
from gd2cli.output.wrapping import clean
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, WordError, encodable, flags, number, one_of
lazy from gd2cli.session import Session

NOT_SET_UP = "The pool is not set up for shares. Start with: gd2 share setup ADDRESS/PREFIX"
SWITCHES = {
    "read-only": "Refuse all changes.",
    "guests": "Admit anyone without a password.",
    "previous-versions": "Show the volume's activated snapshots in Windows.",
}
LIMITS = (
    Word("users", "text", help="Admit these share users and @groups, or `all`."),
    Word("readers", "text", help="Admit these users and @groups only to read, or `none`."),
    Word("writers", "text", help="Admit these to write, even if they are readers, or `none`."),
    Word("streams", "text", help="Store the streams of Windows and macOS. The default is `on`."),
    Word("networks", "text", help="Admit only clients in these networks, or `all`."),
    Word("comment", "text", help="Describe the share to clients, or `none`."),
)


def setup(session: Session, words: Parsed) -> None:
    body = {
        "addresses": _items(words.name(0)),
        "peers": _items(words.text("peers")) if words.text("peers") else [],
        "interface": words.text("interface"),
        "force": words.flag("force"),
    }
    session.show(
        session.write("POST", "smb", "setup", body=body),
        lambda _: "share setup: success\nNext: gd2 share user add NAME",
    )


def teardown(session: Session, words: Parsed) -> None:
    session.show(session.write("DELETE", "smb", "setup"), lambda _: "share teardown: success")


def add(session: Session, words: Parsed) -> None:
    place = {"name": words.name(0), "volume": words.name(1), "path": words.name(2) or "/"}
    switches = {name: words.flag(name) for name in SWITCHES}
    answer = session.write("POST", "smb", "shares", body=place | _limits(words) | switches)
    session.show(answer, lambda share: f"share add: success: {share['name']}")


def change(session: Session, words: Parsed) -> None:
    given = (name for name in SWITCHES if words.text(name))
    switches = {name: one_of(words.text(name), ("on", "off"), name) == "on" for name in given}
    if not (body := _limits(words) | switches):
        raise WordError("a setting is missing, such as `read-only on`")
    answer = session.write("POST", "smb", "shares", words.name(0), body=body)
    session.show(answer, lambda share: f"share set: success: {share['name']}")


def remove(session: Session, words: Parsed) -> None:
    session.confirm(
        f"The clients of share {words.name(0)} will be disconnected, and its lists of users and "
        "networks will be forgotten. Its files stay."
    )
    answer = session.write("DELETE", "smb", "shares", words.name(0))
    session.show(answer, lambda _: f"share remove: success: {words.name(0)}")


def user(session: Session, words: Parsed) -> None:
    action = one_of(words.name(0), ("add", "password", "remove", "list"), "action")
    name, uid = words.name(1), words.text("uid")
    if bool(name) == (action == "list"):
        raise WordError(f"unexpected word {name!r}" if name else "NAME is missing")
    if uid and action != "add":
        raise WordError("only `share user add` takes a uid")
    if action == "list":
        return session.report("smb", "users", text=_users)
    if action == "add":
        body = {"name": name, "uid": number(uid or "0", "a Unix id"), "password": _password(name)}
        answer = session.write("POST", "smb", "users", body=body)
    elif action == "password":
        path = ("smb", "users", name, "password")
        answer = session.write("POST", *path, body={"password": _password(name)})
    else:
        answer = session.write("DELETE", "smb", "users", name)
    return session.show(answer, lambda _: f"share user {action}: success: {name}")


def group(session: Session, words: Parsed) -> None:
    action = one_of(words.name(0), ("add", "set", "remove", "list"), "action")
    name, members, gid = words.name(1), words.name(2), words.text("gid")
    if bool(name) == (action == "list"):
        raise WordError(f"unexpected word {name!r}" if name else "NAME is missing")
    if action == ("remove" if members else "set"):
        raise WordError(f"unexpected word {members!r}" if members else "USERS is missing")
    if gid and action != "add":
        raise WordError("only `share group add` takes a gid")
    if action == "list":
        return session.report("smb", "groups", text=_groups)
    body = {"members": [] if members in ("", "none") else _items(members)}
    if action == "add":
        identity = {"name": name, "gid": number(gid or "0", "a Unix id")}
        answer = session.write("POST", "smb", "groups", body=identity | body)
    elif action == "set":
        answer = session.write("POST", "smb", "groups", name, body=body)
    else:
        answer = session.write("DELETE", "smb", "groups", name)
    return session.show(answer, lambda _: f"share group {action}: success: {name}")


def list_all(session: Session, words: Parsed) -> None:
    session.report("smb", "shares", text=_shares)


def status(session: Session, words: Parsed) -> None:
    session.report("smb", text=_status)


def _items(text: str) -> list[str]:
    if not all(items := [item.strip() for item in text.split(",")]):
        raise WordError(f"the list {text!r} has an empty item")
    return items


def _limits(words: Parsed) -> dict[str, Any]:
    lists = {name: words.text(name) for name in ("users", "networks") if words.text(name)}
    found: dict[str, Any] = {name: [] if t == "all" else _items(t) for name, t in lists.items()}
    for name in ("readers", "writers"):
        if text := words.text(name):
            found[name] = [] if text == "none" else _items("@all" if text == "all" else text)
    if streams := words.text("streams"):
        found["streams"] = one_of(streams, ("on", "off"), "streams") == "on"
    if comment := words.text("comment"):
        found["comment"] = "" if comment == "none" else comment
    return found


def _password(name: str) -> str:
    if sys.stdin and sys.stdin.isatty():
        typed = getpass.getpass(f"New password of {name}: ")
        if typed != getpass.getpass("Repeat it: "):
            raise WordError("the two passwords differ")
    else:
        typed = (sys.stdin.readline() if sys.stdin else "").removeprefix("\ufeff").rstrip("\r\n")
    if not typed or not encodable(typed):
        raise WordError("the password on standard input is empty or not UTF-8")
    return typed


def _users(found: Any, paint: Paint) -> str:
    rows = [[u["name"], str(u["uid"]), "set" if u["has-password"] else "missing"] for u in found]
    empty = "No share users. Add one: gd2 share user add NAME"
    return table(["Name", "Unix id", "Password"], rows, paint) if rows else empty


def _groups(found: Any, paint: Paint) -> str:
    rows = [[g["name"], g["unix-name"], str(g["gid"]), ",".join(g["members"])] for g in found]
    empty = "No share groups. Add one: gd2 share group add NAME USER,USER"
    return table(["Name", "Name in ACLs", "Unix id", "Members"], rows, paint) if rows else empty


def _admitted(share: Any) -> str:
    labels = {"users": "", "readers": "readers ", "writers": "writers "}
    lists = (label + ",".join(share[key]) for key, label in labels.items() if share.get(key))
    return "; ".join(lists) or "all"


def _shares(found: Any, paint: Paint) -> str:
    rows = [
        [
            *(share["name"], share["volume"], share["path"]),
            _admitted(share),
            ",".join(share["networks"]) or "all",
            ", ".join(name for name in (*SWITCHES, "streams") if share.get(name)),
            share["comment"],
        ]
        for share in found
    ]
    heads = ["Name", "Volume", "Path", "Users", "Networks", "Settings", "Comment"]
    empty = "No shares. Add one: gd2 share add NAME VOLUME PATH"
    return table(heads, rows, paint) if rows else empty


def _status(found: Any, paint: Paint) -> str:
    if not found["addresses"]:
        return NOT_SET_UP
    tables = {
        ("Address", "Peer"): [[a["address"], a["peer"] or "none"] for a in found["addresses"]],
        ("Peer", "State"): [
            [peer["name"], ": ".join(filter(None, (peer["state"], clean(peer["problem"]))))]
            for peer in found["peers"]
        ],
        ("Share", "State"): [[s["name"], s["problem"] or "available"] for s in found["shares"]],
        ("Client", "User", "Share", "Peer"): [
            [clean(client[key]) for key in ("address", "user", "share", "peer")]
            for client in found["clients"]
        ],
    }
    shown = [table(list(heads), rows, paint) for heads, rows in tables.items() if rows]
    return "\n\n".join(shown if found["clients"] else [*shown, "No clients are connected."])


COMMANDS = {
    "setup": Spec(
        Grammar(
            "ADDRESSES [peers PEERS] [interface NAME] [force]",
            names=("ADDRESSES",),
            words=(
                Word("peers", "text", help="The peers that serve. The default is all."),
                Word("interface", "text", help="The default is the one in the address's network."),
                Word(
                    "force",
                    help="Accept an address in use, or a cluster lock with under three copies.",
                ),
            ),
        ),
        "Serve SMB at floating addresses, which move to another peer when one fails.\n\n"
        "Give each as ADDRESS/PREFIX, and separate the items of a list with commas. Repeat the "
        "command to change the addresses or the peers, which disconnects all clients for a moment.",
        setup,
        examples=("gd2 share setup 192.0.2.50/24 peers node1,node2,node3",),
    ),
    "teardown": Spec(
        Grammar(""),
        "Stop serving SMB, and restore Samba's former configuration. No files are deleted.",
        teardown,
        examples=("gd2 share teardown",),
    ),
    "user": Spec(
        Grammar(
            "add NAME [uid N] | password NAME | remove NAME | list",
            names=("ACTION",),
            optional=("NAME",),
            words=(Word("uid", "text", help="The Unix id. The default is one above 70000."),),
        ),
        "Manage the users of shares, who have the same password and Unix id on every peer.\n\n"
        "The password is read from standard input, or requested at a terminal.",
        user,
        examples=("gd2 share user add ann < password.txt", "gd2 share user list"),
    ),
    "group": Spec(
        Grammar(
            "add NAME [USERS] [gid N] | set NAME USERS | remove NAME | list",
            names=("ACTION",),
            optional=("NAME", "USERS"),
            words=(Word("gid", "text", help="The Unix id. The default is one above 70000."),),
        ),
        "Manage groups of share users. A share lists a group as @NAME, and an ACL as smb-NAME.\n\n"
        "`set` replaces the members, and `none` removes them all. Users who join or leave a group "
        "are disconnected.",
        group,
        examples=("gd2 share group add staff ann,bob", "gd2 share group list"),
    ),
    "add": Spec(
        Grammar(
            "NAME VOLUME [PATH] [users USERS] [networks NETWORKS] [read-only] [guests] "
            "[readers USERS] [writers USERS] [previous-versions] [streams on|off] [comment TEXT]",
            names=("NAME", "VOLUME"),
            optional=("PATH",),
            words=(*LIMITS, *flags(SWITCHES)),
        ),
        "Share a directory of a volume, and wait until clients can connect.\n\n"
        "A share without `users`, `readers` and `writers` admits all share users. "
        "A missing directory is created. This turns the volume's write-behind off.",
        add,
        examples=(
            "gd2 share add office data /office users ann,bob previous-versions",
            "gd2 share add forms data /forms readers @staff writers ann",
        ),
    ),
    "set": Spec(
        Grammar(
            "NAME [users USERS] [networks NETWORKS] [read-only on|off] [guests on|off] "
            "[readers USERS] [writers USERS] [previous-versions on|off] [streams on|off] "
            "[comment TEXT]",
            names=("NAME",),
            words=(*LIMITS, *(Word(name, "text", help=text) for name, text in SWITCHES.items())),
        ),
        "Change the settings of a share. Users whose access changes are disconnected.",
        change,
        examples=("gd2 share set office users all read-only on",),
    ),
    "remove": Spec(
        Grammar("NAME", names=("NAME",)),
        "Stop sharing a directory, and disconnect its clients. No files are deleted.",
        remove,
        examples=("gd2 share remove office",),
    ),
    "list": Spec(Grammar(""), "List the shares.", list_all, examples=("gd2 share list",)),
    "status": Spec(
        Grammar(""),
        "Show which peer has each address, the state of the shares, and the connected clients.",
        status,
        examples=("gd2 share status",),
    ),
}
