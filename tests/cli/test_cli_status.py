"""`gd2 status` when some of its answers are missing, and the completion of a volume's bricks."""

import pytest

from gd2cli import completion
from gd2cli.commands.status_commands import volume_state
from gd2raft.core.findings import Serving

pytestmark = pytest.mark.fast


def volume(name: str, *, serving: bool) -> dict[str, object]:
    size = {"capacity": 100, "used": 10, "free": 90}
    shape = {"type": "Replicate", "bricks": 3, "bricks-online": 2 if serving else 1}
    return {"name": name, "state": "Started", "size": size, "serving": serving, **shape}


def test_figures_that_may_lack_a_whole_set_are_marked(gd2, peer) -> None:
    volumes = [volume("whole", serving=True), volume("half", serving=False)]
    health = {"healthy": True, "volumes": 2, "findings": [], "muted": [], "volume-states": {}}
    peer.answers["GET /v1/health"] = (200, health)
    peer.answers["GET /v1/cluster/status"] = (200, {"quorum": True, "peers": []})
    peer.answers["GET /v1/jobs"] = (200, [])
    reported = [{**each, "complete": False} for each in volumes]
    capacity = {"size": {"capacity": 0}, "peers": [], "volumes": reported}
    peer.answers["GET /v1/capacity"] = (200, capacity)
    result = gd2("status", peers=peer)
    assert (result.code, result.err) == (0, "")
    assert "the figures of half may be too low" in result.out


def test_a_failure_of_the_whole_command_is_reported_once(gd2, peer) -> None:
    result = gd2("status", peers=peer)
    assert result.code != 0 and result.err and "warning" not in result.err


def test_only_the_bricks_of_the_named_volume_are_completed() -> None:
    volumes = [
        {"name": name, "subvols": [{"bricks": [{"host": "node1", "path": f"/{name}"}]}]}
        for name in "ab"
    ]
    assert completion._bricks(lambda _: volumes, ["b"]) == ["node1:/b"]


@pytest.mark.parametrize("state", [each.value for each in Serving])
def test_a_volume_has_the_state_that_the_daemon_reports(state: str) -> None:
    health = {"volume-states": {"v": {"state": state, "remark": ""}}}
    assert volume_state(volume("v", serving=True), health) == state
    assert volume_state(volume("other", serving=True), health) == "serving"


def test_a_refill_is_shown_with_its_files_bytes_and_time(gd2, peer) -> None:
    refill = {"volume": "v", "host": "n2", "path": "/b", "fraction": 0.25, "time-left-s": 7000}
    refill |= {"files": 8000, "files-done": 2000, "size": 4 << 30, "size-done": 1 << 30}
    health = {"healthy": True, "volumes": 1, "findings": [], "muted": []}
    peer.answers["GET /v1/health"] = (200, health)
    peer.answers["GET /v1/refills"] = (200, [{**refill, "estimated": True, "waiting": False}])
    expected = "n2:/b of v: 25%, 116 min left, 2,000 of about 8,000 files, 1.0 GiB of about 4.0 GiB"
    assert expected in " ".join(gd2("status", peers=peer).out.split())
