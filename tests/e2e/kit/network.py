"""Names, firewalls and clients for machines that are network namespaces."""

import contextlib
import json
import sys
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from bench.rig.daemon import PEER_PORT
from bench.rig.machine_kinds import Loopback, Machine
from bench.rig.mounts import mount_command
from bench.rig.rest import CLIENT_PORT
from bench.rig.waiting import until

from .machine import run_well
from .peer import Peer
from .pool import Pool

LOCALHOST = "127.0.0.1 localhost\n"


def defaults(pool: Pool, **settings: object) -> Pool:
    """Make the daemons listen on all addresses of their machines."""
    usual = {"peeraddress": f":{PEER_PORT}", "clientaddress": f":{CLIENT_PORT}"}
    for peer in pool.peers:
        peer.configure(**{**usual, **settings})
    return pool


def knows(machine: Machine, *lines: str) -> None:
    """Write the machine's /etc/hosts."""
    (machine.directory / "hosts").write_text(LOCALHOST + "".join(f"{line}\n" for line in lines))


@contextlib.contextmanager
def mounted(machine: Machine, source: str, *options: str) -> Iterator[Path]:
    """Mount a volume on a machine that is not a peer, and yield the path that the test sees."""
    target = machine.directory / "mnt"
    target.mkdir(exist_ok=True)
    log = machine.directory / "client.log"
    run_well(machine, mount_command(source, target, [f"log-file={log}", *options]), 40)
    try:
        yield machine.seen(target)
    finally:
        machine.run(["umount", "-l", target])


def reaches_all(path: Path, name: str, bricks: Sequence[Path]) -> None:
    """Check that the client's writes reach every copy."""
    (path / name).write_text(name)
    until(
        lambda: all((brick / name).exists() for brick in bricks),
        f"{name} is in all of {len(bricks)} bricks",
    )


def brick(peer: Peer, host: str, name: str) -> str:
    return f"{host}:{peer.brick_directory(name)}"


def ip(machine: Machine, *commands: str) -> None:
    for command in commands:
        run_well(machine, ["ip", *command.split()])


@contextlib.contextmanager
def firewall(machine: Machine, rule: str) -> Iterator[None]:
    """Add an nftables rule for incoming packets."""
    assert not isinstance(machine, Loopback), "the rule would apply to the host: use 'namespaces'"
    chain = f"chain arriving {{ type filter hook input priority 0; {rule}; }}"
    run_well(machine, ["nft", f"table inet firewall {{ {chain}; }}"])
    yield
    run_well(machine, ["nft", "delete table inet firewall"])


@contextlib.contextmanager
def dns(server: Machine, users: Sequence[Machine]) -> Iterator[Callable[..., None]]:
    """Run the only name server of `users`. Yield a function (names, delay_s=0) to set its zone."""
    zone, resolver, log = (server.directory / name for name in ("zone", "resolv.conf", "dns.log"))

    def answers(names: dict[str, str], delay_s: float = 0.0) -> None:
        zone.with_suffix(".new").write_text(json.dumps({"names": names, "delay_s": delay_s}))
        zone.with_suffix(".new").replace(zone)

    answers({})
    resolver.write_text(f"nameserver {server.address}\noptions timeout:10 attempts:1\n")
    for machine in users:
        knows(machine)
        run_well(machine, ["mount", "--bind", resolver, "/etc/resolv.conf"])
    script = Path(__file__).with_name("dns_server.py")
    with server.start([sys.executable, "-I", script, server.address, zone], log) as process:
        try:
            until(lambda: "ready" in log.read_text(), "the name server listens")
            yield answers
        finally:
            process.kill()


def warnings_of(peer: Peer, path: str, body: object = None) -> str:
    """Return the warnings of a POST that must succeed."""
    answer = peer.call("POST", path, body)
    assert answer.status in (200, 201), answer.message
    return "\n".join(answer.headers.get_all("X-Gluster-Warning") or ())


def probe(peer: Peer, host: str) -> str:
    """Probe a peer, and return the warnings."""
    return warnings_of(peer, "/v1/peers", {"addresses": [host]})


def replicated(pool: Pool, name: str, hosts: Sequence[str]) -> str:
    """Start a volume with a copy on each peer, using these names. Return the start's warnings."""
    bricks = [brick(peer, host, name) for peer, host in zip(pool.peers, hosts, strict=True)]
    body = {"name": name, "replica": len(bricks), "bricks": bricks, "force": True}
    pool[0].must("POST", "/v1/volumes", body)
    return warnings_of(pool[0], f"/v1/volumes/{name}/start")


def health_says(peer: Peer, code: str, *words: str) -> None:
    """Wait for a finding with all these words."""

    def is_reported() -> bool:
        found = [(f["code"], f["what"]) for f in peer.get("/v1/health")["findings"]]
        assert any(c == code and all(word in what for word in words) for c, what in found), found
        return True

    until(is_reported, f"health has {code} with {words}", every=0.5)


def healthy(peer: Peer) -> None:
    def is_reported() -> bool:
        health = peer.get("/v1/health")
        assert health["healthy"], [f["what"] for f in health["findings"]]
        return True

    until(is_reported, "the pool is healthy", every=0.5)
