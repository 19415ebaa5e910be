"""The judge of `bench moves` sees each kind of harm, and some of its cells pass."""

import subprocess
import sys

import pytest

from bench.common.report import ROOT
from bench.moves import files, results
from bench.moves.files import Files, version
from bench.moves.results import Attempt


@pytest.mark.fast
def test_each_kind_of_harm_is_told_apart(tmp_path):
    promised = Files()
    promised.allowed = {name: {version(b"data")} for name in ("right", "mode", "both", "lost")}
    promised.allowed["deleted"] = {None}
    for name in ("right", "mode", "both", "deleted", "unknown"):
        (tmp_path / name).write_bytes(b"date" if name == "both" else b"data")
        (tmp_path / name).chmod(0o600 if name in ("mode", "both") else files.MODE)
    assert {path: harm for harm, path in promised.differences(str(tmp_path))} == {
        "mode": files.MODES,
        "both": files.BYTES,
        "lost": files.MISSING,
        "deleted": files.SURPLUS,
        "unknown": files.SURPLUS,
    }


@pytest.mark.fast
def test_a_later_pass_does_not_hide_a_failure_and_glusterd_is_the_measure():
    def attempt(mover, **harm):
        return Attempt(commit="c", cell=f"touches/replica2/{mover}", **harm)

    wrong = {files.BYTES: 1}
    assert results.violations([attempt("careful", harm=wrong), attempt("careful")])
    assert results.violations([attempt("default", harm=wrong), attempt("glusterd")])
    assert not results.violations([attempt("default", harm=wrong), attempt("glusterd", harm=wrong)])
    assert attempt("default", harm=wrong, is_careful=True).has_failed


@pytest.mark.real
@pytest.mark.timeout(900)
def test_a_file_survives_the_death_of_our_mover_after_each_step():
    command = [sys.executable, "-m", "bench", "moves", "kill-worker/replica2/default"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0 and "default: no harm" in done.stdout, done.stdout + done.stderr


@pytest.mark.fast
@pytest.mark.parametrize(
    ("row", "figure", "theirs", "equal", "worse"),
    [
        ("full-set/replica2", files.LEFT, 0, 0, 1),
        ("frozen-brick/replica3", files.LONGEST, 85, 85, 86),
        ("tree/replica2", "seconds", 100, 150, 151),
    ],
)
def test_files_left_behind_long_waits_and_slow_trees_are_violations(
    row, figure, theirs, equal, worse
):
    def violations(ours):
        origin = {"commit": "c", "machine": "m", "glusterfs": "10.3"}
        pairs = ("glusterd", theirs), ("default", ours)
        return results.violations(
            [Attempt(cell=f"{row}/{mover}", figures={figure: n}, **origin) for mover, n in pairs]
        )

    assert not violations(equal)
    assert figure in violations(worse)[0]
