"""Which volumes can have the group `fast-failover`, and which timeouts are unsafe."""

from typing import Any

import pytest
from pool_kit import Pool

from gd2raft.core import model
from gd2raft.core.options import tcp_timeouts
from gd2raft.core.options.tcp_timeouts import GROUP, OPTIONS
from gd2raft.core.plan import Refused

pytestmark = pytest.mark.fast


def create(pool: Pool, bricks: int, options: str, **shape: Any) -> model.Volume:
    places = (f"node{1 + i % 3}:/b/{i}" for i in range(bricks))
    given = dict(pair.split("=") for pair in options.split())
    return pool.volume("v", *places, force=True, options=given, **shape)


def after_set(pool: Pool, **fields: Any) -> model.Volume:
    pool.do("volume-set", volume="v", **fields)
    volume = pool.view().volume("v")
    assert volume
    return volume


@pytest.mark.parametrize(
    ("bricks", "shape", "options"),
    [
        (3, {"replica": 3}, ""),
        (3, {"replica": 3, "arbiter": 1}, ""),
        (3, {"disperse": 3}, ""),
        (2, {"replica": 2}, "quorum-type=auto"),
        (3, {"replica": 3}, "quorum-type=fixed cluster.quorum-count=2"),
    ],
)
def test_a_volume_with_a_quorum_gets_short_timeouts_only_on_request(
    bricks: int, shape: dict[str, int], options: str
) -> None:
    new = create(pool := Pool(), bricks, options, **shape)
    assert not new.options.keys() & OPTIONS.keys()
    volume = after_set(pool, group=GROUP)
    assert volume.options == new.options | OPTIONS and not tcp_timeouts.danger(volume)


@pytest.mark.parametrize(
    ("bricks", "shape", "options"),
    [
        (2, {}, ""),
        (2, {"replica": 2}, ""),
        (4, {"replica": 2}, ""),
        (3, {"replica": 3}, "quorum-type=none"),
        (3, {"replica": 3}, "quorum-type=fixed"),
        (4, {"replica": 4}, "quorum-type=fixed cluster.quorum-count=2"),
    ],
)
def test_without_a_quorum_the_group_is_refused_and_its_options_are_reported(
    bricks: int, shape: dict[str, int], options: str
) -> None:
    pool = Pool()
    assert not tcp_timeouts.danger(create(pool, bricks, options, **shape))
    with pytest.raises(Refused, match="needs a client quorum"):
        pool.plan("volume-set", volume="v", group=GROUP)
    assert "no client quorum" in tcp_timeouts.danger(after_set(pool, options=OPTIONS))


def test_the_group_is_refused_if_the_same_request_turns_the_quorum_off() -> None:
    create(pool := Pool(), 3, "", replica=3)
    with pytest.raises(Refused, match="needs a client quorum"):
        pool.plan("volume-set", volume="v", group=GROUP, options={"quorum-type": "none"})


@pytest.mark.parametrize(
    ("options", "reset"),
    [
        ("server.tcp-user-timeout=10", f"group {GROUP}"),
        ("client.keepalive-time=2 client.keepalive-interval=1", f"group {GROUP}"),
        ("network.ping-timeout=5", "network.ping-timeout"),
        ("network.ping-timeout=0 client.tcp-user-timeout=-1", ""),
        ("client.keepalive-time=2 client.keepalive-interval=1 client.tcp-user-timeout=40", ""),
    ],
)
def test_any_short_timeout_of_two_copies_is_reported(options: str, reset: str) -> None:
    volume = create(Pool(), 2, options, replica=2)
    advice = tcp_timeouts.danger(volume) and tcp_timeouts.reset_command(volume)
    assert advice.removeprefix("gd2 volume reset v ") == reset
