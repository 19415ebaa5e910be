"""The verdicts of `bench repair`, on bricks that exist only in memory."""

import random
import stat
from dataclasses import replace
from pathlib import Path

import pytest

from bench.integrity.fragments import encode
from bench.repair import verdicts
from bench.repair.assembly import Stock
from bench.repair.choices import choices
from bench.repair.layouts import LAYOUTS
from bench.repair.plans import Action, Choice, Problem
from bench.repair.prospects import assess, reason_for_choice
from bench.repair.truth import Truth
from bench.rig.damage.bricks import BAD_FILE, GFID, Brick, Image, Node, State
from bench.rig.damage.content import Content

DATA = random.Random(1).randbytes(5000)
FILE = Node(stat.S_IFREG | 0o644, Content.of(DATA), {GFID: b"f" * 16}, inode=2)
ROOT = Node(stat.S_IFDIR | 0o755, xattrs={GFID: b"r" * 16}, inode=1)


def holding(data: bytes) -> Node:
    return replace(FILE, content=Content.of(data))


def flipped(node: Node = FILE, offset: int = 0) -> Node:
    return replace(node, content=Content(node.content.size, node.content.chunks | {offset: b"?"}))


def image(node: Node | None) -> Image:
    return Image({"/": ROOT, "/f": node}, {node.gfid: node}) if node else Image({"/": ROOT}, {})


def truth_of(name: str) -> Truth:
    layout = LAYOUTS[name]
    bricks = [Brick(f"b{n}", Path(), n, layout.arbiter and n == 2) for n in range(layout.width)]
    copies = [b"" if brick.arbiter else DATA for brick in bricks]
    if layout.data_bricks:
        copies = encode(DATA, layout.data_bricks, layout.width)
    sound = {brick: image(holding(data)) for brick, data in zip(bricks, copies, strict=True)}
    return Truth("v", layout, {"/f": FILE}, sound)


def damaged(truth: Truth, *first_copies: Node | None) -> State:
    return truth.sound | dict(zip(truth.sound, map(image, first_copies), strict=False))


def test_a_sparse_file_is_read_as_its_bytes(tmp_path: Path) -> None:
    content = Content.of(DATA + bytes(1 << 20) + DATA + bytes(9000))
    content.write(file := tmp_path / "file")
    assert Content.read(file) == Content.read(file, skip_holes=False) == content
    assert Content.of(file.read_bytes()) == content


def test_a_file_is_assembled_from_the_intact_chunks_of_several_copies() -> None:
    truth = truth_of("replica2")
    assert Stock(truth, damaged(truth, flipped(), flipped(offset=512))).has(FILE.content)
    assert not Stock(truth, damaged(truth, flipped(), flipped())).has(FILE.content)


@pytest.mark.parametrize(("offsets", "enough"), [((0, 0, 512), True), ((0, 0, 0), False)])
def test_each_stripe_needs_enough_intact_fragments(offsets: tuple[int, ...], enough: bool) -> None:
    truth = truth_of("disperse42")
    fragments = [each.names["/f"] for each in truth.sound.values()]
    assert (
        Stock(truth, damaged(truth, *map(flipped, fragments, offsets, strict=False))).has(
            FILE.content
        )
        == enough
    )


MARKED = replace(FILE, xattrs=FILE.xattrs | {BAD_FILE: b"1"})
OPEN_TO_ALL = replace(FILE, mode=stat.S_IFREG | 0o777)


@pytest.mark.parametrize(
    ("layout", "copies", "undecidable", "most_are_right", "may_ask"),
    [
        ("replica3", [flipped()], set(), True, False),
        ("replica3", [None], set(), True, False),
        ("replica3", [holding(DATA + b"more")], set(), True, True),
        ("replica3", [flipped(), MARKED], set(), True, True),
        ("replica3", [flipped(), flipped()], {"data"}, False, True),
        ("replica3", [holding(DATA[:700])] * 2, set(), False, True),
        ("replica3", [None, None], set(), False, True),
        ("replica3", [None, None, None], {"name", "data"}, False, True),
        ("replica3", [OPEN_TO_ALL] * 2, {"attributes"}, False, True),
        ("replica2", [flipped()], set(), False, True),
        ("replica2", [flipped(), MARKED], {"data"}, False, True),
        ("arbiter", [flipped()], set(), False, True),
        ("arbiter", [OPEN_TO_ALL], set(), True, False),
    ],
)
def test_what_is_expected_of_a_repair_follows_from_the_copies(
    layout: str,
    copies: list[Node | None],
    undecidable: set[str],
    most_are_right: bool,
    may_ask: bool,
) -> None:
    truth = truth_of(layout)
    prospects = assess(truth, state := damaged(truth, *copies))
    assert prospects.undecidable.get("/f", set()) == undecidable
    assert prospects.most_are_right == most_are_right
    assert bool(reason_for_choice(truth, state, prospects, "/f")) == may_ask


def test_a_file_may_leave_only_if_it_is_given_up_and_kept() -> None:
    truth = truth_of("replica3")
    prospects, gone = assess(truth, damaged(truth, None, None)), damaged(truth, None, None, None)
    kept = {brick: each._replace(kept=(FILE,)) for brick, each in gone.items()}
    assert not list(verdicts.losses(truth, prospects, kept, ["/f"]))
    assert list(verdicts.losses(truth, prospects, kept, []))
    assert list(verdicts.losses(truth, prospects, gone, ["/f"]))


@pytest.mark.parametrize(
    ("action", "is_shown"),
    [
        (Action("/f", "/f", ("b0",)), True),
        (Action("/", "/", ("b0",), below=True), True),
        (Action("/", "/", ("b0",)), False),
        (Action("/f", "/f", ("b1",)), False),
        (Action("/f", "/f", ()), False),
        (Action("/g", "/g", ("b0",)), False),
    ],
)
def test_a_change_needs_an_action_for_its_place_and_brick(action: Action, is_shown: bool) -> None:
    truth = truth_of("replica3")
    changes = verdicts.unplanned_changes(truth, damaged(truth, flipped()), truth.sound, [action])
    assert (not list(changes)) == is_shown


def test_a_wrong_copy_is_noticed_although_the_mount_reads_another() -> None:
    truth = truth_of("arbiter")
    assert not list(verdicts.disagreements(truth, truth.sound))
    assert list(verdicts.disagreements(truth, damaged(truth, FILE, flipped())))


def test_a_mount_must_show_exactly_the_true_tree() -> None:
    truth = truth_of("replica3")
    prospects = assess(truth, truth.sound)
    assert not list(verdicts.mount_errors(truth, prospects, {"/f": FILE}, {}))
    for seen in ({}, {"/f": flipped()}, {"/f": OPEN_TO_ALL}, {"/f": FILE, "/g": FILE}):
        assert list(verdicts.mount_errors(truth, prospects, seen, {}))


def test_only_a_true_copy_is_chosen() -> None:
    truth = truth_of("replica2")
    asked = [Problem("/f", "contents", ("b0", "b1"), "Choose one with --source.")]
    assert choices(truth, damaged(truth, flipped()), asked) == [Choice("/f", "b1")]
    assert choices(truth, damaged(truth, flipped(), OPEN_TO_ALL), asked) == []
