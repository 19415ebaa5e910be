"""gd2 cluster upgrade: show each peer's version, and hold or finish an upgrade."""

from typing import Any

from gd2cli.output.tables import Paint
from gd2cli.problems import clean
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, WordError
lazy from gd2cli.session import Session

MODES = ("auto", "hold", "finish")
UNKNOWN = "Versions:  not known to the peer that answered; query an upgraded peer with --endpoints"


def upgrade(session: Session, words: Parsed) -> None:
    if mode := words.name(0):
        if mode not in MODES:
            raise WordError(f"unknown word {mode!r}", f"use one of {', '.join(MODES)}")
        session.write("POST", "cluster", "upgrade", body={"mode": mode})
    answer = session.get("cluster", "status")
    session.show(answer, lambda found: "\n".join(upgrade_lines(found, session.paint)) or UNKNOWN)


def upgrade_lines(cluster: dict[str, Any], paint: Paint, *, always: bool = True) -> list[str]:
    """Return lines with the peers' versions and anything that the upgrade is waiting for.

    Other commands also show these lines. If `always` is false, the result is empty when all peers
    run one version and nothing is pending. It is also empty for a 0.1 daemon, which does not report
    versions.
    """
    versions: dict[str, list[str]] = {}
    for peer in cluster.get("peers", []):
        versions.setdefault(str(peer.get("version", "")), []).append(str(peer["name"]))
    upgrade = cluster.get("upgrade")
    if not upgrade or "" in versions:
        return []
    text = ", ".join(
        f"{version} ({'all peers' if len(versions) == 1 else few(names)})"
        for version, names in sorted(versions.items())
    )
    if not always and len(versions) == 1 and not upgrade["waiting-for"]:
        return []
    lines = [f"Versions:  {clean(text)}"]
    if waiting := upgrade["waiting-for"]:
        lines.append(
            f"Upgrade:   {paint('warn', 'not finished')}, feature level "
            f"{upgrade['feature-level']} of {upgrade['newest']}: {clean('; '.join(waiting))}"
        )
    elif upgrade["mode"] == "hold":
        lines.append(
            "Upgrade:   the next upgrade will be held; to change that, run: gd2 cluster upgrade "
            "auto"
        )
    return lines


def few(names: list[str]) -> str:
    return ", ".join(names[:5]) + (f" and {len(names) - 5} more" if names[5:] else "")


COMMANDS = {
    "upgrade": Spec(
        Grammar("[auto|hold|finish]", optional=("auto|hold|finish",)),
        "Show the version of each peer and what an upgrade is waiting for.\n\n"
        "By default (auto), the pool enables the features of a new version one minute after all "
        "peers run it. Until then, a peer can be downgraded.\n\n"
        "With hold, the new features stay disabled until you run finish. With finish, they are "
        "enabled as soon as all peers run the new version.",
        upgrade,
        examples=("gd2 cluster upgrade", "gd2 cluster upgrade hold"),
    )
}
