"""What a restored peer notes by itself must not make its history diverge from the pool's."""

import pytest

from gd2raft.core.model import guard_of
from gd2raft.core.pool.housekeeping import is_housekeeping
from gd2raft.features.check.records import DUE, SCHEDULES
from gd2raft.features.kept.records import RESTORES, USAGE
from gd2raft.features.open_files.records import PREFIX

pytestmark = pytest.mark.fast


def test_observations_are_housekeeping_and_requests_are_not():
    keys = (DUE, USAGE, PREFIX, SCHEDULES, RESTORES)
    assert [key for key in keys if is_housekeeping(key)] == [DUE, USAGE, PREFIX]
    assert is_housekeeping(guard_of(DUE + "v"))
