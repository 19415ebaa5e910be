"""The rules of `volume diagnose` and of its health findings. test_e2e_diagnose.py plants real causes."""

import socket

import pytest
from pool_kit import Pool, peer_id
from snapshot_kit import do

from gd2raft import connections
from gd2raft.core.pool.housekeeping import is_housekeeping
from gd2raft.features.diagnose import echo, health, records
from gd2raft.features.diagnose.links import MBIT
from gd2raft.features.diagnose.samples import BrickSample, Calls, Flow, LinkSample, Sample, Traffic
from gd2raft.features.diagnose.verdict import Verdict, conclude
from gd2raft.features.diagnose.watch import History
from gd2raft.queries.kind import Answered, Replies

pytestmark = pytest.mark.fast
CLIENTS = ("10.1.0.1", "10.1.0.2")
LIGHT, HEAVY = Traffic(1e6, 0, 20), Traffic(15e6, 0, 300)
LINK_FAULTS = [{"delay_s": 0.02}, {"loss": 0.02}, {"bytes_s": 100 * MBIT, "limited": True}]


def seconds(*milliseconds: float, call: str = "WRITE") -> list[dict[str, Calls]]:
    return [{call: Calls(100, each / 10)} for each in milliseconds]


class Site:
    """The measurements of a sound and evenly loaded volume, for a test to spoil."""

    def __init__(self, count: int = 3, clients: tuple[str, ...] = CLIENTS, **shape: int) -> None:
        self.pool, hosts = Pool(3), [f"node{n}" for n in range(1, count + 1)]
        bricks = [f"{host}:/b" for host in hosts]
        do(
            self.pool,
            "volume-create",
            name="v",
            bricks=bricks,
            force=True,
            **({"replica": count} | shape),
        )
        do(self.pool, "volume-start", volume="v")
        self.volume = self.pool.view().volume("v")
        self.samples: dict[str, Sample] = {}
        self.bricks: dict[str, BrickSample] = {}
        self.failures: dict[str, Answered] = {}
        for host, brick in zip(hosts, self.volume.bricks(), strict=True):
            flows = [Flow(client, "fuse", LIGHT) for client in clients]
            self.bricks[host] = BrickSample(slices=seconds(1, 1, 1), flows=flows, disk_wait=0.1)
            others = {*hosts, *clients} - {host}
            links = {each: LinkSample(delay_s=2e-4, loss=0, bytes_s=900 * MBIT) for each in others}
            self.samples[host] = Sample(bricks={brick.id: self.bricks[host]}, links=links)

    def spoil_links(self, *ends: str, **figures: float) -> None:
        for host, sample in self.samples.items():
            for other, link in sample.links.items():
                for name in figures if {host, other} >= set(ends) else ():
                    setattr(link, name, figures[name])

    def add(self, flow: Flow) -> None:
        for brick in self.bricks.values():
            brick.flows.append(flow)

    def verdict(self) -> Verdict:
        values = {peer_id(int(host[-1])): sample for host, sample in self.samples.items()}
        return conclude(self.pool.view(), self.volume, Replies((), values, self.failures), 3)

    def causes(self) -> list[str]:
        return [f"{each.kind} {each.subject}" for each in self.verdict().diagnosis.causes]


@pytest.mark.parametrize("count", [2, 3])
def test_a_slow_brick_comes_before_the_busy_client_that_waits_for_it(count: int) -> None:
    site = Site(count)
    assert site.causes() == []
    site.add(Flow("10.1.0.9", "fuse", HEAVY))
    site.bricks["node2"].slices = seconds(20, 20, 20)
    assert site.causes() == ["slow-brick node2:/b", "busy-client 10.1.0.9"]


@pytest.mark.parametrize(
    "slices",
    [seconds(1, 900, 1), seconds(900, 900, 900, call="FINODELK"), seconds(12, 12, 12, call="READ")],
    ids=["one pause", "waiting for locks", "the only reader of a hard disk"],
)
def test_a_sound_brick_is_not_blamed(slices: list[dict[str, Calls]]) -> None:
    site = Site()
    site.bricks["node1"].slices = slices
    assert site.causes() == []


def test_data_bricks_are_not_compared_with_their_arbiter() -> None:
    site = Site(arbiter=1)
    site.bricks["node1"].slices = site.bricks["node2"].slices = seconds(20, 20, 20)
    assert site.causes() == []


def test_a_heal_is_named_instead_of_the_brick_that_it_fills() -> None:
    site = Site()
    site.bricks["node3"].slices = seconds(15, 15, 15)
    site.bricks["node3"].flows.append(Flow("node1", "glustershd", HEAVY))
    assert site.causes() == ["background-work heal"]
    site.bricks["node3"].slices = seconds(900, 900, 900, call="LOOKUP")
    assert site.causes() == ["background-work heal"]
    site.bricks["node3"].slices = seconds(900, 900, 900)
    assert site.causes() == ["slow-brick node3:/b", "background-work heal"]


@pytest.mark.parametrize("fault", LINK_FAULTS)
@pytest.mark.parametrize("ends", [["node2"], [CLIENTS[0]], ["node1", "node3"]])
def test_the_machine_that_the_slow_links_share_is_named(
    ends: list[str], fault: dict[str, float]
) -> None:
    site = Site()
    site.spoil_links(*ends, **fault)
    assert site.causes() == [f"slow-link {' and '.join(ends)}"]
    assert bool(site.verdict().outliers) == (ends != [CLIENTS[0]])


@pytest.mark.parametrize("fault", LINK_FAULTS)
def test_the_only_link_of_two_servers_is_judged_on_its_own(fault: dict[str, float]) -> None:
    site = Site(2, clients=())
    site.spoil_links("node1", **fault)
    assert site.causes() == ["slow-link node1 and node2"]


def test_a_distant_arbiter_is_normal_and_hides_no_other_link() -> None:
    site = Site(arbiter=1)
    site.spoil_links("node3", delay_s=0.03)
    assert site.causes() == [] and "distant arbiter" in site.verdict().diagnosis.notes[0]
    site.spoil_links("node1", delay_s=0.03)
    assert site.causes() == ["slow-link node1"]


def test_a_client_that_fills_a_fast_link_is_busy_and_the_link_is_not_slow() -> None:
    site = Site()
    site.add(Flow(CLIENTS[0], "fuse", Traffic(38e6, 0, 300)))
    site.spoil_links(CLIENTS[0], delay_s=0.008)
    assert site.causes() == [f"busy-client {CLIENTS[0]}"]


def test_a_burst_shows_the_rate_behind_a_token_bucket_but_not_a_slow_sender() -> None:
    shaped = [echo.Trip(n * 1e-5 + max(0, n - 100) * 1e-3, n * 1e-5) for n in range(256)]
    assert echo.capacity_of(shaped) == (pytest.approx(1.2e6, rel=0.02), True)
    assert not echo.capacity_of([echo.Trip(n * 1e-3 + 1e-4, n * 1e-3) for n in range(256)])[1]


def test_an_smb_user_is_named_instead_of_the_peer_that_serves_the_share() -> None:
    site = Site()
    site.add(Flow("node2", "fuse", HEAVY))
    site.samples["node2"].smb_users = [Flow("pc1", "ann", HEAVY), Flow("pc2", "bob", Traffic())]
    assert site.causes() == ["busy-client ann"]
    assert site.verdict().diagnosis.clients[0].write_bytes_s == HEAVY.written


@pytest.mark.parametrize("call", ["LOOKUP", "CREATE"])
def test_the_group_is_suggested_only_for_files_that_are_read(call: str) -> None:
    site = Site()
    for brick in site.bricks.values():
        brick.slices = seconds(1, 1, 1, call=call)
    (cause,) = site.verdict().diagnosis.causes
    assert (cause.kind, "read-mostly" in cause.do) == ("small-files", call == "LOOKUP")


def test_writing_new_small_files_does_not_hide_them_among_other_writes() -> None:
    site = Site()
    for brick in site.bricks.values():
        brick.slices = [{"CREATE": Calls(20), "LOOKUP": Calls(20), "WRITE": Calls(50)}] * 3
    assert site.causes() == ["small-files v"]


def test_health_reports_a_brick_after_minutes_until_it_is_measured_as_sound() -> None:
    site, history = Site(), History(0)
    sound = site.verdict()
    site.bricks["node2"].slices = []
    idle = site.verdict()
    site.bricks["node2"].slices = seconds(200, 200, 200)
    slow = site.verdict()
    minutes = [slow, slow, sound, sound, slow, slow, slow, idle, idle, sound, sound]
    found = [history.note(verdict, 60.0 * n) for n, verdict in enumerate(minutes)]
    assert [n for n, each in enumerate(found) if each] == [6, 7, 8, 9]

    pool, key = site.pool, records.SLOW + "v"
    pool.store(
        key, records.Outliers(layout=records.layout_of(pool.view(), site.volume), outliers=found[6])
    )
    (finding,) = (each for check in health.CHECKS for each in check.find(pool.view()))
    assert (finding.code.name, finding.name, finding.peer_id) == (
        "BRICK_SLOW",
        "node2:/b",
        peer_id(2),
    )
    assert is_housekeeping(key)
    do(pool, "volume-set", volume="v", options={records.OPTION: "off"})
    assert list(health.CHECKS[0].find(pool.view())) == []


def test_the_kernel_counts_both_directions_of_a_connection() -> None:
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        socket.create_connection(server.getsockname()) as client,
        server.accept()[0] as served,
    ):
        for sender, receiver, size in (
            (client, served, 900),
            (served, client, 50),
            (client, served, 1),
        ):
            sender.sendall(bytes(size))
            receiver.recv(size, socket.MSG_WAITALL)
        ends = (*served.getsockname(), *served.getpeername())
        (found,) = (each for each in connections.established().values() if each[1:5] == ends)
    assert found.counts[:4] == (50, 901, 2, 1)
