"""Accounts for every command of `gd2`. A test fails for a new one until it is entered here."""

from bench.admin.draws import (
    access,
    bricks,
    features,
    pool,
    second_site,
    servers,
    snapshots,
    volumes,
)
from bench.admin.draws.dice import Draw
from gd2cli.tree import ALONE, TREE

SUBJECTS = (volumes, bricks, features, snapshots, servers, pool, second_site, access)
DRAWS: list[Draw] = [draw for subject in SUBJECTS for draw in subject.DRAWS]

UNCHANGING = {
    "": "status events usage audit spec diff support-bundle login",
    "alert": "list test",
    "client": "list",
    "cluster": "status openapi export verify",
    "context": "list use remove",
    "device": "list info",
    "georep": "status unsent",
    "job": "list show",
    "peer": "ok-to-stop status list disks",
    "pool": "list",
    "share": "list status",
    "snapshot": "list info status",
    "takeover": "check status",
    "token": "list",
    "transaction": "list show",
    "user": "list",
    "volume": "info list status get diagnose top mount-line",
    "webhook": "list test",
    "worker": "list",
    "zone": "list",
}
"""The commands that do not change the pool, by their group."""

EXCLUDED = {
    "It needs hardware that is lost for good or misplaced, which `bench advice` provides.": (
        *("peer replace", "volume adopt-brick", "device adopt"),
    ),
    "It recovers from the loss of most servers, which is more than the pool can spare.": (
        *("cluster restore", "cluster recover", "volume restore-bricks"),
    ),
    "It ends a command that is stuck, and such a command already fails the run.": (
        *("transaction resume", "transaction abort", "transaction forget"),
    ),
    "It needs Samba and CTDB from another Debian release, which `bench share` installs.": (
        *("share setup", "share user", "share add", "share set", "share group", "share remove"),
        "share teardown",
    ),
    "It needs a pool that glusterd has managed, which `bench takeover` builds.": (
        *("takeover run", "takeover finish", "takeover undo"),
    ),
    "It is a service for Kubernetes that never returns.": ("csi serve",),
}
"""The commands that change the pool and are not drawn, by the reason."""


def commands_of_gd2() -> set[str]:
    return {*ALONE, *(f"{name} {leaf}" for name, group in TREE.items() for leaf in group.leaves)}


def drawn() -> set[str]:
    return {command for draw in DRAWS for command in draw.commands}


def not_drawn() -> set[str]:
    unchanging = (f"{group} {leaf}" for group, own in UNCHANGING.items() for leaf in own.split())
    return {command.strip() for command in unchanging}.union(*EXCLUDED.values())
