"""gd2 client allow, remove and list: decide which machines may mount, and see which do."""

import time
from typing import Any

from gd2cli.output.tables import Paint, table
from gd2cli.problems import clean
from gd2cli.spec import Spec
from gd2cli.times import ago
from gd2cli.words import Grammar, Parsed, Word
lazy from gd2cli.session import Session
lazy from gd2raft.core.volumes.shared_storage import is_for_peers_only

MOUNT_LINES_MAX = 3
VOLUME = Word("volume", "text", help="Edit this volume's own list instead of the pool's.")


def allow(session: Session, words: Parsed) -> None:
    _edit(session, words, "allow")
    if session.settings.output != "table":
        return
    volume = words.text("volume")
    volumes = [session.get("volumes", volume).data] if volume else session.get("volumes").data
    names = [each["name"] for each in volumes if volume or _is_offered(each)]
    for name in names[:MOUNT_LINES_MAX]:
        print(f"mount it: {clean(session.get('volumes', name, 'mount-line').data['command'])}")
    if names[MOUNT_LINES_MAX:]:
        print("for other volumes: gd2 volume mount-line VOLUME")


def _is_offered(volume: dict[str, Any]) -> bool:
    """Return whether a machine on the pool's list can mount the volume now."""
    follows_pool = "auth.allow" not in volume["options"] and not is_for_peers_only(volume["name"])
    return follows_pool and volume["state"] == "Started"


def remove(session: Session, words: Parsed) -> None:
    _edit(session, words, "remove")


def _edit(session: Session, words: Parsed, verb: str) -> None:
    above = ("volumes", words.text("volume")) if words.text("volume") else ()
    body = {"addresses": [words.name(0), *words.rest]}
    answer = session.write("POST", *above, "clients", verb, body=body)
    session.show(answer, lambda edited: f"client {verb}: success: {_admitted(edited)}")


def _admitted(found: dict[str, Any]) -> str:
    owner = f"volume {found['volume']}" if found["volume"] else "the pool"
    source = " (the pool's list)" if found["volume"] and found["follows-pool"] else ""
    return f"{owner} admits {_entries(found['allowed'])}{source}"


def _entries(allowed: list[str]) -> str:
    if "*" in allowed:
        return f"every machine ({', '.join(allowed)})"
    return f"{', '.join(allowed)} and root on the peers" if allowed else "only root on the peers"


def list_clients(session: Session, words: Parsed) -> None:
    above = ("volumes", words.name(0)) if words.name(0) else ()
    session.report(*above, "clients", text=clients_text)


def clients_text(found: dict[str, Any], paint: Paint) -> str:
    now = time.time()
    admitted = _admitted(found)
    lines = [f"{admitted[0].upper()}{admitted[1:]}."]
    lines += [f"Volume {name} admits {_entries(own)}." for name, own in found["own-lists"].items()]
    parts = [_cleaned(lines)]
    rows = [
        [m["volume"], m["machine"], m["version"], ago(m["since"], now), m["server"] or "none"]
        for m in found["mounts"]
    ]
    heads = ["Volume", "Machine", "Version", "Connected", "Server"]
    parts.append(table(heads, rows, paint) if rows else "Nothing is mounted.")
    if found["refused"]:
        lines = ["Refused in the last hour:"]
        for each in found["refused"]:
            when = ago(each["at"], now)
            lines.append(f"  {each['address']}, volume {each['volume']}, {when}: {each['why']}")
            lines.append(f"    {each['command']}")
        parts.append(_cleaned(lines))
    if found["incomplete"]:
        peers = clean(", ".join(found["incomplete"]))
        parts.append(
            f"Mounts may be missing, because these peers or bricks did not answer: {peers}"
        )
    return "\n\n".join(parts)


def _cleaned(lines: list[str]) -> str:
    return "\n".join(
        " " * (len(line) - len(line.lstrip())) + clean(line.lstrip()) for line in lines
    )


EDITING = Grammar(
    "ADDRESS|NETWORK... [volume VOLUME]", names=("ADDRESS",), words=(VOLUME,), rest="ADDRESS"
)


COMMANDS = {
    "allow": Spec(
        EDITING,
        "Let machines mount the volumes, and print the command for that.\n\n"
        "Every user of an admitted machine can reach the files, and its root can change all of "
        "them. Root on a peer needs no entry. The pool's list applies to every volume without "
        "auth.allow. A volume's first own entry starts a list that also has the pool's entries.",
        allow,
        examples=("gd2 client allow 192.0.2.0/24", "gd2 client allow 192.0.2.7 volume data"),
    ),
    "remove": Spec(
        EDITING,
        "Remove entries from a list of clients.\n\n"
        "The command is refused if it would end a running mount, unless you add accept-mounts.",
        remove,
        examples=("gd2 client remove 192.0.2.7 volume data", "gd2 client remove '*'"),
    ),
    "list": Spec(
        Grammar("[VOLUME]", optional=("VOLUME",)),
        "Show who may mount, every mount, and the machines that were refused in the last hour.\n\n"
        "Each refused machine is shown with the command that admits it.",
        list_clients,
        examples=("gd2 client list", "gd2 client list data"),
    ),
}
