"""gd2 volume diagnose: say what limits the speed of a volume, and what to do about it."""

from typing import Any

from gd2cli.output.tables import Cell, Paint, size, table
from gd2cli.output.wrapping import wrapped
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word
lazy from gd2cli.session import Session

STYLES = {"normal": "good", "slow": "bad"}
KINDS = {"smb-user": " (SMB user)", "service": " (service)"}
ROWS_MAX = 12


def diagnose(session: Session, words: Parsed) -> None:
    query = {"seconds": str(words.count("seconds"))} if "seconds" in words.values else {}
    answer = session.get("volumes", words.name(0), "diagnose", query=query)
    session.show(answer, lambda found: _text(found, session.paint))


def _text(found: Any, paint: Paint) -> str:
    def prose(text: str, first: str = "") -> str:
        return "\n".join(wrapped(text, first, " " * len(first), paint.prose_columns))

    def listing(heads: list[str], rows: list[list[str]]) -> str:
        more = f"\n--json lists all {len(rows)}." if len(rows) > ROWS_MAX else ""
        return table(heads, rows[:ROWS_MAX], paint) + more if rows else ""

    causes = enumerate(found["causes"], 1)
    bricks = sorted(found["bricks"], key=lambda brick: brick["state"] != "slow")
    parts = [
        prose(found["summary"]),
        *(f"{prose(each['what'], f'{n}. ')}\n{prose(each['do'], '   ')}" for n, each in causes),
        *map(prose, found["notes"] + found["unknown"]),
        listing(["Brick", "State", "Calls/s", "Per call", "Disk wait"], [*map(_brick, bricks)]),
        listing(["Link", "State", "Round trip", "Loss", "Capacity"], [*map(_link, found["links"])]),
        listing(
            ["Client", "Load", "Writes", "Reads", "Requests/s"], [*map(_client, found["clients"])]
        ),
    ]
    return "\n\n".join(filter(None, parts))


def _figure(value: float | None, form: str) -> str:
    return "unknown" if value is None else form.format(value)


def _brick(brick: Any) -> list[str]:
    return [
        brick["name"],
        Cell(brick["state"], STYLES.get(brick["state"], "")),
        _figure(brick["calls-s"], "{:,.0f}"),
        _figure(brick["latency-ms"], "{:.2f} ms"),
        _figure(brick["disk-wait"], "{:.0%}"),
    ]


def _link(link: Any) -> list[str]:
    return [
        " - ".join(link["ends"]),
        Cell(link["state"], STYLES.get(link["state"], "")),
        _figure(link["delay-ms"], "{:.2f} ms"),
        _figure(link["loss"], "{:.1%}"),
        _figure(link["mbit-s"], "{:,.1f} Mbit/s" if link["limited"] else "over {:,.0f} Mbit/s"),
    ]


def _client(client: Any) -> list[str]:
    return [
        client["name"] + KINDS.get(client["kind"], ""),
        f"{client['share']:.0%}",
        f"{size(client['write-bytes-s'])}/s",
        f"{size(client['read-bytes-s'])}/s",
        f"{client['requests-s']:,}",
    ]


SECONDS = Word("seconds", "count", flag_only=True, help="Watch for 3 to 15 seconds instead of 5.")
COMMANDS = {
    "diagnose": Spec(
        Grammar("VOLUME [--seconds COUNT]", names=("VOLUME",), words=(SECONDS,)),
        "Watch a volume for a few seconds, and say what limits its speed.\n\n"
        "Run it while the volume is slow. It compares each brick and each network link with its "
        "partners, ranks the clients, and recognizes background work and small files. It needs no "
        "preparation and changes no option.",
        diagnose,
        examples=("gd2 volume diagnose data", "gd2 volume diagnose data --seconds 15 --json"),
    )
}
