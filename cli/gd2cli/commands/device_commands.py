"""gd2 device: manage the disks and directories on which bricks are placed automatically."""

from typing import Any

from gd2cli.output.device_text import device_table, device_text, tags_text
from gd2cli.output.tables import size
from gd2cli.problems import NOT_FOUND, Problem
from gd2cli.sizes import parse_size
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, WordError, one_of, parse_tags
lazy from gd2cli.session import Session

STATES = ("online", "offline", "failed")
PROVISIONERS = ("lvm", "loop")
ID_CHARS = 32


def add(session: Session, words: Parsed) -> None:
    peer, path = words.name(0), words.name(1)
    body: dict[str, Any] = {"device": path}
    if words.text("provisioner"):
        body["provisioner"] = one_of(words.text("provisioner"), PROVISIONERS, "provisioner")
    if words.text("size"):
        body["size"] = parse_size("size", words.text("size"))
    if words.text("tags"):
        body["tags"] = parse_tags(words.text("tags"))
    answer = session.write("POST", "devices", peer, body=body)
    session.show(
        answer,
        lambda d: (
            f"device add: success: {d['host']}:{d['device']} is device {d['id']}, "
            f"{size(d['size']['capacity'])}"
        ),
    )


def list_devices(session: Session, words: Parsed) -> None:
    path = ("devices", words.name(0)) if words.name(0) else ("devices",)
    session.report(*path, text=device_table)


def info(session: Session, words: Parsed) -> None:
    session.report("devices", *place_of(session, words.name(0)), text=device_text)


def remove(session: Session, words: Parsed) -> None:
    place = place_of(session, words.name(0))
    session.confirm(f"Device {words.name(0)} will be removed from the pool.")
    answer = session.write("DELETE", "devices", *place, body={"force": words.flag("force")})
    session.show(answer, lambda _: f"device remove: success: {words.name(0)}")


def set_state(session: Session, words: Parsed) -> None:
    state = one_of(words.name(1), STATES, "state")
    place = place_of(session, words.name(0))
    if state == "failed":
        session.confirm(
            f"All bricks will be moved off device {words.name(0)}.\n"
            "To retire several devices, set all of them to offline first, so that no brick moves twice."
        )
    answer = session.write("POST", "devices", *place, body={"state": state})
    moving = (
        "\nits bricks are being moved; `gd2 device info` shows the remaining ones"
        if state == "failed"
        else ""
    )
    session.show(
        answer,
        lambda d: (
            f"device set: success: {d['host']}:{d['device']} is {d['state']}"
            + (moving if d["bricks"] else "")
        ),
    )


def resync(session: Session, words: Parsed) -> None:
    answer = session.write("POST", "devices", *place_of(session, words.name(0)), "resync", body={})
    session.show(
        answer,
        lambda d: (
            f"device resync: success: {d['host']}:{d['device']} has {size(d['size']['capacity'])}"
        ),
    )


def tags(session: Session, words: Parsed) -> None:
    change = one_of(words.name(1), ("set", "update", "delete"), "change")
    given = (
        dict.fromkeys(words.rest, "") if change == "delete" else parse_tags(",".join(words.rest))
    )
    if not given and change != "set":
        raise WordError("no tags were specified", TAGS_USAGE)
    body = {"change-type": change, "tags": given}
    answer = session.write("POST", "devices", *place_of(session, words.name(0)), "tags", body=body)
    session.show(
        answer,
        lambda d: (
            f"device tags: success: {d['host']}:{d['device']}: {tags_text(d['tags']) or 'none'}"
        ),
    )


def place_of(session: Session, text: str) -> tuple[str, str]:
    """Return the peer and device for PEER:/path or a device id, or raise Problem."""
    peer, colon, path = text.partition(":/")
    if colon and peer:
        return peer, "/" + path
    if len(text) != ID_CHARS:
        raise WordError(
            f"{text!r} is neither an id of {ID_CHARS} digits nor PEER:/path",
            "gd2 device list shows the devices",
        )
    for device in session.get("devices").data:
        if device["id"] == text:
            return device["peer-id"], text
    raise Problem(
        f"there is no device {text}", hint="gd2 device list shows the devices", exit_code=NOT_FOUND
    )


TAGS_USAGE = "DEVICE set|update|delete [NAME=VALUE...]"
WHICH = "DEVICE is a device id or PEER:/path."
COMMANDS = {
    "add": Spec(
        Grammar(
            "PEER PATH [provisioner lvm|loop] [size SIZE] [tags NAME=VALUE,...]",
            names=("PEER", "PATH"),
            words=(
                Word(
                    "provisioner",
                    "text",
                    help="lvm for a disk (the default), or loop for a directory.",
                ),
                Word("size", "text", help="The space that bricks may use in a directory."),
                Word(
                    "tags", "text", help="Labels by which `gd2 volume create` can select devices."
                ),
            ),
        ),
        "Add a disk or directory of a peer as storage for volumes that are created by size.\n\n"
        "With provisioner lvm (the default), PATH is a disk. With provisioner loop, PATH is a "
        "directory, and each brick is a file system in a file there. For a directory, size "
        "limits the space that bricks may use, and defaults to the free space.",
        add,
        examples=(
            "gd2 device add node1 /dev/sdb",
            "gd2 device add node1 /srv/bricks provisioner loop size 500GiB",
        ),
    ),
    "list": Spec(
        Grammar("[PEER]", optional=("PEER",)),
        "List all devices, or the devices of one peer.",
        list_devices,
        examples=("gd2 device list node1",),
    ),
    "info": Spec(
        Grammar("DEVICE", names=("DEVICE",)),
        f"Show a device and the bricks on it. {WHICH}",
        info,
        examples=("gd2 device info node1:/dev/sdb",),
    ),
    "remove": Spec(
        Grammar(
            "DEVICE [force]",
            names=("DEVICE",),
            words=(Word("force", help="Remove the device even if its peer is offline."),),
        ),
        f"Remove a device that has no bricks. {WHICH} With force, the device is removed even if "
        "its peer is offline.",
        remove,
        examples=("gd2 device remove node1:/dev/sdb",),
    ),
    "set": Spec(
        Grammar("DEVICE online|offline|failed", names=("DEVICE", "STATE")),
        f"Change the state of a device. {WHICH}\n\n"
        "An offline device receives no new bricks. The bricks of a failed device are moved to "
        "other devices and healed there. A brick that still works waits until the rest of its set is "
        "online and complete.",
        set_state,
        examples=("gd2 device set node1:/dev/sdb offline",),
    ),
    "resync": Spec(
        Grammar("DEVICE", names=("DEVICE",)),
        f"Measure a device again after its disk was enlarged. {WHICH} A device that was added "
        "with an explicit size keeps that size.",
        resync,
        examples=("gd2 device resync node1:/dev/sdb",),
    ),
    "tags": Spec(
        Grammar(TAGS_USAGE, names=("DEVICE", "CHANGE"), rest="TAG"),
        f"Change the tags of a device. {WHICH}\n\n"
        "A volume can be restricted to devices with certain tags. The tag "
        "arbiter=required|disabled|supported controls whether arbiter bricks are placed on the "
        "device.",
        tags,
        examples=("gd2 device tags node1:/dev/sdb update tier=ssd",),
    ),
}
