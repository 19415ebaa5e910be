"""gd2 volume clear-locks and gd2 volume log rotate, with gluster's syntax."""

from typing import Any

from gd2cli.output.tables import Cell, Paint, table
from gd2cli.output.volume_text import brick_name
from gd2cli.problems import clean
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, WordError, check_word
lazy from gd2cli.session import Session

KINDS = ("blocked", "granted", "all")
TYPES = ("inode", "entry", "posix")


def clear_locks(session: Session, words: Parsed) -> None:
    name, path, word, kind, type_ = words.names[:5]
    check_word(word, ["kind"], "VOLUME PATH kind blocked|granted|all inode|entry|posix")
    check_word(kind, KINDS, " or ".join(KINDS))
    check_word(type_, TYPES, " or ".join(TYPES))
    body = {"path": path, "kind": kind, "type": type_}
    if only := words.name(5):
        body["basename" if type_ == "entry" else "range"] = only
    answer = session.write("POST", "volumes", name, "clear-locks", body=body)
    session.show(
        answer,
        lambda found: "\n".join(
            clean(line) for line in ("volume clear-locks: success", *found["lines"])
        ),
    )


def log(session: Session, words: Parsed) -> None:
    name = words.name(0)
    action = words.name(1)
    if action != "rotate":
        raise WordError(f"unexpected word {action!r}", "VOLUME rotate [BRICK]")
    body = {"brick": words.name(2)} if words.name(2) else {}
    answer = session.write("POST", "volumes", name, "rotate-logs", body=body)
    session.show(answer, lambda bricks: rotated_text(bricks, session.paint))


def rotated_text(bricks: list[dict[str, Any]], paint: Paint) -> str:
    rows = [
        [f"Brick {brick_name(b['info'])}", Cell(b["error"], "bad") if b["error"] else b["kept"]]
        for b in bricks
    ]
    return table(["Brick", "Old log"], rows, paint)


COMMANDS = {
    "clear-locks": Spec(
        Grammar(
            "VOLUME PATH kind blocked|granted|all inode [RANGE]|entry [BASENAME]|posix [RANGE]",
            names=("VOLUME", "PATH", "kind", "KIND", "TYPE"),
            optional=("RANGE",),
        ),
        "Release the locks that clients hold or are waiting for on PATH, a path within the "
        "volume.\n\n"
        "Use this command when a client hangs on a lock whose holder will never return.",
        clear_locks,
        examples=("gd2 volume clear-locks data /images/vm1.qcow2 kind granted posix",),
    ),
    "log": Spec(
        Grammar("VOLUME rotate [BRICK]", names=("VOLUME", "rotate"), optional=("BRICK",)),
        "Rotate the log files of a volume's bricks. The old logs are kept in the same directory.",
        log,
        examples=("gd2 volume log data rotate",),
    ),
}
