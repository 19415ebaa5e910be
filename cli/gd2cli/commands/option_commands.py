"""gd2 volume set, get, reset and group: manage the options of a volume or the pool (`all`)."""

from collections.abc import Mapping, Sequence
from typing import Any
lazy from difflib import get_close_matches

from gd2cli.output.tables import Paint, table
from gd2cli.output.volume_text import mount_options
from gd2cli.output.wrapping import wrapped
from gd2cli.problems import NOT_FOUND, Problem, clean
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, WordError, check_word, suggestion
lazy from gd2cli.session import Session

POOL = "all"
SET_GRAMMAR = Grammar(
    "VOLUME|all KEY VALUE [KEY VALUE ...] | VOLUME group NAME | help [KEY]",
    names=("VOLUME",),
    rest="KEY VALUE",
)
SHARD = "features.shard"
LOCKING = "multi-client-locking"


def set_options(session: Session, words: Parsed) -> None:
    name = words.name(0)
    if name == "help" and not words.rest:
        session.report("options", text=help_text)  # List the options that the pool supports.
        return
    if name == "help" and len(words.rest) == 1:  # With a value too, it names a volume called help.
        describe_option(session, words.rest[0])
        return
    if words.rest[:1] == ("group",):
        set_group(session, name, words.rest[1:])
        return
    answer = session.write("POST", *options_of(name), body={"options": pairs(words.rest)})
    session.show(answer, lambda _: "volume set: success")


def options_of(name: str) -> tuple[str, ...]:
    return ("cluster", "options") if name == POOL else ("volumes", name, "options")


def set_pool(session: Session, words: Parsed) -> None:
    answer = session.write("POST", "cluster", "options", body={"options": pairs(words.rest)})
    session.show(answer, lambda _: "cluster set: success")


def set_group(session: Session, name: str, rest: Sequence[str]) -> None:
    if len(rest) != 1 or name == POOL:
        raise WordError(
            "a volume name and one option group name are needed", "gd2 volume set VOLUME group NAME"
        )
    answer = session.write("POST", "volumes", name, "options", body={"group": rest[0]})
    applied = f"volume set: group {rest[0]} was applied to {name}"
    session.show(answer, lambda volume: applied + mount_advice(volume))


def mount_advice(volume: dict[str, Any]) -> str:
    needed = clean(mount_options(volume))
    return f"\nMount the volume again on every client, with -o {needed}" if needed else ""


def pairs(words: Sequence[str]) -> dict[str, str]:
    """Turn KEY VALUE arguments into a dictionary, or raise WordError."""
    if not words:
        raise WordError("KEY VALUE is missing", "`gd2 volume set help` lists the options")
    if len(words) % 2:
        raise WordError(
            f"option {words[-1]!r} has no value",
            "give KEY VALUE pairs; a value with spaces needs quotes",
        )
    options = dict(zip(words[::2], words[1::2], strict=True))
    if len(options) != len(words) // 2:
        raise WordError("an option is given twice; specify each option once")
    return options


def help_text(options: list[dict[str, Any]], paint: Paint) -> str:
    rows = [
        [o["name"], o["default-value"], o["help"] or ", ".join(o["values"]) or o["type"]]
        for o in options
        if o["documented"]
    ]
    return table(["Option", "Default", "Description"], rows, paint)


def describe_option(session: Session, name: str) -> None:
    """Show the description of one option. As in `volume set`, its prefix may be left out."""
    known = {option["name"]: option for option in session.get("options").data}
    matches = [full for full in known if name in (full, full.partition(".")[2])]
    if len(matches) > 1:
        raise WordError(f"option {name!r} is ambiguous", f"use one of: {', '.join(matches)}")
    if not matches:
        close = get_close_matches(name, known, n=1)
        raise Problem(
            f"there is no option {name!r}",
            exit_code=NOT_FOUND,
            hint=f"did you mean {close[0]!r}?"
            if close
            else "`gd2 volume set help` lists the options",
        )
    session.show_data(known[matches[0]], lambda option: description_text(option, session.paint))


def description_text(option: dict[str, Any], paint: Paint) -> str:
    facts = {
        "Option": option["name"],
        "Applies to": "the pool" if option["scope"] == "pool" else "a volume",
        "Type": option["type"],
        "Values": ", ".join(option["values"]),
        "Default": option["default-value"],
        "Description": option["help"],
    }
    lines: list[str] = []
    for label, text in facts.items():
        if text:
            lines += wrapped(text, f"{label}:".ljust(13), " " * 13, paint.prose_columns)
    return "\n".join(lines)


def get_options(session: Session, words: Parsed) -> None:
    name, key = words.names
    if name == POOL:
        get_pool_options(session, key)
    elif key == "all":
        session.report("volumes", name, "options", text=options_text)
    else:
        session.show(
            session.get("volumes", name, "options", key),
            lambda option: options_text([option], session.paint),
        )


def get_pool_options(session: Session, key: str) -> None:
    answer = session.get("cluster", "options")
    if key == "all":
        session.show(answer, lambda options: options_text(options, session.paint))
        return
    known = {o["key"]: o for o in answer.data}
    if key not in known:
        raise Problem(
            f"there is no pool option {key!r}",
            exit_code=NOT_FOUND,
            hint=suggestion(key, list(known)),
        )
    session.show_data(known[key], lambda option: options_text([option], session.paint))


def options_text(options: Sequence[Mapping[str, Any]], paint: Paint) -> str:
    rows = [[o.get("name", o.get("key", "")), value_of(o)] for o in options]
    return table(["Option", "Value"], rows, paint)


def value_of(option: Mapping[str, Any]) -> str:
    """Return an option's value, marking a default as gluster does."""
    value = str(option["value"])
    return value if option.get("modified") else f"{value} (DEFAULT)".lstrip()


def groups(session: Session) -> dict[str, dict[str, Any]]:
    return {g["name"]: g for g in session.get("volumes", "options-group").data}


def group(session: Session, words: Parsed) -> None:
    """Run `list`, `show NAME`, `create NAME KEY VALUE...` or `delete NAME`."""
    what, name, rest = words.name(0), words.name(1), words.rest
    check_word(what, GROUP_WORDS, f"possible here: {', '.join(GROUP_WORDS)}")
    if (what == "list") == bool(name) or (rest and what != "create"):
        raise WordError(f"{what} takes {'no name' if what == 'list' else 'one name'}", GROUP_USAGE)
    if what == "list":
        found = session.get("volumes", "options-group")
        session.show(found, lambda shown: "\n".join(sorted(g["name"] for g in shown)))
    elif what == "show":
        session.show_data(group_of(session, name), lambda shown: group_text(shown, session.paint))
    elif what == "create":
        options = [{"name": key, "onvalue": value} for key, value in pairs(rest).items()]
        body = {"name": name, "options": options}
        answer = session.write("POST", "volumes", "options-group", body=body)
        session.show(answer, lambda _: f"volume group create: success: {name}")
    else:
        warning = f"Group {name} will be deleted. Volumes keep the options that it set."
        answer = session.write("DELETE", "volumes", "options-group", name, confirm=warning)
        session.show(answer, lambda _: f"volume group delete: success: {name}")


def group_of(session: Session, name: str) -> dict[str, Any]:
    known = groups(session)
    if name not in known:
        raise Problem(
            f"there is no option group {name!r}",
            exit_code=NOT_FOUND,
            hint=suggestion(name, list(known)) or "`gd2 volume group list` shows the groups",
        )
    return known[name]


def group_text(shown: dict[str, Any], paint: Paint) -> str:
    rows = [[option["name"], option["onvalue"]] for option in shown["options"]]
    return table(["Option", "Value"], rows, paint)


def _needed_for_locking(session: Session, volume: str) -> set[str]:
    """Return the options without which programs that share files in the volume would lose updates."""
    if "direct-io-mode" not in session.get("volumes", volume).data.get("mount-options", ()):
        return set()
    return {option["name"] for option in group_of(session, LOCKING)["options"]}


def reset_group(session: Session, volume: str, name: str) -> None:
    options = [option["name"] for option in group_of(session, name)["options"]]
    kept = set() if name == LOCKING else _needed_for_locking(session, volume) & set(options)
    if not (options := [option for option in options if option not in kept]):
        raise Problem(
            f"group {LOCKING} needs all options of group {name} on volume {volume}",
            hint=f"if no programs share files there, run `gd2 volume reset {volume} group {LOCKING}`",
        )
    rest = f", except those that group {LOCKING} needs" if kept else ""
    if SHARD in options and len(options) > 1:
        options.remove(SHARD)
        rest += f", but not {SHARD}, because stored files can depend on it"
    warning = (
        f"The options of group {name} will be reset to their defaults on volume {volume}{rest}."
    )
    body = {"options": options, "if-set": True}
    answer = session.write("DELETE", "volumes", volume, "options", body=body, confirm=warning)
    session.show(
        answer, lambda _: f"volume reset: the options of group {name} were reset on {volume}{rest}"
    )


def reset(session: Session, words: Parsed) -> None:
    name, key = words.name(0), words.name(1)
    if key == "group" and words.name(2) and name != POOL:
        reset_group(session, name, words.name(2))
        return
    if words.name(2):
        raise WordError(f"unexpected word {words.name(2)!r}", "gd2 volume reset VOLUME group NAME")
    where = "the pool" if name == POOL else f"volume {name}"
    warning = (
        f"{f'Option {key}' if key and key != 'all' else 'All options'} of {where} will be reset "
        "to the default."
    )
    body: dict[str, Any] = {"options": [key]} if key and key != "all" else {"all": True}
    if name != POOL:
        body["force"] = words.flag("force")
    answer = session.write(
        "DELETE", *options_of(name), body={**body, "if-set": True}, confirm=warning
    )
    session.show(answer, lambda _: "volume reset: success")


GROUP_WORDS = ("list", "show", "create", "delete")
GROUP_USAGE = "list | show NAME | create NAME KEY VALUE [KEY VALUE ...] | delete NAME"
COMMANDS = {
    "group": Spec(
        Grammar(
            GROUP_USAGE, names=("list|show|create|delete",), optional=("NAME",), rest="KEY VALUE"
        ),
        "Manage option groups, which are named sets of options.\n\n"
        "Apply a group with `gd2 volume set VOLUME group NAME`. Each file in "
        "/var/lib/glusterd/groups on the peer that receives the request is also a group.",
        group,
        examples=("gd2 volume group show virt",),
    ),
    "set": Spec(
        SET_GRAMMAR,
        "Set options of a volume. If one option is invalid, none is set.\n\n"
        "Use `all` instead of a volume name to set pool-wide options. Use `group NAME` to apply "
        "an option group, and `help` to list the available options or to describe one.",
        set_options,
        examples=(
            "gd2 volume set data performance.cache-size 256MB",
            "gd2 volume set data group virt",
        ),
    ),
    "set-pool": Spec(
        Grammar("KEY VALUE [KEY VALUE ...]", rest="KEY VALUE"),
        "Set pool-wide options. This is the same as `volume set all`.",
        set_pool,
        examples=("gd2 cluster set rest.plain-http local",),
    ),
    "get": Spec(
        Grammar("VOLUME|all KEY|all", names=("VOLUME", "KEY")),
        "Show one option of a volume, or all of them.\n\n"
        "Use `all` instead of a volume name to show pool-wide options.",
        get_options,
        examples=("gd2 volume get data performance.cache-size",),
    ),
    "reset": Spec(
        Grammar(
            "VOLUME|all [KEY] [force] | VOLUME group NAME",
            names=("VOLUME",),
            optional=("KEY", "NAME"),
            words=(Word("force", help="Also reset protected options."),),
        ),
        "Reset an option to its default, or all options if no KEY is given.\n\n"
        "Use `all` instead of a volume name to reset pool-wide options. With force, protected "
        "options are also reset.",
        reset,
        examples=("gd2 volume reset data performance.cache-size",),
    ),
}
