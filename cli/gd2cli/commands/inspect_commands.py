"""Commands that inspect a volume's processes: profile, top, statedump, barrier, status details."""

from collections.abc import Callable
from typing import Any

from gd2cli.output.tables import Cell, Paint, size, table
from gd2cli.output.volume_text import brick_name, tasks_text
from gd2cli.problems import clean
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, WordError, check_word
lazy from gd2cli.session import Session

TOPS = ("open", "read", "write", "opendir", "readdir", "read-perf", "write-perf")
DUMPED = ("shd", "quotad")
SECTIONS = ("all", "mem", "iobuf", "callpool", "priv", "fd", "inode", "history")


# volume status VOLUME|all clients|mem|inode|fd|callpool|tasks (called by volume_commands.status)


def status_of(session: Session, name: str, what: str, only: dict[str, str]) -> None:
    if what == "tasks":
        session.show(
            session.get("jobs", query={"volume": name}), lambda jobs: tasks_text(name, jobs)
        )
    else:
        session.show(
            session.get("volumes", name, "status", what, query=only),
            lambda bricks: inspected_text(what, bricks, session.paint),
        )


def status_of_all(session: Session, names: list[str], what: str) -> None:
    if what == "tasks":
        jobs = session.get("jobs").data
        found = {name: [job for job in jobs if job["volume"] == name] for name in names}
        session.show_data(
            found, lambda all_: "\n\n".join(tasks_text(name, mine) for name, mine in all_.items())
        )
        return
    found = {name: session.get("volumes", name, "status", what).data for name in names}
    session.show_data(
        found,
        lambda all_: "\n\n".join(
            of_volume(name, what, bricks, session.paint) for name, bricks in all_.items()
        ),
    )


def of_volume(name: str, what: str, bricks: list[dict[str, Any]], paint: Paint) -> str:
    return f"Status of volume: {clean(name)}\n" + inspected_text(what, bricks, paint)


def inspected_text(what: str, bricks: list[dict[str, Any]], paint: Paint) -> str:
    return (
        clients_text(bricks, paint) if what == "clients" else by_brick(bricks, brick_details, paint)
    )


def clients_text(bricks: list[dict[str, Any]], paint: Paint) -> str:
    rows: list[list[Any]] = []
    for brick in bricks:
        where = f"Brick {brick_name(brick['info'])}"
        rows += [
            [
                where,
                c.get("hostname", ""),
                c.get("name", ""),
                size(c.get("bytesread")),
                size(c.get("byteswrite")),
                c.get("opversion", ""),
            ]
            for c in brick["details"].get("client", [])
        ] or [
            [
                where,
                Cell(brick.get("error") or "no clients", "bad" if brick.get("error") else ""),
                "",
                "",
                "",
                "",
            ]
        ]
    return table(["Brick", "Client", "Kind", "Read", "Written", "Op-version"], rows, paint)


def by_brick(
    bricks: list[dict[str, Any]], lines: Callable[[dict[str, Any], Paint], list[str]], paint: Paint
) -> str:
    """Format one paragraph per brick, headed by the brick's name."""
    return "\n\n".join(
        "\n".join([clean(f"Brick {brick_name(b['info'])}"), *lines(b, paint)]) for b in bricks
    )


def brick_details(brick: dict[str, Any], paint: Paint) -> list[str]:
    if brick.get("error"):
        return ["  " + paint("bad", clean(brick["error"]))]
    return [f"  {clean(line)}" for line in flat_lines(brick["details"])]


def flat_lines(value: Any, name: str = "") -> list[str]:
    """Flatten nested data into "name: value" lines.

    >>> flat_lines({"a": {"b": 1}, "c": [{"d": 2}]})
    ['a.b: 1', 'c[0].d: 2']
    """
    if isinstance(value, dict):
        return [
            line
            for key, item in value.items()
            for line in flat_lines(item, f"{name}.{key}" if name else key)
        ]
    if isinstance(value, list):
        return [line for i, item in enumerate(value) for line in flat_lines(item, f"{name}[{i}]")]
    return [f"{name}: {value}"]


# profile


def profile(session: Session, words: Parsed) -> None:
    name, rest = words.name(0), list(words.rest)
    first = rest.pop(0) if rest else ""
    if first in ("start", "stop") and not rest:
        answer = session.write("POST", "volumes", name, "profile", first)
        session.show(
            answer,
            lambda _: f"volume profile: {name}: {'started' if first == 'start' else 'stopped'}",
        )
    elif first == "info":
        if session.settings.dry_run and (rest[-1:] != ["peek"] or "clear" in rest):
            raise WordError(
                "reading a profile resets its counters, so --dry-run cannot preview it",
                "use `info peek`, which changes nothing",
            )
        session.show(
            session.get("volumes", name, "profile", info_option(rest)),
            lambda bricks: by_brick(bricks, profile_lines, session.paint),
        )
    else:
        raise WordError("start, stop or info is missing", PROFILE_USAGE)


PROFILE_USAGE = "VOLUME start | stop | info [incremental|cumulative|clear] [peek]"


def info_option(rest: list[str]) -> str:
    peek = bool(rest) and rest[-1] == "peek"
    words = rest[:-1] if peek else rest
    if len(words) > 1 or not set(words) <= {"incremental", "cumulative", "clear"}:
        raise WordError(f"unexpected word {words[-1]!r}", PROFILE_USAGE)
    return "-".join(["info", *words, *(["peek"] if peek else [])])


def profile_lines(brick: dict[str, Any], paint: Paint) -> list[str]:
    if brick.get("error"):
        return [paint("bad", clean(brick["error"]))]
    lines: list[str] = []
    for part in ("cumulative", "interval"):
        if (stats := brick["details"].get(part)) is None:
            continue
        lines.append(f"{part} {stats.get('number', '')}".strip() + f": {stats['duration-s']} s, "
        f"{size(stats['read-bytes'])} read, "
                     f"{size(stats['write-bytes'])} written")  # fmt: skip
        rows = [
            [f["name"], f["hits"], f["avg-us"], f["min-us"], f["max-us"]] for f in stats["fops"]
        ]
        rows += [[u["name"], u["hits"], "", "", ""] for u in stats.get("upcalls", ())]
        lines.append(table(["Call", "Number", "Average us", "Min us", "Max us"], rows, paint))
        if stats["blocks"]:
            lines.append(
                table(
                    ["Block size", "Reads", "Writes"],
                    [[size(b["bytes"]), b["reads"], b["writes"]] for b in stats["blocks"]],
                    paint,
                )
            )
    return lines or ["no calls were recorded"]


# top


def top(session: Session, words: Parsed) -> None:
    name, what = words.name(0), words.name(1)
    check_word(what, TOPS, "one of " + ", ".join(TOPS))
    query = {"count": str(words.count("list-cnt") or 100)}
    if words.text("brick"):
        query["brick"] = words.text("brick")
    if words.count("bs") or words.count("count"):
        if session.settings.dry_run:
            raise WordError("--dry-run cannot preview a measurement; leave out bs and count")
        query |= {"bs": str(words.count("bs")), "blocks": str(words.count("count"))}
    answer = session.get("volumes", name, "top", what, query=query)
    session.show(answer, lambda bricks: by_brick(bricks, top_lines, session.paint))


def top_lines(brick: dict[str, Any], paint: Paint) -> list[str]:
    if brick.get("error"):
        return [paint("bad", clean(brick["error"]))]
    details = brick["details"]
    lines = []
    if "open-max" in details:
        lines.append(
            f"open files: {details.get('open-now', 0)} now, {details['open-max']} at most "
            f"({details.get('open-max-at', '')})"
        )
    if "throughput-mb-s" in details:
        lines.append(
            f"throughput {details['throughput-mb-s']:.2f} MB/s, measured in "
            f"{details['time-s']:.4f} s"
        )
    if details["files"]:
        lines.append(
            table(["Value", "File"], [[f["value"], f["path"]] for f in details["files"]], paint)
        )
    return lines or ["no calls were recorded"]


# statedump, barrier


def statedump(session: Session, words: Parsed) -> None:
    rest = list(words.rest)
    body = dumped_client(rest[1:]) if rest[:1] == ["client"] else dumped_processes(rest)
    answer = session.write("POST", "volumes", words.name(0), "statedump", body=body)
    session.show(answer, lambda dumps: dumps_text(dumps, session.paint))


def dumped_client(rest: list[str]) -> dict[str, Any]:
    host, _, pid = rest[0].rpartition(":") if len(rest) == 1 else ("", "", "")
    if not host or not (pid.isascii() and pid.isdigit() and len(pid) < 10):
        raise WordError("client must be followed by HOST:PID", "for example: client web1:4242")
    return {"client": {"host": host.strip("[]"), "pid": int(pid)}}


def dumped_processes(rest: list[str]) -> dict[str, Any]:
    what = [word for word in rest if word in DUMPED]
    sections = [word for word in rest if word in SECTIONS]
    unknown = [word for word in rest if word not in (*DUMPED, *SECTIONS)]
    if unknown:
        raise WordError(
            f"unexpected word {unknown[0]!r}", "possible: " + ", ".join((*DUMPED, *SECTIONS))
        )
    return {**dict.fromkeys(what or ["bricks"], True), "sections": sections}


def dumps_text(peers: list[dict[str, Any]], paint: Paint) -> str:
    rows = [[p["peer-id"], d["key"], d["pid"], p["folder"]] for p in peers for d in p["dumps"]]
    rows += [[p["peer-id"], Cell(p["error"], "bad"), "", ""] for p in peers if p.get("error")]
    return table(["Peer", "Process", "Pid", "Dump directory"], rows, paint)


def barrier(session: Session, words: Parsed) -> None:
    name, word = words.name(0), words.name(1)
    check_word(word, ("enable", "disable"), "enable or disable")
    answer = session.write("POST", "volumes", name, "barrier", body={"enable": word == "enable"})
    session.show(answer, lambda _: f"volume barrier: {name}: {word}d")


COMMANDS = {
    "profile": Spec(
        Grammar(PROFILE_USAGE, names=("VOLUME",), rest="WORD"),
        "Record the number and latency of file operations on every brick.\n\n"
        "Use start to begin recording, info to show the results, and stop to end recording.",
        profile,
        examples=("gd2 volume profile data start", "gd2 volume profile data info"),
    ),
    "top": Spec(
        Grammar(
            "VOLUME open|read|write|opendir|readdir|read-perf|write-perf [bs BYTES count BLOCKS] "
            "[brick BRICK] [list-cnt N]",
            names=("VOLUME", "WHAT"),
            words=(
                Word("bs", "count", help="The block size of the throughput measurement, in bytes."),
                Word("count", "count", help="The number of blocks of the throughput measurement."),
                Word("brick", "text", help="Show only this brick."),
                Word("list-cnt", "count", help="The number of files to show for each brick."),
            ),
        ),
        "Show the busiest files on each brick.\n\n"
        "With bs and count, read-perf and write-perf also measure the throughput of the brick's "
        "disk. A measurement may write up to half of the disk's free space.",
        top,
        examples=("gd2 volume top data read list-cnt 10",),
    ),
    "statedump": Spec(
        Grammar(
            "VOLUME [shd|quotad] [all|mem|iobuf|callpool|priv|fd|inode|history]... | VOLUME client "
            "HOST:PID",
            names=("VOLUME",),
            rest="WORD",
        ),
        "Make the bricks of a volume dump their internal state to files.\n\n"
        "Name shd or quotad to dump that service instead of the bricks. Name one or more "
        "sections to limit what is dumped. With client, the libgfapi program with that pid on that "
        "host writes a dump on its own machine.",
        statedump,
        examples=("gd2 volume statedump data inode fd",),
    ),
    "barrier": Spec(
        Grammar("VOLUME enable|disable", names=("VOLUME", "WORD")),
        "Enable or disable a volume's barrier.\n\n"
        "While the barrier is enabled, the bricks delay their replies to operations such as fsync "
        "and unlink, as they do during a volume snapshot.",
        barrier,
        examples=("gd2 volume barrier data enable",),
    ),
}
