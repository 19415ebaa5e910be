"""Two workers can change the same name at once without damaging the secondary."""

import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from kit.georep import WAIT_S, mount_disk

from bench.georep.sessions import catch_up, with_token
from bench.rig import machine
from bench.rig.pool import GD2RAFT, Pool, pools
from gd2raft.brick.tree import gfid_of
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.features.georep.programs.mount_options import GSYNCD_PID

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

FILES = 500


def mount_as_worker(site: Pool, name: str) -> Path:
    (target := site.client.directory / name).mkdir()
    volume = ("--volfile-server", site.hosts[0].name, "--volfile-id", "w")
    site.client.run(["glusterfs", *volume, f"--client-pid={GSYNCD_PID}", target])
    return site.client.path(str(target))


def test_a_distribute_secondary_applies_one_deletion_at_a_time() -> None:
    with pools(GD2RAFT) as (secondary,):
        mount_disk(secondary, "loop,wsync")
        secondary.volume("w")
        secondary.gluster("volume", "set", "w", "performance.enable-least-priority", "off")
        secondary.gd2("georep", "invite", "w")
        mounts = [mount_as_worker(secondary, name) for name in ("one", "two")]
        for number in range(FILES):
            (kept := mounts[0] / f"kept{number}").write_text("data")
            (mounts[0] / f"gone{number}").hardlink_to(kept)
        together = threading.Barrier(len(mounts), timeout=60)

        def delete(mount: Path) -> None:
            for number in range(FILES):
                (mount / f"gone{number}").lstat()
                together.wait()
                with contextlib.suppress(FileNotFoundError):
                    (mount / f"gone{number}").unlink()

        with ThreadPoolExecutor() as threads:
            list(threads.map(delete, mounts))
        found = {file.name: file.read_text() for file in secondary.mount("w").iterdir()}
        assert found == {f"kept{number}": "data" for number in range(FILES)}


def test_a_file_that_has_lost_its_link_file_on_the_secondary_is_still_replaced() -> None:
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        primary.volume("v")
        host, paths = secondary.hosts[0], [f"{machine.BRICKS}/w{number}" for number in range(3)]
        secondary.gluster("volume", "create", "w", *(f"{host.name}:{p}" for p in paths), "force")
        secondary.gluster("volume", "start", "w")
        with_token(primary, secondary, "v", "w")
        (directory := primary.mount("v") / "d").mkdir()
        names = [f"file{number}" for number in range(10)]
        catch_up(primary, "v", WAIT_S)

        def replace_all(text: str) -> None:
            for name in names:
                (directory / f"{name}.lock").write_text(text)
                (directory / f"{name}.lock").rename(directory / name)
            catch_up(primary, "v", WAIT_S)

        replace_all("old")
        primary.gd2("georep", "stop", "v")
        copies = (file for path in paths for file in host.path(f"{path}/d").iterdir())
        links = [file for file in copies if not file.stat().st_size]
        assert links
        for link in links:
            (link.parents[1] / handle_of(gfid_of(bytes(link)))).unlink()
            link.unlink()
        primary.gd2("georep", "start", "v")
        replace_all("new")
        files = sorted((secondary.mount("w") / "d").iterdir())
        assert [(file.name, file.read_text()) for file in files] == [(n, "new") for n in names]
