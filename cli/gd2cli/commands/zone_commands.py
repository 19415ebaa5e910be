"""gd2 zone: show the groups of peers that can fail together."""

import sys
from typing import Any

from gd2cli.output.tables import Cell, Paint, size, table
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed
lazy from gd2cli.session import Session

HEADS = ["Zone", "Peers", "State", "Voters", "Bricks", "Free", "Its loss stops"]
NAMED_MAX = 3


def list_zones(session: Session, words: Parsed) -> None:
    answer = session.get("zones")
    session.show(answer, lambda zones: zone_table(zones, session.paint, stale=answer.stale))
    if not answer.data and session.settings.output == "table":
        print("No peer has a zone. Set one with `gd2 peer edit PEER zone ZONE`.", file=sys.stderr)


def zone_table(zones: list[dict[str, Any]], paint: Paint, *, stale: bool) -> str:
    rows = [
        [
            zone["name"],
            zone["peers"],
            _state(zone, stale=stale),
            zone["voters"],
            zone["bricks"],
            size(zone["free"]) if zone["size"] else "-",
            _losses(zone),
        ]
        for zone in zones
    ]
    return table(HEADS, rows, paint) if rows else ""


def _state(zone: dict[str, Any], *, stale: bool) -> Cell:
    """Summarize the zone's peers. A `stale` response cannot show that a peer is really offline."""
    offline = zone["peers"] - zone["online"]
    if zone["in-maintenance"] == zone["peers"]:
        return Cell("Maintenance", "warn")
    if offline and stale:
        return Cell("Unknown", "warn")
    if offline == zone["peers"]:
        return Cell("Offline", "bad")
    counts = {"offline": offline, "in maintenance": zone["in-maintenance"]}
    remarks = [f"{count} {state}" for state, count in counts.items() if count]
    return Cell(", ".join(remarks), "warn") if remarks else Cell("Online", "good")


def _losses(zone: dict[str, Any]) -> Cell:
    volumes = zone["needed-by"]
    names = ["the quorum"] if zone["needed-for-quorum"] else []
    names += volumes[:NAMED_MAX]
    if not names:
        return Cell("nothing", "good")
    more = f" and {len(volumes) - NAMED_MAX} more" if len(volumes) > NAMED_MAX else ""
    return Cell(", ".join(names) + more, "warn")


COMMANDS = {
    "list": Spec(
        Grammar(""),
        "List the zones with their peers, voters, bricks and the free space of their devices.\n\n"
        "A zone is a group of peers that can fail together, such as a rack. The last column names "
        "the volumes that clients cannot use without the zone. It ignores pending heals, so run "
        "`gd2 peer ok-to-stop zone ZONE` before you stop one.",
        list_zones,
        examples=("gd2 zone list",),
    ),
}
