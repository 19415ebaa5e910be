"""gd2 volume heal: list pending heals, start self-heal and resolve split-brain."""

from collections.abc import Callable
from functools import partial
from typing import Any

from gd2cli.commands.waiting import WAIT, check_waitable, until_answered, until_healed
from gd2cli.output.tables import Cell, Paint, table
from gd2cli.output.volume_text import begun_text, brick_name
from gd2cli.output.wrapping import clean_lines
from gd2cli.problems import clean
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, WordError, check_word
lazy from gd2cli.commands.repair_commands import brick_of
lazy from gd2cli.session import Session

USAGE = (
    "VOLUME [--wait | full | enable | disable | granular-entry-heal enable|disable | info "
    "[summary|split-brain] | statistics heal-count | "
    "split-brain bigger-file FILE | latest-mtime FILE | source-brick BRICK [FILE]]"
)
SHD = {"Disperse": "cluster.disperse-self-heal-daemon", "Replicate": "cluster.self-heal-daemon"}
INFOS = {"": "info", "summary": "info-summary", "split-brain": "split-brain-info"}
MARKS = {"split-brain": "Is in split-brain", "possibly-healing": "Possibly undergoing heal"}


def heal(session: Session, words: Parsed) -> None:
    name, rest = words.name(0), list(words.rest)
    check_waitable(words, not rest, "a plain `volume heal VOLUME`")
    if words.flag("wait"):
        session.show(until_healed(session, name), lambda _: f"volume heal: {name}: fully healed")
        return
    first = rest.pop(0) if rest else ""
    ACTIONS[check_word(first, ACTIONS, USAGE)](session, name, rest)


def nothing_more(rest: list[str]) -> None:
    if rest:
        raise WordError(f"unexpected word {rest[0]!r}", USAGE)


def begin(kind: str, session: Session, name: str, rest: list[str]) -> None:
    nothing_more(rest)
    answer = session.write("POST", "volumes", name, "heal", query={"type": kind})
    advice = f"check the progress with: gd2 volume heal {name} info summary"
    session.show(answer, lambda done: begun_text(f"volume heal: {name}: {kind} heal", done, advice))


def switch(value: str, session: Session, name: str, rest: list[str]) -> None:
    nothing_more(rest)
    kind = session.get("volumes", name).data["type"].rpartition("-")[2]
    option = SHD.get(kind, SHD["Replicate"])
    answer = session.write(
        "POST",
        "volumes",
        name,
        "options",
        body={"options": {option: value}},
    )
    session.show(answer, lambda _: f"volume heal: {name}: {option} is {value}")


def granular(session: Session, name: str, rest: list[str]) -> None:
    if len(rest) != 1 or rest[0] not in ("enable", "disable"):
        raise WordError("enable or disable is missing", USAGE)
    answer = session.write(
        "POST",
        "volumes",
        name,
        "options",
        body={"options": {"cluster.granular-entry-heal": rest[0]}},
    )
    session.show(answer, lambda _: f"volume heal: {name}: granular entry heal {rest[0]}d")


def info(session: Session, name: str, rest: list[str]) -> None:
    what = rest.pop(0) if rest else ""
    nothing_more(rest)
    of = INFOS[check_word(what, INFOS, USAGE)]
    text = summary_text if what == "summary" else entries_text
    answer = until_answered(session, partial(session.get, "volumes", name, of, "heal-info"))
    session.show(answer, lambda bricks: text(bricks, session.paint))


def entries_text(bricks: list[dict[str, Any]], paint: Paint) -> str:
    return "\n\n".join("\n".join(brick_lines(b, paint)) for b in bricks)


def brick_lines(brick: dict[str, Any], paint: Paint) -> list[str]:
    lines = [clean(f"Brick {brick['name']}")]
    for entry in brick["entries"]:
        mark = MARKS.get(entry["state"], "")
        lines.append(
            clean(entry["path"])
            + (
                " - " + paint("bad" if entry["state"] == "split-brain" else "warn", mark)
                if mark
                else ""
            )
        )
    lines.append(
        "Status: " + paint("good" if brick["connected"] else "bad", clean(brick["status"]))
    )
    total = brick["split-brain"] if brick.get("total-entries") is None else brick["total-entries"]
    return [*lines, f"Number of entries: {known(total)}"]


def summary_text(bricks: list[dict[str, Any]], paint: Paint) -> str:
    keys = ("total-entries", "heal-pending", "split-brain", "possibly-healing")
    rows = [
        [
            f"Brick {b['name']}",
            connected(b),
            *(known(b[key]) for key in keys),
        ]
        for b in bricks
    ]
    heads = ["Brick", "Connected", "Entries", "Heal pending", "Split-brain", "Healing"]
    if all(b["connected"] for b in bricks):
        return table(heads, rows, paint)
    return table(
        [*heads, "Reason"],
        [
            [*row, "" if b["connected"] else b["status"]]
            for row, b in zip(rows, bricks, strict=True)
        ],
        paint,
    )


def connected(brick: dict[str, Any]) -> Cell:
    if not brick.get("scanned", True):
        return Cell("-", "warn")
    return Cell("Y", "good") if brick["connected"] else Cell("N", "bad")


def known(count: int | None) -> str:
    return "-" if count is None else str(count)


def statistics(session: Session, name: str, rest: list[str]) -> None:
    if rest != ["heal-count"]:
        raise WordError(
            "heal-count is missing" if not rest else f"unexpected word {rest[0]!r}",
            "statistics heal-count",
        )
    session.report("volumes", name, "heal-count", text=counts_text)


def counts_text(bricks: list[dict[str, Any]], paint: Paint) -> str:
    rows = [
        [f"Brick {brick_name(b['info'])}", known(b["entries"]), b.get("error", "")] for b in bricks
    ]
    return table(
        ["Brick", "Entries", "Reason"]
        if any(b.get("error") for b in bricks)
        else ["Brick", "Entries", ""],
        rows,
        paint,
    )


def split_brain(session: Session, name: str, rest: list[str]) -> None:
    operation = rest.pop(0) if rest else ""
    body: dict[str, str] = {}
    if operation in ("bigger-file", "latest-mtime") and len(rest) == 1:
        body["filename"] = rest[0]
    elif operation == "source-brick" and len(rest) in (1, 2):
        body["hostname"], body["brickname"] = brick_of(rest[0])
        if len(rest) == 2:
            body["filename"] = rest[1]
    else:
        raise WordError(
            "bigger-file FILE, latest-mtime FILE or source-brick BRICK [FILE] is needed", USAGE
        )
    send = partial(session.write, "POST", "volumes", name, "split-brain", operation, body=body)
    answer = until_answered(session, send)
    session.show(
        answer, lambda settled: clean_lines(settled["message"]) or f"volume heal: {name}: done"
    )


ACTIONS: dict[str, Callable[[Session, str, list[str]], None]] = {
    "": partial(begin, "index"),
    "full": partial(begin, "full"),
    "enable": partial(switch, "on"),
    "disable": partial(switch, "off"),
    "granular-entry-heal": granular,
    "info": info,
    "statistics": statistics,
    "split-brain": split_brain,
}
COMMANDS = {
    "heal": Spec(
        Grammar(USAGE, names=("VOLUME",), words=(WAIT,), rest="WORD"),
        "Start or inspect self-heal, or resolve split-brain.\n\n"
        "Without further arguments, the files that are known to need healing are healed now. "
        "With full, every file is checked. Use enable and disable to switch the self-heal daemon "
        "on or off.\n\n"
        "Use info to list the files that need healing. Use split-brain to choose the good copy "
        "of a file by size, by modification time or by brick.",
        heal,
        examples=(
            "gd2 volume heal data info summary",
            "gd2 volume heal data --wait",
            "gd2 volume heal data split-brain latest-mtime /reports/may.txt",
        ),
    ),
}
