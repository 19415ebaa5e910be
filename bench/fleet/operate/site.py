"""Real daemons in four zones, each on a machine of its own with one loop device."""

import contextlib
import http.client
import time
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from bench.advice.follower import is_well
from bench.fleet.state import ZONES, zone_of
from bench.integrity.disks import STATE
from bench.rig import machine
from bench.rig.daemon import PROGRAMS
from bench.rig.namespaces import Host, Rig
from bench.rig.pool import GD2RAFT, Done
from bench.rig.rest import Inside, Json, RestFailed, decoded, request
from bench.rig.waiting import NotDone, wait_for

DEVICE_BYTES = 8 * 2**30
WAIT_S, COMMAND_S = 300.0, 900.0
_UNMOUNT = f"""
grep -E '^/dev/loop[0-9]+ ({STATE}/|/run/)' /proc/mounts | cut -d' ' -f2 | tac |
  xargs -r -n1 umount -lc
"""


class Brick(NamedTuple):
    host: Host
    path: str


class BrickSet(NamedTuple):
    """A replica or disperse set. `data` of its bricks hold one copy of a file."""

    volume: str
    bricks: tuple[Brick, ...]
    data: int

    @property
    def can_lose(self) -> int:
        """The number of bricks that clients can do without."""
        return len(self.bricks) - self.data if self.data > 1 else (len(self.bricks) - 1) // 2


class ZonedSite:
    """The administrator types commands on `console`, which a job moves away from its faults."""

    def __init__(self, rig: Rig) -> None:
        self.rig = rig
        *self.peers, self.client = rig.hosts
        self.console = self.peers[0]
        self._by_id: dict[str, Host] = {}

    def form(self) -> None:
        for host in self.peers:
            machine.furnish(host)
            host.run(["rm", "-rf", "/var/lib/glusterd/hooks"])  # They only cost time.
        self.power_on(self.peers)
        self.gd2("client", "allow", self.client.address)
        self.gd2("peer", "probe", *(host.name for host in self.peers[1:]))
        for host in self.peers:
            peer_id = self.peer_id(host)
            self._by_id[peer_id] = host
            self.request("POST", f"/v1/peers/{peer_id}", {"zone": zone_of(host.number)})
            device = {"device": machine.BRICKS, "provisioner": "loop", "size": DEVICE_BYTES}
            self.request("POST", f"/v1/devices/{peer_id}", device)
        # The first voters were chosen before the peers had zones.
        wait_for("no zone holds half of the voters", self._has_spread_voters, WAIT_S, 1.0)

    def zone(self, name: str) -> list[Host]:
        return [host for host in self.peers if zone_of(host.number) == name]

    def move_console(self, avoid: Sequence[Host]) -> None:
        self.console = next(host for host in self.peers if host not in avoid)

    # Commands and queries

    def gd2(self, *arguments: str) -> Done:
        """Run a command, or raise NotDone."""
        command = [str(PROGRAMS / "gd2"), "-y", *arguments]
        done = self.console.run(command, timeout_s=COMMAND_S, check=False)
        self.note(
            f"$ gd2 {' '.join(arguments)}: exit {done.returncode}\n{done.stdout}{done.stderr}"
        )
        if done.returncode:
            raise NotDone(f"gd2 {' '.join(arguments)} failed: {(done.stdout + done.stderr)[-600:]}")
        return done

    def note(self, text: str) -> None:
        with (self.rig.directory / "commands.log").open("a") as log:
            log.write(f"{time.strftime('%T', time.gmtime())} {text}\n")

    def request(self, method: str, path: str, body: Json = None, host: Host | None = None) -> Json:
        host = host or self.console
        secret = host.path(f"{STATE}/auth").read_text().strip()
        with contextlib.closing(Inside(host)) as connection:
            return decoded(request(connection, secret, method, path, body, host.name))

    def get(self, path: str, host: Host | None = None) -> Json:
        """Return an answer. A daemon that is starting or changing its secret gets some time."""
        answers = []

        def has_answered() -> bool:
            with contextlib.suppress(OSError, http.client.HTTPException, RestFailed):
                answers.append(self.request("GET", path, host=host))
            return bool(answers)

        wait_for(f"{(host or self.console).name} answers {path}", has_answered, WAIT_S, 0.5)
        return answers[0]

    def peer_id(self, host: Host) -> str:
        return str(self.get("/v1/cluster/status?limit=1", host)["peer-id"])

    def name(self, host: Host) -> str:
        """Return the name under which the pool knows a machine."""
        peer_id = next(key for key, each in self._by_id.items() if each is host)
        return str(self.get(f"/v1/peers/{peer_id}")["name"])

    def leader(self) -> Host | None:
        return self._by_id.get(self.get("/v1/cluster/status?limit=1")["leader"])

    def online(self) -> list[Host]:
        return [self._by_id[peer["id"]] for peer in self.get("/v1/peers") if peer["online"]]

    def sets(self) -> Iterator[BrickSet]:
        for volume in self.get("/v1/volumes"):
            for subvol in volume["subvols"]:
                bricks = (Brick(self._by_id[b["peer-id"]], b["path"]) for b in subvol["bricks"])
                data = subvol.get("disperse-data-count") or 1
                yield BrickSet(volume["name"], tuple(bricks), data)

    def await_health(self) -> None:
        try:
            wait_for("the pool is healthy", lambda: is_well(self.get("/v1/health")), WAIT_S, 2.0)
        except NotDone as error:
            found = [each["what"] for each in self.get("/v1/health")["findings"]]
            raise NotDone(f"{error}: {found[:5]}") from None

    def is_whole(self) -> bool:
        """Return whether the pool is healthy, and no peer is being drained or in maintenance."""
        is_busy = any(peer["draining"] or peer["in-maintenance"] for peer in self.get("/v1/peers"))
        return is_well(self.get("/v1/health")) and not is_busy

    def _has_spread_voters(self) -> bool:
        voters = [self._by_id[each] for each in self.get("/v1/cluster/status?limit=1")["voters"]]
        in_zones = [zone_of(host.number) for host in voters]
        return all(2 * in_zones.count(zone) < len(voters) for zone in ZONES)

    # Machines

    def power_on(self, hosts: Sequence[Host]) -> None:
        for host in hosts:
            self.rig.plug(host)
            self.start_daemon(host)
        for host in hosts:
            self.peer_id(host)

    def start_daemon(self, host: Host) -> None:
        host.popen([PROGRAMS / GD2RAFT])

    def kill_daemon(self, host: Host) -> None:
        processes = host.processes().items()
        daemon = str(PROGRAMS / GD2RAFT), GD2RAFT
        pids = [pid for pid, argv in processes if any(word in daemon for word in argv[:2])]
        if not pids:
            raise NotDone(f"no daemon runs on {host.name}")
        machine.kill(host, pids)

    def power_off(self, hosts: Sequence[Host]) -> None:
        """Cut the machines off, so that they close no connection, and kill all their processes."""
        for host in hosts:
            self.rig.unplug(host)
        for host in hosts:
            machine.kill(host, [pid for pid in host.processes() if pid != 1])
            host.run(["sh", "-ec", _UNMOUNT])
            machine.power_off(host)
