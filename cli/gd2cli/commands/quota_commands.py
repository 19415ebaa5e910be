"""gd2 volume quota and gd2 volume inode-quota: manage the limits of directories."""

from collections.abc import Callable
from typing import Any

from gd2cli.output.tables import Cell, Paint, size, table
from gd2cli.problems import clean
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, WordError, action, check_word, number
lazy from gd2cli.session import Session

USAGE = (
    "VOLUME enable | disable | list [PATH ...] | list-objects [PATH ...] | limit-usage PATH SIZE "
    "[SOFT%] | limit-objects PATH NUMBER [SOFT%] | "
    "remove PATH | remove-objects PATH | default-soft-limit PERCENT | soft-timeout TIME | "
    "hard-timeout TIME | alert-time TIME"
)
SETTINGS = ("default-soft-limit", "soft-timeout", "hard-timeout", "alert-time")
CREATE = "create-directory"
SAMPLES = {
    "limit-usage": "limit-usage /dir 10GB 80%",
    "limit-objects": "limit-objects /dir 1000 80%",
    "remove": "remove /dir",
}


def quota(session: Session, words: Parsed) -> None:
    name, (word, rest) = words.name(0), action(words.rest, list(ACTIONS))
    if not words.flag(CREATE):
        ACTIONS[word](session, name, word, rest)
    elif ACTIONS[word] is limit:
        limit(session, name, word, rest, create=True)
    else:
        raise WordError(f"--{CREATE} applies only to limit-usage and limit-objects")


def switch(session: Session, name: str, word: str, rest: list[str]) -> None:
    exactly(word, rest, 0, 0)
    if word == "disable":
        warning = f"All quota limits of volume {name} will be deleted."
        answer = session.write("DELETE", "quota", name, confirm=warning)
    else:
        answer = session.write("POST", "quota", name)
    session.show(answer, lambda _: f"volume quota: {name}: {word}d")


def limit(session: Session, name: str, word: str, rest: list[str], create: bool = False) -> None:
    exactly(word, rest, 2, 3)
    body: dict[str, Any] = {"path": absolute(rest[0])}
    if create:
        body[CREATE] = True
    if word == "limit-usage":
        body["size"] = rest[1]
    else:
        body["objects"] = number(rest[1], "a number of files and directories (1 or more)")
    if len(rest) == 3:
        body["soft-percent"] = number(rest[2].removesuffix("%"), "a percentage, 0 to 100")
    session.show(
        session.write("POST", "quota", name, "limit", body=body),
        lambda _: f"volume quota: {name}: the limit on {clean(rest[0])} was set",
    )


def remove(session: Session, name: str, word: str, rest: list[str]) -> None:
    exactly(word, rest, 1, 1)
    body = {"path": absolute(rest[0]), "objects": word == "remove-objects"}
    answer = session.write("DELETE", "quota", name, "limit", body=body)
    session.show(
        answer,
        lambda _: (
            f"volume quota: {name}: the limit {'of objects ' if body['objects'] else ''}on "
            f"{clean(rest[0])} was removed"
        ),
    )


def setting(session: Session, name: str, word: str, rest: list[str]) -> None:
    exactly(word, rest, 1, 1)
    answer = session.write("POST", "quota", name, "settings", body={word: rest[0]})
    session.show(answer, lambda _: f"volume quota: {name}: {word} is {clean(rest[0])}")


def show(session: Session, name: str, word: str, rest: list[str]) -> None:
    objects = word == "list-objects"
    answers = [
        session.get("quota", name, "limit", query={"path": absolute(path)}) for path in rest
    ] or [session.get("quota", name, "limit")]
    found = [entry for answer in answers for entry in answer.data]
    if not rest:
        found = [entry for entry in found if entry.get("objects" if objects else "usage")]
    session.show_data(
        found,
        lambda entries: (
            limits_text(entries, session.paint, objects=objects)
            if entries
            else f"quota: no limit is set on volume {name}"
        ),
    )


def limits_text(entries: list[dict[str, Any]], paint: Paint, *, objects: bool) -> str:
    used = {"Files": "files", "Dirs": "directories"} if objects else {"Used": "used-bytes"}
    kind, shown = ("objects", str) if objects else ("usage", size)
    titles = ["Path", "Hard-limit", "Soft-limit", *used, "Available"]
    rows = [
        [
            clean(e["path"]),
            *limit_cells(
                e, e.get(kind), [amount(e.get(key), shown) for key in used.values()], shown
            ),
        ]
        for e in entries
    ]
    return table([*titles, "Soft-limit exceeded?", "Hard-limit exceeded?"], rows, paint)


def limit_cells(
    entry: dict[str, Any],
    bound: dict[str, Any] | None,
    used: list[str],
    shown: Callable[[int], str],
) -> list[Any]:
    if entry.get("error"):
        used[0] = clean(entry["error"])
    if bound is None:
        return ["N/A", "N/A", *used, "N/A", "N/A", "N/A"]
    soft = f"{bound['soft-percent']:g}% ({shown(bound['soft'])})"
    exceeded = [
        exceeded_cell(bound.get(f"{kind}-exceeded"), role)
        for kind, role in (("soft", "warn"), ("hard", "bad"))
    ]
    return [shown(bound["hard"]), soft, *used, amount(bound.get("available"), shown), *exceeded]


def exceeded_cell(exceeded: bool | None, role: str) -> Any:
    return Cell("Yes", role) if exceeded else "-" if exceeded is None else "No"


def amount(value: int | None, shown: Callable[[int], str]) -> str:
    return "-" if value is None else shown(value)


def exactly(word: str, rest: list[str], least: int, most: int) -> None:
    if not least <= len(rest) <= most:
        sample = SAMPLES.get(
            word.removesuffix("-objects") if word.startswith("remove") else word,
            f"{word} VALUE" if least else word,
        )
        raise WordError(
            f"unexpected word {rest[most]!r}"
            if len(rest) > most
            else f"{word} needs more arguments",
            f"for example: {sample}",
        )


def absolute(path: str) -> str:
    if not path.startswith("/"):
        raise WordError(
            f"{path!r} is not an absolute path",
            "specify the path within the volume, where / is the volume's root",
        )
    return path


def inode_quota(session: Session, words: Parsed) -> None:
    check_word(
        words.name(1),
        ["enable"],
        "only enable is accepted; `quota disable` also disables inode quota",
    )
    answer = session.write("POST", "quota", words.name(0), "inodes")
    session.show(answer, lambda _: f"volume inode-quota: {words.name(0)}: enabled")


ACTIONS: dict[str, Callable[[Session, str, str, list[str]], None]] = {
    "enable": switch,
    "disable": switch,
    "list": show,
    "list-objects": show,
    "limit-usage": limit,
    "limit-objects": limit,
    "remove": remove,
    "remove-objects": remove,
    **dict.fromkeys(SETTINGS, setting),
}
COMMANDS = {
    "quota": Spec(
        Grammar(
            USAGE,
            names=("VOLUME",),
            words=(Word(CREATE, flag_only=True, help="Create PATH if it is missing."),),
            rest="WORD",
            takes_any_path=True,
        ),
        "Limit the size or the number of files of directories, and show their usage.\n\n"
        "Enable quota on the volume first. PATH is a path within the volume, where / is the "
        "volume's root. SOFT% is the soft limit as a percentage of the hard limit. With "
        "--create-directory, setting a limit first creates PATH if it is missing.",
        quota,
        examples=(
            "gd2 volume quota data enable",
            "gd2 volume quota data limit-usage /projects 100GiB",
            "gd2 volume quota data list",
        ),
    ),
    "inode-quota": Spec(
        Grammar("VOLUME enable", names=("VOLUME", "WORD")),
        "Enable inode quota, which counts files and directories. `quota enable` normally enables "
        "it too.",
        inode_quota,
        examples=("gd2 volume inode-quota data enable",),
    ),
}
