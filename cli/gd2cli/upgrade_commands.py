"""gd2 cluster upgrade: show each peer's version, and hold or finish an upgrade."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from gd2cli.problems import clean
from gd2cli.spec import Spec
from gd2cli.tables import Paint
from gd2cli.words import Grammar, Parsed, WordError

if TYPE_CHECKING:
    from gd2cli.session import Session

MODES = ("auto", "hold", "finish")
UNKNOWN = "Versions:  not known to the peer that was asked; ask one that is upgraded (--endpoints)"


def upgrade(session: Session, words: Parsed) -> None:
    if mode := words.name(0):
        if mode not in MODES:
            raise WordError(f"unknown word {mode!r}", f"it could be {', '.join(MODES)}")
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
        lines.append("Upgrade:   the next one will be held: gd2 cluster upgrade auto")
    return lines


def few(names: list[str]) -> str:
    return ", ".join(names[:5]) + (f" and {len(names) - 5} more" if names[5:] else "")


COMMANDS = {
    "upgrade": Spec(
        Grammar("[auto|hold|finish]", optional=("auto|hold|finish",)),
        "Show which version each peer runs and what the pool waits for. What only new versions understand is used a minute after all peers have it; "
        "until then a peer can go back to the old version. hold: not before finish is said; finish: as soon as all peers have it.",
        upgrade,
    )
}
