"""gd2 health: show the daemons' findings with advice, and mute or unmute their codes.

The codes are stable, so scripts and runbooks may rely on them.
"""

import sys
from typing import Any
lazy from difflib import get_close_matches

from gd2cli.commands.upgrade_commands import upgrade_lines
from gd2cli.output.health_text import ENTRIES_MAX, entries_of, full_lines, more, tally
from gd2cli.output.tables import Paint, counted
from gd2cli.output.terminal import columns_of
from gd2cli.output.wrapping import clean, wrapped
from gd2cli.problems import Problem
from gd2cli.spec import Spec
from gd2cli.times import parse_duration
from gd2cli.words import Grammar, Parsed, Word, WordError, check_word
lazy from gd2cli.session import Session

CHANGES = ("mute", "unmute", "acknowledge")


def health(session: Session, words: Parsed) -> None:
    if words.name(0) in CHANGES or words.name(1):
        change(session, words)
        return
    if words.name(0):
        explain(session, words.name(0))
        return
    answer = session.get("health", brief=session.settings.output == "table")
    session.show(answer, lambda shown: whole_text(shown, session.paint))
    quiet = words.flag("check") or session.settings.output in ("json", "yaml")
    if answer.data["healthy"] and not quiet:  # cron sends mail for any output on stderr.
        print_notices(answer.data["findings"])
    if not answer.data["healthy"] and words.flag("check"):
        raise Problem(
            "the pool is not healthy",
            hint="fix the findings listed above; without --check, the exit code only shows "
            "whether the pool could be queried",
        )


def print_notices(findings: list[dict[str, Any]]) -> None:
    """Print a healthy pool's findings to stderr, because programs compare the line on stdout."""
    entries = entries_of(findings)
    paint = Paint(False, columns_of(sys.stderr))
    lines = [line for entry in entries[:ENTRIES_MAX] for line in full_lines(entry, paint)]
    if lines:
        print(end="", flush=True)  # Keep the verdict first when both streams share a pipe.
        print("\n".join([*lines, *more(len(entries) - ENTRIES_MAX)]), file=sys.stderr)


def explain(session: Session, word: str) -> None:
    """Show what a code means and what to do about it, whether or not it is found at present."""
    known = {each["code"]: each for each in session.get("health", "codes").data}
    if word.upper() not in known:
        close = get_close_matches(word.upper(), known, n=1)
        raise WordError(
            f"unexpected word {word!r}",
            f"did you mean {close[0]!r}?"
            if close
            else f"give the code of a finding, or one of: {', '.join(CHANGES)}",
        )
    session.show_data(known[word.upper()], lambda code: code_text(code, session.paint))


def code_text(code: dict[str, Any], paint: Paint) -> str:
    severity = "notice" if code["severity"] == "info" else code["severity"]
    lines = [
        clean(f"{code['code']} ({severity})"),
        *wrapped(code["means"], "  ", "  ", paint.prose_columns),
        *wrapped(code["do"], "  What to do: ", "  ", paint.prose_columns),
    ]
    return "\n".join(lines)


def change(session: Session, words: Parsed) -> None:
    """Run `mute CODE [for TIME]`, `acknowledge CODE [for TIME]` or `unmute CODE`."""
    what, code, time_given = words.name(0), words.name(1).upper(), words.text("for")
    check_word(what, CHANGES, "possible here: " + ", ".join(CHANGES))
    if not code:
        raise WordError(f"{what} needs the code of a finding", "`gd2 health` shows the codes")
    if what == "unmute":
        answer = session.write("DELETE", "health", "mutes", code)
        session.show(answer, lambda _: f"health unmute: success: {code}")
        return
    body: dict[str, Any] = {"seconds": parse_duration("for", time_given)} if time_given else {}
    if body.get("seconds") == 0:  # The daemon would treat 0 as "until unmuted".
        raise WordError(
            f"the duration after `for` must be 1s or more, not {time_given!r}",
            f"to end a mute: gd2 health unmute {code}",
        )
    if what == "acknowledge":
        acknowledge(session, code, body)
        return
    answer = session.write("POST", "health", "mutes", code, body=body)
    until = f" for {time_given}" if time_given else " until it is unmuted"
    session.show(answer, lambda _: f"health mute: success: {code}{until}")


def acknowledge(session: Session, code: str, body: dict[str, Any]) -> None:
    found = session.get("health").data
    shown = (*found["findings"], *found["muted"], *found.get("acknowledged", ()))
    if not (texts := [each["what"] for each in shown if each["code"] == code]):
        raise Problem(
            f"there is no notice with the code {code}", hint="`gd2 health` shows the notices"
        )
    answer = session.write("POST", "health", "mutes", code, body=body | {"notices": texts})
    lines = [f"health acknowledge: success: {code}", *(f"  {clean(text)}" for text in texts)]
    session.show(answer, lambda _: "\n".join(lines))


def whole_text(data: dict[str, Any], paint: Paint) -> str:
    peers = [{"name": name, "version": version} for name, version in data["versions"].items()]
    upgrade = upgrade_lines({"peers": peers, "upgrade": data["upgrade"]}, paint, always=False)
    return "\n".join([health_text(data, paint), *upgrade])


def health_text(data: dict[str, Any], paint: Paint) -> str:
    count = (
        f"{counted(data['peers'], 'peer')}, {counted(data['volumes'], 'volume')} "
        f"({data['started']} started)"
    )
    findings, muted = data["findings"], data["muted"]
    quiet = [f"muted: {', '.join(sorted({f['code'] for f in muted}))}"] if muted else []
    if data["healthy"]:
        return "\n".join([f"{paint('good', 'healthy')}: {count}", *quiet])
    entries = entries_of(findings or muted)
    blocks = [
        f"{paint('bad', f'not healthy, {tally(entries)} found')}: {count}",
        *("\n".join(full_lines(entry, paint)) for entry in entries[:ENTRIES_MAX]),
        *more(len(entries) - ENTRIES_MAX),
        *quiet,
    ]
    return "\n\n".join(blocks)


COMMANDS = {
    "health": Spec(
        Grammar(
            "[check] | CODE | mute CODE [for TIME] | acknowledge CODE | unmute CODE",
            optional=("CHANGE", "CODE"),
            words=(
                Word("check", help="Exit with 1 if the pool is not healthy."),
                Word(
                    "for",
                    "text",
                    example="mute PEER_OFFLINE for 2h",
                    help="How long the code stays muted, such as 2h or 7d.",
                ),
            ),
        ),
        "Show problems with peers and volumes, when they began, and how to fix them.\n\n"
        "With --check, the exit code is 1 if the pool is not healthy, and the notices of a healthy "
        "pool are left out.\n\n"
        "Give a CODE to read what it means and what to do about it.\n\n"
        "Use mute to exclude a code from the health status, either for a duration such as 30m, "
        "2h or 7d, or until you unmute it. A volume that clients cannot use is never excluded.\n\n"
        "Use acknowledge to accept the current notices with a code, such as a limit that has no "
        "remedy, or past crashes. A new or changed notice is shown again, and unmute shows them all.",
        health,
        examples=(
            "gd2 health --check",
            "gd2 health PLAIN_HTTP",
            "gd2 health mute PLAIN_HTTP for 7d",
        ),
    )
}
