"""The judge of `bench moves` sees each kind of harm."""

from collections import Counter

import pytest

from bench.moves import run

pytestmark = pytest.mark.fast


def test_a_wrong_mode_does_not_hide_wrong_bytes(tmp_path):
    file = tmp_path / "file"
    assert run.condition(file, b"data") == run.UNREACHABLE
    file.write_bytes(b"data")
    for contents, expected in ((b"more", run.WRONG_BYTES), (b"data", run.WRONG_MODE)):
        file.chmod(0o1000)
        assert run.condition(file, contents) == expected
    assert run.condition(file, b"data") == run.INTACT


def test_a_run_fails_if_gd2raft_harms_more_files():
    harmed, intact = [Counter({run.WRONG_MODE: 1})], [Counter({run.INTACT: 1})]
    assert run.Outcome({"gd2raft": harmed, "glusterd": intact}).violations
    assert not run.Outcome({"gd2raft": intact, "glusterd": harmed}).violations
