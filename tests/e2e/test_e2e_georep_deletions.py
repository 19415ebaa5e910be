"""Two workers can delete the same name at once without damaging the file's other names."""

from __future__ import annotations

import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from kit.georep import mount_disk

from bench.georep.sites import GD2RAFT, Site, sites
from gd2raft.features.georep.programs.mount_options import GSYNCD_PID

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

FILES = 500


def mount_as_worker(site: Site, name: str) -> Path:
    (target := site.client.directory / name).mkdir()
    volume = ("--volfile-server", site.hosts[0].name, "--volfile-id", "w")
    site.client.run(["glusterfs", *volume, f"--client-pid={GSYNCD_PID}", target])
    return site.client.path(str(target))


def test_a_distribute_secondary_applies_one_deletion_at_a_time() -> None:
    with sites(GD2RAFT) as (secondary,):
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
