"""Every refusal of a command or of its words that gives advice is provoked, and the advice is
followed; so are those of REST that need no daemon.

The scenarios are the paragraphs of advice/*.txt. Each begins with a new pool, and has these lines:

    volume start v              typed after `gd2`, or METHOD PATH [HEADER: VALUE] BODY (YAML); it succeeds
    volume list => TEXT         and prints TEXT
    ! volume delete v => TEXT   is refused, with TEXT in its hint or message
    gd2 volume stop v           a command that this hint names; each of them has to be tried
    again [WORDS | OLD -> NEW]  the refused line: as it was, with more words, or changed
    or                          back to the moment of the refusal, for another way out
    @down n2                    something happens: advice_kit.Events
    given replica               the lines of GIVEN

`n{1,2}` and `n{1..9}` expand as in a shell, `{x*9}` is nine x. `<n2>` is the id of that peer,
`<on-n2>` the path of its brick of volume v, `<revision>` that of the volume.
"""

import ast
import inspect
import re
import shlex
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from advice_kit import Events, Saved
from rest_kit import Rest

from gd2cli import main
from gd2cli.problems import Problem
from gd2cli.transport import client, to_https
from gd2cli.tree import ALONE, TREE
from gd2cli.words import WordError
from gd2raft import commands
from gd2raft.core import model
from gd2raft.core.plan import CommandError
from gd2raft.features.quota import records as quotas

pytestmark = pytest.mark.fast

GIVEN = {
    "created": ["volume create v n1:/a"],
    "distribute": ["volume create v n{1,2,3}:/a", "volume start v"],
    "pair": ["volume create v replica 2 n{1,2}:/a", "volume start v"],
    "pairs": ["volume create v replica 2 n{1..4}:/a", "volume start v"],
    "replica": ["volume create v replica 3 n{1,2,3}:/a", "volume start v"],
    "arbiter": ["volume create v replica 2 arbiter 1 n{1,2,3}:/a", "volume start v"],
    "thin": ["volume create v replica 2 thin-arbiter 1 n{1,2,3}:/a", "volume start v"],
    "sized": ["@device n1 n2", "volume create v size 2GiB replica 2", "volume start v"],
}
NAMED = re.compile(r"gd2 (?:--endpoints \.\.\. )?([a-z](?:[^`;,():]|:(?=\S))*)")
PROSE = re.compile(r" (?:shows|lists|makes|gives|moves|ends|there)\b.*")
HEADER = re.compile(r"\[([A-Z][\w-]+): ([^]]*)\]")
LOCAL = ("takeover",)
"""Commands that work on a machine's own files: tests/takeover runs them."""
Site = tuple[str, int]
Error = CommandError | Problem | WordError


def sites_with_advice() -> set[Site]:
    def of_command(call: ast.Call) -> bool:
        return any(word.arg == "hint" for word in call.keywords)

    def of_words(call: ast.Call) -> bool:
        advises = getattr(call.func, "id", "") == "WordError" and len(call.args) > 1
        return advises and "follow FILE" not in ast.unparse(call)  # tests/recovery runs these

    return {
        (str(path), node.lineno)
        for module, advises in ((commands, of_command), (main, of_words))
        for path in Path(module.__file__).parent.rglob("*.py")
        if path.name != "apply_commands.py"  # Its advice needs a file. See tests/pool_file.
        if re.search("hint=|WordError", source := path.read_text())
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.Call) and advises(node)
    }


def named_in(hint: str) -> Iterator[str]:
    """Return a pattern for each command that the advice names.

    Capitals and dots are wildcards. A command that is only mentioned may have more arguments.
    """
    # What ssh runs on another machine is followed in tests/e2e/test_e2e_join.py.
    for text in NAMED.findall(hint.partition(" | ssh ")[0]):
        words = PROSE.sub("", text).split()
        assert words[0] in TREE | ALONE, hint
        parts = [".+" if re.fullmatch(r"[][A-Z.:]+", word) else f"(?:{word})" for word in words]
        if words[0] not in LOCAL:
            yield " ".join(parts) + (".*" if len(words) == 2 else "")


def expanded(line: str) -> str:
    def each(found: re.Match[str]) -> str:
        first, dots, last = found[2].partition("..")
        values = range(int(first), int(last) + 1) if dots else found[2].split(",")
        return " ".join(f"{found[1]}{value}{found[3]}" for value in values)

    line = re.sub(r"(\S*?)\{(\d[\d,.]+)\}(\S*)", each, line)
    return re.sub(r"\{([\w/]+)\*(\d+)\}", lambda found: found[1] * int(found[2]), line)


class Player:
    """`made` holds the errors since the last request began, each with its source location."""

    def __init__(self, rest: Rest, output: pytest.CaptureFixture[str]) -> None:
        self.rest, self.output = rest, output
        self.events = rest.do(lambda: Events(rest.api))
        self.new_pool = self.at_refusal = self.events.save()
        self.made: list[tuple[Site, Error]] = []
        self.followed: set[Site] = set()
        self.refused = ""
        self.named: list[str] = []
        self.untried: set[str] = set()
        self.beginnings: dict[str, Saved] = {}

    def play(self, lines: list[str]) -> None:
        self.rest.do(lambda: self.events.restore(self.new_pool))
        self.untried = set()
        assert not lines[-1].startswith(("!", "@")), "no way out is taken"
        self.begin(lines[0])
        for line in lines[1:]:
            self.do(line)
        assert not self.untried, f"advised, and not tried: {self.untried}"

    def begin(self, line: str) -> None:
        """Start a scenario. Most start with one of a few `given` blocks, and each block runs only
        once.
        """
        if line in self.beginnings:
            self.rest.do(lambda: self.events.restore(self.beginnings[line]))
            return
        self.do(line)
        if line.startswith("given "):
            self.beginnings[line] = self.events.save()

    def do(self, line: str) -> None:
        first, _, more = line.partition(" ")
        if first == "given":
            for each in GIVEN[more]:
                self.do(each)
        elif first == "or":
            self.rest.do(lambda: self.events.restore(self.at_refusal))
        elif first.startswith("@"):
            self.happen(first[1:], self.filled(more).split())
        elif first == "!":
            self.refuse(*more.split(" => "))
        elif first == "again":
            old, arrow, new = more.partition(" ->")
            assert not arrow or old in self.refused, line
            self.do(self.refused.replace(old, new.strip()) if arrow else f"{self.refused} {more}")
        elif first == "gd2":
            typed = self.filled(more.partition(" => ")[0])
            fitting = {pattern for pattern in self.named if re.fullmatch(pattern, typed)}
            assert fitting, f"{line}: the hint names {self.named}"
            self.untried -= fitting
            self.do(more)
        else:
            request, _, wanted = line.partition(" => ")
            done, message_text = self.send(request)
            assert done and wanted in message_text, f"{line}: {message_text[:400]}"

    def happen(self, event: str, words: list[str]) -> None:
        pairs = [word.split("=", 1) for word in words if "=" in word]
        plain = [yaml.safe_load(word) for word in words if "=" not in word]
        named = {name: yaml.safe_load(value) for name, value in pairs}
        named |= {name: tuple(value) for name, value in named.items() if isinstance(value, list)}
        self.rest.do(lambda: getattr(self.events, event)(*plain, **named))

    def refuse(self, request: str, wanted: str) -> None:
        self.made[:] = [made for made in self.made if made[1] is self.rest.api.fail]
        done, message_text = self.send(request)
        assert not done and self.made, f"{request}: not refused by the pool: {message_text[:400]}"
        of_pool = [made for made in self.made if isinstance(made[1], CommandError)]
        # With --json, gd2 wraps an error in the words in a Problem, to print it.
        of_words = [made for made in self.made if isinstance(made[1], WordError)]
        site, error = (of_pool or of_words or self.made)[-1]
        assert wanted in f"{error.message} {error.hint}", f"{request}: {message_text[:400]}"
        self.followed.add(site)
        self.refused, self.at_refusal = request, self.events.save()
        self.named = list(named_in(error.hint))
        self.untried.update(self.named)

    def filled(self, line: str) -> str:
        def brick(found: re.Match[str]) -> str:
            bricks = self.rest.api.view().volume("v").bricks()
            return next(b.path for b in bricks if b.peer_id == self.events.id_of(found[1]))

        line = re.sub(r"<(n\d)>", lambda found: self.events.id_of(found[1]), line)
        if "<revision>" in line:
            stored = self.rest.api.state.get(model.volume_key("v"))
            line = line.replace("<revision>", str(stored.modified))
        return expanded(re.sub(r"<on-(n\d)>", brick, line))

    def send(self, line: str) -> tuple[bool, str]:
        line = self.filled(line)
        if line[0].isupper():
            method, path, body = f"{line} ".split(" ", 2)
            headers = dict(HEADER.findall(body))
            content = yaml.safe_load(HEADER.sub("", body))
            answer = self.rest.ask(method, path, content, token=None, headers=headers)
            return answer.status < 300, answer.body.decode()
        endpoint = "http://{}:{}".format(*self.rest.address)
        code = main.main(["-y", "--secret", "unused", "--endpoints", endpoint, *shlex.split(line)])
        return code == 0, "".join(self.output.readouterr())


@pytest.fixture
def player(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> Iterator[Player]:
    def noting(init: Callable[..., None]) -> Callable[..., None]:
        def noted(error: Error, *arguments: Any, **named: Any) -> None:
            init(error, *arguments, **named)
            caller = inspect.currentframe().f_back
            made.made.append(((caller.f_code.co_filename, caller.f_lineno), error))

        return noted

    rest = Rest(auth_required=False)
    made = Player(rest, capsys)
    for family in (CommandError, Problem, WordError):
        monkeypatch.setattr(family, "__init__", noting(family.__init__))
    monkeypatch.setattr(quotas, "BUCKET_MAX", 1)
    monkeypatch.setattr(client, "look_alive", lambda *_: None)  # it would double the requests
    monkeypatch.setattr(to_https, "proved_authority", lambda *_: "")  # This server has no TLS.
    monkeypatch.setenv("LANGUAGE", "C")  # or click looks for translations at each command
    monkeypatch.chdir(tmp_path)  # for the files of `gd2 client certificate`
    yield made
    rest.close()


def test_following_the_advice_of_every_refusal_solves_the_problem(player: Player) -> None:
    wrong = []
    for path in sorted(Path(__file__).with_name("advice").glob("*.txt")):
        for scenario in path.read_text().strip().split("\n\n"):
            try:
                player.play([line for line in scenario.splitlines() if not line.startswith("#")])
            except AssertionError as error:
                wrong.append(f"{path.name}: {str(error).partition('assert ')[0]}")
    missing = sorted(sites_with_advice() - player.followed)
    wrong += [f"{file}:{line}: no scenario follows this advice" for file, line in missing]
    assert not wrong, "\n".join(wrong)
