"""Output fits a terminal, commands stay safe to copy, and a pipe receives whole lines."""

import json
import re
import shlex
import subprocess

import pytest
import yaml
from cli_kit import Cli, Peer, error
from test_cli_process import on_terminal

from gd2cli.output.tables import Paint, table
from gd2cli.output.wrapping import fitted, width

pytestmark = pytest.mark.fast

BRICK = "gluster02.storage.example.com:/srv/gluster/disk1/projects/brick"
ODD = "n:/a directory;  with `spaces` and 'quotes'"
SENTENCE = "the brick was stopped with a signal and is not restarted " * 3 + "again"


@pytest.mark.parametrize("columns", [60, 80, 100])
@pytest.mark.parametrize("frame", ["    {}", "what to do: {}", "[1/2] {}", "First; {}"])
def test_a_shell_reads_a_broken_command_as_the_same_arguments(columns: int, frame: str) -> None:
    arguments = ["volume", "replace-brick", "projects", BRICK[-50:], ODD[:30], BRICK[-45:], "force"]
    lines = fitted(frame.format(shlex.join(["gd2", *arguments])), columns)
    assert len(lines) > 1 and max(map(width, lines)) <= columns
    copied = "gd2" + "\n".join(lines).partition("gd2")[2]
    script = f"gd2() {{ printf '%s\\n' \"$@\"; }}\n{copied}"
    done = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True)
    assert done.stdout.splitlines() == arguments


def test_a_command_in_a_sentence_stays_whole_or_continues_after_a_backslash() -> None:
    short, long = "`gd2 volume heal projects --wait`", f"`gd2 volume reset-brick v {BRICK} start`"
    lines = fitted(f"{SENTENCE} {short} or {long}.", 80)
    assert max(map(width, lines)) <= 80 and any(short in line for line in lines)
    assert long in re.sub(r"\\\n +", "", "\n".join(lines))


def test_paths_and_tokens_are_not_broken_and_colour_takes_no_room() -> None:
    for line in ("/a directory" * 20, "x" * 300, Paint(True)("bad", "word ") * 19):
        assert fitted(line, 100) == [line]


@pytest.mark.parametrize(
    "row",
    [
        ["short", "Y", SENTENCE],
        [BRICK, "10.77.0.3:49146", "glustershd", "1.7 KiB", "100000"],
        [BRICK, BRICK, BRICK, ""],
        ["name", SENTENCE, "1 h"],
        ["名前" * 15, "名前" * 15, "Y"],
    ],
)
def test_a_table_fits_a_terminal_and_keeps_every_word(row: list[str]) -> None:
    heads = [f"Head{number}" for number in range(len(row))]
    text = table(heads, [row], Paint(False, 80))
    lines = [part for line in text.splitlines() for part in fitted(line, 80)]
    assert max(map(width, lines)) <= 80
    assert [word for word in text.split() if not word.startswith("Head")] == " ".join(row).split()
    assert len(table(heads, [row], Paint(False)).splitlines()) == 2


def test_an_error_is_wrapped_only_on_a_terminal(peer: Peer, gd2: Cli) -> None:
    peer.answers["GET /v1/volumes/v1"] = (404, error(SENTENCE, hint=SENTENCE))
    code, seen = on_terminal(peer, "volume", "info", "v1")
    assert code == 4 and max(map(width, seen.splitlines())) <= 100
    assert " ".join(seen.split()).count(SENTENCE) == 2
    assert gd2("volume", "info", "v1", peers=peer).err.count(SENTENCE) == 2


def test_documents_are_unchanged_on_a_terminal(peer: Peer) -> None:
    document = {"volumes": {"v": {"options": {"user.note": SENTENCE, "k" * 70: "gd2 a " * 9}}}}
    for path in ("/v1/pool-file", "/v1/pool-file/schema", "/openapi.json"):
        peer.answers[f"GET {path}"] = (200, document)
    assert yaml.safe_load(on_terminal(peer, "spec")[1]) == document
    for words in (["--json", "spec"], ["spec", "--schema"], ["cluster", "openapi"]):
        assert json.loads(on_terminal(peer, *words)[1]) == document
