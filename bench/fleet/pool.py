"""Three real voters that store a fleet, with stand-ins for its other peers."""

import contextlib
import functools
import http.client
import time
from collections.abc import Iterator
from typing import Any

from msgspec.structs import replace

from bench.commit import commit_load
from bench.crowd.crowd import CALL_S, Crowd
from bench.fleet.answers import Answers
from bench.fleet.state import Fleet, Records, zone_of
from bench.peers.stand_ins import StandIns
from bench.rig.daemon import PEER_PORT
from bench.rig.rest import CLIENT_PORT, request
from gd2raft.core import model
from gd2raft.store.raft import snapshot

VOTERS = 3


class FleetPool:
    """The voters are in the three zones that stay online, and have no devices."""

    def __init__(self, crowd: Crowd, size: int) -> None:
        self.crowd = crowd
        self.size = size

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """Store the fleet in the formed pool, and wait until all peers are online."""
        network = self.crowd.address(0).rsplit(".", 2)[0]
        stand_ins = StandIns(self._first_record(), self.crowd.place(0) / "state", network)
        with contextlib.closing(stand_ins):
            self._stand_ins = stand_ins
            voters = [self._peer_address(number) for number in range(VOTERS)]
            stand_ins.add(self.size - VOTERS, self._peer_address(self.leader()), voters)
            hosts = [
                replace(record, zone=zone_of(VOTERS + number))
                for number, record in enumerate(stand_ins.records)
            ]
            self.fleet = Fleet(hosts, self.size)
            self._answers = Answers(self.fleet)
            stand_ins.serve(self._answers.handlers)
            self._store({model.peer_key(host.id): host for host in hosts} | self.fleet.records())
            self._answers.revisions = self._revisions()
            self._wait_until_online(self.size)
            yield

    def lose_zone(self) -> None:
        """Switch a zone off, and store what the other peers find while clients write."""
        lost = self.fleet.lost_peers()
        self._stand_ins.switch_off(lost)
        self._answers.pending = 100
        self._store(self.fleet.pending_heals(lost, time.time()))
        self._wait_until_online(self.size - len(lost))

    def status(self, number: int = 0) -> Any:
        return self.crowd.ask(number, "GET", "/v1/cluster/status?limit=1")

    def leader(self) -> int:
        """Return the number of the voter that leads."""
        leaders: list[int] = []

        def is_known() -> bool:
            leaders[:] = [n for n in range(VOTERS) if self.metric(n, "gd2raft_leader")]
            return len(leaders) == 1

        self.crowd.until("one voter leads", is_known, every=0.5)
        return leaders[0]

    def connect(self, number: int) -> contextlib.closing[http.client.HTTPConnection]:
        address = self.crowd.address(number)
        return contextlib.closing(http.client.HTTPConnection(address, CLIENT_PORT, timeout=CALL_S))

    def download(self, number: int, path: str) -> bytes:
        with self.connect(number) as connection:
            return request(connection, self.crowd.secret(), "GET", path, None, f"voter {number}")

    def metric(self, number: int, name: str) -> float:
        lines = self.download(number, "/metrics").decode().splitlines()
        return next(float(line.split()[1]) for line in lines if line.startswith(f"{name} "))

    def form(self) -> None:
        crowd = self.crowd
        crowd.start(range(VOTERS))
        for number in range(VOTERS):
            crowd.until("the daemon answers", functools.partial(crowd.answers, number))
        others = [{"addresses": [crowd.address(number)]} for number in range(1, VOTERS)]
        crowd.ask(0, "POST", "/v1/cluster/peers", {"peers": others})
        crowd.until("three peers vote", lambda: len(self.status()["voters"]) == VOTERS)
        crowd.ask(0, "POST", "/v1/cluster/voters", {"voters": VOTERS})
        for number in range(VOTERS):
            crowd.ask(0, "POST", f"/v1/peers/{crowd.address(number)}", {"zone": zone_of(number)})

    def _first_record(self) -> model.Peer:
        _, state = snapshot.decode("export", self.download(0, "/v1/cluster/export"))
        key = model.peer_key(self.status()["peer-id"])
        return model.load(key, state.items[key].value, model.Peer)

    def _revisions(self) -> dict[str, int]:
        _, state = snapshot.decode("export", self.download(self.leader(), "/v1/cluster/export"))
        names = (volume.name for volume in self.fleet.volumes)
        return {name: state.items[model.volume_key(name)].modified for name in names}

    def _peer_address(self, number: int) -> str:
        return f"{self.crowd.address(number)}:{PEER_PORT}"

    def _store(self, records: Records) -> None:
        def is_stored() -> bool:
            try:
                self._stand_ins.store(records, self._peer_address(self.leader()))
            except commit_load.Failed:  # An election is a result, and must not end the run.
                return False
            return True

        self.crowd.until("the records are stored", is_stored, every=1.0)

    def _wait_until_online(self, count: int) -> None:
        def has_settled() -> bool:
            return all(self.metric(n, "gd2raft_peers_online") == count for n in range(VOTERS))

        self.crowd.until(f"{count} peers are online", has_settled, every=1.0)
