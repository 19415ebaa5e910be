"""Geo-replication between two real pools, with GlusterFS's gsyncd, sshd and rsync."""

from __future__ import annotations

import pytest

from bench.georep import trees
from bench.georep.sites import GD2RAFT, sites

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]


def test_two_commands_set_up_a_copy() -> None:
    with sites(GD2RAFT, GD2RAFT) as (primary, secondary):
        primary.volume("v")
        secondary.volume("w")
        trees.populate(primary.mount("v") / "before")
        token = secondary.gd2("georep", "invite", "w").stdout.strip()
        assert "arrived intact" in primary.gd2("georep", "create", "v", token).stdout
        trees.until_equal(primary.mount("v"), secondary.mount("w"))
