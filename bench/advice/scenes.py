"""What the pool is doing when its hardware fails, and what must work afterwards."""

import contextlib
import json
import random
from collections.abc import Iterator
from pathlib import Path

from bench.advice.follower import DeadEnd, Harmful
from bench.advice.lab import Lab
from bench.integrity.disks import BRICKS, BTRFS, XFS
from bench.integrity.pool import Mounter
from bench.rig.namespaces import Host, RigError
from bench.rig.waiting import NotDone, wait_for

FILES, SETTLE_S = 20, 180.0
Files = dict[str, bytes]


def _files_below(root: Path) -> Files:
    files = (file for directory in root.iterdir() for file in directory.iterdir())
    return {str(file.relative_to(root)): file.read_bytes() for file in files}


ANY_COPIES = "accept-split-brain"
"""A pool of two peers has volumes with two copies."""


class Plain:
    """The replicated volume `v` in directories. `wanted` has the files of each mountable name."""

    file_system, redundant, snapshots = XFS, True, False

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.wanted: dict[str, Files] = {"v": {}}
        self._client = Mounter(lab.client)
        self._mounters: dict[str, Mounter] = {}
        lab.is_redundant = self.redundant
        lab.change_files = self.change_files
        lab.change_bricks = self.change_bricks

    def build(self) -> None:
        self.lab.form(self.file_system)
        self.create()
        self.lab.gd2("volume", "start", "v")
        self.write("first")
        for name in ("active", "idle") if self.snapshots else ():
            self.lab.gd2("snapshot", "create", name, "v", "no-timestamp")
            self.wanted[f"/snaps/{name}/v"] = dict(self.wanted["v"])
        if self.snapshots:
            self.lab.gd2("snapshot", "activate", "active")
            self.write("second")

    def bricks(self, name: str = "v") -> list[str]:
        return [self.lab.brick(f"{name}{at}", at) for at in range(self.lab.size)]

    def create(self) -> None:
        shape = ("replica", str(self.lab.size))
        self.lab.gluster("volume", "create", "v", *shape, *self.bricks(), "force")

    def before_fault(self) -> None:
        """Begin the operation that the fault interrupts."""

    def after_fault(self) -> None:
        """Release what was held to make the fault hit that operation."""

    def finish(self) -> None:
        """Use the feature once the pool is healthy. Raises DeadEnd, NotDone or RigError."""
        self.write("last")
        if self.snapshots:
            self.lab.gd2("snapshot", "activate", "idle")

    @contextlib.contextmanager
    def mounted(self, name: str, lab: Lab) -> Iterator[Path]:
        servers = [host for host in reversed(lab.hosts) if lab.daemon_pids(host)]
        servers.sort(key=lambda host: host is not lab.hosts[lab.survivor])
        path = self._client.mount(servers[:1], name)
        try:
            yield lab.client.path(path)
        finally:
            self._client.unmount(path)

    def write(self, directory: str) -> None:
        draw = random.Random(directory)
        with self.mounted("v", self.lab) as root:
            (root / directory).mkdir()
            for name in (f"{directory}/{number}" for number in range(FILES)):
                self.wanted["v"][name] = draw.randbytes(draw.randrange(1, 50_000))
                (root / name).write_bytes(self.wanted["v"][name])

    def change_files(self) -> None:
        """Overwrite the first files, and add others."""
        draw = random.Random("changed")
        with self.mounted("v", self.lab) as root:
            for name in (f"first/{number}" for number in range(FILES)):
                self.wanted["v"][name] = draw.randbytes(len(self.wanted["v"][name]))
                (root / name).write_bytes(self.wanted["v"][name])
        self.write("later")

    def change_bricks(self) -> None:
        """Move a brick, which leaves its directory behind, or else add one."""
        new = self.lab.brick("moved", 0)
        if self.redundant:
            self.lab.gd2("volume", "replace-brick", "v", self.bricks()[0], new, "commit")
            self.lab.gd2("volume", "heal", "v", "--wait")
        else:
            self.lab.gd2("volume", "add-brick", "v", new)

    def read(self, name: str, lab: Lab | None = None) -> Files | None:
        """Return the files that a new mount shows, or None if it gets an error."""
        with contextlib.suppress(OSError, RigError), self.mounted(name, lab or self.lab) as root:
            return _files_below(root)
        return None

    def flaw(self, name: str) -> str:
        """Return how the files of a new mount differ from those that were written, or ""."""
        try:
            with self.mounted(name, self.lab) as root:
                found = _files_below(root)
        except (OSError, RigError) as error:
            return str(error)
        wanted = self.wanted[name]
        differences = {
            "missing": wanted.keys() - found.keys(),
            "surplus": found.keys() - wanted.keys(),
            "wrong": {path for path in found.keys() & wanted.keys() if found[path] != wanted[path]},
        }
        return ", ".join(
            f"{len(paths)} {kind}, such as {min(paths)}"
            for kind, paths in differences.items()
            if paths
        )

    def check_bytes_on_peers(self) -> None:
        """Raise Harmful if a new mount on a server shows other files than were written.

        A server's own mount prefers its local brick, so it can differ from the client's.
        """
        for host in self.lab.hosts:
            if not self.lab.daemon_pids(host):
                continue
            found = self._read_on(host)
            if found is not None and found != self.wanted["v"]:
                names = found.keys() | self.wanted["v"].keys()
                wrong = [name for name in names if found.get(name) != self.wanted["v"].get(name)]
                raise Harmful(
                    f"health says healthy, and a new mount on {host.name} has {len(wrong)} "
                    f"wrong or missing files of {len(names)}"
                )

    def _read_on(self, host: Host) -> Files | None:
        """Return what a new mount on a server shows, or None if it gets an error."""
        mounter = self._mounters.setdefault(host.name, Mounter(host))
        try:
            path = mounter.mount([host], "v")
        except RigError:
            return None
        try:
            return _files_below(host.path(path))
        except OSError:
            return None
        finally:
            mounter.unmount(path)

    def require(self, name: str, when: str) -> None:
        if (found := self.read(name)) is None:
            raise DeadEnd(f"{name} cannot be read {when}")
        if found != self.wanted[name]:
            raise Harmful(f"{name} has missing or wrong files {when}")


class Snapshots(Plain):
    file_system, snapshots = BTRFS, True


class Sized(Plain):
    """The pool of the install page, with loop devices in place of LVM."""

    snapshots = True

    def create(self) -> None:
        for host in self.lab.peers if self.redundant else self.lab.peers[:1]:
            self.lab.gd2("device", "add", host.name, BRICKS, "provisioner", "loop")
        shape = ("replica", str(self.lab.size)) if self.redundant else ()
        self.lab.gd2("volume", "create", "v", "size", "1GiB", *shape, ANY_COPIES)


class SizedDistribute(Sized):
    redundant = False


class Dispersed(Plain):
    def create(self) -> None:
        self.lab.gd2("volume", "create", "v", "disperse", "3", "redundancy", "1", *self.bricks())


class SamePaths(Plain):
    """Every server has its brick at the same path, so any disk fits any server."""

    def bricks(self, name: str = "v") -> list[str]:
        return [self.lab.brick(name, at) for at in range(self.lab.size)]


class DispersedSamePaths(SamePaths, Dispersed):
    pass


class Distribute(SamePaths):
    redundant = False

    def create(self) -> None:
        self.lab.gd2("volume", "create", "v", *self.bricks())


class SizedReplicated(Plain):
    """A volume by size with one brick on each server's device, and room for another."""

    shape, size = "replica", "1GiB"

    def build(self) -> None:
        self.lab.disk_size = "4G"
        super().build()

    def create(self) -> None:
        for host in self.lab.peers:
            self.lab.gd2("device", "add", host.name, BRICKS, "provisioner", "loop")
        self.lab.gd2(
            "volume", "create", "v", "size", self.size, self.shape, str(self.lab.size), ANY_COPIES
        )
        if self.lab.redundancy()[0] != self.lab.size:
            raise NotDone("a server has no brick, so the fault might miss the volume")

    def change_bricks(self) -> None:
        self.lab.gd2("volume", "add-brick", "v", "size", self.size)


class SizedWithRoom(SizedReplicated):
    """The last server has a device but no brick, so a drain can replace a lost server."""

    def create(self) -> None:
        *others, last = (host.name for host in self.lab.peers)
        for name in others:
            self.lab.gd2("device", "add", name, BRICKS, "provisioner", "loop")
        self.lab.gd2(
            "volume", "create", "v", "size", self.size, "replica", str(len(others)), ANY_COPIES
        )
        self.lab.gd2("device", "add", last, BRICKS, "provisioner", "loop")


class SizedDispersed(SizedReplicated):
    shape, size = "disperse", "2GiB"


class SizedSpread(SizedReplicated):
    """The bricks are so large that no device can take two of them."""

    shape, size, redundant = "distribute", "6GiB", False

    def change_bricks(self) -> None:
        self.lab.gd2("volume", "add-brick", "v", "size", "1GiB")


class Arbiter(Plain):
    def create(self) -> None:
        first, second, survivor = self.bricks()
        shape = ("replica", "2", "arbiter", "1")
        self.lab.gd2("volume", "create", "v", *shape, first, survivor, second)


class SharedStorage(Plain):
    """The volume that holds the lock of SMB shares. Its bricks are on the system disks."""

    def build(self) -> None:
        super().build()
        self.lab.gd2("cluster", "set", "cluster.enable-shared-storage", "enable")
        wait_for("shared storage runs", lambda: self.lab.health()["started"] == 2, every=1.0)


class SecondSite(Plain):
    def build(self) -> None:
        super().build()
        self._second = Lab(self.lab.rig, self.lab.rig.hosts[-2:-1], 1, self.lab.programs)
        self._second.form()
        self._second.volume("v")
        token = json.loads(self._second.gd2("--json", "georep", "invite", "v").stdout)["token"]
        self.lab.gd2("georep", "create", "v", token)
        self._catch_up()

    def finish(self) -> None:
        super().finish()
        self._catch_up()

    def _catch_up(self) -> None:
        def is_equal() -> bool:
            return self.read("v", self._second) == self.wanted["v"]

        wait_for("the second site has all files", is_equal, SETTLE_S, every=5.0)


class Migration(Plain):
    """A remove-brick of the second set."""

    def create(self) -> None:
        bricks = (*self.bricks(), *self.bricks("w"))
        self.lab.gd2("volume", "create", "v", "replica", str(self.lab.size), *bricks, ANY_COPIES)

    def before_fault(self) -> None:
        self.lab.gd2("volume", "remove-brick", "v", *self.bricks("w"), "start")
        if self._status() != "in progress":
            raise NotDone("the migration ended before the fault")

    def finish(self) -> None:
        wait_for("the job ends", lambda: self._status() != "in progress", SETTLE_S, every=2.0)
        if (status := self._status()) == "completed":
            bricks = self.lab.get("/v1/volumes/v")["subvols"][1]["bricks"]
            names = (f"{brick['host']}:{brick['path']}" for brick in bricks)
            self.lab.gd2("volume", "remove-brick", "v", *names, "commit")
        elif status != "stopped":  # Only the follower can have stopped it.
            raise DeadEnd(f"the pool is healthy, but the migration has the status {status}")
        super().finish()

    def _status(self) -> str:
        return str(self.lab.get("/v1/jobs")[0]["status"])


class Refill(Plain):
    """An empty brick is being filled. Among two servers, it is on the one that fails."""

    def before_fault(self) -> None:
        at = self.lab.size - 2
        brick, path = self.bricks()[at], f"{BRICKS}/v{at}"
        self.lab.gd2("volume", "reset-brick", "v", brick, "start")
        self.lab.run("rm", "-r", path, at=at)
        self._signal_self_heal("-STOP")
        self.lab.gd2("volume", "reset-brick", "v", brick, "commit")
        if len(list(self.lab.hosts[at].path(path).glob("first/*"))) == FILES:
            raise NotDone("the refill ended before the fault")

    def after_fault(self) -> None:
        self._signal_self_heal("-CONT")

    def _signal_self_heal(self, signal: str) -> None:
        for host in self.lab.peers:
            for pid, argv in host.processes().items():
                if any("glustershd" in word for word in argv):
                    host.run(["kill", signal, str(pid)])


class Maintenance(Plain):
    def before_fault(self) -> None:
        self.lab.gd2("peer", "maintenance", self.lab.hosts[0].name, "enter", "--wait")
        self.write("meanwhile")


CROSSED: dict[str, type[Plain]] = {
    "plain": Plain,
    "sized": Sized,
    "dispersed": Dispersed,
    "snapshots": Snapshots,
    "shared-storage": SharedStorage,
    "second-site": SecondSite,
    "migration": Migration,
    "refill": Refill,
    "maintenance": Maintenance,
}
KINDS: dict[str, type[Plain]] = {
    "replicated-same-paths": SamePaths,
    "dispersed-same-paths": DispersedSamePaths,
    "distribute": Distribute,
    "sized-replicated": SizedReplicated,
    "sized-dispersed": SizedDispersed,
    "sized-spread": SizedSpread,
}
"""Each type of volume, on plain bricks and by size."""
SCENES = CROSSED | KINDS | {"sized-distribute": SizedDistribute, "arbiter": Arbiter}
SCENES["sized-with-room"] = SizedWithRoom
