"""The task pages show what their commands really print.

Each test causes the situation that a page describes, and runs the page's examples in their order.
"""

import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from docs_console import blocks
from docs_examples import PAGES, Site, examples_of, on_server, page, sites

from bench.rig import machine
from bench.rig.waiting import until

MIB = 1 << 20
ROLES = {r"\b(leader|voter|follower)\b": "ROLE"}
NUMBERS = {r"\b\d+\b": "N"}
MOVES = {r"(node\d) \d+ SIZE \d+": r"\1 MOVED"}
"""The peers share the files by their random ids."""


@pytest.fixture
def site() -> Iterator[Site]:
    with sites(3) as (three,):
        yield three


def write_reports(mount: Path, count: int, size: int) -> dict[str, bytes]:
    (mount / "reports").mkdir()
    files = {f"reports/{number}.pdf": os.urandom(size) for number in range(1, count + 1)}
    for name, contents in files.items():
        (mount / name).write_bytes(contents)
    return files


@contextlib.contextmanager
def slow_link(site: Site, node: int) -> Iterator[None]:
    """Limit what a server receives, so that its heal lasts long enough to be seen."""

    def tc(verb: str, *words: str) -> None:
        with site.pool.rig.switch_network():
            subprocess.run(["tc", "qdisc", verb, "dev", f"p{node}", "root", *words], check=True)

    tc("add", "tbf", "rate", "10mbit", "burst", "32kb", "latency", "50ms")
    yield
    tc("del")


@pytest.mark.real
@pytest.mark.timeout(400)
def test_a_dead_disk_is_replaced(site: Site) -> None:
    files = write_reports(site.create_volume(), 100, MIB)
    site.run("xfs_io -x -c shutdown /bricks/b1", node=2)
    with page("replace.md", site) as replace:
        # The reason changes when the brick's process exits.
        replace.next_example(
            {r"its disk has failed|cannot read the brick's disk: \S+ error": "WHY"}
        )
        site.run("umount --lazy /bricks/b1", node=2)
        site.add_disk("/bricks/b2", 2)
        with slow_link(site, 2):
            replace.next_example()
            replace.next_example({r"\d+ of": "N of"})
        replace.next_example()
    new_brick = site.pool.hosts[1].path(on_server("/bricks/b2/data"))
    assert {name: (new_brick / name).read_bytes() for name in files} == files


@pytest.mark.real
@pytest.mark.timeout(400)
def test_a_dead_disk_is_replaced_at_the_same_path(site: Site) -> None:
    files = write_reports(site.create_volume(), 5, 1000)
    site.run("xfs_io -x -c shutdown /bricks/b1", node=2)
    until(lambda: "DISK_FAILED" in site.run("gd2 health"), "health reports the disk", every=1.0)
    site.run("umount --lazy /bricks/b1", node=2)
    site.add_disk("/bricks/b1", 2)
    for step in blocks(PAGES / "replace.md", "### Variations")[0].steps:
        site.run(f"yes | {step.command}")
    site.run("gd2 volume heal data --wait; gd2 health --check")
    new_brick = site.pool.hosts[1].path(on_server("/bricks/b1/data"))
    assert {name: (new_brick / name).read_bytes() for name in files} == files


@pytest.mark.real
@pytest.mark.timeout(400)
def test_a_volume_grows_and_shrinks(site: Site) -> None:
    mount = site.create_volume(disk_size="320M")
    files = write_reports(mount, 40, 5 * MIB)
    with page("grow-and-shrink.md", site) as grow:
        grow.next_example()
        site.add_disk("/bricks/b2", 1, 2, 3, size="640M")
        grow.next_example()
        grow.next_example(MOVES)
        grow.next_example(MOVES)
    assert {name: (mount / name).read_bytes() for name in files} == files


@pytest.mark.real
@pytest.mark.timeout(400)
def test_a_stopped_brick_is_reported_guarded_and_healed(site: Site) -> None:
    mount = site.create_volume()
    with (
        page("monitoring.md", site) as monitoring,
        page("heal.md", site) as heal,
        page("maintenance.md", site) as maintenance,
    ):
        monitoring.next_example(ROLES)
        site.run("kill $(cat /run/gluster/vols/data/*.pid)", node=2)
        site.run("while gd2 health --check; do sleep 0.5; done")
        write_reports(mount, 2, 1000)
        monitoring.next_example({r"from node[13]": "from PEER"})  # Random ids order these.
        monitoring.next_example(NUMBERS)
        monitoring.next_example(ROLES | NUMBERS | {r"node\d": "PEER"})
        maintenance.next_example()
        heal.next_example()
        heal.next_example()
        maintenance.next_example()


@pytest.mark.real
@pytest.mark.timeout(400)
def test_a_damaged_copy_is_found_repaired_and_kept(site: Site) -> None:
    files = write_reports(site.create_volume(), 20, 50_000)
    site.run("gd2 volume heal data --wait")
    site.run("echo rotten | dd of=/bricks/b1/data/reports/7.pdf conv=notrunc", node=2)
    with page("check.md", site) as check, page("kept.md", site) as kept:
        check.next_example()
        check.next_example()
        kept.next_example({r"\b[0-9a-f]{12}\b": "ID"})
    copy = site.pool.hosts[1].path(on_server("/bricks/b1/data/reports/7.pdf"))
    assert copy.read_bytes() == files["reports/7.pdf"]


@pytest.mark.real
@pytest.mark.timeout(400)
def test_a_server_is_drained() -> None:
    with sites(3, spare=1) as (site,), page("drain.md", site) as drain:
        write_reports(site.create_volume(), 20, 50_000)
        site.add_disk("/bricks/b1", 4)
        site.pool.until_answers(3)
        site.run("gd2 peer probe node4")
        drain.next_example()


@pytest.mark.real
@pytest.mark.timeout(400)
def test_snapshots_are_listed() -> None:
    with sites(1) as (site,), page("snapshots.md", site) as snapshots:
        site.add_disk("/bricks/devices", 1)
        site.run("gd2 device add node1 /bricks/devices provisioner loop")
        site.run("gd2 volume create gv0 size 1GiB; gd2 volume start gv0")
        site.run("gd2 snapshot create before-upgrade gv0 no-timestamp")
        site.run("gd2 snapshot activate before-upgrade")
        snapshots.next_example()


class Team(Site):
    """Types the commands of the team's page. With a `secret` file, Ann does so on the client."""

    ADDRESS = "192.0.2.21"
    SNAPSHOT = snapshot = "alpha-auto_GMT-2027.01.09-00.00.00"
    secret = ""

    def type(self, command: str) -> tuple[str, ...]:
        client = self.pool.client
        command = command.replace(self.ADDRESS, client.address)
        command = command.replace(self.SNAPSHOT, self.snapshot)
        if self.secret:
            login = f"--endpoints https://node2:24007 --insecure --user ann --secret {self.secret}"
            command = re.sub("^gd2", f"{Path(sys.executable).with_name('gd2')} {login}", command)
            command = command.replace("/mnt/", f"{client.directory}/node1-")
            done = client.run(["bash", "-c", f"{command} 2>&1"], check=False)
            lines = tuple(done.stdout.splitlines())
        else:
            lines = super().type(command)
        return tuple(line.replace(client.address, self.ADDRESS) for line in lines)


@pytest.mark.real
@pytest.mark.timeout(400)
def test_a_team_gets_a_volume_and_its_files_back(site: Site) -> None:
    team = Team(site.pool)
    site.add_disk("/bricks/devices", 1, 2, 3, size="20G")
    site.run("for n in 1 2 3; do gd2 device add node$n /bricks/devices provisioner loop; done")

    def usage() -> dict:
        return json.loads(site.run("gd2 usage alpha --json"))[0]

    with page("teams.md", team) as teams:
        teams.next_example({r"node\d:node\d node\d": "SERVERS"})
        mount = site.pool.mount("alpha")
        assert (mount.stat().st_uid, mount.stat().st_gid) == (2001, 2001)
        files = write_reports(mount, 5, 10 * MIB)
        team.snapshot = json.loads(site.run("gd2 snapshot create alpha-auto alpha --json"))["name"]
        shutil.rmtree(mount / "reports")
        tolerance = 0.02 * usage()["size"]["capacity"]
        until(lambda: abs(usage()["held-by-snapshots"] - 50 * MIB) < tolerance, "it is held")

        team.secret = site.run("gd2 user add ann role operator volume alpha").strip()
        teams.next_example({r"as node\d": "as PEER"})
        team.secret = ""
        assert {name: (mount / name).read_bytes() for name in files} == files

        teams.next_example()
        shown, real = usage()["size"], os.statvfs(mount)
        assert abs(shown["capacity"] - real.f_blocks * real.f_frsize) < tolerance
        assert abs(shown["free"] - real.f_bavail * real.f_frsize) < tolerance
        status = site.run("gd2 status")
        assert "Snapshots hold" in status and "allocated to bricks" in status, status

        teams.next_example()
        assert os.statvfs(mount).f_blocks > 2 * real.f_blocks
        site.add_disk("/bricks/ssd", 1, 2, 3, size="20G")
        for n in (1, 2, 3):
            site.run(f"gd2 device add node{n} /bricks/ssd provisioner loop tags tier=ssd")
        (move,) = (b.steps[0] for b in blocks(PAGES / "teams.md") if b.mark == "move")
        site.run(move.command)
        assert site.run("ls /bricks/ssd").count(".img") == 1
        assert {name: (mount / name).read_bytes() for name in files} == files
        teams.next_example()


@pytest.mark.real
@pytest.mark.timeout(400)
def test_a_second_site_is_up_to_date() -> None:
    with sites(3, 1) as (primary, secondary), page("geo-replication.md", primary) as georep:
        machine.start_sshd(secondary.pool.hosts[0])
        primary.create_volume()
        secondary.create_volume("backup")
        primary.run(f"gd2 georep create data {secondary.run('gd2 georep invite backup')}")
        georep.next_example(
            {r"Active live|Passive -": "STATUS"}
        )  # Any brick can be the active one.
        assert primary.run("gd2 georep status").count("Active") == 1


@pytest.mark.fast
def test_every_task_page_that_shows_output_is_compared() -> None:
    compared = set(re.findall(r'page\("(\S+\.md)"', Path(__file__).read_text()))
    assert {path.name for path in PAGES.glob("*.md") if examples_of(path)} == compared
