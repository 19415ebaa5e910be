"""One pool with a volume of each type, on which everything happens to all volumes at once."""

import contextlib
import random
import subprocess
import time
from collections.abc import Callable, Collection, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

from bench.integrity import disks, volume_types
from bench.integrity.cell import SETTLE_S
from bench.integrity.pacing import DEADLINE_S
from bench.integrity.pool import PEERS, Finding, Mounter, Pool
from bench.integrity.versus import connections, documents, healers, names, space
from bench.integrity.versus.clients import Clients
from bench.integrity.versus.records import BYTES, MOUNTS, NAMES, OTHER, SPACE
from bench.integrity.volume_types import VolumeType
from bench.rig.namespaces import Host
from bench.rig.pool import GD2RAFT
from bench.rig.waiting import READY_DEADLINE_S, NotDone, wait_for

_KNOWN = volume_types.TYPES | {"replica2x2": VolumeType("replica2x2", "replica 2", 2, sets=2)}
TYPES = {n: _KNOWN[n] for n in ("replica2", "replica3", "arbiter", "replica2x2", "disperse21")}
TYPES |= {
    f"{name}-{suffix}": replace(TYPES[name], name=f"{name}-{suffix}", sharded=suffix == "virt")
    for suffix in ("features", "virt")
    for name in ("replica3", "disperse21")
}
FEATURES = (
    "quota {} enable",
    "quota {} limit-usage / 1GB",
    "bitrot {} enable",
    "set {} changelog.changelog on",
)
MOUNTING_PEERS = 2
"""The first two clients are on the first two peers. The third has a machine of its own."""
POLL_S, STANDSTILL_S, FREE_S = 4.0, 30.0, 15.0


def _until_connected(root: str, kind: VolumeType, dead: Collection[int], seconds: float) -> None:
    bricks = sum(at % PEERS not in dead for at in range(kind.width * kind.sets))

    def is_connected() -> bool:
        script = 'cat "$0"/.meta/graphs/active/*-client-*/private'
        done = subprocess.run(["sh", "-c", script, root], capture_output=True, text=True)
        return done.stdout.splitlines().count("connected = 1") == bricks

    wait_for(f"a mount of {kind.name} reaches all bricks", is_connected, seconds, every=0.3)


def _used_after_wait(bricks: Sequence[Path]) -> list[str]:
    with contextlib.suppress(NotDone):  # Shards are deleted in the background.
        wait_for("the space is free", lambda: not space.still_used(bricks), FREE_S, every=2)
    return space.still_used(bricks)


class Scene:
    def __init__(
        self, pool: Pool, types: Sequence[str], seed: str, new_clients: Callable[..., Clients]
    ) -> None:
        self.pool, self.types = pool, [TYPES[name] for name in types]
        self.random = random.Random(seed)
        self.clients: dict[str, Clients] = {}
        self.notes: dict[str, list[str]] = {name: [] for name in types}
        self._seed, self._new_clients = seed, new_clients
        self._mounts: dict[str, list[tuple[Host, str]]] = {name: [] for name in types}
        self._dead: list[int] = []
        self._mounters = [*map(Mounter, pool.hosts[:MOUNTING_PEERS]), pool.clients]

    def each_volume(self, action: Callable[[VolumeType], object]) -> None:
        threads = ThreadPoolExecutor(len(self.types))
        try:
            list(threads.map(action, self.types))
        finally:  # After an error, a thread can be blocked until the pool is gone.
            threads.shutdown(wait=False)

    def everywhere(self, action: Callable[[Clients], object]) -> None:
        self.each_volume(lambda kind: action(self.clients[kind.name]))

    def set_up(
        self, create: Callable[[VolumeType], None] | None = None, old_files: int = 8
    ) -> None:
        """Create, mount and fill the volumes, and write everything to the disks."""
        for kind in self.types:
            if create:
                create(kind)
            else:
                self.pool.create(kind, kind.sets)
            for command in FEATURES if kind.name.endswith("-features") else ():
                self.pool.gluster("volume", *command.format(kind.name).split())
        self.each_volume(lambda kind: self._start_clients(kind, old_files))
        self.pool.write_back(range(PEERS), disks.BRICKS)

    def _start_clients(self, kind: VolumeType, old_files: int) -> None:
        def mount(mounter: Mounter, *options: str) -> str:
            mounter.until_connected(path := mounter.mount(self.pool.hosts, kind.name, *options))
            self._mounts[kind.name].append((mounter.host, path))
            return str(mounter.host.path(path))

        roots = [mount(mounter) for mounter in self._mounters]
        documents.create_subdirectory(roots[-1])
        if kind.sharded:  # A subdirectory mount would damage its large files at random.
            below = f"{mount(self.pool.clients)}/{documents.SUBDIRECTORY}"
        else:
            below = mount(self.pool.clients, f"--subdir-mount=/{documents.SUBDIRECTORY}")
        journal = str(self.pool.rig.directory / f"{kind.name}.journal")
        self.clients[kind.name] = self._new_clients(
            roots, below, self._seed, journal, kind, old_files
        )

    def work(self, turns: int = 3, holder: int | None = None) -> None:
        """Let the clients run, and return after some changes while they continue."""
        self.everywhere(lambda clients: clients.run(holder))
        self.everywhere(lambda clients: clients.work(turns))

    def pause(self) -> None:
        self.everywhere(lambda clients: clients.pause())

    def race(self) -> None:
        """Let reads race with saves. The other programs rest, so that the races keep their pace."""
        self.pause()
        self.everywhere(lambda clients: clients.race())

    def cut_power_after_renames(self, peers: Sequence[int]) -> None:
        """Rename files, and cut the power so that these peers forget all of that and no more."""
        pool = self.pool
        self.pause()
        self.everywhere(lambda clients: clients.write_last_draft())
        bricks = [brick for kind in self.types for brick in self._bricks(kind.name, range(PEERS))]
        losing = {kind.name: self._bricks(kind.name, peers) for kind in self.types}
        # A real disk would keep what a healer or a daemon syncs, so neither may write from now on.
        healers.lock_out(pool.hosts)
        for at in peers:
            pool.kill_daemon(at)
        names.until_at_rest(bricks)
        for at in peers:
            pool.brick_disks[at].stop_storing()
        stored = {volume: names.on(own) for volume, own in losing.items()}
        self.everywhere(lambda clients: clients.change_names())
        names.until_at_rest(bricks)
        new = {volume: names.on(own) - stored[volume] for volume, own in losing.items()}
        self.cut_power(peers)
        healers.admit(pool.hosts)
        for at in peers:
            pool.brick_disks[at].remount()
        for volume, own in losing.items():
            if names.on(own) != stored[volume]:
                raise NotDone(f"the cut has not left {volume} with the names that were stored")
            # Clients do not use a fragment that awaits self-heal, but they use every replica.
            if not new[volume] and not TYPES[volume].data_bricks:
                raise NotDone(f"the renames have not reached the bricks of {volume} before the cut")
            self.notes[volume].append(f"the cut undid {len(new[volume])} new names")

    def _bricks(self, volume: str, peers: Collection[int]) -> list[Path]:
        places = map(self.pool.locate, self.pool.bricks_of(volume))
        return [self.pool.hosts[at].path(path) for at, path in places if at in peers]

    def until_connected(self, kind: VolumeType, *, subdirectory: bool = False) -> None:
        """Wait until the clients use all bricks, which they can find only through the daemons."""
        for host, path in self._mounts[kind.name][: None if subdirectory else -1]:
            _until_connected(str(host.path(path)), kind, self._dead, DEADLINE_S)

    def break_network(self, hosts: Sequence[Host], seconds: int) -> None:
        for host in hosts:
            self.pool.rig.unplug(host)
        time.sleep(seconds)
        for host in hosts:
            self.pool.rig.plug(host)
        for notes in self.notes.values():
            notes.append(f"a break of {seconds} s")

    def cut_power(self, peers: Sequence[int]) -> None:
        self._lose_mounts(peers)
        self.pool.cut_power(peers)

    def lose_for_good(self, peer: int) -> None:
        self.cut_power([peer])
        self.pool.reset_connections(peer)
        self._dead.append(peer)

    def reboot(self, peer: int) -> None:
        pool, host = self.pool, self.pool.hosts[peer]
        self._lose_mounts([peer])
        host.run(["kill", "-TERM", *map(str, pool.daemon_pids(host))])
        wait_for("the daemon has stopped", lambda: not pool.daemon_pids(host), every=0.2)
        pool.shut_down([peer])
        pool.power_up([peer])

    def _lose_mounts(self, peers: Sequence[int]) -> None:
        self.everywhere(lambda clients: clients.lose([at for at in peers if at < MOUNTING_PEERS]))
        hosts = [self.pool.hosts[at] for at in peers]
        for mounts in self._mounts.values():
            mounts[:] = [(host, path) for host, path in mounts if host not in hosts]

    def judge(self, volume: str) -> dict[str, list[str]]:
        """Read a sample at once, and everything when the daemon has done what it does unasked."""
        clients = self.clients[volume]
        clients.pause()
        clients.sample(self._fresh_mount(volume))
        if left := self._settle(volume):
            self.notes[volume].append(
                f"still reported: {', '.join(sorted({f.code for f in left}))}"
            )
        clients.delete_ballast(root := self._fresh_mount(volume))
        harm = clients.harm(root)
        if harm.keys() & {NAMES, BYTES, OTHER}:
            for kind, faults in self._harm_after_next_pass(volume).items():
                harm[kind] = max(harm.get(kind, []), faults, key=len)
        harm |= {MOUNTS: self._ended_mounts(volume), SPACE: self._used(volume)}
        return {kind: faults for kind, faults in harm.items() if faults}

    def _harm_after_next_pass(self, volume: str) -> dict[str, list[str]]:
        """Read again when self-heal has done the work that the first reading's lookups have found.

        A wrong copy can stay hidden until then, which would favour the slower self-heal.
        """
        if self.pool.daemon != GD2RAFT:  # This pass would come by itself within ten minutes.
            self.pool.gluster("volume", "heal", volume, check=False)
        self._settle(volume)
        return self.clients[volume].harm(self._fresh_mount(volume))

    def _ended_mounts(self, volume: str) -> list[str]:
        return [
            f"a mount on {host.name} has ended"
            for host, path in self._mounts[volume]
            if not any(path in argv for argv in host.processes().values())
        ]

    def _used(self, volume: str) -> list[str]:
        """Name the large files that keep their space, except those that a signer is reading.

        The signer of bitrot detection reads about 140 KiB a second. Whether it has a file open
        when that file is deleted depends only on the time since the set-up.
        """
        alive = [at for at in range(PEERS) if at not in self._dead]
        bricks = self._bricks(volume, alive)
        used = _used_after_wait(bricks)
        if not used or not volume.endswith("-features"):
            return used
        for at in alive:
            connections.close(self.pool.hosts[at], "gluster/bitd")
        left = _used_after_wait(bricks)
        self.notes[volume].append(f"the signers had {len(used) - len(left)} deleted files open")
        return left

    def _fresh_mount(self, volume: str) -> str:
        root = str(self.pool.client.path(self.pool.fresh_mount(volume)))
        with contextlib.suppress(NotDone):  # A brick that stays offline is part of the outcome.
            _until_connected(root, TYPES[volume], self._dead, READY_DEADLINE_S)
        return root

    def _settle(self, volume: str) -> list[Finding]:
        """Wait until the volume is healthy or its findings stop changing, and return them."""
        first_seen: dict[frozenset[Finding], float] = {}
        deadline = time.monotonic() + SETTLE_S
        while found := self.pool.problems(volume):
            first_seen.setdefault(frozenset(found), now := time.monotonic())
            if self._is_being_checked(volume):
                first_seen[frozenset(found)] = now
            if now > min(deadline, max(first_seen.values()) + STANDSTILL_S):
                break
            time.sleep(POLL_S)
        return found

    def _is_being_checked(self, volume: str) -> bool:
        if self.pool.daemon != GD2RAFT:
            return False
        check = self.pool.rest("GET", f"/v1/volumes/{volume}/check")
        return bool(check) and check["result"] == "running"
