"""What a peer removes from its state and run directories after a volume has been deleted."""

import asyncio
import os
import socket
from pathlib import Path

import pytest
import xxhash
from pool_kit import Pool

from gd2raft import mount_table
from gd2raft.features.cleanup.run_directory import KINDS, Needed, Sweep
from gd2raft.features.cleanup.sweep import remove_notes

pytestmark = pytest.mark.fast


def remaining(pool, state, peer, *files):
    for name in files:
        (state / name).parent.mkdir(parents=True, exist_ok=True)
        (state / name).touch()
    (found,) = pool.view().find_peers(peer)
    asyncio.run(remove_notes(state, pool.view, found.id))
    return {str(file.relative_to(state)) for file in state.rglob("*.*")}


def test_only_the_notes_of_deleted_volumes_are_removed(tmp_path: Path) -> None:
    pool = Pool()
    pool.volume("v", "node1:/b")
    kept = {"jobs/v.json", "vols/v/marker.tstamp", "vols/v/bricks/b.1"}
    gone = {"jobs/gone.json", "vols/gone/marker.tstamp", "vols/old/bricks/b.1"}
    assert remaining(pool, tmp_path, "node1", *kept, *gone) == kept


def test_a_job_note_and_a_marker_leave_with_the_last_brick(tmp_path: Path) -> None:
    pool = Pool()
    pool.volume("v", "node1:/b")
    files = "jobs/v.json", "vols/v/marker.tstamp", "vols/v/bricks/b.1"
    assert remaining(pool, tmp_path, "node2", *files) == {"vols/v/bricks/b.1"}


NEEDED = Needed(
    is_volume={"v", "far"}.__contains__, local={"v"}, bricks={"/b"}, sockets={f"{'a' * 16}.socket"}
)


def create(run: Path, *names: str, text: str = "") -> None:
    """A name that ends with a slash is a directory."""
    for name in names:
        (run / os.path.dirname(name)).mkdir(parents=True, exist_ok=True)
        if not name.endswith("/"):
            (run / name).write_text(text)


def swept(run: Path) -> tuple[set[str], bool]:
    """Return the files and empty directories that stay, and whether the pass must be repeated."""
    sweep = Sweep(run, {*KINDS, "snapd"}, NEEDED)
    sweep.remove_unused()
    left = set()
    for directory, directories, files in run.walk():
        prefix = f"{directory.relative_to(run)}/".removeprefix("./")
        left.update(prefix + name for name in files)
        if not directories and not files:
            left.add(prefix)
    return left, sweep.met_process


def changelog_sockets(brick: str) -> set[str]:
    digest = xxhash.xxh64(brick.encode()).hexdigest()
    return {f"changelog-{digest}.sock", f".{digest}4711.sock"}


def test_a_deleted_volume_leaves_nothing_in_a_run_directory(tmp_path: Path) -> None:
    def of(volume: str) -> set[str]:
        return {
            *(f"vols/{volume}/b.pid", f"vols/{volume}/georep-1.conf", f"shd/{volume}/"),
            *(f"rebalance/{volume}/", f"snapd/{volume}/", f"{volume}_quota_list/"),
            f"gsyncd-{volume}-host-copy.pid",
        }

    kept = of("v") | changelog_sockets("/b") | {f"{'a' * 16}.socket"}
    kept |= {"api.socket", "gluster/quotad/quotad.pid", "mounts/gone-x/", "vols/far/georep-1.conf"}
    create(tmp_path, *kept, *of("gone"), *changelog_sockets("/gone"), f"{'b' * 16}.socket")
    create(tmp_path, "rebalance/far/")
    assert swept(tmp_path) == (kept, False)


def test_a_pid_file_stays_while_its_process_runs(tmp_path: Path) -> None:
    files = {"shd/gone/gone-shd.pid", "gsyncd-gone-host-copy.pid"}
    create(tmp_path, *files, text=f"{os.getpid()}\n")
    assert swept(tmp_path) == (files, True)


def test_a_socket_stays_while_it_is_bound_and_its_listener_notices_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    name = f"{'b' * 16}.socket"
    monkeypatch.chdir(tmp_path)
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(name)
        listener.listen()
        listener.setblocking(False)
        assert swept(tmp_path) == ({name}, True)
        with pytest.raises(BlockingIOError):
            listener.accept()
    assert name not in swept(tmp_path)[0]


def test_nothing_is_removed_through_a_mount_or_a_link(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    files = {"shd/gone/f.pid", "vols/gone/f", "vols/old/inner/f", "gone_quota_list/", "data/x/f"}
    create(tmp_path, *files)
    (tmp_path / "rebalance").symlink_to("data")
    (tmp_path / "vols/linked").symlink_to("../data/x")
    points = [str(tmp_path / name) for name in ("shd", "vols/gone", "gone_quota_list")]
    monkeypatch.setattr(mount_table, "mount_points", lambda: points)
    assert swept(tmp_path)[0] == files | {"rebalance", "vols/linked"}
