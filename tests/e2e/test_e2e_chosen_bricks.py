"""Two copies without a quorum, and a file system that loses names, each need a choice."""

import json
import re
import shlex
from collections.abc import Iterator

import pytest
from kit.disks import shell
from kit.peer import Peer
from kit.pool import Pool, open_pool

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.xdist_group("chosen-bricks")]

DISKS = {
    "ext4": ("mkfs.ext4", "loop"),
    "wsync": ("mkfs.xfs", "loop,wsync"),
    "xfs": ("mkfs.xfs", "loop"),
    "btrfs": ("mkfs.btrfs", "loop"),
}


@pytest.fixture(scope="module")
def pool(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pool]:
    with open_pool(2, tmp_path_factory.mktemp("p"), "namespaces") as pool:
        for peer in pool.peers:
            peer.accepts_lab_bricks = False
            shell(peer, "mount --mkdir -t tmpfs tmpfs /run/memory")
            for name, (mkfs, options) in DISKS.items():
                image = peer.directory / f"{name}.img"
                shell(peer, f"truncate -s 320M {image}; {mkfs} -q {image}")
                shell(peer, f"mount --mkdir -o {options} {image} /run/{name}")
        yield pool.start().form()


def on(peer: Peer, disk: str, name: str) -> str:
    return f"{peer.address}:/run/{disk}/{name}"


def pair(pool: Pool, name: str, disk: str = "wsync") -> tuple[str, ...]:
    return ("volume", "create", name, "replica", "2", *(on(p, disk, name) for p in pool.peers))


def attributes(peer: Peer, directory: str) -> str:
    return peer.machine.run(["lsattr", "-d", directory]).stdout.split()[0]


def test_two_copies_need_a_choice_which_no_later_command_repeats(pool: Pool) -> None:
    peer = pool[0]
    refused = peer.gd2(*pair(pool, "two"), "force")
    choices = re.findall(r"^ +\* `(.*?)`", refused.err, re.MULTILINE)
    assert refused.code == 5 and not peer.volumes()
    assert choices == [
        "replica 2 arbiter 1",
        "replica 2 cluster.quorum-type auto",
        "accept-split-brain",
    ]
    peer.gd2_done(*shlex.split(re.search("to accept it: gd2 (.*)", refused.err)[1]))
    assert "cluster.quorum-type" not in peer.volumes()["two"]["options"]
    peer.gd2_done("volume", "add-brick", "two", *(on(p, "wsync", "more") for p in pool.peers))
    peer.gd2_done("volume", "reset", "two")

    chosen = peer.gd2_done(*pair(pool, "quorum"), "cluster.quorum-type", "auto")
    assert "no failover" in chosen.err
    peer.gd2_done("volume", "reset", "quorum")
    assert peer.volumes()["quorum"]["options"]["cluster.quorum-type"] == "auto"
    assert peer.gd2(*pair(pool, "none"), "cluster.quorum-type", "none").code == 5


def test_a_pool_file_and_gluster_can_make_the_choice(pool: Pool) -> None:
    peer = pool[0]
    refused = peer.gluster(*pair(pool, "stock", "xfs"))
    assert refused.code and "`force` accepts it" in refused.prose
    assert peer.gluster(*pair(pool, "stock", "xfs"), "force").code == 0

    file = peer.directory / "pool.yaml"
    entry = {"replica": 2, "bricks": pair(pool, "file")[5:]}
    file.write_text(json.dumps({"volumes": {"file": entry}}))
    assert peer.gd2("apply", "-f", file).code == 5
    entry["options"] = {"cluster.quorum-type": "auto"}
    file.write_text(json.dumps({"volumes": {"file": entry}}))
    peer.gd2_done("apply", "-f", file)


def test_force_accepts_a_power_cut_only_for_a_trial(pool: Pool) -> None:
    peer, other = pool.peers
    for disk, cause in (("xfs", "add wsync to the options in /etc/fstab"), ("btrfs", "use ext4")):
        create = ("volume", "create", disk, on(peer, "wsync", disk), on(other, disk, disk))
        refused = peer.gd2(*create, "force")
        assert refused.code == 5 and cause in refused.prose
        assert f"on {other.address}:/run/{disk}," in refused.prose
        peer.gd2_done(*create, "accept-power-cut")
    trial = ("volume", "create", "trial", on(other, "memory", "trial"))
    assert "in memory" in peer.gd2(*trial).prose
    peer.gd2_done(*trial, "force")


def test_a_new_brick_needs_consent_only_if_it_is_worse_than_the_others(pool: Pool) -> None:
    peer = pool[0]
    for disk, code in (("wsync", 5), ("xfs", 0)):
        name = f"grown-{disk}"
        peer.gd2_done("volume", "create", name, on(peer, disk, name), "accept-power-cut")
        assert peer.gd2("volume", "add-brick", name, on(pool[1], "xfs", name)).code == code


def test_a_brick_on_ext4_gets_the_attribute_and_an_undo_removes_it(pool: Pool) -> None:
    peer, other = pool.peers
    shell(peer, "mkdir /run/ext4/e")
    create = ("volume", "create", "e", on(peer, "ext4", "e"))
    assert peer.gd2(*create, on(other, "ext4", "no/parent")).code == 1
    pool.settled()
    assert "D" not in attributes(peer, "/run/ext4/e")
    assert not peer.gd2_done(*create).err
    assert "D" in attributes(peer, "/run/ext4/e/.glusterfs")
    assert "D" not in attributes(peer, "/run/ext4/e/.glusterfs/indices")


def test_a_used_brick_on_ext4_gets_the_attribute_and_the_option_removes_it(pool: Pool) -> None:
    peer = pool[0]
    deep = "/run/ext4/used/a/b"
    shell(peer, f"mkdir -p {deep} /run/ext4/outside; ln -s /run/ext4/outside {deep}/link")
    peer.gd2_done("volume", "create", "used", on(peer, "ext4", "used"), "force")
    until(lambda: "D" in attributes(peer, "/run/ext4/used/.glusterfs"), "the walk has ended")
    assert "D" in attributes(peer, deep)
    assert "D" not in attributes(peer, "/run/ext4/outside")
    assert "D" not in attributes(peer, "/run/ext4/used/.glusterfs/indices")
    peer.gd2_done("volume", "set", "used", "user.durable-names", "off")
    until(lambda: "D" not in attributes(peer, "/run/ext4/used/.glusterfs"), "the walk has ended")
    assert "D" not in attributes(peer, deep)
