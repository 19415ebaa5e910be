"""docs/deploy, let loose on machines with roots of their own by ssh: a pool, a volume and a mount
come out of nothing, are upgraded, and go again.

The bundle is tested in test_install_page.py, and the output of `gd2` in tests/released.
"""

import json
import re
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from deploy_machines import DEPLOY, ROOT, Machines, machines
from playbook_kit import (
    GLUSTERD_INFO,
    NEWER,
    PEERS,
    STATE,
    bundle,
    changes,
    gluster,
    inventory,
    newer,
    tools,
)

from bench.rig.namespaces import Host
from bench.rig.waiting import until
from gd2raft import __version__
from gd2raft.gluster.glusterd_guard import MARKER

__all__ = ["bundle", "tools"]  # pytest finds these by name.

SLOW_S = 2400  # About fourteen plays, while three other long tests run.
HEALTHY = f"healthy: {PEERS} peers, 1 volume (1 started)"
STEADY_S = 60.0
# This client writes and reads until /tmp/enough exists. It then prints the number of rounds, unless
# it has exited with an error.
_STEADY = """
n=0
until [ -e /tmp/enough ]; do
  n=$((n + 1))
  echo $n > /mnt/data/steady && [ "$(cat /mnt/data/steady)" = $n ] || exit 1
  sleep 0.4
done
rm /tmp/enough
echo $n
"""

pytestmark = [pytest.mark.real, pytest.mark.timeout(SLOW_S)]


@pytest.fixture
def there(tools: None, bundle: Path) -> Iterator[Machines]:
    with machines(PEERS + 1) as made:
        (made.files / "inventory.yml").write_text(json.dumps(inventory(bundle)))
        yield made


def daemon(host: Host) -> set[int]:
    return {pid for pid, words in host.processes().items() if words[0] == "gd2raft as /glusterd"}


@contextmanager
def client_at_work(there: Machines, client: Host) -> Iterator[None]:
    """Run a client on the mount, and check that none of its calls fails."""
    log = client.directory / "steady.log"
    log.unlink(missing_ok=True)
    work = client.popen(["chroot", client.directory / "root", "/bin/sh", "-c", _STEADY], log=log)
    try:
        yield
        there.on(client, "touch /tmp/enough")
        assert work.wait(STEADY_S) == 0, log.read_text()
        assert int(log.read_text()) > 1
    finally:
        work.kill()


def is_formed(there: Machines) -> None:
    first, second, client = there.hosts
    before = there.written(first)
    there.play("site.yml", "--check", "--limit", first.name)
    assert there.written(first) == before, "a check changes nothing"

    there.play("site.yml")
    assert there.on(second, "gd2 health --check") == HEALTHY
    peers = json.loads(there.on(second, "gd2 --json peer list"))
    assert sorted(peer["peer-addresses"][0] for peer in peers) == ["peer1:24008", "peer2:24008"]
    assert there.on(first, "gd2 volume get data network.ping-timeout").split()[-1] == "20"
    assert there.on(first, "gd2raft --version; gd2 --version").splitlines() == [
        f"gd2raft {__version__}",
        f"gd2 {__version__}",
    ]
    there.on(client, "echo hello > /mnt/data/hello")
    assert [there.on(peer, "cat /bricks/data/hello") for peer in (first, second)] == [
        "hello"
    ] * PEERS
    assert "gd2 volume create" in there.on(
        first, "zcat -f /usr/local/share/man/man1/gd2-volume.1"
    ).replace("\\", "")
    assert there.on(first, "stat -c %a /etc/gd2raft/join-secret /var/lib/gd2raft").split() == [
        "600",
        "700",
    ]


def is_left_alone_by_a_second_run_also_without_a_peer_that_is_down(
    there: Machines, another: Path
) -> None:
    """Check that a second run changes nothing, even while a peer is down.

    When that peer returns, the play only starts its daemon. No peer is upgraded meanwhile, and
    nothing is removed or unmounted.
    """
    first, second, client = there.hosts
    there.on(second, "kill -9 -1", check=False)  # as if its power had failed
    less = there.play("site.yml", code=4)
    assert changes(less) == {"peer1": (0, 0), "peer2": (0, 1), "peer3": (0, 0)}, less
    assert there.on(client, "cat /mnt/data/hello") == "hello"

    until(
        lambda: "PEER_OFFLINE" in there.on(first, "gd2 health"), "the dead peer is seen as offline"
    )
    processes = daemon(first), gluster(first), gluster(client)
    refused = there.play("upgrade.yml", "-e", f"gd2raft_bundle={another}", code=2)
    assert (
        "peer1 and the remaining peers were not upgraded" in refused and "PEER_OFFLINE" in refused
    ), refused
    refused = there.play("remove.yml", code=2)
    assert "peer2 can't be reached, so nothing is removed" in refused, refused
    assert (daemon(first), gluster(first), gluster(client)) == processes
    assert there.on(first, "gd2raft --version") == f"gd2raft {__version__}"

    there.listen(second)
    back = there.play("site.yml")
    assert changes(back) == {"peer1": (0, 0), "peer2": (1, 0), "peer3": (0, 0)}, back
    assert there.on(first, "gd2 health --check") == HEALTHY


def is_upgraded_under_a_client_at_work(there: Machines, another: Path) -> None:
    first, second, client = there.hosts
    daemons, others = (
        [daemon(peer) for peer in (first, second)],
        [gluster(host) for host in there.hosts],
    )
    assert all(daemons) and all(
        sorted(found.values()) == ["glusterfs", "glusterfsd"] for found in others[:PEERS]
    )
    bundle = f"gd2raft_bundle={another}"

    there.play("upgrade.yml", "--check", "-e", bundle)
    assert [daemon(peer) for peer in (first, second)] == daemons
    assert there.on(first, "gd2raft --version") == f"gd2raft {__version__}"

    with client_at_work(there, client):
        output = there.play("upgrade.yml", "-e", bundle).partition("PLAY RECAP")[0]
    output = output.partition("PLAY [Upgrade peers]")[2]
    assert output.rindex("[peer1]") < output.index("[peer2]"), "one after the other"
    assert len(re.findall(r"Enter maintenance\] \*+\nchanged", output)) == PEERS, output
    assert all(
        daemon(peer).isdisjoint(old) for peer, old in zip((first, second), daemons, strict=True)
    )
    assert [gluster(host) for host in there.hosts] == others, (
        "bricks, self-heal daemons and mounts are the same processes"
    )
    versions = [
        json.loads(there.on(peer, "gd2 cluster openapi"))["info"]["version"]
        for peer in (first, second)
    ]
    assert versions == [NEWER] * PEERS, "those that run"

    again = there.play("upgrade.yml", "-e", bundle)
    assert changes(again, PEERS) == {"peer1": (0, 0), "peer2": (0, 0)}, again


def is_rebooted_under_a_client_at_work(there: Machines) -> None:
    *peers, client = there.hosts
    before = [gluster(peer) for peer in peers]
    with client_at_work(there, client):
        there.play("reboot.yml")
    for peer, old in zip(peers, before, strict=True):
        assert gluster(peer) and gluster(peer).keys().isdisjoint(old)
        assert "fully healed" in there.on(peer, f"gd2 peer maintenance {peer.name} status")


def loses_its_first_peer(there: Machines, before: set[str]) -> None:
    """Another peer of the group is offline meanwhile, so the play must find one that responds."""
    first, second, client = there.hosts
    wider = json.loads((there.files / "inventory.yml").read_text())
    wider["gd2raft_peers"]["hosts"] = {"peer0": None, **wider["gd2raft_peers"]["hosts"]}
    (there.files / "wider.yml").write_text(json.dumps(wider))
    words = ("remove.yml", "-i", str(there.files / "wider.yml"), "--limit", first.name)

    refused = there.play(*words, code=2)
    assert "peer peer1 has 1 brick of volume data" in refused, refused
    assert daemon(first) and gluster(first)

    there.on(second, "gd2 -y volume remove-brick data replica 1 peer1:/bricks/data force")
    there.play(*words)
    assert [peer["name"] for peer in json.loads(there.on(second, "gd2 --json peer list"))] == [
        "peer2"
    ]
    assert not daemon(first) and not gluster(first)
    kept = there.written(first) - before
    assert kept and all(path.startswith(STATE) for path in kept), kept
    assert there.on(first, "cat /bricks/data/hello") == "hello", "files on bricks stay"
    assert there.on(
        client, "echo more > /mnt/data/more; cat /mnt/data/hello /mnt/data/more"
    ).split() == ["hello", "more"]


def is_removed_with_its_state(there: Machines, before: list[set[str]]) -> None:
    first, second, client = there.hosts
    words = ("remove.yml", "-e", "gd2raft_remove_state=true")
    processes, files = (
        (daemon(second), gluster(second), gluster(client)),
        there.on(second, "ls -R /opt/gd2raft /etc/gd2raft"),
    )
    there.play(*words, "--check")
    assert (daemon(second), gluster(second), gluster(client)) == processes
    assert there.on(second, "ls -R /opt/gd2raft /etc/gd2raft") == files

    there.play(*words)
    for host, own in zip(there.hosts, before, strict=True):
        assert not daemon(host) and not gluster(host)
        # This belongs to a client, not to gd2raft.
        left = {
            path for path in there.written(host) - own if not path.startswith("/var/log/glusterfs/")
        }
        assert left <= {GLUSTERD_INFO, f"/var/lib/glusterd/{MARKER}"}, "the bricks are left too"
    assert there.on(second, "ls -d /run/gd2raft*", check=False) == ""
    assert [there.on(peer, "cat /bricks/data/hello") for peer in (first, second)] == [
        "hello"
    ] * PEERS, "files on bricks stay"
    assert "glusterfs" not in there.on(client, "cat /etc/fstab")

    again = there.play(*words)
    assert changes(again) == {"peer1": (0, 0), "peer2": (0, 0), "peer3": (0, 0)}, again


def test_a_pool_is_created_left_unchanged_by_a_rerun_upgraded_and_removed(
    there: Machines, bundle: Path
) -> None:
    """All parts share one pool, because forming it takes most of the time."""
    before = [there.written(host) for host in there.hosts]
    another = newer(bundle, there.files / "newer.tar")
    is_formed(there)
    is_left_alone_by_a_second_run_also_without_a_peer_that_is_down(there, another)
    is_upgraded_under_a_client_at_work(there, another)
    is_rebooted_under_a_client_at_work(there)
    loses_its_first_peer(there, before[0])
    is_removed_with_its_state(there, before)


def test_ansible_lint_passes_with_its_production_profile(tools: None) -> None:
    command = [
        ROOT / "dev",
        "ansible",
        "ansible-lint",
        "--offline",
        "--nocolor",
        "--profile",
        "production",
        "--project-dir",
        DEPLOY,
        DEPLOY,
    ]
    done = subprocess.run(command, cwd=DEPLOY, capture_output=True, text=True, timeout=SLOW_S)
    assert done.returncode == 0, done.stdout + done.stderr
