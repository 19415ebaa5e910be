"""What an error or a warning advises is done as it is written, and leads out."""

from __future__ import annotations

import re
import shutil

import pytest
from kit.network import health_says, healthy, reaches_all, warnings_of
from kit.peer import Peer
from kit.pool import MakePool
from kit.waiting import until

pytestmark = pytest.mark.real

OPTIONS = "/v1/volumes/v/options"


def follow(peer: Peer, line: str, **fill: str) -> None:
    """The command fails, and succeeds after the first one that its error names."""
    refused = peer.gd2(*line.split())
    advice = re.search(r"gd2 (volume [^,;)`\n]*)", refused.err)
    assert refused.code and advice, refused
    peer.gd2_done(*(fill.get(word, word) for word in advice[1].split()))
    peer.gd2_done(*line.split())


def test_advice_leads_out(make_pool: MakePool) -> None:
    pool = make_pool(1, "namespaces").start()
    peer = pool[0]
    bricks = [peer.brick(name) for name in "ab"]
    xlator = {"options": {"user.xlator.mine": "posix"}}
    peer.must(
        "POST", "/v1/volumes", {"name": "v", "replica": 2, "bricks": bricks, "force": True} | xlator
    )
    follow(peer, "volume start v", OPTION="user.xlator.mine")
    assert "user/mine.so is not installed" in peer.call("POST", OPTIONS, xlator).message

    rejecting = {"options": {"auth.reject": f"{peer.address}/24"}}
    assert "name the clients in auth.allow" in warnings_of(peer, OPTIONS, rejecting)
    health_says(peer, "OPTIONS_UNUSABLE", "auth.reject shuts out")
    peer.must("DELETE", OPTIONS, {"options": ["auth.reject"]})
    assert "no client" in warnings_of(peer, OPTIONS, {"options": {"auth.allow": "all"}})
    assert not warnings_of(peer, OPTIONS, {"options": {"auth.allow": "10.77.9.9"}})
    healthy(peer)
    follow(peer, "volume quota v limit-usage / 1GB")

    mount = pool.mount("v")
    reaches_all(mount.path, "file", [peer.brick_folder(name) for name in "ab"])
    mount.detach()
    peer.must("POST", "/v1/volumes/v/stop")
    shutil.rmtree(peer.brick_folder("b"))  # its disk is exchanged
    assert "start v force" in peer.call("POST", "/v1/volumes/v/start").message
    assert "reset-brick" in peer.gd2("volume", "start", "v", "force").err
    follow(peer, f"volume reset-brick v {bricks[1]} {bricks[1]} commit force")
    until((peer.brick_folder("b") / "file").exists, "the new disk is filled")
    follow(peer, "volume delete v")
