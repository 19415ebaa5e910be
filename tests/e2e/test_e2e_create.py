"""Volumes of every shape are created and serve data. A refused create leaves nothing behind."""

import hashlib
import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from kit.machine import USUAL, tmpfs
from kit.pool import Pool, mark_of
from searches import long_only

from bench.rig.rest import RestResponse
from bench.rig.waiting import until

pytestmark = pytest.mark.real

SHAPES = {
    "distribute": ("Distribute", (0, 1), {}),
    "replica-2": ("Replicate", (0, 1), {"replica": 2}),
    "replica-3": ("Replicate", (0, 1, 2), {"replica": 3}),
    "arbiter": ("Replicate", (0, 1, 2), {"replica": 2, "arbiter": 1}),
    "disperse-2-1": ("Disperse", (0, 1, 2), {"disperse": 3, "disperse_redundancy": 1}),
    "distributed-replicate": ("Dist-Replicate", (0, 1, 2, 0), {"replica": 2}),
    "distributed-disperse": ("Dist-Disperse", (0, 1, 2, 0, 1, 2), {"disperse": 3}),
}
SERVED_ELSEWHERE = ("replica-2", "replica-3", "disperse-2-1")
"""Shapes that test_e2e_quota.py, test_e2e_main_job.py and test_e2e_clone.py write to and read."""


@pytest.fixture(autouse=True)
def nothing_stays(pool: Pool) -> Iterator[None]:
    yield
    for name in pool[0].volumes():
        pool.remove(name)
    assert pool.settled() == {}


@pytest.mark.parametrize(
    "shape", [pytest.param(s, marks=long_only if s in SERVED_ELSEWHERE else ()) for s in SHAPES]
)
def test_a_volume_of_every_shape_is_created_started_mounted_and_deleted(
    pool: Pool, shape: str
) -> None:
    kind, peers, words = SHAPES[shape]
    made = pool.made(shape, peers=peers, **words)
    assert made["type"] == kind
    pids = pool.online(shape, by=1)
    assert len(pids) == len(peers)
    mount = pool.mount(shape, peer=2)
    wrote = {}
    for i in range(4):
        data = os.urandom(300_000 + i)
        (mount.path / f"f{i}").write_bytes(data)
        wrote[f"f{i}"] = hashlib.sha256(data).hexdigest()
    again = pool.mount(shape, peer=0)  # what another client reads comes from the bricks
    assert {
        f.name: hashlib.sha256(f.read_bytes()).hexdigest()
        for f in again.path.iterdir()
        if f.is_file()
    } == wrote
    for one in (mount, again):
        one.detach()
    pool[1].must("POST", f"/v1/volumes/{shape}/stop")
    until(lambda: not any(p.brick_pids() for p in pool.peers), "no brick runs")
    pool[2].must("DELETE", f"/v1/volumes/{shape}")
    assert pool.settled() == {}
    assert mark_of(pool[0].brick_directory(shape)), (
        "the files of a deleted volume stay, and so does the mark that says whose they were"
    )


def test_a_thin_arbiter_volume_has_two_bricks_and_the_client_knows_the_arbiter(
    pool: Pool,
) -> None:
    made = pool.made("thin", peers=(0, 1, 2), replica=2, thin_arbiter=1)
    subvol = made["subvols"][0]
    assert len(subvol["bricks"]) == 2
    assert subvol["thin-arbiter"] == pool[2].brick("thin")
    assert len(pool.online("thin")) == 2
    assert pool[2].brick("thin") in pool[0].gd2_done("volume", "info", "thin").out
    assert pool[0].gd2_done("volume", "status", "thin").out.count("Self-heal Daemon") == 2, (
        "the third peer has no data to heal"
    )
    assert "gd2raft uses port 24007 on that machine" in pool[0].gd2("health").prose
    # No thin-arbiter process runs (as with glusterd): a client serves as long as both bricks are
    # there.
    mount = pool.mount("thin", peer=0)
    until(lambda: (mount.path / "f").write_bytes(b"both bricks") == 11, "the volume can be written")
    assert (pool[1].brick_directory("thin") / "f").read_bytes() == b"both bricks"
    mount.detach()


# refusals


def refused(pool: Pool, answer: RestResponse, status: int, *words: str) -> None:
    """Check that the create is refused with this message, and leaves no trace on any peer."""
    assert answer.status == status, f"{answer.status}: {answer.message}"
    for word in words:
        assert word in answer.message, f"{word!r} is not in: {answer.message}"
    assert pool.settled() == {}
    for peer in pool.peers:
        left = [directory for directory in peer.bricks.iterdir() if mark_of(directory)]
        assert not left, f"marks were left on {left}"


@pytest.fixture
def clean(pool: Pool) -> None:
    """Remove the bricks of deleted volumes, so that any volume-id comes from this test."""
    for peer in pool.peers:
        for directory in peer.bricks.iterdir():
            if directory.is_dir():
                os.rename(directory, peer.directory / f"old-{os.urandom(8).hex()}")


@pytest.mark.usefixtures("clean")
@pytest.mark.parametrize("name", ["ünï", "x" * 256, "all"], ids=["letters", "length", "word"])
def test_a_bad_name_is_refused(pool: Pool, name: str) -> None:
    """tests/commands/test_commands_create.py covers all invalid names."""
    refused(pool, pool.create(name, peers=[0]), 400, "invalid volume name")


@pytest.mark.usefixtures("clean")
def test_shapes_that_do_not_fit_are_refused(pool: Pool) -> None:
    refused(
        pool,
        pool.create("v", peers=(0, 1, 2, 0), replica=3),
        400,
        "number of bricks is not a multiple of replica count",
    )
    assert pool.create("v", peers=(0, 1, 2, 0), replica=2, thin_arbiter=1).status == 400
    refused(
        pool, pool.create("v", peers=(0, 1, 2), replica=2, disperse=3), 400, "cannot be combined"
    )
    refused(pool, pool.create("v", peers=(0, 1), disperse=2), 400, "disperse")
    refused(pool, pool.create("v", peers=(0, 1, 2), arbiter=1), 400, "arbiter")
    twice = {"name": "v", "force": True, "bricks": [pool[0].brick("b"), pool[0].brick("b/")]}
    refused(pool, pool[0].call("POST", "/v1/volumes", twice), 400, "duplicate brick entry")
    no_spread = pool.create("v", peers=(0, 0), replica=2, force=False)
    assert no_spread.status == 400, no_spread.message
    refused(pool, no_spread, 400)
    nested = {"name": "v", "force": True, "bricks": [pool[0].brick("b"), pool[0].brick("b/inner")]}
    refused(pool, pool[0].call("POST", "/v1/volumes", nested), 400, "is inside another brick")


def place(pool: Pool, path: str | Path, **words: object) -> RestResponse:
    """Request a volume with two valid bricks and this brick on the second peer."""
    good = [pool[0].brick("good"), pool[2].brick("good")]
    body = {
        "name": "v",
        "force": True,
        "bricks": [good[0], f"{pool[1].address}:{path}", good[1]],
    } | words
    return pool[0].call("POST", "/v1/volumes", body)


@pytest.mark.usefixtures("clean")
def test_a_path_that_cannot_be_a_brick_is_refused_even_with_force(
    pool: Pool, tmp_path: Path
) -> None:
    peer = pool[1]
    file, link, directory = peer.bricks / "file", peer.bricks / "link", peer.bricks / "folder"
    file.write_text("data")
    directory.mkdir()
    link.symlink_to(directory)
    refused(pool, answer := place(pool, file), 400, str(file), "is not a directory")
    fields = answer.body["errors"][0]["fields"]
    assert (fields["kind"], fields["brick-path"]) == ("not-a-directory", str(file))
    refused(pool, place(pool, link), 400, str(link), "symbolic link")
    refused(pool, place(pool, file / "below"), 400, str(file))
    refused(pool, place(pool, peer.bricks / "no" / "parent"), 400, "parent directory", "mkdir -p")
    refused(pool, place(pool, peer.state), 400, "daemon's own directory")
    refused(pool, place(pool, peer.state / "raft" / "brick"), 400, "daemon's own directory")
    refused(pool, place(pool, peer.run_directory / "brick"), 400, "daemon's own directory")
    refused(pool, place(pool, "relative/path"), 400, "PEER:/path")
    assert file.read_text() == "data"
    assert not directory.exists() or not list(directory.iterdir())


@pytest.mark.usefixtures("clean")
def test_a_brick_on_a_read_only_file_system_is_refused(pool: Pool, tmp_path: Path) -> None:
    with tmpfs(pool[1].machine, tmp_path / "ro", "ro,size=1m") as mounted:
        refused(pool, place(pool, mounted / "brick"), 400, str(mounted), "read-only file system")


@pytest.mark.usefixtures("clean")
def test_without_force_a_missing_directory_a_root_partition_and_a_mount_point_are_refused(
    pool: Pool, tmp_path: Path
) -> None:
    with tmpfs(pool[1].machine, tmp_path / "rw", "size=4m") as mounted:
        refused(
            pool,
            place(pool, mounted / "missing", force=False, flags={"allow-root-dir": True}),
            400,
            "does not exist",
        )
        refused(
            pool,
            place(
                pool, mounted, force=False, flags={"allow-root-dir": True, "create-brick-dir": True}
            ),
            400,
            "mount point",
        )
        if os.stat(pool[0].bricks).st_dev == os.stat("/").st_dev:
            refused(
                pool,
                place(pool, mounted, force=False, flags={"create-brick-dir": True}),
                400,
                "root partition",
            )
        pool[1].machine.seen(mounted / "there").mkdir()
        flags = {"allow-root-dir": True, "create-brick-dir": True}
        assert place(pool, mounted / "there", force=False, flags=flags).status == 201
        pool.remove("v")
        reused = place(pool, mounted / "there", force=False, flags=flags)
        assert reused.status == 400
        assert "already part of a volume" in reused.message
        assert (
            place(pool, mounted / "there", force=False, flags=flags | {"reuse-bricks": True}).status
            == 201
        )
        pool.remove("v")


@pytest.mark.usefixtures("clean")
def test_a_brick_in_or_of_another_volume_is_refused_and_that_volume_is_unchanged(
    pool: Pool,
) -> None:
    pool.made("holder", peers=[1], started=False)
    held = pool[1].brick_directory("holder")
    (held / "sub").mkdir()
    before = mark_of(held)
    for path in (held, held / "sub", held.parent, f"{held}/", f"/{held}"):
        answer = place(pool, path)
        assert answer.status in (400, 409), answer.message
        assert "holder" in answer.message
        assert set(pool.settled()) == {"holder"}
    assert mark_of(held) == before
    assert not mark_of(pool[0].brick_directory("good"))
    assert not mark_of(pool[2].brick_directory("good"))
    (held / "sub").rmdir()


@pytest.mark.usefixtures("clean")
def test_a_directory_shared_by_two_peers_is_never_two_bricks_even_with_force(pool: Pool) -> None:
    if USUAL != "loopback":
        pytest.skip("these peers share no file system")
    directory = pool[0].brick_directory("shared")
    both = [f"{peer.address}:{directory}" for peer in (pool[0], pool[1])]
    answer = pool[0].call("POST", "/v1/volumes", {"name": "v", "force": True, "bricks": both})
    refused(pool, answer, 400, "both peers see the same file system")
    assert not directory.exists()
    pool[0].must("POST", "/v1/volumes", {"name": "holder", "force": True, "bricks": both[:1]})
    before = mark_of(directory)
    for started, says in (
        (False, "a brick of volume holder on peer"),
        (True, "is in use: glusterfsd with pid"),
    ):
        if started:
            pool[0].must("POST", "/v1/volumes/holder/start")
        answer = pool[0].call(
            "POST", "/v1/volumes", {"name": "v", "force": True, "bricks": both[1:]}
        )
        assert answer.status == 400 and says in answer.message, answer.message
        assert set(pool.settled()) == {"holder"} and mark_of(directory) == before
    pool.remove("holder")
    pool[0].must("POST", "/v1/volumes", {"name": "v", "force": True, "bricks": both[1:]})
    assert mark_of(directory) != before, "what a deleted volume left may be taken"


@pytest.mark.usefixtures("clean")
def test_initial_options_that_do_not_exist_are_refused(pool: Pool) -> None:
    for option in ("..eager-lock", "a.b.afr.eager-lock", "afr.non-existent", "no.such.thing"):
        refused(pool, pool.create("v", peers=[0], options={option: "on"}), 400, option)


@pytest.mark.usefixtures("clean")
def test_a_duplicate_volume_name_and_a_brick_on_an_unknown_peer_are_refused(
    pool: Pool,
) -> None:
    body = {"name": "v", "force": True, "bricks": ["127.0.0.1:/b"]}
    refused(pool, pool[0].call("POST", "/v1/volumes", body), 400, "127.0.0.1")
    refused(
        pool,
        pool[0].call("POST", "/v1/volumes", body | {"bricks": ["elsewhere:/b"]}),
        400,
        "elsewhere",
        "peer",
    )
    pool.made("twice", peers=[0], started=False)
    again = pool.create("twice", peers=[1])
    assert again.status == 409
    assert "already exists" in again.message
    assert not mark_of(pool[1].brick_directory("twice"))


@pytest.mark.usefixtures("clean")
def test_a_brick_on_a_peer_that_is_down_is_refused_with_its_name(pool: Pool) -> None:
    down = pool[2]
    down_id = down.id
    down.kill()
    try:
        until(
            lambda: not {p["id"]: p["online"] for p in pool[0].peers()}[down_id],
            "the peer is seen as offline",
        )
        answer = pool.create("v", replica=3)
        assert answer.status == 400
        assert down.address in answer.message
        assert "not online" in answer.message
        assert "v" not in pool[1].volumes()
        assert not mark_of(pool[0].brick_directory("v"))
    finally:
        down.start().ready()
        pool.whole()
    refused(pool, pool[0].call("GET", "/v1/volumes/v"), 404)
