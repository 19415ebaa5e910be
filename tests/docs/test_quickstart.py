"""The quickstart's commands, run in order on this machine, print what the page shows."""

import re
import shutil
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest
from docs_console import ROOT, Step, blocks
from docs_shell import Output, Shell, alike

from bench import clean, demo

pytestmark = pytest.mark.real

PAGE = ROOT / "docs" / "quickstart.md"
DIRECTORY, NET = "/tmp/gd2-tour", "127.77.0."
STEPS = [step for block in blocks(PAGE) for step in block.steps]
ONLY_LOOKS = re.compile(
    r"^(gd2 (--\S+ \S+ )*(peer list|volume (status|get)|health)|cat |for i in 1 2 3; do gd2 )"
)
"""Commands that a person would retry after a second, as the test does. All others run once."""
LOOK_S = 45.0
STATUS = "gd2 volume status tour"
MASKS = {
    r"^Plan \w+:": "Plan ID:",
    r" +\d+ +Y +\d+$": " PORT Y PID",
    r" +N/A +Y +\d+$": " N/A Y PID",
}


@pytest.fixture
def directory() -> Iterator[Path]:
    """A replacement for /tmp/gd2-tour, so that the user's own tour is left alone.

    The path is short because it contains sockets.
    """
    made = Path(tempfile.mkdtemp(prefix="gd2-tour-"))
    yield made
    clean.end_all(made)
    shutil.rmtree(made, ignore_errors=True)


@pytest.fixture
def shell(directory: Path) -> Iterator[Shell]:
    typed = Shell(ROOT)
    yield typed
    typed.close()


def same(step: Step, output: Output) -> bool:
    """Compare two outputs. Peer rows are sorted by random ids, so their order is ignored."""
    wanted, got = alike(step.output, MASKS), alike(output.lines, MASKS)
    return sorted(wanted) == sorted(got) if "peer list" in step.command else wanted == got


def look(shell: Shell, step: Step) -> Output:
    deadline = time.monotonic() + LOOK_S
    while True:
        output = shell.run(step.command)
        if same(step, output) or time.monotonic() > deadline or not ONLY_LOOKS.match(step.command):
            return output
        time.sleep(1.0)  # a user's pause before trying again


def test_every_command_of_the_tour_prints_what_the_page_shows(
    shell: Shell, directory: Path
) -> None:
    net = f"127.{demo.free_net(3)}.0."
    statuses = []
    for step in STEPS:
        here = Step(
            moved(step.command, directory, net),
            tuple(moved(line, directory, net) for line in step.output),
        )
        output = look(shell, here)
        assert output.code == 0, f"$ {here.command}\nexit {output.code}: {'; '.join(output.lines)}"
        assert same(here, output), "\n".join(
            [f"$ {here.command}", "should print", *here.output, "but prints", *output.lines]
        )
        if here.command == STATUS:
            assert not [line for line in sockets_of(directory) if "/run/glusterd.socket" in line]
            statuses.append(output.lines)
    assert len(statuses) == 2
    assert statuses[0] == statuses[1], (
        "the bricks should have gone on as the same processes, on the same ports"
    )
    assert not clean.processes_of(directory), "the tour leaves processes behind"
    assert not directory.exists(), "the tour leaves its directory behind"


def sockets_of(directory: Path) -> list[str]:
    """Return the paths of the Unix sockets of the tour's daemons."""
    daemons = [psutil.Process(int(file.read_text())) for file in directory.glob("*/pid")]
    return [str(each.laddr) for daemon in daemons for each in daemon.net_connections("unix")]


def moved(text: str, directory: Path, net: str) -> str:
    """Replace the page's directory and addresses with those of the test."""
    return text.replace(DIRECTORY, str(directory)).replace(NET, net)


@pytest.mark.fast
def test_the_quickstart_has_commands() -> None:
    assert len(STEPS) > 20
    assert sum("gd2 " in step.command for step in STEPS) > 10
