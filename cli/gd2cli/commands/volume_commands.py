"""gd2 volume: create, start, stop, delete and inspect volumes. See option_commands for options."""

import sys
from contextlib import suppress
from functools import partial
from typing import Any

from gd2cli.commands.volume_words import CREATE as CREATE_GRAMMAR
from gd2cli.commands.volume_words import brick_problem, create_body
from gd2cli.output import known_faults
from gd2cli.output.volume_text import (
    detail_text,
    status_text,
    tasks_text,
    volume_text,
    volumes_text,
)
from gd2cli.problems import Problem, clean
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, WordError, flags
lazy from gd2cli.commands.inspect_commands import status_of, status_of_all
lazy from gd2cli.output.device_text import placement_text
lazy from gd2cli.session import Session

ALL_VOLUMES = ("", "all")


def create(session: Session, words: Parsed) -> None:
    body = create_body(words)
    # Programs rely on the placement as the JSON result of a dry run, also for named bricks.
    if session.settings.dry_run and ("size" in body or session.settings.output != "table"):
        session.show(
            session.inquire("placement", body=body),
            lambda plan: placement_text(plan, session.paint),
        )
        return
    answer = session.write("POST", "volumes", body=body)
    session.show(answer, partial(made_text, "create"))


def clone(session: Session, words: Parsed) -> None:
    answer = session.write("POST", "volumes", words.name(0), "clone", body={"name": words.name(1)})
    session.show(answer, partial(made_text, "clone"))


def made_text(how: str, volume: dict[str, Any]) -> str:
    return (
        f"volume {how}: {volume['name']}: success\nstart it to use it: gd2 volume start "
        f"{volume['name']}{known_faults.note(known_faults.of_volume_type(volume['type']))}"
    )


def start(session: Session, words: Parsed) -> None:
    name = words.name(0)
    answer = session.write(
        "POST", "volumes", name, "start", body={"force-start-bricks": words.flag("force")}
    )
    session.show(answer, lambda _: f"volume start: {name}: success")
    if session.settings.output == "table" and not words.flag("force"):
        with suppress(Problem):  # The volume is started, whatever becomes of this request.
            print(f"mount it: {clean(session.get('volumes', name, 'mount-line').data['command'])}")


def stop(session: Session, words: Parsed) -> None:
    name = words.name(0)
    warning = (
        f"Stopping volume {name} will make its data inaccessible to all clients that have it "
        "mounted."
    )
    answer = session.write(
        "POST", "volumes", name, "stop", body={"force": words.flag("force")}, confirm=warning
    )
    session.show(answer, lambda _: f"volume stop: {name}: success")


def delete(session: Session, words: Parsed) -> None:
    name = words.name(0)
    warning = f"Volume {name} will be deleted."
    answer = session.write(
        "DELETE", "volumes", name, body={"force": words.flag("force")}, confirm=warning
    )
    session.show(answer, lambda _: f"volume delete: {name}: success")


def info(session: Session, words: Parsed) -> None:
    if words.name(0) in ALL_VOLUMES:
        volumes = session.get("volumes")
        session.show(volumes, lambda found: volumes_text(found, session.paint))
        say_if_none(volumes.data)
    else:
        session.report("volumes", words.name(0), text=volume_text)


def list_volumes(session: Session, words: Parsed) -> None:
    query = {name: words.text(name) for name in ("peer", "zone") if words.text(name)}
    volumes = session.get("volumes", query=query)
    session.show(volumes, lambda found: "\n".join(v["name"] for v in found))
    if not query:
        say_if_none(volumes.data)


STATUS_WORDS = {
    "clients": "Show the clients that are connected to each brick.",
    "mem": "Show the memory use of each brick.",
    "inode": "Show the inode table of each brick.",
    "fd": "Show the open files of each brick.",
    "callpool": "Show the requests that each brick is working on.",
    "tasks": "Show only the rebalance or brick removal.",
}


def status(session: Session, words: Parsed) -> None:
    wanted = [word for word in STATUS_WORDS if words.flag(word)]
    only = {"brick": words.rest[0]} if words.rest else {}
    if only and (len(words.rest) > 1 or words.name(0) in ALL_VOLUMES):
        raise WordError("name one volume and at most one of its bricks")
    if wanted:
        if len(wanted) + words.flag("detail") > 1:
            raise WordError(
                "only one kind of status can be shown at a time; choose one of detail, "
                + ", ".join(STATUS_WORDS)
            )
        if words.name(0) in ALL_VOLUMES:
            status_of_all(session, to_look_at(session), wanted[0])
        else:
            status_of(session, words.name(0), wanted[0], only)
        return

    def render(name: str, bricks: list[dict[str, Any]], jobs: list[dict[str, Any]]) -> str:
        if words.flag("detail"):
            return detail_text(name, bricks, session.paint)
        services = [] if only else session.get("volumes", name, "services").data
        processes = status_text(name, bricks, services, session.paint)
        return f"{processes}\n\n{tasks_text(name, jobs)}"

    if words.name(0) not in ALL_VOLUMES:
        name = words.name(0)
        session.show(
            session.get("volumes", name, "bricks", query=only),
            lambda bricks: render(name, bricks, tasks_of(session, name)),
        )
        return
    found = {name: session.get("volumes", name, "bricks").data for name in to_look_at(session)}

    def render_all(all_: dict[str, list[dict[str, Any]]]) -> str:
        jobs = [] if words.flag("detail") else session.get("jobs").data
        return "\n\n".join(
            render(name, bricks, [j for j in jobs if j["volume"] == name])
            for name, bricks in all_.items()
        )

    session.show_data(found, render_all)


def tasks_of(session: Session, name: str) -> list[dict[str, Any]]:
    jobs: list[dict[str, Any]] = session.get("jobs", query={"volume": name}).data
    return jobs


def to_look_at(session: Session) -> list[str]:
    """Return the names of the started volumes, and report the other volumes on stderr."""
    volumes = session.get("volumes").data
    say_if_none(volumes)
    for name in sorted(v["name"] for v in volumes if v["state"] != "Started"):
        print(f"volume {name} is not started", file=sys.stderr)
    return [v["name"] for v in volumes if v["state"] == "Started"]


def say_if_none(volumes: Any) -> None:
    if volumes == []:
        print("there are no volumes", file=sys.stderr)


COMMANDS = {
    "create": Spec(
        CREATE_GRAMMAR,
        "Create a volume from bricks, or with a given size.\n\n"
        "Specify each brick as PEER:/path. Consecutive bricks form a replica or disperse set. "
        "A brick's directory is created if it is missing, but its parent directory must exist. "
        "Keywords can also be written as flags, as in --replica 3 or --force.\n\n"
        "Use --reuse-bricks to accept bricks of a deleted volume, --allow-root-dir to accept a "
        "brick on the root partition, and --allow-mount-as-brick to accept a mount point as a "
        "brick.\n\n"
        "With size, the bricks are placed automatically on devices (see `gd2 device`). Add "
        "--dry-run to see the placement without creating anything. A later create uses the same "
        "placement if nothing has changed. With zones strict, the bricks of a set must be in "
        "different zones. A peer without a zone counts as its own zone.",
        create,
        examples=(
            "gd2 volume create data replica 3 node1:/bricks/data node2:/bricks/data node3:/bricks/data",
            "gd2 volume create data size 100GiB replica 3",
        ),
    ),
    "clone": Spec(
        Grammar("VOLUME NAME", names=("VOLUME", "NAME")),
        "Create the volume NAME as a point-in-time copy of VOLUME.\n\n"
        "The bricks of VOLUME must be on btrfs, on LVM thin volumes or on loop devices, and each "
        "copy is placed on the same disk as its original. Clients of VOLUME see a short pause.",
        clone,
        examples=("gd2 volume clone data data-test",),
    ),
    "start": Spec(
        Grammar(
            "VOLUME [force]",
            names=("VOLUME",),
            words=flags({"force": "Also restart bricks that are down."}),
        ),
        "Start a volume. With force, also restart the bricks of a started volume that are down.",
        start,
        examples=("gd2 volume start data",),
    ),
    "stop": Spec(
        Grammar(
            "VOLUME [force]",
            names=("VOLUME",),
            words=flags(
                {"force": "Stop the volume even if a rebalance or another job is running."}
            ),
        ),
        "Stop a volume. Clients lose access to it.",
        stop,
        examples=("gd2 volume stop data",),
    ),
    "delete": Spec(
        Grammar(
            "VOLUME [force]",
            names=("VOLUME",),
            words=flags({"force": "Delete the volume even if one of its peers is offline."}),
        ),
        "Delete a stopped volume.\n\n"
        "The files on its bricks are kept, except that bricks on devices and the bricks of a clone "
        "are destroyed with their files. The question says which applies. With force, the volume "
        "is deleted even if a peer with one of its bricks is offline.",
        delete,
        examples=("gd2 volume delete data",),
    ),
    "info": Spec(
        Grammar("[VOLUME]", optional=("VOLUME",)),
        "Show the type, bricks and options of a volume, or of all volumes.",
        info,
        examples=("gd2 volume info data",),
    ),
    "list": Spec(
        Grammar(
            "[peer PEER] [zone ZONE]",
            words=(
                Word("peer", "text", help="Show only the volumes with a brick on this peer."),
                Word("zone", "text", help="Show only the volumes with a brick in this zone."),
            ),
        ),
        "List the names of all volumes, or of those that a peer or a zone has bricks of.",
        list_volumes,
        examples=("gd2 volume list", "gd2 volume list peer node2"),
    ),
    "status": Spec(
        Grammar(
            "[all|VOLUME [BRICK]] [detail|clients|mem|inode|fd|callpool|tasks]",
            optional=("VOLUME",),
            words=(
                Word("detail", help="Also show each brick's file system and free space."),
                *flags(STATUS_WORDS),
            ),
            rest="BRICK",
            rest_check=brick_problem,
        ),
        "Show which bricks of a volume are online, their ports and pids, and the volume's "
        "running tasks.\n\n"
        "Without a volume name, all started volumes are shown. With BRICK, given as "
        "PEER:/path, only that brick is shown.",
        status,
        examples=("gd2 volume status data", "gd2 volume status data node1:/bricks/data detail"),
    ),
}
