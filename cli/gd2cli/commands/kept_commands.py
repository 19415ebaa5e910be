"""gd2 volume kept: list, restore and purge the copies that repairs have kept."""

import posixpath
import time
from collections.abc import Sequence

from gd2cli.commands.waiting import Poll
from gd2cli.output.kept_text import Json, list_text, progress_text, purge_warning, restored_text
from gd2cli.output.progress import Bar
from gd2cli.output.tables import counted, size
from gd2cli.problems import NOT_FOUND, Problem
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, WordError, action
lazy from gd2cli.session import Session

USAGE = (
    "VOLUME [list [PATH...]] | restore ID|PATH [--to PATH] [--source BRICK] | "
    "purge (ID...|PATH...|--all) [--keep-last]"
)
OPTIONS = {"list": (), "restore": ("to", "source"), "purge": ("all", "keep-last")}
PAGE, IDS_AT_ONCE, NAMED_MAX = 10_000, 50_000, 10
BUSY_S = 90.0


def kept(session: Session, words: Parsed) -> None:
    name, (verb, wanted) = words.name(0), action(words.rest or ("list",), list(OPTIONS))
    for option in words.values.keys() - set(OPTIONS[verb]):
        raise WordError(f"--{option} cannot be used with {verb}", USAGE)
    if "" in wanted:
        raise WordError("an ID or a PATH is empty")
    if verb == "restore" and len(wanted) != 1:
        raise WordError("restore needs one ID or PATH", USAGE)
    if verb == "purge" and words.flag("all") == bool(wanted):
        raise WordError("purge needs either IDs and PATHs, or --all", USAGE)
    {"list": _list, "restore": _restore, "purge": _purge}[verb](session, name, wanted, words)


def _fetch(session: Session, name: str) -> Json:
    """Return the list with the items of all pages, after waiting a while for busy bricks."""
    deadline = time.monotonic() + BUSY_S
    items: dict[str, Json] = {}
    offset = 0
    while True:
        query = {"limit": str(PAGE), "offset": str(offset)}
        page: Json = session.get("volumes", name, "kept", query=query).data
        if page["busy"] and time.monotonic() < deadline:
            continue  # The daemon has waited before it answered.
        items |= {item["id"]: item for item in page["items"]}
        if (offset := offset + PAGE) >= page["count"]:
            return {**page, "items": list(items.values())}


def _normal(text: str) -> str:
    if text.startswith("gfid:"):
        return f"<{text}>"
    return posixpath.normpath("/" + text.lstrip("/")) if text.startswith("/") else text


def _is_within(path: str, top: str) -> bool:
    return f"{path}/".startswith(f"{top.rstrip('/')}/")


def _below(listing: Json, text: str) -> list[Json]:
    """Return the item with this id, or the items at and below this path."""
    top = _normal(text)
    return [item for item in listing["items"] if item["id"] == top or _is_within(item["path"], top)]


def _around(listing: Json, text: str) -> list[Json]:
    """Return the kept directories that may contain this path."""
    trees = (item for item in listing["items"] if item["what"] == "directory")
    return [item for item in trees if _is_within(_normal(text), item["path"])]


def _not_found(listing: Json, text: str) -> Problem:
    hint = f"`gd2 volume kept {listing['volume']} list` shows the IDs and paths"
    if trees := _around(listing, text):
        hint = f"it may be within the kept directory {trees[0]['path']}, which is one item"
    return Problem(
        f"volume {listing['volume']} has no kept copy of {text}",
        exit_code=NOT_FOUND,
        hint=hint,
        lines=[("incomplete", gap) for gap in listing["incomplete"]],
    )


def _list(session: Session, name: str, wanted: Sequence[str], words: Parsed) -> None:
    listing = _fetch(session, name)
    if wanted:
        ids = {
            i["id"] for text in wanted for i in (*_below(listing, text), *_around(listing, text))
        }
        items = [item for item in listing["items"] if item["id"] in ids]
        last = [item["path"] for item in items if item["last"]]
        listing |= {
            "count": len(items),
            "size": sum(item["size"] for item in items),
            "items": items,
        }
        listing |= {"last-count": len(last), "last-paths": last[: len(listing["last-paths"])]}
    session.show_data(listing, lambda data: list_text(data, session.paint))


def _one(listing: Json, text: str) -> Json:
    below = _below(listing, text)
    exact = [item for item in below if _normal(text) in (item["id"], item["path"])]
    if len(exact) == 1:
        return exact[0]
    if not below:
        raise _not_found(listing, text)
    found = exact or below
    raise Problem(
        f"{text} matches {counted(len(found), 'kept item')}, and a restore takes exactly one",
        hint=f"name one by its ID; `gd2 volume kept {listing['volume']} list PATH` shows them all",
        lines=[(i["id"], f"{i['path']} ({i['what']}, {i['kept']})") for i in found[:NAMED_MAX]],
    )


def _restore(session: Session, name: str, wanted: Sequence[str], words: Parsed) -> None:
    item = _one(_fetch(session, name), wanted[0])
    body = {"id": item["id"], "to": words.text("to"), "source": words.text("source")}
    started = session.write("POST", "volumes", name, "kept", "restore", body=body).data
    restore = _until_restored(session, name, started["id"])
    if restore["error"]:
        raise Problem(
            f"cannot restore {restore['path']}: {restore['error']}",
            hint="the kept copy is unchanged; remove the cause, and restore it again",
        )
    session.show_data(restore, lambda data: restored_text(name, data))


def _until_restored(session: Session, name: str, identity: str) -> Json:
    poll = Poll(session)
    with Bar() as bar:
        for _ in poll.rounds():
            if (answer := poll.get("volumes", name, "kept", "restore")) is None:
                continue
            restore: Json = answer.data
            if restore["id"] != identity:
                raise Problem(
                    "another restore has begun, so the result of this one is not known",
                    hint=f"`gd2 events {name}` shows where the copy is",
                )
            if restore["state"] != "running":
                return restore
            if restore["waiting"]:
                poll.tolerate(Problem(f"the restore is waiting for {restore['waiting']}"))
            else:
                poll.fine()
            bar.show(progress_text(restore), restore["done"] / max(1, restore["size"]))
    raise AssertionError


def _purge(session: Session, name: str, wanted: Sequence[str], words: Parsed) -> None:
    listing = _fetch(session, name)
    chosen = {} if wanted else {item["id"]: item for item in listing["items"]}
    for text in wanted:
        if not (found := _below(listing, text)):
            raise _not_found(listing, text)
        chosen |= {item["id"]: item for item in found}
    items = [item for item in chosen.values() if not (item["last"] and words.flag("keep-last"))]
    if items and not session.settings.dry_run:
        session.confirm(purge_warning(name, items))
    total = _send_purge(session, listing, items, keep_last=words.flag("keep-last"))
    freed = f"purged {counted(total['count'], 'item')}, which freed {size(total['size'])}"
    session.show_data(total, lambda _: f"volume kept: {name}: {freed}")
    if total["incomplete"]:
        raise Problem(
            "the purge is incomplete",
            hint=f"`gd2 volume kept {name} list` shows what is left; purge it again later",
            lines=[("cause", gap) for gap in total["incomplete"]],
        )


def _send_purge(session: Session, listing: Json, items: list[Json], *, keep_last: bool) -> Json:
    """Purge by id even for --all, so that nothing is deleted that the user has not confirmed."""
    name, ids = listing["volume"], [item["id"] for item in items]
    total = {"volume": name, "count": 0, "size": 0, "incomplete": [], "busy": False}
    for start in range(0, len(ids), IDS_AT_ONCE):
        body = {"ids": ids[start : start + IDS_AT_ONCE], "keep-last": keep_last}
        part = session.write("POST", "volumes", name, "kept", "purge", body=body).data
        if part["busy"]:
            part = _after_deletion(_fetch(session, name), items[start : start + IDS_AT_ONCE])
        total |= {key: total[key] + part[key] for key in ("count", "size", "incomplete")}
        total["busy"] = part["busy"]
    gaps = total["incomplete"] if ids else listing["incomplete"]
    return total | {"incomplete": list(dict.fromkeys(gaps))}


def _after_deletion(listing: Json, items: list[Json]) -> Json:
    """Work out the result of a purge that the bricks have finished in the background."""
    remaining = {item["id"] for item in listing["items"]}
    gone = [item for item in items if item["id"] not in remaining]
    left = []
    if gone != items:
        left.append(f"{counted(len(items) - len(gone), 'item')} could not be deleted")
    freed = {"count": len(gone), "size": sum(item["size"] for item in gone)}
    return {**freed, "incomplete": [*listing["incomplete"], *left], "busy": listing["busy"]}


COMMANDS = {
    "kept": Spec(
        Grammar(
            USAGE,
            names=("VOLUME",),
            words=(
                Word("to", "text", flag_only=True, help="Restore to this path in the volume."),
                Word("source", "text", flag_only=True, help="Restore the copy of this brick."),
                Word("all", flag_only=True, help="Purge every kept copy of the volume."),
                Word("keep-last", flag_only=True, help="Do not purge the last copy of any file."),
            ),
            rest="WORD",
        ),
        "List, restore or purge the copies that repairs have kept.\n\n"
        "A repair keeps whatever it replaces. The last copy of a file stays until you purge it, "
        "and everything else expires after 14 days.\n\n"
        "A restore never overwrites anything. If the path is taken, the copy gets a new name "
        "beside it. A purge frees the space, and takes everything below a PATH.",
        kept,
        examples=(
            "gd2 volume kept data",
            "gd2 volume kept data restore /reports/may.txt",
            "gd2 volume kept data purge --all",
        ),
    )
}
