"""A change gives mounts a new graph while a daemon is down, as it is for a moment in an upgrade."""

import signal
from concurrent.futures import ThreadPoolExecutor

import pytest
from kit.pool import NO_SPINNING, MakePool, Pool
from kit.traffic import Writer, writing

from bench.rig.waiting import pause, until

pytestmark = pytest.mark.real

NEW_GRAPH = ("volume", "set", "v", "performance.io-cache", "on")


def replace_brick(pool: Pool) -> tuple[str, ...]:
    old, new = pool[2].brick("v"), pool[0].brick("new")  # On another host, so the graph changes.
    return ("volume", "replace-brick", "v", old, new, "commit", "force")


CASES = {
    "no copies": ({"peers": [0, 1]}, lambda _: NEW_GRAPH),
    "two copies": ({"peers": [0, 1], "replica": 2}, lambda _: NEW_GRAPH),
    "one of three copies goes": ({"replica": 3}, replace_brick),
}


@pytest.mark.parametrize("case", CASES)
def test_a_volume_that_needs_the_brick_is_changed_when_its_daemon_is_back_and_no_write_fails(
    make_pool: MakePool, case: str
) -> None:
    shape, command = CASES[case]
    pool = make_pool(3).start().form()
    pool.made("v", options=NO_SPINNING, **shape)
    pool.online("v")
    mount = pool.mount("v")
    graph = mount.path / ".meta/graphs/active"
    before = graph.readlink()
    with writing(mount.path, every_s=0.2) as writer, ThreadPoolExecutor() as threads:
        writer.more()
        pool[1].kill(signal.SIGTERM)
        asked = threads.submit(pool[0].gd2_done, *command(pool))
        pause(2.0)
        assert graph.readlink() == before
        pool[1].start()
        assert "cannot reach" not in asked.result().err
        until(lambda: graph.readlink() != before, "the client has the new graph")
        writer.more()
    writer.check()


def test_a_daemon_that_stays_down_causes_a_warning_and_does_not_delay_a_refusal(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3)
    wait = "from gd2raft.daemon.admission import graph_switch; graph_switch.WAIT_S = {}"
    pool[0].altered(
        wait.format(3600.0), after_imports=True
    )  # A refusal that waited would time out.
    pool[2].altered(wait.format(0.5), after_imports=True)
    pool.start().form().made("v", peers=[0, 1])
    pool[1].kill()
    assert not pool[2].gd2_done("volume", "set", "v", "performance.cache-size", "8MB").err
    warned = pool[2].gd2_done(*NEW_GRAPH).err
    assert f"cannot reach the bricks of {pool[1]} until the daemon there is back" in warned

    pool[2].kill()
    until(lambda: not pool[0].status["quorum"], "the quorum is lost")
    assert pool[0].gd2(*NEW_GRAPH).code == 6


def test_a_copy_that_missed_writes_after_a_graph_switch_is_healed_when_its_daemon_returns(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start().form()
    pool.made("v", replica=3)
    pool.online("v")
    mount = pool.mount("v")
    writer = Writer(mount.path)
    writer.write("before")
    pause(3.0)  # self-heal's first rounds
    pool[1].kill(signal.SIGTERM)
    assert not pool[0].gd2_done(*NEW_GRAPH).err
    until(lambda: "v-io-cache" in mount.xlators(), "the client has the new graph")
    writer.write("folder/meanwhile")
    assert "connected = 0" in (mount.path / ".meta/graphs/active/v-client-1/private").read_text()
    mount.detach()  # a client heals too
    pool[1].start()
    until(lambda: writer.is_on(pool[1].brick_directory("v")), "the copy is healed")
