"""Inspects geo-replication sessions and their processes."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from bench.rig import machine
from bench.rig.pool import Pool
from bench.rig.waiting import wait_for

WAIT_S = 150.0
PRE_S, TIMED_OUT = 45, 124


def until(what: str, condition: Callable[[], object]) -> None:
    wait_for(what, lambda: bool(condition()), WAIT_S, every=1.0)


def session(site: Pool) -> dict[str, Any]:
    (found,) = json.loads(site.gd2("--json", "georep", "status").stdout)["sessions"]
    return dict(found)


def gsyncd_pids(site: Pool, kind: str, at: int = 0) -> list[int]:
    found = site.hosts[at].processes().items()
    return [pid for pid, argv in found if argv[2:3] == [kind] and "gsyncd_shim" in argv[1]]


def mount_disk(site: Pool, options: str) -> None:
    image = site.hosts[0].directory / "disk"
    if not image.exists():
        site.run("sh", "-ec", 'truncate -s 300G "$0"; mkfs.xfs -q -l size=64m "$0"', image)
    site.run("mount", "-o", options, image, machine.BRICKS)


def assert_read_only(mount: Path) -> None:
    with pytest.raises(OSError, match="Read-only"):
        (mount / "refused").write_text("x")


def stop_readers(site: Pool) -> None:
    """Stop the readers of a `glusterfind pre` that hangs, as the manual advises.

    libgfchangelog marks a history as unfinished after it has started the thread that marks it as
    finished. If that thread is faster, the reader waits forever.
    """
    for host in site.hosts:
        for pid, arguments in host.processes().items():
            if "glusterfind/changelog.py" in " ".join(arguments):
                host.run(["kill", "-KILL", str(pid)], check=False)


def glusterfind_changes(site: Pool, name: str, volume: str) -> set[str]:
    """Return the lines that `glusterfind pre` lists, or none if it hangs."""
    pre = ("glusterfind", "pre", "--regenerate-outfile", name, volume, "/run/changes")
    if (done := site.run("timeout", str(PRE_S), *pre, check=False)).returncode == TIMED_OUT:
        stop_readers(site)
        return set()
    assert done.returncode == 0, done
    return set(map(str.strip, site.hosts[0].path("/run/changes").read_text().splitlines()))
