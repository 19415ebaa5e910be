"""The replica count is raised and lowered on volumes with data and a mounted client."""

import os
from pathlib import Path

import pytest
from kit.pool import NO_SPINNING, MakePool, mark_of
from kit.rebalance import JOB_S, REPLICATED_FILES, data_files, over
from kit.traffic import writing

from bench.rig.waiting import NOT_YET, until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

COPIES = {
    "a third copy": ({"replica": 2}, [0, 1], {"replica": 3}, [2]),
    "copies of a distribute volume": ({}, [0, 1], {"replica": 2}, [2, 2]),
}


@pytest.mark.parametrize("what", COPIES)
def test_new_copies_are_filled_under_a_writer_and_nothing_is_lost(
    make_pool: MakePool, what: str
) -> None:
    words, first, more, added = COPIES[what]
    pool = make_pool(3).start().form()
    pool.made("v", peers=first, options=NO_SPINNING, **words)
    pool.online("v")
    mount = pool.mount("v")
    with writing(mount.path, every_s=0.2, files=REPLICATED_FILES) as one:
        os.chmod(mount.path, 0o751)  # a new copy's root has another mode: it must not win
        names = [f"v-new-{i}" for i in range(len(added))]
        bricks = [pool[p].brick(name) for p, name in zip(added, names, strict=True)]
        pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": bricks, "force": True, **more})
        pool.online("v")
    one.check()
    assert mount.path.stat().st_mode & 0o777 == 0o751
    directories = [pool[p].brick_directory(name) for p, name in zip(added, names, strict=True)]
    good = [pool[p].brick_directory("v") for p in first]
    by = len(added) // len(first) or 1  # new ones for each old one
    pairs = [(good[n // by], new) for n, new in enumerate(directories)]
    until(
        lambda: all(same(old, new) for old, new in pairs),
        f"self-heal fills {what}",
        JOB_S,
        every=0.5,
    )
    assert {f.stat().st_mode & 0o777 for f in directories} == {0o751}
    one.check()


def test_new_replicas_of_two_sets_do_not_wait_for_each_others_ports(make_pool: MakePool) -> None:
    pool = make_pool(3).start().form()
    pool.made("v", peers=[0, 1, 2, 0], replica=2)
    pool.online("v")
    hosts = pool[2], pool[1]
    with (pool.mount("v").path / "open").open("wb", buffering=0) as file:
        file.write(b"data")
        bricks = [peer.brick("new") for peer in hosts]
        pool[0].must(
            "POST", "/v1/volumes/v/expand", {"bricks": bricks, "force": True, "replica": 3}
        )
        until(
            lambda: all("prepared the names" in p.log.read_text() for p in hosts), "they are ready"
        )
    assert not any("not answered in time" in peer.log.read_text() for peer in hosts)


def test_a_rebalanced_volume_gets_a_third_copy_only_when_its_second_is_filled(
    make_pool: MakePool,
) -> None:
    """DHT's link files then name subvolumes that are gone, and clients remove them mid-heal."""
    pool = make_pool(3).start().form()
    pool.made("v", peers=[0, 1], options=NO_SPINNING)
    pool.online("v")
    with writing(pool.mount("v").path, every_s=1.0, files=REPLICATED_FILES) as one:
        pool[0].must(
            "POST", "/v1/volumes/v/expand", {"bricks": [pool[2].brick("v")], "force": True}
        )
        pool.online("v")
        pool[0].must("POST", "/v1/volumes/v/rebalance/start")
        over(pool[0], "v", writer_on=pool)
        second = [pool[p].brick("v-second") for p in (1, 2, 0)]
        pool[0].must(
            "POST", "/v1/volumes/v/expand", {"bricks": second, "replica": 2, "force": True}
        )
        pool[0].must(
            "POST", "/v1/volumes/v/options", {"options": {"cluster.self-heal-daemon": "off"}}
        )
        arbiters = {
            "bricks": [pool[p].brick("v-third") for p in (2, 0, 1)],
            "replica": 3,
            "arbiter": 1,
            "force": True,
        }
        refused = pool[0].call("POST", "/v1/volumes/v/expand", arbiters)
        assert refused.status == 400 and "waiting to be healed on other copies of volume v" in str(
            refused.body
        ), refused
        assert (
            pool.settled()["v"]["subvols"][0]["replica-count"] == 2
            and not pool[2].brick_directory("v-third").exists()
        )
        pool[0].must(
            "POST", "/v1/volumes/v/options", {"options": {"cluster.self-heal-daemon": "on"}}
        )
        until(
            lambda: pool[0].call("POST", "/v1/volumes/v/expand", arbiters).status == 200,
            "the copies are filled and the arbiters are accepted",
            JOB_S,
            every=3.0,  # each is a transaction that is undone
        )
    one.check()
    first, seconds, thirds = (
        [pool[p].brick_directory(name) for p in turn]
        for name, turn in (("v", (0, 1, 2)), ("v-second", (1, 2, 0)), ("v-third", (2, 0, 1)))
    )
    until(
        lambda: all(same(old, new) for old, new in zip(first, seconds, strict=True)),
        "the second copies are whole",
        JOB_S,
        every=0.5,
    )
    until(
        lambda: all(same(old, new, contents=False) for old, new in zip(first, thirds, strict=True)),
        "the arbiters have all names",
        JOB_S,
        every=0.5,
    )
    assert not [f for f in thirds for name in data_files(f) if (f / name).stat().st_size], (
        "an arbiter has data"
    )
    one.check()


def same(old: Path, new: Path, *, contents: bool = True) -> bool:
    names = data_files(old)
    if sorted(names) != sorted(data_files(new)):
        return False
    try:
        return not contents or all((old / n).read_bytes() == (new / n).read_bytes() for n in names)
    except NOT_YET:
        return False


def test_the_replica_count_is_reduced_and_the_path_can_be_used_again(make_pool: MakePool) -> None:
    pool = make_pool(1).start()
    pool.made("v", peers=[0, 0, 0], replica=3)
    pool.online("v")
    mount = pool.mount("v").path
    (mount / "file").write_bytes(b"kept")
    third = pool[0].brick("v-2")
    pool[0].must(
        "POST",
        "/v1/volumes/v/remove-brick/commit",
        {"bricks": [third], "replica": 2, "force": True},
    )
    assert len(pool.online("v")) == 2 and (mount / "file").read_bytes() == b"kept"
    assert mark_of(pool[0].brick_directory("v-2")) is not None, "whose brick it was stays visible"
    body = {"name": "w", "bricks": [third], "force": True}
    assert pool[0].call("POST", "/v1/volumes", body).status == 201


def test_a_brick_that_was_removed_by_force_stops_when_its_daemon_returns(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start().form()
    pool.made("v", replica=3)
    pids = pool.online("v")
    third = pool[2].brick("v")
    pool[2].kill()
    until(lambda: [p["online"] for p in pool[0].peers()].count(True) == 2, "its absence is noticed")
    refused = pool[0].call("POST", "/v1/volumes/v/remove-brick/commit", {"bricks": [third]})
    assert refused.status == 400, refused.message
    pool[0].must(
        "POST",
        "/v1/volumes/v/remove-brick/commit",
        {"bricks": [third], "replica": 2, "force": True},
    )
    assert pids[third] in pool[2].machine.gluster_processes(), "nobody is there to end it"
    pool[2].start().ready()
    until(lambda: pids[third] not in pool[2].machine.gluster_processes(), "the brick stops")
    assert len(pool.online("v")) == 2
