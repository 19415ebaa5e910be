"""Commands for TLS between clients and bricks, client certificates, and key rotation."""

import contextlib
import os
import time
from pathlib import Path
from typing import Any

from gd2cli.output.progress import Bar
from gd2cli.output.tables import table
from gd2cli.problems import Problem
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, one_of
from gd2raft.core.volumes.shared_storage import is_for_peers_only
lazy from gd2cli.session import Session

HEALED_S = 3600.0
STARTS_S = 60.0
CLIENTS_S = 60.0
LOOK_EVERY_S = 1.0
QUOTA_RETRY_S = 10.0
"""A brick repeats a request that the quota daemon has missed every five seconds."""


def tls(session: Session, words: Parsed) -> None:
    volume, wanted = words.name(0), one_of(words.name(1), ("on", "off", "status"), "word")
    if wanted != "status":
        with Bar(quiet=True) as bar:
            change(session, volume, wanted, bar, force=words.flag("force"))
    session.show(session.get("volumes", volume, "tls"), lambda found: shown(volume, found, session))


def change(session: Session, volume: str, wanted: str, bar: Bar, *, force: bool) -> None:
    """Switch the bricks one after another. If the command is repeated, it resumes where it was."""
    info = session.get("volumes", volume).data
    serves = info["state"] == "Started" and info["type"] != "Distribute"
    connected = [each for each in clients(session, volume) if each is not None] if serves else []
    users, joining = with_all(connected), with_some(connected)
    if joining and session.get("volumes", volume, "tls").data["tls"] == "changing":
        joining = set()  # They may lack the switched bricks until the change is reverted.
    users |= joining
    if wanted == "on":
        session.confirm(
            f"Machines that mount {volume} need a certificate first (gd2 client certificate NAME)"
            + (f": {', '.join(sorted(users))}." if users else ".")
        )
    dispersed = "Disperse" in info["type"]
    if serves:
        wait_healed(session, volume, dispersed=dispersed, down_s=LOOK_EVERY_S)
    if not force and (missing := lacking_bricks(session, volume, joining)):
        raise Problem(
            f"these clients are not connected to all bricks: {', '.join(sorted(missing))}",
            hint="they could lose the volume while a brick restarts. Follow `gd2 health`, or add "
            "`force` to continue without them",
        )
    body = {"tls": wanted, **({"force": True} if force else {})}
    while True:
        session.write("POST", "volumes", volume, "tls", body=body)
        if (state := session.get("volumes", volume, "tls").data)["tls"] == wanted:
            return
        done, total = sum(b["tls"] == wanted for b in state["bricks"]), len(state["bricks"])
        bar.show(f"{done} of {total} bricks switched, waiting for self-heal", done / total)
        if info.get("options", {}).get("features.quota") == "on":
            # Each step restarts the quota daemon. A call that waits for it stays in the client's
            # previous graph, which has only the bricks that the next step restarts.
            time.sleep(QUOTA_RETRY_S)
        # Check clients first, because writes that bypass the switched bricks would never finish
        # healing.
        check_clients(session, volume, set() if force else users, wanted)
        wait_healed(session, volume, dispersed=dispersed)


def wait_healed(
    session: Session, volume: str, *, dispersed: bool, down_s: float = STARTS_S
) -> None:
    """Wait until the volume is healed, or raise Problem on timeout.

    The wait also ends once a brick has been down for `down_s`. The next request then reports why.
    """
    whole_at = time.monotonic()
    end = whole_at + HEALED_S
    while time.monotonic() < end:
        bricks = session.get("volumes", volume, "bricks").data
        if all(b["online"] for b in bricks):
            if is_healed(session, volume, dispersed=dispersed):
                return
            with contextlib.suppress(Problem):  # Otherwise self-heal runs only every ten minutes.
                session.client.write("POST", "volumes", volume, "heal")
            whole_at = time.monotonic()
        elif time.monotonic() > whole_at + down_s:
            return
        time.sleep(LOOK_EVERY_S)
    raise Problem(
        f"bricks of {volume} are not healed yet, so the TLS change was paused",
        hint="check `gd2 health`, then run the same command again to resume",
    )


def is_healed(session: Session, volume: str, *, dispersed: bool) -> bool:
    """Return whether no heals are pending.

    The cheap heal count is tried first. On a dispersed volume it includes files that are being
    written, so the full heal info decides there.
    """
    if not any(c.get("entries") for c in session.get("volumes", volume, "heal-count").data):
        return True
    return dispersed and all(
        brick["total-entries"] == 0 for brick in session.get("volumes", volume, "heal-info").data
    )


def check_clients(session: Session, volume: str, users: set[str], wanted: str) -> None:
    """Raise Problem unless all clients reconnect to the switched bricks in time."""
    if missing := lacking_bricks(session, volume, users):
        raise Problem(
            "these clients have not connected to the bricks that were switched: "
            f"{', '.join(sorted(missing))}",
            hint="they can reach only the other bricks, so their writes may fail. Give them "
            "a certificate, or remount if they already have one or need none, then run the "
            f"same command again. To revert instead, run: gd2 volume tls {volume} "
            f"{'off' if wanted == 'on' else 'on'}",
        )


def lacking_bricks(session: Session, volume: str, users: set[str]) -> set[str]:
    """Wait for these machines to connect to all bricks, and return those that do not in time."""
    end = time.monotonic() + CLIENTS_S
    while users:
        found = clients(session, volume)
        known = [each for each in found if each is not None]
        missing = users & with_some(known) if known == found else users
        if not missing or time.monotonic() > end:
            return missing
        time.sleep(LOOK_EVERY_S)
    return set()


def clients(session: Session, volume: str) -> list[set[str] | None]:
    """Return the client machines of each brick, or None for a brick that has not answered."""
    found: list[set[str] | None] = []
    for brick in session.get("volumes", volume, "status", "clients").data:
        using = (c for c in (brick.get("details") or {}).get("client", []) if not c.get("service"))
        found.append(
            None if brick.get("error") else {c["hostname"].rpartition(":")[0] for c in using}
        )
    return found


def with_all(clients: list[set[str]]) -> set[str]:
    return set.intersection(*clients) if clients else set()


def with_some(clients: list[set[str]]) -> set[str]:
    """Return the machines that are connected to only some of the bricks.

    A machine with no connections has unmounted the volume and is not waited for.

    >>> with_some([{"whole"}, {"whole", "lost"}, {"whole", "lost"}])
    {'lost'}
    """
    return set().union(*clients) - with_all(clients)


def shown(volume: str, found: dict[str, Any], session: Session) -> str:
    whose = {"pool": ", with certificates of the pool", "own": ", with certificates of your own"}
    lines = [f"{volume}: TLS is {found['tls']}{whose.get(found['certificates'], '')}"]
    if found["tls"] == "changing":
        rows = [[f"{b['host']}:{b['path']}", b["tls"]] for b in found["bricks"]]
        lines += [table(["Brick", "TLS"], rows, session.paint)]
    return "\n".join(lines)


FILES = {"certificate": "glusterfs.pem", "key": "glusterfs.key", "authority": "glusterfs.ca"}


def certificate(session: Session, words: Parsed) -> None:
    name = words.name(0)
    directory = Path(words.text("folder") or name)
    if there := [file for file in FILES.values() if (directory / file).exists()]:
        raise Problem(
            f"{directory / there[0]} already exists",
            hint="remove the old files, or choose another directory: gd2 client certificate "
            f"{name} folder NEW",
        )
    made = session.write("POST", "clients", "certificate", body={"name": name}).data
    try:
        directory.mkdir(parents=True, exist_ok=True)
        for part, file in FILES.items():
            flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL
            with open(os.open(directory / file, flags, 0o600), "w") as out:
                out.write(made[part])
    except OSError as error:
        raise Problem(
            f"cannot write {error.filename}: {error.strerror}; choose a directory that is "
            "writable and has free space"
        ) from None
    session.show_data(
        {"name": name, "folder": str(directory)},
        lambda _: (
            f"{', '.join(FILES.values())} were written to {directory}. Copy them to GlusterFS's "
            f"certificate directory on {name},\nwhich is /usr/lib/ssl on Debian 12, /etc/ssl "
            "on Debian 13, and usually /etc/pki/tls on RHEL\n(use all if in doubt). Make them readable only by root."
        ),
    )


def rekey_volume(session: Session, words: Parsed) -> None:
    volume = words.name(0)
    if body := words.given("force"):
        session.confirm(
            f"All peers will mount {volume} again, which drops its locks and interrupts SMB shares."
            if is_for_peers_only(volume)
            else f"Mounts of {volume} on peers that are not listed in auth.allow will stop working."
        )
    answer = session.write("POST", "volumes", volume, "rekey", body=body)
    session.show(answer, lambda _: f"volume rekey: success: {volume}")


def rekey_clients(session: Session, words: Parsed) -> None:
    action = one_of(words.name(0), ("start", "commit"), "word")
    headline = f"client rekey {action}: success"
    if action == "commit":
        session.confirm(
            "A machine that has not installed its new certificate files will be unable to "
            "reconnect to the bricks."
        )
    else:
        headline += (
            "\nGive each machine new certificate files (gd2 client certificate NAME folder NEW), "
            "then run: gd2 client rekey commit"
        )
    body = {"action": action, "force": words.flag("force")}
    session.show(session.write("POST", "clients", "rekey", body=body), lambda _: headline)


def rekey_pool(session: Session, words: Parsed) -> None:
    session.confirm(
        "The pool's secret will be rotated, and existing copies of it will stop working."
    )
    answer = session.write("POST", "cluster", "rekey", body={})
    session.show(answer, lambda _: "cluster rekey: success")


COMMANDS = {
    "rekey-volume": Spec(
        Grammar(
            "VOLUME [force]",
            names=("VOLUME",),
            words=(
                Word(
                    "force",
                    help="Rotate even if a peer is offline or a peer's mount needs the old password.",
                ),
            ),
        ),
        "Rotate the volume's internal password while the volume is running. Peers use this "
        "password to access each other's bricks, and detaching a peer rotates it automatically.\n\n"
        "With force, the password is rotated even if a peer is offline or a mount on a peer "
        "needs the old password. Shared storage is never rotated automatically. It needs force, "
        "which also remounts it on all peers.",
        rekey_volume,
        examples=("gd2 volume rekey data",),
    ),
    "rekey-clients": Spec(
        Grammar(
            "start|commit [force]",
            names=("start|commit",),
            words=(
                Word(
                    "force", help="With commit, lock out the machines that have no new certificate."
                ),
            ),
        ),
        "Replace the certificates of all client machines while they stay mounted.\n\n"
        "Run start, give each machine new files from `gd2 client certificate`, and then run "
        "commit. With force, commit locks out the machines that have no new certificate.",
        rekey_clients,
        examples=("gd2 client rekey start",),
    ),
    "rekey-pool": Spec(
        Grammar(""),
        "Rotate the pool's secret, as a detach does.\n\n"
        "Use this command if a copy of the secret has leaked. Peers and users keep working.",
        rekey_pool,
        examples=("gd2 cluster rekey",),
    ),
    "tls": Spec(
        Grammar(
            "VOLUME on|off|status [force] [--wait]",
            names=("VOLUME", "on|off|status"),
            words=(
                Word("force", help="Continue even if some clients do not reconnect."),
                Word(
                    "wait",
                    flag_only=True,
                    help="Wait until every brick is switched. This is the default.",
                ),
            ),
        ),
        "Turn TLS between bricks and clients on or off, using certificates that the pool "
        "issues.\n\n"
        "A volume with redundancy is switched brick by brick while clients keep writing. Any "
        "other volume must be stopped first. If the command is interrupted, run it again to "
        "resume.\n\n"
        "With force, the switch continues even if some clients do not reconnect to the switched "
        "bricks.",
        tls,
        examples=("gd2 volume tls data on --wait",),
    ),
    "certificate": Spec(
        Grammar(
            "NAME [folder FOLDER]",
            names=("NAME",),
            words=(
                Word("folder", "text", help="The directory for the files. The default is ./NAME."),
            ),
        ),
        "Create the three certificate files that a machine needs to mount volumes that use "
        "TLS.\n\n"
        "The files are written to ./NAME, or to the directory that you specify. NAME can be "
        "listed in the option auth.ssl-allow.",
        certificate,
        examples=("gd2 client certificate app1",),
    ),
}
