"""Each rule of the repair's gate, with actions that a wrong rule of the check could propose."""

import stat

import pytest
from copies_kit import ARBITER, DIRECTORY, EC21, EC42, FILE, LINK_FILE, PAIR, REPLICA, evidence
from msgspec.structs import replace

from gd2raft.core.copies.entries import RANGE_BYTES, Entry, Look
from gd2raft.features.check.rules.contents import Contents, Vote
from gd2raft.features.check.rules.coverage import covers
from gd2raft.features.check.rules.evidence import Home, SetEvidence, files_of
from gd2raft.features.check.rules.gate import clearance, losses
from gd2raft.features.check.rules.gate.losses import (
    NEWER,
    NO_ROOM,
    NO_SOURCE,
    ONLY_COPY,
    RESTORED,
    SHORTER,
    UNWITNESSED,
    ZEROS,
)
from gd2raft.features.check.rules.verdicts import UNVERIFIED, Verdict

pytestmark = pytest.mark.fast


def copy(**fields) -> Look:
    """Describe one brick's copy by the fields of its Entry and of its Look."""
    own = {name: fields.pop(name) for name in Entry.__struct_fields__ if name in fields}
    return Look(entry=replace(Entry("/f", FILE, "g", 8, digest="same"), **own), **fields)


def fragment(changes: int, size: int = 8) -> Look:
    return copy(version=f"{changes:016x}{0:016x}{size:016x}")


def link_file(**fields) -> Look:
    return copy(**{"mode": LINK_FILE, "size": 0, "placement": "s1", **fields})


SAME, MISSING, A_DIRECTORY = copy(), Look(), copy(mode=DIRECTORY, size=0)
SHORT, LONG, OTHER = copy(size=4), copy(size=9), copy(gfid="other", digest="other")
PRIVATE = copy(mode=stat.S_IFREG | 0o600, owner="0600")


def holding(*looks, shape=REPLICA, crashed=(), unfilled=(), compared=range(6), ranges=0, **vote):
    """Return the evidence of a set. A look `by_gfid` is a copy that lacks the name."""
    named = {at: MISSING if look.by_gfid else look for at, look in enumerate(looks)}
    unnamed = {look.entry.gfid: {at: look} for at, look in enumerate(looks) if look.by_gfid}
    contents = Contents(compared=frozenset(compared), vote=Vote(**vote), ranges=ranges)
    files = files_of(shape, named, unnamed)
    return SetEvidence(
        shape=shape,
        looks=named,
        files=tuple(replace(file, contents=contents if compared else None) for file in files),
        crashed=frozenset(crashed),
        unfilled=frozenset(unfilled),
    )


def action(remedy: str, bad=(0,), good=(1, 2), **fields) -> Verdict:
    return replace(Verdict("contents", "", tuple(bad), remedy, tuple(good), gfid="g"), **fields)


def removal(*bad: int, **fields) -> Verdict:
    return action("remove", bad, (), **fields)


def decision(sets: SetEvidence | list[SetEvidence], *actions: Verdict, **more) -> str:
    """Return the clearance that the actions get together, or the reason why they get none."""
    found = evidence(*(sets if isinstance(sets, list) else [sets]), **more)
    verdicts = clearance.clear(found, actions)
    assert all(bool(each.cleared) == bool(each.remedy) for each in verdicts)
    (only,) = {each.cleared or each.doubt for each in verdicts} - {""}
    return only


def admitted(found: SetEvidence, proposed: Verdict) -> Verdict:
    (only,) = losses.admit(found, found.named_at(2), proposed)
    return only


class TestOverwriting:
    @pytest.mark.parametrize("remedy", ["data", "rebuild"])
    @pytest.mark.parametrize(
        ("found", "why"),
        [
            (holding(SHORT, LONG, SAME), SHORTER),
            (holding(LONG, MISSING, SAME), SHORTER),
            (holding(SAME, SAME, SAME, zeros={(2, 1)}), ZEROS),
            (holding(SAME, SAME, SAME, shape=EC21, zeros={(2, 1)}), ZEROS),
            (holding(fragment(1), fragment(3), fragment(2), shape=EC21, wrong={0, 1}), NEWER),
            (holding(fragment(2), fragment(1, 9), fragment(2), shape=EC21, compared=()), NEWER),
        ],
    )
    def test_one_copy_that_would_lose_data_needs_a_choice(self, found, why, remedy):
        proposed = action(remedy, [0, 1], [2])
        assert decision(found, proposed) == why
        assert admitted(found, proposed) == action("", [0, 1, 2], [2], doubt=why)
        chosen = replace(proposed, chosen=True)
        assert (decision(found, chosen), admitted(found, chosen).loss) == ("asked", "version")

    def test_copies_that_have_no_more_than_the_source_are_replaced_without_a_loss(self):
        link = stat.S_IFLNK | 0o777
        for found in (
            holding(SHORT, SAME, SAME, zeros={(1, 2)}),
            holding(copy(mode=link, size=9), copy(mode=link), copy(mode=link)),
            holding(LONG, SAME, SAME, shape=EC21, wrong={0, 1}),
            holding(fragment(1), fragment(3), fragment(2), shape=EC21),  # Their data fits.
        ):
            assert admitted(found, action("data", [0, 1], [2])) == action("data", [0, 1], [2])

    def test_a_choice_gives_up_a_version_unless_the_replicas_are_equal(self):
        chosen = action("data", [0, 2], [1], chosen=True)
        assert admitted(holding(SAME, SAME, SAME, differing={(1, 2)}), chosen).loss == "version"
        assert admitted(holding(SAME, SAME, SAME, unreadable={2}), chosen).loss == "version"
        assert admitted(holding(SHORT, SAME, SAME), chosen).loss == "version"
        assert admitted(holding(SAME, SAME, SAME, shape=EC21), chosen).loss == "version"
        assert admitted(holding(SAME, SAME, SAME), chosen).loss == ""
        assert admitted(holding(SAME, SAME, copy(size=0), shape=ARBITER), chosen).loss == ""

    def test_attributes_must_not_hide_data(self):
        proposed, sharded = action("attributes", [0, 2], [1]), copy(length=100)
        assert decision(holding(SAME, SAME, sharded), proposed) == SHORTER
        assert decision(holding(link_file(), link_file(), copy(size=1)), proposed) == SHORTER
        assert decision(holding(SAME, sharded, sharded), proposed) == "asked"
        assert decision(holding(SAME, SAME, sharded, shape=ARBITER), proposed) == "asked"
        assert decision(holding(link_file(size=8), link_file(), copy(size=0)), proposed) == "asked"
        first_arbiter = holding(SAME, SAME, sharded, shape=replace(ARBITER, arbiter=0))
        assert decision(first_arbiter, proposed) == SHORTER
        assert decision(holding(SAME, SAME, sharded), action("link", [2], [1])) == "asked"

    @pytest.mark.parametrize(
        ("odd", "why"), [(copy(name_is_restored=True), RESTORED), (copy(name_is_newer=True), NEWER)]
    )
    def test_a_separate_name_needs_a_choice_if_no_brick_is_sound(self, odd, why):
        found = holding(odd, SAME, SAME)
        assert decision(found, action("relink", [0, 1, 2])) == why
        assert decision(replace(found, shape=ARBITER), action("relink", [0, 1, 2])) == why
        assert decision(found, action("relink", [0, 1])) == "asked"
        assert decision(found, action("link", [0, 1, 2])) == "asked"
        assert decision(holding(SAME, SAME, SAME), action("relink", [0, 1, 2])) == "asked"

    @pytest.mark.parametrize("remedy", ["data", "rebuild"])
    def test_crashed_or_unfilled_bricks_do_not_outvote_other_data(self, remedy):
        def of(**facts):
            found = holding(SAME, SAME, SAME, conflicting={(0, 1)}, **facts)
            return decision(found, action(remedy))

        assert of(crashed=[1, 2]) == of(crashed=[1], unfilled=[2]) == UNWITNESSED
        assert of(crashed=[1]) == of(crashed=[1, 2], zeros={(0, 1)}) == "asked"
        found = holding(SAME, SAME, SAME, conflicting={(0, 2)}, crashed=[2])
        assert decision(found, action(remedy, [0, 1], [2])) == UNWITNESSED
        assert decision(found, action(remedy, [1], [2])) == "asked"
        assert decision(found, action("link", [0], [2])) == "asked"

    def test_crashed_bricks_do_not_undo_a_change_of_attributes(self):
        def of(changed: Look, source: Look = SAME):
            found = holding(changed, source, source, crashed=[2])
            return decision(found, action("attributes", [0, 1], [2]))

        longer = copy(attributes="longer", length=100)
        assert of(PRIVATE) == of(copy(attributes="acl")) == of(PRIVATE, longer) == UNWITNESSED
        assert of(longer) == SHORTER
        assert of(SAME) == of(SAME, longer) == "asked"

    def test_unverified_fragments_need_a_choice_or_an_explanation(self):
        def of(crashed=(), unfilled=(), **fields):
            found = holding(*[SAME] * 6, shape=EC42, crashed=crashed, unfilled=unfilled)
            return decision(found, action("data", [0], range(2, 6), doubt=UNVERIFIED, **fields))

        assert of() == of(crashed=[0]) == of(unfilled=[0, 1]) == of(crashed=[0, 1, 2]) == UNVERIFIED
        assert of(chosen=True) == of(kind="unhealed") == "asked"
        assert of(crashed=[0, 1]) == "unasked"
        only_way = holding(SAME, SAME, SAME, shape=EC21)
        assert decision(only_way, action("data", doubt=UNVERIFIED)) == "asked"

    def test_the_file_that_an_action_names_is_judged_and_not_its_namesake(self):
        found = holding(LONG, SAME, OTHER)
        assert decision(found, action("data", [0], [1])) == SHORTER
        found = holding(LONG, SAME, copy(gfid="earlier"))
        assert decision(found, action("data", [0], [1])) == SHORTER

    def test_a_choice_to_overwrite_does_not_apply_to_other_differences(self):
        def basis(kind: str, first: Look = SAME, **facts):
            found = holding(first, SAME, SAME, **facts)
            return admitted(found, action("rebuild", kind=kind, chosen=True)).basis

        one, two = {(1, 0)}, {(1, 0), (2, 0)}
        for kind in ("contents", "bad-file"):
            assert basis(kind, differing=one) != basis(kind, differing=two)
        assert basis("bad-file", shape=EC21) != basis("bad-file", copy(modified=5), shape=EC21)


class TestRemoval:
    def test_the_loss_is_the_worst_one_among_the_bricks(self):
        def loss(*looks, shape=REPLICA, bad=(0,)):
            found = holding(*looks, shape=shape)
            lost = admitted(found, removal(*bad, chosen=True)).loss
            assert admitted(found, removal(*bad)).doubt == (ONLY_COPY if lost else "")
            return lost

        linked = copy(gfid="other", digest="other", names=2)
        assert loss(SAME, MISSING, MISSING) == loss(OTHER, SAME, SAME) == "file"
        assert (
            loss(A_DIRECTORY, SAME, SAME)
            == loss(replace(A_DIRECTORY, names=2), SAME, SAME)
            == "file"
        )
        assert loss(SAME, copy(by_gfid=True, names=0), MISSING) == "file"
        assert loss(SAME, copy(by_gfid=True), MISSING) == loss(linked, MISSING, MISSING) == "name"
        assert loss(linked, SAME, MISSING, bad=[0, 1]) == "file"
        assert loss(link_file(), linked, MISSING, bad=[0, 1]) == "name"
        assert loss(link_file(), MISSING, MISSING) == loss(linked, SAME, SAME) == ""
        assert loss(link_file(size=8, allocated=8), MISSING, MISSING) == "file"
        assert loss(copy(gfid="twin"), SAME, SAME) == ""
        assert loss(copy(gfid="twin", shards=1), SAME, SAME) == "file"
        assert loss(copy(gfid="twin", mode=stat.S_IFLNK), SAME, SAME) == "file"
        assert loss(copy(gfid="twin", digest=""), SAME, copy(digest="")) == "file"
        assert loss(copy(gfid="other"), OTHER, SAME, bad=[0, 1]) == "file"

    def test_only_fragments_that_are_too_few_to_be_read_are_no_loss(self):
        def of(first: Look, second: Look = SAME):
            return admitted(holding(first, second, SAME, shape=EC21), removal(0)).doubt

        assert of(OTHER) == of(copy(gfid="", size=0)) == of(copy(gfid="", encoding="2+1")) == ""
        assert of(OTHER, OTHER) == of(copy(gfid="")) == of(copy(mode=stat.S_IFLNK)) == ONLY_COPY
        assert of(copy(gfid="twin"), copy(gfid="twin")) == of(copy(gfid="", size=1)) == ONLY_COPY

    def test_not_even_a_choice_removes_a_directory_of_the_majority(self):
        found, fields = (
            holding(A_DIRECTORY, A_DIRECTORY, A_DIRECTORY),
            {"directory": True, "chosen": True},
        )
        assert decision(found, removal(0, **fields)) == "asked"
        assert decision(found, removal(0, 1, **fields)) == ONLY_COPY
        assert decision(found, removal(0, 1, 2, **fields)) == ONLY_COPY
        assert decision(found, action("attributes", [0, 1], [2], **fields)) == "asked"

    def test_two_duplicates_do_not_vouch_for_each_other(self):
        sets = [holding(SAME, SAME, SAME)] * 3
        assert decision(sets, removal(3, 4, 5), removal(6, 7, 8)) == "unasked"
        assert decision(sets, removal(0, 1, 2), removal(3, 4, 5), removal(6, 7, 8)) == ONLY_COPY

    def test_a_shard_is_removed_only_if_its_file_is_gone(self):
        found = holding(SAME, SAME, SAME)
        assert decision(found, removal(0, 1, 2)) == ONLY_COPY
        assert decision(found, removal(0, 1, 2), ownerless=True) == "asked"

    def test_a_nameless_file_of_the_majority_needs_a_choice(self):
        def of(proposed: Verdict, is_file: bool = True):
            cleared = clearance.clear_nameless(REPLICA, proposed, is_file=is_file)
            return cleared.remedy, cleared.cleared

        assert of(removal(0, 1)) == of(removal(0, 1, 2)) == of(action("")) == ("", "")
        assert of(removal(0)) == of(removal(0, 1), is_file=False) == ("remove", "asked")
        assert of(removal(0, 1, chosen=True)) == ("remove", "asked")
        assert of(action("name", [0, 1])) == ("name", "asked")


class TestPreconditions:
    def test_every_set_that_is_changed_must_be_whole(self):
        sets = [holding(MISSING, SAME, SAME), holding(MISSING, MISSING)]
        assert decision(sets, action("create")) == "asked"
        assert decision(sets, action("spread", [0, 3], chosen=True)) == clearance.OFFLINE

    def test_one_objection_withholds_all_actions_at_the_path(self):
        sets = [holding(SAME, SAME, SAME), holding(LONG, SAME, SAME)]
        assert decision(sets, action("link"), action("data", [3], [4, 5])) == SHORTER

    def test_a_directory_moves_only_to_a_name_that_a_brick_has_for_it(self):
        found, homes = holding(A_DIRECTORY, MISSING, MISSING), {"g": {1: Home("/new", "")}}
        assert decision(found, action("move", target="/f\0/new"), homes=homes) == "asked"
        assert decision(found, action("move", target="/new\0/f"), homes=homes) == NO_SOURCE

    def test_a_stray_directory_of_shards_is_not_moved(self):
        found = holding(A_DIRECTORY, MISSING, MISSING)
        move = action("move", target="/sub/.shard\0/new")
        assert decision(found, move, homes={"g": {1: Home("/new", "")}}) == clearance.SHARDS_STAY

    def test_a_doubtful_copy_does_not_become_the_file(self):
        found, in_pieces = holding(SAME, SAME, MISSING), holding(SAME, copy(shards=1), MISSING)
        for proposed in (action("promote"), action("import", [0, 1])):
            assert decision(found, proposed) == NO_SOURCE
            assert decision(found, replace(proposed, chosen=True)) == "asked"
        for proposed in (action("adopt", [0, 1]), action("import")):
            assert decision(found, proposed) == "asked"
            assert decision(in_pieces, replace(proposed, chosen=True)) == NO_SOURCE

    @pytest.mark.parametrize(
        ("proposed", "own", "needed"),
        [
            (action("create"), 0, 5),
            (action("rebuild"), 4, 5),
            (action("data"), 4, 3),
            (action("data"), 1, 5),
            (action("data"), 7, 2),
            (action("data", doubt=UNVERIFIED, chosen=True), 7, 7),
        ],
    )
    def test_each_brick_needs_room_for_the_new_data_and_what_is_kept(self, proposed, own, needed):
        def doubt(free: int):
            target = copy(allocated=own * RANGE_BYTES, free=free)
            found = holding(SAME, target, copy(allocated=5 * RANGE_BYTES), ranges=2, compared=[2])
            return admitted(found, replace(proposed, bad=(0, 1), good=(2,))).doubt

        assert doubt(needed * RANGE_BYTES) == doubt(9 * RANGE_BYTES) == proposed.doubt
        assert doubt(needed * RANGE_BYTES - 1) == NO_ROOM

    def test_a_copy_that_was_not_compared_has_no_ranges_to_keep(self):
        found = holding(*[copy(allocated=RANGE_BYTES, free=0)] * 3, compared=())
        assert admitted(found, action("data")).remedy == "data"

    def test_what_copies_no_data_needs_no_room(self):
        full, directory = copy(allocated=8, free=0), replace(A_DIRECTORY, allocated=8, free=0)
        assert admitted(holding(full, full, full), action("attributes")).remedy
        assert admitted(holding(directory, directory, directory), action("create")).remedy
        assert admitted(holding(full, full, full, shape=ARBITER), action("create", [2], [0])).remedy

    def test_a_rotten_replica_that_does_not_fit_twice_is_repaired_in_place(self):
        def remedies(free: int, remedy: str = "rebuild", **facts):
            found = holding(*[copy(allocated=3 * RANGE_BYTES, free=free)] * 3, ranges=1, **facts)
            verdicts = losses.admit(found, found.files[0], action(remedy, kind="bad-file"))
            return [each.remedy or each.doubt for each in verdicts]

        assert remedies(RANGE_BYTES, differing={(1, 0)}) == ["data", "unmark"]
        assert remedies(0) == ["unmark"]
        assert remedies(0, differing={(1, 0)}) == remedies(0, "create") == [NO_ROOM]
        assert remedies(RANGE_BYTES, shape=EC21) == [NO_ROOM]


class TestUnasked:
    def test_a_crashed_brick_follows_its_witnesses(self):
        three, two = holding(SAME, SAME, SAME, crashed=[0]), holding(SAME, SAME, shape=PAIR)
        two = replace(two, crashed=three.crashed)
        for remedy in ("create", "name", "link", "index"):
            assert decision(three, action(remedy)) == decision(two, action(remedy)) == "unasked"
        for remedy in ("rebuild", "attributes", "label", "relink"):
            assert decision(three, action(remedy)) == "unasked"
            assert decision(two, action(remedy, good=[1])) == "asked", "one witness is no majority"
        for remedy in ("unprotect", "merge", "adopt", "import", "align", "unmark"):
            assert decision(three, action(remedy)) == "asked"

    def test_each_condition_of_following_is_necessary(self):
        found, create = holding(MISSING, SAME, SAME, crashed=[0]), action("create")
        assert decision(found, create) == decision(found, action("create", good=[])) == "unasked"
        for other in (
            action("create", [0, 1]),
            action("create", good=[1]),
            action("create", chosen=True),
            action("create", loss="remnant"),
            action(""),
        ):
            assert decision(found, create, other) == "asked", other
        for other in (
            holding(MISSING, SAME, SAME),
            holding(MISSING, SAME, SAME, unfilled=[0]),
            holding(MISSING, SAME, MISSING, crashed=[0]),
            holding(MISSING, SAME, SAME, crashed=[0, 1], unfilled=[2]),
            holding(MISSING, copy(gfid=""), copy(gfid=""), crashed=[0]),
            holding(MISSING, SAME, SAME, crashed=[0, 1], shape=ARBITER),
            holding(MISSING, SAME, SAME, crashed=[0, 1], shape=EC21),
            holding(MISSING, SAME, SAME, crashed=[0], shape=EC21, undecided=True),
        ):
            assert decision(other, create) == "asked", other

    def test_one_witness_may_only_append_to_a_copy_that_was_compared(self):
        def of(**facts):
            found = holding(SHORT, SAME, shape=PAIR, crashed=[0], undecided=True, **facts)
            return decision(found, action("data", good=[1]))

        assert of() == "unasked"
        assert of(conflicting={(0, 1)}) == of(compared=[1]) == of(compared=()) == "asked"

    def test_the_witnesses_of_the_actions_own_set_count(self):
        sets = [holding(MISSING, MISSING, MISSING), holding(MISSING, SAME, SAME, crashed=[0])]
        assert decision(sets, action("create", [3], [4, 5])) == "unasked"

    def test_a_lookup_needs_a_witnessed_file_and_changes_no_hash_range_alone(self):
        assert decision(holding(SAME, SAME, SAME), action("spread")) == "unasked"
        assert decision(holding(SAME, MISSING, MISSING, crashed=[0]), action("spread")) == "asked"
        assert decision(holding(*[link_file()] * 3), action("spread")) == "asked"
        found, ranges = (
            holding(MISSING, A_DIRECTORY, A_DIRECTORY, crashed=[0]),
            action("spread", directory=True),
        )
        assert decision(found, ranges) == "asked"
        assert decision(found, action("create", directory=True), ranges) == "unasked"
        assert decision(found, action("recount", [1], directory=True)) == "unasked"

    def test_only_a_useless_link_file_is_removed(self):
        def of(*looks, shape=REPLICA):
            sets = [holding(*looks, shape=shape), holding(SAME, SAME, SAME, shape=shape)]
            return decision(sets, removal(*sets[0].files[0].named))

        assert of(link_file(), MISSING, MISSING) == of(*[link_file()] * 3) == "asked"
        assert of(link_file(), MISSING, MISSING, shape=EC21) == "unasked"
        for useless in (link_file(bypassed=True), link_file(gfid="x"), link_file(placement="s2")):
            assert of(useless, useless, useless) == "unasked"

    def test_a_link_file_in_an_earlier_set_does_not_hide_the_file(self):
        sets = [holding(*[link_file()] * 3), holding(SAME, SAME, SAME)]
        assert decision(sets, action("spread")) == "unasked"

    def test_a_duplicate_is_removed_only_if_clients_use_an_equal_witnessed_file(self):
        def of(first: Look, others: Look, **facts):
            sets = [holding(first, others, others), holding(SAME, SAME, SAME, **facts)]
            return decision(sets, removal(0, 1, 2))

        twin, changed = copy(gfid="twin"), copy(digest="other", names=2)
        assert of(SAME, SAME) == "unasked"
        assert of(copy(sought=True), SAME) == of(SAME, SAME, crashed=[0, 1, 2]) == "asked"
        assert of(twin, twin) == of(changed, changed) == "asked"


class TestThePlan:
    def test_it_covers_only_what_it_showed(self):
        shown = action("data", [0, 3])
        for same in (action("data"), action("data", good=[2]), action("index"), action("recount")):
            assert covers([action("link"), shown], [same]), same
        assert covers([], [action("spread", kind="link-file")])
        assert not covers([], [action("recount"), action("data")])
        assert covers(
            [action("data", good=[], gfid="", chosen=True)], [action("data", doubt="new")]
        )
        assert covers([action("data", doubt="old")], [action("data"), action("data", doubt="old")])
        for other in (
            action("data", [0, 4]),
            action("data", good=[4]),
            action("data", gfid="other"),
            action("data", target="/other"),
            action("data", loss="version"),
            action("data", doubt=UNVERIFIED),
            action("rebuild"),
            action("spread"),
            removal(0, kind="link-file"),
        ):
            assert not covers([shown], [shown, other]), other

    def test_a_choice_does_not_apply_to_a_newer_file(self):
        def chosen(**fields):
            return admitted(holding(copy(**fields), MISSING, MISSING), removal(0, chosen=True))

        assert covers([chosen(digest="")], [chosen()]), "a quick check reads no contents"
        for change in ({"size": 9}, {"modified": 1.0}, {"inode": 1}, {"digest": "other"}):
            assert not covers([chosen()], [chosen(**change)]), change
        assert not covers([chosen(names=2)], [chosen()]), "its other name has been deleted"
        assert covers([chosen(mode=DIRECTORY)], [chosen(mode=DIRECTORY, modified=1.0)])

    def test_a_choice_does_not_apply_to_newer_data_in_a_large_file(self):
        def chosen(digest: str):
            found = holding(LONG, SAME, SAME)
            file = replace(found.files[0], contents=Contents(digests={0: digest}))
            return list(losses.admit(found, file, action("data", chosen=True)))

        assert covers(chosen("old"), chosen("old")) and not covers(chosen("old"), chosen("new"))
