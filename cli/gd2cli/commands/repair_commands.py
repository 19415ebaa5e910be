"""The commands of `gd2 volume` for a brick whose disk is faulty or has moved."""

from typing import Any

from gd2cli.commands.maintenance_commands import confirm_outage
from gd2cli.commands.volume_words import brick_problem
from gd2cli.commands.waiting import blockers_of
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, WordError
lazy from gd2cli.session import Session

ACCEPT_LOSS = (
    "With accept-loss, the command proceeds even if the brick has data that self-heal has not "
    "copied yet, if a check has found the other copies damaged, or if clients need the brick "
    "because another one of its set is offline or incomplete."
)
RESET = (
    "VOLUME BRICK start [accept-loss] | VOLUME BRICK BRICK commit [force] | "
    "VOLUME BRICK refill [force] [accept-loss] | VOLUME BRICK trust | VOLUME BRICK purge"
)


def brick_of(text: str) -> tuple[str, str]:
    """Split PEER:/path into the peer and the path, or raise WordError.

    >>> brick_of("node1:/b/1"), brick_of("[fd00::1]:/b")
    (('node1', '/b/1'), ('fd00::1', '/b'))
    """
    if wrong := brick_problem(text):
        raise WordError(wrong)
    peer, _, path = text.partition(":/")
    return peer.strip("[]"), "/" + path


def _filling(session: Session, volume: str, *new: str) -> str:
    """Say whether self-heal can fill a new brick, which may itself still be listed as offline."""
    for each in blockers_of(session, volume):
        if each["cause"] in ("brick-absent", "disabled") and each.get("brick") not in new:
            return f"The heal cannot finish while {each['what']}. {each['do']}"
    return (
        "self-heal is filling the new brick; check the progress with: "
        f"gd2 volume heal {volume} --wait"
    )


def _names_of_new_brick(volume: dict[str, Any], peer: str, path: str) -> list[str]:
    """Return the names that the new brick may have. On a device, it gets a path of its own."""
    bricks = [brick for each in volume.get("subvols", ()) for brick in each["bricks"]]
    on_peer = [brick for brick in bricks if peer in (brick["host"], brick["peer-id"])]
    named = [brick for brick in on_peer if brick["path"] == path]
    return [f"{brick['host']}:{brick['path']}" for brick in named or on_peer]


def replace_brick(session: Session, words: Parsed) -> None:
    name = words.name(0)
    (source_peer, source), (peer, path) = brick_of(words.name(1)), brick_of(words.name(2))
    if not words.flag("commit"):
        raise WordError("the word commit is missing", "replace-brick VOLUME SOURCE TARGET commit")
    body = {
        "src-peerid": source_peer,
        "src-brickpath": source,
        "dst-peerid": peer,
        "dst-brickpath": path,
        "force": words.flag("force"),
        "flags": {"create-brick-dir": True},
        **words.given("accept-loss"),
    }
    confirm_outage(session, name, [words.name(1)])
    answer = session.write("POST", "volumes", name, "replacebrick", body=body)

    def render(volume: dict[str, Any]) -> str:
        new = _names_of_new_brick(volume, peer, path)
        return (
            f"volume replace-brick: {name}: success\n{_filling(session, name, words.name(2), *new)}"
        )

    session.show(answer, render)


def adopt_brick(session: Session, words: Parsed) -> None:
    name = words.name(0)
    source_peer, source = brick_of(words.name(1))
    peer, path = brick_of(words.name(2))
    body = {
        "src-peerid": source_peer,
        "src-brickpath": source,
        "dst-peerid": peer,
        "dst-brickpath": path,
        **words.given("force"),
        **words.given("accept-loss"),
    }
    session.show(
        session.write("POST", "volumes", name, "adoptbrick", body=body),
        lambda _: (
            f"volume adopt-brick: {name}: success\nThe brick is now {words.name(2)}. Make sure "
            "that /etc/fstab mounts its disk there."
        ),
    )


def restore_bricks(session: Session, words: Parsed) -> None:
    name = words.name(0)
    if words.flag("accept-loss"):
        session.confirm(f"Serve volume {name} from bricks that may be outdated or lack files?")
    body = {**words.given("force"), **words.given("accept-loss")}
    session.show(
        session.write("POST", "volumes", name, "restorebricks", body=body),
        lambda _: (
            f"volume restore-bricks: {name}: success\nOptions, quota limits and snapshots are "
            "still those of the export."
        ),
    )


def reset_brick(session: Session, words: Parsed) -> None:
    name = words.name(0)
    if sum(map(words.flag, ("start", "commit", "refill", "trust", "purge"))) != 1:
        raise WordError(
            "one of start, commit, refill, trust and purge is needed", f"reset-brick {RESET}"
        )
    peer, path = brick_of(words.name(1))
    new_peer, new_path = brick_of(words.name(2) or words.name(1))
    if new_path != path:
        raise WordError(
            "reset-brick cannot move a brick, so both bricks must have the same path",
            "use replace-brick to move it",
        )
    if words.flag("trust"):
        _trust(session, name, words.name(1))
        return
    if words.flag("purge"):
        _purge(session, name, words.name(1))
        return
    confirm_outage(session, name, [words.name(1)])
    if words.flag("refill"):
        body = {"peerid": peer, "path": path, **words.given("accept-loss"), **words.given("force")}
        session.show(
            session.write("POST", "volumes", name, "resetbrick", "refill", body=body),
            lambda _: (
                f"volume reset-brick: {name}: success\n{_filling(session, name, words.name(1))}"
                "\nThe old files are in "
                f"{words.name(1).rstrip('/')}/.glusterfs/stale. If space is short, those that "
                "equal a current copy are deleted first. `gd2 health` names the rest."
            ),
        )
        return
    if words.flag("start"):
        answer = session.write(
            "POST",
            "volumes",
            name,
            "resetbrick",
            "start",
            body={"peerid": peer, "path": path, **words.given("accept-loss")},
        )
        session.show(
            answer,
            lambda _: (
                f"volume reset-brick: {name}: the brick is stopped; bring it back with commit, or "
                "with commit force if its disk still has its data"
            ),
        )
        return
    body = {"peerid": peer, "path": path, "force": words.flag("force")}
    if new_peer != peer:
        body["hostname"] = new_peer
    answer = session.write("POST", "volumes", name, "resetbrick", "commit", body=body)

    def committed_text(volume: dict[str, Any]) -> str:
        text = f"volume reset-brick: {name}: success"
        if words.flag("force") or volume["type"] == "Distribute":
            return text
        return f"{text}\n{_filling(session, name, words.name(2) or words.name(1))}"

    session.show(answer, committed_text)


def _trust(session: Session, name: str, brick: str) -> None:
    peer, path = brick_of(brick)
    session.confirm(
        f"Give up the writes that brick {brick} lacks? Newer bricks of its set go offline, and "
        "keep their files until you refill them."
    )
    body = {"peerid": peer, "path": path}
    session.show(
        session.write("POST", "volumes", name, "resetbrick", "trust", body=body),
        lambda _: f"volume reset-brick: {name}: success\n`gd2 health` shows what is left to do.",
    )


def _purge(session: Session, name: str, brick: str) -> None:
    peer, path = brick_of(brick)
    session.confirm(f"Delete the old files of brick {brick}? Some may be the last copies of files.")
    body = {"peerid": peer, "path": path}
    session.show(
        session.write("POST", "volumes", name, "resetbrick", "purge", body=body),
        lambda _: f"volume reset-brick: {name}: success\nThe files are deleted in the background.",
    )


def isolate_brick(session: Session, words: Parsed) -> None:
    name, (peer, path) = words.name(0), brick_of(words.name(1))
    if words.flag("force"):
        session.confirm("If the other copies do not suffice, clients will get errors.")
    body = {"peerid": peer, "path": path, **words.given("force")}
    session.show(
        session.write("POST", "volumes", name, "isolate-brick", body=body),
        lambda _: (
            f"volume isolate-brick: {name}: success\nClients no longer wait for the brick. "
            "`gd2 health` reports it until it is back and healed."
        ),
    )


COMMANDS = {
    "adopt-brick": Spec(
        Grammar(
            "VOLUME BRICK DIRECTORY [force] [accept-loss]",
            names=("VOLUME", "BRICK", "DIRECTORY"),
            words=(
                Word("force", help="Allow two bricks of a set on one peer."),
                Word(
                    "accept-loss",
                    help="In a distribute volume, accept a directory that lacks the latest writes.",
                ),
            ),
        ),
        "Serve a brick from the peer and the path to which its directory has moved.\n\n"
        "The brick keeps its files, so this also works without redundancy. The directory's stamp "
        "must name the brick. If DIRECTORY is the place of another brick of the volume, as after "
        "two disks were swapped, the two bricks exchange their places.",
        adopt_brick,
        examples=("gd2 volume adopt-brick data node3:/bricks/data node1:/mnt/disk3/data",),
    ),
    "restore-bricks": Spec(
        Grammar(
            "VOLUME [force] [accept-loss]",
            names=("VOLUME",),
            words=(
                Word("force", help="Leave a brick offline if its peer or device is unknown."),
                Word("accept-loss", help="Keep the bricks of the export instead."),
            ),
        ),
        "Give a volume of a restored pool the bricks that it got after the export.\n\n"
        "Each brick keeps a list of its volume's bricks. If that list is later than the export, "
        "the volume stays offline until you run this command. No file is changed.",
        restore_bricks,
        examples=("gd2 volume restore-bricks data",),
    ),
    "isolate-brick": Spec(
        Grammar(
            "VOLUME BRICK [force]",
            names=("VOLUME", "BRICK"),
            words=(Word("force", help="Proceed even if the volume cannot spare the brick."),),
        ),
        "Make clients continue without a brick that hangs.\n\n"
        "The brick's process is killed, and its connections are reset even if the process cannot "
        "exit. The brick restarts and is healed when its disk responds again. With brick "
        "multiplexing, this applies to all bricks of the process.",
        isolate_brick,
        examples=("gd2 volume isolate-brick data node3:/bricks/data",),
    ),
    "replace-brick": Spec(
        Grammar(
            "VOLUME SOURCE-BRICK NEW-BRICK commit [force] [accept-loss]",
            names=("VOLUME", "SOURCE-BRICK", "NEW-BRICK"),
            words=(
                Word("commit", help="Required, as in gluster."),
                Word("force", help="Skip the checks of the new brick's location and free space."),
                Word(
                    "accept-loss",
                    help="Proceed even if the brick may have the only good copy of some data.",
                ),
            ),
        ),
        "Replace a brick with an empty one, which self-heal then fills. This works even if the "
        "peer of the old brick is dead. For a brick on a device, NEW-BRICK can be another device, "
        "as PEER:DEVICE.\n\n" + ACCEPT_LOSS,
        replace_brick,
        examples=("gd2 volume replace-brick data node3:/bricks/data node4:/bricks/data commit",),
    ),
    "reset-brick": Spec(
        Grammar(
            RESET,
            names=("VOLUME", "BRICK"),
            optional=("BRICK",),
            words=(
                Word("start", help="Stop the brick."),
                Word("commit", help="Bring the brick back."),
                Word("refill", help="Set the brick's files aside, and fill it from the others."),
                Word("trust", help="Continue with a brick that was rolled back."),
                Word("purge", help="Delete the files that a refill has set aside."),
                Word(
                    "force",
                    help="With commit, accept a brick that still has its data. With refill, skip the "
                    "check of its free space.",
                ),
                Word(
                    "accept-loss",
                    help="Proceed even if the brick may have the only good copy of some data.",
                ),
            ),
        ),
        "Take a brick out of service to work on its disk, and bring it back.\n\n"
        "Use start to stop the brick, and commit to bring it back with an empty directory. Use "
        "commit force if the brick still has its data.\n\n"
        "A brick that was restored from a backup and has missed changes is kept offline. Use "
        "refill to bring it up to date, or trust if no newer copy is left.\n\n" + ACCEPT_LOSS,
        reset_brick,
        examples=(
            "gd2 volume reset-brick data node3:/bricks/data start",
            "gd2 volume reset-brick data node3:/bricks/data node3:/bricks/data commit",
            "gd2 volume reset-brick data node3:/bricks/data refill",
        ),
    ),
}
