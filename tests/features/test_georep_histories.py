"""Geo-replication's programs fit the installed gsyncd, and random histories end with equal sites."""

import json
import logging
import shutil
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from georep_workers_kit import History, Sites, two_sites
from searches import LONG, draws

from gd2raft.features.georep import tools

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning:primary")


@pytest.fixture
def sites(tmp_path: Path) -> Iterator[Sites]:
    with two_sites(tmp_path) as made:
        yield made


ADJUST = """
import importlib, os, socket, sys
mode, directory, *sys.path[:0] = sys.argv[1:]
sys.argv = ["gsyncd", mode, "-c", f"{directory}/conf", "--local-path", directory]
sys.argv += ["--resource-remote", "secondary"]
os.environ.update(GD2_GENERATION="1", GD2_RECEIVER="1")
os.environ["GD2_SUPERVISOR"] = str(socket.socketpair()[0].detach())
from programs import patches, session_files
session_files.use_private_directory = lambda: None  # It needs root.
patches.adjust_everywhere()
importlib.import_module(f"programs.as_{mode}").adjust()
print("adjusted")
patches.wrap("repce.send", print)
"""


@pytest.mark.usefixtures("sites")
@pytest.mark.parametrize("program", sorted(path.stem for path in tools.PROGRAMS.glob("as_*.py")))
def test_no_process_wraps_a_name_of_gsyncd_twice(tmp_path: Path, program: str) -> None:
    launch = {"generation": "1", "pid_file": str(tmp_path / "pid"), "sockets": {str(tmp_path): ""}}
    launch |= {"rollover_s": 3, "xattr_prefix": "user.s", "invited": True, "position": None}
    (tmp_path / "launch.json").write_text(json.dumps(launch))
    arguments = [program.removeprefix("as_"), tmp_path, tools.syncdaemon(), tools.PROGRAMS.parent]
    done = subprocess.run(
        [tools.PYTHON, "-Bc", ADJUST, *arguments], capture_output=True, text=True, check=False
    )
    assert done.stdout == "adjusted\n", done.stderr
    assert "repce.send is replaced twice" in done.stderr


@pytest.mark.parametrize(("method", "count"), [("rsync", 1000), ("tarssh", 100)])
def test_both_trees_end_equal_however_two_workers_are_interleaved(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, method: str, count: int
) -> None:
    caplog.set_level(logging.CRITICAL)
    first = draws().randrange(1 << 32) if LONG else 0
    with two_sites(tmp_path, sync_method=method) as sites, ThreadPoolExecutor(2) as threads:
        for seed in range(first, first + count):
            (history := History(sites, seed)).run(threads)
            here, there = (
                sites.tree(site, *history.directories) for site in (sites.primary, sites.secondary)
            )
            assert there == here, "\n".join([f"history {seed}:", *history.told])
        assert [worker.skipped() for worker in sites.workers] == ["", ""]


@pytest.mark.skipif(
    not (tools.syncdaemon() / "gsyncd.py").exists(), reason="GlusterFS's gsyncd is not installed"
)
def test_no_file_stays_empty_with_a_gsyncd_that_sends_data_once_in_a_batch(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    """The copy of the installed gsyncd gets the rule of GlusterFS 11.2."""
    caplog.set_level(logging.CRITICAL)
    program = shutil.copytree(tools.syncdaemon(), tmp_path / "syncdaemon") / "primary.py"
    before, mark, after = program.read_text().rpartition("        # sync data\n")
    assert mark
    program.write_text(f"{before}        datas -= self.datas_in_batch\n{after}")
    with two_sites(tmp_path, program.parent) as sites, ThreadPoolExecutor(2) as threads:
        for seed in range(200):
            (history := History(sites, seed)).run(threads)
            here, there = (
                sites.tree(site, *history.directories) for site in (sites.primary, sites.secondary)
            )
            assert there == here, "\n".join([f"history {seed}:", *history.told])
