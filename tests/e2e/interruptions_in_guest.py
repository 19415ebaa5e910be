"""Interrupts snapshot commands on LVM at every point. test_e2e_lvm.py runs this in a guest."""

import pytest
from kit.disks import ThinVolumes
from kit.peer import Peer
from kit.snapshots import Scenario
from kit.traps import everywhere
from lvm_in_guest import GIB, new_disk
from lvm_in_guest import daemon as daemon


@pytest.fixture(scope="module")
def scenario(daemon: Peer) -> Scenario:
    return Scenario(ThinVolumes(daemon, new_disk(0, 2 * GIB), "own"), "own", poll_s=0.05)


@pytest.mark.parametrize("how", ["die", "fail"])
def test_an_interruption_leaves_nothing_behind(scenario: Scenario, how: str) -> None:
    try:
        scenario.interrupt_each_command(everywhere(how))
    except AssertionError as error:
        error.add_note(scenario.peer.log_tail())
        raise
