"""Which copy of the top directory a new set inherits from."""

import pytest

from gd2raft.brick.root_attributes import Root, current

pytestmark = pytest.mark.fast


def test_a_replica_or_a_fragment_that_has_missed_a_change_is_not_the_source():
    old = Root(uid=0, gid=0, mode=0o755, version=1)
    accusing = Root(uid=5, gid=5, mode=0o700, accused=("v-client-0",))
    newer = Root(uid=5, gid=5, mode=0o700, version=2)
    for right in (accusing, newer):
        assert current({"v-client-0": old, "v-client-1": right}) == right
