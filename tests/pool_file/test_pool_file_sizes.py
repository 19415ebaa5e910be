"""A volume's size and tags in a pool file, and differences that must not block the rest of it."""

from pathlib import Path

import pytest
from plans_kit import MINIMAL, Planner

from gd2cli.problems import Problem
from gd2cli.tree import WordsCommand
from gd2raft.core.plan import Plan, put
from gd2raft.core.storage import devices

pytestmark = pytest.mark.fast

GIB = 1 << 30


@pytest.fixture
def planner(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Planner:
    """Three peers with 4 GiB of the tier hdd and 20 GiB of the tier ssd, and a volume on the first."""
    monkeypatch.setattr(WordsCommand, "run", lambda *_: None)
    made = Planner(tmp_path)
    for number, peer in enumerate(made.view.peers()[:3]):
        for tier, size in (("hdd", 4 * GIB), ("ssd", 20 * GIB)):
            device = devices.Device(
                id=f"{number}{tier}".encode().hex().zfill(32),
                peer_id=peer.id,
                path=f"/{tier}",
                provisioner="loop",
                size=size,
                mounts="/m",
                tags={"tier": tier},
            )
            change = put(made.view, devices.device_key(device.id), device)
            made.state.carry_out(Plan(changes=(change,)), [])
    made.apply("volumes: {v: {size: 2GiB, replica: 3, tags: {tier: hdd}, state: started}}")
    return made


def test_a_larger_size_resizes_where_there_is_room_and_otherwise_adds_a_set(planner):
    assert planner.apply("volumes: {v: {size: 2100MiB}}") == ["volume resize v 2100MiB"]
    assert planner.apply("volumes: {v: {size: 2100MiB, tags: {}}}") == ["volume move v tags none"]
    assert planner.apply("volumes: {v: {size: 8244MiB}}") == ["volume add-brick v size 6GiB"]


def test_other_tags_move_the_volume_after_it_has_grown(planner):
    assert planner.apply("volumes: {v: {size: 3GiB, tags: {tier: ssd}}}") == [
        "volume resize v 3GiB",
        "! volume move v tags tier=ssd",
    ]


def test_a_volume_that_is_about_to_move_gets_no_further_set(planner):
    drift, move = planner.apply("volumes: {v: {size: 9GiB, tags: {tier: ssd}}}")
    assert "apply the file again after" in drift and move == "! volume move v tags tier=ssd"


@pytest.mark.parametrize(
    ("entry", "advice"),
    [
        ("size: 1GiB", "write `size: 2GiB` in the file"),
        ("size: 2GiB, replica: 2", "`gd2 spec` shows the current layout"),
        ("tls: true", "run `gd2 volume tls v on`"),
    ],
)
def test_one_drift_leaves_the_rest_of_the_file_to_be_applied(planner, entry, advice):
    text = f"volumes: {{v: {{{entry}, options: {{user.a: b}}}}, w: {{size: 1GiB}}}}"
    lines = planner.apply(text)
    (drift,) = (line for line in lines if line.startswith("? "))
    assert advice in drift and {"volume set v user.a b", "volume create w size 1GiB"} < set(lines)


@pytest.mark.parametrize(
    ("old", "new", "where"),
    [
        ("N2:/b, N3:/b", "N4:/b, N4:/c", ":5: volumes.data.bricks: "),
        ("replica: 3", "disperse: 3", ":3: volumes.data: volume data is a replicate volume"),
    ],
)
def test_a_drift_of_bricks_names_the_line_and_the_key(planner, old, new, where):
    planner.apply(MINIMAL)
    (drift,) = planner.apply(MINIMAL.replace(old, new))
    assert drift.startswith("? ") and where in drift


def test_an_error_in_the_file_still_blocks_all_of_it(planner):
    with pytest.raises(Problem, match="not a valid size"):
        planner.apply("volumes: {v: {size: large}}")


def test_an_absent_volume_is_deleted_with_its_snapshots(planner):
    planner.run("snapshot-create", volname="v", snapname="s1")
    assert planner.apply("volumes: {v: {state: absent}}") == [
        "volume stop v",
        "! snapshot delete s1",
        "! volume delete v",
    ]


def test_a_list_stands_for_an_option_with_commas(planner):
    planner.apply(MINIMAL)
    assert planner.apply("volumes: {data: {options: {auth.allow: [192.0.2.1, 10.0.0.0/8]}}}") == [
        "volume set data auth.allow 192.0.2.1,10.0.0.0/8"
    ]
    with pytest.raises(Problem, match=r"auth\.allow"):
        planner.apply("volumes: {data: {options: {auth.allow: []}}}")
