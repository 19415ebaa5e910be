"""gd2 subcommands from other packages. A broken package is named, without a traceback."""

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from cli_kit import DEADLINE_S, Cli, Peer, Result, gd2_process, volume_info

HEAD = """
import click
from gd2cli.problems import Problem
from gd2cli.spec import Spec
from gd2cli.words import Grammar, WordError
"""
SPEC = "\nNOTE = Spec(Grammar('VOLUME', names=('VOLUME',)), 'Note a volume.', note)\n"


class Package:
    """A directory with an installed package `gd2-note`, which provides `gd2 volume note`."""

    def __init__(self, directory: Path, peer: Peer, gd2: Cli) -> None:
        self.directory = directory
        self.peer = peer
        self._gd2 = gd2
        info = directory / "gd2_note-1.0.dist-info"
        info.mkdir(parents=True)
        (info / "METADATA").write_text("Metadata-Version: 2.1\nName: gd2-note\nVersion: 1.0\n")
        (info / "entry_points.txt").write_text("[gd2cli.commands]\nvolume.note = gd2_note:NOTE\n")

    def brings(self, source: str) -> None:
        (self.directory / "gd2_note.py").write_text(HEAD + source)

    def does(self, *lines: str) -> None:
        self.brings("\n    ".join(("def note(session, words):", *lines)) + SPEC)

    def run(self, *words: str) -> Result:
        return self._gd2(*words, peers=self.peer)

    def run_process(self, *words: str, stdout: int = subprocess.PIPE) -> Result:
        environment = {"PYTHONPATH": str(self.directory)}
        with gd2_process(
            "--endpoints", self.peer.url, *words, env=environment, stdout=stdout
        ) as process:
            out, err = process.communicate(timeout=DEADLINE_S)
        return Result(process.returncode, out, err)


@pytest.fixture
def package(
    tmp_path: Path, peer: Peer, gd2: Cli, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Package]:
    peer.answers["GET /v1/volumes/v1"] = (200, volume_info())
    monkeypatch.syspath_prepend(tmp_path)
    yield Package(tmp_path, peer, gd2)
    sys.modules.pop("gd2_note", None)


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("raise ValueError('boom')", "ValueError: boom"),
        ("{}['name']", "KeyError: 'name'"),
        (
            "open('/nonexistent')",
            "FileNotFoundError: [Errno 2] No such file or directory: '/nonexistent'",
        ),
        (
            "raise ConnectionRefusedError(111, 'Connection refused')",
            "ConnectionRefusedError: [Errno 111] Connection refused",
        ),
        (
            "session.show(session.get('volumes', 'v1'), lambda volume: str(1 / 0))",
            "ZeroDivisionError: division by zero",
        ),
        ("raise RuntimeError('two\\nlines')", "RuntimeError: two lines"),
    ],
)
def test_an_exception_is_reported_in_one_line_that_names_the_package_and_command(
    package: Package, line: str, expected: str
) -> None:
    package.does(line)
    result = package.run("volume", "note", "v1")
    head, *rest = result.err.splitlines()
    assert (result.code, result.out) == (1, "")
    assert head == f"gd2: volume note: package gd2-note failed: {expected}"
    assert rest[0] == f"  where: {package.directory / 'gd2_note.py'}, line 7"
    assert "what to do" in rest[1]
    assert len(rest) == 2


def test_a_response_that_the_package_cannot_display_is_reported_with_its_name(
    package: Package,
) -> None:
    package.does("session.show(session.get('volumes', 'v1'), lambda volume: volume['nme'])")
    result = package.run("volume", "note", "v1")
    assert result.code == 1
    assert result.err.splitlines()[:3] == [
        "gd2: volume note: the answer has an unexpected shape (KeyError: 'nme')",
        "  package: gd2-note",
        f"  where: {package.directory / 'gd2_note.py'}, line 7",
    ]


@pytest.mark.parametrize(
    ("line", "code", "expected"),
    [
        (
            "raise Problem('no way', exit_code=5, hint='another')",
            5,
            "gd2: volume note: no way\n  what to do: another\n",
        ),
        ("raise WordError('what?')", 2, "Error: what?"),
        ("raise click.UsageError('not so')", 2, "not so"),
        ("raise click.exceptions.Exit(3)", 3, ""),
        ("raise KeyboardInterrupt", 130, "gd2: interrupted"),
    ],
)
def test_a_deliberate_error_of_a_package_is_printed_unchanged(
    package: Package, line: str, code: int, expected: str
) -> None:
    package.does(line)
    result = package.run("volume", "note", "v1")
    assert result.code == code
    assert expected in result.err
    assert "broke" not in result.err


def test_the_exit_code_of_a_package_becomes_that_of_gd2(package: Package) -> None:
    package.does("raise SystemExit(4)")
    result = package.run_process("volume", "note", "v1")
    assert (result.code, result.err) == (4, "")


def test_a_full_disk_under_stdout_is_not_blamed_on_the_package(package: Package) -> None:
    package.does("session.show(session.get('volumes', 'v1'), lambda volume: 'x' * 1000000)")
    with open("/dev/full", "w") as full:
        result = package.run_process("volume", "note", "v1", stdout=full.fileno())
    assert (result.code, result.err) == (
        1,
        "gd2: cannot write the result: No space left on device\n",
    )


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("import nonexistent", "is broken: ModuleNotFoundError: No module named 'nonexistent'"),
        ("raise SystemExit(0)", "is broken: SystemExit: 0"),
        ("NOTE = 7", "is broken: the entry point must be a gd2cli.spec.Spec, not int"),
        (
            "NOTE = Spec(Grammar('VOLUME'), None, print)",
            "is broken: Spec.help must be a str, not NoneType",
        ),
        (
            "NOTE = Spec('VOLUME', 'Note.', print)",
            "is broken: Spec.grammar must be a Grammar, not str",
        ),
        (
            "NOTE = Spec(Grammar('VOLUME', names=('VOLUME')), 'Note.', print)",
            "is broken: Grammar.names must be a tuple, not str",
        ),
        (
            "NOTE = Spec(Grammar('VOLUME'), 'Note.', None)",
            "is broken: Spec.run must be a function, not NoneType",
        ),
        (
            "async def note(session, words): pass" + SPEC,
            "is broken: Spec.run must be a plain function, not an async one",
        ),
    ],
)
def test_a_broken_subcommand_is_reported_with_its_package_and_stays_listed(
    package: Package, source: str, expected: str
) -> None:
    package.brings(source)
    result = package.run("volume", "note", "v1")
    assert result.code == 1
    assert result.err.startswith(f"gd2: package gd2-note, which provides 'volume.note', {expected}")
    assert "Traceback" not in result.err
    listed = package.run("volume", "--help")
    assert listed.code == 0, listed.err
    assert "(broken: package gd2-note" in listed.out
