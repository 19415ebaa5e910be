"""gd2 snapshot: take, serve, clone, restore and schedule volume snapshots."""

from typing import Any

from gd2cli.output import snapshot_text as text
from gd2cli.output.tables import counted
from gd2cli.problems import clean
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, WordError, number, one_of
lazy from gd2cli.session import Session

LIMITS = ("snap-max-hard-limit", "snap-max-soft-limit")
SWITCHES = ("auto-delete", "activate-on-create")


def create(session: Session, words: Parsed) -> None:
    body = {
        "snapname": words.name(0),
        "volname": words.name(1),
        "timestamp": not words.flag("no-timestamp"),
        "description": words.text("description"),
        "force": words.flag("force"),
    }
    session.show(
        session.write("POST", "snapshots", body=body),
        lambda info: clean(
            f"snapshot create: {info['name']}: success (clients were paused for "
            f"{info['pause-ms']:.0f} ms)"
        ),
    )


def _of_volume(session: Session, volume: str) -> list[dict[str, Any]]:
    """Return the snapshots of a volume, or of all volumes if the name is empty."""
    groups = session.get("snapshots", query={"volume": volume} if volume else None).data
    return [info for group in groups for info in group["snaps"]]


def _selected(session: Session, words: Parsed) -> list[dict[str, Any]]:
    if words.name(0) and words.text("volume"):
        raise WordError("give either a snapshot or a volume, not both")
    if words.name(0):
        return [session.get("snapshots", words.name(0)).data]
    return _of_volume(session, words.text("volume"))


def list_snapshots(session: Session, words: Parsed) -> None:
    answer = session.get("snapshots", query={"volume": words.name(0)} if words.name(0) else None)
    session.show(answer, lambda groups: text.listing(groups, session.paint))


def info(session: Session, words: Parsed) -> None:
    session.show_data(_selected(session, words), text.details)


def status(session: Session, words: Parsed) -> None:
    found = [session.get("snapshots", s["id"], "status").data for s in _selected(session, words)]
    session.show_data(found, lambda each: text.statuses(each, session.paint))


def activate(session: Session, words: Parsed) -> None:
    session.show(
        session.write("POST", "snapshots", words.name(0), "activate", body=words.given("force")),
        lambda info: (
            clean(f"snapshot activate: {info['name']}: success")
            + clean(f" (mount it as {text.mount_source(info)})")
        ),
    )


def deactivate(session: Session, words: Parsed) -> None:
    answer = session.write("POST", "snapshots", words.name(0), "deactivate")
    session.show(answer, lambda info: clean(f"snapshot deactivate: {info['name']}: success"))


def clone(session: Session, words: Parsed) -> None:
    body = {"clonename": words.name(0)}
    session.show(
        session.write("POST", "snapshots", words.name(1), "clone", body=body),
        lambda volume: clean(
            f"snapshot clone: {volume['name']}: success (start it with: gd2 volume start "
            f"{volume['name']})"
        ),
    )


def restore(session: Session, words: Parsed) -> None:
    name, body = words.name(0), words.given("force")
    path = ("snapshots", name, "restore")
    preview = session.get(*path).data
    if preview["obstacle"] or preview["volume-started"] or (preview["missing-bricks"] and not body):
        # This raises the server's refusal, so that nobody confirms in vain.
        session.write("POST", *path, body=body, query={"dry-run": "true"})
    lost = (
        f"Volume {preview['volume']} returns to snapshot {preview['snapshot']}. Everything "
        "written since then is lost, unless a later snapshot has it."
    )
    session.confirm("\n  ".join(map(clean, (lost, *preview["effects"]))))
    session.show(
        session.write("POST", *path, body=body),
        lambda volume: clean(
            f"snapshot restore: {name}: success (start the volume with: gd2 volume start "
            f"{volume['name']})"
        ),
    )


def delete(session: Session, words: Parsed) -> None:
    if sum(map(bool, (words.name(0), words.text("volume"), words.flag("all")))) != 1:
        raise WordError("say what to delete", "give a snapshot, `volume VOLUME` or `all`")
    if chosen := _selected(session, words):
        what = (
            f"Snapshot {chosen[0]['name']}" if words.name(0) else counted(len(chosen), "snapshot")
        )
        session.confirm(clean(f"{what} will be deleted. This cannot be undone."))
    if session.settings.dry_run and len(chosen) > 1:
        names = ", ".join(snapshot["name"] for snapshot in chosen)
        session.warn((f"these snapshots would be deleted, and only the first is checked: {names}",))
    for snapshot in chosen:
        session.write("DELETE", "snapshots", snapshot["id"])
    session.show_data(
        [snapshot["name"] for snapshot in chosen],
        lambda names: (
            "\n".join(clean(f"snapshot delete: {name}: success") for name in names) or text.NONE
        ),
    )


def config(session: Session, words: Parsed) -> None:
    body: dict[str, Any] = {name: words.count(name) for name in LIMITS if words.count(name)}
    for name in filter(words.text, SWITCHES):
        body[name] = one_of(words.text(name), ("enable", "disable"), "the value") == "enable"
    volume = {"volume": words.name(0)} if words.name(0) else {}
    if body:
        answer = session.write("POST", "snapshots", "config", body=body | volume)
        session.show(answer, lambda _: "snapshot config: success")
    else:
        answer = session.get("snapshots", "config", query=volume)
        session.show(answer, lambda found: text.settings(found, session.paint))


def schedule(session: Session, words: Parsed) -> None:
    body: dict[str, Any] = {
        period: number(words.text(period), "a number of snapshots")
        for period in filter(words.text, text.PERIODS)
    }
    body |= {"at": words.text("at")} if words.text("at") else {}
    name = words.name(0)
    path = ("volumes", name, "snapshot-schedule")
    if not name and (body or words.flag("off")):
        raise WordError("VOLUME is missing")
    if body and words.flag("off"):
        raise WordError("off removes the schedule, so it cannot be combined with settings")
    if not name:
        session.report("snapshot-schedules", text=text.schedules)
    elif words.flag("off"):
        done = f"snapshot schedule: {name}: removed (its snapshots are kept)"
        session.show(session.write("DELETE", *path), lambda _: clean(done))
    else:
        answer = session.write("POST", *path, body=body) if body else session.get(*path)
        session.show(answer, lambda found: text.schedules([found], session.paint))


VOLUME = Word("volume", "text", help="Select all snapshots of this volume.")
SELECTION = Grammar("[SNAPSHOT | volume VOLUME]", optional=("SNAPSHOT",), words=(VOLUME,))
CREATE_WORDS = (
    Word("no-timestamp", help="Do not append the time to the name."),
    Word("description", "text", help="One line of text to store with the snapshot."),
    Word(
        "force",
        help="Take the snapshot although bricks are down, if every subvolume has quorum and a "
        "complete copy.",
    ),
)
CONFIG_WORDS = (
    Word("snap-max-hard-limit", "count", help="The most snapshots that a volume may have."),
    Word(
        "snap-max-soft-limit",
        "count",
        help="The percentage of the hard limit above which there is a health warning.",
    ),
    Word(
        "auto-delete",
        "text",
        help="Whether each new snapshot above the soft limit deletes the volume's oldest.",
    ),
    Word("activate-on-create", "text", help="Whether new snapshots are activated at once."),
)
SCHEDULE_WORDS = (
    *(
        Word(period, "text", help=f"The number of {period} snapshots to keep, or 0 to take none.")
        for period in text.PERIODS
    ),
    Word("at", "text", help="The time of day in UTC. Hourly snapshots use its minute."),
    Word("off", help="Remove the schedule and keep its snapshots."),
)
COMMANDS = {
    "create": Spec(
        Grammar(
            "SNAPSHOT VOLUME [no-timestamp] [description TEXT] [force]",
            names=("SNAPSHOT", "VOLUME"),
            words=CREATE_WORDS,
        ),
        "Take a snapshot of a started volume.\n\n"
        "All bricks are copied at one instant, and clients see a short pause. The bricks must be "
        "on btrfs, on LVM thin volumes or on loop devices. The time is appended to the name, as "
        "in nightly_GMT-2026.01.31-23.00.00.",
        create,
        examples=("gd2 snapshot create nightly gv0", "gd2 snapshot create old gv0 no-timestamp"),
    ),
    "list": Spec(
        Grammar("[VOLUME]", optional=("VOLUME",)),
        "List the snapshots of one volume or of all volumes, oldest first.",
        list_snapshots,
        examples=("gd2 snapshot list gv0",),
    ),
    "info": Spec(
        SELECTION,
        "Show the details of one snapshot, of those of a volume, or of all.",
        info,
        examples=("gd2 snapshot info volume gv0",),
    ),
    "status": Spec(
        SELECTION,
        "Show the bricks and the storage of one snapshot, of those of a volume, or of all.",
        status,
        examples=("gd2 snapshot status old",),
    ),
    "activate": Spec(
        Grammar(
            "SNAPSHOT [force]",
            names=("SNAPSHOT",),
            words=(Word("force", help="Restart the stopped bricks of an activated snapshot."),),
        ),
        "Start the bricks of a snapshot, so that clients can read it.\n\n"
        "Clients mount it as HOST:/snaps/SNAPSHOT/VOLUME. If the volume has features.uss, they "
        "also find it in the directory .snaps.",
        activate,
        examples=("gd2 snapshot activate old",),
    ),
    "deactivate": Spec(
        Grammar("SNAPSHOT", names=("SNAPSHOT",)),
        "Stop the bricks of a snapshot. Its data is kept, but its mounts stop working.",
        deactivate,
        examples=("gd2 snapshot deactivate old",),
    ),
    "clone": Spec(
        Grammar("NEW-VOLUME SNAPSHOT", names=("NEW-VOLUME", "SNAPSHOT")),
        "Create a writable volume with the contents of a snapshot.\n\n"
        "The new volume shares its disks with the original, and is not started.",
        clone,
        examples=("gd2 snapshot clone gv0-test old",),
    ),
    "restore": Spec(
        Grammar(
            "SNAPSHOT [force]",
            names=("SNAPSHOT",),
            words=(
                Word(
                    "force",
                    help="Restore although the snapshot has no copy of some replicas. You must "
                    "then bring those bricks back with reset-brick refill.",
                ),
            ),
        ),
        "Return a stopped volume to the contents and options of a snapshot.\n\n"
        "Everything written since is lost, unless a later snapshot has it. The bricks keep their "
        "paths, and all snapshots are kept. The command lists the options that will change, and "
        "asks for confirmation.",
        restore,
        examples=("gd2 snapshot restore old",),
    ),
    "delete": Spec(
        Grammar(
            "SNAPSHOT | volume VOLUME | all",
            optional=("SNAPSHOT",),
            words=(VOLUME, Word("all", help="Select all snapshots in the pool.")),
        ),
        "Delete snapshots and free their space.\n\n"
        "A peer that is offline removes its part when it returns.",
        delete,
        examples=("gd2 snapshot delete old", "gd2 snapshot delete volume gv0"),
    ),
    "config": Spec(
        Grammar(
            "[VOLUME] [snap-max-hard-limit N] [snap-max-soft-limit PERCENT] "
            "[auto-delete enable|disable] [activate-on-create enable|disable]",
            optional=("VOLUME",),
            words=CONFIG_WORDS,
        ),
        "Show or change the snapshot settings.\n\n"
        "They apply to the whole pool, but a volume can have a lower hard limit of its own.",
        config,
        examples=("gd2 snapshot config gv0 snap-max-hard-limit 50",),
    ),
    "schedule": Spec(
        Grammar(
            "[VOLUME [--hourly N] [--daily N] [--weekly N] [--monthly N] [--at HH:MM] | VOLUME off]",
            optional=("VOLUME",),
            words=SCHEDULE_WORDS,
        ),
        "Show, set or remove the snapshot schedule of a volume.\n\n"
        "The pool takes a snapshot in every period and deletes the expired ones. Settings that "
        "you leave out keep their values.",
        schedule,
        examples=(
            "gd2 snapshot schedule gv0 --hourly 24 --daily 7",
            "gd2 snapshot schedule gv0 off",
        ),
    ),
}
