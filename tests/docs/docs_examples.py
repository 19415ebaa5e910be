"""Runs the examples of the task pages on real servers, and compares their output with the pages.

The servers are called node1, node2 and so on, and use the default paths. They share the root file
system, so /bricks stands for the private directory machine.BRICKS.
"""

import contextlib
import re
import shlex
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from docs_console import ROOT, Step, blocks
from docs_shell import alike

from bench.rig import machine
from bench.rig.namespaces import Host, Rig
from bench.rig.pool import GD2RAFT, Pool

PAGES = ROOT / "docs" / "operate"
QUESTION = "Continue? (y/n) "
GD2 = """
from gd2cli.main import main
from gd2cli.output import progress
progress.LINE_EVERY_S = float("inf")
raise SystemExit(main())
"""
"""A terminal erases its progress bar, so the lines that replace the bar in a pipe are left out."""
LOOK_S = 90.0
ONLY_LOOKS = re.compile(r"gd2 (status|health|\S+ status|peer ok-to-stop|volume heal \S+ info)")
"""Commands that a person would repeat until the pool has reacted. All others run once."""
MASKS = {
    r"\b\d{4}[-.]\d\d[-.]\d\d": "DATE",
    r"\d\d:\d\d(:\d\d)?|(?<=DATE-)[\d.]+": "TIME",
    r"\b\d+\.\d+\.\d+\b": "VERSION",
    r"\b[\d.]+ ([KMGT]i)?B\b": "SIZE",
    r"\b\d+ (ms|s|min)( \d+ s)?\b": "DURATION",
    r"\b\d+%": "SHARE",
}
"""What differs from run to run in any output. Counts are compared unless a test masks them."""


def on_page(text: str) -> str:
    return text.replace(machine.BRICKS, "/bricks")


def on_server(text: str) -> str:
    return text.replace("/bricks", machine.BRICKS)


def examples_of(page: Path) -> list[tuple[Step, ...]]:
    """Return the page's blocks that show any output."""
    return [block.steps for block in blocks(page) if any(step.output for step in block.steps)]


class Site:
    """One pool. Its methods name a server by its number, which begins at 1."""

    def __init__(self, pool: Pool) -> None:
        self.pool = pool

    def run(self, script: str, node: int = 1) -> str:
        """Run a shell script that must succeed, and return its output."""
        return on_page(self.pool.run("bash", "-ec", _with_gd2(script), at=node - 1).stdout)

    def add_disk(self, mount_point: str, *nodes: int, size: str = "100G") -> None:
        """Mount a new, sparse disk with XFS on each of the servers."""
        for node in nodes:
            self.run(
                f"image=$(mktemp -p {self.pool.hosts[node - 1].directory}); "
                f"truncate -s {size} $image; mkfs.xfs -q -l size=64m $image; "
                f"mount --mkdir -o loop,noatime,wsync $image {mount_point}",
                node,
            )

    def create_volume(self, name: str = "data", disk_size: str = "100G") -> Path:
        """Start a volume with a brick on a new disk of each peer, and return a client's mount."""
        nodes = range(1, len(self.pool.peers) + 1)
        self.add_disk("/bricks/b1", *nodes, size=disk_size)
        bricks = " ".join(f"{peer.name}:/bricks/b1/{name}" for peer in self.pool.peers)
        replica = f"replica {len(nodes)}" if len(nodes) > 1 else ""
        self.run(f"gd2 volume create {name} {replica} {bricks}; gd2 volume start {name}")
        return self.pool.mount(name)

    def type(self, command: str) -> tuple[str, ...]:
        """Return what a command shows on the first server, where a question is answered with y."""
        done = self.pool.run("bash", "-c", _with_gd2(f"yes | {command} 2>&1"), check=False)
        return tuple(on_page(done.stdout).replace(QUESTION, f"{QUESTION}y\n").splitlines())


def _with_gd2(script: str) -> str:
    return f'gd2() {{ {shlex.join([sys.executable, "-c", GD2])} "$@"; }}; {on_server(script)}'


class Page:
    """The examples of one page, which a test runs in their order."""

    def __init__(self, name: str, site: Site) -> None:
        self.name = name
        self.site = site
        self.remaining = examples_of(PAGES / name)

    def next_example(self, masks: dict[str, str] | None = None) -> None:
        """Run the next block. `masks` maps further patterns that may differ to placeholders."""
        for step in self.remaining.pop(0):
            self._compare(step, MASKS | (masks or {}))

    def _compare(self, step: Step, masks: dict[str, str]) -> None:
        deadline = time.monotonic() + (LOOK_S if ONLY_LOOKS.match(step.command) else 0.0)
        while True:
            output = self.site.type(step.command)
            if _normalized(output, masks) == _normalized(step.output, masks):
                return
            assert time.monotonic() < deadline, "\n".join(
                [f"{self.name}: {step.command}", *step.output, "--- but it prints:", *output]
            )
            time.sleep(1.0)  # This is a user's pause before trying again.


def _normalized(lines: tuple[str, ...], masks: dict[str, str]) -> list[str]:
    """Return the output as one line, because a longer number can move a line break."""
    one_line = " ".join(" ".join(lines).split())
    return alike((one_line,), masks)


@contextlib.contextmanager
def page(name: str, site: Site) -> Iterator[Page]:
    """Yield a page, and require that all of its examples are run."""
    examples = Page(name, site)
    yield examples
    assert not examples.remaining, f"{name} shows output that the test has not compared"


@contextlib.contextmanager
def sites(*sizes: int, spare: int = 0) -> Iterator[list[Site]]:
    """Start one pool of each size. The first also gets `spare` servers that have not joined it."""
    counts = [sizes[0] + spare, *sizes[1:]]
    with Rig(sum(counts) + 1) as rig:
        *servers, client = rig.hosts
        _rename(rig.hosts)
        free = iter(servers)
        pools = [Pool(GD2RAFT, [next(free) for _ in range(n)], client, rig) for n in counts]
        for pool in pools:
            for at, host in enumerate(pool.hosts):
                machine.furnish(host)
                pool.start_daemon(at)
        for pool, size in zip(pools, sizes, strict=True):
            pool.assemble(size)
        yield [Site(pool) for pool in pools]


def _rename(hosts: list[Host]) -> None:
    for host in hosts:
        host.name = f"node{host.number}"
        host.run(["hostname", host.name])
        names = host.directory / "hosts"
        names.write_text(names.read_text().replace(" peer", " node"))
