"""`./dev bench takeover`: moves a glusterd cluster with every volume type to gd2raft and back.

A client of each volume writes and verifies throughout. The processes, the volfiles served on port
24007, and `gluster volume info`, `status` and `get all` must be the same before and after.
"""

import argparse
import difflib
import itertools
import re
import time
from collections.abc import Iterator, Sequence

from bench.rig.getspec import getspec
from bench.rig.namespaces import Host
from bench.rig.waiting import wait_for
from bench.takeover.cluster import BASE_PORT, BRICKS, MAX_PORT, READY_S, Cluster, alias
from bench.takeover.kills import at_point
from bench.volfiles.compare import file_differences
from gd2raft.core.options.name_search import LOOKUP_OPTIMIZE
from gd2raft.core.options.protections import CURRENT_READS
from gd2raft.process import installed
from gd2raft.takeover import quotad_filter

MARKS = "/var/lib/glusterd/vols/"
"""marker's geo-replication time stamps are in the directory of the daemon that runs the brick."""


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench takeover", description=__doc__)
    parser.add_argument("--peers", type=int, default=3)
    parser.add_argument("--volumes", type=int, default=0, help="so many more, of replica 3")
    parser.add_argument("--keep", action="store_true", help="leave the directory with all logs")
    parser.add_argument("--ipv6", action="store_true", help="machines have no IPv4")
    parser.add_argument("--kills", action="store_true", help="kill run and undo at every point")
    parser.add_argument("--at", type=int, help="of --kills: on this peer (default: the second)")
    parser.add_argument(
        "--detours",
        action="store_true",
        help="undo after a change on glusterd's side, and with a new peer",
    )
    options = parser.parse_args(arguments)
    victim = options.at or min(2, options.peers)
    if not 1 <= victim <= options.peers:
        parser.error(f"--at is a peer from 1 to {options.peers}")
    if options.detours and options.peers < 2:
        parser.error("--detours needs at least 2 peers")
    with Cluster(options.peers, keep=options.keep, ipv6=options.ipv6) as cluster:
        trouble = []
        if options.kills:
            lines = kills(cluster, victim)
        elif options.detours:
            lines = detours(cluster)
        else:
            lines = journey(cluster, make(cluster, options.volumes))
        for line in lines:
            print(line, flush=True)
            trouble.append(line)
    print(
        f"{len(trouble)} lines of trouble"
        if trouble
        else "nothing differs, and no client saw an error"
    )
    return int(bool(trouble))


def make(cluster: Cluster, more: int) -> list[str]:
    """Names of the volumes with a client."""
    size = len(cluster.peers)
    if _is_11():
        _protect_quotad(cluster)
    shapes: dict[str, tuple[list[str], int]] = {"spread": ([], size)}
    if size >= 3:
        shapes |= {
            "rep": (["replica", "3"], 3),
            "arb": (["replica", "3", "arbiter", "1"], 6),
            "disp": (["disperse", "3", "redundancy", "1"], 3),
        }
    for name, (shape, bricks) in shapes.items():
        cluster.volume(name, shape, bricks)
    cluster.volume("idle", [], size, start=False)
    for number in range(more):
        cluster.volume(f"v{number}", ["replica", "3"] if size >= 3 else [], min(size, 3))
    last = list(shapes)[-1]
    cluster.gluster("volume", "set", "all", "cluster.server-quorum-ratio", "51%")
    cluster.gluster("volume", "set", last, "cluster.server-quorum-type", "server")
    cluster.gluster("volume", "set", last, "group", "metadata-cache")
    cluster.gluster("volume", "quota", last, "enable")
    cluster.gluster("volume", "quota", last, "limit-usage", "/", "5GB")
    cluster.gluster("volume", "bitrot", "spread", "enable")
    cluster.volume("halted", [], 1)
    cluster.gluster("volume", "stop", "halted")
    if size < 3:
        return list(shapes)
    cluster.gluster("volume", "rebalance", "spread", "start")
    # not by `rebalance status`: asked while the process ends, glusterd may stay "in progress"
    wait_for("the rebalance ends", lambda: _is_rebalanced(cluster, "spread"), READY_S, every=1.0)
    elsewhere(cluster)
    places = [f"{peer.name}:{BRICKS}/thin" for peer in cluster.peers[:2]]
    thin = ["replica", "2", "thin-arbiter", "1", *places, cluster.thin_arbiter()]
    cluster.gluster("volume", "create", "thin", *thin, "force")
    cluster.gluster("volume", "start", "thin")
    return [*shapes, "far", "thin"]


def _is_rebalanced(cluster: Cluster, volume: str) -> bool:
    """Return whether every glusterd has recorded a completed rebalance."""
    states = [peer.directory / f"lib/vols/{volume}/node_state.info" for peer in cluster.peers]
    return all("status=3" in state.read_text().split() for state in states)


def _protect_quotad(cluster: Cluster) -> None:
    """Protect glusterd 11's quotad, which crashes with two volumes, even before the takeover.

    `over` removes the filter again, so that the undo depends on the filter that `undo` writes.
    """
    write = 'mkdir -p "${1%/*}"; printf %s "$2" > "$1"; chmod +x "$1"'
    for peer, place in itertools.product(cluster.peers, quotad_filter.places()):
        peer.run(["sh", "-ec", write, "write", place, quotad_filter.SCRIPT])


def elsewhere(cluster: Cluster) -> None:
    """The volume `far`: with limits, without a brick on the first peer, by other names of peers."""
    places = [f"{alias(cluster.peers[1])}:{BRICKS}/far", f"{cluster.peers[2].address}:{BRICKS}/far"]
    cluster.gluster("volume", "create", "far", "replica", "2", *places, "force")
    cluster.gluster("volume", "start", "far")
    cluster.gluster("volume", "quota", "far", "enable")
    cluster.gluster("volume", "quota", "far", "limit-objects", "/", "7000")
    cluster.gluster("volume", "quota", "far", "limit-usage", "/", "3GB")


def journey(cluster: Cluster, volumes: Sequence[str]) -> Iterator[str]:
    """Run the takeover and its undo, and return the errors and differences."""
    for volume in volumes:
        cluster.mount(volume)
    yield from over(cluster, volumes)
    yield from change(cluster, volumes[0])
    yield from back(cluster, volumes)
    for peer in cluster.peers:
        for log in peer.directory.glob("log/**/quotad.log"):
            if "signal received" in log.read_text(errors="replace"):
                yield f"the quota daemon of {peer.name} has crashed"
    for client in cluster.clients:
        yield from client.end()
        print(f"{client.name}: {client.rounds} rounds, the longest {client.pause_s:.2f} s")


def over(cluster: Cluster, volumes: Sequence[str]) -> Iterator[str]:
    cluster.until_adopted(cluster.peers[0], *volumes)
    hook = cluster.peers[0].directory / "lib/hooks/1/create/pre/S10note.sh"
    hook.write_text("#!/bin/sh\ntouch /run/hook-ran\n")
    hook.chmod(0o755)
    processes = _working(cluster)
    before, files = printed(cluster, volumes), volfiles(cluster, volumes)
    rebalanced = [volume for volume in volumes if _is_rebalanced(cluster, volume)]
    _expect_lookup_optimize(before, rebalanced, "off")
    code: list[str] = []
    for peer in cluster.peers:
        began = time.monotonic()
        code = [cluster.take_over(peer, *code)]
        if _is_11():
            peer.run(["rm", "-f", *quotad_filter.places()])
        cluster.until_adopted(peer, *volumes)
        yield from _goes_on(cluster, f"{peer.name} over", began)
    yield from different(processes, _working(cluster))
    cluster.until_adopted(cluster.peers[0], *volumes)
    for command, text in printed(cluster, volumes).items():
        yield from _lines(command, before[command], text)
    for (name, key), theirs in files.items():
        peer = next(p for p in cluster.peers if p.name == name)
        ours = getspec(peer, key).replace(f"{peer.directory}/state/vols/", MARKS)
        if "option least-prio-threads " not in theirs:  # This default differs on purpose.
            ours = ours.replace("    option least-prio-threads 64\n", "")
        if any(key.split(".")[0] == volume for volume in rebalanced):  # So does this one.
            ours = ours.replace("    option lookup-optimize off\n", "")
        for difference in file_differences(theirs, ours, f"{key.rpartition('/')[2]}.vol"):
            yield f"{name} {key}: {difference}"


def change(cluster: Cluster, volume: str) -> Iterator[str]:
    """Make changes that must survive the undo."""
    first = cluster.peers[0]
    cluster.gluster("volume", "set", volume, "performance.cache-size", "77MB")
    cluster.volume("new", [], len(cluster.peers))
    cluster.gluster("volume", "add-brick", "new", f"{first.name}:{BRICKS}/more", "force")
    cluster.gluster("volume", "quota", "new", "enable")
    cluster.gluster("volume", "quota", "new", "limit-usage", "/", "2GB")
    cluster.gluster("volume", "quota", "new", "soft-timeout", "0")  # each write asks quotad
    cluster.mount("new")
    cluster.gluster("volume", "delete", "idle")
    if not first.path("/run/hook-ran").exists():
        yield "the hook script did not run"
    for port in re.findall(r"<port>(\d+)<", cluster.gluster("--xml", "volume", "status", "new")):
        if int(port) and not BASE_PORT <= int(port) <= MAX_PORT:
            yield f"port {port} is outside the range of glusterd.vol"


def back(cluster: Cluster, volumes: Sequence[str]) -> Iterator[str]:
    """Undo the takeover. A starting glusterd reorders options and restarts its services."""
    volumes = [*volumes, "new"]
    bricks, before = cluster.processes(), printed(cluster, volumes)
    taken_over = before[f"volume get {volumes[0]} all"]
    before["volume get new all"] = _without_safe_defaults(before["volume get new all"], taken_over)
    _expect_lookup_optimize(before, volumes, "on")
    for peer in cluster.peers:
        began = time.monotonic()
        # The first undo gives the mount of the new volume glusterd's graph, while its log is open.
        consent = ["accept-open-files"] if peer is cluster.peers[0] else []
        cluster.go_back(peer, *consent)
        yield from _goes_on(cluster, f"{peer.name} back", began)
    cluster.until_connected()
    cluster.until_adopted(cluster.peers[0], *volumes)
    yield from different(bricks, cluster.processes())
    for command, text in printed(cluster, volumes).items():
        old, new = (
            sorted(line for line in lines if "Daemon on" not in line)
            for lines in (before[command], text)
        )
        yield from _lines(f"{command}, back", old, new)


def _expect_lookup_optimize(
    expected: dict[str, list[str]], volumes: Sequence[str], value: str
) -> None:
    """Change the expected output. Unlike glusterd, gd2raft turns the option off after a rebalance."""
    shown = f"{value} (DEFAULT)"
    for volume in volumes:
        lines = expected[f"volume get {volume} all"]
        for number, line in enumerate(lines):
            if named := re.match(rf"{re.escape(LOOKUP_OPTIMIZE)} +", line):
                lines[number] = (named[0] + shown).ljust(len(line))


def _without_safe_defaults(lines: list[str], of_glusterd: list[str]) -> list[str]:
    """Return a new volume's options as an undo leaves them, given those of an older volume."""
    protected = tuple(f"{name} " for name in CURRENT_READS.options)
    defaults = {line.partition(" ")[0]: line for line in of_glusterd if line.startswith(protected)}
    return [defaults.get(line.partition(" ")[0], line) for line in lines]


def kills(cluster: Cluster, victim: int) -> Iterator[str]:
    """Interrupt the takeover of peer `victim`, after taking over the peers before it.

    glusterd runs all peers again at the end.
    """
    cluster.volume("spread", [], len(cluster.peers))
    client, before = cluster.mount("spread"), cluster.processes()
    code: list[str] = []
    for peer in cluster.peers[: victim - 1]:
        code = [cluster.take_over(peer, *code)]
        cluster.until_adopted(peer, "spread")
    for point in itertools.count(1):
        reached = at_point(cluster, cluster.peers[victim - 1], point, "spread", *code)
        yield from different(before, cluster.processes())
        if not reached:
            break
    for peer in cluster.peers[: victim - 1]:
        cluster.go_back(peer)
    cluster.until_connected()
    yield from different(before, cluster.processes())
    yield from client.end()


def detours(cluster: Cluster) -> Iterator[str]:
    """Two ways back on which a glusterd meets copies of a volume that it has never had."""
    first, new = cluster.peers[0], cluster.outside
    cluster.volume("rep", ["replica", "2"], 2)
    cluster.gluster("volume", "quota", "rep", "enable")
    cluster.gluster("volume", "quota", "rep", "limit-usage", "/", "1GB")
    client = cluster.mount("rep")

    cluster.take_over(first)
    cluster.until_adopted(first, "rep")
    cluster.gluster("volume", "set", "rep", "performance.cache-size", "77MB", at=1)
    yield from _back_with_the_same_bricks(cluster, [first], "rep")

    for peer in cluster.peers:  # as `snapshot config` would, which needs LVM
        info = peer.directory / "lib/vols/rep/info"
        info.write_text(info.read_text().replace("hard-limit=256", "hard-limit=9"))
    code: list[str] = []
    cluster.start_gd2raft(new)
    for peer in cluster.peers:
        code = [cluster.take_over(peer, *code)]
        cluster.until_adopted(peer, "rep")
    cluster.take_over(cluster.peers[-1])  # returns when the pool knows
    cluster.gluster("peer", "probe", new.name)
    cluster.peers.append(new)
    cluster.gluster(
        "volume", "add-brick", "rep", "replica", "3", f"{new.name}:{BRICKS}/rep", "force"
    )
    cluster.gluster("volume", "create", "new", f"{new.name}:{BRICKS}/new", "force")
    cluster.gluster("volume", "start", "new")
    yield from _back_with_the_same_bricks(cluster, cluster.peers[::-1], "rep", "new")
    yield from client.end()


def _back_with_the_same_bricks(
    cluster: Cluster, peers: Sequence[Host], *volumes: str
) -> Iterator[str]:
    def reported(at: int) -> list[str]:
        lines = cluster.gluster("volume", "info", at=at).splitlines()
        return sorted(line for line in lines if line != "nfs.disable: on")

    began, bricks, before = time.monotonic(), cluster.processes(), reported(1)
    for peer in peers:
        cluster.go_back(peer)
    cluster.until_connected()
    for peer in peers:
        cluster.until_adopted(peer, *volumes)
        yield from _lines(f"volume info on {peer.name}", before, reported(peer.number - 1))
    yield from _goes_on(cluster, f"{', '.join(peer.name for peer in peers)} back", began)
    yield from different(bricks, cluster.processes())


def _goes_on(cluster: Cluster, what: str, began: float) -> Iterator[str]:
    took = time.monotonic() - began
    yield from (f"{c.name} stands: {c.errors}" for c in cluster.clients if not c.goes_on())
    longest = max(client.pause_s for client in cluster.clients)
    print(
        f"{what} after {took:.1f} s; longest round of a client so far {longest:.2f} s", flush=True
    )


def printed(cluster: Cluster, volumes: Sequence[str]) -> dict[str, list[str]]:
    """Lines by command. glusterd lists services as their peers happen to answer: those are sorted."""
    commands = ["volume info", "volume get all all", *(f"volume get {v} all" for v in volumes)]
    found = {command: cluster.gluster(*command.split()).splitlines() for command in commands}
    for command in commands[2:]:  # This default differs on purpose.
        found[command] = [line for line in found[command] if "least-prio-threads" not in line]
    if _is_11():
        # glusterd 11 does not store it: the line is gone after its own restart, too
        found["volume info"] = [line for line in found["volume info"] if line != "nfs.disable: on"]
    found["pool list"] = cluster.gluster("pool", "list").splitlines()
    for volume in volumes:
        lines = cluster.gluster("volume", "status", volume).splitlines()
        if _is_11():  # it is replaced: without its pid
            lines = [re.sub(r"^(Quota Daemon .*?)\d+ *$", r"\1", line) for line in lines]
        found[f"volume status {volume}"] = sorted(
            lines, key=lambda line: line if "Daemon on" in line else ""
        )
        limits = cluster.gluster("volume", "quota", volume, "list", check=False)
        found[f"volume quota {volume} list"] = re.findall(r"(?m)^/\S* +\S+", limits)
    return found


def volfiles(cluster: Cluster, volumes: Sequence[str]) -> dict[tuple[str, str], str]:
    """Return the volfiles of all running processes and of clients, by machine and key."""
    found = {}
    for peer in cluster.peers:
        for key in (*_keys(cluster, peer), *volumes):
            found[peer.name, key] = getspec(peer, key)
    return found


def _keys(cluster: Cluster, peer: Host) -> list[str]:
    served = _working(cluster)
    return sorted(key for name, key in served if name == peer.name)


def _working(cluster: Cluster) -> dict[tuple[str, str], int]:
    found = cluster.processes("glusterfsd", "glusterfs")
    if _is_11():  # it is replaced by one with another graph
        return {key: pid for key, pid in found.items() if key[1] != "gluster/quotad"}
    return found


def _is_11() -> bool:
    return installed.op_version() >= 110000


def different(
    before: dict[tuple[str, str], int], after: dict[tuple[str, str], int]
) -> Iterator[str]:
    for key in sorted(before.keys() | after.keys()):
        if before.get(key) != after.get(key):
            yield f"process {' '.join(key)}: pid {before.get(key)}, then {after.get(key)}"


def _lines(command: str, before: list[str], after: list[str]) -> Iterator[str]:
    return difflib.unified_diff(before, after, command, "after", n=0, lineterm="")
