"""gd2 spec, diff, apply and --dry-run on real daemons, starting from the installation page."""

import json
import re
import shlex
import sys
from pathlib import Path

import pytest
from kit.disks import mount_new_disk
from kit.peer import Peer, Ran
from kit.pool import MakePool, Pool

from bench.rig.waiting import until

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "docs"))

from docs_console import ROOT, blocks

from gd2raft.core.options.protections import HIDE_META

pytestmark = pytest.mark.real


def with_file(peer: Peer, command: str, text: str, *more: str) -> Ran:
    file = peer.directory / "pool.yaml"
    peer.machine.seen(file).write_text(text)
    return peer.gd2(command, "-f", file, *more, timeout_s=200)


def applied(peer: Peer, text: str, *more: str) -> str:
    """Apply the file, and check that neither it nor the pool's own description leaves work."""
    done = with_file(peer, "apply", text, *more)
    assert done.code == 0, done.out + done.err
    for again in (text, peer.gd2_done("spec").out):
        left = with_file(peer, "diff", again, "--check")
        assert left.code == 0, again + left.out + left.err
    return done.out


def file_of_the_install_page(pool: Pool) -> str:
    """Directories stand in for the disks, because LVM works only in a guest (lvm_in_guest.py)."""
    (block,) = blocks(ROOT / "docs" / "install.md", "## Build the pool", "## Upgrade")
    write, apply, mount = (step.command for step in block.steps[2:])  # See test_e2e_join.py.
    assert apply == "gd2 -y apply -f pool.yaml"
    assert mount == f"mount -t glusterfs -o nosuid,nodev,{HIDE_META} node1:/data /mnt"
    text = "\n".join(write.splitlines()[1:-1]).replace("100GiB", "1GiB")
    text = text.replace(" snapshot-factor: 1.5,", "")  # Only LVM can reserve room for snapshots.
    for number, peer in enumerate(pool.peers, 1):
        peer.machine.seen(disk := peer.directory / "disk").mkdir(exist_ok=True)
        device = f"{{{disk}: {{provisioner: loop, size: 2GiB}}}}"
        text = text.replace(f"node{number}:", f"{peer.address}:").replace("[/dev/sdb]", device, 1)
    return text


def test_three_fresh_hosts_reach_a_mounted_volume_and_are_managed_by_files(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3, "namespaces").start()
    first, text = pool[0], file_of_the_install_page(pool)
    revision = first.status["revision"]
    assert "7 commands" in with_file(first, "diff", text).out
    assert first.gd2_done("peer", "probe", pool[1].address, "--dry-run").out.startswith("dry run")
    assert (first.status["revision"], len(first.peers())) == (revision, 1)

    applied(first, text)
    mount = pool.mount("data")
    (mount.path / "file").write_text("text")
    change_settings(first)
    assert (mount.path / "projects" / "a").is_dir()
    dry_runs_change_nothing(pool)
    stale_and_destructive_plans_are_refused(first)
    assert (mount.path / "file").read_text() == "text"
    mount.detach()
    applied(first, "volumes: {data: {state: absent}}", "--allow-destructive")
    assert first.volumes() == {}


def test_a_pool_that_follows_the_install_page_shows_no_notice(make_pool: MakePool) -> None:
    pool = make_pool(3, "namespaces").start()
    first = pool[0]
    for peer in pool.peers:
        mount_new_disk(peer, "mkfs.xfs")  # Snapshots of loop devices need reflinks.
    applied(first, file_of_the_install_page(pool))
    page = (ROOT / "docs" / "install.md").read_text().partition("## Protect the pool")[2]
    page = page.replace("/backup", str(first.directory))
    for command in re.findall(r"^ +# gd2 (?!alert)(.+)", page, re.M):  # See test_e2e_alerts.py.
        first.gd2_done(*shlex.split(command))
    until(lambda: "data-auto" in first.gd2_done("snapshot", "list").out, "a snapshot is taken")
    shown = first.gd2_done("health")
    assert (shown.out, shown.err) == ("healthy: 3 peers, 1 volume (1 started)\n", "")
    (pool.mount("data").path / "file").write_text("text")
    assert (pool.mount("data", 1).path / "file").read_text() == "text"


def change_settings(first: Peer) -> None:
    out = applied(
        first,
        f"""
        peers: {{{first.address}: {{zone: rack-1}}}}
        volumes:
          data:
            options: {{cache-size: 64 MB, features.quota-deem-statfs: off}}
            quota: {{/projects/a: {{size: 10MiB, soft: 70%, objects: 010}}}}
        webhooks: {{"http://{first.address}:9/hook": {{secret: hidden-text}}}}
        users: {{ann: {{role: viewer, volume: data}}}}
        """,
    )
    spec = first.gd2_done("spec").out
    assert "objects: 10" in spec and "hidden-text" not in out + spec
    secret = first.directory / "ann"
    first.machine.seen(secret).write_text(out.partition("shown only once: ")[2].split()[0])
    ann = ("--user", "ann", "--secret-file", secret)
    assert first.gd2(*ann, "volume", "set", "data", "user.a", "b", "--dry-run").code == 1
    first.gd2_done("user", "set", "ann", "role", "operator", "volume", "all")
    first.gd2_done(*ann, "volume", "set", "data", "user.a", "b")
    assert "users" not in first.gd2_done(*ann, "spec").out
    refused = with_file(first, "diff", "volumes: {data: {state: absent}}", *map(str, ann))
    assert "requires the role admin" in refused.err


def dry_runs_change_nothing(pool: Pool) -> None:
    first = pool[0]
    before = first.gd2_done("spec").out
    assert "clients lose access" in first.gd2_done("volume", "stop", "data", "--dry-run").out
    assert "no plan" in first.gd2_done("volume", "heal", "data", "full", "--dry-run").out
    first.gd2_done("user", "remove", "ann", "--dry-run")
    assert first.gd2("volume", "delete", "data", "--dry-run").code == 1, "it is started"
    backup = first.directory / "backup"
    assert first.gd2("cluster", "export", backup, "--dry-run").code == 2
    assert not first.machine.seen(backup).exists()
    missing = with_file(first, "diff", f"volumes:\n  v:\n    bricks: [{pool[1].brick('no/b')}]")
    assert "pool.yaml:3: volumes.v.bricks: " in missing.err and "does not exist" in missing.err
    assert first.gd2_done("spec").out == before


def stale_and_destructive_plans_are_refused(first: Peer) -> None:
    text = "volumes: {data: {options: {user.a: c}}}"
    plan = with_file(first, "diff", text, "--json").json["id"]
    first.gd2_done("volume", "set", "data", "user.other", "1")
    assert with_file(first, "apply", text, "--plan", plan).code == 5
    refused = with_file(first, "apply", "volumes: {data: {state: absent}}")
    assert refused.code == 1 and "! gd2 volume delete data" in refused.out
    volume = first.volumes()["data"]
    assert (volume["state"], volume["options"]["user.a"]) == ("Started", "b")


def test_an_interrupted_move_to_another_brick_is_completed_and_keeps_the_files(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1).start()
    peer = pool[0]
    old, new = peer.brick("old"), peer.brick("new")
    text = "volumes: {v: {bricks: [BRICK], force: yes, state: started}}"
    applied(peer, text.replace("BRICK", old))
    mount = pool.mount("v")
    for number in range(10):
        (mount.path / str(number)).write_text(str(number))
    peer.gd2_done("volume", "add-brick", "v", new, "force")
    peer.gd2_done("volume", "remove-brick", "v", old, "start")
    assert "1 command" in applied(peer, text.replace("BRICK", new), "--allow-destructive")
    until(lambda: len(list(mount.path.iterdir())) == 10, "the mount shows all files")
    assert peer.machine.seen(peer.brick_directory("new") / "7").read_text() == "7"


def test_a_plan_ends_when_its_client_disconnects(make_pool: MakePool) -> None:
    peer = make_pool(1).start()[0]
    volumes = {f"v{n}": {"bricks": [peer.brick(f"v{n}")], "force": True} for n in range(500)}
    path = "/v1/pool-file/plan"
    body = json.dumps({"file": {"volumes": volumes}}).encode()
    headers = peer.headers("POST", path, body) | {"X-Gluster-Accept": "power-cut"}
    connection = peer.connection()
    connection.request("POST", path, body, headers)
    connection.close()
    logged = until(
        lambda: re.search(rf"path='{path}' status=(\d+)", peer.log.read_text()), "the plan ends"
    )
    assert logged[1] == "504"
