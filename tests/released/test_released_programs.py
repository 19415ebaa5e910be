"""Programs that were written for a release go on with every later one."""

import importlib
import re
import tomllib

import click
import pytest
from promises import ROOT, promises, rest
from releases import RELEASES, Release

from gd2cli import main as cli
from gd2raft import __version__

pytestmark = pytest.mark.fast


@pytest.fixture(scope="module")
def kept() -> set[str]:
    return promises()


@pytest.mark.parametrize("release", RELEASES, ids=str)
def test_what_a_release_promised_to_programs_is_kept(release: Release, kept: set[str]) -> None:
    gone = sorted(release.promises() - kept)
    assert not gone, (
        f"{len(gone)} things that programs written for {release} rely on went, or became something "
        "else. Bring them back beside what is new:\n" + "\n".join(gone)
    )


@pytest.mark.parametrize("release", RELEASES, ids=str)
def test_what_other_packages_import_is_there(release: Release) -> None:
    for line in sorted(release.promises()):
        if line.startswith("from "):
            _, module, _, name, *_ = line.split()  # The line may end with "as ALIAS".
            found = importlib.import_module(module)
            assert hasattr(found, name) or importlib.import_module(f"{module}.{name}"), line


@pytest.mark.parametrize("release", RELEASES, ids=str)
def test_an_abbreviated_command_keeps_its_meaning(release: Release) -> None:
    paths = [
        line.split()[1:] for line in release.promises() if re.fullmatch(r"gd2 [a-z][a-z -]+", line)
    ]
    root = cli.command()
    for *branch, name in paths:
        group = root.load(branch[0]) if branch else root
        earlier = [path[-1] for path in paths if path[:-1] == branch]
        for prefix in (name[:length] for length in range(1, len(name))):
            if sum(other.startswith(prefix) for other in earlier) == 1 and prefix != "help":
                meant = group.resolve_command(click.Context(group), [prefix])[0]
                aliases = group.aliases()
                assert aliases.get(meant, meant) == aliases.get(name, name), (branch, prefix)


def test_the_version_is_one_everywhere() -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    assert project["version"] == __version__


def test_a_field_that_goes_or_must_be_given_is_found() -> None:
    def described(required: list[str], **fields: str) -> set[str]:
        schema = {"properties": {k: {"type": t} for k, t in fields.items()}, "required": required}
        body = {"content": {"application/json": {"schema": schema}}}
        operation = {"requestBody": body, "responses": {"200": body}}
        return set(rest({"paths": {"/v1/x": {"post": operation}}, "components": {"schemas": {}}}))

    before = described(["a"], a="string", b="integer")
    assert before <= described(["a"], a="string", b="integer", c="string")
    assert before - described(["a", "b"], a="string", b="integer") == {
        "REST takes POST /v1/x without b"
    }
    assert before - described(["a"], a="string") == {
        "REST takes POST /v1/x.b: integer",
        "REST takes POST /v1/x without b",
        "REST gives POST /v1/x.b: integer",
    }
