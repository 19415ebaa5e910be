"""Consent names a harm and covers no other, and gd2raft's own options are checked everywhere."""

import pytest
from pool_kit import Pool

from gd2cli.words import HARMS
from gd2raft.core.guards import consent
from gd2raft.core.guards.consent import NONE, UNATTENDED, NeedsConsent, settle
from gd2raft.core.guards.harms import MEANINGS, Harm, Kind
from gd2raft.core.options import own_options
from gd2raft.core.plan import Refused

pytestmark = pytest.mark.fast
SWITCHES = [name for name, option in own_options.OWN_OPTIONS.items() if option.type == "bool"]


@pytest.fixture
def pool() -> Pool:
    pool = Pool(3)
    for name in ("v", "w"):
        pool.volume(name, f"node1:/{name}")
    return pool


def harm(kind: Kind, **fields: object) -> Harm:
    code = "open-files" if kind is Kind.OPEN_FILES else "needs-consent"
    return Harm(f"it causes {kind}", kind=kind, code=code, volume="v")._replace(**fields)


def passes(pool: Pool, found: Harm, tokens: consent.Consent = NONE) -> bool:
    return not consent.judge(pool.view(), [found], tokens).unaccepted


def test_gd2_and_the_manual_know_every_harm() -> None:
    assert list(HARMS) == list(MEANINGS) == list(Kind)


@pytest.mark.parametrize("kind", Kind)
def test_a_word_accepts_its_own_harm_and_no_other(pool: Pool, kind: Kind) -> None:
    assert [each for each in Kind if passes(pool, harm(each), frozenset({kind}))] == [kind]
    with pytest.raises(NeedsConsent) as raised:
        settle(pool.view(), ["a remark", harm(kind)], frozenset(Kind) - {kind})
    assert raised.value.fields["harms"] == kind and f"accept-{kind}" in raised.value.hint
    assert ("user.accept" in raised.value.hint) == kind.can_stand


def test_an_answer_covers_only_what_was_shown(pool: Pool) -> None:
    shown = harm(Kind.MOUNTS, subjects=("app1", "app2"))
    answer = consent.parse(consent.refusal(pool.view(), [shown]).fields["accept"])
    assert passes(pool, shown, answer)
    assert passes(pool, shown._replace(text="fewer", subjects=("app1",)), answer)
    assert not passes(pool, shown._replace(subjects=("app1", "app3")), answer)
    assert not passes(pool, shown._replace(volume="w"), answer)

    many = [harm(Kind.LOSS, text=str(number)) for number in range(consent.SHOWN_MAX + 1)]
    answer = consent.parse(consent.refusal(pool.view(), many).fields["accept"])
    assert consent.judge(pool.view(), many, answer).unaccepted == many[-1:]


def test_the_printed_standing_consent_works_and_keeps_earlier_ones(pool: Pool) -> None:
    for kind in (Kind.MOUNTS, Kind.OPEN_FILES):
        *_, name, option, value = consent.refusal(pool.view(), [harm(kind)]).hint.strip("`").split()
        pool.do("volume-set", None, volume=name, options={option: value})
    assert [kind for kind in Kind if passes(pool, harm(kind))] == [Kind.OPEN_FILES, Kind.MOUNTS]
    assert not passes(pool, harm(Kind.MOUNTS, volume="w"))
    pool.do("cluster-set", None, options={"accept": "mounts"})
    assert passes(pool, harm(Kind.MOUNTS, volume="w"))


def test_harms_to_several_volumes_name_an_option_that_an_older_leader_takes(pool: Pool) -> None:
    harms = [harm(Kind.OPEN_FILES, volume=name) for name in "vw"]
    hint = consent.refusal(pool.view(), harms).hint
    assert all(f"`gd2 volume set {name} user.accept open-files`" in hint for name in "vw")
    assert "cluster set" not in hint and "`gd2` 2.0 or later" in hint


@pytest.mark.parametrize("value", consent.OPEN_FILES_HEADER)
def test_only_accept_in_the_header_for_open_files_is_a_consent(pool: Pool, value: str) -> None:
    tokens = consent.OPEN_FILES_HEADER[value]
    assert passes(pool, harm(Kind.OPEN_FILES), tokens) == (value == "accept")


def test_only_a_word_on_the_command_overrides_the_protection_of_open_files(pool: Pool) -> None:
    pool.do("cluster-set", None, options={"accept": "open-files"})
    protected = harm(Kind.OPEN_FILES, code="open-files-protected")
    assert not passes(pool, protected, UNATTENDED)
    assert passes(pool, protected, frozenset({Kind.OPEN_FILES}))


@pytest.mark.parametrize("value", ["loss", "mounts,loss", "mount", "on"])
def test_a_standing_consent_lists_only_harms_that_can_stand(pool: Pool, value: str) -> None:
    with pytest.raises(Refused, match="list some of open-files, mounts"):
        pool.plan("volume-set", volume="v", options={"user.accept": value})
    with pytest.raises(Refused, match="list some of open-files, mounts"):
        pool.plan("cluster-set", options={"accept": value})


@pytest.mark.parametrize("name", SWITCHES)
def test_a_typo_in_one_of_our_options_is_refused_by_set_and_create(pool: Pool, name: str) -> None:
    for options, error in (({name: "of"}, "'of'"), ({name[:-1]: "on"}, f"did you mean {name}")):
        with pytest.raises(Refused, match=error):
            pool.plan("volume-set", volume="v", options=options)
        with pytest.raises(Refused, match=error):
            pool.plan("volume-create", name="x", bricks=["node1:/x"], options=options)


def test_a_reset_of_all_options_keeps_protections_and_limits_on_access(pool: Pool) -> None:
    kept = {"user.protect-open-files": "on", "auth.allow": "10.*", "server.root-squash": "on"}
    dropped = {"user.accept": "mounts", "user.note": "a", "performance.io-cache": "on"}
    pool.do("volume-set", None, volume="v", options=kept | dropped)
    pool.do("volume-reset", None, volume="v", all=True, force=True)
    options = pool.view().volume("v").options
    assert kept.items() <= options.items() and not dropped.keys() & options.keys()
