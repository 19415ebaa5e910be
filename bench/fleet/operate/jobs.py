"""The five jobs. Each starts and ends with a healthy pool, and raises NotDone if it misses its goal."""

import shlex
import time
from collections import Counter
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from bench.advice.follower import commands_in
from bench.fleet.operate.files import Files
from bench.fleet.operate.observers import MoveWatch, inbox
from bench.fleet.operate.site import WAIT_S, ZonedSite
from bench.fleet.state import ZONES, zone_of
from bench.rig.namespaces import Host
from bench.rig.waiting import NotDone, wait_for
from gd2raft.features.alerts.rules import SETTLE_S

Volumes = Sequence[Files]
OUTAGE_ZONE, DEAD_SERVER_ZONE, INTERRUPTED_ZONE, RETIRED_ZONE = ZONES


def require(holds: object, otherwise: str) -> None:
    if not holds:
        raise NotDone(otherwise)


def require_right_bytes(volumes: Volumes) -> None:
    wrong = [name for files in volumes for name in files.wrong_files()]
    require(not wrong, f"{len(wrong)} files are wrong or missing: {wrong[:5]}")


def await_writes(volumes: Volumes) -> None:
    """Wait until a write that starts from now on has succeeded on every volume."""
    wanted = [(files, files.written + 2) for files in volumes]

    def all_advanced() -> bool:
        return all(files.written >= count for files, count in wanted)

    wait_for("every volume accepts writes", all_advanced, WAIT_S, 0.5)


def _require_zones_apart(site: ZonedSite) -> None:
    for each in site.sets():
        in_zones = Counter(zone_of(brick.host.number) for brick in each.bricks)
        require(max(in_zones.values()) <= each.can_lose, f"{each.volume} cannot lose a zone")


def _require_equal_copies(site: ZonedSite, volumes: Volumes, moved: set[str]) -> None:
    """Compare the new bricks with the others, because a mount may never read from them."""
    for files in volumes:
        if files.volume in moved:
            with files.pause:
                site.gd2("volume", "check", files.volume, "--deep", "--wait")


def _bricks_on(site: ZonedSite, hosts: Sequence[Host]) -> list[str]:
    """Return the volume of each brick on these machines."""
    return [each.volume for each in site.sets() for brick in each.bricks if brick.host in hosts]


def _busiest(site: ZonedSite, zone: str) -> list[Host]:
    return sorted(site.zone(zone), key=lambda host: -len(_bricks_on(site, [host])))


def _causes(site: ZonedSite) -> list[dict[str, str]]:
    findings = site.get("/v1/health")["findings"]
    return [each for each in findings if each["severity"] != "info" and not each["cause"]]


def _type_next(site: ZonedSite, output: str) -> None:
    """Type the command with which the output of a drain ends."""
    _, found, command = output.rpartition("Next: gd2 ")
    require(found, "the drain did not print the next command")
    site.gd2(*shlex.split(command))


def zone_outage(site: ZonedSite, volumes: Volumes) -> str:
    lost = site.zone(OUTAGE_ZONE)
    site.move_console(avoid=lost)
    with inbox(site.client) as (url, messages):
        site.gd2("alert", "add", url, "name", "person")
        site.power_off(lost)
        await_writes(volumes)
        wait_for("an alert arrives", lambda: messages, WAIT_S, 1.0)
        require_right_bytes(volumes)
        causes = _causes(site)
        site.note(f"causes: {causes}")
        site.power_on(lost)
        site.await_health()
        wait_for("the all-clear arrives", lambda: messages[-1]["type"] == "success", WAIT_S, 1.0)
        time.sleep(SETTLE_S)  # Any problem that is left would be reported by then.
        site.gd2("alert", "remove", "person")
    site.note(f"messages: {messages}")
    titles = [message["title"] for message in messages]
    require(len(causes) == 1, f"health has these causes: {[each['code'] for each in causes]}")
    require(OUTAGE_ZONE in causes[0]["what"], f"the cause names no zone: {causes[0]['what']}")
    require(len(messages) == 2 and OUTAGE_ZONE in messages[0]["message"], f"messages: {titles}")
    return f"{len(lost)} peers off, 1 cause (`{causes[0]['code']}`), 1 message, 1 all-clear"


def reboot(site: ZonedSite, volumes: Volumes) -> str:
    for zone in ZONES:
        hosts = site.zone(zone)
        site.move_console(avoid=hosts)
        site.gd2("peer", "maintenance", "zone", zone, "enter", "--wait", "for", "5m")
        site.power_off(hosts)
        await_writes(volumes)
        site.power_on(hosts)
        site.gd2("peer", "maintenance", "zone", zone, "exit", "--wait", "for", "5m")
    return f"{len(site.peers)} peers in {len(ZONES)} steps"


def dead_server(site: ZonedSite, volumes: Volumes) -> str:
    dead = _busiest(site, DEAD_SERVER_ZONE)[0]
    site.move_console(avoid=[dead])
    moved = _bricks_on(site, [dead])
    # Advice calls a peer by its host name, which is an address if nobody has probed that peer.
    drains = {f"peer drain {site.name(dead)}", f"peer drain {dead.address}"}
    advised: list[str] = []
    site.power_off([dead])

    def advises_drain() -> bool:
        for cause in _causes(site):
            advised.extend(drains.intersection(commands_in(cause["do"])))
        return bool(advised)

    wait_for("health advises the drain", advises_drain, WAIT_S, 1.0)
    _type_next(site, site.gd2(*advised[0].split(), "--wait").stdout)
    site.peers.remove(dead)
    site.await_health()
    _require_zones_apart(site)
    _require_equal_copies(site, volumes, set(moved))
    return f"2 commands, {len(moved)} bricks rebuilt, every set can lose a zone"


def retire_zone(site: ZonedSite, volumes: Volumes) -> str:
    retired = site.zone(RETIRED_ZONE)
    site.move_console(avoid=retired)
    moved = _bricks_on(site, retired)
    watch = MoveWatch(site)
    with watch.running():
        done = site.gd2("peer", "drain", "zone", RETIRED_ZONE, "accept", "all", "--wait")
        require(not watch.lacking_now(), "the drain is done, but a brick lacks data")
    _type_next(site, done.stdout)
    site.power_off(retired)
    site.peers = [host for host in site.peers if host not in retired]
    require(len(site.get("/v1/peers")) == len(site.peers), "the zone is still in the pool")
    require(list(watch.moves.values()) == [1] * len(moved), f"these moves happened: {watch.moves}")
    require(watch.most_lacking <= 1, f"a set lacked {watch.most_lacking} copies")
    site.await_health()
    _require_zones_apart(site)
    _require_equal_copies(site, volumes, set(moved))
    return (
        f"2 commands, {len(retired)} peers, {len(moved)} bricks moved once each, "
        f"a set lacked at most {watch.most_lacking} copy"
    )


def interrupted_drain(site: ZonedSite, volumes: Volumes) -> str:
    drained = _busiest(site, INTERRUPTED_ZONE)[: len(site.zone(INTERRUPTED_ZONE)) // 2]
    names, moved = [site.name(host) for host in drained], _bricks_on(site, drained)
    leader = site.leader()
    assert leader is not None, "the pool is healthy"
    # A drained peer is never a target, so the console and its `gd2` survive.
    site.console = next((host for host in drained if host is not leader), None) or _other(
        site, leader
    )
    watch = MoveWatch(site)
    with watch.running(), ThreadPoolExecutor(1) as thread:
        waiting = thread.submit(site.gd2, "peer", "drain", *names, "accept", "all", "--wait")
        _kill_leader_during_move(site, leader)
        target = _kill_target_during_refill(site, watch)
        site.power_on([target])
        waiting.result()
        require(not watch.lacking_now(), "the drain is done, but a brick lacks data")
    require(not _bricks_on(site, drained), "the drain is done, but its peers have bricks")
    site.gd2("peer", "drain", *names, "cancel")
    site.await_health()
    _require_equal_copies(site, volumes, set(moved))
    return f"{len(moved)} bricks moved, and the first `--wait` ended with 0"


def _other(site: ZonedSite, leader: Host) -> Host:
    return next(host for host in site.peers if host is not leader)


def _kill_leader_during_move(site: ZonedSite, leader: Host) -> None:
    def is_moving() -> bool:
        return any(
            each["command"] == "volume-replace-brick" for each in site.get("/v1/transactions")
        )

    wait_for("a brick is being replaced", is_moving, WAIT_S, 0.1)
    require(site.leader() is leader, "the leader changed before it could be killed")
    site.kill_daemon(leader)
    site.note(f"killed the leader {leader.name}")
    wait_for("another peer leads", lambda: site.leader() not in (None, leader), WAIT_S, 0.5)
    site.start_daemon(leader)


def _kill_target_during_refill(site: ZonedSite, watch: MoveWatch) -> Host:
    """Switch off a peer whose new brick still lacks data, until the pool has noticed that."""
    targets: list[Host] = []

    def is_filling() -> bool:
        targets[:] = [brick.host for brick in watch.lacking_now() if brick.host is not site.console]
        return bool(targets)

    wait_for("a new brick is being filled", is_filling, WAIT_S, 0.1)
    site.power_off(targets[:1])
    site.note(f"switched off the target {targets[0].name}")
    wait_for("the target is offline", lambda: targets[0] not in site.online(), WAIT_S, 1.0)
    return targets[0]


class Job(NamedTuple):
    """`run` returns what it has observed. With `undisturbed`, a failed write misses the goal."""

    title: str
    run: Callable[[ZonedSite, Volumes], str]
    undisturbed: bool = False


JOBS = {
    "outage": Job("A zone loses power and returns.", zone_outage, undisturbed=True),
    "reboot": Job("All peers reboot.", reboot, undisturbed=True),
    "dead": Job("A server is dead for good, without a spare.", dead_server),
    "interrupted": Job("The leader is killed during a drain, then a target.", interrupted_drain),
    "retire": Job("A zone is retired.", retire_zone),
}
"""In the order in which they run. The last one leaves three zones."""
