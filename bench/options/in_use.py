"""Checks that bricks start and a client works with each option value that gd2raft accepts.

Values are tried one at a time, because an option can disable the xlator that reads another.
"""

import contextlib
import itertools
from collections.abc import Iterator

from bench.rig.namespaces import Host, RigError
from bench.rig.ours import Gd2raft
from bench.rig.rest import RestFailed
from gd2raft.core.options.options import Option

USE_S = 25.0
MEANT_TO_HINDER = (
    *("auth.allow", "auth.reject", "features.read-only", "features.worm", "features.barrier"),
    *("features.worm-file-level", "features.locks-monkey-unlocking", "server.all-squash"),
    *("server.root-squash", "debug.error-gen", "debug.delay-gen"),
)
NEED_MORE = ("client.ssl", "server.ssl", "transport.address-family")
"""Certificates, or another network: tests/e2e has them."""
SWITCHES = {
    "performance/io-cache": "performance.io-cache",
    "performance/read-ahead": "performance.read-ahead",
    "performance/readdir-ahead": "performance.readdir-ahead",
    "performance/nl-cache": "performance.nl-cache",
    "features/shard": "features.shard",
    "features/cdc": "network.compression",
    "features/changelog": "changelog.changelog",
    "features/trash": "features.trash",
    "features/upcall": "features.cache-invalidation",
    "features/leases": "features.leases",
    "debug/trace": "debug.trace",
}
"""Xlators that read their options only when they are switched on."""
_USE = """
set -e
mkdir "$1"; cd "$1"; mkdir mount; head -c 300001 /dev/urandom > sample
glusterfs -s "$2" --volfile-id "$3" -l "$1/log" -p "$1/pid" "$1/mount"
mkdir mount/d
dd if=sample of=mount/d/a bs=128k conv=fsync status=none
mv mount/d/a mount/d/b
dd if=mount/d/b bs=128k iflag=direct status=none | cmp - sample
[ "$(ls mount/d)" = b ]
rm -r mount/d
"""
_END = 'kill -9 "$(cat "$0/pid")"; umount -l "$0/mount"; grep -m2 "] [EC] " "$0/log"'

SHAPES = {"replicate": {"replica": 2}, "disperse": {"disperse": 3}, "distribute": {}}


def kind_of(option: Option) -> str:
    """Return the kind of volume on which the option is tried."""
    return option.only or ("disperse" if option.name.startswith("disperse.") else "replicate")


def switches(option: Option) -> dict[str, str]:
    xlators = {target.split()[0] for target in option.targets}
    return {name: "on" for x, name in SWITCHES.items() if x in xlators and name != option.name}


def bricks(host: Host, name: str, kind: str) -> list[str]:
    count = SHAPES[kind].get("disperse", 2)
    return [f"{host.address}:{host.directory}/{name}/{number}" for number in range(count)]


class Trials:
    def __init__(self, pool: Gd2raft) -> None:
        self._peer, self._host = pool.peers[0], pool.hosts[0]
        self._numbers = itertools.count()

    @contextlib.contextmanager
    def volume(self, option: Option) -> Iterator[str]:
        """Create a volume that has an xlator that reads the option."""
        name, kind = f"v{next(self._numbers)}", kind_of(option)
        (self._host.directory / name).mkdir()
        body = {"name": name, "bricks": bricks(self._host, name, kind), "force": True}
        self._peer.call("POST", "/v1/volumes", {**body, **SHAPES[kind]})
        for switch, value in switches(option).items():
            self.refusal(name, switch, value)
        yield name
        self._peer.close()
        with contextlib.suppress(RestFailed):
            self._peer.call("POST", f"/v1/volumes/{name}/stop")
        self._peer.call("DELETE", f"/v1/volumes/{name}")
        self._host.run(["rm", "-rf", "--one-file-system", self._host.directory / name], check=False)

    def refusal(self, volume: str, name: str, value: str) -> str:
        """Set the option, and return the reason if it is refused."""
        try:
            self._peer.call("POST", f"/v1/volumes/{volume}/options", {"options": {name: value}})
        except RestFailed as error:
            return str(error).partition('"message":"')[2].partition('","')[0] or str(error)
        return ""

    def failure(self, name: str) -> str:
        """Start and use the volume, and return the error if there is one."""
        host, client = self._host, self._host.directory / name / "client"
        try:
            self._peer.call("POST", f"/v1/volumes/{name}/start")
            command = ["sh", "-c", _USE, "use", str(client), host.address, name]
            done = host.run(command, timeout_s=USE_S, check=False)
            how = f"exit {done.returncode}: {done.stderr}{done.stdout}" if done.returncode else ""
        except RestFailed as error:
            how = str(error)
        except RigError:
            how = f"hangs for {USE_S:g} s"
        logged = host.run(["sh", "-c", _END, client], check=False).stdout
        return how and " ".join(f"{how} {logged}".split())[:500]
