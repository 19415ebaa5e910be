"""Programs that were written for a release go on with every later one."""

import pkgutil
import tomllib

import pytest
from promises import ROOT, promises, rest
from releases import RELEASES, Release, newest

from gd2raft import __version__

pytestmark = pytest.mark.fast

NAMED_IN_THE_GUIDE = (
    "gd2cli.problems.Problem",
    "gd2cli.words.Word",
    "gd2raft.commands.lookup.volume",
    "gd2raft.core.model.Brick",
    "gd2raft.core.model.Record",
    "gd2raft.core.model.Secret",
    "gd2raft.core.model.VOLUMES",
    "gd2raft.core.model.View",
    "gd2raft.core.model.Volume",
    "gd2raft.core.model.read",
    "gd2raft.core.model.read_all",
    "gd2raft.core.plan.delete",
    "gd2raft.core.plan.put",
    "gd2raft.core.pool.feature_levels.require",
    "gd2raft.core.pool_file.PoolSection",
    "gd2raft.core.transactions.requests.ADDED",
    "gd2raft.extension.controller.KeyedController",
    "gd2raft.steps.brick_paths.volume_id_of",
    "gd2raft.steps.durable.write_durably",
    "gd2raft.steps.notes.read",
    "gd2raft.steps.notes.remove",
    "gd2raft.steps.notes.write",
    "gd2raft.steps.step.StepRefused",
)
"""What the text and the examples of the guide of 1.4.0 use beyond their import lines."""

CONVERTED = tuple(f"peers: step storage.{name}" for name in ("freeze", "copy", "thaw"))
"""No pool at a supported level plans these steps, and gd2raft/conversions replaces stored ones."""

SUPERSEDED = {
    "gd2raft --joinneedstoken, and joinneedstoken in its file": "gd2raft --joinneedstoken, passed over",
}
"""Deliberate changes that the changelog lists, each with the promise that must hold in its place.

Every join now needs a credential, so the key that asked for one is accepted and has no effect.
"""


@pytest.fixture(scope="module")
def kept() -> set[str]:
    return promises()


@pytest.mark.parametrize("release", RELEASES, ids=str)
def test_what_a_release_promised_to_programs_is_kept(release: Release, kept: set[str]) -> None:
    promised = {SUPERSEDED.get(line, line) for line in release.promises()}
    gone = sorted(line for line in promised - kept if not line.startswith(CONVERTED))
    assert not gone, (
        f"{len(gone)} things that programs written for {release} rely on went, or became something "
        "else. Bring them back beside what is new:\n" + "\n".join(gone)
    )


def test_what_the_released_porting_guide_imports_is_there() -> None:
    imports = [line for line in newest(RELEASES).promises() if line.startswith("from ")]
    assert len(imports) > 50
    for line in imports:
        _, module, _, name, *_ = line.split()  # The line may end with "as ALIAS".
        pkgutil.resolve_name(f"{module}.{name}")


@pytest.mark.parametrize("name", NAMED_IN_THE_GUIDE)
def test_what_the_porting_guide_names_without_importing_is_there(name: str) -> None:
    pkgutil.resolve_name(name)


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
