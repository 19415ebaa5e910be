"""A client tries to mount from several addresses, and auth.allow and auth.reject decide."""

from collections.abc import Callable

import pytest
from kit.machine import run_well
from kit.pool import MakePool, Pool

from bench.rig.machine_kinds import Machine
from bench.rig.waiting import until

pytestmark = pytest.mark.real

NETWORK = "10.77.0.0/16"
ADDRESSES = ("10.77.7.4", "10.77.7.5", "10.77.7.130", "10.77.8.4")


@pytest.fixture
def tries(make_pool: MakePool) -> Callable[[dict[str, str]], list[str]]:
    """Set volume options, and return the client's addresses from which the volume can be used."""
    pool = make_pool(1, "namespaces", spare=1)
    pool.start()
    pool.made("v")
    pool.online("v")
    client = pool.spare[0]
    for address in ADDRESSES:
        run_well(client, ["ip", "address", "add", f"{address}/16", "dev", "eth0"])

    def tried(options: dict[str, str]) -> list[str]:
        pool[0].must("POST", "/v1/volumes/v/options", {"options": options})
        return [address for address in ADDRESSES if writes(pool, client, address)]

    return tried


def writes(pool: Pool, client: Machine, address: str) -> bool:
    """Return whether a file written from this address arrives on the brick.

    A client that is refused may be mounted for a moment.
    """
    run_well(client, ["ip", "route", "replace", NETWORK, "dev", "eth0", "src", address])
    target = client.directory / "mnt"
    target.mkdir(exist_ok=True)
    log = client.directory / f"{address}.log"
    source = f"{pool[0].address}:/v"
    command = f'mount -t glusterfs -o log-file={log} {source} "$0" && touch "$0/{address}"'
    client.run(["sh", "-c", command, target])
    client.run(["umount", "-l", target])
    arrived = pool[0].brick_directory("v") / address
    if not arrived.exists():
        return False
    arrived.unlink()
    return True


def test_a_client_is_admitted_only_from_the_allowed_addresses(
    tries: Callable[[dict[str, str]], list[str]],
) -> None:
    everywhere = list(ADDRESSES)
    assert tries({"auth.allow": "10.77.7.4/32"}) == ["10.77.7.4"]
    assert tries({"auth.allow": "10.77.7.128/25, 10.77.7.5"}) == ["10.77.7.5", "10.77.7.130"]
    assert tries({"auth.allow": "10.77.7.0/255.255.255.0"}) == everywhere[:3]
    assert tries({"auth.allow": "/(10.77.8.0/30|10.77.8.4/30),/a(10.77.7.4)"}) == ["10.77.8.4"]
    assert tries({"auth.allow": "0.0.0.0/0", "auth.reject": "10.77.7.4/31"}) == everywhere[2:]


def test_a_client_is_admitted_once_the_bricks_initial_allow_list_is_reset(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1, "namespaces", spare=1).start().admit("*")
    client = pool.spare[0]
    pool.made("v", started=False)
    pool[0].gd2_done("volume", "set", "v", "auth.reject", client.address)
    pool[0].gd2_done("volume", "start", "v")
    assert not writes(pool, client, client.address)
    pool[0].gd2_done("volume", "reset", "v", "auth.reject")
    until(lambda: writes(pool, client, client.address), "the client is admitted")


def test_options_that_would_end_a_mount_are_refused_until_that_is_accepted(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1, "namespaces", spare=1).start().admit("*")
    peer, client = pool[0], pool.spare[0]
    pool.made("v")
    pool.online("v")
    local = pool.mount("v")
    target = client.directory / "mnt"
    target.mkdir()
    log = f"log-file={client.directory}/mount.log"
    run_well(client, ["mount", "-t", "glusterfs", "-o", log, f"{peer.address}:/v", target])

    def is_mounted() -> bool:
        script = 'mountpoint -q "$0" && touch "$0/file"'
        return client.run(["sh", "-c", script, target]).returncode == 0

    assert is_mounted()
    for option in (
        ("auth.allow", "10.77.9.9"),
        ("auth.allow", "web9"),
        ("auth.allow", f"/dir({client.address})"),
        ("auth.reject", client.address),
    ):
        for ran in (
            peer.gd2("volume", "set", "v", *option),
            peer.gluster("volume", "set", "v", *option),
        ):
            assert ran.code and f"the mounts on {client.address} under" in ran.prose
    peer.gd2_done("volume", "set", "v", "auth.allow", f"10.77.9.9,web9,{client.address}")
    peer.gd2_done("volume", "set", "v", "performance.io-thread-count", "8")
    assert "auth.allow" in peer.gd2_done("volume", "reset", "v").err
    assert is_mounted()

    peer.gd2_done("volume", "set", "v", "auth.allow", "10.77.9.9", "accept-mounts")
    until(lambda: not is_mounted(), "the mount has ended")
    (local.path / "file").write_text("a mount on a peer has the password")


def test_a_mount_is_protected_on_a_peer_and_while_its_bricks_do_not_check_it(
    make_pool: MakePool,
) -> None:
    pool = make_pool(2, "namespaces", spare=1).start().admit("*").form()
    first, second = pool.peers
    client = pool.spare[0]

    def mount(machine: Machine, volume: str) -> Callable[[], bool]:
        target = machine.directory / volume
        target.mkdir()
        source = f"{first.address}:/{volume}"
        log = f"log-file={target}.log"
        run_well(machine, ["mount", "-t", "glusterfs", "-o", log, source, target])
        script = 'mountpoint -q "$0" && touch "$0/file"'
        return lambda: machine.run(["sh", "-c", script, target]).returncode == 0

    def refusal(volume: str, allowed: str) -> str:
        ran = first.gd2("volume", "set", volume, "auth.allow", allowed)
        assert ran.code, ran.out
        return ran.prose

    for name in ("cross", "lazy", "stopped", "silent", "unused"):
        pool.made(name, peers=(1,))
        pool.online(name)
    pool.mount("cross")
    pool.mount("cross", peer=1)
    first.gd2_done("volume", "set", "cross", "auth.allow", f"{client.address},{second.address}")
    works = [mount(second.machine, "cross")]
    works += [mount(client, name) for name in ("lazy", "stopped", "silent")]
    named = f"the mounts on {client.address} under"

    assert f"the mounts on {second.address} under" in refusal("cross", client.address)

    first.gd2_done("volume", "set", "lazy", "server.dynamic-auth", "off")
    assert named in refusal("lazy", "10.77.9.9")

    first.gd2_done("volume", "stop", "stopped")
    assert named in refusal("stopped", "10.77.9.9")
    first.gd2_done("volume", "set", "stopped", "auth.allow", client.address)
    first.gd2_done("volume", "start", "stopped")

    (brick,) = pool.online("silent").values()
    run_well(second.machine, ["kill", "-STOP", str(brick)])
    try:
        assert named in refusal("silent", "10.77.9.9")
    finally:
        run_well(second.machine, ["kill", "-CONT", str(brick)])

    second.kill()
    assert named in refusal("silent", "10.77.9.9")
    assert "no brick of volume unused answers" in refusal("unused", "10.77.9.9")
    second.start().ready()
    until(lambda: all(each() for each in works), "all mounts work")
