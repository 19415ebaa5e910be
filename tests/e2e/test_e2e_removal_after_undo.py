"""`gd2raft prepare-removal` asks the takeover's journal who manages the bricks."""

import signal

import pytest
from kit.pool import MakePool

from gd2raft.takeover import journal, removal

pytestmark = pytest.mark.real


def test_the_outdated_state_of_a_peer_that_has_returned_to_glusterd_names_no_volume(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1).start()
    pool.made("v")
    state = pool[0].state
    pool[0].kill(signal.SIGTERM)
    assert removal.prepare(state) == ["v"] and (state / removal.EXPORT).exists()
    workdir = str(state / "glusterd")
    journal.save(state, journal.Journal(phase="glusterd", pool="", workdir=workdir, volfile=""))
    assert removal.prepare(state) == []
    assert (state / removal.VOLUMES).read_text() == "" and not (state / removal.EXPORT).exists()
