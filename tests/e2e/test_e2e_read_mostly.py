"""What the commands do and say when a volume gets `read-mostly` or another group."""

import pytest
from kit.pool import MakePool

pytestmark = pytest.mark.real


def test_a_volume_that_is_created_read_mostly_states_its_limits(make_pool: MakePool) -> None:
    peer = (pool := make_pool(1).start())[0]
    made = peer.gd2_done("volume", "create", "v", "group", "read-mostly", peer.brick("b"), "force")
    assert "not for databases" in made.err
    assert "negative-timeout=2" in peer.gd2_done("volume", "info", "v").out
    peer.gd2_done("volume", "start", "v")
    pool.mount("v")
    assert (
        "hides idle files"
        in peer.gd2_done("-y", "volume", "reset", "v", "group", "read-mostly").err
    )
    assert "mount-options" not in peer.volumes()["v"]


def test_create_and_set_read_a_group_from_a_file(make_pool: MakePool) -> None:
    peer = make_pool(1).start()[0]
    (groups := peer.hooks.with_name("groups")).mkdir(exist_ok=True)
    create = ("volume", "create", "v", peer.brick("b"), "force")
    for value, command in (("a", create), ("b", ("volume", "set", "v"))):
        (groups / "own").write_text(f"user.note={value}\n")
        peer.gd2_done("--json", "--dry-run", *command, "group", "own")
        peer.gd2_done(*command, "group", "own")
        assert peer.volumes()["v"]["options"]["user.note"] == value


def test_undoing_a_group_keeps_the_options_that_locking_needs(make_pool: MakePool) -> None:
    peer = make_pool(1).start()[0]
    peer.gd2_done("volume", "create", "v", "group", "read-mostly", peer.brick("b"), "force")
    peer.gd2_done("volume", "set", "v", "group", "multi-client-locking")
    for group in ("read-mostly", "db-workload"):
        assert "except" in peer.gd2_done("-y", "volume", "reset", "v", "group", group).out
        options = peer.volumes()["v"]["options"]
        assert options["performance.quick-read"] == options["performance.stat-prefetch"] == "off"
        assert "performance.lazy-open" not in options
    peer.gd2_done("-y", "volume", "reset", "v", "group", "multi-client-locking")
    assert "mount-options" not in peer.volumes()["v"]
