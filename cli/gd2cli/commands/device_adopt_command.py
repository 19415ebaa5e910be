"""gd2 device adopt, for a device whose disk has moved."""

from gd2cli.commands.device_commands import WHICH, place_of
from gd2cli.commands.repair_commands import brick_of
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word
lazy from gd2cli.session import Session


def adopt(session: Session, words: Parsed) -> None:
    peer, path = brick_of(words.name(1))
    body = {"dst-peerid": peer, "dst-path": path, **words.given("force")}
    session.show(
        session.write("POST", "devices", *place_of(session, words.name(0)), "adopt", body=body),
        lambda device: (
            f"device adopt: success: the device is now {device['host']}:{device['device']}\n"
            "Its bricks start in a few seconds."
        ),
    )


COMMANDS = {
    "adopt": Spec(
        Grammar(
            "DEVICE PLACE [force]",
            names=("DEVICE", "PLACE"),
            words=(Word("force", help="Allow two bricks of a set on one peer."),),
        ),
        f"Use a device and its bricks at the PEER:/path to which its disk has moved. {WHICH}\n\n"
        "No data is copied. If that peer has another device at this path, as after two disks were "
        "swapped, the two devices exchange their places.",
        adopt,
        examples=("gd2 device adopt node3:/srv/gluster node1:/mnt/disk3",),
    ),
}
