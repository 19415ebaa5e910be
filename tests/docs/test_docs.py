"""The manual is accurate.

Its reference matches the program, its links resolve, its commands parse, and the marked commands
run.
"""

import contextlib
import itertools
import re
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from docs_console import ROOT, Block, blocks, steps
from docs_shell import BIN, COMMAND_S, Output, Shell
from kit.pool import Pool, open_pool

from bench.integrity.operations import OPERATIONS
from bench.rig.rest import CLIENT_PORT
from gd2cli import main
from gd2cli.tree import WordsCommand

DOCS = ROOT / "docs"
PAGES = [
    ROOT / "README.md",
    DOCS / "quickstart.md",
    DOCS / "install.md",
    DOCS / "install-bundle.md",
    DOCS / "reporting.md",
    DOCS / "support.md",
    DOCS / "deploy" / "README.md",
    *sorted(DOCS.glob("operate/*.md")),
    *sorted(DOCS.glob("reference/details/*.md")),
]
LINKED = [*ROOT.glob("*.md"), *ROOT.glob("bench/**/*.md"), *DOCS.rglob("*.md")]
RUN = (
    "pool",
    "pool-file",
    "volumes",
    "troubleshooting",
    "devices",
    "options",
    "backup",
)
"""Pages of docs/operate whose marked commands are run, in this order, in one pool."""
PEERS = 3
INLINE = re.compile(r"`(gd2 [^`]*)`")


@pytest.mark.fast
def test_the_reference_matches_the_generated_one() -> None:
    generate = DOCS / "reference" / "generate.py"
    output = subprocess.run([sys.executable, generate, "--check"], capture_output=True, text=True)
    assert output.returncode == 0, output.stdout + output.stderr


@pytest.mark.fast
def test_every_error_code_is_explained() -> None:
    page = (DOCS / "reference" / "errors.md").read_text()
    unexplained = re.findall(r"^\| `(\S+)` \| +\|$", page, re.M)
    assert unexplained == [], "add them to MEANINGS in docs/reference/error_codes.py"


def gd2_lines(path: Path) -> list[str]:
    """Find every `gd2 ...` that a reader may type: in blocks, after `do`, and in the text."""
    typed = [
        line
        for block in blocks(path)
        for step in block.steps
        for line in re.split(r"[\n;]| & | \| (?=grep|tail)", step.command)
    ]
    found = [line.strip().removeprefix("do ") for line in typed]
    found += [command for command in INLINE.findall(path.read_text()) if " " in command.strip()]
    found = [part for line in found for part in re.split(r" \| ssh \S+ ", line)]
    return sorted({line for line in found if line.startswith("gd2 ") and line != "gd2 --version"})


@pytest.mark.fast
@pytest.mark.parametrize("line", sorted({line for page in PAGES for line in gd2_lines(page)}))
def test_every_command_in_the_docs_parses(line: str, monkeypatch: pytest.MonkeyPatch) -> None:
    ran = []
    monkeypatch.setattr(
        WordsCommand, "run", lambda command, context, words: ran.append(command.what)
    )
    assert main.main(shlex.split(line)[1:]) == 0
    assert len(ran) == 1


@pytest.mark.fast
@pytest.mark.parametrize("path", LINKED, ids=lambda path: path.name)
def test_every_link_between_our_docs_resolves(path: Path) -> None:
    targets = re.findall(r"\]\((?!https?:)([^)#]+)", path.read_text())
    assert [target for target in targets if not (path.parent / target).exists()] == []


@pytest.mark.fast
def test_every_link_to_a_heading_resolves() -> None:
    def anchors(page: Path) -> set[str]:
        headings = re.findall(r"^#+ (.*)", page.read_text(), re.M)
        return {re.sub(r"[^\w\- ]", "", text.lower()).replace(" ", "-") for text in headings}

    broken = [
        f"{page.name}: {target}#{anchor}"
        for page in LINKED
        for target, anchor in re.findall(r"\]\((?!https?:)([^)#]*)#([^)]+)\)", page.read_text())
        if anchor not in anchors(page.parent / target if target else page)
    ]
    assert broken == []


@pytest.mark.fast
def test_the_evidence_for_the_guarantees_names_every_row_of_the_integrity_benchmark() -> None:
    page = (DOCS / "benchmarks.md").read_text()
    assert [name for name in OPERATIONS if f"`{name}`" not in page] == []


# run


@pytest.fixture
def pool() -> Iterator[Pool]:
    """Three fresh daemons. Their directory has a short path, because it contains sockets."""
    with (
        tempfile.TemporaryDirectory(prefix="gd2-guide-") as directory,
        open_pool(PEERS, Path(directory), "loopback") as made,
    ):
        for peer, name in itertools.product(made.peers, ("b1", "b2", "devices")):
            peer.brick_directory(name).mkdir()
        yield made.start()


def on_this_machine(command: str, pool: Pool) -> str:
    """Replace nodeN with an address and its /bricks with a directory.

    The test's bricks may be on the root file system or in memory.
    """
    for number, peer in enumerate(pool.peers, 1):
        command = re.sub(rf"(?<=node{number}[: ])/bricks/", f"{peer.bricks}/", command)
        command = re.sub(rf"\bnode{number}\b", peer.address, command)
    command = re.sub(r"^(gd2 volume replace-brick .* commit)$", r"\1 force", command)
    command = command.replace(" /backup/", f" {pool[0].directory}/")
    return (
        f"{command} --allow-root-dir accept-power-cut"
        if re.match("gd2 volume (create|add-brick) (?!.*--size)", command)
        else command
    )


def runnable() -> list[Block]:
    pages = [DOCS / "operate" / f"{name}.md" for name in RUN]
    return [block for page in pages for block in blocks(page) if block.mark == "run"]


@pytest.mark.real
def test_the_marked_commands_work_in_order(pool: Pool, monkeypatch: pytest.MonkeyPatch) -> None:
    """A `gd2` command that needs no shell is forked (kit/forked.py).

    The quickstart test executes each.
    """
    first = pool[0]
    monkeypatch.chdir(first.directory)
    monkeypatch.setenv("GD2_ENDPOINTS", f"http://{first.address}:{CLIENT_PORT}")
    monkeypatch.setenv("GD2_AUTH_SECRET", (first.state / "auth").read_text().strip())
    monkeypatch.setenv("NO_COLOR", "1")
    with contextlib.closing(Shell(first.directory)) as shell:
        for step in (step for block in runnable() for step in block.steps):
            command = on_this_machine(step.command, pool)
            if re.fullmatch(r"gd2 [\w .,:/=%-]*", command):
                done = first.machine.run([BIN / "gd2", *command.split()[1:]], COMMAND_S)
                output = Output(done.returncode, tuple((done.stdout + done.stderr).splitlines()))
            else:
                output = shell.run(command)
            assert output.code == 0, "\n".join([f"# {command}", *output.lines])
            assert output.lines or "list" in command or " > " in command


@pytest.mark.fast
def test_some_commands_are_marked_to_be_run() -> None:
    commands = [step.command for block in runnable() for step in block.steps]
    assert sum("volume create" in c for c in commands) >= 6
    assert steps("# a\nb\n# c <<E\n> d\n> E\n") == (("a", ("b",)), ("c <<E\nd\nE", ()))
