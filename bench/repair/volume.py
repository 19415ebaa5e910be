"""A real volume that serves one round at a time."""

import contextlib
import os
import shutil
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

from bench.integrity.volume_types import VolumeType
from bench.repair.layouts import SHARD_BYTES
from bench.rig import ours
from bench.rig.damage import bricks
from bench.rig.damage.bricks import Brick, State, Tree
from bench.rig.rest import Json, RestFailed, decoded, request_once
from bench.rig.waiting import NotDone, wait_for

POLL_S, CLIENT_DEADLINE_S, SIGNING_S = 0.2, 240.0, 40.0
ACT_S = 25.0
"""The daemon helps self-heal with an entry that it has seen twice, ten seconds apart."""
ONE_COMMAND = threading.Lock()
"""Commands that restart the daemons that volumes share must not overtake each other."""


class Volume:
    def __init__(self, pool: ours.Gd2raft, layout: VolumeType, number: int) -> None:
        self.name, self.layout = f"v{number}-{layout.name}", layout
        self.pool = pool
        self._hosts, self._peer = pool.hosts, pool.peers[number % len(pool.peers)]
        self.directory = self._peer.host.directory.parent / self.name
        self.bricks = [self._brick(at) for at in range(layout.width * layout.sets)]
        self._url = f"/v1/volumes/{self.name}"

    def _brick(self, number: int) -> Brick:
        host, root = self._hosts[number % len(self._hosts)], self.directory / f"brick{number}"
        arbiter = self.layout.arbiter and number % 3 == 2
        return Brick(f"{host.address}:{root}", root, number, arbiter)

    def call(self, method: str, path: str, body: Json = None) -> Json:
        return decoded(request_once(self._peer.host, self._peer.state, method, path, body))

    def _command(self, method: str, path: str, body: Json = None) -> None:
        with ONE_COMMAND:
            self.call(method, path, body)

    def create(self) -> None:
        layout = self.layout
        self.directory.mkdir()
        body: Json = {"name": self.name, "force": True}
        if layout.data_bricks:
            body["disperse"] = layout.width
            body["disperse-redundancy"] = layout.width - layout.data_bricks
        elif layout.redundant:
            body |= {"replica": layout.width} | ({"arbiter": 1} if layout.arbiter else {})
        if layout.sharded:
            body["options"] = {
                "features.shard": "on",
                "features.shard-block-size": f"{SHARD_BYTES}",
            }
        self._command("POST", "/v1/volumes", body | {"bricks": [b.name for b in self.bricks]})
        self._command("POST", f"{self._url}/start")
        shown = [b for each in self.call("GET", self._url)["subvols"] for b in each["bricks"]]
        self.bricks = [
            brick._replace(name=f"{entry['host']}:{entry['path']}")
            for brick, entry in zip(self.bricks, shown, strict=True)
        ]

    def restart(self) -> None:
        self._command("POST", f"{self._url}/stop")
        self._command("POST", f"{self._url}/start")

    def retire(self, *, keep: bool) -> None:
        with contextlib.suppress(RestFailed):
            self.call("POST", f"{self._url}/check/stop")
        with contextlib.suppress(RestFailed):
            self._command("POST", f"{self._url}/stop")
            self._command("DELETE", self._url)
        if not keep:
            shutil.rmtree(self.directory, ignore_errors=True)

    def state(self) -> State:
        return bricks.read_state(self.bricks)

    # Features

    def set_quota(self, on: bool) -> None:
        self._command("POST" if on else "DELETE", f"/v1/quota/{self.name}")

    def set_bitrot(self, on: bool) -> None:
        self._command("POST", f"{self._url}/bitrot/{'enable' if on else 'disable'}")
        if on:
            with contextlib.suppress(RestFailed):  # It can still be set from last time.
                self._command("POST", f"{self._url}/bitrot/settings", {"signing-time": 1})

    def until_signed(self) -> None:
        """Give the signer time. A file that stays unsigned is also a state that users have."""

        def is_signed(node: bricks.Node) -> bool:
            version = node.xattrs.get("trusted.bit-rot.version", b"?")[:8]
            return node.xattrs.get(bricks.SIGNATURE, b"")[1:9] == version

        def all_are_signed() -> bool:
            trees = (bricks.read_tree(brick.root) for brick in self.bricks if not brick.arbiter)
            return all(
                is_signed(n) for t in trees for n in t.values() if n.is_file and n.content.size
            )

        with contextlib.suppress(NotDone):
            wait_for("signatures", all_are_signed, SIGNING_S, every=1.0)

    # Self-heal

    def _heal_until(self, is_done: Callable[[], bool], seconds: float) -> bool:
        began = asked = time.monotonic()
        while not is_done():
            if time.monotonic() - began > seconds:
                return False
            if time.monotonic() - asked > 3:
                asked = time.monotonic()
                self._start_heal()
            time.sleep(POLL_S)
        return True

    def _start_heal(self) -> bool:
        with contextlib.suppress(RestFailed):
            self.call("POST", f"{self._url}/heal")
            return True
        return False

    def settle(self) -> None:
        if not self._heal_until(lambda: not bricks.listed_for_heal(self.bricks), 60):
            raise NotDone(f"self-heal's lists of {self.name} did not become empty")

    def let_self_heal_act(self) -> None:
        """Let self-heal do what it can with listed marks, so that the repair is not blamed for it."""
        if bricks.listed_for_heal(self.bricks):
            wait_for("self-heal starts", self._start_heal, every=1.0)
            self._heal_until(lambda: not bricks.listed_for_heal(self.bricks), ACT_S)

    # Clients

    @contextlib.contextmanager
    def mounted(self) -> Iterator[Path]:
        """Mount with a new client. It is killed if it hangs, which makes its callers fail."""
        host, target = self._peer.host, self.directory / f"mount{time.monotonic_ns()}"
        target.mkdir()
        options = [f"--volfile-server={host.address}", f"--volfile-id={self.name}"]
        log = self.directory / "client.log"
        client = host.popen(["glusterfs", "-N", *options, f"--log-file={log}", target], log=log)
        watchdog = threading.Timer(CLIENT_DEADLINE_S, client.kill)
        watchdog.daemon = True
        watchdog.start()
        try:
            root = host.path(str(target))
            wait_for(f"{self.name} is mounted", lambda: os.path.ismount(root), every=0.05)
            wait_for("the client reaches all bricks", lambda: _is_connected(root), every=POLL_S)
            yield root
        finally:
            watchdog.cancel()
            host.run(["umount", "--lazy", "--no-canonicalize", target], check=False)
            client.kill()
            client.wait()
            with contextlib.suppress(OSError):
                target.rmdir()

    def empty(self, mount: Path) -> bool:
        """Remove a round's files, and return whether the bricks are as good as new."""

        def is_empty() -> bool:
            return all(
                image.names.keys() <= {"/", bricks.SHARDS} and not image.handles
                for image in self.state().values()
            )

        try:
            for entry in list(os.scandir(mount)):
                shutil.rmtree(entry) if entry.is_dir(follow_symlinks=False) else os.unlink(entry)
            wait_for("the bricks are empty", is_empty, 3, every=0.5)
            self.settle()
        except OSError, NotDone:
            return False
        for brick in self.bricks:
            shutil.rmtree(brick / bricks.KEPT, ignore_errors=True)
            for directory in list(bricks.handle_directories(brick)):
                with contextlib.suppress(OSError):
                    os.rmdir(directory)
        return True


def _is_connected(mount: Path) -> bool:
    states = [file.read_text() for file in mount.glob(".meta/graphs/active/*-client-*/private")]
    return bool(states) and all("connected = 1" in state for state in states)


def read_mount(root: Path, known: Iterable[str]) -> tuple[Tree, dict[str, str]]:
    """Return what a client sees, and the error for each path that it cannot read.

    It first opens the `known` paths, because a listing tells the client where each file is.
    """
    seen: Tree = {}
    errors: dict[str, str] = {}
    for path in sorted(known):
        try:
            bricks.read_node(f"{root}{path}", skip_holes=False)
        except OSError as error:
            errors[path] = f"{error.strerror}, before any listing"
    waiting = [""]
    while waiting:
        path = waiting.pop()
        try:
            node = bricks.read_node(f"{root}{path}", skip_holes=False)
            names = os.listdir(f"{root}{path}") if node.is_directory else []
        except OSError as error:
            errors[path or "/"] = str(error.strerror)
            continue
        if len(set(names)) < len(names):
            errors[path or "/"] = "it lists a name twice"
        seen |= {path: node} if path else {}
        waiting += [f"{path}/{name}" for name in set(names)]
    return seen, errors
