"""A pool of peers with its volumes, mounts and invariants, and a complete teardown."""

import contextlib
import os
import shutil
import signal
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from bench.rig.daemon import start_all
from bench.rig.machine_kinds import Machine
from bench.rig.mounts import mount_command
from bench.rig.rest import RestResponse
from bench.rig.waiting import POLL_S, NotDone, attempts, until

from . import daemon_logs
from .machine import SETTINGS, USUAL
from .peer import Peer

OPEN: list[Pool] = []
"""Pools of this test process, so that a failed test can show their logs."""
EXIT_S = 5.0
VOLUME_ID = "trusted.glusterfs.volume-id"
NO_SPINNING = {"performance.enable-least-priority": "off"}
"""Options for a volume that may lack redundancy. Its bricks serve internal clients with one thread,
and their other threads spin while such requests are queued."""


class Mount:
    """A volume mounted on the machine of `peer`. The test sees it at `path`."""

    def __init__(self, peer: Peer, volume: str, target: Path) -> None:
        self.peer = peer
        self.volume = volume
        self.target = target
        self.path = peer.machine.seen(target)
        self.log = target.with_suffix(".log")

    def attach(self, *, acl: bool = False, options: Sequence[str] = ()) -> Mount:
        """Mount the volume. `options` must have the same names for `mount` and for the client.

        A machine that forks its programs skips `mount`, whose script costs six times as much as the
        client that it starts.
        """
        self.target.mkdir(parents=True)
        machine, server = self.peer.machine, self.peer.address
        options = [f"log-file={self.log}", *options]
        if acl:
            options.append("acl")
        words = mount_command(f"{server}:/{self.volume}", self.target, options)
        if machine.forks:
            directory = "" if self.volume.startswith("snaps/") else self.volume.partition("/")[2]
            volume = self.volume.removesuffix(f"/{directory}")
            words = ["glusterfs", "--process-name", "fuse"]
            words += [f"--volfile-server={server}", f"--volfile-id=/{volume}"]
            words += [f"--subdir-mount=/{directory}"] if directory else []
            words += [*(f"--{option}" for option in options), str(self.target)]
        done = machine.run(words)
        assert done.returncode == 0 and self.path.stat().st_ino == 1, (
            f"mount of {self.volume} by {server}: {done.stderr or done.stdout}; {self.log_tail()}"
        )
        return self

    def detach(self) -> None:
        """Unmount the volume, and wait until its client has exited.

        Until then the bricks list the client, so a command that could harm it would be refused.
        The client keeps running if the test has an open file there, and that is no error.
        """
        self.unmount()
        for _ in attempts(EXIT_S, 0.01, POLL_S):
            clients = self.peer.machine.gluster_processes().values()
            if not any(str(self.target) in argv for argv in clients):
                return

    def unmount(self) -> None:
        """Unmount the volume, also in the mount namespaces that other tests have copied meanwhile.

        A copy would keep the client running. The kernel drops it when the mount point is removed.
        """
        self.peer.machine.run(["umount", "-l", str(self.target)])
        with contextlib.suppress(OSError):
            self.path.rmdir()
            self.path.mkdir()

    def xlators(self) -> set[str]:
        """Names in the graph that the client uses at the moment."""
        active = self.path / ".meta" / "graphs" / "active"
        return {name for _, directories, _ in os.walk(active) for name in directories}

    def log_tail(self) -> str:
        return self.log.read_text(errors="replace")[-1500:] if self.log.exists() else "(no log)"

    def complaints(self) -> str:
        """Return the client's latest warnings, without the graphs that fill its log."""
        text = self.log.read_text(errors="replace") if self.log.exists() else "(no log)"
        return "\n".join(
            line
            for line in text.splitlines()
            if "] W [" in line or "] E [" in line or " C [" in line
        )[-6000:]


class Pool:
    """`machines` each have a daemon that is not started yet. `spare` machines have none."""

    def __init__(self, machines: Sequence[Machine], spare: Sequence[Machine] = ()) -> None:
        self.peers = [Peer(machine) for machine in machines]
        self.spare = spare
        self.mounts: list[Mount] = []

    def __getitem__(self, number: int) -> Peer:
        return self.peers[number]

    # forming

    def without_forks(self) -> Pool:
        """Execute the pool's programs as on a user's machine, instead of forking them."""
        for peer in self.peers:
            peer.machine.forks = False
        return self

    def start(self) -> Pool:
        start_all(self.peers)
        return self

    def admit(self, *addresses: str) -> Pool:
        """Let these machines mount the first peer's volumes. The default is the spare machines."""
        listed = addresses or [machine.address for machine in self.spare]
        self[0].must("POST", "/v1/clients/allow", {"addresses": list(listed)})
        return self

    def form(self, size: int = 0) -> Pool:
        """Probe all peers from the first, and wait until the voters vote and all see each other."""
        members = self.peers[: size or len(self.peers)]
        self[0].probe(*members[1:])
        self.whole(members)
        return self

    def whole(self, members: Sequence[Peer] = ()) -> None:
        """Wait until all members are online, as each of them sees it, and as many vote as should."""
        members = members or self.peers
        for peer in members:
            until(
                lambda peer=peer: peer.sees_pool(len(members)),
                f"{peer} sees {len(members)} peers online, and their voters",
            )

    def leader(self, members: Sequence[Peer] = ()) -> Peer:
        """Return the leader, as a member with a quorum sees it."""

        def found() -> Peer | None:
            for peer in members or self.peers:
                if (
                    peer.alive
                    and not peer.cut_off
                    and (status := peer.status)["quorum"]
                    and status["leader"]
                ):
                    return next(
                        (p for p in self.peers if p.alive and p.id == status["leader"]), None
                    )
            return None

        leader = until(found, "the pool has a leader")
        assert leader is not None
        return leader

    # volumes

    def create(
        self, name: str, *, peers: Sequence[int] = (), by: int = 0, **words: object
    ) -> RestResponse:
        """Send POST /v1/volumes to peer `by`, with arguments named as in glusterd.

        Each of `peers` (by default all) gets one brick directory called `name`.
        """
        bricks = [
            self[p].brick(name if i < len(self.peers) else f"{name}-{i}")
            for i, p in enumerate(peers or range(len(self.peers)))
        ]
        body = {"name": name, "force": True, "bricks": bricks} | {
            word.replace("_", "-"): value for word, value in words.items()
        }
        return self[by].call("POST", "/v1/volumes", body)

    def made(
        self,
        name: str,
        *,
        peers: Sequence[int] = (),
        by: int = 0,
        started: bool = True,
        **words: object,
    ) -> dict[str, Any]:
        """Create a volume, which must succeed."""
        answer = self.create(name, peers=peers, by=by, **words)
        assert answer.status == 201, answer.message
        if started:
            self[by].must("POST", f"/v1/volumes/{name}/start")
        volume: dict[str, Any] = answer.body
        return volume

    def brick_status(self, volume: str, by: int = 0) -> list[dict[str, Any]]:
        found: list[dict[str, Any]] = self[by].get(f"/v1/volumes/{volume}/bricks")
        return found

    def online(self, volume: str, by: int = 0) -> dict[str, int]:
        """Wait until every brick is online, and return {ADDRESS:/path: pid on its machine}."""

        def pids() -> dict[str, int] | None:
            bricks = self.brick_status(volume, by)
            if not all(b["online"] and b["pid"] for b in bricks):
                return None
            return {f"{b['info']['host']}:{b['info']['path']}": b["pid"] for b in bricks}

        found = until(pids, f"all bricks of {volume} are online")
        assert found is not None
        return found

    def remove(self, name: str, by: int = 0) -> None:
        """Stop and delete, whatever state it is in."""
        peer = self[by]
        if (volume := peer.volumes().get(name)) is not None:
            if volume["state"] == "Started":
                peer.must("POST", f"/v1/volumes/{name}/stop")
            peer.must("DELETE", f"/v1/volumes/{name}")

    def mount(
        self, volume: str, peer: int = 0, *, acl: bool = False, options: Sequence[str] = ()
    ) -> Mount:
        """`volume` can also be VOLUME/DIRECTORY."""
        name = f"{volume}-{len(self.mounts)}"
        mount = Mount(self[peer], volume, self[peer].directory / "mounts" / name)
        self.mounts.append(mount)
        return mount.attach(acl=acl, options=options)

    # invariants

    def settled(
        self, members: Sequence[Peer] = (), seconds: float = 60.0
    ) -> dict[str, dict[str, Any]]:
        """Wait until all members agree and no lock or transaction is left. Return the volumes."""
        members = members or self.peers
        return until(
            lambda: same_state(members),
            "all peers have the same state, without locks and transactions",
            seconds,
        )[0]

    def restore(self) -> None:
        """Reset the pool for the next test: all daemons run, and no volume or brick is left."""
        for peer in self.peers:
            if not peer.alive:
                peer.start()
        self.whole()
        for name in self.settled():
            self.remove(name)
        self.settled()
        until(lambda: not any(p.status["leftovers"] for p in self.peers), "all is undone")
        until(lambda: not any(p.brick_pids() for p in self.peers), "no brick is left")
        for peer in self.peers:
            for directory in peer.bricks.iterdir():
                shutil.rmtree(directory)

    def close(self) -> None:
        """Stop everything that was started. Raise AssertionError if a process remains."""
        for mount in self.mounts:
            with contextlib.suppress(Exception):
                mount.unmount()
        for peer in self.peers:
            with contextlib.suppress(NotDone):
                peer.kill()
        until(self._nothing_runs, "all bricks and clients have exited", 20)
        self._unmount_bricks()
        mounted = [
            line
            for line in Path("/proc/self/mounts").read_text().splitlines()
            if f" {self[0].directory.parent}/" in line
        ]
        assert not mounted, f"still mounted: {mounted}"
        daemon_logs.check()

    def _unmount_bricks(self) -> None:
        """Unmount the bricks on devices, which outlive a daemon and a failed test."""
        for peer in self.peers:
            for mount in peer.machine.seen(peer.state / "mounts").glob("*"):
                peer.machine.run(["umount", str(peer.state / "mounts" / mount.name)])
            for mount in peer.machine.seen(peer.run_directory / "mounts").glob(
                "*"
            ):  # the daemon's own
                peer.machine.run(["umount", "-l", str(peer.run_directory / "mounts" / mount.name)])

    def _nothing_runs(self) -> bool:
        pids = [(peer, pid) for peer in self.peers for pid in peer.machine.gluster_processes()]
        for peer, pid in pids:
            peer.machine.run(["kill", f"-{int(signal.SIGKILL)}", str(pid)])
        return not pids

    def logs(self) -> list[tuple[str, str]]:
        daemons = [(f"daemon of {peer} ({peer.log})", peer.log_tail()) for peer in self.peers]
        return daemons + [
            (f"mount of {mount.volume} ({mount.log})", mount.complaints()) for mount in self.mounts
        ]


MakePool = Callable[..., Pool]
"""(size, setting = USUAL, spare = 0) -> a pool that is not started yet and ends with the test: the
fixture `make_pool`.
"""


def same_state(members: Sequence[Peer]) -> tuple[dict[str, dict[str, Any]]] | None:
    """Return (volumes,) if all members agree and nothing is in progress, otherwise None."""
    found = []
    for peer in members:
        status, answer = peer.status, peer.call("GET", "/v1/volumes")
        if status["locks"] or status["transactions"] or not status["quorum"]:
            return None
        peers = peer.peers()
        found.append(
            (answer.headers["X-Gluster-Revision"], answer.body, sorted(p["id"] for p in peers))
        )
    if any(other != found[0] for other in found[1:]):
        return None
    return ({v["name"]: v for v in found[0][1]},)


def mark_of(directory: Path) -> bytes | None:
    """Return the volume-id of a brick directory, or None if the directory or id is missing."""
    try:
        return os.getxattr(directory, VOLUME_ID)
    except OSError:
        return None


@contextlib.contextmanager
def open_pool(size: int, directory: Path, setting: str = USUAL, spare: int = 0) -> Iterator[Pool]:
    """Yield a pool whose daemons are not started yet. Only its files remain afterwards."""
    with SETTINGS[setting](size + spare, directory) as machines:
        pool = Pool(machines[:size], machines[size:])
        OPEN.append(pool)
        try:
            yield pool
        finally:
            OPEN.remove(pool)
            pool.close()
