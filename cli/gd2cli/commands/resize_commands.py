"""gd2 volume resize and gd2 volume move, which change a volume that was created by size."""

from typing import Any

from gd2cli.commands.drain_commands import until_ended
from gd2cli.output import drain_text
from gd2cli.output.tables import size
from gd2cli.problems import Problem
from gd2cli.sizes import parse_size
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, WordError, flags, parse_tags
lazy from gd2cli.session import Session

NO_TAGS = "none"
MOVE_USAGE = "VOLUME tags NAME=VALUE[,...] [--wait] | VOLUME status [--wait] | VOLUME cancel"


def resize(session: Session, words: Parsed) -> None:
    name, body = words.name(0), {"size": parse_size("size", words.name(1))}
    answer = session.write("POST", "volumes", name, "resize", body=body)
    session.show(
        answer, lambda v: f"volume resize: {name}: success, its size is now {size(v['capacity'])}"
    )


def move(session: Session, words: Parsed) -> None:
    name, text = words.name(0), words.text("tags")
    if bool(text) + words.flag("status") + words.flag("cancel") != 1:
        raise WordError("exactly one of tags, status and cancel is needed")
    if words.flag("cancel"):
        if words.flag("wait"):
            raise WordError("--wait cannot be used with cancel")
        answer = session.write("DELETE", "volumes", name, "move")
        done = f"volume move: {name}: success: the move is cancelled; no brick moves back"
        session.show(answer, lambda _: done)
        return
    if text:
        question = (
            f"The bricks of volume {name} that are on other devices will be replaced. Each set has "
            "one copy less until self-heal has filled its new brick."
        )
        body = {"tags": {} if text == NO_TAGS else parse_tags(text)}
        session.write("POST", "volumes", name, "move", body=body, confirm=question)
    _report(session, name, wait=words.flag("wait"))


def _report(session: Session, name: str, *, wait: bool) -> None:
    path = ("volumes", name, "move")
    answer = until_ended(session, "move", path) if wait else session.get(*path)

    def text(status: dict[str, Any]) -> str:
        return drain_text.move_text(name, status, session.paint)

    session.show(answer, text)
    if wait and answer.data["state"] == "none":
        raise Problem(
            f"stopped waiting, because volume {name} is not being moved",
            hint="`gd2 events` shows whether someone has cancelled the move",
        )
    if wait and answer.data["state"] != "done":
        raise Problem(
            "stopped waiting, because the move makes no progress",
            hint="the move continues as soon as the causes above are gone",
        )


COMMANDS = {
    "resize": Spec(
        Grammar("VOLUME SIZE", names=("VOLUME", "SIZE")),
        "Grow a volume that was created by size to the total SIZE, while it is in use.\n\n"
        "Each brick grows where it is, so its device needs free space. Programs keep running, no "
        "rebalance is needed, and earlier snapshots can still be restored. A volume cannot be made "
        "smaller this way.",
        resize,
        examples=("gd2 volume resize data 200GiB",),
    ),
    "move": Spec(
        Grammar(
            MOVE_USAGE,
            names=("VOLUME",),
            words=(
                Word("tags", "text", help="The tags that the devices must have, or `none`."),
                *flags(
                    {
                        "status": "Show which bricks have yet to move, and why.",
                        "cancel": "Stop further moves. The volume keeps its new tags.",
                    }
                ),
                Word(
                    "wait",
                    flag_only=True,
                    help="Show the progress. The exit code is 0 only when all bricks have moved "
                    "and are full.",
                ),
            ),
        ),
        "Move a volume that was created by size to the devices that have these tags.\n\n"
        "The tags replace those of the volume, and also apply to its later bricks. The bricks move "
        "in the background, one of each set at a time, and self-heal fills the new ones. A brick "
        "stays on its peer if a matching device there has room. Otherwise it waits while its move "
        "would endanger open files. Snapshots stay on the old devices.",
        move,
        examples=("gd2 volume move data tags tier=ssd --wait", "gd2 volume move data status"),
    ),
}
