"""Which bricks may share a process, and which changes make a brick leave its process."""

import pytest

from gd2raft.core import model
from gd2raft.gluster.attacher import can_attach
from gd2raft.gluster.multiplexing import bricks_per_process, settings_of, sharing_of

pytestmark = pytest.mark.fast

TLS, CERTIFICATE = "transport.socket.ssl-enabled", "transport.socket.ssl-own-cert /a.pem"


def volfile(*options: str, xlator: str = "features/locks") -> str:
    lines = "".join(f"    option {option}\n" for option in options)
    return f"volume x\n    type {xlator}\nend-volume\nvolume s\n    type protocol/server\n{lines}"


def group(name: str, options: dict[str, str]) -> str:
    volume = model.Volume(
        id=name,
        name=name,
        state=model.VolumeState.STARTED,
        username="",
        password="",
        subvols=(),
        options=options,
    )
    return sharing_of(volume, volfile(), 250).group


def test_volumes_share_processes_as_under_glusterd() -> None:
    may_differ = ("auth.allow", "server.event-threads", "diagnostics.brick-log-level", "user.x")
    assert group("a", {}) == group("b", dict.fromkeys(may_differ, "1"))
    assert group("a", {}) != group("b", {"performance.io-cache": "on"})
    assert group("a", {}) != group("gluster_shared_storage", {})


@pytest.mark.parametrize(
    ("before", "after", "moves"),
    [
        (volfile(), volfile("root-squash on"), True),
        (volfile(), volfile("dynamic-auth off"), True),
        (volfile(), volfile(xlator="debug/trace"), True),
        (volfile(f"{TLS} off"), volfile(f"{TLS} on"), True),
        (volfile(f"{TLS} on"), volfile(f"{TLS} on", CERTIFICATE), True),
        (volfile(), volfile("root-squash disable"), False),
        (volfile(f"{TLS} on"), volfile(f"{TLS} true"), False),
        (volfile(f"{TLS} off"), volfile(f"{TLS} off", CERTIFICATE), False),
        (volfile("auth-path /a"), volfile("auth-path /b", "auth.addr./b.allow 10.*"), False),
    ],
)
def test_only_a_change_for_the_whole_process_moves_a_brick(
    before: str, after: str, moves: bool
) -> None:
    assert (settings_of(before) != settings_of(after)) is moves


def test_the_limit_applies_only_while_multiplexing_is_on() -> None:
    on, limit = {"cluster.brick-multiplex": "enable"}, {"cluster.max-bricks-per-process": "0"}
    assert [bricks_per_process(each) for each in ({}, limit, on, on | limit)] == [1, 1, 250, 0]


def test_a_brick_whose_id_is_not_a_valid_file_name_is_not_attached() -> None:
    assert can_attach("v" * 251) and not can_attach("v" * 252) and not can_attach("snaps/s/v")
