"""glusterd's files are kept without touching those of a real glusterd."""

import os
from pathlib import Path
from types import SimpleNamespace

from gd2raft.core.kv import Event
from gd2raft.gluster import glusterd_directory
from gd2raft.gluster.glusterd_files import keeper, logs, pid_files, volume_files


def places(tmp_path: Path) -> tuple[Path, Path]:
    return tmp_path / "run" / volume_files.OWN / "v", tmp_path / "glusterd/vols/v"


def test_our_volume_files_do_not_look_like_a_glusterds(tmp_path: Path) -> None:
    own, place = places(tmp_path)
    assert volume_files.write(own, place, {"info": "status=1\n"})
    assert (place / "info").read_text() == "status=1\n"
    assert not glusterd_directory.is_in_use(tmp_path / "glusterd")
    volume_files.unlink_all(tmp_path / "glusterd")
    assert not os.path.lexists(place)


def test_a_glusterds_volume_is_left_alone_until_the_takeover_is_finished(tmp_path: Path) -> None:
    own, place = places(tmp_path)
    place.mkdir(parents=True)
    for name in ("info", "quota.conf", "v.old.vol"):
        (place / name).write_text("theirs")
    assert not volume_files.write(own, place, {"info": "ours"})
    volume_files.remove(own, place)
    assert [file.read_text() for file in place.iterdir()] == ["theirs"] * 3

    (place / "info").unlink()
    assert volume_files.write(own, place, {"info": "ours"})
    found = {file.name: file.read_text() for file in place.iterdir() if file.is_file()}
    assert found == {"info": "ours", "quota.conf": "theirs"}


def test_the_files_of_a_removed_brick_are_removed(tmp_path: Path) -> None:
    own, place = places(tmp_path)
    volume_files.write(own, place, {"info": "", "v.a.vol": "", "bricks/a": "", "bricks/b": ""})
    volume_files.write(own, place, {"info": "", "bricks/b": ""})
    assert {str(file.relative_to(own)) for file in own.rglob("*")} == {"info", "bricks", "bricks/b"}


def test_a_pool_that_outgrows_the_limit_does_not_regenerate_its_own_volumes() -> None:
    view = SimpleNamespace(
        reader=SimpleNamespace(list=lambda _: range(keeper.SMALL_POOL_VOLUMES + 1)),
        bricks_of=lambda _: SimpleNamespace(volumes={"own", "new"}),
    )
    context = SimpleNamespace(view=lambda: view, peer_id="a", has_glusterd_socket=False)
    files = keeper.GlusterdFiles(SimpleNamespace(glusterdworkdir="/w"), context, None, lambda: None)
    files._all_changed, files._peers_of = False, {"own": {"a"}, "foreign": {"b"}}

    files.on_events([Event(1, "volumes/new", b"")])
    files.on_events([Event(2, "volumes/another", b"")])
    assert files._changed == {"new", "foreign"} and not files._all_changed


def test_pid_links_are_added_corrected_and_removed(tmp_path: Path) -> None:
    names = "vols/v/a.pid", "vols/v/b.pid", "shd/v/v-shd.pid", "bitd/bitd.pid"
    kept, moved, gone, new = (f"{tmp_path}/{name}" for name in names)
    pid_files.write(tmp_path, {kept: "/1", moved: "/2", gone: "/3"})
    (tmp_path / "vols/not-a-directory").touch()

    pid_files.write(tmp_path, links := {kept: "/1", moved: "/4", new: "/5"})
    assert {str(place): os.readlink(place) for place in tmp_path.rglob("*.pid")} == links


def test_a_glusterds_log_is_kept_until_ours_is_newer(tmp_path: Path) -> None:
    own, theirs = tmp_path / "gd2raft", tmp_path / "glusterfs"
    for directory in (own, theirs):
        directory.mkdir()
        (directory / "glustershd.log").write_text(directory.name)
    (own / "gd2raft.log").write_text("daemon")
    os.utime(own / "glustershd.log", (0, 0))
    logs.link(own, "gd2raft.log", theirs)
    assert (theirs / "glustershd.log").read_text() == "glusterfs"

    os.utime(own / "glustershd.log", (2**32, 2**32))
    logs.link(own, "gd2raft.log", theirs)
    assert {file.name: file.read_text() for file in theirs.iterdir()} == {
        "glusterd.log": "daemon",
        "glustershd.log": "gd2raft",
        "glustershd.log.before-gd2raft": "glusterfs",
    }
    logs.unlink(own, theirs)
    assert [file.name for file in theirs.iterdir()] == ["glustershd.log.before-gd2raft"]


def test_one_log_directory_under_two_names_gets_no_links(tmp_path: Path) -> None:
    (tmp_path / "logs").mkdir()
    (tmp_path / "logs/gd2raft.log").touch()
    (tmp_path / "alias").symlink_to("logs")
    logs.link(tmp_path / "logs", "gd2raft.log", tmp_path / "alias")
    assert os.listdir(tmp_path / "logs") == ["gd2raft.log"]
