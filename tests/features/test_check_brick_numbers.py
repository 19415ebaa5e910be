"""A stored finding follows its bricks when the volume's layout changes."""

import msgspec
import pytest
from msgspec.structs import replace

from gd2raft.core.copies.check_results import CheckProblem
from gd2raft.features.check.brick_numbers import OUTDATED, for_present_bricks
from gd2raft.features.check.cases import Finding
from gd2raft.features.check.rules.sites import Majority, Option, Site
from gd2raft.features.check.rules.verdicts import Choice, verdict

pytestmark = pytest.mark.fast

SITE = Site(
    place="/f",
    path="/f",
    actions=(verdict("contents", "", [5], "data", [3, 4]),),
    options=(Option(Choice(frozenset({5})), (verdict("contents", "", [3, 4], "data", [5]),)),),
    majority=Majority(gfid="g", offset=0, brick=3, digest="good", outvoted=("bad",)),
)
PROBLEM = CheckProblem(kind="contents", path="/f", bricks=("host:/f",), repairable=True)
SITES = pytest.mark.parametrize("site", [SITE.identified("abcdef"), SITE], ids=["2.0", "1.4"])


def loaded(finding: Finding, ids: str) -> Finding:
    """Store a finding, and load it for bricks whose ids are these letters."""
    stored = msgspec.json.decode(msgspec.json.encode(finding), type=Finding)
    return for_present_bricks({letter: f"host:/{letter}" for letter in ids}, [stored])[0]


@SITES
@pytest.mark.parametrize("ids", ["abcdef", "abcdefghi", "xbcdef"])
def test_a_finding_keeps_its_plan_while_its_bricks_keep_their_places(site: Site, ids: str) -> None:
    finding = loaded(Finding("/f", PROBLEM, site=site), ids)
    assert finding == Finding("/f", PROBLEM, site=SITE.identified("abcdef"))


@pytest.mark.parametrize(("ids", "first"), [("def", 0), ("abcxdefy", 4)])
def test_a_finding_follows_its_bricks_to_other_places(ids: str, first: int) -> None:
    site = loaded(Finding("/f", PROBLEM, site=SITE.identified("abcdef")), ids).site
    assert (site.actions[0].good, site.actions[0].bad) == ((first, first + 1), (first + 2,))
    assert site.options[0].choice.bricks == {first + 2}
    assert site.options[0].actions[0].bad == (first, first + 1)
    assert site.majority.brick == first


@SITES
@pytest.mark.parametrize("ids", ["abde", "abc", "abcdex"])
def test_a_finding_whose_brick_has_left_loses_its_plan_but_not_its_vote(site, ids: str) -> None:
    finding = loaded(Finding("/f", PROBLEM, site=site), ids)
    assert finding.problem == replace(PROBLEM, repairable=False, plan=OUTDATED)
    assert finding.site.outdated and finding.site.is_watched
    assert not finding.site.numbers
    assert loaded(finding, "ab") == finding


def test_a_finding_of_release_1_4_loses_its_plan_if_other_bricks_have_its_numbers() -> None:
    assert loaded(Finding("/f", PROBLEM, site=SITE), "abcxdefy").site.outdated
