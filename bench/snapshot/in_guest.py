"""The part of the benchmark that runs in the guest: both daemons, each with its own thin pool.

It prints its samples as one line of JSON.
"""

import json
import sys
from pathlib import Path

from bench.rig.glusterd_rpc import CREATE
from bench.rig.namespaces import Host
from bench.rig.ours import Gd2raft
from bench.rig.theirs import RealGlusterd
from bench.snapshot.volumes import Volume, alternate, command, populate, settle, shell

DISKS = ("/dev/ubdb", "/dev/ubdc", "/dev/ubdd")


def thin_volume(host: Host, name: str, disk: str, files: int = 0) -> Volume:
    mount = host.directory / name
    shell(
        host,
        f"vgcreate -q {name} {disk}; lvcreate -Zn -L 2G -T {name}/pool -V 1G -n brick; "
        f"mkfs.xfs -qK -i size=512 /dev/{name}/brick; mkdir {mount}; mount /dev/{name}/brick {mount}",
    )
    command(
        host,
        CREATE,
        {"volname": name, "type": "0", "count": "1", "bricks": f" {host.address}:{mount}/b "}
        | {"transport": "tcp", "force": "1"},
    )
    populate(host.path(f"{mount}/b"), files)
    settle(host, mount)
    return Volume(host, name, lambda: len(shell(host, f"lvs {name}").splitlines()))


def main(rounds: int, files: int) -> None:
    with Gd2raft(1, Path("/tmp")) as ours, RealGlusterd(1, Path("/tmp"), hooks=False) as theirs:
        volumes = [
            thin_volume(ours.hosts[0], "ours", DISKS[0]),
            thin_volume(ours.hosts[0], "large", DISKS[1], files),
            thin_volume(theirs.hosts[0], "theirs", DISKS[2]),
        ]
        print(json.dumps(alternate(volumes, rounds)), flush=True)


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
