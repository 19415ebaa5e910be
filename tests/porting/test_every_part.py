"""Every field of `Feature` works for a package that the daemon knows nothing about."""

import errno
import os
import shlex
import struct
import sys
from pathlib import Path

import msgspec
import pytest
from kit.damage import sets_of
from kit.https import asked
from kit.peer import Peer
from kit.pool import Mount, Pool, open_pool
from kit.volfile import volfile_ask
from porting_kit import XATTR, label_of, run, with_package
from releases import Release, git

from bench.rig.waiting import until
from gd2raft.extension.feature import Feature

PASSPHRASE = "correct horse"


def test_the_example_sets_every_field(installed: Path) -> None:
    program = (
        "from gd2_label.manifest import FEATURE as f\n"
        "print(*(name for name in f.__struct_fields__ if getattr(f, name)))"
    )
    done = run(sys.executable, "-c", program, env={**os.environ, "PYTHONPATH": str(installed)})
    assert done.stdout.split() == [field.name for field in msgspec.structs.fields(Feature)]


@pytest.mark.real
def test_every_part_of_a_feature_works(
    tmp_path_factory: pytest.TempPathFactory, installed: Path
) -> None:
    with open_pool(2, tmp_path_factory.mktemp("pool"), "namespaces") as pool:
        for peer in pool.peers:
            with_package(peer, installed).ready()
        pool.form()
        pool.made("v1", peers=(0,))
        the_command_replies_in_its_own_shape(pool)
        assert 'gd2_label_info{text="archive",volume="v1"} 1.0' in pool[0].text("/metrics")
        assert "label: archive" in pool[0].gd2_done("spec").out
        a_client_on_another_machine_mounts_by_label(pool)
        an_export_without_secrets_omits_the_passphrase(*pool.peers)
        the_program_is_supervised(pool[0])
        the_controller_labels_a_new_brick_and_health_reports_the_gap(pool)
        admission_warns_and_the_amendment_cleans_up(pool)
        pool.made("born", peers=(0,), started=False, metadata={"label": "new"})
        assert label_of(pool[0], "born") == b"new"
        a_brick_that_is_labelled_as_damaged_is_no_good_copy(pool)
        the_option_is_checked_and_the_remedy_ends_the_finding(pool)
        pool[0].must("POST", "/v1/volumes/born/label", {"label": "pinned"})
        assert "volume born is pinned" in str(pool[0].get(f"/v1/peers/{pool[0].id}/ok-to-stop"))


def the_command_replies_in_its_own_shape(pool: Pool) -> None:
    body = {"label": "archive", "passphrase": PASSPHRASE}
    assert pool[1].must("POST", "/v1/volumes/v1/label", body) == {
        "volume": "v1",
        "label": "archive",
    }
    on_bricks = pool[1].get("/v1/volumes/v1/label")[pool[0].id]
    assert on_bricks == {"by_path": {str(pool[0].brick_directory("v1")): "archive"}, "error": ""}
    assert pool[1].gluster("system::", "execute", "labels").out == "v1: archive\n"
    assert pool[1].gluster("system::", "execute", "other").code != 0


def a_client_on_another_machine_mounts_by_label(pool: Pool) -> None:
    first, second = pool.peers
    pool[0].must("POST", "/v1/volumes/v1/bitrot/enable")
    keys = [volfile_ask(key) for key in ("by-label/archive", "gluster/bitd")]
    assert all(b"password" in answer for answer in asked(first, first, keys))
    by_label, local_only = asked(second, first, keys)
    assert b"protocol/client" in by_label and b"password" not in by_label
    assert struct.unpack_from(">ii", local_only) == (-1, errno.ENOENT)

    pool.admit(second.address)
    mount = Mount(second, "by-label/archive", second.directory / "by-label")
    pool.mounts.append(mount)
    mount.target.mkdir()
    words = ["glusterfs", "-s", first.address, "--volfile-id", mount.volume, "-l", str(mount.log)]
    words += ["--process-name", "fuse"]
    assert second.machine.run([*words, str(mount.target)]).returncode == 0, mount.log_tail()
    (mount.path / "file").write_text("by label")
    assert (first.brick_directory("v1") / "file").read_text() == "by label"
    until(
        lambda: kinds_of_clients(first) == {"bitd": True, "scrub": True, "fuse": False},
        "REST distinguishes services from mounts",
    )
    mount.detach()


def kinds_of_clients(peer: Peer) -> dict[str, bool]:
    (brick,) = peer.get("/v1/volumes/v1/status/clients")
    return {client["name"]: client["service"] for client in brick["details"]["client"]}


def an_export_without_secrets_omits_the_passphrase(peer: Peer, other: Peer) -> None:
    whole, bare, key = peer.directory / "whole", other.directory / "bare", other.directory / "ann"
    key.write_text(peer.gd2_done("--json", "user", "add", "ann", "role", "admin").json["secret"])
    peer.gd2_done("cluster", "export", whole)
    in_clear = "--endpoints", f"http://{peer}", "--user", "ann", "--secret-file", key
    other.gd2_done(*in_clear, "cluster", "export", bare)
    assert PASSPHRASE.encode() in whole.read_bytes()
    assert b"archive" in bare.read_bytes() and PASSPHRASE.encode() not in bare.read_bytes()


def watcher(peer: Peer) -> int:
    services = peer.get("/v1/volumes/v1/services")
    return next((s["pid"] for s in services if s["name"] == "Label Watcher" and s["online"]), 0)


def codes(peer: Peer) -> dict[str, str]:
    return {finding["code"]: finding["what"] for finding in peer.get("/v1/health")["findings"]}


def the_program_is_supervised(peer: Peer) -> None:
    pid = until(lambda: watcher(peer), "the watcher runs")
    assert "Label Watcher" not in peer.gluster("volume", "status", "v1").out
    peer.restart()
    assert until(lambda: watcher(peer), "the watcher is adopted") == pid
    os.removexattr(peer.brick_directory("v1"), XATTR)
    assert peer.machine.run(["sh", "-c", f"kill -9 {pid}"]).returncode == 0
    until(lambda: XATTR in codes(peer).get("SERVICE_OFFLINE", ""), "health shows why it fails")
    os.setxattr(peer.brick_directory("v1"), XATTR, b"archive")


def the_controller_labels_a_new_brick_and_health_reports_the_gap(pool: Pool) -> None:
    first, second = pool.peers
    old = first.brick_directory("v1")
    volume_id = os.getxattr(old, "trusted.glusterfs.volume-id")
    first.gd2_done("volume", "stop", "v1")
    until(lambda: not watcher(first), "the watcher stops with its volume")
    os.removexattr(old, "trusted.glusterfs.volume-id")  # Labelling now fails on this brick.
    first.gd2_done("volume", "add-brick", "v1", second.brick("v1"), "force")
    assert "volume v1" in codes(second)["LABEL_MISSING"]
    assert "LABEL_MISSING" in {code["code"] for code in second.get("/v1/health/codes")}
    second.gd2_done("health", "mute", "LABEL_MISSING")
    assert "LABEL_MISSING" not in codes(second)
    second.gd2_done("health", "unmute", "LABEL_MISSING")
    os.setxattr(old, "trusted.glusterfs.volume-id", volume_id)
    until(lambda: "LABEL_MISSING" not in codes(second), "the controller has labelled the brick")
    assert label_of(second, "v1") == b"archive"


def admission_warns_and_the_amendment_cleans_up(pool: Pool) -> None:
    pool.made("v2", peers=(1,), started=False)
    answer = pool[0].call("POST", "/v1/volumes/v2/label", {"label": "archive"})
    assert answer.headers["X-Gluster-Warning"] == "volume v1 has the same label"
    pool.remove("v1")
    assert pool[0].gluster("system::", "execute", "labels").out == "v2: archive\n"


def a_brick_that_is_labelled_as_damaged_is_no_good_copy(pool: Pool) -> None:
    pool.made("pair", peers=(0, 1), replica=2)
    pool.online("pair")
    good, bad = (brick.name for brick in sets_of(pool, "pair")[0])
    remove = "-y", "volume", "remove-brick", "pair", "replica", "1", good, "force"
    pool[0].must("POST", "/v1/volumes/pair/label", {"label": f"damaged={bad}"})
    refused = pool[0].gd2(*remove)
    assert refused.code == 1 and f"{bad} is labelled as damaged" in refused.prose, refused
    pool[0].must("POST", "/v1/volumes/pair/label", {"label": "repaired"})
    pool[0].gd2_done(*remove)


def the_option_is_checked_and_the_remedy_ends_the_finding(pool: Pool) -> None:
    peer = pool[1]
    pool.made("vault", peers=(0, 1), replica=2, started=False)
    assert "off" in peer.gd2_done("volume", "get", "vault", "user.sealed").out
    assert "user.sealed" in peer.gd2("volume", "set", "vault", "user.seald", "on").err
    assert peer.gd2("volume", "set", "vault", "user.sealed", "of").code == 1
    assert "only one copy" in peer.gd2("volume", "set", "born", "user.sealed", "on").prose
    peer.gd2_done("volume", "set", "vault", "user.sealed", "on")
    remove = "-y", "volume", "remove-brick", "vault", "replica", "1", peer.brick("vault"), "force"
    assert "only one copy" in peer.gd2(*remove).prose

    (found,) = (f for f in peer.get("/v1/health")["findings"] if f["code"] == "SEALED_WRITABLE")
    assert "to volume vault," in found["do"]
    peer.gd2_done(*shlex.split(found["command"])[1:])
    assert "SEALED_WRITABLE" not in codes(peer)


@pytest.mark.real
def test_the_example_of_release_0_5_0_still_works(tmp_path: Path) -> None:
    """It has no manifest, and uses the entry points for single commands and steps."""
    commit = (Release("0.5.0").folder / "commit").read_text().strip()
    site = tmp_path / "site"
    info = site / "gd2_label-1.0.dist-info"
    for directory in (info, site / "gd2_label"):
        directory.mkdir(parents=True)
    for name in ("__init__.py", "command.py", "step.py"):
        shown = git("show", f"{commit}:tests/porting/example_package/gd2_label/{name}")
        if shown.returncode:
            pytest.skip("this clone lacks the commit of release 0.5.0")
        (site / "gd2_label" / name).write_bytes(shown.stdout)
    (info / "METADATA").write_text("Metadata-Version: 2.1\nName: gd2-label\nVersion: 1.0\n")
    (info / "entry_points.txt").write_text(
        "[gd2raft.commands]\nvolume-label = gd2_label.command:COMMAND\n"
        "[gd2raft.steps]\nlabel-brick = gd2_label.step:STEP\n"
    )
    with open_pool(1, tmp_path) as pool:
        peer = with_package(pool[0], site).ready()
        pool.made("v1", started=False)
        volume = peer.must("POST", "/v1/volumes/v1/label", {"label": "old"})
        assert (volume["metadata"], label_of(peer, "v1")) == ({"label": "old"}, b"old")
