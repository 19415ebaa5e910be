"""gd2 georep check and repair: compare a primary with its secondary, and remove the differences."""

from gd2cli.commands import waiting
from gd2cli.commands.georep_commands import GEOREP, ONLY, WHICH
from gd2cli.output import check_text, georep_text
from gd2cli.problems import clean
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, WordError
lazy from gd2cli.session import Session
lazy from gd2cli.transport.client import Response

USAGE = (
    "VOLUME [SECONDARY] [--deep] [--wait] | status [--wait] | stop | "
    "schedule [off | [quick PERIOD] [deep PERIOD] [--at HH:MM] [--repair]]"
)
OPTIONS = {"": {"deep", "wait"}, "status": {"wait"}, "stop": set(), "schedule": {"at", "repair"}}
PERIODS = ("hourly", "daily", "weekly", "monthly")


def _show(session: Session, words: Parsed, path: tuple[str, ...], answer: Response) -> None:
    """Show the report. With --wait, follow the run first, and fail unless the sites are equal."""
    waits = words.flag("wait") and not session.settings.dry_run
    if waits:
        answer = waiting.until_check_ends(session, *path, "check")
    session.show(answer, lambda report: georep_text.check_text(report, session.paint))
    if waits:
        name = answer.data["secondary"]
        repair = f"gd2 georep repair {words.name(0)} {name}"
        check_text.require_consistent(f"secondary {name}", answer.data, repair)


def check(session: Session, words: Parsed) -> None:
    rest = list(words.rest)
    secondary = rest.pop(0) if rest and rest[0] not in OPTIONS else ONLY
    path, action = (GEOREP, words.name(0), secondary), rest.pop(0) if rest else ""
    if action not in OPTIONS or (rest and action != "schedule"):
        raise WordError(f"unexpected word {(rest[0] if action in OPTIONS else action)!r}")
    if wrong := sorted(words.values.keys() - OPTIONS[action]):
        raise WordError(f"--{wrong[0]} cannot be used here")
    if action == "schedule" and (rest or words.values):
        answer = session.write("POST", *path, "check", "schedule", body=_schedule(rest, words))
    elif action in ("schedule", "status"):
        answer = session.get(*path, "check")
    else:
        answer = session.write(
            "POST", *path, "check", *filter(None, [action]), body=words.given("deep")
        )
    if action == "schedule":
        session.show(answer, lambda report: clean(georep_text.schedule_text(report)))
    else:
        _show(session, words, path, answer)


def _schedule(rest: list[str], words: Parsed) -> dict[str, object]:
    if rest == ["off"]:
        return {}
    periods = dict(zip(rest[::2], rest[1::2], strict=False))
    valid = periods.keys() <= {"quick", "deep"} and set(periods.values()) <= set(PERIODS)
    if not (rest and valid and len(rest) == 2 * len(periods)):
        raise WordError(
            f"quick PERIOD or deep PERIOD is needed, where PERIOD is one of {', '.join(PERIODS)}"
        )
    return {**periods, "at": words.text("at") or "00:00", "repair": words.flag("repair")}


def repair(session: Session, words: Parsed) -> None:
    path = (GEOREP, words.name(0), words.name(1) or ONLY)
    last = session.get(*path, "check").data
    plan = check_text.problems_text(last, session.paint)
    extra = "kept" if words.flag("keep-extra") else "deleted"
    copies = (
        f"Their present versions stay in {last['kept-in']} there for {last['kept-days']} days."
        if last.get("kept-in") and not words.flag("no-copies")
        else "No copies of their present versions are kept."
    )
    session.confirm(
        (f"The last {last['action']} found:\n\n{plan}\n\n" if plan else "")
        + f"The sites will be compared again. Files that differ will be overwritten on "
        f"{clean(last['secondary'])}, and names that exist only there will be {extra}. {clean(copies)}"
    )
    body = words.given("keep-extra") | words.given("quick") | words.given("no-copies")
    answer = session.write("POST", *path, "repair", body=body)
    _show(session, words, path, answer)


COMMANDS = {
    "check": Spec(
        Grammar(
            USAGE,
            names=("VOLUME",),
            words=(
                Word("deep", flag_only=True, help="Also compare the contents of all files."),
                Word("at", "text", flag_only=True, help="The time of day of a schedule, in UTC."),
                Word("repair", flag_only=True, help="Let a schedule repair what it finds."),
                waiting.WAIT,
            ),
            rest="WORD",
        ),
        "Compare a primary with its secondary, as their clients see them.\n\n"
        "A quick check compares names, types, sizes, times, owners, modes, links, ACLs and "
        "attributes. Changes that are still on their way are not differences." + WHICH,
        check,
        (
            "gd2 georep check data --deep --wait",
            "gd2 georep check data schedule deep daily --at 02:30 --repair",
        ),
    ),
    "repair": Spec(
        Grammar(
            "VOLUME [SECONDARY] [--quick] [--keep-extra] [--no-copies] [--wait]",
            names=("VOLUME",),
            optional=("SECONDARY",),
            words=(
                Word("quick", flag_only=True, help="Repair only what a quick check finds."),
                Word("keep-extra", flag_only=True, help="Keep names that only the secondary has."),
                Word("no-copies", flag_only=True, help="Keep no copy of what is replaced."),
                waiting.WAIT,
            ),
        ),
        "Make the secondary equal the primary.\n\n"
        "The repair compares all contents, sends what differs, and compares those files again. The "
        "session keeps running." + WHICH,
        repair,
        ("gd2 georep repair data --wait",),
    ),
}
