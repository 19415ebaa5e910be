"""A migration with default options does no harm under conditions that are easily overlooked."""

import os
import random
import subprocess
import time
from pathlib import Path

import pytest
from kit.disks import shell
from kit.pool import NO_SPINNING, MakePool, Pool
from kit.rebalance import JOB_S, job_of, over

from bench.rig.waiting import until
from gd2raft.brick.name_hash import plain_hash
from gd2raft.migration import layouts
from gd2raft.migration.layouts import HASHES, NONE

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

AT_ONCE = "from gd2raft.gluster.rebalance import tracker; tracker.CLIENTS_LEARN_S = 1.0"
MIB = 1 << 20


@pytest.fixture
def pool(make_pool: MakePool) -> Pool:
    made = make_pool(1, "namespaces")
    made[0].altered(AT_ONCE, after_imports=True)
    return made.start()


def on_disks(pool, prefix, sizes_mib) -> list[str]:
    """Mount a file system of each size, and return the names of bricks on them."""
    for number, size_mib in enumerate(sizes_mib):
        path = pool[0].bricks / f"{prefix}{number}"
        shell(pool[0], f"mkdir {path}; mount -t tmpfs -o size={size_mib}m none {path}")
    return [f"{prefix}{number}/brick" for number in range(len(sizes_mib))]


def start(pool, volume, names, options=NO_SPINNING, **shape) -> None:
    bricks = [pool[0].brick(name) for name in names]
    request = {"name": volume, "bricks": bricks, "force": True, "options": options, **shape}
    pool[0].must("POST", "/v1/volumes", request)
    pool[0].must("POST", f"/v1/volumes/{volume}/start")
    pool.online(volume)


def grow(pool, names):
    return pool[0].gd2_done("volume", "add-brick", "v", *map(pool[0].brick, names), "force")


def brick_path(pool, name):
    return pool[0].machine.seen(pool[0].brick_directory(name))


def layout_of(pool, names, path) -> list[range]:
    places = (brick_path(pool, name) / path for name in names)
    return [layouts.decode(os.getxattr(place, layouts.ATTRIBUTE)) for place in places]


def until_removal_says(pool, text) -> None:
    def note() -> str:
        return job_of(pool[0], "v", "remove-brick")["parts"][0]["note"]

    until(lambda: text in note(), "the job stops", JOB_S, every=0.5)


def contents(root):
    return {file.relative_to(root): file.read_bytes() for file in root.rglob("*") if file.is_file()}


def generated_layout(generator, sizes_mib) -> list[range]:
    """Return a sound layout, as earlier paths, disks or numbers of sets could have left it."""
    count = len(sizes_mib)
    other_sizes = [generator.randint(1, 500) for _ in sizes_mib]
    sizes = generator.choice([sizes_mib, [1] * count, other_sizes])
    spread = generator.choice([count, generator.randint(1, count)])
    layout = layouts.choose(
        generator.randrange(count), [NONE] * count, sizes, [False] * count, spread
    )
    in_use = [hashes for hashes in layout if hashes]
    if sum(map(len, in_use)) != HASHES:
        return generated_layout(generator, sizes_mib)
    generator.shuffle(layout)
    return layout


@pytest.mark.parametrize("are_equal", [False, True], ids=["unequal", "equal"])
def test_we_keep_and_choose_the_same_layouts_as_glusterfs(pool, are_equal):
    """A mount runs the code of GlusterFS's process when it is asked to fix a layout."""
    generator = random.Random(1)
    sizes_mib = [70 if are_equal else generator.randint(20, 400) for _ in range(4)]
    names = on_disks(pool, "disk", sizes_mib)
    start(pool, "v", names)
    root = pool.mount("v").path
    old_layouts = {}
    for number in range(60):
        parts = [
            bytes(generator.choices(range(48, 256), k=generator.randint(1, 200))) for _ in "ab"
        ]
        path = os.fsdecode(b"%d%s/%s" % (number, *parts))
        (root / path).mkdir(parents=True)
        old_layouts[path] = generated_layout(generator, sizes_mib)
        for name, hashes in zip(names, old_layouts[path], strict=True):
            place = brick_path(pool, name) / path
            os.setxattr(place, layouts.ATTRIBUTE, layouts.encode(hashes))
    root = pool.mount("v").path
    (root / "asks for the sizes").mkdir()
    staying = [False] * len(names)
    kept = 0
    for path, old in old_layouts.items():
        new = layouts.choose(
            plain_hash(os.fsencode(f"/{path}")), old, sizes_mib, staying, len(names)
        )
        os.setxattr(root / path, "distribute.fix.layout", b"yes")
        theirs = layout_of(pool, names, path)
        if layouts.is_kept(old, new, staying):
            kept += 1
            assert theirs == old, path
        elif are_equal:  # We trade ranges until nothing changes, and GlusterFS does it once.
            assert theirs != old and sorted(map(len, theirs)) == sorted(map(len, new)), path
        else:
            assert theirs == new, path
    assert 5 < kept < len(old_layouts) - 5


def test_a_rebalance_of_unequal_disks_leaves_renamed_directories_alone(pool):
    names = on_disks(pool, "disk", [320, 330])
    start(pool, "v", names)
    root = pool.mount("v").path
    for number in range(32):
        (root / f"new/d{number % 8}").mkdir(parents=True, exist_ok=True)
        (root / f"new/d{number % 8}/file{number}").write_bytes(os.urandom(100))
    (root / "new").rename(root / "done")
    paths = [f"done/d{number}" for number in range(8)]
    before = [layout_of(pool, names, path) for path in paths], contents(root)
    pool[0].gd2_done("volume", "rebalance", "v", "start", "force")
    assert over(pool[0], "v")["files"] == 0
    after = [layout_of(pool, names, path) for path in paths], contents(pool.mount("v").path)
    assert after == before


def test_private_directories_are_prepared_in_spite_of_root_squashing(pool):
    start(pool, "v", ["old"])
    root = pool.mount("v").path
    (root / "home/below/deeper").mkdir(parents=True)
    for number in range(12):
        (root / f"home/below/deeper/file{number}").write_bytes(os.urandom(100))
    for directory in ("home", "home/below"):
        os.chown(root / directory, 1234, 1234)
        (root / directory).chmod(0o700)
    before = contents(root)
    pool[0].gd2_done("volume", "set", "v", "server.root-squash", "on")
    grow(pool, ["new"])
    pool[0].gd2_done("volume", "rebalance", "v", "start", "force")
    job = over(pool[0], "v")
    assert job["files"] and job["parts"][0]["note"] == ""
    pool[0].gd2_done("volume", "set", "v", "server.root-squash", "off")
    assert contents(pool.mount("v").path) == before


@pytest.mark.long
def test_a_volume_with_compression_shrinks_after_the_printed_remedy(pool):
    start(pool, "v", ["old"], {**NO_SPINNING, "network.compression": "on"})
    root = pool.mount("v").path
    files = {"random": os.urandom(200_000), "text": b"text" * 50_000}
    for name, data in files.items():
        (root / name).write_bytes(data)
    grow(pool, ["new"])
    removal = "volume", "remove-brick", "v", pool[0].brick("old")
    refusal = pool[0].gd2(*removal, "start")
    assert refusal.code and "gd2 volume set v network.compression off" in refusal.prose
    pool[0].gd2_done("volume", "set", "v", "network.compression", "off")
    pool[0].gd2_done(*removal, "start")
    until_removal_says(pool, "stop and start the volume")
    pool[0].gd2_done(*removal, "stop")
    pool[0].gd2_done("volume", "stop", "v", "force")
    pool[0].gd2_done("volume", "start", "v")
    pool.online("v")
    pool[0].gd2_done(*removal, "start")
    over(pool[0], "v", "remove-brick")
    pool[0].gd2_done(*removal, "commit")
    root = pool.mount("v").path
    assert {name: (root / name).read_bytes() for name in files} == files


@pytest.mark.long
def test_a_hole_in_one_fragment_loses_no_data(pool):
    old = ["old0", "old1", "old2"]
    start(pool, "v", old, disperse=3)
    root = pool.mount("v").path
    for byte in range(1, 256, 2):
        (root / f"run{byte}").write_bytes(b"head" * 4096 + bytes([byte]) * 32768 + b"tail")
    has_hole = set()
    for name in old:
        for fragment in brick_path(pool, name).glob("run*"):
            if bytes(8192) in fragment.read_bytes():
                subprocess.run(["fallocate", "--dig-holes", fragment], check=True)
                has_hole.add(fragment.name)
    others = [file for file in root.iterdir() if file.name not in sorted(has_hole)[:12]]
    for file in others:
        file.unlink()
    before = contents(pool.mount("v").path)
    assert before
    grow(pool, ["new0", "new1", "new2"])
    removal = "volume", "remove-brick", "v", *map(pool[0].brick, old)

    pool[0].gd2_done("volume", "set", "v", "user.careful-migration", "off")
    pool[0].gd2_done(*removal, "start")
    until_removal_says(pool, "no file was moved")
    assert pool[0].gd2(*removal, "commit").code
    pool[0].gd2_done(*removal, "stop")

    pool[0].gd2_done("volume", "reset", "v", "user.careful-migration")
    # With an option of GlusterFS's process, the job begins as one for that process.
    pool[0].gd2_done("volume", "set", "v", "cluster.rebal-throttle", "lazy")
    pool[0].gd2_done(*removal, "start")
    job = over(pool[0], "v", "remove-brick")
    assert job["careful"] and "holes in some fragments" in job["parts"][0]["note"]
    pool[0].gd2_done(*removal, "commit")
    assert contents(pool.mount("v").path) == before


@pytest.mark.parametrize("shape", [{}, {"replica": 2}], ids=["distribute", "replica"])
def test_growing_a_full_volume_says_what_still_fails_and_the_advice_helps(pool, shape):
    width = shape.get("replica", 1)
    old = on_disks(pool, "old", [40] * width)
    new = on_disks(pool, "new", [40] * width)
    start(pool, "v", old, {**NO_SPINNING, "storage.reserve": "20"}, **shape)
    root = pool.mount("v").path
    files = {f"file{number}": os.urandom(MIB) for number in range(24)}
    for name, data in files.items():
        (root / name).write_bytes(data)
    for name in old:
        (brick_path(pool, name).parent / "filler").write_bytes(bytes(10 * MIB))

    def can_create_directories() -> bool:
        try:
            for number in range(8):
                (root / f"directory{number}").mkdir()
                (root / f"directory{number}").rmdir()
        except OSError:
            return False
        return True

    until(lambda: not can_create_directories(), "the brick refuses changes")
    assert "gd2 volume rebalance v start" in grow(pool, new).prose
    assert not can_create_directories()
    pool[0].gd2_done("volume", "rebalance", "v", "start")
    assert over(pool[0], "v")["files"]
    until(can_create_directories, "the brick accepts changes again")
    root = pool.mount("v").path
    assert {name: (root / name).read_bytes() for name in files} == files


def test_names_without_a_gfid_stop_no_job_and_are_repaired_without_redundancy(pool):
    def put_on_brick(*names: str) -> dict[Path, bytes]:
        for name in names:
            (file := brick_path(pool, "a") / name).parent.mkdir(exist_ok=True)
            file.write_bytes(b"put there")
        until(lambda: time.time() > file.stat().st_ctime + 2, "the brick no longer hides them")
        return dict.fromkeys(map(Path, names), b"put there")

    def rebalance() -> None:
        pool[0].gd2_done("volume", "rebalance", "v", "start")
        assert over(pool[0], "v")["careful"]

    start(pool, "v", ["a", "b"])
    pool.mount("v").detach()
    grow(pool, ["c"])
    wanted = put_on_brick(*(f"file{number}" for number in range(6)))
    rebalance()
    wanted |= put_on_brick("directory/file")
    rebalance()

    pool[0].gd2_done("-y", "volume", "repair", "v", "--wait")
    mount = pool.mount("v")
    assert "v-brick-client-0" in mount.xlators(), "clients have the replicate xlator"
    assert all("trusted.gfid" in os.listxattr(brick_path(pool, "a") / name) for name in wanted)
    assert contents(mount.path) == wanted
