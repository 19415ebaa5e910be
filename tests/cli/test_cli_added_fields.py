"""`gd2` sends no ADDED field that has its default value, because an older daemon would refuse it.

Every command runs with each example of its --help, and again without each keyword of the example.
Its first change is recorded instead of being sent.
"""

import io
import re
import shlex
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Annotated, Any, get_args

import msgspec
import pytest
from cli_kit import SECRET, volume_info

from gd2cli import main
from gd2cli.problems import NOT_FOUND, Problem
from gd2cli.session import Session
from gd2cli.settings import Settings
from gd2cli.spec import Spec
from gd2cli.transport.client import Client, Response
from gd2cli.tree import ALONE, TREE, WordsCommand
from gd2cli.words import Parsed, WordError
from gd2raft.core.transactions.requests import ADDED
from gd2raft.daemon.registry import registry
from gd2raft.rest.routes import Endpoint

pytestmark = pytest.mark.fast

PATHS = [*((branch, leaf) for branch in TREE for leaf in TREE[branch].leaves), *zip(ALONE)]
MORE_EXAMPLES = ["peer probe node2"]
"""Command lines for the requests that no example of --help sends."""
READS: dict[str, dict[str, object]] = {
    "volume repair": {"volumes/data/check": {"result": "running"}},
    "volume tls": {"volumes/data": volume_info(state="Stopped")},
}
"""The answers that commands need before their first change. Any other read gets 404."""


class Change(BaseException):
    """Ends a command at its first change."""

    def __init__(self, method: str, path: str, body: Any) -> None:
        self.method = method
        self.path = path
        self.body = body or {}


def examples() -> Iterator[list[str]]:
    for path in PATHS:
        command = main.command()
        for name in path:
            command = command.load(name)
        if command.spec.local:  # It works on this machine's files and processes.
            continue
        for example in command.spec.examples:
            typed = next(part for part in example.split(" | ") if f" {path[-1]}" in part)
            yield shlex.split(re.sub(r" [<>] .*", "", typed))[1:]
    yield from map(str.split, MORE_EXAMPLES)


def variants(words: Parsed) -> Iterator[Parsed]:
    yield words
    for omitted in words.values:
        yield words._replace(values={k: v for k, v in words.values.items() if k != omitted})


def changes_of(spec: Spec, settings: Settings, words: Parsed) -> Iterator[Change]:
    for variant in variants(words):
        sys.stdin.seek(0)
        try:
            spec.run(Session(settings, "test"), variant)
        except Change as change:
            yield change
        except Problem, WordError:
            continue  # The command only reads, or needs the omitted keyword.


@pytest.fixture
def changes(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> list[Change]:
    found: list[Change] = []
    answers: dict[str, object] = {}

    def write(client: Client, method: str, *path: str, body: Any = None, **_: object) -> None:
        raise Change(method, "/".join(("/v1", *path)), body)

    def read(client: Client, *path: str, **_: object) -> Response:
        if "/".join(path) not in answers:
            raise Problem("not found", exit_code=NOT_FOUND)
        return Response(200, "", answers["/".join(path)], ())

    def run(command: WordsCommand, context: Any, words: Parsed) -> None:
        answers.clear()
        answers.update(READS.get(command.what, {}))
        found.extend(changes_of(command.spec, command.settings(context), words))

    for method in ("write", "preview"):
        monkeypatch.setattr(Client, method, write)
    for method in ("get", "raw", "inquire"):
        monkeypatch.setattr(Client, method, read)
    monkeypatch.setattr(WordsCommand, "run", run)
    monkeypatch.setattr(sys, "stdin", io.StringIO("a-password\n"))
    monkeypatch.chdir(tmp_path)
    for line in examples():
        main.main(["-y", "--secret", SECRET, *line])
    return found


def is_for(endpoint: Endpoint, change: Change) -> bool:
    pattern = re.sub(r"\{\w+\}", "[^/]+", endpoint.path)
    return endpoint.method == change.method and bool(re.fullmatch(pattern, change.path))


def added_defaults(request: Any) -> dict[str, object]:
    """Return the default of each ADDED field as JSON data, by the field's name in JSON."""
    if not (isinstance(request, type) and issubclass(request, msgspec.Struct)):
        return {}
    defaults = {}
    for field in msgspec.structs.fields(request):
        if ADDED in get_args(field.type):
            has_factory = field.default_factory is not msgspec.NODEFAULT
            default = field.default_factory() if has_factory else field.default
            defaults[field.encode_name] = msgspec.json.decode(msgspec.json.encode(default))
    return defaults


def needless_fields(request: Any, body: dict[str, object]) -> list[str]:
    sent = msgspec.json.decode(msgspec.json.encode(body))
    defaults = added_defaults(request)
    return [name for name in sent if name in defaults and sent[name] == defaults[name]]


def test_no_command_sends_the_default_of_an_added_field(changes: list[Change]) -> None:
    needless = set()
    untried = set()
    for endpoint in registry().endpoints:
        bodies = [change.body for change in changes if is_for(endpoint, change)]
        route = f"{endpoint.method} {endpoint.path}"
        for body in bodies:
            needless |= {f"{route}: {name}" for name in needless_fields(endpoint.request, body)}
        if not bodies and added_defaults(endpoint.request).keys() - set(endpoint.not_in_body):
            untried.add(route)
    assert not needless, "build these fields with Parsed.given"
    assert not untried, "make a command reach these routes, with MORE_EXAMPLES or READS"


def test_only_the_default_of_an_added_field_is_needless() -> None:
    class Stop(msgspec.Struct, rename="kebab"):
        force: bool = False
        stop_reason: Annotated[str, ADDED] = ""
        peers: Annotated[list[str], ADDED] = []

    defaults = {"force": False, "stop-reason": "", "peers": ()}
    assert needless_fields(Stop, defaults) == ["stop-reason", "peers"]
    assert needless_fields(Stop, {"stop-reason": "why", "peers": ["a"]}) == []
