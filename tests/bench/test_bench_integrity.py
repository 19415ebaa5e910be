"""`bench integrity` on real pools: a few cells pass, and damage to any single copy is noticed."""

import json
import os
import subprocess
import uuid
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from bench.integrity import bricks, disks, limits, run
from bench.integrity.cell import Cell, Rendezvous, WrongBytes
from bench.integrity.pool import pools
from bench.integrity.volume_types import TYPES


def summary_of(capsys: pytest.CaptureFixture[str], *arguments: str) -> dict[str, Any]:
    code = run.main([*arguments, "--seed", "1", "--json"])
    summary: dict[str, Any] = json.loads(capsys.readouterr().out.splitlines()[-1])
    assert code == bool(summary["failed"])
    return summary


@pytest.mark.real
@pytest.mark.timeout(600)
def test_a_few_cells_pass(capsys: pytest.CaptureFixture[str]) -> None:
    """The pool of the power cut is young, and the growing volume has had only one set."""
    cells = ["snapshot/sharded", "grow/replica2", "power-cut-all/arbiter"]
    summary = summary_of(capsys, *cells, "--jobs", "1")
    counts = (summary["cells"], summary["failed"], summary["refused"])
    assert counts == (3, 0, 0), json.dumps(summary["results"], indent=1)
    assert "group virt" in summary["results"][0]["options"]


@pytest.mark.real
@pytest.mark.long
@pytest.mark.timeout(900)
def test_the_known_faults_of_0_8_0_are_found(capsys: pytest.CaptureFixture[str]) -> None:
    cells = ["restore-disk/replica3", "georep/sharded"]
    for result in summary_of(capsys, *cells, "--against", "0.8.0")["results"]:
        # The restored replica can cause a split-brain, which stops the writer before the comparison.
        symptoms = ("differences", "Input/output error")
        assert result["outcome"] == "FAILED", result
        assert any(symptom in result["reason"] for symptom in symptoms), result


@pytest.mark.real
def test_one_wrong_byte_in_a_replica_a_fragment_or_a_shard_fails_the_cell(tmp_path: Path) -> None:
    victims = {"arbiter": "mixed/large", "disperse42": "mixed/large", "sharded": ".shard/*.1"}
    with pools(tmp_path, [1], disks.XFS) as (pool,):
        for name, pattern in victims.items():
            cell = Cell(TYPES[name], [pool], Rendezvous(1), victim=0)
            cell.set_up("1", sets=1)
            cell.judge()
            brick = pool.hosts[0].path(pool.locate(pool.bricks_of(name)[1])[1])
            path = max(brick.glob(pattern), key=lambda found: found.stat().st_size)
            with path.open("r+b") as file:
                byte = os.pread(file.fileno(), 1, 100)
                os.pwrite(file.fileno(), bytes([byte[0] ^ 1]), 100)
            with pytest.raises(WrongBytes, match=r"'mixed/large' has \d+ wrong bytes"):
                cell.judge()


@pytest.mark.real
def test_only_a_changed_file_with_a_flagged_source_gets_the_manuals_repair(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("bench.integrity.cell.STANDSTILL_S", 2.0)
    with pools(tmp_path, [1], disks.XFS) as (pool,):
        cell = Cell(TYPES["distribute"], [pool], Rendezvous(1), victim=0)
        cell.set_up("1", sets=2)
        cell.limits.append(limits.CUT_OFF_MOVE)
        roots = [pool.hosts[0].path(pool.locate(b)[1]) for b in pool.bricks_of("distribute")]
        name = "mixed/untouched"
        target = next(root for root in roots if (root / name).exists())
        other = next(root for root in roots if root != target)
        source = other / name
        subprocess.run(["cp", "--archive", target / name, source], check=True)
        gfid = str(uuid.UUID(bytes=os.getxattr(source, "trusted.gfid")))
        (handles := other / ".glusterfs" / gfid[:2] / gfid[2:4]).mkdir(parents=True, exist_ok=True)
        os.link(source, handles / gfid)
        link_to = f"distribute-client-{roots.index(target)}\0"
        os.setxattr(source, "trusted.glusterfs.dht.linkto", link_to.encode())
        for unproven in 0o701, source.stat().st_mode | bricks.MOVING:
            source.chmod(unproven)
            assert not bricks.changed_after_move(cell.kind, pool.read_bricks("distribute"))

        source.chmod(0o701 | bricks.MOVING)
        pool.gd2("volume", "check", "distribute", "--wait", check=False)
        cell.judge()
        assert list(cell.limits_met) == [limits.CUT_OFF_MOVE.reason] and not source.exists()


@pytest.mark.fast
def test_a_limit_excuses_only_the_differences_that_it_explains() -> None:
    cell = Cell(TYPES["disperse21"], [Mock()], Rendezvous(1), victim=0)
    cell.limits += [limits.rebalance(lambda: {"a"}), limits.DISPERSED_TIME]
    excused = ["'a' stands for two files", "'b' has the time 1 instead of 2"]
    wrong = ["'a' is missing", "'b' has the time 1 instead of 2, 3 wrong bytes from offset 0"]
    with pytest.raises(WrongBytes) as caught:
        cell.require_none("the mount", excused + wrong)
    assert caught.value.faults == wrong
    assert list(cell.limits_met.values()) == excused


@pytest.mark.fast
def test_a_seed_decides_the_sample_and_filters_narrow_it() -> None:
    def chosen(*arguments: str) -> list[str]:
        return run.choose(run.parse(arguments))

    sample = chosen("--cells", "5", "--seed", "1")
    assert len(sample) == 5
    assert sample == chosen("--cells", "5", "--seed", "1") != chosen("--cells", "5", "--seed", "2")
    assert chosen("--operations", "grow,restore-disk", "--types", "distribute") == [
        "grow/distribute"
    ]


@pytest.mark.fast
@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        (["grow/replica9"], "there is no cell 'grow/replica9'"),
        (["--operations", "melt"], "'melt' is none of"),
        (["grow/arbiter", "--types", "sharded"], "no cell matches"),
        (["--cells", "0"], "1 or more"),
    ],
)
def test_bad_arguments_are_explained_before_anything_starts(
    arguments: list[str], error: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit):
        run.main(arguments)
    assert error in capsys.readouterr().err
