"""A file counts as closed only if a reconnect, a switch or a restart cannot explain what is seen."""

import os
from pathlib import Path

import pytest

from gd2raft.core.unknown import Incomplete
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.core.volumes.open_files import OpenFile, OpenFiles, merged, unnamed
from gd2raft.features.open_files.evidence import CLOSED_S, UNSEEN_S, Evidence
from gd2raft.gluster import descriptors
from gd2raft.gluster.evidence.open_files import BrickUse, Survey

pytestmark = pytest.mark.fast

NOWHERE = OpenFiles(mounts=("client",))


def brick(*numbers: str, pid: int = 1, port: int = 1) -> BrickUse:
    held = {"db": frozenset(numbers)} if numbers else {}
    return BrickUse("/b", pid, held, frozenset({f"client:{port}"}))


def after(*looks: BrickUse, every_s: float = 2.0) -> Evidence:
    evidence = Evidence()
    for number, look in enumerate(looks):
        evidence.see([look], ["db"], number * every_s)
    return evidence


def closed_within(seconds: float, evidence: Evidence, survey: Survey) -> bool:
    for now in (100.0, 100.0 + seconds):
        evidence.hear(survey, ["db"], now)
    return bool(evidence.closed)


def test_a_file_is_closed_once_all_of_its_earlier_descriptors_are() -> None:
    assert not after(brick("7", "8"), brick("7", "8"), brick("8")).closed
    assert after(brick("7"), brick("7"), brick("7", "8"), brick("8")).closed == {"db"}


def test_descriptors_that_a_client_or_a_brick_has_replaced_prove_nothing() -> None:
    assert not after(brick("7"), brick("7"), brick("8", port=2), brick("8", port=2)).closed
    assert not after(brick("7"), brick("7"), brick(pid=2), brick("8", pid=2)).closed
    moving = (brick("7"), brick("7", port=2), brick("7", port=2), brick("8", port=2))
    assert not after(*moving, every_s=0.1).closed


def test_a_file_that_went_with_a_connection_must_stay_closed_on_all_bricks() -> None:
    looks = (brick("7"), brick(port=2))
    elsewhere = OpenFiles(files={"db": OpenFile("")}, mounts=("client",))
    assert closed_within(CLOSED_S, after(*looks), NOWHERE)
    assert not closed_within(CLOSED_S / 2, after(*looks), NOWHERE)
    assert not closed_within(UNSEEN_S, after(*looks), elsewhere)
    assert not closed_within(UNSEEN_S, after(*looks), Incomplete(NOWHERE, "a brick is silent"))


def test_a_close_counts_even_before_the_file_is_in_the_stored_list() -> None:
    evidence = Evidence()
    evidence.begin([brick("7")], ["db"], 0.0)
    evidence.see([brick()], ["a file of another peer"], 0.1)
    evidence.see([brick()], ["a file of another peer", "db"], 0.2)
    assert closed_within(CLOSED_S, evidence, NOWHERE)


def test_after_a_restart_of_the_brick_an_idle_mount_gets_time_to_reopen_the_file() -> None:
    looks = (brick("7"), brick(pid=2))
    assert not closed_within(CLOSED_S, after(*looks), NOWHERE)
    assert closed_within(UNSEEN_S, after(*looks), NOWHERE)
    assert closed_within(CLOSED_S, after(*looks), OpenFiles())


def test_a_known_path_outlasts_a_report_that_lacks_it() -> None:
    known, unknown = (OpenFiles(files={"g": OpenFile(path)}) for path in ("/db", unnamed("g")))
    assert merged([known, unknown]) == merged([unknown, known]) == known


@pytest.mark.root
def test_a_file_is_named_although_its_brick_has_exited(tmp_path: Path) -> None:
    gfid, root = "ca3f9100-0000-4000-8000-000000000000", "00000000-0000-0000-0000-000000000001"
    (handle := tmp_path / handle_of(gfid)).parent.mkdir(parents=True)
    handle.touch()
    os.setxattr(handle, "trusted.gfid2path.0", f"{root}/db".encode())
    assert descriptors.paths_of(str(tmp_path), {gfid: descriptors.link(0, "3")}) == {gfid: "/db"}
