"""Sends the same seeded operations of three users to our shares and to a plain Samba on a local disk.

The plain Samba is configured here, without our code. The kernel enforces its ACLs, and its previous
versions are btrfs snapshots.
"""

import itertools
import json
import random
import re
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from bench.share.machines import Machine
from bench.share.office import Office, until

UIDS, GIDS = {"eva": 71001, "finn": 71002, "gus": 71003}, {"sales": 71001, "board": 71002}
SIDS = {
    name: f"S-1-22-{kind}-{number}"
    for kind, ids in enumerate((UIDS, GIDS), 1)
    for name, number in ids.items()
}
PASSWORD, FULL, READ = "secret", "0x1f01ff", "0x1200a9"
DIRECTORIES = ("Privé", "Отчёты", "Plans")
NAMES = ("Übersicht.txt", "Ελλάδα 表.doc")
STREAMS = (":Zone.Identifier", ":AFP_Resource")
FILES = [f"{directory}\\{name}" for directory in DIRECTORIES for name in NAMES]
SMB_CONF = """\
[global]
path = /bricks/live/files
read only = no
force group = everybody
create mask = 0770
force create mode = 0770
directory mask = 0770
force directory mode = 0770
vfs objects = fruit streams_xattr shadow_copy2
fruit:nfs_aces = no
shadow:mountpoint = /bricks/live
shadow:snapdir = /bricks/versions
shadow:fixinodes = yes
[common]
valid users = eva finn gus
[forms]
valid users = +sales +board
read list = +sales
write list = +board
"""


class Operation(NamedTuple):
    server: int
    user: str
    share: str
    verb: str
    path: str
    argument: str = ""


def acl(**rights: str) -> str:
    return "D:P" + "".join(f"(A;;{mask};;;{SIDS[name]})" for name, mask in rights.items())


def first_files() -> Iterator[Operation]:
    """Give each user a directory. The first is private, and a group may read the second."""
    for user, directory in zip(UIDS, DIRECTORIES, strict=True):
        yield Operation(0, user, "common", "mkdir", directory)
        for name in (*NAMES, *(NAMES[0] + stream for stream in STREAMS)):
            yield Operation(1, user, "common", "write", f"{directory}\\{name}", user + name)
    yield Operation(2, "eva", "common", "acl", DIRECTORIES[0], acl(eva=FULL))
    yield Operation(2, "finn", "common", "acl", DIRECTORIES[1], acl(finn=FULL, board=READ))
    yield Operation(2, "gus", "common", "acl", FILES[4], acl(gus=FULL, finn=READ))


def changes(draw: random.Random, count: int) -> Iterator[Operation]:
    def spelled(*paths: str) -> str:
        return draw.choice((str, str.lower, str.upper))(draw.choice(paths))

    for _ in range(count):
        user, text = draw.choice([*UIDS]), draw.randbytes(8).hex()
        rights = {
            name: draw.choice((FULL, READ)) for name in draw.sample([*SIDS], draw.randrange(3))
        }
        choices = [
            *[("acl", spelled(*FILES, *DIRECTORIES), acl(**rights | {user: FULL}))] * 4,
            *[("write", spelled(*FILES), text)] * 3,
            ("write", spelled(*FILES) + draw.choice(STREAMS), text),
            ("read", spelled(*FILES) + draw.choice(("", *STREAMS))),
            ("rename", spelled(*FILES), spelled(*FILES)),
            ("delete", spelled(*FILES)),
            ("mkdir", spelled(*DIRECTORIES)),
        ]
        share = draw.choice(("common", "common", "forms"))
        yield Operation(draw.randrange(3), user, share, *draw.choice(choices))


def survey(version: str = "") -> Iterator[Operation]:
    """Let all users try each name on one server in turn, so that a cache could leak an answer."""
    for server, directory in enumerate(DIRECTORIES):
        path = f"{version}\\{directory}".lstrip("\\")
        tries = [
            ("list", path),
            *(("read", f"{path}\\{name}") for name in (NAMES[0], NAMES[1].upper())),
            *(("read", f"{path}\\{NAMES[0]}{stream}") for stream in STREAMS),
            ("open-to-write", f"{path}\\{NAMES[0]}"),
        ]
        for each, user in itertools.product(tries, UIDS):
            yield Operation(server, user, "common", *each)


class Pair:
    """`differences` lists each operation with our answer and that of the plain Samba."""

    def __init__(self, site: Office) -> None:
        self.site, self.plain = site, site.spare
        self.differences: list[tuple[Operation, Any, Any]] = []
        self.answers: list[tuple[Operation, Any]] = []
        self.snapshots: list[str] = []

    def set_up(self) -> None:
        self.plain.power_on()
        self.plain.await_boot()
        (self.plain.exchange / "smb.conf").write_text(SMB_CONF)
        self.plain.run(
            "set -e; groupadd -g 70000 everybody; btrfs subvolume create /bricks/live;"
            "mkdir /bricks/versions; install -d -g everybody -m 2770 /bricks/live/files;"
            "cp /exchange/smb.conf /etc/samba; systemctl restart smbd"
        )
        for name, uid in UIDS.items():
            self.site.run(f"gd2 share user add {name} uid {uid} <<< {PASSWORD}")
            self.plain.run(f"useradd -u {uid} -g everybody {name}")
            self.plain.run(f"yes {PASSWORD} | smbpasswd -s -a {name}")
        for name, gid in GIDS.items():
            self.site.run(f"gd2 share group add {name} gid {gid}")
            self.plain.run(f"groupadd -g {gid} {name}")
        self.site.run("gd2 share add common data /files users eva,finn,gus previous-versions")
        self.site.run("gd2 share add forms data /files readers @sales writers @board")

    def tear_down(self) -> None:
        self.plain.cut_power()
        self.site.run("gd2 -y share remove common && gd2 -y share remove forms")
        for name in self.snapshots:
            self.site.run(f"gd2 -y snapshot delete {name}")

    def set_members(self, **groups: str) -> None:
        for name, members in groups.items():
            self.site.run(f"gd2 share group set {name} {members}")
            self.plain.run(f"gpasswd --members {members} {name}")

    def take_snapshot(self) -> str:
        """Return the version's name in paths."""
        self.snapshots += re.findall(
            r"pair_GMT\S+\d", self.site.run("gd2 snapshot create pair data")
        )[:1]
        version = "@" + self.snapshots[-1].partition("_")[2]
        self.plain.run(f"btrfs subvolume snapshot -r /bricks/live /bricks/versions/{version}")
        tries = [Operation(n, "eva", "common", "list", f"{version}\\") for n in range(3)]
        until(
            "all peers have the version",
            lambda: all(status == "ok" for status, _ in self._play(tries, *self.site.servers)),
        )
        return version

    def compare(self, *operations: Operation) -> None:
        ours = self._play([*operations], *self.site.servers)
        theirs = self._play([*operations], self.plain)
        self.answers += zip(operations, ours, strict=True)
        self.differences += (
            row for row in zip(operations, ours, theirs, strict=True) if row[1] != row[2]
        )

    def _play(self, operations: list[Operation], *servers: Machine) -> list[Any]:
        (self.site.client.exchange / "operations").write_text(json.dumps(operations))
        player = ("/usr/bin/python3", str(Path(__file__).with_name("smb_player.py")))
        arguments = ("/exchange/operations", PASSWORD, *(server.address for server in servers))
        self.site.client.run(f"{shlex.join((*player, *arguments))} > /exchange/answers", 900)
        return [*map(json.loads, (self.site.client.exchange / "answers").read_text().splitlines())]
