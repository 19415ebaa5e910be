"""The self-heal daemon of a wide volume connects only to its peer's sets, and still heals them."""

import signal
from pathlib import Path

import pytest
from kit.pool import MakePool, Pool
from searches import long_only

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

FILES = {f"file-{number}": f"text {number}" for number in range(30)}


def create(pool: Pool, name: str, sets: list[tuple[int, ...]], **layout: int) -> list[list[Path]]:
    """Create and start a volume with sets on these peers. Return the bricks' directories."""
    places = [[(pool[p], f"{name}-{n}") for p in peers] for n, peers in enumerate(sets)]
    bricks = [peer.brick(directory) for each in places for peer, directory in each]
    request = {"name": name, "bricks": bricks, "force": True, **layout}
    pool[0].must("POST", "/v1/volumes", request)
    pool[0].must("POST", f"/v1/volumes/{name}/start")
    pool.online(name)
    return [[peer.brick_directory(directory) for peer, directory in each] for each in places]


def connected(pool: Pool, name: str, kind: str = "glustershd") -> list[int]:
    """Return how many clients of a kind are connected to each brick."""
    bricks = pool[0].get(f"/v1/volumes/{name}/status/clients")
    return [sum(client["name"] == kind for client in b["details"]["client"]) for b in bricks]


def names(brick: Path) -> set[str]:
    return {file.name for file in brick.glob("file-*") if file.stat().st_size}


def miss_writes_and_heal(pool: Pool, name: str, peer: int, behind: Path, good: Path) -> None:
    root = pool.mount(name).path
    until(lambda: all(connected(pool, name, "fuse")), "the mount reaches all bricks")
    pool[peer].kill_process(pool.online(name)[f"{pool[peer]}:{behind}"], signal.SIGTERM)
    until(lambda: not all(b["online"] for b in pool.brick_status(name)), "the brick has stopped")
    for file, text in FILES.items():
        (root / file).write_text(text)
    assert names(good) and not names(behind)
    pool[0].gd2_done("volume", "start", name, "force")
    pool[0].gd2_done("volume", "heal", name, "--wait")
    assert names(behind) == names(good)
    assert {file: (root / file).read_text() for file in FILES} == FILES


def test_a_daemon_heals_and_reports_its_own_sets_and_knows_no_others(make_pool: MakePool) -> None:
    pool = make_pool(5).start().form()
    *_, (good, behind) = create(pool, "v", [(0, 1), (2, 3), (0, 4)], replica=2)
    until(lambda: connected(pool, "v") == [2] * 6, "each brick has the two daemons of its set")

    miss_writes_and_heal(pool, "v", 4, behind, good)

    assert all((behind / file).read_text() == FILES[file] for file in names(good))
    assert len(pool[0].must("POST", "/v1/volumes/v/heal")["begun"]) == 5

    def crawls() -> list[list[dict]]:
        return [brick["crawls"] for brick in pool[0].get("/v1/volumes/v/heal-statistics")]

    until(lambda: all(crawls()), "every brick has been crawled")
    # On one machine, both daemons of a set take the brick for their own. The one that loses the
    # race for a file counts a failure.
    tried = [sum(crawl["healed"] + crawl["failed"] for crawl in each) for each in crawls()]
    assert tried[4] > max(tried[:4]), tried
    pool[0].gd2_done("volume", "heal", "v", "full")
    assert connected(pool, "v") == [2] * 6


@long_only
def test_daemons_follow_their_sets_through_changes_of_two_volumes(make_pool: MakePool) -> None:
    pool = make_pool(6).start().form()
    first, _, (good, behind), _ = create(pool, "v", [(0, 1), (2, 3), (4, 5), (1, 2)], replica=2)
    _, fragments = create(pool, "e", [(0, 1, 2), (3, 4, 5)], disperse=3)
    until(lambda: connected(pool, "v") == [2] * 8, "each replica has the daemons of its set")
    until(lambda: connected(pool, "e") == [3] * 6, "each fragment has the daemons of its set")

    leaving = (f"{pool[peer]}:{brick}" for peer, brick in enumerate(first))
    # This renumbers the sets.
    pool[0].gd2_done("volume", "remove-brick", "v", *leaving, "force", "accept-loss")
    until(lambda: connected(pool, "v") == [2] * 6, "the daemons have their new graphs")
    miss_writes_and_heal(pool, "v", 5, behind, good)

    moved = pool[0].brick("moved")
    pool[0].gd2_done(
        "volume", "replace-brick", "v", f"{pool[5]}:{behind}", moved, "commit", "force"
    )
    pool[0].gd2_done("volume", "heal", "v", "--wait")
    assert names(pool[0].brick_directory("moved")) == names(good)
    miss_writes_and_heal(pool, "e", 5, fragments[2], fragments[0])
